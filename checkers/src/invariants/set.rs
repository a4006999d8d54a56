//! A grow-only set: every added element must appear in all later reads.
//!
//! Based on Jepsen's `set-full` checker. An element is *known* once its `add` is acknowledged or a
//! read returns it. Every read that starts later must contain the element. A known element is
//! *lost* if it disappears permanently, and *stale* if it is missing only temporarily. For a
//! linearizable set, a single [order] of all `add` operations must also explain the reads.
//!
//! Each node's last final read must contain every acknowledged element. An element that it lacks
//! is lost, even if other nodes have it. If stale reads are allowed, a loss is undecided as long as
//! a later read without an answer could have shown the element.

mod elements;
mod explain;
mod losses;
mod order;

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::report::{Finding, Report, Validity};
use crate::check::words::{self, ReportedFailure};
use crate::check::{Checker, OpError, Params, keys};
use crate::consistency::Model;
use crate::history::CallId;
use crate::history::by_int::slot;
use crate::history::events::Timeline;
use crate::history::intern::{Interner, NIL};
use crate::history::sorting::sort_few;
use crate::{Op, OpType, Value};
use elements::{Add, Moment, OneSet, ReadOf, Verdicts};
use explain::Explainer;

pub const FUNCTIONS: &[&str] = &["add", "broadcast", "read"];

/// An add that only has to reach all nodes eventually, so stale reads are allowed.
const BROADCAST: &str = "broadcast";

/// The position assigned to a missing invocation. A call without an invocation may have started at
/// any time.
const BEFORE_ALL: u32 = 0;

/// Checks one set per key. `add` and `broadcast` take an element, and `read` returns all elements.
pub struct Set {
    linearizable: bool,
    /// Whether that was asked for by name, so that it holds for broadcasts too.
    is_claimed: bool,
    keys: Interner,
    replicas: Interner,
    sets: Vec<OneSet>,
    /// Pending calls, by number.
    open: FxHashMap<usize, Call>,
    timeline: Timeline,
    /// The number of client events so far. Event positions start at 1.
    events: u32,
    /// Whether any invocation is missing. If so, the history may omit calls that never completed.
    begins_missing: bool,
    adds_ok: u64,
    reads_ok: u64,
}

#[derive(Debug, Clone, Copy)]
struct Call {
    key: u32,
    begin: Moment,
    /// The element added; `None` for a read.
    element: Option<u32>,
    /// Its node, or its process if the history names no nodes.
    replica: u32,
    is_final: bool,
}

impl Set {
    pub fn new(params: &Params) -> Set {
        Set {
            linearizable: params.linearizable,
            is_claimed: params.consistency.contains(&Model::Linearizable),
            keys: Interner::default(),
            replicas: Interner::default(),
            sets: Vec::new(),
            open: FxHashMap::default(),
            timeline: Timeline::default(),
            events: BEFORE_ALL + 1,
            begins_missing: false,
            adds_ok: 0,
            reads_ok: 0,
        }
    }

    fn begin(&mut self, call: CallId, op: &Op, begin: Moment) {
        let key = self.keys.intern(keys::of(op));
        let set = slot(&mut self.sets, key as usize);
        self.linearizable &= op.f != BROADCAST || self.is_claimed;
        let element = (op.f != "read").then(|| set.attempt(&op.value));
        let is_final = self.timeline.is_final_read(op);
        let replica = if element.is_none() { self.replica(call, op) } else { NIL };
        let begun = Call {
            key,
            begin,
            element,
            replica,
            is_final,
        };
        self.open.insert(call.number, begun);
    }

    fn replica(&mut self, call: CallId, op: &Op) -> u32 {
        let node = op.node.as_deref().map(Value::str);
        self.replicas.intern(&node.unwrap_or(call.process.into()))
    }

    fn end(&mut self, call: CallId, op: &Op, now: Moment) -> Result<(), OpError> {
        let expected = "a set or list of elements";
        let wrong = || OpError::of_value(op, "a read of the set returned", expected);
        let shown = match &op.value {
            Value::Nil => &[],
            _ if op.f != "read" || op.kind != OpType::Ok => &[],
            other => other.as_items().ok_or_else(wrong)?,
        };
        if !self.open.contains_key(&call.number) {
            self.begins_missing = true;
            let position = BEFORE_ALL;
            self.begin(call, op, Moment { position, ..now });
        }
        // Some clients name the node only when a call ends.
        let named = op
            .node
            .as_ref()
            .filter(|_| op.f == "read")
            .map(|_| self.replica(call, op));
        let Some(call) = self.open.remove(&call.number) else {
            return Ok(());
        };
        let set = &mut self.sets[call.key as usize];
        let (reader, is_final) = (named.unwrap_or(call.replica), call.is_final || op.is_final);
        if let Some(element) = call.element.filter(|_| op.kind != OpType::Fail) {
            set.adds.push(Add {
                element,
                begin: call.begin,
                end: (op.kind == OpType::Ok).then_some(now),
            });
        }
        match (call.element, op.kind) {
            (Some(element), OpType::Ok) => {
                let leader = self.timeline.leaders().last();
                let by_leader = leader.is_some_and(|it| op.node.as_deref() == Some(&it.node));
                set.acknowledge(element, now, by_leader);
                self.adds_ok += 1;
            }
            (Some(element), OpType::Fail) => set.refuse(element, ReportedFailure::of(op)),
            (None, OpType::Ok) => {
                let of = ReadOf {
                    begin: call.begin,
                    end: now,
                };
                set.read(of, shown, reader, is_final);
                self.reads_ok += 1;
            }
            (None, _) => set.miss_read(call.begin, reader, is_final),
            (Some(_), _) => {}
        }
        Ok(())
    }

