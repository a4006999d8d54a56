//! Uses all cores for a search in which each candidate needs only one run.
//!
//! Most candidates pass. The search is therefore asked what it would try next if they did, and
//! those plans run side by side until one fails. The result is that of trying them one by one.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::time::Instant;

use super::reruns::{Reruns, StopReason, Wanted, example};
use super::{Trial, smallest};
use crate::backend::RunError;
use crate::plan::Plan;
use crate::series::journal::RunId;
use crate::series::record::Record;
use crate::series::{Deadline, Job, Next, Ran, Source};
use crate::verdict::Exit;
use crate::verdict::explanation::Explanation;

/// The most candidates that are made in advance.
const CANDIDATES_MAX: usize = 32;

pub struct Ahead<'a, 'b> {
    starts: &'a [Plan],
    reruns: &'a mut Reruns<'b>,
    /// Whether each candidate so far has failed.
    answers: Vec<bool>,
    /// What is known about the next candidates. `None` stands for a harness failure.
    shown: VecDeque<Option<Option<Explanation>>>,
}

impl<'a, 'b> Ahead<'a, 'b> {
    pub fn of(starts: &'a [Plan], reruns: &'a mut Reruns<'b>) -> Ahead<'a, 'b> {
        Ahead {
            starts,
            reruns,
            answers: Vec::new(),
            shown: VecDeque::new(),
        }
    }

    /// Repeats the search with the answers so far, and goes on as if no candidate failed any more.
    fn candidates(&self) -> VecDeque<Plan> {
        let (mut answers, mut plans) = (self.answers.iter(), VecDeque::new());
        smallest(self.starts, &mut |plan: &Plan| {
            answers.next().copied().or_else(|| {
                plans.push_back(plan.clone());
                (plans.len() < CANDIDATES_MAX).then_some(false)
            })
        });
        plans
    }
}

impl Trial for Ahead<'_, '_> {
    fn still_fails(&mut self, plan: &Plan) -> Option<bool> {
        self.reruns.watch.trying(plan, self.reruns.runs);
        if self.shown.is_empty() {
            let mut candidates = Candidates {
                plans: self.candidates(),
                is_wanted: &*self.reruns.is_wanted,
                until: self.reruns.until,
                shown: &mut self.shown,
            };
            let ending = self.reruns.series.run(&mut candidates);
            self.reruns.ended = StopReason::of(ending);
        }
        let fails = match self.shown.pop_front()? {
            Some(shown) => {
                self.reruns.runs += 1;
                self.reruns.note(plan, shown)
            }
            // This tries again, and knows when to give up.
            None => self.reruns.still_fails(plan)?,
        };
        self.answers.push(fails);
        Some(fails)
    }
}

struct Candidates<'a> {
    plans: VecDeque<Plan>,
    is_wanted: &'a Wanted<'a>,
    until: Instant,
    shown: &'a mut VecDeque<Option<Option<Explanation>>>,
}

impl Source for Candidates<'_> {
    fn next(&mut self) -> Option<Job> {
        let plan = self.plans.pop_front()?;
        Some(Job::drawn(RunId::default(), |_| Ok(plan)))
    }

    fn keeps(&mut self, _: &Record) -> bool {
        false
    }

    fn take(&mut self, ran: Ran) -> Next {
        let shown = match ran.judged {
            Some(Err(RunError::Refused(_))) => Some(None),
            Some(Ok(judged)) if ran.record.exit() != Exit::Harness => {
                Some(example(&judged, self.is_wanted))
            }
            _ => None,
        };
        let has_passed = shown == Some(None);
        self.shown.push_back(shown);
        Ok(if has_passed { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    }

    fn deadline(&self) -> Deadline {
        Deadline::ToEnd(self.until)
    }
}
