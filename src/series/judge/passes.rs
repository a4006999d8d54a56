//! A pass needs evidence. Finds what is missing, and the runs that may bring it.

use std::collections::{BTreeMap, BTreeSet};

use super::Judgement;
use super::policy::Policy;
use super::replays::Status;
use super::reruns::Contrasts;
use super::ruling::{Gap, Need, Sighting, Standing};
use super::run::{Fault, Lack, Purpose, Reach, Run};
use super::table::Answer;
use crate::verdict::Exit;

/// How often a plan runs again to get past a known failure that keeps its data from being read.
const UNREAD_RERUNS_MAX: usize = 8;

pub(super) fn demand(
    runs: &[Run],
    reruns: &Contrasts<'_>,
    policy: &Policy<'_>,
    judgement: &mut Judgement,
) {
    demand_verdicts(runs, policy, judgement);
    demand_reads(runs, reruns, policy, judgement);
    for (at, finding) in judgement.findings.iter().enumerate() {
        if finding.is_unconfirmed_loss() {
            judgement.gaps.push(Gap::Unconfirmed(at));
        } else if finding.odds.is_some_and(|it| it.never_repeats()) {
            judgement.gaps.push(Gap::Unrepeated(at));
        }
    }
    for word in &policy.required {
        if !runs.iter().any(|it| has_tested(it, word, policy)) {
            judgement.gaps.push(Gap::NeverInjected(word));
        }
    }
    let tests = runs
        .iter()
        .filter(|it| it.purpose == Purpose::Test && it.has_verdict());
    let short = tests.filter_map(|it| policy.minimum.missed_by(&it.counts));
    judgement.gaps.extend(short.map(Gap::TooLittle));
    for classes in &policy.named {
        if classes.iter().all(|it| is_untested(*it, judgement)) {
            judgement
                .gaps
                .extend(classes.iter().map(|it| Gap::Untested(*it)));
        }
    }
    let has_met_a_fault =
        |it: &Run| it.has_verdict() && it.purpose != Purpose::Recording && it.counts.faults > 0;
    if policy.is_search && !runs.iter().any(has_met_a_fault) {
        judgement.gaps.push(Gap::NoFault);
    }
    for (at, recall) in judgement.earlier.iter().enumerate() {
        let is_replaced = recall.is_out_of_reach && policy.earlier[at].is_searched_anew;
        if policy.earlier[at].is_own && recall.status == Status::NotReplayed {
            judgement
                .gaps
                .extend((!is_replaced).then_some(Gap::NotReplayed(at)));
            judgement
                .needs
                .extend(recall.needs_replay.then_some(Need::Replay {
                    earlier: at,
                    tries_before: recall.tries,
                }));
        }
    }
    judgement
        .gaps
        .extend(policy.is_incomplete.then_some(Gap::Incomplete));
}

/// A harsher fault tests the one that it includes only if the store has promised and passed it.
fn has_tested(run: &Run, word: &str, policy: &Policy<'_>) -> bool {
    let stands_in = |it: &Fault| {
        it.milder.iter().any(|it| it.word() == word)
            && it.includes(word)
            && run.exit == Exit::Valid
            && policy.promises(it)
    };
    let mut faults = run.facts.faults.iter();
    run.has_verdict()
        && run.purpose != Purpose::Recording
        && faults.any(|it| it.tests > 0 && (it.word == word || stands_in(it)))
}

/// A known crash at every restart would hide all that the store loses in it. So the data must have
/// been read after the same faults: in a gate in a run of the same plan, in a search in any run.
fn demand_reads(
    runs: &[Run],
    reruns: &Contrasts<'_>,
    policy: &Policy<'_>,
    judgement: &mut Judgement,
) {
    let is_unread = |it: &&Sighting| {
        let run = &runs[it.run];
        let is_like = |other: &Run| match policy.is_search {
            true => {
                let tested = |fault: &Fault| {
                    other
                        .facts
                        .faults
                        .iter()
                        .any(|it| it.reach > Reach::Skipped && it.includes(&fault.word))
                };
                run.suspects(&it.failure).into_iter().all(tested)
            }
            false => other.plan() == run.plan(),
        };
        let has_read =
            |it: &Run| (it.has_verdict() || policy.is_passed_by(it)) && !it.was_left_unread();
        // A case that expects a crash needs no read, but it does need a whole run.
        let is_cut_short = it.standing == Standing::Expected && run.facts.was_interrupted;
        if is_cut_short {
            return !runs
                .iter()
                .any(|it| is_like(it) && it.has_verdict() && !it.facts.was_interrupted);
        }
        matches!(it.standing, Standing::Known(_))
            && !matches!(run.purpose, Purpose::Contrast(_))
            && run.was_left_unread()
            && run
                .suspects(&it.failure)
                .iter()
                .all(|it| policy.promises(it))
            && !runs.iter().any(|it| has_read(it) && is_like(it))
    };
    if let Some(unread) = judgement.sightings.iter().find(is_unread) {
        let count = usize::from(reruns.of(unread.run, &[]).len() < UNREAD_RERUNS_MAX);
        judgement
            .needs
            .extend(reruns.more(unread.run, &[], count, false));
        judgement.gaps.push(Gap::Unchecked);
    }
}

/// A run that a crash of another cause has ended says nothing of the class.
fn is_untested(class: usize, judgement: &Judgement) -> bool {
    let row = &judgement.rows[class];
    let is_crash = |at: &usize| judgement.findings[*at].symptom.is_of_liveness();
    matches!(row.answer, Answer::NotTested | Answer::Hidden)
        && row.faults == 0
        && row.findings.iter().all(is_crash)
}

