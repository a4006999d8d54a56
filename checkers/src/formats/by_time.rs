//! Merges events by their times, for logs of several clients that were joined one after the other.

use rustc_hash::FxHashMap;

use super::arrangement::{Arranged, Arrangement, Tick, Timed};
use super::lexicon;
use super::map::{Rival, Ties};
use crate::history::events::Clients;
use crate::history::{Op, OpType, Process, Value};

/// An event, and its line if that is known.
#[derive(Clone, Default)]
pub(super) struct Line {
    pub number: Option<u64>,
    pub op: Op,
}

/// The positions of a call's events in the file.
struct Pair {
    invocation: usize,
    completion: Option<usize>,
}

/// An event that belongs to no call.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Single {
    at: Tick,
    position: usize,
}

/// Yields the events by time, and numbers them anew. Every client keeps its own order.
#[derive(Default)]
pub(super) struct Merged {
    lines: Vec<Line>,
    pairs: Vec<Pair>,
    /// In reverse order.
    singles: Vec<Single>,
    arrangement: Arrangement,
    index: u64,
}

/// The number of a process, unless it is the nemesis.
fn number(process: &Process) -> Option<i64> {
    match process {
        Process::Client(number) => Some(*number),
        _ if *process == Process::NEMESIS => None,
        Process::Named(name) => lexicon::process(&Value::str(name)),
    }
}

impl Merged {
    pub fn of(lines: Vec<Line>, ties: Option<Ties>) -> Merged {
        let mut merged = Merged::default();
        let mut calls: Vec<Timed> = Vec::new();
        let mut clients = Clients::default();
        let mut latest: FxHashMap<&Process, i64> = FxHashMap::default();
        let mut open: FxHashMap<&Process, usize> = FxHashMap::default();
        let mut time = i64::MIN;
        for (position, Line { op, .. }) in lines.iter().enumerate() {
            if clients.see(op) {
                continue;
            }
            time = op.time.unwrap_or(time);
            let own = latest.entry(&op.process).or_insert(time);
            *own = time.max(*own);
            let at = Tick::from(*own);
            let is_its = |call: &usize| lines[merged.pairs[*call].invocation].op.f == op.f;
            let pending = open.get(&op.process).copied().filter(is_its);
            if let Some(process) = number(&op.process).filter(|_| op.kind == OpType::Invoke) {
                open.insert(&op.process, calls.len());
                calls.push(Timed {
                    client: clients.of(process),
                    start: at,
                    end: None,
                    is_definite: false,
                });
                merged.pairs.push(Pair {
                    invocation: position,
                    completion: None,
                });
            } else if let Some(call) = pending {
                open.remove(&op.process);
                calls[call].end = Some(at);
                calls[call].is_definite = op.kind != OpType::Info;
                merged.pairs[call].completion = Some(position);
            } else {
                merged.singles.push(Single { at, position });
            }
        }
        merged.singles.sort_unstable_by(|a, b| b.cmp(a));
        merged.arrangement = Arrangement::of(&calls, ties);
        Merged { lines, ..merged }
    }

    pub fn rivals(&self) -> impl Iterator<Item = Rival> + use<> {
        self.arrangement.rivals()
    }

    fn next_line(&mut self) -> Option<Line> {
        let tick = self.arrangement.next_tick().unwrap_or(Tick::MAX);
        if let Some(single) = self.singles.pop_if(|single| single.at < tick) {
            return Some(std::mem::take(&mut self.lines[single.position]));
        }
        let event = match self.arrangement.next()? {
            Arranged::Event(event) => event,
            Arranged::SameClient(same) => {
                let op = same.event(self.index);
                return Some(Line { number: None, op });
            }
        };
        let pair = &self.pairs[event.call];
        let mut line = match pair.completion {
            Some(completion) if event.is_end => std::mem::take(&mut self.lines[completion]),
            Some(_) => std::mem::take(&mut self.lines[pair.invocation]),
            None => self.lines[pair.invocation].clone(),
        };
        if event.is_end && pair.completion.is_none() {
            line.op.kind = OpType::Info;
            line.op.time = line.op.time.map(|_| event.at as i64);
        }
        if number(&line.op.process) != Some(event.process) {
            line.op.process = Process::Client(event.process);
        }
        Some(line)
    }
}

impl Iterator for Merged {
    type Item = Line;

    fn next(&mut self) -> Option<Line> {
        let mut line = self.next_line()?;
        line.op.index = self.index;
        self.index += 1;
        Some(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use OpType::{Invoke, Ok};

    #[test]
    fn ties_overlap_and_each_process_keeps_its_order() {
        let file = [
            (0, Invoke, 1),
            (0, Ok, 5),
            (0, Invoke, 5),
            (0, Ok, 4),
            (1, Invoke, 5),
            (1, Ok, 5),
        ];
        let event = |(line, (process, kind, time)): (u64, (i64, OpType, i64))| {
            let op = Op {
                process: Process::Client(process),
                kind,
                time: Some(time),
                ..Op::default()
            };
            Line {
                number: Some(line),
                op,
            }
        };
        let merged = Merged::of((0..).zip(file).map(event).collect(), None);
        let lines: Vec<u64> = merged.filter_map(|line| line.number).collect();
        assert_eq!(lines, [0, 4, 1, 2, 5, 3]);
    }
}
