//! Turns the calls on one key into the operations of its model.

use rustc_hash::FxHashSet;

use super::calls::{Action, Call, Calls, End};
use super::lifetimes::Lifetimes;
use super::model::{Found, KeyOp, NO_DEADLINE, Version};
use crate::history::intern::{NIL, ValueId};
use crate::history::sorting::sort_by_number;
use crate::linearizable::model::{Interval, NEVER};

pub(super) struct Key<'a> {
    pub name: &'a str,
    /// Also those that have failed.
    pub calls: Vec<&'a Call>,
    /// Sorted by start.
    pub ops: Vec<Interval<KeyOp>>,
    /// The call of each operation. That of an expiry is its write.
    pub callers: Vec<&'a Call>,
    pub history: &'a Calls,
    pub lifetimes: &'a Lifetimes,
}

/// The numbers of the updates that overlap another in time. `calls` are in the order of invocation.
fn overlapping_updates(calls: &[&Call]) -> FxHashSet<usize> {
    let (mut found, mut longest) = (FxHashSet::default(), None::<&Call>);
    let is_update = |call: &&Call| !matches!(call.action, Action::Read(_) | Action::Scan { .. });
    for call in calls.iter().copied().filter(is_update) {
        if let Some(open) = longest.filter(|open| open.completed.position > call.invoked.position) {
            found.extend([open.number, call.number]);
        }
        if longest.is_none_or(|open| open.completed.position < call.completed.position) {
            longest = Some(call);
        }
    }
    found
}

impl<'a> Key<'a> {
    pub fn new(
        name: &'a str,
        calls: Vec<&'a Call>,
        history: &'a Calls,
        lifetimes: &'a Lifetimes,
    ) -> Key<'a> {
        let mut key = Key {
            name,
            calls,
            ops: Vec::new(),
            callers: Vec::new(),
            history,
            lifetimes,
        };
        let mut ops = Vec::new();
        let overlapping = overlapping_updates(&key.calls);
        for &call in &key.calls {
            let Some(op) = key.operation(call, overlapping.contains(&call.number)) else {
                continue;
            };
            let start = call.invoked.position;
            let finish = if call.end == End::Unknown { NEVER } else { call.completed.position };
            ops.push((Interval { op, start, finish }, call));
            if let Some((version, (earliest_ns, _))) = op.written().zip(key.ends_ns(call)) {
                let expiry = Interval {
                    op: KeyOp::Expire(version),
                    start: history.position_at(earliest_ns).max(start + 1),
                    finish: NEVER,
                };
                ops.push((expiry, call));
            }
        }
        sort_by_number(&mut ops, |(op, _)| op.start.into());
        (key.ops, key.callers) = ops.into_iter().unzip();
        key
    }

    /// `None` if the call neither shows nor changes anything. Many stores also decline a `cas` in a
    /// conflict, and not all say so. It shows something only if it has met no other update.
    fn operation(&self, call: &Call, has_met_update: bool) -> Option<KeyOp> {
        let found = |value| match value {
            Some(NIL) => Found::Absent,
            value => Found::Present {
                value,
                clock_ns: self.lifetimes.clock_ns(call),
            },
        };
        let version = |value| {
            let ends = self.ends_ns(call);
            Version {
                value,
                expiring: ends.map(|_| call.number),
                deadline_ns: ends.map_or(NO_DEADLINE, |(_, latest)| latest),
            }
        };
        Some(match call.action {
            Action::PutIfAbsent(_) if call.end == End::Declined => KeyOp::Read(found(None)),
            Action::Delete if call.end == End::Declined => KeyOp::Read(Found::Absent),
            Action::Cas { old, .. } if call.has_failed_comparison && !has_met_update => {
                KeyOp::Read(Found::Without(old))
            }
            _ if !call.may_have_effect() => return None,
            Action::Read(_) | Action::Scan { .. } => {
                KeyOp::Read(found(Some(call.seen(self.name)?)))
            }
            Action::Delete => KeyOp::Delete,
            Action::Write(value) | Action::PutWithTtl { value, .. } => KeyOp::Write(version(value)),
            Action::PutIfAbsent(value) => KeyOp::WriteIf(Found::Absent, version(value)),
            Action::Cas { old, new } => KeyOp::WriteIf(found(Some(old)), version(new)),
        })
    }

    /// The earliest and the latest end of the lifetime that a call gives, if it gives one.
    pub fn ends_ns(&self, write: &Call) -> Option<(i64, i64)> {
        let Action::PutWithTtl { ttl_ns, .. } = write.action else {
            return None;
        };
        let applied_ns = self
            .proof_of(write)
            .map_or(NO_DEADLINE, |it| it.completed.ns);
        Some(
            self.lifetimes
                .ends_ns((write.invoked.ns, applied_ns), ttl_ns),
        )
    }

    /// The call by whose completion a write had taken effect. If its own outcome is unknown, that
    /// is the first to have seen a value which no other write has.
    pub fn proof_of<'b>(&'b self, write: &'b Call) -> Option<&'b Call> {
        if write.end == End::Ok {
            return Some(write);
        }
        let value = write
            .written()
            .filter(|it| self.writes_of(*it).count() == 1)?;
        let readers = self
            .calls
            .iter()
            .copied()
            .filter(|it| it.seen(self.name) == Some(value));
        readers.min_by_key(|it| it.completed.position)
    }

    /// The calls that may have written a value.
    pub fn writes_of(&self, value: ValueId) -> impl Iterator<Item = &'a Call> {
        let calls = self.calls.iter().copied();
        calls.filter(move |it| it.written() == Some(value) && it.may_have_effect())
    }
}
