//! Finds an acknowledged update that a restart has lost. A model without real time lets a new
//! client read any old state, and the bank's total is the same after a lost transfer.

mod counters;
mod keys;
mod ledger;

use std::time::Duration;

use super::budget::Budget;
use super::report::{Finding, Report, Validity};
use crate::history::CallId;
use crate::{Op, Process};
use counters::Counters;
use keys::Keys;
use ledger::Ledger;

/// The harness's event after a lone node's restart, or once replicas have had time to converge. Its
/// value is a time, and later reads must show each update that was acknowledged before that time.
/// After a value of nil, reads may lag again.
pub const RECOVERED: &str = "recovered";

/// Once a loss has decided the verdict, the search for a violation of the model gets this long.
const SEARCH_AFTER_LOSS: Duration = Duration::from_secs(2);

pub(super) struct Durability {
    data: Data,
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
    /// `None` for the other models, whose own checkers find lost updates.
    pub fn of(model: &str) -> Option<Durability> {
        let data = match model {
            "list-append" | "rw-register" | "rw-range" | "register" | "cas-register" => {
                Data::Keys(Keys::default())
            }
            "monotonic" => Data::Counters(Counters::default()),
            "bank" => Data::Accounts(Ledger::default()),
            _ => return None,
        };
        Some(Durability {
            data,
            owed_before: None,
            found: None,
        })
    }

    pub fn event(&mut self, op: &Op) {
        match &mut self.data {
            Data::Accounts(ledger) if op.process == Process::NEMESIS => ledger.has_had_fault = true,
            _ if op.f == RECOVERED => self.owed_before = op.value.as_int(),
            _ => {}
        }
    }

    pub fn take(&mut self, call: CallId, op: &Op) {
        if self.found.is_none() {
            self.found = match &mut self.data {
                Data::Counters(counters) => counters.take(call, op, self.owed_before),
                Data::Keys(keys) => keys.take(call, op, self.owed_before),
                Data::Accounts(ledger) => ledger.take(call, op, self.owed_before),
            };
        }
    }

    /// The budget for the check of the model.
    pub fn limit<'a>(&self, budget: &Budget<'a>) -> Budget<'a> {
        let mut limited = *budget;
        if self.found.is_some() {
            limited.wall = budget.wall.min((budget.clock)() + SEARCH_AFTER_LOSS);
        }
        limited
    }

    /// A violation of the model says more.
    pub fn conclude(self, report: &mut Report) {
        if let Some(finding) = self.found.filter(|_| report.validity != Validity::Invalid) {
            report.add_violations([finding]);
            report.figures.remove("strongest_standing");
            report.unknown = None;
            for claim in &mut report.claims {
                claim.validity = Validity::Invalid;
            }
        }
    }
}

#[cfg(test)]
mod tests;
