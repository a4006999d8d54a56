//! Reads the calls of a history, and groups them by key.

use std::collections::BTreeMap;

use super::{COMPARISON_FAILED, NO_SUCH_KEY, PUT_IF_ABSENT, PUT_WITH_TTL};
use crate::check::OpError;
use crate::check::budget::{Exhausted, Meter};
use crate::check::words::Moment;
use crate::history::CallId;
use crate::history::intern::{Interner, NIL, ValueId};
use crate::statistics::availability::is_served;
use crate::{Op, OpType, Value};

/// Each event takes two positions of 32 bits, so that an expiry fits between any two events.
const EVENTS_MAX: usize = (u32::MAX / 2 - 2) as usize;
const NS_PER_S: i64 = 1_000_000_000;

/// A function with its arguments and its result.
pub enum Action {
    Read(ValueId),
    Write(ValueId),
    Delete,
    PutIfAbsent(ValueId),
    Cas {
        old: ValueId,
        new: ValueId,
    },
    PutWithTtl {
        value: ValueId,
        ttl_ns: i64,
    },
    /// From the call's key on. The rows are sorted.
    Scan {
        to: String,
        rows: Vec<(String, ValueId)>,
    },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    Ok,
    Declined,
    Unavailable,
    Unknown,
}

#[derive(Clone, Copy)]
pub struct Event {
    pub moment: Moment,
    pub position: u32,
    /// Never before that of an earlier event.
    pub ns: i64,
}

pub struct Call {
    pub number: usize,
    pub process: i64,
    pub key: String,
    pub action: Action,
    pub end: End,
    /// The store has declined it, and said that the key did not hold the expected value.
    pub has_failed_comparison: bool,
    pub invoked: Event,
    /// The invocation again, if the call has no completion.
    pub completed: Event,
}

impl Call {
    pub fn f(&self) -> &'static str {
        match self.action {
            Action::Read(_) => "read",
            Action::Write(_) => "write",
            Action::Delete => "delete",
            Action::PutIfAbsent(_) => PUT_IF_ABSENT,
            Action::Cas { .. } => "cas",
            Action::PutWithTtl { .. } => PUT_WITH_TTL,
            Action::Scan { .. } => "scan",
        }
    }

    /// The value that it tries to write.
    pub fn written(&self) -> Option<ValueId> {
        match self.action {
            Action::Write(value)
            | Action::PutIfAbsent(value)
            | Action::Cas { new: value, .. }
            | Action::PutWithTtl { value, .. } => Some(value),
            _ => None,
        }
    }

    /// The value that it has found in one of its keys, which is nil if the key was absent.
    pub fn seen(&self, key: &str) -> Option<ValueId> {
        match &self.action {
            _ if self.end != End::Ok => None,
            Action::Read(value) | Action::Cas { old: value, .. } => Some(*value),
            Action::Scan { rows, .. } => {
                let at = rows.binary_search_by(|(own, _)| own.as_str().cmp(key));
                Some(at.map_or(NIL, |at| rows[at].1))
            }
            _ => None,
        }
    }

    pub fn may_have_effect(&self) -> bool {
        matches!(self.end, End::Ok | End::Unknown)
    }
}

#[derive(Default)]
pub struct Calls {
    /// In the order of their invocations.
    pub all: Vec<Call>,
    pub values: Interner,
    /// The longest lifetime that the store has granted in place of a shorter one, or 0.
    pub raised_ttl_ns: i64,
    times_ns: Vec<i64>,
}

impl Calls {
    pub fn take(&mut self, id: CallId, op: &Op) -> Result<(), OpError> {
        if self.times_ns.len() >= EVENTS_MAX {
            let expected = format!("at most {EVENTS_MAX} client events in one check");
            return Err(OpError::new(op, "the history is too long", expected));
        }
        let expected = "a `time` in every event, since keys can expire";
        let time = op
            .time
            .ok_or_else(|| OpError::new(op, "the event has no time", expected))?;
        let event = Event {
            moment: Moment::of(op),
            position: 2 * self.times_ns.len() as u32 + 2,
            ns: time.max(self.last_ns()),
        };
        if op.kind == OpType::Invoke {
            let (key, action) = invoked(op, &mut self.values)?;
            self.all.push(Call {
                number: id.number,
                process: id.process,
                key: key.to_owned(),
                action,
                end: End::Unknown,
                has_failed_comparison: false,
                invoked: event,
                completed: event,
            });
        } else if let Some(call) = self.all.get_mut(id.number) {
            call.end = completed(op, &mut call.action, &mut self.values)?;
            call.has_failed_comparison = call.end == End::Declined && names_comparison(op);
            call.completed = event;
            if let Action::PutWithTtl { ttl_ns, .. } = &mut call.action
                && let Some(granted_ns) = granted_ns(op)
            {
                if granted_ns > *ttl_ns {
                    self.raised_ttl_ns = self.raised_ttl_ns.max(granted_ns);
                } else {
                    *ttl_ns = granted_ns;
                }
            }
        }
        self.times_ns.push(event.ns);
        Ok(())
    }

