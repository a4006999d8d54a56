//! Lets a queue's checker take a `drain`, which dequeues until the queue is empty.
//!
//! Only its end says how many dequeues it stands for, so all events from the first drain on are
//! held back until the history ends.

use rustc_hash::FxHashMap;

use crate::check::budget::Budget;
use crate::check::queues::drained_so_far;
use crate::check::report::Report;
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::{Op, OpType, Value};

const DRAIN: &str = "drain";
const ORDER_UNJUDGED: &str = "the order of the elements in a drain that overlaps other operations or times out was not judged";

pub(crate) struct Drains {
    queue: Box<dyn Checker>,
    /// Whether the order of a drain's elements matters.
    is_ordered: bool,
    held: Vec<Held>,
    /// The number of calls that the queue has got.
    calls: usize,
    /// The enqueues that have begun, less the elements that have come out.
    unseen: i64,
}

struct Held {
    call: CallId,
    op: Op,
}

impl Drains {
    pub fn new(queue: Box<dyn Checker>, is_ordered: bool) -> Drains {
        Drains {
            queue,
            is_ordered,
            held: Vec::new(),
            calls: 0,
            unseen: 0,
        }
    }

    fn begin(&mut self, process: i64, op: &Op) -> Result<CallId, OpError> {
        let number = self.calls;
        self.calls += 1;
        let call = CallId { number, process };
        self.queue.take(call, op).map(|()| call)
    }

    /// Hands over the held events. Returns whether the order of some drain was left out.
    fn release(&mut self) -> Result<bool, OpError> {
        let held = std::mem::take(&mut self.held);
        let ends = held.iter().filter(|it| it.op.kind != OpType::Invoke);
        let ends = FxHashMap::from_iter(ends.map(|it| (it.call.number, &it.op)));
        let mut open = FxHashMap::<usize, Vec<CallId>>::default();
        let earlier = self.calls;
        let mut is_order_lost = false;
        let mut events = held.iter().peekable();
        while let Some(Held { call, op }) = events.next() {
            let end = ends.get(&call.number).copied();
            let has_begun = call.number < earlier || open.contains_key(&call.number);
            if op.kind != OpType::Invoke && !has_begun {
                for part in self.parts(op, end) {
                    self.begin(call.process, &part)?;
                }
            } else if op.kind != OpType::Invoke {
                // A call that began before the first drain has kept its number.
                let calls = open.remove(&call.number).unwrap_or(vec![*call]);
                for (call, op) in calls.into_iter().zip(self.parts(op, end)) {
                    self.queue.take(call, &op)?;
                }
            } else if let Some(end) = events
                .next_if(|it| it.call == *call && it.op.f == DRAIN && it.op.kind == OpType::Ok)
            {
                let begins = self.parts(op, Some(&end.op));
                for (begin, end) in begins.iter().zip(self.parts(&end.op, Some(&end.op))) {
                    let call = self.begin(call.process, begin)?;
                    self.queue.take(call, &end)?;
                }
            } else {
                let parts = self.parts(op, end);
                is_order_lost |= op.f == DRAIN && end.is_some_and(|it| drained(it).len() > 1);
                let mut calls = Vec::new();
                for part in &parts {
                    // One process cannot have several calls open.
                    let own =
                        if calls.is_empty() { call.process } else { i64::MIN + self.calls as i64 };
                    calls.push(self.begin(own, part)?);
                }
                open.insert(call.number, calls);
            }
        }
        Ok(is_order_lost && self.is_ordered)
    }

    /// The events that stand for one. `end` is the completion of its call.
    fn parts(&self, op: &Op, end: Option<&Op>) -> Vec<Op> {
        if op.f != DRAIN {
            return vec![op.clone()];
        }
        let has_outcome = end.is_some_and(|it| it.kind != OpType::Info);
        let others = if has_outcome { 1 } else { self.unseen.max(1) as usize };
        let like = Op {
            f: "dequeue".into(),
            value: Value::Nil,
            ..op.clone()
        };
        let dequeue = |element: &Value| match op.kind {
            OpType::Invoke => like.clone(),
            _ => Op {
                kind: OpType::Ok,
                value: element.clone(),
                error: None,
                ..like.clone()
            },
        };
        let known = end.map(drained).unwrap_or_default().iter().map(dequeue);
        known.chain(vec![like.clone(); others]).collect()
    }
}

