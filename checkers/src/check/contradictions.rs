//! Reports a response that no state of the store explains, so that it breaks every model.

use serde_json::json;

use super::report::Finding;
use super::words::Moment;
use crate::formats::lexicon::Usage;
use crate::{Op, OpType, Value};

fn finding(op: &Op, what: &str) -> Finding {
    let at = Moment::of(op);
    let summary = format!(
        "the `{}` of process {} succeeded {at}, {what}",
        op.f, op.process
    );
    Finding::new("nonlinearizable", summary, &[at], json!({})).with_title("Impossible result")
}

fn impossible(op: &Op, result: &Value) -> Finding {
    finding(op, &format!("but can never return {result}"))
}

/// The finding for a completion that a reader has marked.
#[cold]
pub(super) fn of_marked(op: &Op) -> Option<Finding> {
    let found = op.contradiction()?;
    Some(if matches!(op.value, Value::Map(_)) {
        finding(
            op,
            &format!("although it found {found}, which it did not expect"),
        )
    } else {
        impossible(op, found)
    })
}

/// The finding for a result that a checker has rejected. False and a text may be errors, and
/// an object or a list may be a wrapper, so these do not count.
#[cold]
pub(super) fn of_rejected(op: &Op) -> Option<Finding> {
    let is_data = match &op.value {
        Value::Float(number) => number.fract() != 0.0,
        value => matches!(
            value,
            Value::Int(_) | Value::BigNumber(_) | Value::Bool(true)
        ),
    };
    let returns =
        matches!(Usage::of(&op.f), Some(Usage::Reads | Usage::Asks)) || op.f.ends_with("-and-get");
    (op.kind == OpType::Ok && returns && is_data).then(|| impossible(op, &op.value))
}
