//! Registers with read, write and compare-and-set.
//!
//! A read carries the value it returned, and a write carries the new value. A compare-and-set
//! carries `[old new]`. A read of nil counts as a read of the initial value, unless a client wrote
//! nil. If no initial value is given, zero is treated like nil.
//! A `get-and-set` is a write that answers the previous value.
//!
//! In Knossos histories, nil means that a read's result was lost, so the read matches any value.
//! [`Params::nil_read_is_unknown`] selects that behaviour.

pub(super) mod conflict;
mod stale;
pub mod zones;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::Op;
use crate::check::budget::{Exhausted, Meter};
use crate::check::{Checker, OpError, Params};
use crate::consistency::Model as Consistency;
use crate::formats::hints::ErrorText;
use crate::formats::swaps;
use crate::history::Value;
use crate::history::intern::{Interner, NIL, ValueId};
use crate::linearizable::model::{Decision, Interval, Model};
use crate::linearizable::vocabulary::{Contradiction, Direct, Vocabulary};
use crate::sessions;
use crate::statistics::availability::is_declined;
use zones::{Conflict, Zones};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum RegisterOp {
    Read(ValueId),
    Write(ValueId),
    /// Found `old` and wrote `new`.
    Cas {
        old: ValueId,
        new: ValueId,
    },
    /// A compare-and-set that failed because the register did not hold this value.
    Differs(ValueId),
}

impl RegisterOp {
    pub fn written(self) -> Option<ValueId> {
        match self {
            RegisterOp::Write(value) | RegisterOp::Cas { new: value, .. } => Some(value),
            RegisterOp::Read(_) | RegisterOp::Differs(_) => None,
        }
    }