/// The elements that a drain has certainly taken.
fn drained(end: &Op) -> &[Value] {
    match end.kind {
        OpType::Ok => end.value.as_items().unwrap_or_default(),
        _ => drained_so_far(end),
    }
}

impl Checker for Drains {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.unseen += match (&*op.f, op.kind) {
            ("enqueue", OpType::Invoke) => 1,
            ("dequeue", OpType::Ok) => -i64::from(!op.value.is_nil()),
            (DRAIN, OpType::Ok) => {
                let wrong = || OpError::of_value(op, "a drain returned", "a list of elements");
                -(op.value.as_items().ok_or_else(wrong)?.len() as i64)
            }
            _ => -(drained_so_far(op).len() as i64),
        };
        if self.held.is_empty() && op.f != DRAIN {
            self.calls = self.calls.max(call.number + 1);
            return self.queue.take(call, op);
        }
        self.held.push(Held {
            call,
            op: op.clone(),
        });
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        self.queue.takes_ends_alone()
    }

    fn event(&mut self, op: &Op) {
        self.queue.event(op);
    }

    fn finish(mut self: Box<Self>, budget: &Budget) -> Report {
        let released = self.release();
        let mut report = self.queue.finish(budget);
        match released {
            Ok(is_order_lost) => report
                .warnings
                .extend(is_order_lost.then(|| ORDER_UNJUDGED.to_owned())),
            Err(error) => report.withdraw(error.to_string()),
        }
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::report::Validity::{Invalid, Valid};
    use crate::testing::recording::{Recording, ints};

    fn filled() -> Recording {
        let mut recording = Recording::default();
        [1, 2, 3]
            .into_iter()
            .for_each(|it| recording.call(0, "enqueue", it));
        recording.call(1, "dequeue", 1);
        recording.invoke(1, "drain", Value::Nil);
        recording
    }

    #[test]
    fn a_drain_takes_each_remaining_element_once_and_in_order() {
        for (drained, verdicts) in [
            (&[2, 3][..], [Valid, Valid]),
            (&[3, 2], [Invalid, Valid]),
            (&[1, 2, 3], [Invalid, Invalid]),
            (&[2], [Invalid, Invalid]),
        ] {
            let mut recording = filled();
            recording.ok(1, "drain", ints(drained));
            let found = ["queue", "unordered-queue"].map(|it| recording.check(it).validity);
            assert_eq!(found, verdicts, "{drained:?}");
        }
    }

    #[test]
    fn drains_may_overlap_and_then_their_order_is_not_judged() {
        for (other, validity) in [(&[][..], Valid), (&[3], Invalid)] {
            let mut recording = filled();
            recording.invoke(2, "drain", Value::Nil);
            recording.ok(1, "drain", ints(&[2, 3]));
            recording.ok(2, "drain", ints(other));
            let report = recording.check("queue");
            assert_eq!(report.validity, validity);
            assert_eq!(report.warnings, [ORDER_UNJUDGED]);
        }
    }

    #[test]
    fn what_a_drain_got_before_it_timed_out_is_judged() {
        for (partial, rest, verdicts) in [
            (&[2][..], &[3][..], [Valid, Valid, Valid]),
            (&[2], &[2, 3], [Invalid, Invalid, Valid]),
            (&[3], &[2], [Invalid, Valid, Valid]),
            (&[9], &[2, 3], [Invalid, Invalid, Invalid]),
        ] {
            let mut recording = filled();
            recording.info(1, "drain", ints(partial));
            recording.call(2, "drain", ints(rest));
            let models = ["queue", "unordered-queue", "total-queue"];
            assert_eq!(
                models.map(|it| recording.check(it).validity),
                verdicts,
                "{partial:?}"
            );
        }
    }

    #[test]
    fn only_a_drain_without_an_outcome_may_have_taken_elements_unseen() {
        for (kind, validity) in [(OpType::Info, Valid), (OpType::Fail, Invalid)] {
            let mut recording = filled();
            recording.event(crate::Process::Client(1), kind, "drain", Value::Nil);
            recording.call(2, "drain", ints(&[]));
            assert_eq!(recording.check("queue").validity, validity);
        }
    }
}
