//! Checks that a run could have exposed a violation. Otherwise "valid" would be meaningless.
//!
//! - Everything that was [asked](super::asked) must have been shown.
//! - Clients must have read enough values after an update, and after each kind of fault.
//! - Clients must have called nodes on both sides of a partition.
//! - The store must have served requests during at least one fault that left a majority of nodes
//!   connected, if there were such faults that were not brief.

use faultbench_checkers::check::report::Report;
use faultbench_checkers::statistics::{Exposure, Scope, Statistics};
use faultbench_checkers::{eventual, expiring};

use super::failover::MissedFailover;
use super::{Cause, Part, VerdictInputs, asked};
pub use crate::compat::coverage::*;
use crate::plan::Setting;
use crate::runner::RunFacts;
use crate::runner::faults::FaultRecord;
use crate::runner::steps::ProblemKind;
use crate::runner::steps::RunStep;
use crate::runner::unexplained::about_conflict;
use crate::topology::Topology;

/// The minimum number of values read per run. With this many reads, a bug that affects 10% of
/// responses is caught in 96% of runs.
const OBSERVATIONS_MIN: u64 = 30;

/// The minimum number of values read after each kind of fault. With this many reads, a bug that
/// affects half the responses is caught in 97% of runs. The minimum is low because a fault may last
/// until the load ends, leaving few successful reads.
const OBSERVATIONS_AFTER_FAULT_MIN: u64 = 5;

/// Returns the coverage problems, most significant first.
pub fn part(findings: &VerdictInputs<'_>) -> Part {
    let mut part = Part::default();
    // Coverage advice would be misleading if the harness failed to record or read the history.
    let is_unread = findings.report.is_none() && !findings.harness.is_empty();
    if is_unread
        || findings
            .facts
            .is_some_and(|facts| facts.steps.has_problem(ProblemKind::CheckBroken))
    {
        return part;
    }
    // The history of a crash state ends early, and must show its failure.
    let states = findings.facts.and_then(|it| it.crash_states.as_ref());
    if states.is_some_and(|it| it.failed > 0) {
        let is_shown = findings.report.is_some_and(|it| !it.findings.is_empty())
            || (findings.facts).is_some_and(|it| !it.has_recovered())
            || !super::liveness::failures(findings).ok();
        let problem = "a crash state failed, but its saved history does not; please report this";
        part.add(
            Cause::NothingTested,
            (!is_shown).then(|| problem.to_owned()),
        );
        return part;
    }
    part.add(Cause::Unexplained, findings.facts.and_then(unexplained));
    part.add(
        Cause::FunctionNeverSucceeded,
        findings.facts.and_then(asked::each_call),
    );
    part.add(Cause::NothingTested, nothing(findings));
    let Some(facts) = findings.facts else {
        return part;
    };
    if part.ok() {
        asked::length(&mut part, facts);
    }
    let shown = findings.setting.zip(findings.statistics);
    let evidence = findings.setting.map(|it| it.evidence()).unwrap_or_default();
    let drawn = shown.filter(|(setting, _)| setting.is_drawn() && evidence.needs_reads);
    if let Some((setting, statistics)) = shown.filter(|_| part.ok() && evidence.needs_each_function)
    {
        asked::functions(&mut part, setting, facts, statistics);
    }
    if let Some((setting, statistics)) = drawn.filter(|_| part.ok()) {
        let read = (statistics.observations, OBSERVATIONS_MIN);
        match too_few(read, "after an update", statistics) {
            Some(problem) => part.add(Cause::TooFewReads, [problem]),
            None => asked::stored_data(&mut part, setting, statistics),
        }
    }
    let report = findings.report.filter(|_| drawn.is_some() && part.ok());
    part.add(Cause::TooFewReads, report.and_then(expiring::untested));
    asked::faults(&mut part, findings.setting, facts);
    if part.ok() {
        asked::ends(&mut part, facts);
    }
    if let Some((setting, statistics)) = drawn.filter(|(setting, _)| part.ok() && !setting.mixed)
        // Nodes that refuse damaged files leave nothing to read after the fault.
        && !facts.disks.lacks_majority
    {
        exposure(&mut part, setting, facts, statistics);
        let unexposed = findings
            .report
            .and_then(|report| no_write_at_risk(report, facts));
        part.add(Cause::TooFewReads, unexposed);
    }
    part
}

fn unexplained(facts: &RunFacts) -> Option<String> {
    let mut problems = facts.steps.problems();
    let conflict = problems.find_map(|problem| about_conflict(&problem.text));
    facts.unexplained.clone().or(conflict)
}

