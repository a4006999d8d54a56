//! Semaphores: `acquire` takes permits and `release` returns them. The value is the number of
//! permits, 1 by default.
//!
//! The free permits are modelled as a bounded counter.

use crate::check::{OpError, Params};
use crate::history::plural::counted;
use crate::linearizable::model::Interval;
use crate::linearizable::models::counter::{Counter, CounterOp};
use crate::linearizable::models::number_or;
use crate::linearizable::vocabulary::{Contradiction, Vocabulary};
use crate::{Op, Value};

pub(crate) struct Semaphores {
    permits: i64,
}

impl Semaphores {
    /// The number of permits is [`Params::init`], which defaults to 1.
    pub fn new(params: &Params) -> Semaphores {
        let permits = params.init.as_ref().and_then(Value::as_int);
        Semaphores {
            permits: permits.unwrap_or(1),
        }
    }
}

impl Vocabulary for Semaphores {
    type Op = CounterOp;
    type Model = Counter;
    const OBJECT: &'static str = "semaphore";

    fn model(&self) -> Counter {
        Counter {
            init: self.permits,
            bounds: [0, self.permits],
        }
    }

    fn invoked(&mut self, op: &Op) -> Result<CounterOp, OpError> {
        let permits = number_or(op, 1)?;
        if permits < 1 {
            let problem = format!("`{}` asks for {permits} permits", op.f);
            return Err(OpError::new(op, problem, "at least one"));
        }
        Ok(CounterOp::Add(match op.f.as_ref() {
            "acquire" => -permits,
            _ => permits,
        }))
    }

    fn refute(&self, ops: &[Interval<CounterOp>]) -> Option<Contradiction> {
        self.model()
            .out_of_bounds(ops, &|state| self.describe_state(&state))
    }

    fn describe(&self, op: &CounterOp) -> String {
        match op {
            CounterOp::Add(n) if *n < 0 => format!("acquire of {}", n.unsigned_abs()),
            CounterOp::Add(n) => format!("release of {n}"),
            CounterOp::Read(n) | CounterOp::AddAndGet(_, n) => format!("read of {n}"),
        }
    }

    fn describe_state(&self, free: &i64) -> String {
        counted(free, "free permit")
    }
}
