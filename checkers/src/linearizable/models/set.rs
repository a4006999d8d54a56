//! Sets: `add e`, `remove e`, `contains [e true]` and `read`, which returns all elements. An
//! `add` or `remove` may answer whether it changed the set.
//!
//! This model requires one order of all operations, whereas [`crate::invariants::set`] looks for
//! lost and stale elements. If the history has no `read`, each element is searched separately as a
//! two-state object. If the history has no `remove`, the reads reveal the order of the adds.

mod elements;
mod whole;

use crate::check::OpError;
use crate::check::budget::{Exhausted, Meter};
use crate::history::intern::{Interner, ValueId};
use crate::linearizable::model::{Interval, Model};
use crate::linearizable::models::gaps::unexplained;
use crate::linearizable::models::{heap_of, names};
use crate::linearizable::vocabulary::{Direct, Vocabulary};
use crate::{Op, Value};

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum SetOp {
    Add(ValueId),
    Remove(ValueId),
    /// An add (true) or a remove (false) that answered that it changed the set.
    Changed(ValueId, bool),
    /// The element, and whether it was present.
    Contains(ValueId, bool),
    /// The returned elements, sorted.
    Read(Box<[ValueId]>),
}

/// The model of a set. Its state is the sorted list of elements.
#[derive(Debug, Clone, Copy, Default)]
pub struct SetModel;

impl Model for SetModel {
    type State = Vec<ValueId>;
    type Op = SetOp;
    const HEAP: Option<fn(&Vec<ValueId>) -> usize> = Some(heap_of);

    fn init(&self) -> Vec<ValueId> {
        Vec::new()
    }

    fn step(&self, state: &Vec<ValueId>, op: &SetOp) -> Option<Vec<ValueId>> {
        let mut after = state.clone();
        match op {
            SetOp::Add(element) => {
                if let Err(at) = state.binary_search(element) {
                    after.insert(at, *element);
                }
            }
            SetOp::Remove(element) => {
                if let Ok(at) = state.binary_search(element) {
                    after.remove(at);
                }
            }
            SetOp::Changed(element, is_added) => match (state.binary_search(element), is_added) {
                (Err(at), true) => after.insert(at, *element),
                (Ok(at), false) => drop(after.remove(at)),
                _ => return None,
            },
            SetOp::Contains(element, there) => {
                return (state.binary_search(element).is_ok() == *there).then_some(after);
            }
            SetOp::Read(elements) => return (**elements == **state).then_some(after),
        }
        Some(after)
    }

    fn reads_only(&self, op: &SetOp) -> bool {
        matches!(op, SetOp::Contains(..) | SetOp::Read(_))
    }
}

#[derive(Default)]
pub(crate) struct Sets {
    values: Interner,
}

/// The step limit per operation when checking one element. If the limit is reached, the whole set
/// is searched instead.
const STEPS_PER_OP: u64 = 64;

impl Sets {
    /// Whether an update changed the set, if it answered `true`, `false` or `[element true]`.
    fn has_changed(&self, element: ValueId, answer: &Value) -> Option<bool> {
        let element = self.values.value(element);
        match (answer, answer.as_items()) {
            _ if answer == element => None,
            (Value::Bool(is_so), _) => Some(*is_so),
            (_, Some([echo, Value::Bool(is_so)])) if echo == element => Some(*is_so),
            _ => None,
        }
    }
}

/// Whether the argument of a `contains` names this element, or leaves the choice to the client.
fn may_ask_for(argument: &Value, element: &Value) -> bool {
    let fits = |it: &Value| it.is_nil() || it == element;
    fits(argument) || argument.as_items().and_then(<[_]>::first).is_some_and(fits)
}

impl Vocabulary for Sets {
    type Op = SetOp;
    type Model = SetModel;
    const OBJECT: &'static str = "set";

    fn model(&self) -> SetModel {
        SetModel
    }

    fn invoked(&mut self, op: &Op) -> Result<SetOp, OpError> {
        Ok(match op.f.as_ref() {
            "add" => SetOp::Add(self.values.intern(&op.value)),
            "remove" => SetOp::Remove(self.values.intern(&op.value)),
            "contains" => SetOp::Contains(self.values.intern(&op.value), false),
            _ => SetOp::Read(Box::default()),
        })
    }

