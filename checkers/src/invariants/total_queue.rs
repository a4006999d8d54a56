//! Checks that everything enqueued is dequeued, in any order.
//!
//! Based on Jepsen's `total-queue` checker. An element whose enqueue succeeded before a successful
//! drain began must be dequeued; any other may still be queued. Every dequeued element must come
//! from an enqueue that may have succeeded. Duplicates are counted but allowed, because
//! at-least-once queues produce them.
//!
//! The verdict is `unknown` if dequeues with unknown outcomes could account for all missing
//! elements, or if every drain failed.

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::queues::drained_so_far;
use crate::check::report::{Basis, Finding, Report, Validity};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::by_int::slot;
use crate::history::intern::{Interner, ValueId};
use crate::history::plural::counted;
use crate::history::sorting::sort_by_number;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["enqueue", "dequeue", "drain"];

const ELEMENTS_LISTED_MAX: usize = 20;
const LOST: &str = "was enqueued successfully but never dequeued";
const UNPROVEN: &str = "was never dequeued, but nothing proves that the queue lost it";
const HINT: &str = "; if the queue keeps its order, --model queue may decide";

/// Checks a queue. `enqueue` takes an element. `dequeue` returns the removed element or nil, and
/// `drain` returns all removed elements, or if it times out, perhaps some.
#[derive(Default)]
pub struct TotalQueue {
    elements: Interner,
    counts: Vec<Counts>,
    keys: Interner,
    queues: FxHashMap<ValueId, Queue>,
    /// For each pending dequeue or drain, how many enqueues had succeeded when it began.
    open: FxHashMap<usize, usize>,
    /// For each lost element, the first call that should have returned it.
    missed_by: FxHashMap<ValueId, Moment>,
}

/// The queue of one key.
#[derive(Default)]
struct Queue {
    /// The elements, in the order in which their enqueues succeeded.
    acknowledged: Vec<ValueId>,
    /// The successful drains.
    drains: Vec<Emptied>,
    /// The dequeues that found nothing, and after which no element came out.
    exhausted: Vec<Emptied>,
    has_drain: bool,
    /// The number of dequeues with an unknown outcome. Each may have removed an element.
    unseen_dequeues: u64,
    unseen_drains: u64,
}

/// A call that has left the queue empty.
#[derive(Clone, Copy)]
struct Emptied {
    /// How many enqueues had succeeded when it began.
    preceding: usize,
    at: Moment,
}

impl Emptied {
    /// Keeps only the first call that each enqueue precedes, so the list is sorted.
    fn add_to(self, calls: &mut Vec<Emptied>) {
        if calls.last().is_none_or(|it| it.preceding < self.preceding) {
            calls.push(self);
        }
    }
}

/// The elements that never came out, by what may have become of them.
#[derive(Default)]
struct Missing {
    lost: u64,
    taken: u64,
    /// Those of queues whose drains all failed.
    undrained: u64,
    queued: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    attempts: u64,
    /// Attempts that were reported as failed.
    refused: u64,
    acknowledged: u64,
    dequeued: u64,
    /// How many of the acknowledged enqueues are proven lost.
    lost: u64,
    /// The time of the element's last dequeue. Falls back to the last acknowledged enqueue.
    at: Moment,
    /// The index of the call that was `at` before.
    previous: Option<u64>,
}

impl Counts {
    /// True if every enqueue of the element failed, or if no client tried to enqueue it.
    fn is_unexpected(&self) -> bool {
        self.attempts == self.refused
    }
}

impl TotalQueue {
    fn count(&mut self, element: &Value) -> &mut Counts {
        slot(&mut self.counts, self.elements.intern(element) as usize)
    }

    fn queue(&mut self, op: &Op) -> &mut Queue {
        let key = self.keys.intern(keys::of(op));
        self.queues.entry(key).or_default()
    }

