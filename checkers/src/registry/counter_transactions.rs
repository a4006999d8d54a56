//! Converts single-counter increments and multi-counter reads into transactions on counters.

use crate::{Op, OpType, Value};

/// Whether the history has only `inc` and `read`, with reads that return maps.
pub(super) fn fits(ops: &[&Op], functions: &[&str]) -> bool {
    let reads_map = |op: &&Op| op.f == "read" && matches!(op.value, Value::Map(_));
    functions == ["inc", "read"] && ops.iter().any(reads_map)
}

/// Returns -1 as the initial value if any counter reads as -1. Some tools use -1 for "missing".
pub(super) fn initial_value(ops: &[&Op]) -> Option<Value> {
    let absent = Value::Int(-1);
    let shows = |op: &&Op| match &op.value {
        Value::Map(entries) => entries.iter().any(|(_, value)| *value == absent),
        _ => false,
    };
    ops.iter().any(shows).then_some(absent)
}

/// Rewrites an operation as a transaction. An increment adds 1 and may return the new value.
pub(super) fn say(op: &mut Op) {
    let micro_op =
        |f: &str, key: &Value, value: Value| Value::List(vec![Value::str(f), key.clone(), value]);
    let value = std::mem::take(&mut op.value);
    let micro_ops = match (op.f.as_ref(), &value) {
        (_, Value::Nil) => return,
        ("read", Value::Map(entries)) => entries
            .iter()
            .map(|(key, value)| micro_op("r", key, value.clone()))
            .collect(),
        ("inc", Value::Map(entries)) if op.kind == OpType::Ok => {
            let each = |(key, value): &(Value, Value)| {
                [
                    micro_op("inc", key, Value::Int(1)),
                    micro_op("r", key, value.clone()),
                ]
            };
            entries.iter().flat_map(each).collect()
        }
        ("inc", key) => vec![micro_op("inc", key, Value::Int(1))],
        _ => {
            op.value = value;
            return;
        }
    };
    op.f = "txn".into();
    op.value = Value::List(micro_ops);
}
