//! Detects independent keys: does `[1 2]` mean key 1 with value 2, or is the pair itself the value?
//!
//! In some formats, Jepsen prints its key-value tuples as plain vectors. Operations without
//! arguments (read, dequeue, acquire) resolve the ambiguity: in a history with keys, they are
//! invoked with `[k nil]` instead of nil. With a key, a compare-and-set is `[k [old new]]` or
//! `[k old new]`, and a transaction is `[k [micro-operations]]`. Writes and adds give no clue,
//! since their argument may itself be a pair.

use std::collections::{BTreeMap, HashMap};

use super::OpError;
use crate::formats::lexicon::are_accumulating;
use crate::{Op, OpType, Value};

/// The key of an operation, or nil if there is only one object.
pub(crate) fn of(op: &Op) -> &Value {
    op.key.as_ref().unwrap_or(&Value::Nil)
}

/// Pairs `value` with the operation's key, if any, so that values of different keys stay distinct.
pub(crate) fn with<'o>(op: &'o Op, value: &'o Value) -> std::borrow::Cow<'o, Value> {
    match &op.key {
        None => std::borrow::Cow::Borrowed(value),
        Some(key) => std::borrow::Cow::Owned(Value::List(vec![key.clone(), value.clone()])),
    }
}

/// Whether the values are key-value tuples, or `None` if the operations are ambiguous.
pub(crate) fn are_keyed<'o>(ops: impl IntoIterator<Item = &'o Op>) -> Option<bool> {
    /// For each function, whether all of its invocations carry only a key.
    type Asking<'o> = BTreeMap<&'o str, bool>;
    let mut asking = Asking::new();
    let mut has_keys = false;
    let invoked = ops.into_iter().filter(|op| op.kind == OpType::Invoke);
    for op in invoked.filter(|op| op.process.client().is_some()) {
        let is_swap = is_swap(&op.f);
        let brings = match op.value.as_items() {
            _ if op.key.is_some() => return Some(false),
            // Nil is no key, but the place of a version that the answer reveals.
            Some([Value::Nil, _]) => return Some(false),
            Some([_, Value::Nil]) => false,
            Some([_, Value::List(pair)]) if *pair == [Value::Nil, Value::Nil] && !is_swap => false,
            Some([_, arguments]) if is_swap => {
                if arguments.as_items().is_none_or(|a| a.len() != 2) {
                    return Some(false);
                }
                has_keys = true;
                true
            }
            Some([_, _, _]) if is_swap => {
                has_keys = true;
                true
            }
            Some([key, value]) => {
                has_keys |= key.as_items().is_none() && is_transaction(value);
                true
            }
            _ => return Some(false),
        };
        let asks = asking.entry(&op.f).or_insert(true);
        *asks &= !brings;
    }
    (has_keys || asking.values().any(|asks| *asks)).then_some(true)
}

/// Whether only one event of each call has its key, or only some calls on a set or a counter do.
pub(crate) fn are_left_out(ops: &[&Op]) -> bool {
    let has_keys = |kind: OpType| {
        let events = ops.iter().filter(move |op| op.kind == kind);
        events.map(|op| op.key.is_some())
    };
    match (has_keys(OpType::Invoke).max(), has_keys(OpType::Ok).max()) {
        (Some(true), Some(true)) => {
            has_keys(OpType::Invoke).min() == Some(false)
                && are_accumulating(ops.iter().map(|op| &*op.f))
        }
        (Some(asked), Some(answered)) => asked != answered,
        _ => false,
    }
}

/// Whether `f` is one of the names for compare-and-set.
fn is_swap(f: &str) -> bool {
    f == "cas" || crate::formats::plain_name(f).starts_with("compareand")
}

fn is_transaction(value: &Value) -> bool {
    let is_micro_op = |item: &Value| match item.as_items() {
        Some([f, _, ..]) => f.as_name().is_some(),
        _ => false,
    };
    let items = value.as_items().unwrap_or_default();
    !items.is_empty() && items.iter().all(is_micro_op)
}