    fn answered(&mut self, call: &SetOp, op: &Op) -> Result<Option<SetOp>, OpError> {
        let bad = |expected| {
            let problem = format!("a `{}` returned {}", op.f, op.value);
            Err(OpError::new(op, problem, expected))
        };
        match (call, op.value.as_items()) {
            // Take the element from the result. In the invocation, a list could be either the
            // element itself or an `[element result]` pair.
            (SetOp::Contains(asked, _), Some([element, Value::Bool(there)])) => {
                if !may_ask_for(self.values.value(*asked), element) {
                    return bad("a response about the element of its invocation");
                }
                Ok(Some(SetOp::Contains(self.values.intern(element), *there)))
            }
            (SetOp::Contains(element, _), None) if matches!(op.value, Value::Bool(_)) => {
                let there = op.value == Value::Bool(true);
                Ok(Some(SetOp::Contains(*element, there)))
            }
            (SetOp::Contains(..), _) if op.value.is_nil() => {
                bad("true or false; if another field has the result, pass --map result=FIELD")
            }
            (SetOp::Contains(..), _) => bad("a pair [element true] or [element false]"),
            (SetOp::Read(_), Some(items)) => {
                let mut elements: Vec<ValueId> =
                    items.iter().map(|item| self.values.intern(item)).collect();
                elements.sort_unstable();
                Ok(Some(SetOp::Read(elements.into())))
            }
            (SetOp::Read(_), None) if op.value.is_nil() => Ok(Some(SetOp::Read(Box::default()))),
            (SetOp::Read(_), None) => bad("a set or list of elements"),
            (SetOp::Add(element) | SetOp::Remove(element), _) => {
                let is_add = matches!(call, SetOp::Add(_));
                Ok(Some(match self.has_changed(*element, &op.value) {
                    Some(true) => SetOp::Changed(*element, is_add),
                    Some(false) => SetOp::Contains(*element, is_add),
                    None => call.clone(),
                }))
            }
            (other, _) => Ok(Some(other.clone())),
        }
    }

    fn unanswered(&self, call: &SetOp) -> Option<SetOp> {
        matches!(call, SetOp::Add(_) | SetOp::Remove(_)).then(|| call.clone())
    }

    fn describe(&self, op: &SetOp) -> String {
        let value = |id| self.values.value(id);
        match op {
            SetOp::Add(id) => format!("add of {}", value(*id)),
            SetOp::Remove(id) => format!("remove of {}", value(*id)),
            SetOp::Changed(id, true) => format!("add of the absent element {}", value(*id)),
            SetOp::Changed(id, false) => format!("remove that found {}", value(*id)),
            SetOp::Contains(id, true) => format!("lookup that found {}", value(*id)),
            SetOp::Contains(id, false) => format!("lookup that did not find {}", value(*id)),
            SetOp::Read(ids) => format!("read of {{{}}}", names(&self.values, ids)),
        }
    }

    fn describe_state(&self, state: &Vec<ValueId>) -> String {
        format!("{{{}}}", names(&self.values, state))
    }

    fn decide(
        &self,
        ops: &[Interval<SetOp>],
        order: bool,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        meter.step(BYTES_PER_OP * ops.len() as u64)?;
        let Some(by_element) = by_element(ops) else {
            return whole::decide(ops, order, meter);
        };
        let mut wrong = None;
        let mut part = Vec::new();
        for of_one in by_element.chunk_by(|a, b| a.0 == b.0) {
            meter.step(BYTES_PER_OP * ops.len() as u64)?;
            part.clear();
            part.extend(of_one.iter().map(|(_, i)| ops[*i as usize].clone()));
            if elements::in_order_of_ends(&part) {
                continue;
            }
            let steps = STEPS_PER_OP * (part.len() as u64 + 1);
            match elements::search(&part, &mut meter.fresh(steps)) {
                Ok(None) => {}
                Ok(Some(stuck)) => {
                    wrong = Some(of_one[stuck].1);
                    break;
                }
                Err(Exhausted::Steps(_)) => return Ok(None),
                Err(exhausted) => return Err(exhausted),
            }
        }
        let reason = "no order of the operations on this element produces that result";
        Ok(Some(Direct {
            method: "elements",
            outcome: wrong.map_or(Ok(None), |about| Err(unexplained(about, &[], reason))),
        }))
    }
}

/// Memory that [`by_element`] needs per operation.
const BYTES_PER_OP: u64 = size_of::<(ValueId, u32)>() as u64;

/// Groups the operations by element, in start order. Returns `None` if there is a whole-set read.
fn by_element(ops: &[Interval<SetOp>]) -> Option<Vec<(ValueId, u32)>> {
    let mut all = Vec::with_capacity(ops.len());
    for (i, op) in (0u32..).zip(ops) {
        match op.op {
            SetOp::Add(id) | SetOp::Remove(id) => all.push((id, i)),
            SetOp::Changed(id, _) | SetOp::Contains(id, _) => all.push((id, i)),
            SetOp::Read(_) => return None,
        }
    }
    all.sort_unstable();
    Some(all)
}
