//! Tells the failures of a workload with a grammar apart by their shrunk operations, and says which
//! operations the search should go around.

use std::collections::BTreeSet;
use std::path::Path;

use faultbench_checkers::dumps::PARTIAL;
use rand::Rng;

use crate::faults::crash_states::Flaw;
use crate::seed::Seed;
use crate::series::campaign::Campaign;
use crate::series::judge::{Bug, Sighting, Standing};
use crate::series::shrink::of_grammar::Summary;
use crate::verdict::Symptom;
use crate::verdict::requests::Requests;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::unanswered::Unanswered;

/// If faults undo this many different operations, each by itself, the store simply loses writes.
const LOST_OPERATIONS_MIN: usize = 4;
/// The same if a fault that can lose data spoils this many groups, and a third of all.
const LOST_GROUPS_MIN: u64 = 8;
/// The share of runs that leave out an operation which ends a run, and one which spoils its group.
const SKIPPED_OUTAGE_PERCENT: u32 = 88;
const SKIPPED_DIFFERENCE_PERCENT: u32 = 50;

/// One symptom of a run with a grammar.
#[derive(Debug, Clone)]
pub(crate) struct Failed {
    pub symptom: Symptom,
    /// Among the run's symptoms.
    pub position: usize,
    pub dir: Option<String>,
    pub requests: Requests,
    pub shrunk: Option<Summary>,
    /// It may need an interrupted operation, or the restart after a crash in another group. Only
    /// the slow search can shrink it then.
    pub needs_timing: bool,
    /// Its run has lost data whatever the operations were, so they say nothing about the cause.
    is_general_loss: bool,
    /// The last name in the path of the field that differs.
    field: Option<String>,
    /// The operation that got no response.
    unanswered: Option<String>,
    /// The operations that every group begins with.
    first: Vec<String>,
}

fn has_general_loss(results: &Results) -> bool {
    let count = |figure| {
        let figure = results.report.as_ref()?.figures.get(figure)?;
        // A journal has only the length of a list.
        figure
            .as_u64()
            .or(figure.as_array().map(|it| it.len() as u64))
    };
    let needed = LOST_GROUPS_MIN.max(count("groups").unwrap_or_default() / 3);
    matches!(results.flaw(), Some(Flaw::Unsynced(_)))
        || count("failed_groups") >= Some(needed)
            && results.faults.iter().any(|it| it.effects().can_harm_data())
}

impl Failed {
    pub fn all_of(results: &Results) -> Vec<Failed> {
        let Some(grammar) = results.setting.grammar() else {
            return Vec::new();
        };
        let unanswered = Unanswered::of(results);
        let crash_ns = unanswered
            .as_ref()
            .and_then(|it| results.shown_ns(&it.symptom));
        let findings = results.report.iter().flat_map(|it| &it.findings);
        let findings = findings.zip(&results.explanations);
        let failed = |(position, symptom): (usize, &Symptom)| {
            let found = findings
                .clone()
                .find(|it| Symptom::of_finding(it.0) == *symptom);
            let call = unanswered.as_ref().filter(|it| it.symptom == *symptom);
            let requests = found.and_then(|it| it.1.requests.as_ref());
            let requests = requests
                .or(call.map(|it| &it.requests))
                .cloned()
                .unwrap_or_default();
            let path = found.and_then(|it| it.0.details["field"].as_str());
            Failed {
                symptom: symptom.clone(),
                position,
                dir: Some(results.dir.clone()).filter(|it| !it.is_empty()),
                shrunk: None,
                needs_timing: symptom.is_named(PARTIAL)
                    || found
                        .zip(crash_ns)
                        .is_some_and(|(it, ns)| it.0.time > Some(ns)),
                is_general_loss: symptom.is_difference() && has_general_loss(results),
                field: path.and_then(|it| it.rsplit('/').next()).map(str::to_owned),
                unanswered: match call {
                    Some(call) => call.operation.clone(),
                    None => requests
                        .operations
                        .last()
                        .filter(|_| symptom.is_outage())
                        .cloned(),
                },
                first: requests
                    .operations
                    .iter()
                    .take(grammar.first.len())
                    .cloned()
                    .collect(),
                requests,
            }
        };
        results.symptoms.iter().enumerate().map(failed).collect()
    }

    /// Reads the result of shrinking, if there is one by now.
    pub fn refresh(&mut self) {
        if let Some(dir) = self.dir.as_ref().filter(|_| self.shrunk.is_none()) {
            self.shrunk = Summary::read(&RunDir::open(Path::new(dir)), self.position);
        }
    }

    /// The names of its shrunk operations, without those that every group has.
    pub fn needed(&self) -> BTreeSet<&str> {
        let all = self.shrunk.iter().flat_map(|it| &it.requests.operations);
        all.filter(|it| !self.first.contains(it))
            .map(String::as_str)
            .collect()
    }

