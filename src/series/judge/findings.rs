//! Groups the failures that have one symptom, one cause and one standing.

use std::collections::BTreeSet;

use faultbench_checkers::history::sorting::sort_few;

use super::ruling::{Need, Odds, Sighting, Standing};
use super::run::{Bug, Run};
use crate::faults::crash_states::Flaw;
use crate::verdict::Symptom;
use crate::verdict::symptom::Harm;

#[derive(Debug, Clone)]
pub(crate) struct Finding {
    pub symptom: Symptom,
    /// The one that is easiest to understand comes first.
    pub sightings: Vec<Sighting>,
    /// It has only ever come with the finding at this position. Such findings are the last.
    pub implied_by: Option<usize>,
    /// Set if it is expected because of a fault.
    pub odds: Option<Odds>,
}

impl Finding {
    pub fn best(&self) -> &Sighting {
        &self.sightings[0]
    }

    pub fn flaw(&self) -> Option<&Flaw> {
        self.sightings
            .iter()
            .find_map(|it| it.failure.flaw.as_ref())
    }

    /// One pass without the fault may be chance, unless the failure has also repeated with it.
    pub fn has_confirmed_cause(&self, runs: &[Run]) -> bool {
        let best = self.best();
        let has_repeated = self.runs().len() > 1 || runs[best.run].is_shrunk;
        best.is_confirmed
            && match self.odds {
                Some(odds) => odds.confirm_the_cause(),
                None => best.cause.is_none() || has_repeated,
            }
    }

    /// Whether it is wrong data, which a fault excuses although reruns have not confirmed that.
    pub fn is_unconfirmed_loss(&self) -> bool {
        !self.symptom.is_outage() && self.odds.is_some_and(|it| !it.confirm_the_cause())
    }

    fn runs(&self) -> BTreeSet<usize> {
        self.sightings.iter().map(|it| it.run).collect()
    }
}

impl Sighting {
    /// Whether it is its run's main failure, which shrinking preserves.
    pub fn is_main(&self, runs: &[Run]) -> bool {
        runs[self.run].facts.failures.first() == Some(&self.failure)
    }

    pub fn bug<'a>(&self, runs: &'a [Run]) -> Option<&'a Bug> {
        let mut all = runs[self.run]
            .bugs
            .iter()
            .filter(|_| self.standing == Standing::Counts);
        all.find(|it| Some(&it.symptom) == self.failure.symptom.as_ref())
    }

    pub fn harm(&self, runs: &[Run]) -> Harm {
        let Some(symptom) = &self.failure.symptom else {
            return Harm::Outage;
        };
        let bug = runs[self.run].bugs.iter().find(|it| it.symptom == *symptom);
        bug.map_or_else(|| symptom.harm(), |it| it.harm)
    }

    fn is_ruled_like(&self, other: &Sighting) -> bool {
        self.standing == other.standing
            && self.class() == other.class()
            && self.word() == other.word()
    }
}

pub(super) fn group(runs: &[Run], sightings: &[Sighting]) -> Vec<Finding> {
    let mut easiest_first = sightings.to_vec();
    sort_few(&mut easiest_first, |it| {
        let size = (it.failure.after.len(), runs[it.run].counts.ok);
        (
            it.harm(runs) == Harm::Bookkeeping,
            it.bug(runs)
                .and_then(|it| it.shrunk_lines)
                .unwrap_or(usize::MAX),
            it.is_explained,
            !it.is_main(runs),
            !it.is_confirmed,
            !runs[it.run].is_shrunk,
            it.failure.flaw.is_none(),
            size,
        )
    });
    let mut findings: Vec<Finding> = Vec::new();
    for sighting in easiest_first {
        let Some(symptom) = sighting.failure.symptom.clone() else {
            continue;
        };
        // The file that lacks a sync says more than the symptom, since a store has many ways to
        // refuse it. A loss still differs from a refusal, because it is worse.
        let is_same = |it: &Finding| match it.flaw().zip(sighting.failure.flaw.as_ref()) {
            Some((own, other)) if own != other => false,
            Some((Flaw::Unsynced(_), _)) => it.symptom.is_of_liveness() == symptom.is_of_liveness(),
            _ => match (it.best().bug(runs), sighting.bug(runs)) {
                (Some(own), Some(other)) => own.number == other.number,
                // Those that do not count are never shrunk, and may well be one loss of writes.
                (None, None) if it.symptom.is_difference() && symptom.is_difference() => true,
                _ => it.symptom.has_same_cause(&symptom),
            },
        };
        match findings
            .iter_mut()
            .find(|it| it.best().is_ruled_like(&sighting) && is_same(it))
        {
            Some(finding) => finding.sightings.push(sighting),
            None => findings.push(Finding {
                symptom,
                sightings: vec![sighting],
                implied_by: None,
                odds: None,
            }),
        }
    }
    sort_few(&mut findings, |finding| {
        let (best, bug) = (finding.best(), finding.best().bug(runs));
        (
            best.standing,
            !runs[best.run].has_served(),
            best.harm(runs),
            bug.is_none_or(|it| it.shrunk_lines.is_none()),
            // A bug that shows after several faults is named after the mildest.
            bug.map(|_| best.class()),
        )
    });
    with_implied_last(findings, runs)
}

fn with_implied_last(mut findings: Vec<Finding>, runs: &[Run]) -> Vec<Finding> {
    let implying = |all: &[Finding], own: &Finding| {
        // A failure of one key group says nothing about the others, and wrong data does not explain
        // a crash.
        let implies = |it: &Finding| {
            !it.symptom.is_of_dumps()
                && (own.symptom.harm() != Harm::Crash || it.symptom.is_outage())
                && it.best().is_main(runs)
                && it.best().is_ruled_like(own.best())
                && it.flaw() == own.flaw()
                && it.runs() == own.runs()
        };
        all.iter()
            .position(implies)
            .filter(|_| !own.best().is_main(runs))
    };
    let before = findings.clone();
    findings.sort_by_cached_key(|it| implying(&before, it).is_some());
    for at in 0..findings.len() {
        findings[at].implied_by = implying(&findings, &findings[at]);
    }
    findings
}

/// Each open failure needs its contrast runs. One that counts needs them once for its finding.
pub(super) fn contrasts(sightings: &[Sighting], findings: &[Finding]) -> Vec<Need> {
    let open = sightings.iter().filter(|it| it.standing == Standing::Open);
    let all = open.chain(findings.iter().map(Finding::best));
    Vec::from_iter(BTreeSet::from_iter(all.flat_map(|it| it.needs.clone())))
}
