//! User-defined models: one function from a state and an operation to the next state.
//!
//! ```
//! use faultbench_checkers::check::{Params, budget::Budget, report::Validity};
//! use faultbench_checkers::formats::{self, ReadOptions};
//! use faultbench_checkers::linearizable::custom::{self, Operation, Specification};
//! use serde_json::{Value, json};
//!
//! /// Hands out the numbers 1, 2, 3 and so on.
//! struct Tickets;
//!
//! impl Specification for Tickets {
//!     fn step(&mut self, state: &Value, op: &Operation) -> Result<Vec<Value>, String> {
//!         let next = json!(state.as_i64().unwrap_or(0) + 1);
//!         let is_legal = op.result.as_ref().is_none_or(|result| *result == next);
//!         Ok(if is_legal { vec![next] } else { vec![] })
//!     }
//! }
//!
//! let history = "{:process 0 :type :invoke :f :draw}\n{:process 0 :type :ok :f :draw :value 2}\n";
//! let mut check = custom::check("ticket machine", Box::new(Tickets), &Params::default());
//! for op in formats::open(Box::new(history.as_bytes()), "", ReadOptions::default()).unwrap() {
//!     check.push(&op.unwrap()).unwrap();
//! }
//! assert_eq!(check.finish(&Budget::unlimited()).validity, Validity::Invalid);
//! ```

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustc_hash::FxHashMap;
use serde::Serialize;
use serde_json::Value as Json;

use super::Linearizable;
use super::model::Model;
use super::vocabulary::Vocabulary;
use crate::Op;
use crate::check::budget::Budget;
use crate::check::report::{Report, Validity};
use crate::check::{Check, Checker, OpError, Params};
use crate::history::{CallId, json};

/// The behavior of one object. Each key of a history is a separate object.
pub trait Specification: Send {
    /// Returns the states that `op` can lead to: usually one, or none if its result is impossible.
    /// The initial state is null. Return values are cached, so they must depend only on the
    /// arguments. An error makes the verdict `unknown`.
    fn step(&mut self, state: &Json, op: &Operation) -> Result<Vec<Json>, String>;
}

/// An operation that succeeded, or may have succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize)]
pub struct Operation {
    /// The function. A function named `read` must not change the state.
    pub f: String,
    /// The arguments.
    pub value: Json,
    /// `None` if the outcome is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<Json>,
    pub process: i64,
}

/// Creates a linearizability check. `object` is the name of the object in messages.
pub fn check(object: &str, specification: Box<dyn Specification>, params: &Params) -> Check {
    let mut cache = Cache {
        specification,
        states: Vec::new(),
        ids: FxHashMap::default(),
        steps: FxHashMap::default(),
        bytes: 0,
        error: None,
    };
    cache.id(vec![Json::Null]);
    let model = Cached(Arc::new(Mutex::new(cache)));
    let checker = CustomChecker {
        object: object.to_owned(),
        inner: Linearizable::new(model.clone(), params),
        model,
    };
    Check::new(&[], params, Box::new(checker))
}

/// A model that rejects nothing is assumed broken if at least this many operations succeeded.
const REFUSAL_NEEDED_FROM_OPS: u64 = 30;
/// How many operations and states to sample when testing whether a model rejects anything.
const REFUSAL_SAMPLE: usize = 64;
/// Estimated memory for each byte of a state's JSON text, and for each cached step.
const BYTES_PER_JSON_BYTE: u64 = 32;
const BYTES_PER_STEP: u64 = 64;

type StateId = usize;

struct Cache {
    specification: Box<dyn Specification>,
    /// Indexed by `StateId`. An entry lists every state that a nondeterministic object may be in.
    states: Vec<Vec<Json>>,
    ids: FxHashMap<String, StateId>,
    steps: FxHashMap<(StateId, Arc<Operation>), Option<StateId>>,
    bytes: u64,
    error: Option<String>,
}

impl Cache {
    fn id(&mut self, mut states: Vec<Json>) -> StateId {
        states.sort_by_cached_key(Json::to_string);
        states.dedup();
        *self
            .ids
            .entry(describe(&states))
            .or_insert_with_key(|text| {
                self.bytes += BYTES_PER_JSON_BYTE * text.len() as u64;
                self.states.push(states);
                self.states.len() - 1
            })
    }