    /// Whether its group has had all the operations that the other was shrunk to.
    pub fn includes(&self, other: &Failed) -> bool {
        let has = |name: &&str| self.requests.operations.iter().any(|it| it == name);
        other.shrunk.is_some()
            && !other.is_general_loss
            && self.symptom.is_outage() == other.symptom.is_outage()
            && other.needed().iter().all(has)
    }

    fn looks_like(&self, other: &Failed) -> bool {
        match self.symptom.is_difference() && other.symptom.is_difference() {
            true if self.is_general_loss || other.is_general_loss => {
                self.is_general_loss == other.is_general_loss
            }
            true => self.symptom.detail() == other.symptom.detail() && self.field == other.field,
            false => self.symptom.has_same_cause(&other.symptom),
        }
    }

    /// Whether nothing but shrinking could tell them apart.
    pub fn resembles(&self, other: &Failed) -> bool {
        self.looks_like(other) && self.unanswered == other.unanswered
    }

    /// Whether shrinking it would most likely give the other's operations again.
    pub fn is_explained_by(&self, other: &Failed) -> bool {
        if self.is_general_loss || self.requests.operations.is_empty() {
            return other.shrunk.is_some() && self.looks_like(other);
        }
        self.looks_like(other) && self.includes(other)
            || self.needs_timing && self.includes(other) && !other.needed().is_empty()
    }

    /// The position of the shrunk failure that most likely has its cause.
    fn closest_in(&self, shrunk: &[&Failed]) -> Option<usize> {
        let has_its_symptom =
            |it: &Failed| self.symptom == it.symptom && self.is_general_loss == it.is_general_loss;
        let first = |fits: &dyn Fn(&Failed) -> bool| shrunk.iter().position(|it| fits(it));
        first(&|it| std::ptr::eq(it, self))
            .or_else(|| first(&|it| self.is_explained_by(it) && self.looks_like(it)))
            .or_else(|| first(&|it| self.includes(it) && has_its_symptom(it)))
            .or_else(|| first(&|it| self.resembles(it)))
            .or_else(|| first(&has_its_symptom))
    }

    /// Whether shrinking has shown that a failure which counts needs the one fault that is left.
    pub fn has_confirmed(&self, sighting: &Sighting) -> bool {
        self.shrunk
            .as_ref()
            .is_some_and(|it| it.is_least && it.faults == 1)
            && sighting.standing == Standing::Counts
            && sighting.failure.after.len() == 1
            && !sighting.is_explained
    }

    fn decisive(&self) -> Option<&String> {
        self.shrunk
            .as_ref()
            .map_or(&self.unanswered, |it| &it.decisive)
            .as_ref()
            .filter(|_| !self.is_general_loss)
    }

    fn needs_fault(&self) -> bool {
        self.shrunk.as_ref().is_some_and(|it| it.faults > 0)
    }

    fn is_one_lost_write(&self) -> bool {
        let all = self.shrunk.iter().flat_map(|it| &it.requests.operations);
        self.symptom.is_difference()
            && self.needs_fault()
            && all.filter(|it| !self.first.contains(it)).count() <= 1
    }

    /// For two that were shrunk. Other operations can often prepare the same bug.
    fn is_same_bug(&self, other: &Failed) -> bool {
        if self.is_general_loss || other.is_general_loss {
            return self.looks_like(other);
        }
        let is_of_recovery = self.symptom.is_outage() && self.needs_fault();
        self.symptom.is_outage() == other.symptom.is_outage()
            && self.needed() == other.needed()
            && !self.needed().is_empty()
            && !is_of_recovery
            || self.looks_like(other) && (self.decisive() == other.decisive() || is_of_recovery)
    }
}

/// Gives the same number to the shrunk failures that have one cause.
fn numbers(shrunk: &[&Failed]) -> Vec<usize> {
    let lost = shrunk.iter().filter(|it| it.is_one_lost_write());
    let loses_writes = BTreeSet::from_iter(lost.map(|it| it.needed())).len() >= LOST_OPERATIONS_MIN;
    let mut numbers = Vec::new();
    for (at, own) in shrunk.iter().enumerate() {
        let same = shrunk[..at].iter().position(|it| {
            own.is_same_bug(it) || loses_writes && own.is_one_lost_write() && it.is_one_lost_write()
        });
        numbers.push(same.map_or(at, |it| numbers[it]));
    }
    numbers
}

impl Campaign {
    /// Tells the judge which failures belong together.
    pub(super) fn tell_bugs_apart(&mut self) {
        self.accounts
            .iter_mut()
            .flat_map(|it| &mut it.of_grammar)
            .for_each(Failed::refresh);
        let all = self.accounts.iter().flat_map(|it| &it.of_grammar);
        let shrunk = Vec::from_iter(all.filter(|it| it.shrunk.is_some()));
        let numbers = numbers(&shrunk);
        let bug = |own: &Failed| {
            let at = own.closest_in(&shrunk)?;
            Some(Bug {
                symptom: own.symptom.clone(),
                number: numbers[at],
                shrunk_lines: own.shrunk.as_ref().map(|it| it.requests.lines.len()),
            })
        };
        for (run, account) in self.evidence.iter_mut().zip(&self.accounts) {
            run.bugs = account.of_grammar.iter().filter_map(bug).collect();
        }
    }

