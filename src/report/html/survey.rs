//! Records the start time, latency and outcome of every call, using four machine words per call.

use std::io::BufRead;

use faultbench_checkers::formats::{self, ReadError, ReadOptions};
use faultbench_checkers::history::events::Timeline;
use faultbench_checkers::history::{Paired, Pairing};
use faultbench_checkers::statistics::availability::is_served;
use faultbench_checkers::{Op, OpType};

use super::harness_events::HarnessEvents;

/// Any functions beyond this limit are counted as one group.
pub const FUNCTIONS_MAX: usize = 8;

/// The page shows the calls around each fault's start and end, for at most this many faults.
const FAULTS_MAX: usize = 100;
/// The history is split into this many chunks, and each chunk's slowest call is shown.
const SLOWEST: usize = 50;

/// A call's outcome, for measuring availability.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Ok,
    /// Correctly rejected by the data model, e.g. for insufficient funds.
    Declined,
    Failed,
    Unknown,
    /// Never completed.
    Open,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seen {
    /// Nanoseconds since the start of the run.
    pub begin: i64,
    /// Index of the invocation.
    pub invoke: u64,
    /// The latency in nanoseconds, or 0 if the call never completed.
    pub took: u64,
    /// Completion index minus invocation index; 0 on overflow or if the call never completed.
    pub complete: u32,
    /// Index into [`Survey::functions`], or one past the end for any other function.
    pub function: u8,
    pub kind: Kind,
}

impl Seen {
    /// The completion time, or the invocation time if the call never completed.
    pub fn end(&self) -> i64 {
        self.begin.saturating_add_unsigned(self.took)
    }

    /// The index of the completion, or of the invocation if the call never completed.
    pub fn completed(&self) -> u64 {
        self.invoke + u64::from(self.complete)
    }
}

/// All calls and events of a history.
#[derive(Debug, Clone)]
pub struct Survey {
    /// Indexed by call number.
    pub calls: Vec<Seen>,
    /// The times of the first and last client events.
    pub begin: i64,
    pub end: i64,
    /// The first [`FUNCTIONS_MAX`] distinct functions.
    pub functions: Vec<String>,
    pub timeline: Timeline,
    pub sightings: HarnessEvents,
    /// Whether any client operation lacks a timestamp.
    pub lacks_times: bool,
}

impl Default for Survey {
    fn default() -> Survey {
        Survey {
            calls: Vec::new(),
            begin: i64::MAX,
            end: i64::MIN,
            functions: Vec::new(),
            timeline: Timeline::default(),
            sightings: HarnessEvents::default(),
            lacks_times: false,
        }
    }
}

impl Survey {
    /// Whether the timestamps are unusable, because some are missing or all are equal.
    pub fn is_untimed(&self) -> bool {
        self.lacks_times || (self.calls.len() > 1 && self.begin == self.end)
    }

    pub fn push(&mut self, op: &Op, paired: Paired) {
        let Some(call) = paired.call() else {
            self.timeline.push(op);
            self.sightings.push(op);
            return;
        };
        self.lacks_times |= op.time.is_none();
        let time = op.time.unwrap_or(0);
        if !matches!(paired, Paired::Completed(_)) {
            let function = self.function(&op.f);
            self.calls.push(Seen {
                begin: time,
                invoke: op.index,
                took: 0,
                complete: 0,
                function,
                kind: Kind::Open,
            });
            self.begin = self.begin.min(time);
        }
        self.end = self.end.max(time);
        if !matches!(paired, Paired::Invoked(_))
            && let Some(seen) = self.calls.get_mut(call.number)
        {
            seen.took = time.max(seen.begin).abs_diff(seen.begin);
            seen.complete = u32::try_from(op.index.saturating_sub(seen.invoke)).unwrap_or(0);
            seen.kind = match op.kind {
                OpType::Ok => Kind::Ok,
                OpType::Fail if is_served(op) => Kind::Declined,
                OpType::Fail => Kind::Failed,
                OpType::Info | OpType::Invoke => Kind::Unknown,
            };
        }
    }

    /// Reads a history without checking it, and skips events that cannot be paired. To continue an
    /// earlier read, pass the same `pairing` again.
    pub fn read(
        &mut self,
        input: Box<dyn BufRead>,
        source: &str,
        options: ReadOptions,
        pairing: &mut Pairing,
    ) -> Result<(), ReadError> {
        self.read_and(input, source, options, pairing, &mut |_, _| {})
    }

    /// Like [`Survey::read`], and passes each event to `also`.
    pub(super) fn read_and(
        &mut self,
        input: Box<dyn BufRead>,
        source: &str,
        options: ReadOptions,
        pairing: &mut Pairing,
        also: &mut dyn FnMut(&Op, Paired),
    ) -> Result<(), ReadError> {
        let mut reader = formats::open(input, source, options)?;
        let mut op = Op::default();
        while reader.next_into(&mut op)? {
            if let Ok(paired) = pairing.place(&op) {
                pairing.take(&op, paired);
                self.push(&op, paired);
                also(&op, paired);
            }
        }
        Ok(())
    }

    fn function(&mut self, f: &str) -> u8 {
        let known = self.functions.iter().position(|known| known == f);
        let at = known.unwrap_or_else(|| {
            if self.functions.len() < FUNCTIONS_MAX {
                self.functions.push(f.to_owned());
                return self.functions.len() - 1;
            }
            FUNCTIONS_MAX
        });
        at as u8
    }

    /// Maps sorted event indices to call numbers.
    pub fn calls_of(&self, indices: &[u64]) -> Vec<u32> {
        if indices.is_empty() {
            return Vec::new();
        }
        let is_named = |index| indices.binary_search(&index).is_ok();
        let calls = (0..).zip(&self.calls);
        let named = calls.filter(|(_, seen)| is_named(seen.invoke) || is_named(seen.completed()));
        named.map(|(number, _)| number).collect()
    }

    /// Selects notable calls: the first call, one call where each fault starts and one where it
    /// ends, and the slowest call in each chunk of the history.
    pub fn telling(&self) -> Vec<u32> {
        let at = |time: i64| self.calls.partition_point(|seen| seen.begin < time) as u32;
        let windows = self.timeline.windows().iter().take(FAULTS_MAX);
        let faults = windows.flat_map(|window| [Some(window.begin), window.end]);
        let mut rows: Vec<u32> = faults.flatten().map(at).collect();
        let last = self.calls.len().saturating_sub(1) as u32;
        rows.iter_mut().for_each(|row| *row = (*row).min(last));
        let stretch = self.calls.len() / SLOWEST + 1;
        for (n, calls) in self.calls.chunks(stretch).enumerate() {
            let slowest = (0..).zip(calls).max_by_key(|(_, seen)| seen.took);
            rows.extend(slowest.map(|(row, _): (usize, _)| (n * stretch + row) as u32));
        }
        rows.extend((!self.calls.is_empty()).then_some(0));
        rows
    }

    /// Finds the call whose invocation has this index. The history's indices must be increasing.
    pub fn invoked_at(&self, index: u64) -> Option<usize> {
        let found = self.calls.binary_search_by_key(&index, |seen| seen.invoke);
        found.ok()
    }
}