    fn complete(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let taken: &[Value] = match (op.f.as_ref(), op.kind) {
            ("drain", OpType::Ok) => op
                .value
                .as_items()
                .ok_or_else(|| OpError::of_value(op, "a drain returned", "a list of elements"))?,
            ("drain", OpType::Info) => drained_so_far(op),
            ("dequeue", OpType::Ok) if !op.value.is_nil() => std::slice::from_ref(&op.value),
            _ => &[],
        };
        let preceding = self.open.remove(&call.number);
        let queue = self.queue(op);
        if op.kind != OpType::Info && preceding.is_some() {
            queue.unseen_dequeues = queue
                .unseen_dequeues
                .saturating_sub((op.f == "dequeue").into());
            queue.unseen_drains = queue.unseen_drains.saturating_sub((op.f == "drain").into());
        }
        let emptied = Emptied {
            preceding: preceding.unwrap_or(0),
            at: Moment::of(op),
        };
        match (op.f.as_ref(), op.kind, taken) {
            ("drain", OpType::Ok, _) => emptied.add_to(&mut queue.drains),
            ("dequeue", OpType::Ok, []) => emptied.add_to(&mut queue.exhausted),
            ("dequeue", OpType::Ok, _) => queue.exhausted.clear(),
            _ => {}
        }
        for element in taken {
            let counts = self.count(&keys::with(op, element));
            counts.previous =
                (counts.dequeued + counts.acknowledged > 0).then_some(counts.at.index);
            counts.dequeued += 1;
            counts.at = Moment::of(op);
        }
        if op.f == "enqueue" && op.kind == OpType::Fail && !op.value.is_nil() {
            self.count(&keys::with(op, &op.value)).refused += 1;
        }
        if op.f == "enqueue" && op.kind == OpType::Ok {
            let element = self.elements.intern(&keys::with(op, &op.value));
            self.queue(op).acknowledged.push(element);
            let counts = slot(&mut self.counts, element as usize);
            counts.acknowledged += 1;
            if counts.dequeued == 0 {
                counts.at = Moment::of(op);
            }
        }
        Ok(())
    }

    /// Finds out what may have become of each missing element, and marks those that are lost.
    fn account(&mut self) -> Missing {
        let mut missing = Missing::default();
        let mut out = Vec::from_iter(self.counts.iter().map(|it| it.dequeued));
        for queue in self.queues.values() {
            // Such a queue may seem empty for a while, so a dequeue only stands in for a drain.
            let emptied = if queue.has_drain { &queue.drains } else { &queue.exhausted };
            let mut gone = Vec::new();
            for (place, element) in queue.acknowledged.iter().enumerate() {
                let next = emptied.get(emptied.partition_point(|it| it.preceding <= place));
                match (&mut out[*element as usize], next) {
                    (left @ 1.., _) => *left -= 1,
                    (_, Some(next)) => gone.push((*element, next.at)),
                    _ if queue.has_drain && emptied.is_empty() => missing.undrained += 1,
                    _ => missing.queued += 1,
                }
            }
            let count = gone.len() as u64;
            if queue.unseen_drains > 0 || count <= queue.unseen_dequeues {
                missing.taken += count;
            } else {
                missing.lost += count;
                gone.iter()
                    .for_each(|it| self.counts[it.0 as usize].lost += 1);
                self.missed_by.extend(gone);
            }
        }
        missing
    }

    /// Sums `count` over all elements. Also returns a finding about elements with a nonzero count.
    fn finding(
        &self,
        anomaly: &'static str,
        title: &str,
        how: &str,
        count: impl Fn(&Counts) -> u64,
    ) -> (u64, Option<Finding>) {
        let wrong = self.counts.iter().zip(0u32..);
        let mut wrong: Vec<(&Counts, u32)> = wrong.filter(|(c, _)| count(c) > 0).collect();
        sort_by_number(&mut wrong, |(counts, _)| counts.at.index);
        let total = wrong.iter().map(|(counts, _)| count(counts)).sum();
        let finding = wrong.first().map(|(first, id)| {
            let element = self.elements.value(*id);
            let mut summary = format!("element {element} {how}");
            if wrong.len() > 1 {
                summary += &format!(". In all, {} elements were {anomaly}", wrong.len());
            }
            let listed: Vec<serde_json::Value> = wrong
                .iter()
                .take(ELEMENTS_LISTED_MAX)
                .map(|(_, id)| words::json(self.elements.value(*id)))
                .collect();
            let details = json!({ "elements": listed, "count": total });
            let missed = self.missed_by.get(id).copied();
            let events = Vec::from_iter([first.at].into_iter().chain(missed));
            let mut finding = Finding::new(anomaly, summary, &events, details).with_title(title);
            finding
                .ops
                .splice(..0, first.previous.filter(|it| *it != first.at.index));
            let is_missing = first.dequeued < first.acknowledged;
            match missed {
                Some(call) => finding.with_note(call.index, None, &format!("lacks {element}")),
                // It may still be queued, so no response is known to be wrong.
                None if is_missing => finding.with_wrong([]),
                None => finding,
            }
            .resting_on(is_missing.then_some(Basis::NeverReturned))
        });
        (total, finding)
    }
}

