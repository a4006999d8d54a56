//! Says what is wrong with a key. The search alone decides that something is.

use rustc_hash::FxHashSet;
use serde_json::json;

use super::calls::{Action, Call, Calls, End};
use super::key::Key;
use super::model::{Found, KeyOp, Version};
use crate::Value;
use crate::check::report::{Basis, Finding};
use crate::check::words::{self, duration, seconds};
use crate::history::intern::{NIL, ValueId};
use crate::linearizable::search::Furthest;

/// An anomaly with its title.
type Kind = (&'static str, &'static str);

const DELETED_CAME_BACK: Kind = ("resurrected-key", "Deleted key came back");
const EXPIRED_CAME_BACK: Kind = ("resurrected-key", "Expired key came back");
const EARLY: Kind = ("early-expiry", "Key vanished early");
const LATE: Kind = ("late-expiry", "Key outlived its lifetime");
const MISSING: Kind = ("nonlinearizable", "Missing key");
const STALE: Kind = ("nonlinearizable", "Stale read");
const IMPOSSIBLE: Kind = ("nonlinearizable", "Impossible result");
const UNWRITTEN: Kind = ("garbage-read", "Value never written");
const DIRTY: Kind = ("aborted-read", "Dirty read");
const WRONG_SCAN: Kind = ("wrong-scan", "Wrong rows in a scan");

/// The last call of the `story` has the wrong result.
fn finding((anomaly, title): Kind, key: &str, summary: String, story: &[&Call]) -> Finding {
    let mut events = Vec::from_iter(story.iter().map(|it| it.completed.moment));
    events.dedup();
    Finding::new(anomaly, summary, &events, json!({ "key": key }))
        .with_title(title)
        .with_wrong(events.last().map(|it| it.index))
}

/// The scans that have returned a key twice, or one outside their range.
pub(super) fn wrong_scans(calls: &Calls) -> Vec<Finding> {
    let wrong = |call: &Call| {
        let Action::Scan { to, rows } = &call.action else {
            return None;
        };
        let outside = rows.iter().find(|(key, _)| *key < call.key || key >= to);
        let twice = rows.windows(2).find(|it| it[0].0 == it[1].0);
        let outside = outside.map(|it| (&it.0, ", which is outside that range"));
        let (key, how) = outside.or(twice.map(|it| (&it[0].0, " twice")))?;
        let ([from, to, row], process) =
            ([&call.key, to, key].map(|it| Value::str(it)), call.process);
        let summary =
            format!("process {process} scanned from {from} to {to}, and got key {row}{how}");
        let note = format!("has key {row}{how}");
        Some(finding(WRONG_SCAN, key, summary, &[call]).with_note(
            call.completed.moment.index,
            None,
            &note,
        ))
    };
    calls.all.iter().filter_map(wrong).collect()
}

/// Looks for a value that nobody has written. A lost write before it must not hide it.
pub(super) fn unwritten(key: &Key<'_>) -> Option<Finding> {
    let written =
        FxHashSet::from_iter(key.ops.iter().filter_map(|it| Some(it.op.written()?.value)));
    let mut seen = key
        .calls
        .iter()
        .filter_map(|it| Some((*it, it.seen(key.name)?)));
    let (reader, value) = seen.find(|(_, it)| *it != NIL && !written.contains(it))?;
    let claim = key.claim(reader);
    Some(
        match key.calls.iter().find(|it| it.written() == Some(value)) {
            Some(write) => {
                let summary = format!("{claim}, though its `{}` was reported as failed", write.f());
                key.finding(DIRTY, summary, &[write, reader])
            }
            None => {
                let summary = format!("{claim}, but no client wrote that value to that key");
                key.finding(UNWRITTEN, summary, &[reader])
            }
        },
    )
}

