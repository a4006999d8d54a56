//! Counters with `add n`, `increment`, `decrement`, `read`, `add-and-get n` and `get-and-add n`.
//! The last two return the new and the previous value. Except for `add`, the amount defaults to 1.

mod bounds;

use crate::Op;
use crate::check::{OpError, Params};
use crate::linearizable::model::{Interval, Model};
use crate::linearizable::models::{number, number_or};
use crate::linearizable::vocabulary::{Contradiction, Vocabulary};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CounterOp {
    Add(i64),
    /// The amount added and the resulting value.
    AddAndGet(i64, i64),
    Read(i64),
}

#[derive(Debug, Clone, Copy)]
pub struct Counter {
    pub init: i64,
    /// The minimum and maximum value. An operation that would leave this range is illegal.
    pub bounds: [i64; 2],
}

impl Model for Counter {
    type State = i64;
    type Op = CounterOp;

    fn init(&self) -> i64 {
        self.init
    }

    fn step(&self, state: &i64, op: &CounterOp) -> Option<i64> {
        let added = |n: i64| {
            let [least, most] = self.bounds;
            let after = state.checked_add(n);
            after.filter(|after| (least..=most).contains(after))
        };
        match op {
            CounterOp::Add(n) => added(*n),
            CounterOp::AddAndGet(n, found) => added(*n).filter(|after| after == found),
            CounterOp::Read(n) => (state == n).then_some(*state),
        }
    }

    fn reads_only(&self, op: &CounterOp) -> bool {
        matches!(op, CounterOp::Read(_) | CounterOp::Add(0))
    }
}

/// The total after an update by `amount`, if its answer tells.
pub(super) fn total_after(amount: i64, answer: &Op) -> Result<Option<i64>, OpError> {
    Ok(match &*answer.f {
        "add-and-get" => Some(number(answer)?),
        "get-and-add" => Some(number(answer)?.saturating_add(amount)),
        _ => None,
    })
}

pub(crate) struct Counters {
    init: i64,
}

impl Counters {
    /// The initial value is [`Params::init`], which defaults to 0.
    pub fn new(params: &Params) -> Counters {
        let init = params.init.as_ref().and_then(crate::Value::as_int);
        Counters {
            init: init.unwrap_or(0),
        }
    }
}

impl Vocabulary for Counters {
    type Op = CounterOp;
    type Model = Counter;
    const OBJECT: &'static str = "counter";
    const COMBINES_UPDATES: bool = true;

    fn model(&self) -> Counter {
        Counter {
            init: self.init,
            bounds: [i64::MIN, i64::MAX],
        }
    }

    fn invoked(&mut self, op: &Op) -> Result<CounterOp, OpError> {
        match op.f.as_ref() {
            "read" => Ok(CounterOp::Read(0)),
            "add" => number(op).map(CounterOp::Add),
            "increment" | "add-and-get" | "get-and-add" => number_or(op, 1).map(CounterOp::Add),
            _ => number_or(op, 1).map(|n| CounterOp::Add(n.saturating_neg())),
        }
    }

    fn answered(&mut self, call: &CounterOp, op: &Op) -> Result<Option<CounterOp>, OpError> {
        match call {
            // Clients return nil for a counter that was never written.
            CounterOp::Read(_) if op.value.is_nil() => Ok(Some(CounterOp::Read(self.init))),
            CounterOp::Read(_) => number(op).map(|n| Some(CounterOp::Read(n))),
            CounterOp::Add(n) => {
                let total = total_after(*n, op)?;
                Ok(Some(total.map_or(*call, |it| CounterOp::AddAndGet(*n, it))))
            }
            add => Ok(Some(*add)),
        }
    }

    fn unanswered(&self, call: &CounterOp) -> Option<CounterOp> {
        matches!(call, CounterOp::Add(_)).then_some(*call)
    }

    fn refute(&self, ops: &[Interval<CounterOp>]) -> Option<Contradiction> {
        self.model()
            .out_of_bounds(ops, &|state| self.describe_state(&state))
    }

    fn describe(&self, op: &CounterOp) -> String {
        match op {
            CounterOp::Add(n) => format!("add of {n}"),
            CounterOp::AddAndGet(n, total) => format!("add of {n} to a total of {total}"),
            CounterOp::Read(n) => format!("read of {n}"),
        }
    }

    fn describe_state(&self, state: &i64) -> String {
        state.to_string()
    }
}