/// Where only the final reads count, one of them must find a write that each kind of fault could
/// have lost.
fn no_write_at_risk(report: &Report, facts: &RunFacts) -> Option<String> {
    if !report.findings.is_empty() {
        return None;
    }
    let kept_ns = report.figures.get(eventual::FIRST_KEPT_NS)?.as_i64()?;
    let is_too_early = |kind: &&str| {
        let mut faults = facts
            .faults
            .iter()
            .filter(|fault| fault.kind == *kind && fault.observed());
        faults.all(|fault| {
            fault.end_ns.is_some_and(|end_ns| end_ns < kept_ns)
                && !fault.effects().is_after_the_run()
        })
    };
    let kind = asked::observed_kinds(&facts.faults)
        .into_iter()
        .find(is_too_early)?;
    Some(format!(
        "the final reads found no write from before the end of a fault of kind {kind}, so it could \
         lose none; let the fault begin later"
    ))
}

/// Checks that clients were active where and when each kind of fault could do harm.
fn exposure(part: &mut Part, setting: &Setting, facts: &RunFacts, statistics: &Statistics) {
    let nodes = &setting.topology();
    let observed = facts.faults.iter().filter(|fault| fault.observed());
    let kinds = asked::observed_kinds(&facts.faults)
        .into_iter()
        .map(|kind| {
            let of_kind = observed.clone().filter(|fault| fault.kind == kind);
            Kind::of(kind, of_kind, nodes, statistics)
        });
    let kinds: Vec<Kind<'_>> = kinds.collect();
    for (cause, problem) in kinds.iter().filter_map(Kind::problem) {
        part.add(cause, [problem]);
    }
    // A failover that was missed has been tested.
    if part.ok() && MissedFailover::among(&facts.faults, setting).is_none() {
        part.add(Cause::NoFailover, unserved(&kinds, &facts.faults, setting));
    }
}

/// The shortest outage that counts as an effect of a fault.
const FELT_NS_MIN: u64 = 100_000_000;

/// Warns if the faults caused neither a leader change nor an outage.
pub fn unfelt(statistics: &Statistics) -> Option<String> {
    let windows = 0..statistics.windows.len();
    let waited = |at: usize| {
        let outages = &statistics.outages[at];
        let nodes = outages.nodes.iter().map(|(_, outage)| outage);
        let mut all = outages.all.iter().chain(nodes);
        all.any(|outage| outage.ns() >= FELT_NS_MIN)
    };
    let is_felt = |at: usize| statistics.takeover(at).is_some() || waited(at);
    (!windows.is_empty() && !windows.clone().any(is_felt)).then(|| {
        "no fault interrupted service or changed the leader. If you expected a failover, raise \
         --fault-duration"
            .to_owned()
    })
}

/// If the history tests nothing, returns the reason.
fn nothing(findings: &VerdictInputs<'_>) -> Option<String> {
    let interrupted = findings
        .facts
        .is_some_and(|facts| facts.steps.is_interrupted());
    let report = findings.report.filter(|report| report.shows_nothing);
    let why = match (findings.ok_ops, report) {
        (0, _) if interrupted => "the run was interrupted before any operation succeeded",
        (0, _) => "no operation succeeded: nothing was tested",
        // The interrupt gets a problem of its own, and explains the rest.
        _ if interrupted => return None,
        (_, Some(report)) => report.unknown.as_deref()?,
        (_, None) => return None,
    };
    let steps = findings.facts.iter().flat_map(|facts| facts.steps.iter());
    let of_reference = steps.filter(|(step, _)| **step == RunStep::Reference);
    let mut problems = of_reference.flat_map(|(_, outcome)| outcome.problems());
    Some(
        problems
            .next()
            .map_or(why.to_owned(), |problem| format!("{why}; {}", problem.text)),
    )
}

fn too_few((read, least): (u64, u64), since: &str, statistics: &Statistics) -> Option<String> {
    let calls = &statistics.overall.availability;
    let advice = match calls.share() {
        0.5.. => "Raise --rate or --time-limit",
        _ => "Operations failed or timed out for most of the time; their errors are in the history",
    };
    (read < least).then(|| {
        format!(
            "only {read} values were read {since}, but a verdict needs {least} ({} of {} \
             operations were served). {advice}",
            calls.served, calls.invoked
        )
    })
}

/// The observed faults of one kind.
struct Kind<'a> {
    name: &'a str,
    faults: Vec<Observed<'a>>,
    nodes: &'a Topology,
    statistics: &'a Statistics,
}

struct Observed<'a> {
    record: &'a FaultRecord,
    exposure: &'a Exposure,
    scope: &'a Scope,
}

