//! The increments of registers, and what a read after the recovery owes to them.

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::report::Finding;
use crate::check::steps::Key;
use crate::check::words::Moment;
use crate::history::CallId;
use crate::{Op, OpType};

#[derive(Default)]
pub(super) struct Counters {
    /// When each increment was acknowledged.
    increments: FxHashMap<Key, Vec<Moment>>,
    /// The number of increments that each open read must show.
    reads: FxHashMap<usize, usize>,
}

impl Counters {
    pub fn take(&mut self, call: CallId, op: &Op, owed_before: Option<i64>) -> Option<Finding> {
        let increments = self.increments.entry(Key::of_op(op)).or_default();
        match (&*op.f, op.kind) {
            ("inc", OpType::Ok) => increments.push(Moment::of(op)),
            ("read", OpType::Invoke) => {
                let owed = increments.partition_point(|it| it.time < owed_before);
                self.reads.insert(call.number, owed);
            }
            ("read", kind) => {
                let owed = self.reads.remove(&call.number)?;
                let found = op.value.as_int().unwrap_or(0);
                if kind == OpType::Ok && found < owed as i64 {
                    return Some(lost(op, owed, *increments[..owed].last()?, found));
                }
            }
            _ => {}
        }
        None
    }
}

fn lost(read: &Op, value: usize, since: Moment, found: i64) -> Finding {
    let key = Key::of_op(read);
    let summary = format!(
        "acknowledged increments had raised {key} to at least {value} {since}, but a read \
         after the recovery found {found}"
    );
    Finding::new(
        "lost-write",
        summary,
        &[since, Moment::of(read)],
        json!({ "key": key.number() }),
    )
    .with_note(read.index, None, &format!("is below {value}"))
}