    /// After an error, accepts every operation, so that the search ends quickly.
    fn step(&mut self, state: StateId, op: &Arc<Operation>) -> Option<StateId> {
        if self.error.is_some() {
            return Some(state);
        }
        let key = (state, Arc::clone(op));
        if let Some(next) = self.steps.get(&key) {
            return *next;
        }
        let mut next = Vec::new();
        for before in &self.states[state] {
            match self.specification.step(before, op) {
                // Reads never change the state, even if the model returns, say, 0 in place of null.
                Ok(after) if op.f == "read" => next.extend(after.first().map(|_| before.clone())),
                Ok(after) => next.extend(after),
                Err(error) => {
                    self.error = Some(error);
                    return Some(state);
                }
            }
        }
        let next = (!next.is_empty()).then(|| self.id(next));
        self.bytes += BYTES_PER_STEP;
        self.steps.insert(key, next);
        next
    }

    /// Whether the model rejects any of the sampled operations in any of the sampled states.
    fn can_refuse(&mut self) -> bool {
        let ops = self.steps.keys().take(REFUSAL_SAMPLE);
        let ops: Vec<_> = ops.map(|(_, op)| Arc::clone(op)).collect();
        let mut states = 0..self.states.len().min(REFUSAL_SAMPLE);
        self.steps.values().any(Option::is_none)
            || states.any(|state| ops.iter().any(|op| self.step(state, op).is_none()))
    }
}

fn describe(states: &[Json]) -> String {
    states
        .iter()
        .map(Json::to_string)
        .collect::<Vec<_>>()
        .join(" or ")
}

/// All keys and threads share one specification and its cache.
#[derive(Clone)]
struct Cached(Arc<Mutex<Cache>>);

impl Cached {
    fn lock(&self) -> MutexGuard<'_, Cache> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Model for Cached {
    type State = StateId;
    type Op = Arc<Operation>;

    fn init(&self) -> StateId {
        0
    }

    fn step(&self, state: &StateId, op: &Arc<Operation>) -> Option<StateId> {
        self.lock().step(*state, op)
    }

    fn bytes(&self) -> u64 {
        self.lock().bytes
    }
}

impl Vocabulary for Cached {
    type Op = Arc<Operation>;
    type Model = Cached;
    const OBJECT: &'static str = "model";
    const COMBINES_UPDATES: bool = true;

    fn model(&self) -> Cached {
        self.clone()
    }

    fn invoked(&mut self, op: &Op) -> Result<Arc<Operation>, OpError> {
        Ok(Arc::new(Operation {
            f: op.f.to_string(),
            value: json::of(&op.value),
            result: None,
            process: op.process.client().unwrap_or_default(),
        }))
    }

    fn answered(
        &mut self,
        call: &Arc<Operation>,
        op: &Op,
    ) -> Result<Option<Arc<Operation>>, OpError> {
        let result = Some(json::of(&op.value));
        Ok(Some(Arc::new(Operation {
            result,
            ..(**call).clone()
        })))
    }

    fn unanswered(&self, call: &Arc<Operation>) -> Option<Arc<Operation>> {
        (call.f != "read").then(|| Arc::clone(call))
    }

    fn is_read(&self, op: &Arc<Operation>) -> bool {
        op.f == "read"
    }

    fn describe(&self, op: &Arc<Operation>) -> String {
        let f = &op.f;
        match (&op.value, op.result.as_ref()) {
            (Json::Null, Some(result)) if f == "read" => format!("read of {result}"),
            (Json::Null, None | Some(Json::Null)) => format!("{f} call"),
            (Json::Null, Some(result)) => format!("{f} call with the result {result}"),
            (value, Some(result)) => {
                format!("{f} of {value} with the result {result}")
            }
            (value, _) => format!("{f} of {value}"),
        }
    }

    fn describe_state(&self, state: &StateId) -> String {
        format!("state {}", describe(&self.lock().states[*state]))
    }
}

struct CustomChecker {
    object: String,
    inner: Linearizable<Cached>,
    model: Cached,
}

