//! Makes the runs of the search for a [reliable](super::reliable) plan.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Instant;

use super::reliable::{Candidate, Candidates};
use super::reruns::{Broken, Reruns, StopReason, Wanted, Watch, example};
use crate::series::journal::RunId;
use crate::series::record::Record;
use crate::series::{Deadline, Job, Next, Ran, Source};
use crate::verdict::explanation::Explanation;

/// Which seeds a plan must fail with.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Seeding {
    /// As in a replay.
    Own,
    /// As in a gate.
    Any,
}

impl Reruns<'_> {
    /// The first plan that proves reliable, or else the one that has failed most often.
    pub(crate) fn most_reliable(&mut self, all: Candidates, seeding: Seeding) -> Option<Candidate> {
        let mut trials = Trials {
            candidates: all,
            seeding,
            is_wanted: &*self.is_wanted,
            watch: self.watch,
            until: self.until,
            runs: &mut self.runs,
            started: BTreeMap::new(),
            broken: Broken::default(),
            examples: BTreeMap::new(),
        };
        self.ended = StopReason::of(self.series.run(&mut trials));
        let at = trials.candidates.best()?;
        let (best, example) = (
            trials.candidates.all.swap_remove(at),
            trials.examples.remove(&at),
        );
        self.note(&best.plan, example);
        Some(best)
    }
}

struct Trials<'a> {
    candidates: Candidates,
    seeding: Seeding,
    is_wanted: &'a Wanted<'a>,
    watch: &'a dyn Watch,
    until: Instant,
    runs: &'a mut usize,
    /// The candidate of each run, by the run's name.
    started: BTreeMap<String, usize>,
    broken: Broken,
    examples: BTreeMap<usize, Explanation>,
}

impl Source for Trials<'_> {
    fn next(&mut self) -> Option<Job> {
        let at = self.candidates.start()?;
        let (mut plan, number) = (self.candidates.all[at].plan.clone(), self.started.len());
        self.watch.trying(&plan, *self.runs);
        if self.seeding == Seeding::Any {
            plan.setting.seed = number as u64;
        }
        let id = RunId {
            case: number.to_string(),
            ..RunId::default()
        };
        self.started.insert(id.case.clone(), at);
        Some(Job::drawn(id, |_| Ok(plan)))
    }

    fn keeps(&mut self, _: &Record) -> bool {
        false
    }

    fn take(&mut self, ran: Ran) -> Next {
        *self.runs += 1;
        let at = self.started[&ran.record.case];
        let judged = ran.fresh().filter(|_| !ran.is_interrupted());
        let shown = judged.and_then(|it| example(it, self.is_wanted));
        self.broken.note(&ran)?;
        let is_reliable = self.candidates.note(at, shown.is_some());
        self.examples.extend(shown.map(|it| (at, it)));
        Ok(if is_reliable { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    }

    fn needs_order(&self) -> bool {
        false
    }

    fn deadline(&self) -> Deadline {
        Deadline::ToEnd(self.until)
    }
}