    /// The value that the register must hold for the operation to succeed, if any.
    pub fn found(self) -> Option<ValueId> {
        match self {
            RegisterOp::Read(value) | RegisterOp::Cas { old: value, .. } => Some(value),
            RegisterOp::Write(_) | RegisterOp::Differs(_) => None,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Register {
    pub init: ValueId,
}

impl Model for Register {
    type State = ValueId;
    type Op = RegisterOp;

    fn init(&self) -> ValueId {
        self.init
    }

    #[inline]
    fn step(&self, state: &ValueId, op: &RegisterOp) -> Option<ValueId> {
        match *op {
            RegisterOp::Read(value) => (*state == value).then_some(value),
            RegisterOp::Write(value) => Some(value),
            RegisterOp::Cas { old, new } => (*state == old).then_some(new),
            RegisterOp::Differs(value) => (*state != value).then_some(*state),
        }
    }

    #[inline]
    fn reads_only(&self, op: &RegisterOp) -> bool {
        matches!(op, RegisterOp::Read(_) | RegisterOp::Differs(_))
    }

    #[inline]
    fn overwrites(&self, op: &RegisterOp) -> bool {
        matches!(op, RegisterOp::Write(_))
    }
}

/// The arguments of a compare-and-set.
#[inline]
pub(crate) fn old_and_new(op: &Op) -> Result<[&Value; 2], OpError> {
    let Some([old, new]) = op.value.as_items() else {
        let expected = format!("a pair [old new]{}", swaps::advice(&op.value));
        return Err(OpError::of_value(
            op,
            "the arguments of a cas are",
            &expected,
        ));
    };
    Ok([old, new])
}

/// Whether the store compared the value before this compare-and-set failed. Any other failure
/// reveals nothing about the value.
pub(crate) fn has_compared(failure: &Op) -> bool {
    let error = failure.error.as_ref();
    error.is_none_or(|error| is_declined(error) || ErrorText::of(error).is_mismatch())
}

pub(crate) struct Registers {
    failed_cas_informs: bool,
    nil_read_is_unknown: bool,
    /// Whether a write answered the previous value, which makes it a [`RegisterOp::Cas`] too.
    has_swaps: bool,
    values: Interner,
    init: ValueId,
    /// Reading one of these values counts as reading the initial value. A value is removed from
    /// `blank` as soon as a client tries to write that value.
    blank: [Option<ValueId>; 2],
}

impl Registers {
    pub fn new(params: &Params) -> Registers {
        let mut values = Interner::default();
        let init = params.init.as_ref().map_or(NIL, |init| values.intern(init));
        let zero = params.init.is_none().then(|| values.intern(&Value::Int(0)));
        let blank = [Some(NIL), zero];
        Registers {
            failed_cas_informs: params.failed_cas_informs,
            nil_read_is_unknown: params.nil_read_is_unknown,
            has_swaps: false,
            values,
            init,
            blank,
        }
    }
}

impl Vocabulary for Registers {
    type Op = RegisterOp;
    type Model = Register;
    const OBJECT: &'static str = "register";

    fn model(&self) -> Register {
        Register { init: self.init }
    }

    #[inline]
    fn invoked(&mut self, op: &Op) -> Result<RegisterOp, OpError> {
        let call = match op.f.as_ref() {
            "read" => RegisterOp::Read(NIL),
            "write" | "get-and-set" => RegisterOp::Write(self.values.intern(&op.value)),
            _ => {
                let [old, new] = old_and_new(op)?;
                RegisterOp::Cas {
                    old: self.values.intern(old),
                    new: self.values.intern(new),
                }
            }
        };
        if let Some(written) = call.written() {
            self.blank = self
                .blank
                .map(|blank| blank.filter(|blank| *blank != written));
        }
        Ok(call)
    }

    fn answered(&mut self, call: &RegisterOp, op: &Op) -> Result<Option<RegisterOp>, OpError> {
        Ok(match call {
            RegisterOp::Read(_) if op.value.is_nil() && self.nil_read_is_unknown => None,
            RegisterOp::Read(_) => Some(RegisterOp::Read(self.values.intern(&op.value))),
            RegisterOp::Write(new) if op.f == "get-and-set" => {
                self.has_swaps = true;
                let old = match self.values.intern(&op.value) {
                    NIL if self.blank.contains(&Some(NIL)) => self.init,
                    old => old,
                };
                Some(RegisterOp::Cas { old, new: *new })
            }
            other => Some(*other),
        })
    }

    fn refused(&mut self, call: &RegisterOp, op: &Op) -> Option<RegisterOp> {
        match *call {
            RegisterOp::Cas { old, .. } if self.failed_cas_informs && has_compared(op) => {
                Some(RegisterOp::Differs(old))
            }
            _ => None,
        }
    }

    fn unanswered(&self, call: &RegisterOp) -> Option<RegisterOp> {
        (!matches!(call, RegisterOp::Read(_))).then_some(*call)
    }

    /// Maps values that mean "never written" to the initial value: see
    /// [`InitialValue`](crate::check::InitialValue).
    #[inline]
    fn settled(&self, call: &RegisterOp) -> RegisterOp {
        let settled = |value| {
            if self.blank.contains(&Some(value)) { self.init } else { value }
        };
        match *call {
            RegisterOp::Read(value) => RegisterOp::Read(settled(value)),
            RegisterOp::Cas { old, new } if old != NIL => RegisterOp::Cas {
                old: settled(old),
                new,
            },
            other => other,
        }
    }

    fn describe(&self, op: &RegisterOp) -> String {
        let value = |id| self.values.value(id);
        match *op {
            RegisterOp::Read(id) => format!("read of {}", value(id)),
            RegisterOp::Write(id) => format!("write of {}", value(id)),
            RegisterOp::Cas { old, new } if self.has_swaps => {
                format!("change from {} to {}", value(old), value(new))
            }
            RegisterOp::Cas { old, new } => format!("cas from {} to {}", value(old), value(new)),
            RegisterOp::Differs(id) => format!("failed cas from {}", value(id)),
        }
    }

    fn describe_state(&self, state: &ValueId) -> String {
        self.values.value(*state).to_string()
    }

    fn before_sequential(&self, params: &Params) -> Option<Box<dyn Checker>> {
        let claims = vec![Consistency::CausalConvergence];
        Some(Box::new(sessions::Checker::new(claims, params)))
    }

    /// A write must have taken effect by the time it is acknowledged. A write of a unique value
    /// must also have taken effect by the time that value is read.
    fn taken(&self, ops: &[Interval<RegisterOp>]) -> Vec<u32> {
        let mut writers: FxHashMap<ValueId, u32> = FxHashMap::from_iter([(self.init, 1)]);
        let mut found: FxHashMap<ValueId, u32> = FxHashMap::default();
        for op in ops {
            if let Some(value) = op.op.written() {
                *writers.entry(value).or_default() += 1;
            }
            if let Some(value) = op.op.found() {
                let first = found.entry(value).or_insert(op.finish);
                *first = op.finish.min(*first);
            }
        }
        let taken = ops.iter().map(|op| {
            let value = op.op.written().filter(|value| writers[value] == 1);
            let found = value.and_then(|value| found.get(&value));
            // A write cannot take effect before it starts, even if its value was read earlier.
            found.map_or(op.finish, |found| op.finish.min(*found.max(&op.start)))
        });
        taken.collect()
    }

    fn prune(&self, ops: &mut Vec<Interval<RegisterOp>>) {
        drop_unobserved(ops);
    }

    fn refute(&self, ops: &[Interval<RegisterOp>]) -> Option<Contradiction> {
        stale::contradiction(ops, self.init, &|id| self.values.value(id).to_string())
    }

    fn decide(
        &self,
        ops: &[Interval<RegisterOp>],
        order: bool,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        meter.step(Zones::BYTES_PER_OP * ops.len() as u64)?;
        let value = |id| self.values.value(id).to_string();
        let explain = |found| conflict::contradiction(found, ops, self.init, &value);
        let Some(mut zones) = Zones::new(ops, self.init) else {
            let outcome =
                unwritten(ops, self.init).map(|op| Err(explain(Conflict::Unwritten { op })));
            return Ok(outcome.map(|outcome| Direct {
                method: "writers",
                outcome,
            }));
        };
        meter.check_clock()?;
        let outcome = match zones.decide() {
            Decision::Linearizable => Ok(order.then(|| zones.linearization())),
            Decision::Impossible(found) => Err(explain(found)),
        };
        Ok(Some(Direct {
            method: "zones",
            outcome,
        }))
    }
}

/// The first operation that observed a value before any write of that value had started. Such an
/// operation is wrong in every order, so no search is needed.
fn unwritten(ops: &[Interval<RegisterOp>], init: ValueId) -> Option<u32> {
    let mut first_write: FxHashMap<ValueId, u32> = FxHashMap::from_iter([(init, 0)]);
    for op in ops {
        if let Some(value) = op.op.written() {
            first_write.entry(value).or_insert(op.start);
        }
    }
    let is_unwritten = |op: &Interval<RegisterOp>| {
        let writer = op.op.found().map(|value| first_write.get(&value));
        !op.is_indefinite()
            && writer.is_some_and(|start| start.is_none_or(|start| *start > op.finish))
    };
    ops.iter().position(is_unwritten).map(|op| op as u32)
}

/// Drops indefinite operations whose written value was never observed.
///
/// This is safe: in any linearization, such a value is overwritten before the next read. If the new
/// value of an indefinite compare-and-set was observed, the operation may have taken effect, so its
/// old value counts as observed too. This rule applies repeatedly along chains of compare-and-sets.
pub fn drop_unobserved(ops: &mut Vec<Interval<RegisterOp>>) {
    if !ops.iter().any(|op| op.is_indefinite()) {
        return;
    }
    let mut olds: FxHashMap<ValueId, Vec<ValueId>> = FxHashMap::default();
    let mut pending = Vec::new();
    for op in ops.iter() {
        match op.op {
            RegisterOp::Cas { old, new } if op.is_indefinite() => {
                olds.entry(new).or_default().push(old);
            }
            // A failed compare-and-set may have observed any value except the expected value.
            RegisterOp::Differs(_) => return,
            other => pending.extend(other.found()),
        }
    }
    let mut found = FxHashSet::default();
    while let Some(value) = pending.pop() {
        if found.insert(value) {
            pending.extend(olds.remove(&value).into_iter().flatten());
        }
    }
    let is_found = |value| found.contains(&value);
    ops.retain(|op| !op.is_indefinite() || op.op.written().is_some_and(is_found));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Value;
    use crate::check::report::Validity;
    use crate::testing::recording::Recording;

    #[test]
    fn nil_is_the_initial_value_unless_it_was_written() {
        let params = Params {
            init: Some(0.into()),
            ..Params::default()
        };
        let mut recording = Recording::default();
        recording.call(0, "read", Value::Nil);
        recording.call(0, "write", 1);
        let validity = |recording: &Recording| {
            let report = recording.try_check("register", &params);
            report.expect("a readable history").validity
        };
        assert_eq!(validity(&recording), Validity::Valid);
        let mut late = recording.clone();
        late.call(0, "read", Value::Nil);
        assert_eq!(validity(&late), Validity::Invalid);
        recording.call(0, "write", Value::Nil);
        assert_eq!(validity(&recording), Validity::Invalid);
    }
}
