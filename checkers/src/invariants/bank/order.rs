//! Checks a bank's transfers and reads against a consistency model.
//!
//! Each account is a counter, and each transfer or read is a transaction. The initial balances come
//! from `open`, or from a read that ended before the first transfer began.

use std::collections::HashMap;

use super::Bank;
use super::arguments::{Opened, Transfer};
use crate::check::balances::{Account, Balances, money};
use crate::check::budget::Budget;
use crate::check::report::{Report, Validity};
use crate::check::{Checker, OpError, Params};
use crate::consistency::Model;
use crate::history::CallId;
use crate::transactions::{Counter, Transactions};
use crate::{Op, OpType, Value};

const BALANCES_UNKNOWN: &str = "cannot check the order of operations: the initial balances \
                                were not read before the first transfer began";

const NUMBERING_UNKNOWN: &str = "cannot check the order of operations: the reads list balances \
                                 without their accounts, and a transfer names an account that is \
                                 no position in that list, counted from 0";

/// Checks both the balances of a bank and the order of its operations.
pub struct OrderedBank {
    balances: Box<Bank>,
    order: Box<Transactions<Counter>>,
    claims: Vec<Model>,
    opening: Opening,
    /// The micro-operations of each pending call, keyed by call number.
    asked: HashMap<usize, Value>,
    /// The length of the longest read that lists balances without their accounts.
    positions: Option<i64>,
    /// The highest account that a transfer names. Names come after all numbers.
    highest: Option<Account>,
}

enum Opening {
    /// Calls are buffered until the first read.
    Awaited(Vec<(CallId, Op)>),
    Known,
    Unknown,
}

impl OrderedBank {
    pub fn new(params: &Params) -> OrderedBank {
        let strict = |claim: &Model| match claim {
            // The whole bank is a single object, so linearizability is strict serializability.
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
            positions: None,
            highest: None,
        }
    }

    fn note_numbering(&mut self, op: &Op) -> Result<(), OpError> {
        match (op.f.as_ref(), op.kind, &op.value) {
            ("read", OpType::Ok, Value::List(rows))
                if rows.iter().any(|it| money(it).is_some()) =>
            {
                self.positions = self.positions.max(Some(rows.len() as i64));
            }
            ("transfer", OpType::Invoke, _) => {
                let Transfer { from, to, .. } = Transfer::of(op)?;
                self.highest = self.highest.take().max(Some(from.max(to)));
            }
            _ => {}
        }
        Ok(())
    }

    /// Inserts transaction 0, which funds the accounts, and replays the buffered calls.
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

/// One micro-operation `[f account number]` for each entry.
fn micro_ops<'a>(f: &str, entries: impl Iterator<Item = (&'a Account, i64)>) -> Value {
    let micro_op = |(account, number): (&Account, i64)| {
        Value::List(vec![Value::str(f), account.value(), Value::Int(number)])
    };
    Value::List(entries.map(micro_op).collect())
}

/// One micro-operation for each balance of a read.
fn of_balances(f: &str, balances: &Balances) -> Value {
    let accounts = balances.by_account.iter();
    micro_ops(
        f,
        accounts.filter_map(|(account, held)| Some((account, (*held)?))),
    )
}

fn as_transaction(op: &Op) -> Result<Value, OpError> {
    Ok(match (op.f.as_ref(), op.kind) {
        ("read", OpType::Ok) => of_balances("r", &Balances::of(op)?),
        ("read", _) => Value::Nil,
        ("open", OpType::Invoke) => {
            let Opened { accounts, balance } = Opened::of(op)?;
            micro_ops("inc", accounts.iter().map(|account| (account, balance)))
        }
        ("transfer", OpType::Invoke) => {
            let Transfer { from, to, amount } = Transfer::of(op)?;
            let moved = [(&from, amount.saturating_neg()), (&to, amount)];
            micro_ops("inc", moved.into_iter())
        }
        _ => Value::Nil,
    })
}

impl Checker for OrderedBank {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.balances.take(call, op)?;
        self.note_numbering(op)?;
        let mut value = as_transaction(op)?;
        if op.kind == OpType::Invoke {
            self.asked.insert(call.number, value.clone());
        } else if let Some(asked) = self.asked.remove(&call.number)
            && op.f != "read"
        {
            // Take the writes from the invocation.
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
        if self
            .positions
            .is_some_and(|it| self.highest >= Some(Account::Number(it)))
        {
            balances.doubt(NUMBERING_UNKNOWN);
            return balances;
        }
        let order = self.order.finish(budget);
        // If the balances were never read, the verdict stays unknown even with a valid order.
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
