//! Converts calls with start and end times into invocations and completions, sorted by time. All
//! calls are buffered until the end of the file.

use std::borrow::Cow;

use crate::history::{Op, OpType, Process, Value};

use super::arrangement::{Arranged, Arrangement, Tick, Timed};
use super::error::{ParseError, Parsed};
use super::fields::Context;

/// The maximum number of calls per file. Sorting requires all calls to fit in memory.
pub(super) const CALLS_MAX: usize = 1 << 24;

pub(super) fn too_many() -> Box<ParseError> {
    let found = format!("more than {CALLS_MAX} operations");
    const EXPECTED: &str =
        "fewer operations, because files in this format must be sorted in memory";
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

const STAMP_BITS: u32 = i64::BITS;

fn tick((time, tie_breaker): Stamp) -> Tick {
    (Tick::from(time) << STAMP_BITS) + Tick::from(tie_breaker.abs_diff(i64::MIN))
}

impl Call {
    fn timed(&self) -> Timed {
        let end = self.end.as_ref();
        Timed {
            client: self.client,
            start: tick(self.begin),
            // Clock skew can put the end time before the start time.
            end: end.map(|end| tick(end.at.max(self.begin))),
            is_definite: end.is_some_and(|end| end.kind != OpType::Info),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct InOrder {
    calls: Vec<Call>,
    /// Present once the file has been read.
    events: Option<Arrangement>,
}

impl InOrder {
    /// Buffers a call. Fails if the buffer already holds [`CALLS_MAX`] calls.
    pub fn push(&mut self, call: Call) -> Parsed<()> {
        if self.calls.len() >= CALLS_MAX {
            return Err(too_many());
        }
        self.calls.push(call);
        Ok(())
    }

    /// Stores the next event in `op`. Returns false at the end.
    pub fn next(&mut self, op: &mut Op, context: Context) -> bool {
        let events = self.events.get_or_insert_with(|| {
            Arrangement::of(&Vec::from_iter(self.calls.iter().map(Call::timed)), None)
        });
        let event = match events.next() {
            None => return false,
            Some(Arranged::Event(event)) => event,
            Some(Arranged::SameClient(same)) => {
                *op = same.event(context.position);
                return true;
            }
        };
        let call = &mut self.calls[event.call];
        *op = Op {
            index: context.position,
            time: Some((event.at >> STAMP_BITS) as i64),
            kind: if event.is_end { OpType::Info } else { OpType::Invoke },
            process: Process::Client(event.process),
            f: call.f.clone(),
            key: call.key.clone(),
            ..Op::default()
        };
        if !event.is_end {
            op.value = std::mem::take(&mut call.argument);
        } else if let Some(end) = call.end.take() {
            (op.kind, op.value, op.error) = (end.kind, end.value, end.error);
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
        calls.into_iter().for_each(|call| {
            in_order
                .push(call)
                .expect("the operations fit in the buffer")
        });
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
            (0, Info, None),
            (6, Invoke, Some(2)),
            (9, Ok, Some(1)),
        ];
        assert_eq!(events(calls), expected);
    }
}
