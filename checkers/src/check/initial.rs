//! The initial values of registers.

use rustc_hash::{FxHashMap, FxHashSet};

use super::{Params, keys};
use crate::history::Value;
use crate::{Op, OpType, Process};

/// The initial value of a register, as configured before the history is read.
#[derive(Debug, Clone, PartialEq)]
pub struct InitialValue {
    /// The value given by the user.
    stated: Option<Value>,
    /// The default initial value, normally nil. If the history records only session order, the
    /// default is zero, as in the tools that produce such histories. A history that writes zero
    /// falls back to nil.
    usual: Value,
}

impl InitialValue {
    pub fn new(params: &Params) -> InitialValue {
        InitialValue {
            stated: params.init.clone(),
            usual: if params.sessions_only { Value::Int(0) } else { Value::Nil },
        }
    }

    /// Returns the initial value, followed by any other values that a read of an unwritten register
    /// may return. These are nil, which clients return for missing keys, and zero if the user gave
    /// no initial value. Nil or zero is added only if the history never writes that value.
    pub fn values(&self, mut is_written: impl FnMut(&Value) -> bool) -> Vec<Value> {
        let mut held = self.stated.clone().unwrap_or_else(|| self.usual.clone());
        if self.stated.is_none() && !held.is_nil() && is_written(&held) {
            held = Value::Nil;
        }
        let zero = self.stated.is_none().then_some(Value::Int(0));
        let others = [Some(Value::Nil), zero].into_iter().flatten();
        let others: Vec<Value> = others
            .filter(|other| *other != held && !is_written(other))
            .collect();
        [vec![held], others].concat()
    }
}

/// A call on a register. One that failed has found and written nothing.
struct Call {
    /// The positions of its events. A call with an unknown outcome has no end.
    start: usize,
    end: Option<usize>,
    found: Option<Value>,
    written: Option<Value>,
}

/// The calls on one register.
pub(super) struct Register {
    pub key: Value,
    calls: Vec<Call>,
}

impl Call {
    fn begun(op: &Op, start: usize) -> Call {
        let pair = op.value.as_items().filter(|_| op.f == "cas");
        let written = pair.and_then(<[Value]>::last).unwrap_or(&op.value);
        Call {
            start,
            end: None,
            found: pair.and_then(<[Value]>::first).cloned(),
            written: (op.f != "read").then(|| written.clone()),
        }
    }

    fn complete(&mut self, op: &Op, position: usize) {
        if op.kind == OpType::Fail || op.f == "cas" && op.value == Value::Bool(false) {
            self.found = None;
            self.written = None;
        } else if op.kind == OpType::Ok {
            self.end = Some(position);
            if matches!(&*op.f, "read" | "get-and-set") {
                self.found = Some(op.value.clone());
            }
        }
    }
}

impl Register {
    pub fn all(ops: &[Op], is_keyed: bool) -> Vec<Register> {
        struct Place {
            register: usize,
            call: usize,
        }
        let mut registers: Vec<Register> = Vec::new();
        let mut by_key: FxHashMap<String, usize> = FxHashMap::default();
        let mut open: FxHashMap<Process, Place> = FxHashMap::default();
        let mut separator = is_keyed.then(keys::Separator::default);
        for (position, op) in ops
            .iter()
            .filter(|op| op.process.client().is_some())
            .enumerate()
        {
            let separated = separator.as_mut().and_then(|keys| keys.separated(op).ok());
            let op = separated.as_ref().unwrap_or(op);
            let pending = open.remove(&op.process).filter(|_| op.kind.is_completion());
            let place = pending.unwrap_or_else(|| {
                let key = keys::of(op);
                let register = *by_key.entry(key.identity()).or_insert_with(|| {
                    registers.push(Register {
                        key: key.clone(),
                        calls: Vec::new(),
                    });
                    registers.len() - 1
                });
                let calls = &mut registers[register].calls;
                calls.push(Call::begun(op, position));
                Place {
                    register,
                    call: calls.len() - 1,
                }
            });
            match op.kind {
                OpType::Invoke => drop(open.insert(op.process.clone(), place)),
                _ => registers[place.register].calls[place.call].complete(op, position),
            }
        }
        registers
    }

    /// The values that calls found before any write of them had begun.
    fn unexplained(&self) -> impl Iterator<Item = &Value> {
        let mut first_writes: FxHashMap<String, usize> = FxHashMap::default();
        for call in self.calls.iter().rev() {
            first_writes.extend(call.written.as_ref().map(|it| (it.identity(), call.start)));
        }
        self.calls.iter().filter_map(move |call| {
            let found = call.found.as_ref()?;
            let end = call.end?;
            first_writes
                .get(&found.identity())
                .is_none_or(|start| *start > end)
                .then_some(found)
        })
    }

    fn first_found(&self) -> Option<&Value> {
        self.unexplained().find(|found| !found.is_nil())
    }

    /// The initial values that could make the register linearizable. None if nil does as well.
    pub fn possible_starts(&self) -> Vec<&Value> {
        if self.unexplained().next().is_some() {
            return Vec::from_iter(self.first_found());
        }
        let writes = self.calls.iter().filter(|call| call.written.is_some());
        let replaced = writes
            .filter_map(|call| call.end)
            .min()
            .unwrap_or(usize::MAX);
        let early = self.calls.iter().take_while(|call| call.start < replaced);
        let mut known = FxHashSet::default();
        let found = early.filter_map(|call| call.found.as_ref());
        let found = Vec::from_iter(found.filter(|found| known.insert(found.identity())));
        if found == [&Value::Nil] { Vec::new() } else { found }
    }
}

/// Infers each register's initial value from the first read of a value that no client had begun to
/// write, except in vain. Returns `(key, value)` pairs. The key is nil if there is only one
/// register.
pub fn first_found(ops: &[Op], is_keyed: bool) -> Vec<(Value, Value)> {
    let registers = Register::all(ops, is_keyed);
    let found = |it: &Register| Some((it.key.clone(), it.first_found()?.clone()));
    registers.iter().filter_map(found).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::recording::Recording;

    fn values(init: Option<Value>, sessions_only: bool, written: &[Value]) -> Vec<Value> {
        let params = Params {
            init,
            sessions_only,
            ..Params::default()
        };
        InitialValue::new(&params).values(|value| written.contains(value))
    }

    const NIL: Value = Value::Nil;
    const ZERO: Value = Value::Int(0);

    #[test]
    fn nil_and_zero_are_initial_values_unless_they_were_written() {
        assert_eq!(values(None, false, &[]), [NIL, ZERO]);
        assert_eq!(values(None, false, &[ZERO]), [NIL]);
        assert_eq!(values(Some(ZERO), false, &[]), [ZERO, NIL]);
        assert_eq!(values(None, true, &[]), [ZERO, NIL]);
        assert_eq!(values(Some(ZERO), false, &[NIL]), [ZERO]);
        assert_eq!(values(None, true, &[NIL]), [ZERO]);
    }

    #[test]
    fn a_value_read_before_it_is_written_is_initial() {
        let mut recording = Recording::default();
        recording.call(0, "write", 1);
        recording.call(0, "read", 1);
        recording.call(0, "read", 7);
        recording.call(0, "read", 8);
        assert_eq!(first_found(&recording.ops, false), [(NIL, Value::Int(7))]);
    }

    #[test]
    fn a_zero_that_was_written_is_the_initial_value_only_if_that_is_stated() {
        assert_eq!(values(None, true, &[ZERO]), [NIL]);
        assert_eq!(values(Some(ZERO), true, &[ZERO]), [ZERO, NIL]);
    }
}
