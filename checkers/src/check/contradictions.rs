//! Reports a response that no state of the store explains, so that it breaks every model.

use serde_json::json;

use super::report::Finding;
use super::words::Moment;
use crate::formats::hints::may_be_error;
use crate::formats::lexicon::Usage;
use crate::formats::map::result_in;
use crate::{Op, OpType, Value};

pub(super) fn finding(op: &Op, what: &str) -> Finding {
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

/// Whether a result has nothing in it that could be an error.
fn is_data(result: &Value) -> bool {
    match result {
        Value::Int(_) | Value::BigNumber(_) | Value::Bool(true) => true,
        Value::Float(number) => number.fract() != 0.0,
        Value::List(items) | Value::Set(items) => !items.is_empty() && items.iter().all(is_data),
        Value::Map(members) => {
            let is_plain = |(name, value): &(Value, Value)| !may_be_error(name) && is_data(value);
            !members.is_empty() && members.iter().all(is_plain)
        }
        _ => false,
    }
}

/// Like [`is_data`], for what the steps of a transaction have read.
fn has_read_data(steps: &Value) -> bool {
    let has_data = |step: &Value| match step.as_items() {
        Some([f, _, result]) if f.as_name() == Some("r") => {
            result.is_nil() || result.as_items() == Some(&[]) || is_data(result)
        }
        step => step.is_some(),
    };
    steps
        .as_items()
        .is_some_and(|steps| steps.iter().all(has_data))
}

/// The value of the event if its call had an unknown outcome.
pub(super) fn without_results(op: &Op) -> Value {
    let (Value::List(mut steps), "txn") = (op.value.clone().unpacked(), &*op.f) else {
        return Value::Nil;
    };
    for step in &mut steps {
        if let Value::List(parts) = step
            && let [f, _, result] = parts.as_mut_slice()
            && f.as_name() == Some("r")
        {
            *result = Value::Nil;
        }
    }
    Value::List(steps)
}

/// The results that a checker has rejected.
#[derive(Debug, Default)]
pub(super) struct Rejected {
    /// Whether the caller checks the readings in which the unclear ones are errors.
    pub are_all_judged: bool,
    pub unclear: Vec<Value>,
    collections: u64,
    has_other_than_fractions: bool,
}

impl Rejected {
    const UNCLEAR_MAX: usize = 32;

    /// `None` if the event is malformed, as far as is known. `has_observation` means that the
    /// checker has understood an earlier result.
    #[cold]
    pub fn judge(&mut self, op: &Op, has_observation: bool) -> Option<Finding> {
        let returns = matches!(Usage::of(&op.f), Some(Usage::Reads | Usage::Asks))
            || op.f.ends_with("-and-get")
            || op.f == "txn"
            || op.f == "acquire" && may_be_error(&op.value);
        let value = op.value.clone().unpacked();
        let is_fraction = matches!(value, Value::Float(number) if number.fract() != 0.0);
        let is_number = is_fraction || matches!(value, Value::Int(_) | Value::BigNumber(_));
        // In place of a list, -1 or 503 may be the code of an error.
        let is_code = matches!(value, Value::Int(..0 | 400..600));
        let is_clear =
            if op.f == "txn" { has_read_data(&value) } else { is_data(&value) && !is_code };
        let is_sure = has_observation && is_clear && (is_number || value == Value::Bool(true));
        // 1.0 may stand for 1, and nil for a result that was not recorded.
        let is_spelling = matches!(value, Value::Nil | Value::Float(_)) && !is_fraction;
        if op.kind != OpType::Ok || !returns || is_spelling || !(is_sure || self.are_all_judged) {
            return None;
        }
        self.has_other_than_fractions |= !is_fraction;
        self.collections += u64::from(!is_number && !may_be_error(&value));
        let result = result_in(op).clone().unpacked();
        if !is_clear && self.unclear.len() < Self::UNCLEAR_MAX && !self.unclear.contains(&result) {
            self.unclear.push(result);
        }
        Some(impossible(op, &value))
    }

    /// Whether the store is more likely wrong than the model. `counts` means that it is a counter.
    pub fn are_exceptions(&self, observations: u64, counts: bool) -> bool {
        observations >= self.collections.max(1) || counts && !self.has_other_than_fractions
    }
}
