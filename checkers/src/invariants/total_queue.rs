//! Checks that everything enqueued is dequeued, in any order.
//!
//! Based on Jepsen's `total-queue` checker. Every successfully enqueued element must be dequeued
//! before the history ends. Every dequeued element must come from an enqueue that may have
//! succeeded. Duplicates are counted but allowed, because at-least-once queues produce them.
//!
//! The verdict is `unknown` if dequeues with unknown outcomes could account for all missing
//! elements, or if every drain failed.

use serde_json::json;

use crate::check::budget::Budget;
use crate::check::queues::drained_so_far;
use crate::check::report::{Finding, Report, Validity};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError, keys};
use crate::history::CallId;
use crate::history::by_int::slot;
use crate::history::intern::Interner;
use crate::history::sorting::sort_by_number;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["enqueue", "dequeue", "drain"];

const ELEMENTS_LISTED_MAX: usize = 20;
const HINT: &str = "; if the queue keeps its order, --model queue may decide";

/// Checks a queue. `enqueue` takes an element. `dequeue` returns the removed element or nil, and
/// `drain` returns all removed elements, or if it times out, perhaps some.
#[derive(Default)]
pub struct TotalQueue {
    elements: Interner,
    counts: Vec<Counts>,
    /// The number of dequeues with an unknown outcome. Each may have removed an element.
    unseen_dequeues: u64,
    unseen_drains: u64,
    drains: u64,
    answered_drains: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    attempts: u64,
    /// Attempts that were reported as failed.
    refused: u64,
    acknowledged: u64,
    dequeued: u64,
    /// The time of the element's last dequeue. Falls back to the last acknowledged enqueue.
    at: Moment,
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

    fn complete(&mut self, op: &Op) -> Result<(), OpError> {
        let taken: &[Value] = match (op.f.as_ref(), op.kind) {
            ("drain", OpType::Ok) => op
                .value
                .as_items()
                .ok_or_else(|| OpError::of_value(op, "a drain returned", "a list of elements"))?,
            ("drain", OpType::Info) => drained_so_far(op),
            ("dequeue", OpType::Ok) if !op.value.is_nil() => std::slice::from_ref(&op.value),
            _ => &[],
        };
        if op.kind != OpType::Info {
            self.unseen_dequeues -= u64::from(op.f == "dequeue");
            self.unseen_drains -= u64::from(op.f == "drain");
        }
        self.answered_drains += u64::from(op.f == "drain" && op.kind == OpType::Ok);
        for element in taken {
            let counts = self.count(&keys::with(op, element));
            counts.dequeued += 1;
            counts.at = Moment::of(op);
        }
        if op.f == "enqueue" && op.kind == OpType::Fail && !op.value.is_nil() {
            self.count(&keys::with(op, &op.value)).refused += 1;
        }
        if op.f == "enqueue" && op.kind == OpType::Ok {
            let counts = self.count(&keys::with(op, &op.value));
            counts.acknowledged += 1;
            if counts.dequeued == 0 {
                counts.at = Moment::of(op);
            }
        }
        Ok(())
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
            Finding::new(anomaly, summary, &[first.at], details).with_title(title)
        });
        (total, finding)
    }
}

impl Checker for TotalQueue {
    fn take(&mut self, _: CallId, op: &Op) -> Result<(), OpError> {
        if op.kind != OpType::Invoke {
            return self.complete(op);
        }
        match op.f.as_ref() {
            "enqueue" => self.count(&keys::with(op, &op.value)).attempts += 1,
            "dequeue" => self.unseen_dequeues += 1,
            _ => {
                self.drains += 1;
                self.unseen_drains += 1;
            }
        }
        Ok(())
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("total-queue", "a queue without lost or unexpected elements");
        let sum = |count: fn(&Counts) -> u64| self.counts.iter().map(count).sum::<u64>();
        report.figure("attempts", sum(|c| c.attempts));
        report.figure("acknowledged", sum(|c| c.acknowledged));
        report.figure("ok", sum(|c| c.attempts.min(c.dequeued)));
        let recovered = |c: &Counts| c.attempts.min(c.dequeued).saturating_sub(c.acknowledged);
        report.figure("recovered", sum(recovered));
        let (lost, loss) = self.finding(
            "lost",
            "Lost write",
            "was enqueued successfully but never dequeued",
            |c| c.acknowledged.saturating_sub(c.dequeued),
        );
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
        report.figure("lost", lost);
        report.figure("unexpected", unexpected);
        report.figure("duplicated", duplicated);
        report.warnings.extend((duplicated > 0).then(|| {
            "this model allows duplicates; to forbid them, pass --model unordered-queue".to_owned()
        }));
        let was_left = self.drains > 0 && self.answered_drains == 0;
        let may_be_taken = self.unseen_drains > 0 || lost <= self.unseen_dequeues;
        let is_proven = lost > 0 && !may_be_taken && !was_left;
        // A loss that is not proven must not pass for the reason of a violation.
        let findings = match is_proven {
            true => [loss, invention, repetition],
            false => [invention, loss, repetition],
        };
        report.findings = findings.into_iter().flatten().collect();
        let elements = if lost == 1 { "element is" } else { "elements are" };
        if unexpected > 0 || is_proven {
            report.validity = Validity::Invalid;
        } else if lost > 0 && was_left {
            report.doubt(format!(
                "{lost} {elements} missing but may still be queued, because no drain succeeded{HINT}"
            ));
        } else if lost > 0 {
            report.doubt(format!(
                "{lost} {elements} missing but may have been removed by unanswered dequeues{HINT}"
            ));
        }
        report
    }
}

#[cfg(test)]
mod tests;