pub(super) fn stuck(key: &Key<'_>, furthest: &Furthest<Option<Version>>) -> Finding {
    let wrong = key.callers[furthest.stuck];
    let mut possible = Vec::from_iter(
        furthest
            .states
            .iter()
            .map(|it| it.map_or(NIL, |it| it.value)),
    );
    possible.dedup();
    let case = key.ops[furthest.stuck].op.found().and_then(|found| {
        // The very last call may have taken effect before a slow write.
        let known = key
            .known_before(wrong)
            .filter(|(_, held)| possible.contains(held));
        let (last, held) = known.last()?;
        Some(Case {
            key,
            wrong,
            found,
            last,
            held,
        })
    });
    case.as_ref().and_then(Case::explained).unwrap_or_else(|| {
        let states = words::either(&Vec::from_iter(possible.iter().map(|it| key.text(*it))));
        let summary = format!(
            "{}, but the key could only have had {states} at that point",
            key.claim(wrong)
        );
        let story = Vec::from_iter(case.iter().map(|it| it.last).chain([wrong]));
        key.finding(IMPOSSIBLE, summary, &story)
            .resting_on(Basis::OtherResponses)
    })
}

impl<'a> Key<'a> {
    /// A table may cut this key's row out of a long scan, so a note repeats it.
    fn finding(&self, kind: Kind, summary: String, story: &[&Call]) -> Finding {
        let key = Value::str(self.name);
        let scans = story
            .iter()
            .filter(|it| matches!(it.action, Action::Scan { .. }));
        scans.fold(finding(kind, self.name, summary, story), |finding, scan| {
            let note = match scan.seen(self.name) {
                None | Some(NIL) => format!("lacks key {key}"),
                Some(value) => format!("has {} in key {key}", self.text(value)),
            };
            finding.with_note(scan.completed.moment.index, None, &note)
        })
    }

    fn text(&self, value: ValueId) -> String {
        match self.history.values.value(value).to_string().as_str() {
            "0" => "0 (the empty string)".to_owned(),
            other => words::abbreviated(other),
        }
    }

    /// What a call says about the key, as a clause.
    fn claim(&self, call: &Call) -> String {
        let key = Value::str(self.name);
        if let Action::Cas { old, .. } = call.action
            && call.end == End::Declined
        {
            let (process, old) = (call.process, self.text(old));
            return format!(
                "a cas by process {process} was declined for lack of {old} in key {key}"
            );
        }
        let what = match call.seen(self.name) {
            None if call.end == End::Declined && call.written().is_some() => {
                format!("key {key} present")
            }
            None | Some(NIL) => format!("key {key} absent"),
            Some(value) => format!("{} in key {key}", self.text(value)),
        };
        format!("a {} by process {} found {what}", call.f(), call.process)
    }

    /// The calls that ended before `later` began, each with the value that the key had after it.
    fn known_before(&self, later: &Call) -> impl Iterator<Item = (&'a Call, ValueId)> {
        let ops = self.ops.iter().zip(&self.callers);
        let earlier = ops.filter(|(op, _)| op.finish < later.invoked.position);
        earlier.filter_map(|(op, call)| match op.op {
            KeyOp::Delete | KeyOp::Read(Found::Absent) => Some((*call, NIL)),
            op => Some((*call, op.written().map(|it| it.value).or(op.found_value())?)),
        })
    }
}

/// A call that fits no order.
struct Case<'a> {
    key: &'a Key<'a>,
    wrong: &'a Call,
    found: Found,
    /// The last call before it that shows what the key held.
    last: &'a Call,
    held: ValueId,
}

