//! Compares the answer of a transaction with its request. Checkers take the steps from the answer,
//! so a step that the answer drops or alters would go unchecked.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::report::{Finding, Report};
use super::{OpError, contradictions};
use crate::formats::lexicon::Meaning;
use crate::history::value::{MicroF, MicroOp, MicroOps, MicroValue};
use crate::{Op, OpType, Value};

/// Longer transactions are compared only in order, to keep the work linear.
const ANY_ORDER_STEPS_MAX: usize = 1000;

/// The function of a step, and whether it may be a read that has found nothing.
type Kind = (String, bool);

/// The pending transaction of each process.
#[derive(Debug, Default)]
pub(super) struct Requests {
    open: FxHashMap<i64, Request>,
    /// The allocations of finished requests.
    spare: Vec<Vec<MicroOp>>,
    /// The kinds of steps in complete answers.
    answered: BTreeSet<Kind>,
    /// The first answer that lacks a step of each kind. `None` is for a step that may be optional.
    lacking: BTreeMap<Option<Kind>, Finding>,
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

    /// Like [`Requests::pass`], but an answer that lacks a step gives an unknown outcome, and is
    /// [judged](Requests::conclude) at the end.
    pub fn pass_any(&mut self, process: i64, op: &Op) -> Result<Option<Op>, OpError> {
        let request = self.open.get(&process).filter(|_| op.kind == OpType::Ok);
        let (request, answer) = (request.map(Request::unpacked), op.value.clone().unpacked());
        let passed = self.pass(process, op);
        let (Some(Value::List(asked)), Some(told)) = (request, answer.as_items()) else {
            return passed;
        };
        let Err(error) = passed else {
            self.answered.extend(
                told.iter()
                    .flat_map(|step| [kind(step, false), kind(step, is_empty(step))]),
            );
            return passed;
        };
        if let Some(step) = first_missing(&asked, told) {
            let is_replaced = asked.len() == told.len();
            let key = |step: &Value| {
                step.as_items()
                    .map(|parts| parts.iter().take(2).cloned().collect::<Vec<_>>())
            };
            // A client may list only the last write or the first read of a key.
            let may_be_merged = !is_replaced
                && kind(step, false).0 != "append"
                && told.iter().any(|other| key(other) == key(step));
            let needed = kind(step, !is_replaced && reads(step));
            self.lacking
                .entry((!may_be_merged).then_some(needed))
                .or_insert_with(|| {
                    let what = format!("but its response {answer} lacks the requested step {step}");
                    contradictions::finding(op, &what)
                });
            return Ok(Some(Op {
                kind: OpType::Info,
                value: Value::List(asked),
                ..op.clone()
            }));
        }
        Err(error)
    }

    pub fn lack_steps(&self) -> bool {
        !self.lacking.is_empty()
    }

    /// An answer that lacks a step is a violation if others have such steps. Otherwise the client
    /// may always leave them out.
    pub fn conclude(self, report: &mut Report) -> Option<Finding> {
        let mut lacking = Vec::from_iter(self.lacking);
        let is_usual = |kind: &Option<Kind>| {
            kind.as_ref()
                .is_some_and(|kind| self.answered.contains(kind))
        };
        lacking.sort_by_key(|(kind, _)| is_usual(kind));
        let (kind, finding) = lacking.pop()?;
        if is_usual(&kind) {
            return Some(finding);
        }
        report.doubt(format!(
            "{}; the client may leave out such steps, so log each step of a request in its response",
            finding.summary
        ));
        None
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

fn reads(step: &Value) -> bool {
    step.as_items()
        .and_then(<[Value]>::first)
        .is_some_and(is_read)
}

fn is_empty(step: &Value) -> bool {
    let found = step.as_items().and_then(|parts| parts.get(2));
    reads(step) && found.is_none_or(|found| found.is_nil() || found.as_items() == Some(&[]))
}

fn kind(step: &Value, is_empty: bool) -> Kind {
    let f = step.as_items().and_then(|parts| parts.first()?.as_name());
    (f.unwrap_or_default().to_owned(), is_empty)
}

fn first_missing<'a>(asked: &'a [Value], told: &[Value]) -> Option<&'a Value> {
    let mut rest = told.iter();
    asked.iter().find(|step| {
        if told.len() > ANY_ORDER_STEPS_MAX {
            !rest.any(|told| answers(step, told))
        } else {
            !told.iter().any(|told| answers(step, told))
        }
    })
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
    first_missing(asked, told).map_or(Ok(None), |step| {
        let problem = format!("the response {answer} lacks the requested step {step}");
        Err(OpError::new(
            op,
            problem,
            "every step of the request in its response",
        ))
    })
}