/// A run whose failure counts is never tried again, and no other try takes its place.
fn demand_verdicts(runs: &[Run], policy: &Policy<'_>, judgement: &mut Judgement) {
    // An excuse for a wrong answer does not show that a starved store would have recovered.
    let is_starved = |at: usize| runs[at].facts.lack == Some(Lack::Overload);
    let decides = |it: &&Sighting| it.standing <= Standing::Open || !is_starved(it.run);
    let failed = BTreeSet::from_iter(judgement.sightings.iter().filter(decides).map(|it| it.run));
    let is_decided = |at: usize| runs[at].has_verdict() || failed.contains(&at);
    let mut attempts = BTreeMap::<&str, Vec<usize>>::new();
    for (at, run) in runs.iter().enumerate() {
        if !matches!(run.purpose, Purpose::Contrast(_) | Purpose::Aim) {
            attempts.entry(&run.attempt).or_default().push(at);
        }
    }
    let last_tries = attempts.values().filter_map(|tries| {
        tries
            .iter()
            .copied()
            .max_by_key(|at| (is_decided(*at), runs[*at].tries_before))
    });
    let mut decided = 0;
    let mut undecided = Vec::new();
    let mut without_effect = BTreeSet::new();
    for at in last_tries {
        let run = &runs[at];
        let is_aimed = policy.guard.is_some() && demand_aims(runs, at, policy, judgement);
        if !policy.is_search {
            demand_faults(runs, at, policy, judgement);
        }
        if is_decided(at) || is_aimed || policy.is_passed_by(run) {
            demand_conditions(runs, at, policy, judgement);
            decided += 1;
            continue;
        }
        let lack = run
            .facts
            .lack
            .filter(|_| run.tries_before < policy.retries_max);
        judgement
            .needs
            .extend(lack.map(|lack| Need::Retry { run: at, lack }));
        // A search insists on a fault that has had no effect, such as a CPU limit on an idle store.
        // The table says so, and these tries must not outvote the runs with other faults.
        let words = BTreeSet::from_iter(run.facts.faults.iter().map(|it| &it.word));
        let had_no_effect = run.facts.lack == Some(Lack::Fault) && run.counts.faults == 0;
        if policy.is_search
            && run.purpose == Purpose::Test
            && had_no_effect
            && !without_effect.insert(words)
        {
            continue;
        }
        // A store need not serve under a fault that it has not promised to survive.
        let mut injected = run
            .facts
            .faults
            .iter()
            .filter(|it| it.reach > Reach::Skipped);
        if run.purpose == Purpose::Test && injected.all(|it| policy.promises(it)) {
            undecided.push(Gap::NoVerdict {
                run: at,
                exit: if is_starved(at) { Exit::Unknown } else { run.exit },
            });
        }
    }
    if !policy.is_search || undecided.len() >= decided {
        judgement.gaps.extend(undecided);
    }
}

/// A pass says nothing of a bug unless the run has had what the bug needs.
fn demand_conditions(runs: &[Run], at: usize, policy: &Policy<'_>, judgement: &mut Judgement) {
    let missing = |it: &Run| policy.conditions.missing_in(&it.facts.conditions);
    let aims = runs
        .iter()
        .filter(|it| it.purpose == Purpose::Aim && policy.is_passed_by(it));
    let is_met = [&runs[at]]
        .into_iter()
        .chain(aims)
        .any(|it| missing(it).is_empty());
    let may_retry = runs[at].tries_before < policy.retries_max;
    // Only once the longer tries have not brought the old names back.
    let is_renamed = !may_retry
        && policy
            .conditions
            .renamed_in(&runs[at].facts.conditions)
            .is_some();
    if !is_met && !is_renamed && judgement.standing_of(at) != Some(Standing::Counts) {
        judgement.gaps.push(Gap::Unmet(missing(&runs[at])));
        let lack = Lack::Fault;
        judgement
            .needs
            .extend(may_retry.then_some(Need::Retry { run: at, lack }));
    }
}

/// A known crash may end a run before its load, or before the fault that the case is for.
fn demand_faults(runs: &[Run], at: usize, policy: &Policy<'_>, judgement: &mut Judgement) {
    let worst = judgement.sightings.iter().map(|it| it.standing).min();
    let is_missed = |fault: &&Fault| !runs.iter().any(|it| it.has_had(fault, Reach::Injected));
    let missed = runs[at].facts.faults.iter().find(is_missed);
    let is_untested = missed.is_some() || !runs.iter().any(Run::has_served);
    if matches!(worst, Some(Standing::Known(_))) && is_untested {
        judgement
            .gaps
            .push(Gap::Preempted(missed.map(|it| it.word.clone())));
        let may_retry = runs[at].tries_before < policy.retries_max;
        judgement.needs.extend(may_retry.then_some(Need::Retry {
            run: at,
            lack: Lack::Fault,
        }));
    }
}

/// In another build, the trigger of a regression case may fire at a harmless event, or at none.
/// Returns whether a run with the trigger at another event makes up for one that did not fire.
fn demand_aims(runs: &[Run], at: usize, policy: &Policy<'_>, judgement: &mut Judgement) -> bool {
    let run = &runs[at];
    let mut aims = runs.iter().filter(|it| it.purpose == Purpose::Aim);
    let has_trigger = run.facts.faults.iter().any(|it| it.aimed.is_some());
    let is_sound = run.has_verdict() || matches!(run.facts.lack, Some(Lack::Fault | Lack::Data));
    if has_trigger && is_sound && aims.clone().next().is_none() {
        judgement.needs.push(Need::Aims { run: at });
    }
    if !run.has_missed_a_trigger() {
        return false;
    }
    let is_aimed = aims.any(|it| policy.is_passed_by(it) && !it.has_missed_a_trigger());
    judgement.gaps.extend((!is_aimed).then_some(Gap::Unaimed));
    is_aimed
}