impl Checker for TotalQueue {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        if op.kind != OpType::Invoke {
            return self.complete(call, op);
        }
        if op.f == "enqueue" {
            self.count(&keys::with(op, &op.value)).attempts += 1;
            return Ok(());
        }
        let queue = self.queue(op);
        queue.unseen_dequeues += u64::from(op.f == "dequeue");
        queue.unseen_drains += u64::from(op.f == "drain");
        queue.has_drain |= op.f == "drain";
        let preceding = queue.acknowledged.len();
        self.open.insert(call.number, preceding);
        Ok(())
    }

    fn finish(mut self: Box<Self>, _budget: &Budget) -> Report {
        let missing = self.account();
        let mut report = Report::new("total-queue", "a queue without lost or unexpected elements");
        let sum = |count: fn(&Counts) -> u64| self.counts.iter().map(count).sum::<u64>();
        report.figure("attempts", sum(|c| c.attempts));
        report.figure("acknowledged", sum(|c| c.acknowledged));
        report.figure("ok", sum(|c| c.attempts.min(c.dequeued)));
        let recovered = |c: &Counts| c.attempts.min(c.dequeued).saturating_sub(c.acknowledged);
        report.figure("recovered", sum(recovered));
        let absent = |c: &Counts| c.acknowledged.saturating_sub(c.dequeued);
        let (_, loss) = match missing.lost {
            0 => self.finding("lost", "Missing element", UNPROVEN, absent),
            _ => self.finding("lost", "Lost write", LOST, |c| c.lost),
        };
        let (unexpected, invention) = self.finding(
            "unexpected",
            "Unexpected element",
            "was dequeued, but no client had enqueued it successfully",
            |c| {
                if c.is_unexpected() { c.dequeued } else { 0 }
            },
        );
        let (duplicated, repetition) = self.finding(
            "duplicated",
            "Duplicate element",
            "was dequeued more often than it was enqueued",
            |c| {
                if c.is_unexpected() { 0 } else { c.dequeued.saturating_sub(c.attempts) }
            },
        );
        // As in Jepsen, this counts all that never came out.
        report.figure("lost", sum(absent));
        report.figure("unexpected", unexpected);
        report.figure("duplicated", duplicated);
        report.warnings.extend((duplicated > 0).then(|| {
            "this model allows duplicates; to forbid them, pass --model unordered-queue".to_owned()
        }));
        // A loss that is not proven must not pass for a violation, or for the reason of one.
        let findings = match missing.lost {
            0 => [invention, loss.filter(|_| unexpected > 0), repetition],
            _ => [loss, invention, repetition],
        };
        report.findings = findings.into_iter().flatten().collect();
        if unexpected > 0 || missing.lost > 0 {
            report.validity = Validity::Invalid;
        }
        missing.tell(&mut report);
        report
    }
}

impl Missing {
    /// Names the missing elements that are not proven lost.
    fn tell(&self, report: &mut Report) {
        let are_missing = |count: u64| {
            let are = if count == 1 { "is" } else { "are" };
            format!("{} {are} missing", counted(count, "element"))
        };
        if self.undrained > 0 {
            report.doubt(format!(
                "{} but may still be queued, because no drain succeeded{HINT}",
                are_missing(self.undrained)
            ));
        } else if self.taken > 0 {
            report.doubt(format!(
                "{} but may have been removed by unanswered dequeues{HINT}",
                are_missing(self.taken)
            ));
        }
        if self.queued > 0 {
            report.warnings.push(format!(
                "the loss of {} was not judged: what is enqueued with no successful drain after it \
                 may still be queued",
                counted(self.queued, "element")
            ));
        }
    }
}

#[cfg(test)]
mod tests;
