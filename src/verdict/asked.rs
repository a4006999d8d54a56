//! Compares what a run was asked to test with what it showed.
//!
//! A plan asks for its whole length, for each of its kinds of fault, and for each function of its
//! workload. Whatever is asked and not shown keeps a run from `valid`, on every backend.

use std::collections::BTreeSet;

use faultbench_checkers::history::events::Phase;
use faultbench_checkers::statistics::{FunctionStatistics, Statistics};

use super::{Cause, Part};
use crate::plan::Setting;
use crate::runner::faults::FaultRecord;
use crate::runner::steps::{ProblemKind, RunStep, StepOutcome};
use crate::runner::{Lapse, RunFacts};
use crate::topology::node::NodeId;

/// A custom workload's function may be declined for good reasons, but not this many times.
const ATTEMPTS_MIN: u64 = 10;
/// A function that succeeds this often in a row at first is not one that is usually declined.
const SUCCESSES_MIN: u64 = 5;

/// The whole plan.
pub fn length(part: &mut Part, facts: &RunFacts) {
    let (seconds, issued) = (facts.load.as_secs_f64(), facts.issued);
    let problem = facts.steps.is_interrupted().then(|| {
        format!(
            "the run was interrupted after {seconds:.1} s and {issued} operations, before the end \
             of its plan; no violation had shown by then"
        )
    });
    part.add(Cause::Interrupted, problem);
}

/// Each call of a shrunk plan, since its bug needs them all.
pub(super) fn each_call(facts: &RunFacts) -> Option<String> {
    let problem = "this shrunk plan needs all its calls, but one was not served, or needs clocks \
                   that are not held; see the history and `faultbench doctor`";
    facts.has_missed_a_call.then(|| problem.to_owned())
}

/// A success of each function, and of each update after the last fault.
pub fn functions(part: &mut Part, setting: &Setting, facts: &RunFacts, statistics: &Statistics) {
    let needed = facts.unsupported.iter().filter(|it| !it.is_optional);
    let needed = needed.map(|it| format!("the client does not support `{}`", it.f));
    part.add(Cause::FunctionNeverSucceeded, needed);
    // In a list of calls, each is meant to succeed. A shrunk plan may have any calls left.
    let is_list = !setting.is_drawn() && setting.origin.is_none();
    let load = statistics.phases.iter();
    let mut load = load.filter(|phase| is_list && phase.name == Phase::Load.name());
    let is_custom = setting.custom_workload.is_some();
    let is_missing = |function: &&FunctionStatistics| {
        let is_excused =
            is_custom && function.availability.served > 0 && function.invoked < ATTEMPTS_MIN;
        let is_supported = facts.unsupported.iter().all(|it| it.f != function.f);
        function.ok == 0 && function.invoked > 0 && is_supported && !is_excused
    };
    let functions = load.next().unwrap_or(&statistics.overall).functions.iter();
    let missing = functions.filter(is_missing).map(never_succeeded);
    part.add(Cause::FunctionNeverSucceeded, missing);
    let declined = facts.updates_declined.first();
    let declined = declined.filter(|_| part.ok() && !facts.faults.is_empty());
    let declined = declined.map(|refused| {
        format!(
            "no update was accepted after the last fault: `{}` was declined with {:?}",
            refused.f,
            refused.why.reason()
        )
    });
    let mut lapses = facts.lapses.iter();
    let cause = match lapses.any(|it| is_due_to_a_fault(it, facts)) {
        true => Cause::UpdatesDeclined,
        false => Cause::FunctionNeverSucceeded,
    };
    part.add(cause, declined);
}

/// Whether a function was never declined before the faults, and stopped succeeding just when one
/// began or ended. One with a precondition is declined at other times too.
pub(super) fn is_due_to_a_fault(lapse: &Lapse, facts: &RunFacts) -> bool {
    let between = &lapse.between_ns;
    let mut ends = facts.faults.iter().filter_map(|it| it.end_ns);
    let begins = || facts.injections.iter();
    lapse.successes_at_first >= SUCCESSES_MIN
        && lapse.declines >= ATTEMPTS_MIN
        && begins().any(|it| it.start <= lapse.first_declined_ns)
        && (begins().any(|it| it.start <= between.end && between.start <= it.end)
            || ends.any(|it| between.contains(&it)))
}

fn never_succeeded(function: &FunctionStatistics) -> String {
    let FunctionStatistics { f, invoked, .. } = function;
    let advice = match function.availability.served {
        0 => "the history has the errors",
        _ => {
            "if the store or its client lacks this function, list it under `unsupported` in the \
             target file"
        }
    };
    match invoked {
        1 => format!("the only `{f}` operation did not succeed; {advice}"),
        _ => format!("none of the {invoked} `{f}` operations succeeded; {advice}"),
    }
}

/// Reads that return what was written. A checker may well accept a store that ignores all updates.
pub fn stored_data(part: &mut Part, setting: &Setting, statistics: &Statistics) {
    let mut functions = statistics.overall.functions.iter();
    let Some(reads) = functions.find(|function| function.f == "read") else {
        return;
    };
    let is_custom = setting.custom_workload.is_some();
    let returned = match statistics.distinct_reads {
        // Without a model, a custom workload's reads only show that the store is up.
        0 if !is_custom || setting.model.is_some() => "nothing",
        1 if !is_custom => "the same data",
        _ => return,
    };
    let problem = format!(
        "all {} reads returned {returned}, so they show the effect of no update; check that reads \
         and updates reach the same data",
        reads.ok
    );
    part.add(Cause::TooFewReads, [problem]);
}

