//! Gives the judge a campaign's runs and its policy, and fills in the report from the judgement.

use super::findings::Findings;
use crate::plan::Plan;
use crate::series::Ending;
use crate::series::campaign::{Answer, Campaign, Row, Status, Strategy, is_decided};
use crate::series::judge::{Gap, Policy, Standing, judge};
use crate::series::known::Tally;
use crate::series::record::Record;
use crate::series::unplanned::Unplanned;
use crate::text::names::{self, counted};
use crate::verdict::Exit;

/// How often a run with bad luck is tried again.
const RETRIES_MAX: usize = 1;

fn listed(lead: &str, all: Vec<&str>) -> Option<String> {
    (!all.is_empty()).then(|| format!("{lead}: {}", all.join("; ")))
}

fn some(lead: &str, count: usize, noun: &str) -> Option<String> {
    (count > 0).then(|| format!("{lead} {}", counted(count, noun)))
}

impl Campaign {
    pub fn exit(&self) -> Exit {
        self.judgement.exit()
    }

    /// Brings the verdict, the findings and the table up to date.
    pub(crate) fn judge(&mut self) {
        let is_own = |classes: &&Vec<usize>| classes.iter().all(|it| self.shard.has(*it));
        let policy = Policy {
            classes: self.tolerance.0.iter().map(Row::class).collect(),
            named: self.named_promises.iter().filter(is_own).cloned().collect(),
            // Any shard may have had them, so this is left to the merge.
            required: if self.shard.count() == 1 { self.required.clone() } else { Vec::new() },
            known: &self.known.0,
            earlier: self.earlier_findings(),
            retries_max: RETRIES_MAX,
            is_search: true,
            is_incomplete: self.is_interrupted
                || !self.unfinished.is_empty()
                || !self.interrupted_shards.is_empty()
                || !self.undone().is_empty(),
            ..Policy::default()
        };
        self.judgement = judge(&self.evidence, &policy);
        let tallies = self
            .known
            .0
            .iter()
            .zip(&self.judgement.known)
            .map(|(entry, it)| Tally {
                runs: it.runs,
                shown: it.shown,
                is_gone: it.is_gone,
                ..Tally::of(entry)
            });
        self.tallies = tallies.collect();
        self.findings = Findings::of(self);
        self.fill_rows();
        self.recall();
    }

    /// What the judge makes of the run's worst failure, if it has one.
    pub(crate) fn standing_of(&self, run: &Record) -> Option<Standing> {
        let key = run.key();
        let mut sightings = self.judgement.sightings.iter();
        self.judgement
            .standing_of(sightings.find(|it| self.evidence[it.run].key == key)?.run)
    }

    /// The runs that have failed under a fault that is not promised.
    pub fn excused(&self) -> impl Iterator<Item = &Record> {
        self.runs()
            .filter(|it| self.standing_of(it) == Some(Standing::Unpromised))
    }

    /// The work that the user or the store's assertions ask for, and that no run has done.
    fn undone(&self) -> Vec<&str> {
        let tested = self.tests().filter(|it| it.runs.iter().any(is_decided));
        let is_tested = |name| {
            tested
                .clone()
                .any(|it| it.workload == name || it.fault == name)
        };
        // Alone, these strategies promise to try each point.
        let is_exhaustive = self.only.iter().all(|it| it.has_points());
        let missing = |strategy, all, some| {
            let points = self.crash_points.of(strategy);
            let some = (is_exhaustive && points.lacks_promised(&self.tolerance)).then_some(some);
            if points.tried() == 0 { Some(all) } else { some }
        };
        let strategies = self.only.iter().filter_map(|strategy| match strategy {
            Strategy::CrashPoints => missing(*strategy, "crash points", "some crash points"),
            Strategy::Requests => missing(*strategy, "requests", "some requests"),
            Strategy::CrashStates => {
                (self.crash_states.states.tried == 0).then_some("crash states")
            }
            _ if tested.clone().any(|it| it.strategy == *strategy) => None,
            Strategy::Swarm => Some("the swarm"),
            _ => Some("single faults"),
        });
        let named = self
            .asked
            .iter()
            .map(String::as_str)
            .filter(|name| !is_tested(*name));
        let others = [
            self.assertions.are_missed().then_some("some assertions"),
            self.has_overlooked_a_finding()
                .then_some("some earlier findings, as the shards lacked memory.json"),
            (!self.silent_shards.is_empty()).then_some("the work of some shards"),
        ];
        Vec::from_iter(named.chain(strategies).chain(others.into_iter().flatten()))
    }

