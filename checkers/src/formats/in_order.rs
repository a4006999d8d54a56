//! Converts calls with start and end times into invocations and completions, sorted by time. All
//! calls are buffered until the end of the file.
//!
//! At equal timestamps, invocations sort before completions. The operations then count as
//! concurrent, so a tie cannot cause a false violation. If a client's operations overlap, the later
//! operation gets a new process ID. As in Jepsen, a client also gets a new ID after an unknown
//! outcome.

use std::borrow::Cow;

use rustc_hash::FxHashMap;

use crate::history::{Op, OpType, Process, Value};

use super::error::{ParseError, Parsed};
use super::fields::Context;

/// The maximum number of calls per file. Sorting requires all calls to fit in memory.
pub(super) const CALLS_MAX: usize = 1 << 24;

pub(super) fn too_many() -> Box<ParseError> {
    let found = format!("more than {CALLS_MAX} calls");
    const EXPECTED: &str = "fewer calls, because files in this format must be sorted in memory";
    let mut fault = ParseError::found(0, found, EXPECTED);
    fault.advice = Some("check only part of the file");
    fault
}

/// A timestamp and a tie-breaker.
pub(super) type Stamp = (i64, i64);

/// A call as recorded in the file.
#[derive(Debug, Default)]
pub(super) struct Call {
    pub client: i64,
    pub f: Cow<'static, str>,
    pub key: Option<Value>,
    pub argument: Value,
    pub begin: Stamp,
    /// `None` if the call never returned.
    pub end: Option<End>,
}

#[derive(Debug)]
pub(super) struct End {
    pub at: Stamp,
    pub kind: OpType,
    pub value: Value,
    pub error: Option<Value>,
}

#[derive(Debug)]
struct Event {
    at: Stamp,
    is_end: bool,
    call: u32,
}

/// A client's current process ID.
#[derive(Debug, Clone, Copy)]
struct ClientState {
    process: i64,
    is_busy: bool,
}

/// Gives each call a process that has no other call under way.
#[derive(Debug, Default)]
pub(super) struct Processes {
    names: FxHashMap<i64, ClientState>,
    /// The next unused process ID.
    free: i64,
}

impl Processes {
    pub fn above(clients: impl Iterator<Item = i64>) -> Processes {
        Processes {
            names: FxHashMap::default(),
            free: clients
                .max()
                .map_or(0, |last| last.saturating_add(1).max(0)),
        }
    }

    /// Returns the process ID for the client's next call.
    pub fn begin(&mut self, client: i64) -> i64 {
        let name = self.names.entry(client).or_insert(ClientState {
            process: client,
            is_busy: false,
        });
        if name.is_busy {
            name.process = self.free;
            self.free = self.free.saturating_add(1);
        }
        name.is_busy = true;
        name.process
    }

    /// After an unknown outcome, the process stays busy, so its ID is never reused.
    pub fn end(&mut self, client: i64, process: i64, kind: OpType) {
        let name = self.names.get_mut(&client);
        if let Some(name) = name.filter(|name| name.process == process) {
            name.is_busy = kind == OpType::Info;
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct InOrder {
    calls: Vec<Call>,
    /// Sorted in reverse time order once the file has been read, so `pop` yields the next event.
    events: Vec<Event>,
    is_sorted: bool,
    clients: Processes,
    /// The process of each call.
    processes: Vec<i64>,
}

impl InOrder {
    /// Buffers a call. Fails if the buffer already holds [`CALLS_MAX`] calls.
    pub fn push(&mut self, call: Call) -> Parsed<()> {
        if self.calls.len() >= CALLS_MAX {
            return Err(too_many());
        }
        let number = self.calls.len() as u32;
        let event = |at, is_end| Event {
            at,
            is_end,
            call: number,
        };
        self.events.push(event(call.begin, false));
        let end = call.end.as_ref();
        // Clock skew can put the end time before the start time, so clamp the end time.
        self.events
            .extend(end.map(|end| event(end.at.max(call.begin), true)));
        self.calls.push(call);
        Ok(())
    }

    /// Stores the next event in `op`. Returns false at the end.
    pub fn next(&mut self, op: &mut Op, context: Context) -> bool {
        if !self.is_sorted {
            self.is_sorted = true;
            let first = |event: &Event| (event.at, event.is_end, event.call);
            self.events
                .sort_unstable_by_key(|event| std::cmp::Reverse(first(event)));
            self.clients = Processes::above(self.calls.iter().map(|call| call.client));
            self.processes = vec![0; self.calls.len()];
        }
        let Some(event) = self.events.pop() else {
            return false;
        };
        let number = event.call as usize;
        if !event.is_end {
            self.processes[number] = self.clients.begin(self.calls[number].client);
        }
        let process = self.processes[number];
        let call = &mut self.calls[number];
        *op = Op {
            index: context.position,
            time: Some(event.at.0),
            process: Process::Client(process),
            f: call.f.clone(),
            key: call.key.clone(),
            ..Op::default()
        };
        if !event.is_end {
            op.value = std::mem::take(&mut call.argument);
        } else if let Some(end) = call.end.take() {
            (op.kind, op.value, op.error) = (end.kind, end.value, end.error);
            self.clients.end(call.client, process, op.kind);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONTEXT: Context = Context {
        position: 0,
        at_end: true,
        lenient: false,
        packs: false,
    };

    fn call(client: i64, begin: i64, end: Option<(i64, OpType)>) -> Call {
        Call {
            client,
            begin: (begin, 0),
            end: end.map(|(at, kind)| End {
                at: (at, 0),
                kind,
                value: Value::Nil,
                error: None,
            }),
            ..Call::default()
        }
    }

    fn events(calls: Vec<Call>) -> Vec<(i64, OpType, Option<i64>)> {
        let mut in_order = InOrder::default();
        calls
            .into_iter()
            .for_each(|call| in_order.push(call).expect("the calls fit in the buffer"));
        let mut op = Op::default();
        let next = || {
            let event = in_order.next(&mut op, CONTEXT);
            event.then(|| (op.time.unwrap_or_default(), op.kind, op.process.client()))
        };
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn events_come_in_order_of_time() {
        use OpType::{Info, Invoke, Ok};
        let calls = vec![
            call(1, 5, Some((9, Ok))),
            call(0, 3, Some((5, Info))),
            call(0, 6, None),
        ];
        let expected = [
            (3, Invoke, Some(0)),
            (5, Invoke, Some(1)),
            (5, Info, Some(0)),
            (6, Invoke, Some(2)),
            (9, Ok, Some(1)),
        ];
        assert_eq!(events(calls), expected);
    }
}