impl Checker for CustomChecker {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        self.inner.take(call, op)
    }

    fn event(&mut self, op: &Op) {
        self.inner.event(op);
    }

    fn finish(self: Box<Self>, budget: &Budget) -> Report {
        let succeeded = self.inner.calls.succeeded;
        let mut report = Box::new(self.inner).finish(budget);
        let article = if self.object.ends_with('s') { "" } else { "a " };
        report.promise = format!("{article}linearizable {}", self.object);
        let mut cache = self.model.lock();
        if report.validity == Validity::Valid
            && succeeded >= REFUSAL_NEEDED_FROM_OPS
            && !cache.can_refuse()
        {
            report.withdraw(
                "the model accepted every operation in every state that was tried, so no \
                 violation could be detected; make the model compare `result` with the state",
            );
        }
        report.figure("model_steps", cache.steps.len());
        if let Some(error) = cache.error.take() {
            report.findings.clear();
            report.witness.clear();
            report.withdraw(error);
        }
        report
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::registry::model_named;
    use crate::{OpType, Process, Value};

    struct Rule(fn(&Json, &Operation) -> Result<Vec<Json>, String>);

    impl Specification for Rule {
        fn step(&mut self, state: &Json, op: &Operation) -> Result<Vec<Json>, String> {
            self.0(state, op)
        }
    }

    const REGISTER: Rule = Rule(|state, op| {
        Ok(match &*op.f {
            "write" => vec![op.value.clone()],
            _ => op
                .result
                .iter()
                .filter(|read| *read == state)
                .cloned()
                .collect(),
        })
    });

    /// Each event completes its process's pending call, or starts a call if none is pending.
    fn verdict(mut check: Check, events: &[(i64, bool, i64)]) -> Report {
        let mut open = FxHashMap::default();
        for (index, &(process, is_write, number)) in (0..).zip(events) {
            let invoked = open.remove(&process);
            let kind = if invoked.is_some() { OpType::Ok } else { OpType::Invoke };
            let (is_write, number) =
                invoked.unwrap_or_else(|| *open.entry(process).or_insert((is_write, number)));
            let f = if is_write { "write" } else { "read" }.into();
            let value = if is_write || invoked.is_some() { number.into() } else { Value::Nil };
            let process = Process::Client(process);
            check
                .push(&Op {
                    index,
                    kind,
                    process,
                    f,
                    value,
                    ..Op::default()
                })
                .unwrap();
        }
        check.finish(&Budget::unlimited())
    }

    fn custom(rule: Rule, events: &[(i64, bool, i64)]) -> Report {
        verdict(check("thing", Box::new(rule), &Params::default()), events)
    }

    proptest! {
        #[test]
        fn a_custom_register_agrees_with_the_built_in_one(
            events in prop::collection::vec((0..3_i64, prop::bool::weighted(0.7), 0..2_i64), 0..20)
        ) {
            let empty = Params { init: Some(Value::Nil), ..Params::default() };
            let built_in = model_named("register").unwrap().checker(&empty);
            let is_invalid = |report: Report| report.validity == Validity::Invalid;
            let expected = is_invalid(verdict(built_in, &events));
            prop_assert_eq!(is_invalid(custom(REGISTER, &events)), expected);
        }
    }

    #[test]
    fn a_model_that_fails_or_never_refuses_proves_nothing() {
        let events = [(0, true, 1), (0, true, 1), (0, false, 1), (0, false, 1)].repeat(20);
        let valid = custom(REGISTER, &events);
        assert_eq!(valid.validity, Validity::Valid);
        assert!(
            valid.figures["model_steps"].as_u64() <= Some(4),
            "steps are cached"
        );
        let lenient = custom(Rule(|state, _| Ok(vec![state.clone()])), &events);
        assert!(
            lenient
                .unknown
                .unwrap()
                .contains("accepted every operation")
        );
        let broken = custom(Rule(|_, _| Err("crashed".into())), &events);
        assert_eq!(broken.unknown.as_deref(), Some("crashed"));
    }

    #[test]
    fn a_read_narrows_down_the_possible_states() {
        const MAY_LOSE: Rule = Rule(|state, op| {
            let lost = (op.f == "write").then(|| state.clone());
            Ok(REGISTER.0(state, op)?.into_iter().chain(lost).collect())
        });
        let calls = [(0, true, 1), (0, true, 2), (0, false, 1), (0, false, 2)];
        let events = calls.map(|call| [call; 2]).concat();
        assert_eq!(custom(MAY_LOSE, &events[..6]).validity, Validity::Valid);
        assert_eq!(custom(MAY_LOSE, &events).validity, Validity::Invalid);
    }
}