impl Case<'_> {
    /// `None` unless a few calls that follow each other in real time tell what happened.
    fn explained(&self) -> Option<Finding> {
        let key = self.key;
        let (value, clock_ns) = match self.found {
            Found::Present { value, clock_ns } => (value, clock_ns),
            Found::Absent => return self.vanished(self.write_of(self.held)?),
            Found::Without(_) => return None,
        };
        let last_value = || {
            key.known_before(self.wrong)
                .map(|it| it.1)
                .filter(|it| *it != NIL)
                .last()
        };
        let value = value.or_else(last_value)?;
        let write = self.write_of(value)?;
        let written = key.proof_of(write)?.completed;
        if self.held == value || self.last.invoked.position < written.position {
            let (_, latest_ns) = key.ends_ns(write).filter(|it| it.1 < clock_ns)?;
            let age_ns = self.wrong.invoked.ns.saturating_sub(written.ns);
            let limit = format!("it had to be gone by {}", seconds(latest_ns));
            return self.mistimed(LATE, write, age_ns, &limit);
        }
        if self.held != NIL {
            let what = format!("it already had the newer value {}", key.text(self.held));
            return Some(self.despite(STALE, write, self.last, &what));
        }
        let mut earlier = key.known_before(self.wrong).map(|it| it.0);
        let delete = earlier.find(|it| {
            matches!((&it.action, it.end), (Action::Delete, End::Ok))
                && it.completed.position > write.invoked.position
        });
        let (kind, gone, how) = match delete {
            Some(delete) => (DELETED_CAME_BACK, delete, "had deleted it"),
            None if key.ends_ns(write).is_some() => {
                (EXPIRED_CAME_BACK, self.last, "had found it gone")
            }
            None => (STALE, self.last, "had found it gone"),
        };
        Some(self.despite(
            kind,
            write,
            gone,
            &format!("process {} {how}", gone.process),
        ))
    }

    fn write_of(&self, value: ValueId) -> Option<&Call> {
        let writes = self.key.writes_of(value);
        writes
            .filter(|it| it.invoked.position < self.wrong.completed.position)
            .last()
    }

    fn vanished(&self, write: &Call) -> Option<Finding> {
        let now_ns = self.wrong.completed.ns;
        let Some((earliest_ns, _)) = self.key.ends_ns(write) else {
            let what = format!(
                "it had the value {}, without a lifetime,",
                self.key.text(self.held)
            );
            return Some(self.despite(MISSING, write, self.last, &what));
        };
        let sees_it_later = |it: &&Call| {
            it.invoked.position > self.wrong.completed.position
                && it.seen(self.key.name) == Some(self.held)
        };
        // Then it has not expired.
        if let Some(later) = self.key.calls.iter().copied().find(sees_it_later) {
            let what = format!("it had the value {}", self.key.text(self.held));
            let mut finding = self.despite(MISSING, write, self.last, &what);
            finding.ops.insert(0, later.completed.moment.index);
            return Some(finding);
        }
        let limit = format!("it had to stay until {}", seconds(earliest_ns));
        let age_ns = now_ns.saturating_sub(write.invoked.ns);
        self.mistimed(EARLY, write, age_ns, &limit)
            .filter(|_| now_ns < earliest_ns)
    }

    /// `what` is what the call `earlier` has done or shown.
    fn despite(&self, kind: Kind, write: &Call, earlier: &Call, what: &str) -> Finding {
        let before = words::before(Some(earlier.completed.ns), Some(self.wrong.invoked.ns));
        let summary = format!("{}, though {what} {before}", self.key.claim(self.wrong));
        self.key
            .finding(kind, summary, &[write, earlier, self.wrong])
    }

    fn mistimed(&self, kind: Kind, write: &Call, age_ns: i64, limit: &str) -> Option<Finding> {
        let Action::PutWithTtl { ttl_ns, .. } = write.action else {
            return None;
        };
        let (claim, age, ttl) = (
            self.key.claim(self.wrong),
            duration(age_ns),
            duration(ttl_ns),
        );
        let summary = format!("{claim} {age} after it was written with a lifetime of {ttl}");
        let raised_ns = self.key.lifetimes.raised_ttl_ns;
        let raised = if raised_ns > ttl_ns {
            format!(", its granted lifetimes of up to {}", duration(raised_ns))
        } else {
            String::new()
        };
        let proof = [
            format!("with the store's tolerance{raised} and the run's faults, {limit}"),
            "if the store promises less, say so under `expiry` in its target file".to_owned(),
        ];
        // A write that overlaps the wrong call precedes it only if an earlier read has seen it.
        let precedes = |call: &&Call| call.completed.position < self.wrong.invoked.position;
        let has_seen = |call: &&Call| call.seen(self.key.name) == write.written();
        let mut readers = self.key.calls.iter().copied().filter(has_seen);
        let applied = self.key.proof_of(write).unwrap_or(write);
        let earlier = Some(applied)
            .filter(precedes)
            .or_else(|| readers.find(precedes));
        let story = [write, earlier.unwrap_or(applied), self.wrong];
        let mut finding = self.key.finding(kind, summary, &story).with_proof(&proof);
        finding.add("tolerance", Some(json!(self.key.lifetimes.tolerance)));
        Some(finding)
    }
}
