//! An earlier finding is gone only if its plan has run, with its faults and with a verdict.

use std::collections::BTreeSet;

use serde::Serialize;

use super::findings::Finding;
use super::policy::{EarlierFinding, Policy};
use super::ruling::Sighting;
use super::run::{Fault, Purpose, Reach, Run};
use crate::series::known::{Entry, Tally};
use crate::verdict::Exit;

/// A finding is gone if this many replays pass.
const REPLAYS_MIN: usize = 3;
/// The most tries to get them.
const REPLAYS_MAX: usize = 6;

/// How a finding compares with those of earlier campaigns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    New,
    StillThere,
    Gone,
    NotReplayed,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Recall {
    pub status: Status,
    /// The position of the present finding that is the same.
    pub finding: Option<usize>,
    pub tries: usize,
    /// The replays that have passed with the faults.
    pub passes: usize,
    pub needs_replay: bool,
    /// The store has served all its replays, and they no longer get to the point of the failure.
    pub is_out_of_reach: bool,
}

pub(super) fn recall(runs: &[Run], findings: &[Finding], policy: &Policy<'_>) -> Vec<Recall> {
    let recall = |(at, earlier): (usize, &EarlierFinding)| {
        let is_replay = |run: &Run| run.purpose == Purpose::Replay(at);
        let replays = runs.iter().filter(|it| is_replay(it));
        let tries = replays.clone().count();
        let passes = replays
            .clone()
            .filter(|it| earlier.is_tested_by(it))
            .count();
        let finding = findings.iter().position(|it| earlier.is(it));
        let mut failures = replays.clone().flat_map(|it| &it.facts.failures);
        let has_shown = failures.any(|it| {
            it.may_have(earlier.flaw.as_ref())
                && it
                    .symptom
                    .iter()
                    .any(|it| it.has_same_cause(&earlier.symptom))
        });
        let is_spent = tries >= REPLAYS_MAX;
        let status = if has_shown || finding.is_some() {
            Status::StillThere
        } else if passes >= if earlier.was_gone || is_spent { 1 } else { REPLAYS_MIN } {
            Status::Gone
        } else {
            Status::NotReplayed
        };
        let checked = replays.filter(|it| it.has_verdict() || it.is_thin());
        Recall {
            status,
            finding,
            tries,
            passes,
            needs_replay: status == Status::NotReplayed && !is_spent,
            is_out_of_reach: is_spent && checked.count() >= REPLAYS_MIN,
        }
    };
    policy.earlier.iter().enumerate().map(recall).collect()
}

/// What has become of each known finding, in the runs that had its faults and a verdict.
pub(super) fn tallies(
    runs: &[Run],
    sightings: &[Sighting],
    recalls: &[Recall],
    policy: &Policy<'_>,
) -> Vec<Tally> {
    let tally = |entry: &Entry| {
        let has_faults = |faults: &[Fault]| {
            let injected = faults.iter().filter(|it| it.reach > Reach::Skipped);
            entry.has_faults_among(injected.flat_map(|it| &it.names))
        };
        let shown = sightings
            .iter()
            .filter(|it| entry.describes(&it.failure) && has_faults(&runs[it.run].facts.faults));
        let shown = BTreeSet::from_iter(shown.map(|it| it.run));
        let is_tested = |at: &usize| runs[*at].has_verdict() && has_faults(&runs[*at].facts.faults);
        let own = policy.earlier.iter().zip(recalls).filter(|(it, _)| {
            entry.symptoms.has(&it.symptom) && has_faults(it.faults.as_deref().unwrap_or_default())
        });
        let are_gone = own.map(|(_, it)| it.status == Status::Gone).min();
        Tally {
            runs: (0..runs.len())
                .filter(|at| is_tested(at) || shown.contains(at))
                .count(),
            shown: shown.len(),
            is_gone: shown.is_empty() && are_gone == Some(true),
            ..Tally::of(entry)
        }
    };
    policy.known.iter().map(tally).collect()
}

impl EarlierFinding {
    /// With another cause, the same symptom is another bug.
    fn is(&self, finding: &Finding) -> bool {
        let best = finding.best();
        let mut symptoms = finding.sightings.iter().flat_map(|it| &it.failure.symptom);
        symptoms.any(|it| it.has_same_cause(&self.symptom))
            && best.failure.may_have(self.flaw.as_ref())
            && self.classes.contains(&best.class())
            && self
                .word
                .as_deref()
                .is_none_or(|it| best.word() == Some(it))
    }

    fn is_tested_by(&self, replay: &Run) -> bool {
        let has_faults = match &self.faults {
            Some(faults) => faults.iter().all(|it| {
                let is_cause = self.word.as_ref() == Some(&it.word);
                replay.has_had(it, if is_cause { it.reach } else { Reach::Injected })
            }),
            None => {
                let is_cause =
                    |it: &Fault| it.reach == Reach::Observed && self.classes.contains(&it.class);
                self.classes.contains(&0)
                    || replay.facts.faults.iter().any(is_cause) && !replay.has_missed_a_trigger()
            }
        };
        replay.exit == Exit::Valid && has_faults
    }
}
