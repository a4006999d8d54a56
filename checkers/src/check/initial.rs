//! The initial values of registers.

use std::collections::HashSet;

use super::{Params, keys};
use crate::history::Value;
use crate::{Op, OpType};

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

/// Infers each register's initial value from the first read of a value that no client had yet tried
/// to write. Returns `(key, value)` pairs. The key is nil if there is only one register.
pub fn first_found(ops: &[Op], is_keyed: bool) -> Vec<(Value, Value)> {
    let mut written: HashSet<String> = HashSet::new();
    let mut known: HashSet<String> = HashSet::new();
    let mut first = Vec::new();
    let mut separator = is_keyed.then(keys::Separator::default);
    for op in ops {
        let separated = separator.as_mut().and_then(|keys| keys.separated(op).ok());
        let op = separated.as_ref().unwrap_or(op);
        let key = keys::of(op);
        let name = |value: &Value| format!("{} {}", key.identity(), value.identity());
        let [old, new] = match op.value.as_items() {
            Some([old, new]) if op.f == "cas" => [old, new],
            _ => [&op.value; 2],
        };
        match (op.f.as_ref(), op.kind) {
            ("write" | "cas", OpType::Invoke) => {
                written.insert(name(new));
            }
            ("read" | "cas", OpType::Ok)
                if !old.is_nil()
                    && !written.contains(&name(old))
                    && known.insert(key.identity()) =>
            {
                first.push((key.clone(), old.clone()));
            }
            _ => {}
        }
    }
    first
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
