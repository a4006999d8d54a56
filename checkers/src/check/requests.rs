//! Compares the answer of a transaction with its request. Checkers take the steps from the answer,
//! so a step that the answer drops or alters would go unchecked.

use rustc_hash::FxHashMap;

use super::OpError;
use crate::formats::lexicon::Meaning;
use crate::history::value::{MicroF, MicroOp, MicroOps, MicroValue};
use crate::{Op, OpType, Value};

/// Longer transactions are compared only in order, to keep the work linear.
const ANY_ORDER_STEPS_MAX: usize = 1000;

/// The pending transaction of each process.
#[derive(Debug, Default)]
pub(super) struct Requests {
    open: FxHashMap<i64, Request>,
    /// The allocations of finished requests.
    spare: Vec<Vec<MicroOp>>,
}

#[derive(Debug)]
enum Request {
    /// The steps, and whether their functions are keywords.
    Packed(Vec<MicroOp>, bool),
    Other(Value),
}

impl Request {
    fn unpacked(&self) -> Value {
        match self {
            Request::Other(value) => value.clone().unpacked(),
            Request::Packed(steps, keywords) => {
                let mut packed = MicroOps::default();
                packed.keywords = *keywords;
                steps.iter().for_each(|step| packed.push(*step));
                packed.unpacked()
            }
        }
    }

    /// Whether the answer has the same steps in the same order, as nearly every answer does.
    fn is_repeated_in(&self, answer: &Value) -> bool {
        match (self, answer) {
            (Request::Packed(asked, _), Value::Packed(answer)) => {
                let is_same = |(a, b): (&MicroOp, &MicroOp)| {
                    a.f == b.f && a.key == b.key && (a.f == MicroF::Read || a.value == b.value)
                };
                asked.len() == answer.as_slice().len()
                    && asked.iter().zip(answer.as_slice()).all(is_same)
            }
            (Request::Other(Value::List(asked)), Value::List(answer)) => {
                asked.len() == answer.len() && asked.iter().zip(answer).all(|(a, b)| answers(a, b))
            }
            _ => false,
        }
    }
}

impl Requests {
    /// Notes an event of a transaction. If the event only acknowledges it, returns the event with
    /// the requested writes. Fails if the answer lacks a requested step.
    pub fn pass(&mut self, process: i64, op: &Op) -> Result<Option<Op>, OpError> {
        if op.kind == OpType::Invoke {
            let request = self.request(&op.value);
            self.open.insert(process, request);
            return Ok(None);
        }
        let Some(request) = self.open.remove(&process) else {
            return Ok(None);
        };
        let is_plain = op.kind != OpType::Ok || request.is_repeated_in(&op.value);
        let passed = if is_plain { Ok(None) } else { compare(&request.unpacked(), op) };
        if let Request::Packed(steps, _) = request {
            self.spare.push(steps);
        }
        passed
    }

    /// The pending request of the process, if this answer has the same steps, but for other keys.
    pub fn with_other_keys(&self, process: i64, op: &Op) -> Option<Value> {
        let request = self
            .open
            .get(&process)
            .filter(|_| op.kind == OpType::Ok)?
            .unpacked();
        let answer = op.value.clone().unpacked();
        let (asked, told) = (request.as_items()?, answer.as_items()?);
        let part = |step: &'_ Value, at: usize| step.as_items()?.get(at).cloned();
        let is_alike = asked.len() == told.len()
            && asked
                .iter()
                .zip(told)
                .all(|(a, b)| part(a, 0) == part(b, 0));
        let is_missing = |step: &Value| {
            part(step, 1).is_some_and(|key| {
                !key.is_nil()
                    && told
                        .iter()
                        .all(|other| part(other, 1).as_ref() != Some(&key))
            })
        };
        (is_alike && asked.len() <= ANY_ORDER_STEPS_MAX && asked.iter().any(is_missing))
            .then(|| request.clone())
    }

    fn request(&mut self, value: &Value) -> Request {
        let is_list = |step: &MicroOp| matches!(step.value, MicroValue::List(..));
        match value {
            Value::Packed(packed) if !packed.as_slice().iter().any(is_list) => {
                let mut steps = self.spare.pop().unwrap_or_default();
                steps.clear();
                steps.extend_from_slice(packed.as_slice());
                Request::Packed(steps, packed.keywords)
            }
            other => Request::Other(other.clone()),
        }
    }
}

fn is_read(f: &Value) -> bool {
    matches!(f.as_name(), Some("r" | "read"))
}

/// Whether a step of the answer is the requested step. The answer fills in whatever is nil.
fn answers(asked: &Value, answer: &Value) -> bool {
    let (Some([f, key, rest @ ..]), Some([g, other, told @ ..])) =
        (asked.as_items(), answer.as_items())
    else {
        // The checker reports a malformed step.
        return true;
    };
    let fills = |asked: &Value, told: &Value| asked.is_nil() || asked == told;
    f.as_name() == g.as_name()
        && fills(key, other)
        && (is_read(f)
            || rest
                .iter()
                .zip(told)
                .all(|(asked, told)| fills(asked, told)))
}

#[cold]
fn compare(request: &Value, op: &Op) -> Result<Option<Op>, OpError> {
    let asked = request.as_items().unwrap_or_default();
    let reads = |step: &Value| {
        step.as_items()
            .and_then(<[Value]>::first)
            .is_some_and(is_read)
    };
    let is_bare = matches!(op.value, Value::Nil | Value::Bool(true))
        || op.value.as_name().and_then(Meaning::of) == Some(Meaning::Ok);
    if is_bare && !asked.is_empty() {
        if asked.iter().any(reads) {
            let problem = format!("the transaction {request} was answered with {}", op.value);
            return Err(OpError::new(
                op,
                problem,
                "its steps, with the values that it read",
            ));
        }
        return Ok(Some(Op {
            value: request.clone(),
            ..op.clone()
        }));
    }
    let answer = op.value.clone().unpacked();
    let Some(told) = answer.as_items() else {
        return Ok(None);
    };
    let mut rest = told.iter();
    let is_missing = |step: &&Value| match told.len() > ANY_ORDER_STEPS_MAX {
        true => !rest.any(|told| answers(step, told)),
        false => !told.iter().any(|told| answers(step, told)),
    };
    asked.iter().find(is_missing).map_or(Ok(None), |step| {
        let problem = format!("the response {answer} lacks the requested step {step}");
        Err(OpError::new(
            op,
            problem,
            "every step of the request in its response",
        ))
    })
}