    pub fn last_ns(&self) -> i64 {
        self.times_ns.last().copied().unwrap_or(i64::MIN)
    }

    /// The position just before the first event at this time or later.
    pub fn position_at(&self, ns: i64) -> u32 {
        2 * self.times_ns.partition_point(|it| *it < ns) as u32 + 1
    }

    pub fn succeeded(&self) -> u64 {
        self.all.iter().filter(|it| it.end == End::Ok).count() as u64
    }

    pub fn has_succeeded(&self, f: &str) -> bool {
        self.all.iter().any(|it| it.end == End::Ok && it.f() == f)
    }

    /// The calls on each key that the history names. A scan counts for each key in its range.
    pub fn by_key(&self, meter: &mut Meter<'_>) -> Result<BTreeMap<&str, Vec<&Call>>, Exhausted> {
        let mut keys = BTreeMap::new();
        for call in &self.all {
            match &call.action {
                Action::Scan { rows, .. } => {
                    keys.extend(rows.iter().map(|it| (&*it.0, Vec::new())))
                }
                _ => drop(keys.insert(&*call.key, Vec::new())),
            }
        }
        let mut bytes = 0;
        for call in &self.all {
            let from = &*call.key;
            let used = match &call.action {
                Action::Scan { to, .. } => keys.range_mut(from..from.max(to)),
                _ => keys.range_mut(from..=from),
            };
            for (_, calls) in used {
                bytes += size_of::<&Call>() as u64;
                meter.step(bytes)?;
                calls.push(call);
            }
        }
        Ok(keys)
    }
}

fn invoked<'a>(op: &'a Op, values: &mut Interner) -> Result<(&'a str, Action), OpError> {
    let wrong = |expected| OpError::wrong_value(op, expected);
    let mut id = |value: &Value| match value {
        Value::Nil => Err(wrong(
            "a value other than nil, which means that a key is absent",
        )),
        value => Ok(values.intern(value)),
    };
    let action = match (&*op.f, op.value.as_items()) {
        ("read", _) => Action::Read(NIL),
        ("delete", _) => Action::Delete,
        ("write", _) => Action::Write(id(&op.value)?),
        (PUT_IF_ABSENT, _) => Action::PutIfAbsent(id(&op.value)?),
        ("cas", Some([old, new])) => Action::Cas {
            old: id(old)?,
            new: id(new)?,
        },
        ("cas", _) => return Err(wrong("a pair [old new]")),
        (PUT_WITH_TTL, Some([value, Value::Int(ttl_s @ 0..)])) => Action::PutWithTtl {
            value: id(value)?,
            ttl_ns: ttl_s.saturating_mul(NS_PER_S),
        },
        (PUT_WITH_TTL, _) => {
            return Err(wrong("a pair of a value and its lifetime in whole seconds"));
        }
        (_, Some([Value::Str(from), Value::Str(to)])) => {
            let (to, rows) = (String::from(&**to), Vec::new());
            return Ok((from, Action::Scan { to, rows }));
        }
        _ => return Err(wrong("a pair of strings [from to]")),
    };
    match &op.key {
        None => Ok(("", action)),
        Some(Value::Str(key)) => Ok((key, action)),
        Some(key) => Err(OpError::new(op, format!("the key is {key}"), "a string")),
    }
}

/// The lifetime in the result `[value requested granted]` of a write that expires.
fn granted_ns(op: &Op) -> Option<i64> {
    match (op.kind, op.value.as_items()?) {
        (OpType::Ok, [_, _, Value::Int(ttl_s @ 0..)]) => Some(ttl_s.saturating_mul(NS_PER_S)),
        _ => None,
    }
}

fn names_comparison(op: &Op) -> bool {
    let reason = op
        .error
        .as_ref()
        .and_then(|error| error.as_items()?.get(1)?.as_name());
    reason.is_some_and(|reason| {
        [COMPARISON_FAILED, NO_SUCH_KEY]
            .iter()
            .any(|start| reason.starts_with(start))
    })
}

fn completed(op: &Op, action: &mut Action, values: &mut Interner) -> Result<End, OpError> {
    match (op.kind, action) {
        (OpType::Info | OpType::Invoke, _) => return Ok(End::Unknown),
        (OpType::Fail, _) if is_served(op) => return Ok(End::Declined),
        (OpType::Fail, _) => return Ok(End::Unavailable),
        (OpType::Ok, Action::Read(value)) => *value = values.intern(&op.value),
        (OpType::Ok, Action::Scan { rows, .. }) => {
            let row = |row: &Value| match row.as_items()? {
                [key, value] => Some((key.as_name()?.to_owned(), values.intern(value))),
                _ => None,
            };
            let read = op
                .value
                .as_items()
                .and_then(|it| it.iter().map(row).collect());
            let expected = "a list of [key value] pairs whose keys are strings";
            *rows = read.ok_or_else(|| OpError::wrong_value(op, expected))?;
            rows.sort_unstable();
        }
        (OpType::Ok, _) => {}
    }
    Ok(End::Ok)
}
