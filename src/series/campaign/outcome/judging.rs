//! Gives the judge a campaign's runs and its policy, and fills in the report from the judgement.

use super::findings::Findings;
use super::untested::Untested;
use crate::plan::Plan;
use crate::series::Ending;
use crate::series::campaign::cases::crash_points::shown_name;
use crate::series::campaign::{Answer, Campaign, Row, is_decided};
use crate::series::judge::{Gap, Policy, Standing, judge};
use crate::series::record::Record;
use crate::series::unplanned::Unplanned;
use crate::text::clip::escaped;
use crate::text::names::{self, counted};
use crate::verdict::Exit;

/// How often a run with bad luck is tried again.
const RETRIES_MAX: usize = 1;

fn some(lead: &str, count: usize, noun: &str) -> Option<String> {
    (count > 0).then(|| format!("{lead} {}", counted(count, noun)))
}

impl Campaign {
    pub fn exit(&self) -> Exit {
        self.judgement.exit()
    }

    /// Brings the verdict, the findings and the table up to date.
    pub(crate) fn judge(&mut self) {
        self.tell_bugs_apart();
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
                || self.undone() != Untested::default(),
            ..Policy::default()
        };
        self.judgement = judge(&self.evidence, &policy);
        self.tallies.clone_from(&self.judgement.known);
        self.findings = Findings::of(self);
        self.fill_rows();
        self.recall();
        self.untested = self.find_untested();
    }

    /// What the judge makes of the run's worst failure, if it has one.
    pub(crate) fn standing_of(&self, run: &Record) -> Option<Standing> {
        let key = run.key();
        let mut sightings = self.judgement.sightings.iter();
        self.judgement
            .standing_of(sightings.find(|it| self.evidence[it.run].key == key)?.run)
    }

    /// The runs that have neither passed nor a finding, the worst first.
    pub(crate) fn undecided(&self) -> Vec<&Record> {
        let mut runs = Vec::from_iter(
            self.runs()
                .filter(|run| !is_decided(run) || !run.harness.is_empty()),
        );
        runs.retain(|run| {
            run.symptoms().is_empty() || !run.harness.is_empty() || self.standing_of(run).is_none()
        });
        runs.sort_by_key(|run| run.exit().rank());
        runs
    }

    /// Why the runs are too few for a pass, in sentences.
    pub(crate) fn shortfalls(&self) -> Vec<String> {
        let gaps = &self.judgement.gaps;
        let shards = Vec::from_iter(
            self.interrupted_shards
                .iter()
                .map(|it| format!("shard {}", String::from(*it))),
        );
        let shards = names::joined(&Vec::from_iter(shards.iter().map(String::as_str)));
        let is_undecided = gaps.iter().any(|it| matches!(it, Gap::NoVerdict { .. }));
        let sightings = self.judgement.sightings.iter();
        let suspect =
            sightings.filter(|it| it.failure.symptom.is_none() && it.exit() == Exit::Coverage);
        let sentences = [
            self.is_interrupted
                .then(|| "The search was interrupted".to_owned()),
            shards.map(|it| format!("The search was interrupted in {it}")),
            some("The campaign did not finish", self.unfinished.len(), "run"),
            is_undecided.then(|| "Too few runs had a verdict".to_owned()),
            some(
                "The store may have prevented a verdict in",
                suspect.count(),
                "run",
            ),
            gaps.contains(&Gap::NoFault)
                .then(|| "No run with a fault had a verdict".to_owned()),
        ];
        sentences.into_iter().flatten().collect()
    }

    /// The sentence for wrong data whose excuse is not confirmed, if there is any.
    pub(crate) fn unconfirmed_loss(&self) -> Option<String> {
        if !self.judgement.has_unconfirmed_loss() {
            return None;
        }
        let advice = match self.judgement.confirmations.is_empty() {
            true => "it is too rare for reruns to tell, so read its finding",
            false => "continue with --resume",
        };
        Some(format!("The excuse for a loss is not confirmed; {advice}"))
    }

    /// The sentences that say what even a pass does not rest on.
    pub(crate) fn reservations(&self) -> Vec<String> {
        let hidden = self.tolerance.0.iter().filter(|it| {
            it.is_promised && it.answer == Answer::Hidden && self.exit() == Exit::Valid
        });
        let hidden = names::joined(&Vec::from_iter(hidden.map(|it| it.name)));
        let early = self.evidence.iter().enumerate().filter(|(at, it)| {
            it.facts.ended_early
                && !it.facts.ran_out_of_time
                && self.judgement.standing_of(*at) != Some(Standing::Counts)
        });
        let sentences = [
            some(
                "The search of crash states ended early in",
                early.count(),
                "run",
            ),
            hidden.map(|it| format!("Other findings hide the result for {it}")),
        ];
        sentences.into_iter().flatten().collect()
    }

    /// Gives the final verdict, after the search and shrinking.
    pub fn conclude(&mut self, ending: Ending) {
        self.is_interrupted |= ending == Ending::Interrupted;
        let why = match ending {
            Ending::Interrupted => "the search was interrupted. Continue with --resume.",
            Ending::TimeIsUp => {
                "--time-limit left no room for another run. Continue with --resume."
            }
            Ending::Finished => "all that was asked for is done.",
        };
        let why = self.stopped.get_or_insert_with(|| why.to_owned());
        self.notes.insert(format!("Stopped: {why}"));
        if ending == Ending::TimeIsUp
            && let Some(run) = self.unfinished.first()
        {
            self.notes.insert(format!(
                "The store may have hung in a run that did not finish ({}). --resume repeats it first.",
                escaped(&shown_name(&run.case))
            ));
        }
        self.judge();
        self.learn_from_smallest_plans();
        self.judge();
        self.note_weaker_promises();
        if self.judgement.gaps.contains(&Gap::Unchecked) {
            let note = "A known failure has ended every run with its fault before the data was \
                        read, so it could hide lost writes. Fix it, or name only other faults in \
                        --nemesis.";
            self.notes.insert(note.to_owned());
        }
        for gap in &self.judgement.gaps {
            if let Gap::Untested(class) = gap
                && let Row {
                    name,
                    obstacle: Some(why),
                    ..
                } = &self.tolerance.0[*class]
            {
                self.notes.insert(format!(
                    "Cannot test {name}: {why}. Remove this obstacle, or the promise."
                ));
            }
        }
    }

    /// A fault that shrinking has removed is no suspect.
    fn learn_from_smallest_plans(&mut self) {
        let counting = self.findings.0.iter().filter(|it| it.counts());
        for sighting in counting.flat_map(|it| &it.runs).filter(|it| it.is_promised) {
            if let Some(plan) = sighting.smallest().and_then(|it| Plan::load(&it).ok()) {
                let main = &mut self.evidence[sighting.run].facts.failures[sighting.failure];
                main.after.retain(|id| match Unplanned::with_id(*id) {
                    Some(fault) => fault.can_happen_in(&plan),
                    None => plan.faults.iter().any(|it| it.id == *id),
                });
            }
        }
    }
}