impl Observed<'_> {
    fn is_silent(&self) -> bool {
        let is_total = self.record.silence.as_ref().is_some_and(|it| it.is_total);
        is_total || self.scope.availability.served == 0
    }
}

impl<'a> Kind<'a> {
    fn of(
        name: &'a str,
        faults: impl Iterator<Item = &'a FaultRecord>,
        nodes: &'a Topology,
        statistics: &'a Statistics,
    ) -> Kind<'a> {
        let faults = faults.filter_map(|record| {
            let id = u64::from(record.id);
            let mut windows = statistics.windows.iter();
            let at = windows.position(|window| window.fault == id)?;
            Some(Observed {
                record,
                exposure: statistics.exposure.get(at)?,
                scope: statistics.faults.get(at)?,
            })
        });
        Kind {
            name,
            faults: faults.collect(),
            nodes,
            statistics,
        }
    }

    fn problem(&self) -> Option<(Cause, String)> {
        let since = self.faults.iter().map(|fault| fault.exposure.observations);
        let after = format!("after a fault of kind {} began", self.name);
        too_few(
            (since.max()?, OBSERVATIONS_AFTER_FAULT_MIN),
            &after,
            self.statistics,
        )
        .map(|problem| (Cause::TooFewReads, problem))
        .or_else(|| Some((Cause::OneSideNotCalled, self.unasked()?)))
    }

    /// Reports a problem if, in every partition of this kind, one side received no client calls.
    fn unasked(&self) -> Option<String> {
        let mut one_sided = Vec::new();
        for fault in &self.faults {
            let servers = self.nodes.servers();
            let minority = servers.filter(|node| fault.record.minority_side.contains(node));
            let minority = Vec::from_iter(minority.map(|node| self.nodes.name(node)));
            let (cut_off, rest): (Vec<&String>, Vec<&String>) =
                (fault.exposure.nodes.iter()).partition(|node| minority.contains(node));
            let has_sides = !minority.is_empty() && minority.len() < self.nodes.servers().count();
            if !has_sides || !cut_off.is_empty() && !rest.is_empty() {
                return None;
            }
            one_sided.push(fault.record.what.as_str());
        }
        Some(format!(
            "no client used the nodes on one side of a partition ({}); raise --concurrency or \
             --fault-duration",
            one_sided.first()?
        ))
    }

    /// Returns the faults in which a majority of nodes stayed connected.
    fn with_a_majority(&self, all: &[FaultRecord]) -> impl Iterator<Item = &Observed<'a>> {
        self.faults.iter().filter(|fault| {
            // Count only faults that isolate or stop a node. Other faults may slow down all nodes.
            let record = fault.record;
            let beside = all.iter().filter(|it| {
                it.effects().is_partition() && (it.begin_ns..it.end_ns).contains(&record.begin_ns)
            });
            let mut cut_off = Vec::from_iter(
                beside
                    .chain([record])
                    .flat_map(|it| it.minority_side.clone()),
            );
            cut_off.sort_unstable();
            cut_off.dedup();
            let away = |it: &Topology| it.votes_of(&cut_off).max(it.votes_of(&record.stopped));
            let groups = self.nodes.groups();
            !record.brief
                && groups.iter().any(|it| away(it) > 0)
                && groups.iter().all(|it| away(it) <= it.minority())
        })
    }
}

/// Requires that the store served a call during at least one fault that left a majority connected.
/// Service during one such fault proves that failover works. An outage during the other faults may
/// just mean that an election was slow.
fn unserved(kinds: &[Kind<'_>], all: &[FaultRecord], setting: &Setting) -> Option<String> {
    let faults = kinds.iter().flat_map(|kind| kind.with_a_majority(all));
    let asked: u64 = faults.map(|it| it.scope.availability.invoked).sum();
    let silent = kinds
        .iter()
        .filter(|kind| kind.with_a_majority(all).next().is_some());
    let names: Vec<&str> = silent.map(|kind| kind.name).collect();
    let mut faults = kinds.iter().flat_map(|kind| kind.with_a_majority(all));
    (asked > 0 && faults.all(Observed::is_silent)).then(|| {
        let advice = match crate::targets::describe(&setting.target) {
            Ok(target) if target.notices.is_some() => "",
            _ => ", or set `failover-time` in the target file",
        };
        format!(
            "none of the {asked} operations was served during {} faults, although a majority of \
             nodes was connected. Either the faults ended before the store detected them, or the \
             store does not fail over. Raise --fault-duration{advice}",
            names.join(" and ")
        )
    })
}

#[cfg(test)]
mod tests;