/// The kinds of fault of which at least one was observed. A single fault may have no effect.
pub fn observed_kinds(faults: &[FaultRecord]) -> BTreeSet<&str> {
    let observed = faults.iter().filter(|fault| fault.observed());
    observed.map(|fault| fault.kind.as_str()).collect()
}

/// The end of every fault, and of all maintenance after them. Otherwise the rest of the run tested
/// something that was not planned.
pub fn ends(part: &mut Part, facts: &RunFacts) {
    part.add(
        Cause::FaultNotObserved,
        facts.steps.problems_of(ProblemKind::CommandFailed),
    );
    part.add(
        Cause::Incomplete,
        facts.steps.problems_of(ProblemKind::Undecided),
    );
}

/// An observed fault of each kind. A random mix asks for no kind in particular, but its maintenance
/// does not stand in for its faults.
pub fn faults(part: &mut Part, setting: Option<&Setting>, facts: &RunFacts) {
    let all = facts.faults.iter();
    let has_faults = all.clone().any(|it| !it.maintenance);
    let mut counted = all.clone().filter(|it| !(has_faults && it.maintenance));
    if setting.is_some_and(|setting| setting.mixed) && counted.any(FaultRecord::observed) {
        return;
    }
    // A fault at another time or event does not stand in for one with a trigger.
    let was_cut_short = |it: &FaultRecord| all.clone().any(|other| it.was_cut_short_by(other));
    let has_met_the_store = |it: &FaultRecord| it.observed() && !it.missed_the_load;
    let observed = all
        .clone()
        .filter(|it| has_met_the_store(it) || was_cut_short(it));
    let seen = BTreeSet::from_iter(observed.map(|fault| (&fault.kind, &fault.when)));
    let unseen = facts.faults.iter();
    let unseen = unseen.filter(|fault| !seen.contains(&(&fault.kind, &fault.when)));
    let unseen = unseen.map(|fault| {
        let (id, plan, reason) = (fault.id, &fault.plan, fault.evidence.reason());
        if fault.missed_the_load {
            return format!(
                "fault {id} ({plan}) began so late that it missed most of its operations; raise \
                 --time-limit, or make the target's `leader` command faster"
            );
        }
        format!("fault {id} ({plan}) was not observed: {reason}")
    });
    part.add(Cause::FaultNotObserved, unseen);
    // A plan that was shrunk keeps the requests of the plan that it came from.
    let requests = setting.filter(|setting| setting.origin.is_none() && part.ok());
    let requests = requests.into_iter().flat_map(|setting| &setting.nemesis);
    let absent = requests.filter(|request| {
        let (kind, family) = (request.to_string(), request.family());
        let mut faults = facts.faults.iter();
        !faults.any(|fault| fault.is_of_kind(&kind) || fault.kind == family)
    });
    let absent = absent.map(|request| format!("the plan has no fault of kind {request}"));
    part.add(Cause::FaultNotObserved, absent.collect::<Vec<_>>());
}

/// What a valid run has left untested.
pub fn warnings(setting: &Setting, facts: &RunFacts) -> Vec<String> {
    let optional = facts.unsupported.iter().filter(|it| it.is_optional);
    let mut warnings: Vec<String> = optional
        .map(|it| format!("`{}` was not tested: the client does not support it", it.f))
        .collect();
    let kinds = facts.faults.iter().map(|fault| fault.kind.as_str());
    let unseen = &BTreeSet::from_iter(kinds) - &observed_kinds(&facts.faults);
    let unseen = crate::text::names::joined(&Vec::from_iter(unseen)).filter(|_| setting.mixed);
    warnings.extend(unseen.map(|kinds| format!("in this mix, no effect was observed of {kinds}")));
    warnings.extend(setting.workload().iter().flat_map(|it| it.warnings()));
    warnings.extend(facts.clock_warning.clone());
    let is_hit = |node: &NodeId| facts.faults.iter().any(|it| it.nodes.contains(node));
    let unprobed = Vec::from_iter(facts.unprobed.iter().copied().filter(is_hit));
    warnings.extend((!unprobed.is_empty()).then(|| {
        let nodes = setting.topology().names(&unprobed);
        format!(
            "a running process was taken for a recovery of {nodes}; add `ready` or a health check"
        )
    }));
    warnings.extend(facts.followers_refusing.first().map(|(node, why)| {
        let (node, why) = (setting.topology().name(*node), why.reason());
        format!("{node} did not serve requests after the load ended: {why}")
    }));
    let left_out = facts.sequel.iter().map(|it| it.updates_left_out);
    warnings.extend(left_out.filter(|it| *it > 0).map(|count| {
        format!(
            "the post-recovery check left out {count} of its updates, because earlier ones were \
             not served"
        )
    }));
    // A test may poll with many short waits, so only the first is told.
    warnings.extend(facts.steps.iter().find_map(|it| match it {
        (RunStep::Fault { .. } | RunStep::StopCommand, _) => None,
        (step, StepOutcome::Inconclusive { reason }) => {
            Some(format!("{step} showed nothing about the store: {reason}"))
        }
        _ => None,
    }));
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::setting;
    use crate::runner::Taken;

    #[test]
    fn updates_that_the_sequel_has_left_out_are_reported() {
        let warnings_for = |updates_left_out| {
            let facts = RunFacts {
                sequel: Some(Taken {
                    updates_left_out,
                    ..Taken::default()
                }),
                ..RunFacts::default()
            };
            warnings(&setting(), &facts).join("\n")
        };
        assert!(warnings_for(26).contains("left out 26 of its updates"));
        assert!(!warnings_for(0).contains("left out"));
    }
}
