//! The increments of registers, and what a read after a restart owes to them.
//!
//! Weak isolation lets an increment overwrite concurrent ones. So each is only taken to write more
//! than the least value that its register can have had while it was in progress.

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::report::Finding;
use crate::check::words::Moment;
use crate::history::CallId;
use crate::{Op, OpType, Value};

#[derive(Default)]
pub(super) struct Counters {
    keys: FxHashMap<i64, Counter>,
    /// What each read in progress must show.
    reads: FxHashMap<usize, Floor>,
}

#[derive(Default)]
struct Counter {
    /// One for each acknowledged increment.
    floors: Vec<Floor>,
    /// The increments that may yet take effect.
    pending: FxHashMap<usize, Increment>,
}

struct Increment {
    writes_at_least: i64,
    /// The least value that it, or an increment which has ended since it began, may have written.
    leaves_at_least: i64,
}

/// From this moment on, the register holds at least this value.
#[derive(Clone, Copy)]
struct Floor {
    value: i64,
    since: Moment,
}

impl Counters {
    pub fn take(&mut self, call: CallId, op: &Op, owed_before: Option<i64>) -> Option<Finding> {
        let key = op.key.as_ref().and_then(Value::as_int).unwrap_or(0);
        let Counter { floors, pending } = self.keys.entry(key).or_default();
        match (&*op.f, op.kind) {
            ("inc", OpType::Invoke) => {
                let value = floors.last().map_or(0, |it| it.value) + 1;
                pending.insert(
                    call.number,
                    Increment {
                        writes_at_least: value,
                        leaves_at_least: value,
                    },
                );
            }
            ("inc", OpType::Ok) => {
                let own = pending.remove(&call.number)?;
                let mut value = own.leaves_at_least;
                for other in pending.values_mut() {
                    value = value.min(other.writes_at_least);
                    other.leaves_at_least = other.leaves_at_least.min(own.writes_at_least);
                }
                floors.push(Floor {
                    value,
                    since: Moment::of(op),
                });
            }
            ("inc", OpType::Fail) => drop(pending.remove(&call.number)),
            ("read", OpType::Invoke) => {
                let owed = floors.partition_point(|it| it.since.time < owed_before);
                self.reads.insert(call.number, *floors[..owed].last()?);
            }
            ("read", kind) => {
                let owed = self.reads.remove(&call.number)?;
                let found = op.value.as_int().unwrap_or(0);
                if kind == OpType::Ok && found < owed.value {
                    return Some(lost(op, key, owed, found));
                }
            }
            _ => {}
        }
        None
    }
}

fn lost(read: &Op, key: i64, owed: Floor, found: i64) -> Finding {
    let Floor { value, since } = owed;
    let summary = format!(
        "acknowledged increments had raised key {key} to at least {value} {since}, but a read \
         after the restart found {found}"
    );
    Finding::new(
        "lost-write",
        summary,
        &[since, Moment::of(read)],
        json!({ "key": key }),
    )
    .with_note(read.index, None, &format!("is below {value}"))
}