    /// What a pass needs, and no run has tested.
    pub fn untested(&self) -> Vec<&str> {
        let mut all = self.undone();
        for gap in &self.judgement.gaps {
            let what = match gap {
                Gap::Untested(class) => &self.tolerance.0[*class].title,
                Gap::NoFault => "faults",
                Gap::NeverInjected(fault) => fault,
                Gap::Unchecked => "the data after a known failure",
                Gap::NotReplayed(_) => "some earlier findings",
                _ => continue,
            };
            all.extend((!all.contains(&what)).then_some(what));
        }
        all
    }

    /// The sentences of the verdict's line that say what it does not rest on.
    pub(crate) fn reservations(&self) -> Vec<String> {
        let mut untested = self.untested();
        let is_left = |it: &&Row| it.is_promised && it.answer == Answer::NotTested && it.applies();
        for row in self
            .tolerance
            .0
            .iter()
            .filter(is_left)
            .filter(|_| !self.has_named_faults)
        {
            untested.extend((!untested.contains(&&*row.title)).then_some(&*row.title));
        }
        let hidden = self.tolerance.0.iter().filter(|it| {
            it.is_promised && it.answer == Answer::Hidden && self.exit() == Exit::Valid
        });
        let untried = self
            .earlier
            .iter()
            .filter(|it| it.status == Status::NotReplayed);
        let early = self.evidence.iter().enumerate().filter(|(at, it)| {
            it.facts.ended_early
                && !it.facts.ran_out_of_time
                && self.judgement.standing_of(*at) != Some(Standing::Counts)
        });
        let undecided = self
            .judgement
            .gaps
            .iter()
            .filter(|it| matches!(it, Gap::NoVerdict { .. }));

        let shards = Vec::from_iter(
            self.interrupted_shards
                .iter()
                .map(|it| format!("shard {}", String::from(*it))),
        );
        let sentences = [
            self.is_interrupted
                .then(|| "The search was interrupted".to_owned()),
            self.has_ended_early
                .then(|| "The search ended early".to_owned()),
            listed(
                "The search was interrupted",
                shards.iter().map(String::as_str).collect(),
            ),
            some(
                "The search of crash states ended early in",
                early.count(),
                "run",
            ),
            (undecided.count() > 0).then(|| "Too few runs had a verdict".to_owned()),
            some("Not finished:", self.unfinished.len(), "run"),
            some(
                "The cause is not confirmed for",
                self.judgement.unconfirmed().count(),
                "expected finding",
            ),
            listed("Not tested", untested),
            listed(
                "Hidden by other findings",
                hidden.map(|it| &*it.title).collect(),
            ),
            some("Not tried:", untried.count(), "earlier finding"),
        ];
        sentences.into_iter().flatten().collect()
    }

    /// Gives the final verdict, after the search and shrinking.
    pub fn conclude(&mut self, ending: Ending) {
        self.is_interrupted |= ending == Ending::Interrupted;
        let why = match ending {
            Ending::Interrupted => "interrupted. Continue with --resume.",
            Ending::TimeIsUp => "--time-limit left no room for another run.",
            Ending::Finished => "all that was asked for is done.",
        };
        let why = self.stopped.get_or_insert_with(|| why.to_owned());
        self.notes.insert(format!("Stopped: {why}"));
        if ending == Ending::TimeIsUp && !self.unfinished.is_empty() {
            let note =
                "The store may have hung in a run that did not finish. --resume repeats it first.";
            self.notes.insert(note.to_owned());
        }
        self.learn_from_smallest_plans();
        self.judge();
        if let Some(untested) = names::joined(&self.untested()) {
            let is_barred = |gap: &Gap| match gap {
                Gap::Untested(class) => self.tolerance.0[*class].obstacle.is_some(),
                _ => false,
            };
            let advice = match ending {
                _ if self.judgement.gaps.iter().any(is_barred) => {
                    " Remove the obstacle that the table names, or the promise."
                }
                Ending::TimeIsUp => " Raise --time-limit, or continue with --resume.",
                _ => "",
            };
            self.notes
                .insert(format!("Not tested: {untested}.{advice}"));
        }
    }

    /// A fault that shrinking has removed is no suspect.
    fn learn_from_smallest_plans(&mut self) {
        let counting = self.findings.0.iter().filter(|it| it.counts());
        for sighting in counting.flat_map(|it| &it.runs).filter(|it| it.is_promised) {
            if let Some(plan) = sighting.smallest().and_then(|it| Plan::load(&it).ok()) {
                let main = &mut self.evidence[sighting.run].facts.failures[0];
                main.after.retain(|id| match Unplanned::with_id(*id) {
                    Some(fault) => fault.can_happen_in(&plan),
                    None => plan.faults.iter().any(|it| it.id == *id),
                });
            }
        }
    }
}
