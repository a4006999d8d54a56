//! The balances that the acknowledged transfers of a bank leave.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::check::balances::Balances;
use crate::check::report::Finding;
use crate::check::words::Moment;
use crate::history::CallId;
use crate::{Op, OpType};

/// A read is not judged if the transfers in doubt can leave more sets of balances than this.
const OUTCOMES_MAX: usize = 4_096;

type Accounts = BTreeMap<i64, i128>;

#[derive(Default)]
pub(super) struct Ledger {
    pub has_had_fault: bool,
    /// A read before any fault has differed from the ledger, so a later one shows nothing.
    is_off: bool,
    /// With all of `acknowledged`.
    balances: Accounts,
    acknowledged: Vec<Acknowledged>,
    /// The transfers that are open or may have been skipped, by their calls.
    in_doubt: BTreeMap<usize, Transfer>,
    reads: BTreeMap<usize, Owed>,
}

#[derive(Clone, Copy)]
struct Transfer {
    from: i64,
    to: i64,
    amount: i64,
}

struct Acknowledged {
    transfer: Transfer,
    at: Moment,
}

struct Owed {
    /// The number of acknowledged transfers.
    transfers: usize,
    is_after_restart: bool,
}

impl Transfer {
    fn of(op: &Op) -> Option<Transfer> {
        let field = |name| op.value.get(name)?.as_int();
        Some(Transfer {
            from: field("from")?,
            to: field("to")?,
            amount: field("amount")?,
        })
    }

    fn undone(self) -> Transfer {
        Transfer {
            from: self.to,
            to: self.from,
            ..self
        }
    }

    fn apply(self, accounts: &mut Accounts) {
        *accounts.entry(self.from).or_default() -= i128::from(self.amount);
        *accounts.entry(self.to).or_default() += i128::from(self.amount);
    }
}

impl Ledger {
    pub fn take(&mut self, call: CallId, op: &Op, owed_before: Option<i64>) -> Option<Finding> {
        match (&*op.f, op.kind) {
            ("open", OpType::Ok) => {
                let field = |name| op.value.get(name)?.as_int();
                let balance = i128::from(field("balance")?);
                let accounts = field("accounts").filter(|it| *it <= OUTCOMES_MAX as i64)?;
                self.balances = (0..accounts).map(|it| (it, balance)).collect();
            }
            ("transfer", OpType::Invoke) => {
                _ = self.in_doubt.insert(call.number, Transfer::of(op)?)
            }
            ("transfer", OpType::Fail) => _ = self.in_doubt.remove(&call.number),
            ("transfer", OpType::Ok) => self.acknowledge(call, op),
            ("read", OpType::Invoke)
                if !self.is_off && (owed_before.is_some() || !self.has_had_fault) =>
            {
                let is_owed = |it: &Acknowledged| owed_before.is_none() || it.at.time < owed_before;
                let owed = Owed {
                    transfers: self.acknowledged.partition_point(is_owed),
                    is_after_restart: owed_before.is_some(),
                };
                self.reads.insert(call.number, owed);
            }
            ("read", kind) => {
                let owed = self
                    .reads
                    .remove(&call.number)
                    .filter(|_| kind == OpType::Ok)?;
                return self.read(op, &owed);
            }
            _ => {}
        }
        None
    }

    /// Some clients acknowledge a transfer that they have skipped for lack of money.
    fn acknowledge(&mut self, call: CallId, op: &Op) {
        let Some(&transfer) = self.in_doubt.get(&call.number) else {
            return;
        };
        if self.balances.get(&transfer.from) >= Some(&transfer.amount.into()) {
            self.in_doubt.remove(&call.number);
            transfer.apply(&mut self.balances);
            self.acknowledged.push(Acknowledged {
                transfer,
                at: Moment::of(op),
            });
        }
    }

    fn read(&mut self, op: &Op, owed: &Owed) -> Option<Finding> {
        let read = Balances::of(op)
            .ok()
            .filter(|_| !self.balances.is_empty())?;
        let balance = |account: &i64| {
            Some((
                *account,
                i128::from((*read.by_account.get(&(*account).into())?)?),
            ))
        };
        let found: Accounts = self.balances.keys().map(balance).collect::<Option<_>>()?;
        if self.outcomes(owed)?.contains(&found) {
            return None;
        }
        self.is_off = !owed.is_after_restart && !self.has_had_fault;
        let last = self.acknowledged[..owed.transfers]
            .last()
            .filter(|_| owed.is_after_restart)?;
        let in_words = |accounts: &Accounts| format!("{:?}", Vec::from_iter(accounts.values()));
        let summary = format!(
            "the acknowledged transfers leave the balances {}, but a read after the restart found {}",
            in_words(&self.balances),
            in_words(&found)
        );
        let finding = Finding::new("lost-write", summary, &[last.at, Moment::of(op)], json!({}));
        Some(finding.with_note(op.index, None, "lacks an acknowledged transfer"))
    }

    /// All balances that the read may find, unless they are too many.
    fn outcomes(&self, owed: &Owed) -> Option<BTreeSet<Accounts>> {
        let not_owed = self.acknowledged[owed.transfers..]
            .iter()
            .map(|it| it.transfer.undone());
        let mut outcomes = BTreeSet::from([self.balances.clone()]);
        for transfer in not_owed.chain(self.in_doubt.values().copied()) {
            let mut changed = Vec::from_iter(outcomes.iter().cloned());
            changed.iter_mut().for_each(|it| transfer.apply(it));
            outcomes.extend(changed);
            if outcomes.len() > OUTCOMES_MAX {
                return None;
            }
        }
        Some(outcomes)
    }
}
