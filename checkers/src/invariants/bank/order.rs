//! A bank by a consistency model: whether its transfers and reads fit an order.
//!
//! Each account is a counter, a transfer a transaction that takes from one and adds to the other,
//! and a read one that reads all of them. What the accounts held at first is told by their opening,
//! or by a read that ended before the first transfer began.

use std::collections::HashMap;

use super::balances::{Balances, account_number};
use super::{Bank, opening, receiver};
use crate::check::budget::Budget;
use crate::check::report::{Report, Validity};
use crate::check::{Checker, OpError, Params};
use crate::consistency::Model;
use crate::history::CallId;
use crate::transactions::{Counter, Transactions};
use crate::{Op, OpType, Value};

const BALANCES_UNKNOWN: &str = "no read shows the balances before the first transfer began, so \
                                the order cannot be checked";

/// Judges the order and the balances of a bank.
pub struct OrderedBank {
    balances: Box<Bank>,
    order: Box<Transactions<Counter>>,
    claims: Vec<Model>,
    opening: Opening,
    /// By number, what open calls were asked to do.
    asked: HashMap<usize, Value>,
}

/// Whether it is known what the accounts held before the first transfer.
enum Opening {
    /// Calls wait for the first read.
    Awaited(Vec<(CallId, Op)>),
    Known,
    Unknown,
}

impl OrderedBank {
    pub fn new(params: &Params) -> OrderedBank {
        let strict = |claim: &Model| match claim {
            // Of a whole bank both say the same.
            Model::Linearizable => Model::StrictSerializable,
            claim => *claim,
        };
        let counters = Params {
            consistency: params.consistency.iter().map(strict).collect(),
            init: None,
            ..params.clone()
        };
        OrderedBank {
            balances: Box::new(Bank::new(params)),
            order: Box::new(Transactions::new(&counters)),
            claims: params.consistency.clone(),
            opening: Opening::Awaited(Vec::new()),
            asked: HashMap::new(),
        }
    }

    /// Begins with a transaction that fills the accounts, which has the first number.
    fn open(&mut self, micro_ops: Value, op: &Op) -> Result<(), OpError> {
        let Opening::Awaited(held) = std::mem::replace(&mut self.opening, Opening::Known) else {
            return Ok(());
        };
        let first = CallId {
            number: 0,
            process: i64::MIN,
        };
        for kind in [OpType::Invoke, OpType::Ok] {
            let filled = Op {
                index: op.index,
                kind,
                f: "txn".into(),
                value: micro_ops.clone(),
                ..Op::default()
            };
            self.order.take(first, &filled)?;
        }
        held.iter()
            .try_for_each(|(call, op)| self.order.take(*call, op))
    }
}

/// Micro-operations with one function: an account and a number each.
fn micro_ops(f: &str, entries: impl Iterator<Item = (i64, Value)>) -> Value {
    let micro_op =
        |(account, number)| Value::List(vec![Value::str(f), Value::Int(account), number]);
    Value::List(entries.map(micro_op).collect())
}

/// The same of a read's balances.
fn of_balances(f: &str, balances: &Balances) -> Value {
    let accounts = balances.by_account.iter();
    micro_ops(
        f,
        accounts.filter_map(|(account, held)| Some((*account, Value::Int((*held)?)))),
    )
}

/// What an operation does to the accounts.
fn as_transaction(op: &Op) -> Result<Value, OpError> {
    Ok(match (op.f.as_ref(), op.kind) {
        ("read", OpType::Ok) => of_balances("r", &Balances::of(op)?),
        ("read", _) => Value::Nil,
        ("open", OpType::Invoke) => {
            let (accounts, balance) = opening(op)?;
            micro_ops(
                "inc",
                (0..accounts).map(|account| (account, Value::Int(balance))),
            )
        }
        ("transfer", OpType::Invoke) => {
            let to = receiver(op)?;
            let from = op.value.get("from").and_then(account_number).unwrap_or(to);
            let amount = op
                .value
                .get("amount")
                .and_then(Value::as_int)
                .unwrap_or_default();
            let moved = [(from, amount.saturating_neg()), (to, amount)];
            micro_ops(
                "inc",
                moved
                    .map(|(account, n)| (account, Value::Int(n)))
                    .into_iter(),
            )
        }
        _ => Value::Nil,
    })
}

impl Checker for OrderedBank {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.balances.take(call, op)?;
        let mut value = as_transaction(op)?;
        if op.kind == OpType::Invoke {
            self.asked.insert(call.number, value.clone());
        } else if let Some(asked) = self.asked.remove(&call.number)
            && op.f != "read"
        {
            // What was done is what was asked for.
            value = asked;
        }
        let said = Op {
            f: "txn".into(),
            value,
            ..op.clone()
        };
        let call = CallId {
            number: call.number + 1,
            ..call
        };
        let held = match &mut self.opening {
            Opening::Awaited(held) => held,
            Opening::Known => return self.order.take(call, &said),
            Opening::Unknown => return Ok(()),
        };
        held.push((call, said));
        match (op.f.as_ref(), op.kind) {
            ("open", _) => self.open(Value::Nil, op),
            ("read", OpType::Ok) => self.open(of_balances("inc", &Balances::of(op)?), op),
            ("transfer", _) => {
                self.opening = Opening::Unknown;
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let mut balances = self.balances.finish(budget);
        let names: Vec<&str> = self.claims.iter().map(|claim| claim.name()).collect();
        balances.promise = format!("a {} bank with {}", names.join(", "), balances.promise);
        if balances.validity == Validity::Invalid {
            return balances;
        }
        if !matches!(self.opening, Opening::Known) {
            balances.doubt(BALANCES_UNKNOWN);
            return balances;
        }
        let order = self.order.finish(budget);
        // An order proves nothing of balances that were not seen.
        balances.validity = balances.validity.and(order.validity);
        balances.unknown = match balances.validity {
            Validity::Unknown => balances.unknown.or(order.unknown),
            Validity::Valid | Validity::Invalid => None,
        };
        balances.claims = order.claims;
        balances.findings.extend(order.findings);
        for (name, figure) in order.figures {
            balances.figure(&name, figure);
        }
        balances
    }
}
