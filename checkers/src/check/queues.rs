//! What the checkers of queues have in common.

use crate::{Op, OpType, Value};

/// The elements that a drain had got when it ended with an unknown outcome. It may have taken more.
pub(crate) fn drained_so_far(op: &Op) -> &[Value] {
    let is_partial = op.f == "drain" && op.kind == OpType::Info;
    let elements = op
        .value
        .as_items()
        .filter(|it| is_partial && !it.contains(&Value::Nil));
    elements.unwrap_or_default()
}
