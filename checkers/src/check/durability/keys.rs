//! The updates of lists and registers, and what a read after a restart owes to them.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use crate::check::report::Finding;
use crate::check::words::Moment;
use crate::history::CallId;
use crate::{Op, OpType, Value};

/// The keys of a scan beyond this many are not compared.
const SCANNED_KEYS_MAX: usize = 1 << 16;

#[derive(Default)]
pub(super) struct Keys {
    /// Each key's updates that have not failed, in the order of their starts.
    updates: FxHashMap<i64, Vec<Update>>,
    open: FxHashMap<usize, Open>,
    /// The keys that a delete may have removed.
    deleted: FxHashSet<i64>,
}

struct Open {
    keys: Vec<i64>,
    owed_before: Option<i64>,
}

struct Update {
    call: usize,
    value: i64,
    is_append: bool,
    began: u64,
    ended: Option<Moment>,
    is_acknowledged: bool,
    is_seen: bool,
}

struct Step<'a> {
    f: &'a str,
    key: i64,
    value: &'a Value,
}

impl Step<'_> {
    fn is_read(&self) -> bool {
        matches!(self.f, "r" | "read")
    }
}

/// A scan reads each key of its range, also those for which it finds no row.
fn scanned(step: &Value) -> Option<impl Iterator<Item = Step<'_>>> {
    let [_, range, rows] = step.as_items()? else {
        return None;
    };
    let [from, to] = range.as_items()? else {
        return None;
    };
    let rows = rows
        .as_items()?
        .iter()
        .filter_map(|row| match row.as_items()? {
            [key, value] => Some((key.as_int()?, value)),
            _ => None,
        });
    let rows = FxHashMap::from_iter(rows);
    let keys = (from.as_int()?..to.as_int()?).take(SCANNED_KEYS_MAX);
    Some(keys.map(move |key| Step {
        f: "r",
        key,
        value: rows.get(&key).copied().unwrap_or(&Value::Nil),
    }))
}

fn steps<'a>(op: &'a Op, value: &'a Value) -> Vec<Step<'a>> {
    let of_transaction = |step: &'a Value| match step.as_items()? {
        [f, key, value] => Some(Step {
            f: f.as_name()?,
            key: key.as_int()?,
            value,
        }),
        _ => None,
    };
    let key = op.key.as_ref().and_then(Value::as_int).unwrap_or(0);
    match (&*op.f, value.as_items()) {
        ("txn", steps) => steps
            .into_iter()
            .flatten()
            .flat_map(|it| scanned(it).into_iter().flatten().chain(of_transaction(it)))
            .collect(),
        ("cas", Some([_, value])) => vec![Step {
            f: "write",
            key,
            value,
        }],
        (f, _) => vec![Step { f, key, value }],
    }
}

impl Keys {
    pub fn take(&mut self, call: CallId, op: &Op, owed_before: Option<i64>) -> Option<Finding> {
        let unpacked = matches!(op.value, Value::Packed(_)).then(|| op.value.clone().unpacked());
        let steps = steps(op, unpacked.as_ref().unwrap_or(&op.value));
        if op.kind == OpType::Invoke {
            let keys = steps
                .iter()
                .filter_map(|it| self.begin(call, op, it))
                .collect();
            self.open.insert(call.number, Open { keys, owed_before });
            return None;
        }
        let open = self.open.remove(&call.number)?;
        open.keys.iter().for_each(|key| self.end(call, op, *key));
        let is_plain_read =
            |it: &&Step| op.kind == OpType::Ok && it.is_read() && !open.keys.contains(&it.key);
        let mut reads = steps.iter().filter(is_plain_read);
        reads.find_map(|it| self.read(op, it, open.owed_before))
    }

    /// Returns the key, if the step is an update.
    fn begin(&mut self, call: CallId, op: &Op, step: &Step) -> Option<i64> {
        if step.f == "delete" {
            self.deleted.insert(step.key);
            return Some(step.key);
        }
        let value = step.value.as_int().filter(|_| !step.is_read())?;
        self.updates.entry(step.key).or_default().push(Update {
            call: call.number,
            value,
            is_append: step.f == "append",
            began: op.index,
            ended: None,
            is_acknowledged: false,
            is_seen: false,
        });
        Some(step.key)
    }

    fn end(&mut self, call: CallId, op: &Op, key: i64) {
        let updates = self.updates.entry(key).or_default();
        let Some(at) = updates
            .iter()
            .rposition(|it| it.call == call.number && it.ended.is_none())
        else {
            return;
        };
        if op.kind == OpType::Fail {
            updates.remove(at);
        } else {
            updates[at].ended = Some(Moment::of(op));
            updates[at].is_acknowledged = op.kind == OpType::Ok;
        }
    }

    fn read(&mut self, op: &Op, step: &Step, owed_before: Option<i64>) -> Option<Finding> {
        let Step { key, value, .. } = step;
        let updates = self.updates.get_mut(key)?;
        if let Some(seen) = updates
            .iter_mut()
            .rfind(|it| value.as_int() == Some(it.value))
        {
            seen.is_seen = true;
        }
        let owed_before = owed_before?;
        if value.is_nil() && self.deleted.contains(key) {
            return None;
        }
        let is_owed = |it: &&Update| {
            it.is_acknowledged
                && it
                    .ended
                    .and_then(|it| it.time)
                    .is_some_and(|it| it < owed_before)
        };
        let lost = updates
            .iter()
            .rev()
            .filter(is_owed)
            .find(|it| it.is_missed_by(value, updates))?;
        let what = format!(
            "the {} of {} to key {key}",
            if lost.is_append { "append" } else { "write" },
            lost.value
        );
        let is_empty = value.is_nil() || value.as_items().is_some_and(<[Value]>::is_empty);
        let found = match value {
            _ if is_empty => "found nothing".to_owned(),
            Value::Int(older) => format!("found the older value {older}"),
            _ => "lacked it".to_owned(),
        };
        let acknowledged = lost.ended?;
        let summary = format!(
            "{what} was acknowledged {acknowledged}, but a read after the recovery {found}"
        );
        let finding = Finding::new(
            "lost-write",
            summary,
            &[acknowledged, Moment::of(op)],
            json!({ "key": key }),
        );
        Some(finding.with_note(op.index, None, &format!("lacks {what}")))
    }
}

impl Update {
    fn precedes(&self, other: &Update) -> bool {
        self.ended.is_some_and(|it| it.index < other.began)
    }

    /// Whether no isolation level and no order of `all` updates explains the read.
    fn is_missed_by(&self, read: &Value, all: &[Update]) -> bool {
        match read.as_items() {
            None if read.is_nil() => true,
            // Weak isolation lets one of two concurrent appends replace the other.
            Some(list) => {
                let is_apart =
                    |it: &Update| it.call == self.call || it.precedes(self) || self.precedes(it);
                list.is_empty()
                    || !list.contains(&Value::Int(self.value)) && all.iter().all(is_apart)
            }
            // A write that nobody has seen may be ordered before an earlier one.
            None => {
                let mut sources = all.iter().filter(|it| read.as_int() == Some(it.value));
                self.is_seen && sources.all(|it| it.is_acknowledged && it.precedes(self))
            }
        }
    }
}
