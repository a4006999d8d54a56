//! Finds the causes of the failures of a workload with a grammar, and says which operations the
//! search should go around.
//!
//! `Failed::has_same_cause` compares two shrunk failures. Any other failure goes with a shrunk one
//! that looks like it, or else with the others that differ in its field.
//!
//! All differences that need a power cut and pass with a kill make one finding, and so do those of
//! the runs in which a file lacked a sync. Expected differences make one finding for each fault.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use faultbench_checkers::dumps::PARTIAL;
use faultbench_checkers::history::sorting::sort_few;
use rand::RngExt;

use crate::faults::crash_states::Flaw;
use crate::seed::Seed;
use crate::series::campaign::Campaign;
use crate::series::judge::{Bug, Sighting, Standing};
use crate::series::shrink::of_grammar::Summary;
use crate::verdict::Symptom;
use crate::verdict::requests::Requests;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::symptom::Harm;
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
    harm: Harm,
    /// Its run has lost data whatever the operations were, so they say nothing about the cause.
    is_general_loss: bool,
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
        let is_general_loss = has_general_loss(results);
        let bookkeeping = if is_general_loss { &[][..] } else { &grammar.bookkeeping };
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
            let first = requests.operations.iter().take(grammar.first.len());
            Failed {
                symptom: symptom.clone(),
                position,
                dir: Some(results.dir.clone()).filter(|it| !it.is_empty()),
                shrunk: None,
                needs_timing: symptom.is_named(PARTIAL)
                    || found
                        .zip(crash_ns)
                        .is_some_and(|(it, ns)| it.0.time > Some(ns)),
                harm: symptom.harm_with(bookkeeping),
                is_general_loss: symptom.is_difference() && is_general_loss,
                first: first.cloned().collect(),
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

    /// The names of its shrunk operations, without those that every group has, and without a later
    /// one whose response only reveals the difference.
    pub fn needed(&self) -> impl Iterator<Item = &String> {
        let request = self.symptom.place().map(|it| it.request);
        let reveals = move |name: &String| request == Some(name) && self.decisive() != Some(name);
        let all = self.shrunk.iter().flat_map(|it| &it.requests.operations);
        all.filter(move |name| !self.first.contains(name) && !reveals(name))
    }

    /// Whether any other write would have been lost too.
    fn spares_no_write(&self) -> bool {
        self.is_general_loss || self.shrunk.as_ref().is_some_and(|own| own.lacks_sync)
    }

    /// The last operation that it needs before its fault, or else the one that got no response.
    fn decisive(&self) -> Option<&String> {
        match &self.shrunk {
            _ if self.spares_no_write() => None,
            Some(shrunk) => shrunk.decisive.as_ref(),
            None if self.symptom.is_outage() => self.requests.operations.last(),
            None => None,
        }
    }

    /// A difference whose shrinking was cut short still has operations that mean nothing.
    pub fn is_shrunk(&self) -> bool {
        let is_enough = |it: &Summary| it.is_least || self.symptom.is_outage();
        self.shrunk.as_ref().is_some_and(is_enough)
    }

    fn needs_fault(&self) -> bool {
        self.shrunk.as_ref().is_some_and(|it| it.faults > 0)
    }

    fn is_one_lost_write(&self) -> bool {
        self.symptom.is_difference() && self.needs_fault() && self.needed().count() <= 1
    }

    /// The last name in the path of the field that differs. Other reads may show that field too.
    fn field(&self) -> Option<&str> {
        self.symptom.place()?.field?.rsplit('/').next()
    }

    /// Whether an operation's response differs as a whole, which says nothing of what has changed.
    fn is_bare_response(&self) -> bool {
        let last = self.requests.operations.last();
        let both = self.symptom.place().zip(last);
        both.is_some_and(|(place, last)| place.field.is_none() && place.request == last)
    }

    /// Whether its group has had all the operations that the other was shrunk to.
    pub fn includes(&self, other: &Failed) -> bool {
        let has = |name| self.requests.operations.contains(name);
        other.shrunk.is_some()
            && !other.is_general_loss
            && self.symptom.is_outage() == other.symptom.is_outage()
            && other.needed().all(has)
    }

    /// Whether both show in the same place.
    pub fn resembles(&self, other: &Failed) -> bool {
        match self.symptom.place().zip(other.symptom.place()) {
            None => self.symptom.has_same_cause(&other.symptom),
            _ if self.is_general_loss || other.is_general_loss => {
                self.is_general_loss == other.is_general_loss
            }
            Some((own, others)) => {
                own == others || self.field().is_some() && self.field() == other.field()
            }
        }
    }

    /// Whether shrinking it would most likely give the other's operations again.
    pub fn is_explained_by(&self, other: &Failed) -> bool {
        if self.is_general_loss || self.requests.operations.is_empty() {
            return other.shrunk.is_some() && self.resembles(other);
        }
        (self.resembles(other) || self.needs_timing && other.needed().next().is_some())
            && self.includes(other)
    }

    /// Two shrunk failures have one cause if they need the same operations, or if the same last
    /// operation spoils the same field. Many operations update one field of bookkeeping, so there
    /// it is also enough that only the last one differs.
    fn has_same_cause(&self, other: &Failed) -> bool {
        let [own, others] = [self, other].map(|it| BTreeSet::from_iter(it.needed()));
        let has_same_operations = own == others && !own.is_empty();
        let has_same_last = self.decisive() == other.decisive();
        let is_outage = self.symptom.is_outage();
        if self.spares_no_write() || other.spares_no_write() {
            return self.spares_no_write() == other.spares_no_write();
        }
        if is_outage && self.needs_fault() {
            return self.resembles(other);
        }
        if is_outage || other.symptom.is_outage() {
            return is_outage == other.symptom.is_outage()
                && (has_same_operations || has_same_last && self.resembles(other));
        }
        if self.is_bare_response() || other.is_bare_response() {
            return has_same_last;
        }
        let is_last = |name: &&String| [self.decisive(), other.decisive()].contains(&Some(*name));
        let is_bookkeeping = self.harm == Harm::Bookkeeping;
        let is_alike = has_same_last || is_bookkeeping && (&own ^ &others).iter().all(is_last);
        is_bookkeeping == (other.harm == Harm::Bookkeeping)
            && (has_same_operations || is_alike && self.field() == other.field())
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
}

/// For each failure, the position of the one that stands for its cause. An outage has none until
/// one like it is shrunk.
fn causes(all: &[&Failed]) -> Vec<Option<usize>> {
    let mut shrunk = Vec::from_iter((0..all.len()).filter(|at| all[*at].is_shrunk()));
    // A bare response fits several causes, and must not join them.
    sort_few(&mut shrunk, |at| {
        let failed = all[*at];
        let size = failed.needed().count();
        (
            failed.is_bare_response(),
            failed.harm,
            size,
            &failed.symptom,
        )
    });
    let lost = all.iter().filter(|it| it.is_one_lost_write());
    let lost = BTreeSet::from_iter(lost.map(|it| it.needed().next()));
    let is_any_write = |it: &Failed| lost.len() >= LOST_OPERATIONS_MIN && it.is_one_lost_write();
    let mut causes = vec![None; all.len()];
    for (done, &at) in shrunk.iter().enumerate() {
        let same = shrunk[..done].iter().find(|&&other| {
            all[at].has_same_cause(all[other]) || is_any_write(all[at]) && is_any_write(all[other])
        });
        causes[at] = same.map_or(Some(at), |other| causes[*other]);
    }
    let mut by_field = BTreeMap::new();
    for (at, own) in all.iter().enumerate().filter(|it| !it.1.is_shrunk()) {
        let alike = shrunk.iter().filter(|other| own.resembles(all[**other]));
        if let Some(closest) = alike.min_by_key(|other| !own.includes(all[**other])) {
            causes[at] = causes[*closest];
        } else if own.symptom.is_difference() {
            let place = (own.field(), own.harm == Harm::Bookkeeping);
            let field = if own.is_general_loss { None } else { Some(place) };
            causes[at] = Some(*by_field.entry(field).or_insert(at));
        }
    }
    causes
}

impl Campaign {
    /// Tells the judge which failures belong together.
    pub(super) fn tell_bugs_apart(&mut self) {
        self.accounts
            .iter_mut()
            .flat_map(|it| &mut it.of_grammar)
            .for_each(Failed::refresh);
        let all = Vec::from_iter(self.accounts.iter().flat_map(|it| &it.of_grammar));
        let mut causes = causes(&all).into_iter();
        let bug = |(own, cause): (&Failed, Option<usize>)| {
            Some(Bug {
                symptom: own.symptom.clone(),
                number: cause?,
                harm: all[cause?].harm,
                shrunk_lines: own.shrunk.as_ref().map(|it| it.requests.lines.len()),
            })
        };
        for (run, account) in self.evidence.iter_mut().zip(&self.accounts) {
            let own = account.of_grammar.iter().zip(&mut causes);
            run.bugs = own.filter_map(bug).collect();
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
mod tests;
