//! Kafka-style logs: messages are sent to a key, get an offset, and are polled in order.
//!
//! Based on Jepsen's `kafka` workload. Values are unique per key. The offsets in acknowledged sends
//! and in polls give the order of each key's messages. Transactions leave gaps between offsets, so
//! the checker renumbers the offsets as consecutive *positions*.
//!
//! The anomalies are:
//! - an offset with two values (`inconsistent-offsets`), or a value at two offsets (`duplicate`);
//! - an acknowledged message that was never polled, though a later message was, or that the
//!   [final polls](finals) do not deliver (`lost-write`);
//! - a poll that returns a message that was never sent (`thin-air-read`), a message whose send
//!   failed (`G1a`), or its own transaction's uncommitted message (`precommitted-read`);
//! - a consumer that goes back (`nonmonotonic-poll`) or skips a message (`poll-skip`), with the
//!   prefix `int-` if that happens within one operation;
//! - a producer whose messages are reordered (`nonmonotonic-send`);
//! - transactions that read each other's messages (`G1c`).
//!
//! Three things are counted but allowed: gaps between the sends of one operation (`int-send-skip`),
//! messages not yet polled (`unseen`), and a consumer's position jumping between polls after
//! `subscribe`. A group rebalance can cause such a jump, so Jepsen's `allowed-error-types` allows
//! it too. A consumer that uses `assign` is never rebalanced, so its jumps are violations.

mod consumers;
mod cycles;
mod finals;
mod history;
mod order;

use crate::Op;
use crate::check::budget::{Budget, Exhausted};
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::{Checker, OpError};
use crate::history::CallId;
use history::History;
use order::Orders;

pub const FUNCTIONS: &[&str] = &[
    "send",
    "poll",
    "txn",
    "subscribe",
    "assign",
    "crash",
    "debug-topic-partitions",
];

/// Checks logs. `send`, `poll` and `txn` take micro-operations. The completion of `[:send k v]` is
/// `[:send k [offset v]]`. The completion of `[:poll]` is `[:poll {k [[offset v] …]}]`. `subscribe`
/// and `assign` take the keys to consume.
#[derive(Default)]
pub struct Kafka {
    history: History,
}

/// At most eight findings per anomaly.
type Found = Kept<&'static str, Finding, 8>;

impl Checker for Kafka {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.history.take(call, op)
    }

    fn event(&mut self, op: &Op) {
        self.history.timeline.push(op);
    }

    fn finish(mut self: Box<Self>, budget: &Budget) -> Report {
        self.history.finish();
        let mut report = Report::new("kafka", "logs without lost, repeated or reordered messages");
        let mut found = Found::default();
        let judged = judge(&self.history, &mut found, budget);
        report.figure("sends", self.history.sends());
        report.figure("polls", self.history.polls());
        for (anomaly, count) in found.counts() {
            report.figure(anomaly, count);
        }
        report.add_violations(found.into_first());
        if let Err(exhausted) = judged {
            report.doubt(exhausted.to_string());
        } else if self.history.polls() == 0 {
            report.doubt("no poll returned a message, so delivery was not checked");
        }
        report
    }
}

fn judge(history: &History, found: &mut Found, budget: &Budget) -> Result<(), Exhausted> {
    let mut meter = budget.meter();
    let mut orders = Orders::new(history, &mut meter)?;
    orders.offsets(history, found);
    orders.lost(history, found, &mut meter)?;
    finals::judge(history, &orders, found, &mut meter)?;
    orders.dirty(history, found, &mut meter)?;
    consumers::judge(history, &orders, found, &mut meter)?;
    cycles::judge(history, &orders, found, &mut meter)
}

#[cfg(test)]
mod groups;
#[cfg(test)]
mod tests;