/// Splits keys from values. A completion may omit the key of its invocation.
#[derive(Debug, Default)]
pub struct Separator {
    /// The key of each process's last invocation.
    asked: HashMap<i64, Value>,
}

impl Separator {
    pub fn separated(&mut self, op: &Op) -> Result<Op, OpError> {
        let Some(process) = op.process.client() else {
            return Ok(op.clone());
        };
        if let Some(key) = &op.key {
            if op.kind == OpType::Invoke {
                self.asked.insert(process, key.clone());
            }
            return Ok(op.clone());
        }
        let asked = match op.kind {
            OpType::Invoke => None,
            _ => self.asked.get(&process),
        };
        let is_its = |key: &Value| asked.is_none_or(|asked| asked == key);
        let (key, value) = match op.value.as_items() {
            Some([key, value]) if is_its(key) => (key.clone(), value.clone()),
            Some([key, old, new]) if is_swap(&op.f) && is_its(key) => {
                (key.clone(), Value::List(vec![old.clone(), new.clone()]))
            }
            _ => match asked {
                Some(key) => (key.clone(), op.value.clone()),
                None if op.kind != OpType::Invoke && op.value.is_nil() => return Ok(op.clone()),
                None => {
                    let problem = format!("the value {} has no key", op.value);
                    let expected = "a pair [key value], as in the earlier operations";
                    return Err(OpError::new(op, problem, expected));
                }
            },
        };
        if op.kind == OpType::Invoke {
            self.asked.insert(process, key.clone());
        }
        Ok(Op {
            key: Some(key),
            value,
            ..op.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Params;
    use crate::check::report::Validity;
    use crate::registry::model_named;
    use crate::testing::recording::Recording;

    fn pair(a: impl Into<Value>, b: impl Into<Value>) -> Value {
        Value::List(vec![a.into(), b.into()])
    }

    fn are_keyed(recording: &Recording) -> Option<bool> {
        let model = model_named("cas-register").expect("a model");
        recording.ops.iter().find_map(|op| model.detect_keys(op))
    }

    #[test]
    fn reads_and_cas_reveal_keys_but_writes_do_not() {
        let mut recording = Recording::default();
        recording.call(0, "write", pair(7, 1));
        assert_eq!(are_keyed(&recording), None);
        let mut tuples = recording.clone();
        tuples.invoke(1, "read", pair(7, Value::Nil));
        assert_eq!(are_keyed(&tuples), Some(true));
        let mut tuples = recording.clone();
        tuples.invoke(1, "cas", pair(7, pair(1, 2)));
        assert_eq!(are_keyed(&tuples), Some(true));
        let mut values = recording.clone();
        values.invoke(1, "cas", pair(1, 2));
        assert_eq!(are_keyed(&values), Some(false));
        recording.invoke(1, "read", Value::Nil);
        assert_eq!(are_keyed(&recording), Some(false));
    }

    /// Writes two keys. If the keys were ignored, this history would appear to lose a write.
    fn two_keys() -> Recording {
        let mut recording = Recording::default();
        for key in [7, 8] {
            recording.call(key, "write", pair(key, 1));
        }
        recording.invoke(0, "read", pair(7, Value::Nil));
        recording.ok(0, "read", pair(7, 1));
        recording
    }

    #[test]
    fn keys_are_separated_on_request() {
        for (independent, validity) in [(Some(true), Validity::Valid), (None, Validity::Invalid)] {
            let params = Params {
                independent,
                ..Params::default()
            };
            let report = two_keys().try_check("register", &params);
            assert_eq!(report.expect("a history").validity, validity);
        }
    }

    #[test]
    fn a_value_without_a_key_among_tuples_is_an_error() {
        let mut recording = two_keys();
        recording.invoke(0, "write", 1);
        let params = Params {
            independent: Some(true),
            ..Params::default()
        };
        let error = recording.try_check("register", &params).unwrap_err();
        assert!(error.to_string().contains("has no key"), "{error}");
    }
}
