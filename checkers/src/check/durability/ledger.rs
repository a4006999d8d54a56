//! The balances that the acknowledged transfers of a bank leave.

use std::collections::BTreeMap;

use serde_json::json;

use super::subsets::{Transfer, none_makes};
use crate::check::balances::Balances;
use crate::check::report::Finding;
use crate::check::words::Moment;
use crate::history::CallId;
use crate::{Op, OpType};

const ACCOUNTS_MAX: i64 = 4_096;

#[derive(Default)]
pub(super) struct Ledger {
    /// By account, with all of `acknowledged`.
    balances: Vec<i64>,
    acknowledged: Vec<Acknowledged>,
    /// The transfers that are open or have an unknown outcome, by their calls.
    in_doubt: BTreeMap<usize, Transfer>,
    /// For each open read, the number of acknowledged transfers that it must show.
    reads: BTreeMap<usize, usize>,
    /// The last search: a change, the transfers that could make it, and whether none do.
    searched: (Vec<i64>, Vec<Transfer>, bool),
}

struct Acknowledged {
    transfer: Transfer,
    at: Moment,
}

impl Ledger {
    pub fn take(&mut self, call: CallId, op: &Op, owed_before: Option<i64>) -> Option<Finding> {
        let field = |name| op.value.get(name)?.as_int();
        match (&*op.f, op.kind) {
            ("open", OpType::Ok) => {
                let accounts = field("accounts").filter(|it| (0..=ACCOUNTS_MAX).contains(it))?;
                self.balances = vec![field("balance")?; accounts as usize];
            }
            ("transfer", OpType::Invoke) => {
                let account = |name| {
                    let position = usize::try_from(field(name)?).ok();
                    position.filter(|it| *it < self.balances.len())
                };
                let transfer = Transfer {
                    from: account("from")?,
                    to: account("to")?,
                    amount: field("amount")?,
                };
                self.in_doubt.insert(call.number, transfer);
            }
            ("transfer", OpType::Fail) => _ = self.in_doubt.remove(&call.number),
            ("transfer", OpType::Ok) => {
                let (transfer, at) = (self.in_doubt.remove(&call.number)?, Moment::of(op));
                transfer.apply(&mut self.balances);
                self.acknowledged.push(Acknowledged { transfer, at });
            }
            ("read", OpType::Invoke) if owed_before.is_some() => {
                let owed = (self.acknowledged).partition_point(|it| it.at.time < owed_before);
                self.reads.insert(call.number, owed);
            }
            ("read", kind) => {
                let owed = self.reads.remove(&call.number)?;
                if kind == OpType::Ok {
                    return self.read(op, owed);
                }
            }
            _ => {}
        }
        None
    }

    fn read(&mut self, op: &Op, owed: usize) -> Option<Finding> {
        let read = Balances::of(op).ok()?;
        let balance = |account: i64| *read.by_account.get(&account.into())?;
        let accounts = 0..self.balances.len() as i64;
        let found: Vec<i64> = accounts.map(balance).collect::<Option<_>>()?;
        let pairs = found.iter().zip(&self.balances);
        let change = Vec::from_iter(pairs.map(|(found, due)| found.saturating_sub(*due)));
        // A wrong total is an anomaly of its own.
        let total: i128 = change.iter().copied().map(i128::from).sum();
        if total != 0 || !self.is_impossible(change, owed) {
            return None;
        }
        let last = self.acknowledged[..owed].last()?;
        let doubts = match self.in_doubt.len() {
            0 => String::new(),
            count => format!(", which those with an unknown outcome ({count}) cannot explain"),
        };
        let summary = format!(
            "the acknowledged transfers leave the balances {:?}, but a read after the recovery \
             found {found:?}{doubts}. So a transfer was lost, applied twice, or applied although \
             it failed",
            self.balances
        );
        let finding = Finding::new("lost-write", summary, &[last.at, Moment::of(op)], json!({}));
        let finding = finding.with_title("Lost transfer");
        Some(finding.with_note(op.index, None, "does not fit the acknowledged transfers"))
    }

    /// Whether the transfers that a read need not show cannot explain this change.
    fn is_impossible(&mut self, change: Vec<i64>, owed: usize) -> bool {
        let later = self.acknowledged[owed..].iter();
        let undone = later.map(|it| it.transfer.undone());
        let free = Vec::from_iter(undone.chain(self.in_doubt.values().copied()));
        if (&change, &free) != (&self.searched.0, &self.searched.1) {
            let is_impossible = none_makes(&change, free.clone());
            self.searched = (change, free, is_impossible);
        }
        self.searched.2
    }
}
