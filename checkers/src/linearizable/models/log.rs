//! Append-only logs: `append v`, `get [offset v]`, and `read`, which returns the whole log.
//!
//! An append may return `[v offset]`, where offsets start at 0.

mod whole;

use crate::check::OpError;
use crate::check::budget::{Exhausted, Meter};
use crate::history::intern::{Interner, ValueId};
use crate::linearizable::model::{Interval, Model};
use crate::linearizable::models::{heap_of, names};
use crate::linearizable::vocabulary::{Direct, Vocabulary};
use crate::{Op, Value};

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LogOp {
    /// The value, and its offset if the append returned one.
    Append(ValueId, Option<u32>),
    /// An offset and the value found there. The value is nil if the offset is past the log's end.
    Get(u32, ValueId),
    Read(Box<[ValueId]>),
}

#[derive(Debug, Clone, Copy, Default)]
pub struct LogModel;

impl Model for LogModel {
    type State = Vec<ValueId>;
    type Op = LogOp;
    const HEAP: Option<fn(&Vec<ValueId>) -> usize> = Some(heap_of);

    fn init(&self) -> Vec<ValueId> {
        Vec::new()
    }

    fn step(&self, state: &Vec<ValueId>, op: &LogOp) -> Option<Vec<ValueId>> {
        let fits = match op {
            LogOp::Append(value, place) => {
                let fits = place.is_none_or(|place| place as usize == state.len());
                return fits.then(|| [&state[..], &[*value]].concat());
            }
            LogOp::Get(place, value) => {
                state.get(*place as usize).copied().unwrap_or_default() == *value
            }
            LogOp::Read(values) => **values == **state,
        };
        fits.then(|| state.clone())
    }

    fn reads_only(&self, op: &LogOp) -> bool {
        !matches!(op, LogOp::Append(..))
    }
}

#[derive(Default)]
pub(crate) struct Logs {
    values: Interner,
}

fn place(value: &Value) -> Option<u32> {
    value.as_int().and_then(|n| u32::try_from(n).ok())
}

impl Vocabulary for Logs {
    type Op = LogOp;
    type Model = LogModel;
    const OBJECT: &'static str = "log";

    fn model(&self) -> LogModel {
        LogModel
    }

    fn invoked(&mut self, op: &Op) -> Result<LogOp, OpError> {
        match op.f.as_ref() {
            "append" => Ok(LogOp::Append(self.values.intern(&op.value), None)),
            "read" => Ok(LogOp::Read(Box::default())),
            _ => {
                let offset = op.value.as_items().and_then(<[Value]>::first);
                let wrong =
                    || OpError::of_value(op, "the offset of a get is", "a non-negative integer");
                let place = place(offset.unwrap_or(&op.value)).ok_or_else(wrong)?;
                Ok(LogOp::Get(place, 0))
            }
        }
    }

    fn answered(&mut self, call: &LogOp, op: &Op) -> Result<Option<LogOp>, OpError> {
        match (call, op.value.as_items()) {
            (LogOp::Append(value, _), Some([echoed, offset]))
                if echoed == self.values.value(*value) =>
            {
                Ok(Some(LogOp::Append(*value, place(offset))))
            }
            (LogOp::Append(value, _), _) => Ok(Some(LogOp::Append(*value, None))),
            (LogOp::Get(place, _), Some([_, value])) => {
                Ok(Some(LogOp::Get(*place, self.values.intern(value))))
            }
            (LogOp::Read(_), Some(items)) => {
                let values = items.iter().map(|item| self.values.intern(item));
                Ok(Some(LogOp::Read(values.collect())))
            }
            (LogOp::Read(_), None) if op.value.is_nil() => Ok(Some(LogOp::Read(Box::default()))),
            _ => {
                let problem = format!("a `{}` returned {}", op.f, op.value);
                let expected = "[offset value] or a list of all entries";
                Err(OpError::new(op, problem, expected))
            }
        }
    }

    fn unanswered(&self, call: &LogOp) -> Option<LogOp> {
        matches!(call, LogOp::Append(..)).then(|| call.clone())
    }

    fn describe(&self, op: &LogOp) -> String {
        let value = |id| self.values.value(id);
        match op {
            LogOp::Append(id, Some(place)) => format!("append of {} at offset {place}", value(*id)),
            LogOp::Append(id, None) => format!("append of {}", value(*id)),
            LogOp::Get(place, id) => format!("get of {} at offset {place}", value(*id)),
            LogOp::Read(ids) => format!("read of [{}]", names(&self.values, ids)),
        }
    }

    fn describe_state(&self, state: &Vec<ValueId>) -> String {
        format!("[{}]", names(&self.values, state))
    }
    fn decide(
        &self,
        ops: &[Interval<LogOp>],
        order: bool,
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        whole::decide(ops, order, meter)
    }
}
