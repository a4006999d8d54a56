//! Finds an acknowledged update that the store has lost. A model without real time lets a new
//! client read any old state, and the bank's total is the same after a lost transfer.

mod copies;
mod counters;
mod keys;
mod ledger;
mod subsets;

use std::time::Duration;

use super::budget::Budget;
use super::report::{Finding, Report, Validity};
use crate::history::CallId;
use crate::{Op, Value};
use copies::Copies;
use counters::Counters;
use keys::{Keys, Order};
use ledger::Ledger;

/// The harness's event once the store has recovered, and its replicas have had time to converge.
/// Its value is a time, and later reads must show each update that was acknowledged before that
/// time. After a value of nil, reads may lag again.
pub const RECOVERED: &str = "recovered";

/// The harness's event for a cluster whose reads may lag. Its value is true if the store orders the
/// writes of a key by real time.
pub const WRITES_ARE_ORDERED: &str = "writes-are-ordered";

/// The harness's event for a store that may lose what has not reached all nodes. Its value is the
/// number of nodes.
pub const COPIES: &str = "copies";

/// The anomaly of a write that is gone although all nodes had shown it.
pub const LOST_REPLICATED_WRITE: &str = "lost-replicated-write";

/// Once a loss has decided the verdict, the search for a violation of the model gets this long.
const SEARCH_AFTER_LOSS: Duration = Duration::from_secs(2);

/// The updates of a history, and what its reads owe to them.
pub struct Durability {
    model: String,
    /// `None` if the model's own checker finds lost updates.
    data: Option<Data>,
    copies: Option<Copies>,
    /// The value of the last [`RECOVERED`].
    owed_before: Option<i64>,
    found: Option<Finding>,
}

enum Data {
    Keys(Keys),
    Accounts(Ledger),
    Counters(Counters),
}

impl Durability {
    pub fn of(model: &str) -> Durability {
        let data = match model {
            "list-append" | "rw-register" | "rw-range" | "register" | "cas-register" => {
                Some(Data::Keys(Keys::default()))
            }
            "eventual-register" => Some(Data::Keys(Keys::in_order(Order::RealTime))),
            "monotonic" => Some(Data::Counters(Counters::default())),
            "bank" => Some(Data::Accounts(Ledger::default())),
            _ => None,
        };
        Durability {
            model: model.to_owned(),
            data,
            copies: None,
            owed_before: None,
            found: None,
        }
    }

    pub fn event(&mut self, op: &Op) {
        match (&*op.f, &op.value, &mut self.data) {
            (RECOVERED, time, _) => self.owe_updates_before(time.as_int()),
            (WRITES_ARE_ORDERED, Value::Bool(are_ordered), Some(Data::Keys(keys))) => {
                keys.order = if *are_ordered { Order::RealTime } else { Order::Session };
            }
            (COPIES, Value::Int(nodes), _) => self.copies = Copies::of(&self.model, *nodes),
            _ => {}
        }
    }

    /// Has the effect of [`RECOVERED`].
    pub fn owe_updates_before(&mut self, time_ns: Option<i64>) {
        self.owed_before = time_ns;
    }

    /// Takes the next event of a call. Returns a finding if it is a read that lacks what it owes.
    pub fn loss(&mut self, call: CallId, op: &Op) -> Option<Finding> {
        match self.data.as_mut()? {
            Data::Counters(counters) => counters.take(call, op, self.owed_before),
            Data::Keys(keys) => keys.take(call, op, self.owed_before),
            Data::Accounts(ledger) => ledger.take(call, op, self.owed_before),
        }
    }

    pub(super) fn take(&mut self, call: CallId, op: &Op) {
        if self.found.is_none() {
            self.found = self.loss(call, op);
        }
        if let Some(copies) = &mut self.copies {
            copies.take(call, op);
        }
    }

    /// The budget for the check of the model.
    pub(super) fn limit<'a>(&self, budget: &Budget<'a>) -> Budget<'a> {
        let mut limited = *budget;
        if self.found.is_some() {
            limited.wall = budget.wall.min((budget.clock)() + SEARCH_AFTER_LOSS);
        }
        limited
    }

    /// A violation of the model says more than a loss, unless the store may lose some writes.
    pub(super) fn conclude(self, report: &mut Report) {
        if let Some(finding) = self.found.filter(|_| report.validity != Validity::Invalid) {
            if matches!(self.data, Some(Data::Accounts(_))) {
                report.promise += " without lost transfers";
            }
            report.overrule(finding);
        }
        if let Some(finding) = self.copies.and_then(Copies::loss) {
            report.overrule(finding);
        }
    }
}

#[cfg(test)]
mod tests;
