//! Extracts the phases and fault windows from a history's harness and nemesis events.

use crate::history::events::{FaultWindow, HARNESS, LEADER, Leader, NEMESIS, Phase};
use crate::{Op, OpType, Process, Value};

/// Jepsen's nemesis functions, as `(inject, heal, family)`. `start-F` and `stop-F` also work for
/// any family F. `start` is ambiguous: it heals an active `kill`, and otherwise begins a fault.
const JEPSEN_PAIRS: [(&str, &str, &str); 7] = [
    ("kill", "start", "kill"),
    ("kill", "restart", "kill"),
    ("pause", "resume", "pause"),
    ("partition", "heal", "partition"),
    ("bump-clock", "reset-clock", "clock"),
    ("strobe-clock", "reset-clock", "clock"),
    ("start", "stop", "fault"),
];

/// The phases and faults seen so far. Events without a time are counted but otherwise ignored.
#[derive(Debug, Clone, Default)]
pub struct Timeline {
    phases: Vec<(Phase, i64)>,
    leaders: Vec<Leader>,
    windows: Vec<FaultWindow>,
    /// Indices into `windows` of the active faults.
    active: Vec<usize>,
    /// Indices into `windows` of the healed faults, in order of healing.
    lifted: Vec<usize>,
    /// When a fault last began or ended.
    changed: Option<i64>,
    skipped: u64,
    untimed: u64,
    /// The pending invocation of a Jepsen nemesis.
    jepsen_open: Option<String>,
}

impl Timeline {
    /// Adds the next event. Events from clients and unknown processes are ignored.
    pub fn push(&mut self, op: &Op) {
        let Process::Named(name) = &op.process else {
            return;
        };
        let is_harness = name == HARNESS && (op.f == "phase" || op.f == LEADER);
        if !is_harness && name != NEMESIS {
            return;
        }
        let Some(time) = op.time else {
            self.untimed += 1;
            return;
        };
        if is_harness && op.f == LEADER {
            self.leads(op, time);
        } else if is_harness {
            let phase = op
                .value
                .get("phase")
                .and_then(Value::as_name)
                .and_then(Phase::from_name);
            self.phases.extend(phase.map(|phase| (phase, time)));
        } else if let Some(event) = op.value.get("event").and_then(Value::as_name) {
            self.own_event(op, event, time);
        } else {
            self.jepsen_event(op, time);
        }
    }

    /// The phases and their start times, in order.
    pub fn phases(&self) -> &[(Phase, i64)] {
        &self.phases
    }

    /// Whether `op`, the latest event, belongs to the reads that end a run.
    pub fn is_final_read(&self, op: &Op) -> bool {
        op.is_final || matches!(self.phases.last(), Some((Phase::FinalReads, _)))
    }

    /// The nodes that claimed to be leader, in order.
    pub fn leaders(&self) -> &[Leader] {
        &self.leaders
    }

    /// All injected faults, by start time.
    pub fn windows(&self) -> &[FaultWindow] {
        &self.windows
    }

    /// Indices into [`Timeline::windows`] of the active faults.
    pub fn active(&self) -> &[usize] {
        &self.active
    }

    /// Indices into [`Timeline::windows`] of the healed faults, in order of healing.
    pub fn lifted(&self) -> &[usize] {
        &self.lifted
    }

    /// Calls `show` for each fault that overlaps `begin..end`, passing the fault's index and the
    /// overlap in nanoseconds. `end` must be the current time.
    pub fn during(&self, begin: i64, end: i64, mut show: impl FnMut(usize, u64)) {
        if self.changed.is_none_or(|changed| changed <= begin) {
            // The common case: no fault started or ended during the operation.
            for fault in &self.active {
                show(*fault, end.abs_diff(begin));
            }
            return;
        }
        for (at, window) in self.windows.iter().enumerate() {
            let from = begin.max(window.begin);
            let to = window.end.map_or(end, |over| over.min(end));
            if from < to {
                show(at, to.abs_diff(from));
            }
        }
    }

    /// The number of planned faults that could not be injected.
    pub fn skipped(&self) -> u64 {
        self.skipped
    }

    pub fn untimed(&self) -> u64 {
        self.untimed
    }

    fn leads(&mut self, op: &Op, time: i64) {
        let node = op.value.get("node").and_then(Value::as_name);
        let node = node.filter(|_| op.value.get("leads") == Some(&Value::Bool(true)));
        let last = self.leaders.last().map(|leader| leader.node.as_str());
        if let Some(node) = node.filter(|node| Some(*node) != last) {
            self.leaders.push(Leader {
                node: node.to_owned(),
                since: time,
            });
        }
    }

    fn own_event(&mut self, op: &Op, event: &str, time: i64) {
        let fault = op.value.get("fault").and_then(Value::as_int);
        let fault = fault.and_then(|fault| u64::try_from(fault).ok());
        match event {
            "begin" => {
                let what = op.value.get("what").map_or_else(String::new, text);
                self.begin(fault, &op.f, what, time);
            }
            "end" => {
                let windows = &self.windows;
                let is_ended = |at: &usize| match fault {
                    Some(fault) => windows[*at].fault == fault,
                    None => windows[*at].family == op.f,
                };
                let ended: Vec<usize> = self.active.iter().copied().filter(is_ended).collect();
                self.end(&ended, time);
            }
            "skipped" => self.skipped += 1,
            _ => {}
        }
    }

    fn jepsen_event(&mut self, op: &Op, time: i64) {
        let completes = self.jepsen_open.as_deref() == Some(&op.f) && op.kind != OpType::Invoke;
        if !completes {
            self.jepsen_open = Some(op.f.to_string());
            return;
        }
        self.jepsen_open = None;
        let windows = &self.windows;
        let is_ended = |at: &usize| ends(&op.f, &windows[*at].family);
        let ended: Vec<usize> = self.active.iter().copied().filter(is_ended).collect();
        if !ended.is_empty() {
            self.end(&ended, time);
        } else if let Some(family) = begun_by(&op.f) {
            let is_there = self
                .active
                .iter()
                .any(|at| self.windows[*at].family == family);
            if !is_there {
                self.begin(None, family, text(&op.value), time);
            }
        }
    }

    fn begin(&mut self, fault: Option<u64>, family: &str, what: String, time: i64) {
        self.changed = Some(time);
        self.active.push(self.windows.len());
        self.windows.push(FaultWindow {
            fault: fault.unwrap_or(self.windows.len() as u64 + 1),
            family: family.to_owned(),
            what,
            begin: time,
            end: None,
        });
    }

    fn end(&mut self, ended: &[usize], time: i64) {
        self.changed = Some(time);
        for at in ended {
            self.windows[*at].end = Some(time);
        }
        self.active.retain(|at| !ended.contains(at));
        self.lifted.extend(ended);
    }
}

fn ends(function: &str, family: &str) -> bool {
    function.strip_prefix("stop-") == Some(family)
        || JEPSEN_PAIRS
            .iter()
            .any(|(_, end, of)| *end == function && *of == family)
}

fn begun_by(function: &str) -> Option<&str> {
    function.strip_prefix("start-").or_else(|| {
        JEPSEN_PAIRS
            .iter()
            .find(|(begin, _, _)| *begin == function)
            .map(|(_, _, family)| *family)
    })
}

fn text(value: &Value) -> String {
    match value {
        Value::Nil => String::new(),
        other => other
            .as_name()
            .map_or_else(|| other.to_string(), str::to_owned),
    }
}

#[cfg(test)]
mod tests;