    /// Gives each pending call an unknown outcome.
    fn close(&mut self) {
        for call in std::mem::take(&mut self.open).into_values() {
            let set = &mut self.sets[call.key as usize];
            match call.element {
                Some(element) => set.adds.push(Add {
                    element,
                    begin: call.begin,
                    end: None,
                }),
                None => set.miss_read(call.begin, call.replica, call.is_final),
            }
        }
    }
}

impl Checker for Set {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let now = Moment {
            position: self.events,
            event: words::Moment::of(op),
        };
        match op.kind {
            OpType::Invoke => self.begin(call, op, now),
            _ => self.end(call, op, now)?,
        }
        self.linearizable &= !op.is_final || self.is_claimed;
        self.events = self.events.saturating_add(1);
        Ok(())
    }

    fn takes_ends_alone(&self) -> bool {
        true
    }

    fn event(&mut self, op: &Op) {
        self.timeline.push(op);
    }

    fn finish(mut self: Box<Self>, _budget: &Budget) -> Report {
        self.close();
        let promise = if self.linearizable {
            "a linearizable grow-only set"
        } else {
            "a set that keeps every acknowledged add"
        };
        let mut report = Report::new("set", promise);
        let mut counts = BTreeMap::from(Verdicts::default().counts());
        let mut latencies: Vec<i64> = Vec::new();
        let mut doubt = None;
        for (key, set) in self.sets.iter().enumerate() {
            let verdicts = set.judge(self.begins_missing, !self.linearizable);
            let explainer = Explainer {
                set,
                key: self.keys.value(key as u32),
                verdicts: &verdicts,
                timeline: &self.timeline,
            };
            let found = report.findings.len();
            explainer.explain(&mut report);
            doubt = doubt.or_else(|| explainer.doubt());
            let is_clean = report.findings.len() == found && !self.begins_missing;
            if self.linearizable
                && is_clean
                && let Some(mut found) = order::contradiction(set)
            {
                found.summary.insert_str(0, &explainer.subject());
                found.add("key", Some(words::json(explainer.key)));
                report.findings.push(found);
            }
            for (name, count) in verdicts.counts() {
                *counts.entry(name).or_default() += count;
            }
            latencies.extend(verdicts.stable_latencies);
        }
        let breaks = |finding: &Finding| self.linearizable || finding.anomaly != "stale";
        if report.findings.iter().any(breaks) {
            report.validity = Validity::Invalid;
        }
        let rank = |finding: &Finding| (severity(finding.anomaly), finding.time);
        sort_few(&mut report.findings, rank);
        report.findings.truncate(Report::FINDINGS_MAX);
        report.figure("adds_ok", self.adds_ok);
        report.figure("reads_ok", self.reads_ok);
        for (name, count) in &counts {
            report.figure(name, *count);
        }
        latencies.sort_unstable();
        if let Some(last) = latencies.len().checked_sub(1) {
            let at = |q: f64| latencies[(last as f64 * q).round() as usize];
            let percentiles =
                json!({ "p50": at(0.5), "p95": at(0.95), "p99": at(0.99), "max": at(1.0) });
            report.figure("stable_latency_ns", percentiles);
        }
        if self.reads_ok == 0 {
            report.doubt("no read of the set succeeded, so its contents were never observed");
        } else if let Some(doubt) = doubt {
            report.doubt(doubt);
        } else if counts["stable"] == 0 {
            report.doubt("no successful add was confirmed by a later read");
        }
        report
    }
}

const ANOMALIES: [&str; 4] = ["lost", "unexpected", "duplicated", "stale"];

fn severity(anomaly: &str) -> usize {
    ANOMALIES
        .iter()
        .position(|name| *name == anomaly)
        .unwrap_or(ANOMALIES.len())
}

#[cfg(test)]
mod final_reads;
#[cfg(test)]
mod tests;
