//! The one judge of gates and campaigns: a pure function from runs and a policy to the exit code,
//! the table, the findings and the runs that are still needed. The order of the runs does not
//! matter, and no message is read. `docs/reference/verdicts.md` has the rules.

mod conditions;
mod excuses;
mod findings;
mod minimum;
mod passes;
mod policy;
mod replays;
mod reruns;
mod ruling;
mod run;
mod table;

use super::known::Tally;
use crate::verdict::Exit;
pub use conditions::Conditions;
pub(crate) use conditions::{ON_LEADER, TIMES, fault_and_times};
pub(crate) use findings::Finding;
pub use minimum::Minimum;
pub(crate) use policy::{Class, EarlierFinding, Guard, Policy};
pub(crate) use replays::Recall;
pub use replays::Status;
use reruns::Contrasts;
pub(crate) use ruling::{Gap, Need, Odds, Sighting, Standing};
pub(crate) use run::{Bug, Contrast, Facts, Failure, Fault, Lack, Purpose, Reach, Removal, Run};
pub use table::Answer;
pub(crate) use table::Row;

/// Runs are named by their position.
#[derive(Debug, Default)]
pub(crate) struct Judgement {
    /// Every failure of every run.
    pub sightings: Vec<Sighting>,
    /// The worst first.
    pub findings: Vec<Finding>,
    /// One for each class of the policy.
    pub rows: Vec<Row>,
    /// One for each earlier finding of the policy.
    pub earlier: Vec<Recall>,
    /// One for each known finding of the policy.
    pub known: Vec<Tally>,
    /// What keeps the runs from being a pass, apart from their failures.
    pub gaps: Vec<Gap>,
    /// The most urgent first.
    pub needs: Vec<Need>,
    /// The reruns that would confirm the causes of failures. Time may not allow all.
    pub confirmations: Vec<Need>,
}

pub(crate) fn judge(runs: &[Run], policy: &Policy<'_>) -> Judgement {
    let reruns = Contrasts::among(runs, policy);
    let sightings = excuses::weigh(runs, &reruns, policy);
    let mut findings = findings::group(runs, &sightings);
    let confirmations = reruns.confirm(&mut findings);
    let earlier = replays::recall(runs, &findings, policy);
    let mut judgement = Judgement {
        rows: table::rows(runs, &findings, policy),
        known: replays::tallies(runs, &sightings, &earlier, policy),
        earlier,
        needs: findings::contrasts(&sightings, &findings),
        gaps: Vec::new(),
        confirmations,
        sightings,
        findings,
    };
    passes::demand(runs, &reruns, policy, &mut judgement);
    judgement
}

impl Judgement {
    pub fn exit(&self) -> Exit {
        let of_failures = self.sightings.iter().map(Sighting::exit);
        overall(of_failures.chain(self.gaps.iter().map(Gap::exit)), true)
    }

    /// The expected failures whose reruns have not confirmed their cause.
    pub fn unconfirmed(&self) -> impl Iterator<Item = &Finding> {
        let distinct = self.findings.iter().filter(|it| it.implied_by.is_none());
        distinct.filter(|it| it.odds.is_some_and(|it| !it.confirm_the_cause()))
    }

    /// Whether one of them is wrong data, which keeps the runs from being a pass.
    pub fn has_unconfirmed_loss(&self) -> bool {
        self.findings.iter().any(Finding::is_unconfirmed_loss)
    }

    /// That of the run's worst failure.
    pub fn standing_of(&self, run: usize) -> Option<Standing> {
        let own = self.sightings.iter().filter(|it| it.run == run);
        own.map(|it| it.standing).min()
    }
}

/// The exit code of results that were judged apart. Work that is not complete never passes.
pub(crate) fn overall(exits: impl IntoIterator<Item = Exit>, is_complete: bool) -> Exit {
    let best = if is_complete { Exit::Valid } else { Exit::Coverage };
    exits.into_iter().fold(best, Exit::worse)
}

/// The exit code of a shard that leaves the verdict to a merge, and only says if it did its work.
pub(crate) fn unjudged(exit: Exit, is_complete: bool) -> Exit {
    if is_complete && exit != Exit::Harness { Exit::Valid } else { exit }
}

#[cfg(test)]
mod tests;