    /// The failures that count, and that none of their run's faults could excuse.
    pub(crate) fn worth_shrinking(&self) -> Vec<Failed> {
        let counting = self.judgement.sightings.iter().filter(|it| {
            let suspects = self.evidence[it.run].suspects(&it.failure);
            let mut classes = suspects.iter().map(|it| self.tolerance.0[it.class].class());
            it.standing == Standing::Counts
                && (!it.is_explained
                    || classes.all(|own| own.rules_out(it.failure.symptom.as_ref())))
        });
        counting
            .filter_map(|it| self.accounts[it.run].failed(&it.failure))
            .cloned()
            .collect()
    }

    /// The operations that a new run should leave out, so that it gets past the bugs found so far.
    pub(crate) fn operations_to_skip(&self, workload: &str, seed: u64) -> Vec<String> {
        let own = self.accounts.iter().filter(|it| it.workload == workload);
        let all = Vec::from_iter(own.flat_map(|it| &it.of_grammar));
        let (mut tried, mut skipped) = (BTreeSet::new(), Vec::new());
        let mut rng = Seed(seed).stream("skipped", 0);
        for (is_outage, percent) in [
            (true, SKIPPED_OUTAGE_PERCENT),
            (false, SKIPPED_DIFFERENCE_PERCENT),
        ] {
            let failed = all.iter().filter(|it| it.symptom.is_outage() == is_outage);
            for name in failed.filter_map(|it| it.decisive()) {
                let is_first = all.iter().any(|it| it.first.contains(name));
                let can_skip = !is_first && !name.contains(',') && tried.insert(name);
                skipped.extend((can_skip && rng.random_ratio(percent, 100)).then(|| name.clone()));
            }
        }
        // A small grammar must keep enough for a verdict.
        let known = self.exercised.grammars.get(workload);
        skipped.truncate(known.map_or(0, |it| it.succeeded.len() / 2));
        skipped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shrunk(subject: &str, operations: &str) -> Failed {
        let operations = Vec::from_iter(operations.split(' ').map(str::to_owned));
        let decisive = operations.last().cloned();
        let requests = Requests {
            operations,
            ..Requests::default()
        };
        Failed {
            symptom: Symptom::anomaly("changed-dump", Some(subject)),
            position: 0,
            needs_timing: false,
            is_general_loss: false,
            dir: None,
            requests: requests.clone(),
            shrunk: Some(Summary {
                requests,
                decisive,
                faults: 1,
                ..Summary::default()
            }),
            field: None,
            unanswered: None,
            first: Vec::new(),
        }
    }

    fn numbered(all: &[(&str, &str)]) -> Vec<usize> {
        let all = Vec::from_iter(all.iter().map(|it| shrunk(it.0, it.1)));
        numbers(&Vec::from_iter(&all))
    }

    #[test]
    fn operations_say_more_than_symptoms() {
        let all = [
            ("GET", "PUT TAG"),
            ("LIST", "PUT TAG"),
            ("GET", "PUT LOCK"),
            ("GET", "ADD TAG"),
        ];
        assert_eq!(numbered(&all), [0, 0, 2, 0]);
        let known = shrunk("GET", "PUT TAG");
        assert!(shrunk("GET", "PUT LOCK TAG").is_explained_by(&known));
        assert!(!shrunk("GET", "PUT LOCK").is_explained_by(&known));
    }

    #[test]
    fn a_general_loss_is_shrunk_once_and_hides_no_other_bug() {
        let [one, other] = [shrunk("GET", "PUT"), shrunk("LIST", "TAG")].map(|it| Failed {
            is_general_loss: true,
            ..it
        });
        let own = shrunk("GET", "PUT");
        assert_eq!(numbers(&[&one, &own, &other]), [0, 1, 0]);
        assert!(other.is_explained_by(&one) && !own.is_explained_by(&one));
        assert_eq!(one.decisive(), None);
    }

    #[test]
    fn common_operations_alone_do_not_make_one_finding() {
        let own = Failed {
            shrunk: None,
            needs_timing: true,
            ..shrunk("LIST", "COPY MOVE")
        };
        let (copy, other) = (shrunk("GET", "COPY"), shrunk("LIST", "MOVE"));
        assert_eq!(own.closest_in(&[&copy]), None);
        assert_eq!(own.closest_in(&[&copy, &other]), Some(1));
    }

    #[test]
    fn a_loss_of_any_write_is_one_bug() {
        let all = [("a", "A"), ("b", "B"), ("c", "C"), ("e", "A E"), ("d", "D")];
        assert_eq!(numbered(&all[..4]), [0, 1, 2, 3]);
        assert_eq!(numbered(&all), [0, 0, 0, 3, 0]);
    }
}
