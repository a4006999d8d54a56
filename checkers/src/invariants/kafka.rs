//! Logs of messages as Kafka has them: sent to a key, given an offset, polled in order.
//!
//! After Jepsen's `kafka` workload. Values are unique for each key. The order of a key's messages
//! is that of their offsets, known from acknowledged sends and from polls; positions are counted
//! without the gaps that transactions leave between offsets.
//!
//! Wrong are: an offset with two values (`inconsistent-offsets`), a value at two (`duplicate`), an
//! acknowledged message that no poll shows though a later one was polled (`lost-write`), a poll of
//! what nobody had sent (`thin-air-read`), of what only failed sends wrote (`G1a`) or of what its
//! own transaction has not committed yet (`precommitted-read`), a consumer that goes back
//! (`nonmonotonic-poll`) or leaves a message out (`poll-skip`), within one operation too (`int-…`),
//! a producer whose messages end up in another order than it sent them (`nonmonotonic-send`), and
//! transactions that each read what the other sent (`G1c`).
//!
//! Counted and allowed are messages of others between those of one operation (`int-send-skip`),
//! acknowledged ones nobody has got to yet (`unseen`), and consumers that go back or on between two
//! polls after they subscribed: their group may have given the key to another in between, as in
//! Jepsen's `allowed-error-types`. Those that were assigned their keys have no such excuse.

mod consumers;
mod cycles;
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

/// Judges logs. `send`, `poll` and `txn` carry micro-operations: `[:send k v]`, in whose place an
/// acknowledged one has `[:send k [offset v]]`, and `[:poll]`, in whose place an ok one has
/// `[:poll {k [[offset v] …]}]`. `subscribe` and `assign` carry the keys a consumer wants.
#[derive(Default)]
pub struct Kafka {
    history: History,
}

/// What was found, eight findings of each anomaly at the most.
type Found = Kept<&'static str, Finding, 8>;

impl Checker for Kafka {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.history.take(call, op)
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
        report.convict(found.into_first());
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
    let orders = Orders::new(history, &mut meter)?;
    orders.offsets(history, found);
    orders.lost(history, found, &mut meter)?;
    orders.dirty(history, found, &mut meter)?;
    consumers::judge(history, &orders, found, &mut meter)?;
    cycles::judge(history, &orders, found, &mut meter)
}

#[cfg(test)]
mod groups;
#[cfg(test)]
mod tests;
