//! Compact storage for the calls of a history.

use crate::check::words::{Errors, Moment, ReportedFailure};
use crate::check::{OpError, keys};
use crate::graph::rows::Rows;
use crate::history::CallId;
use crate::history::intern::{Interner, ValueId};
use crate::linearizable::chunks::Chunks;
use crate::linearizable::model::{Interval, NEVER};
use crate::linearizable::moments::Moments;
use crate::linearizable::vocabulary::Vocabulary;
use crate::{Op, OpType, Value};

/// The maximum number of client events. Positions must fit in 32 bits.
const EVENTS_MAX: usize = u32::MAX as usize - 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Ok,
    /// Succeeded, but the result carries no information.
    Nothing,
    /// The client reported that the call had no effect.
    Refused,
    /// Indefinite, or never completed.
    Open,
}

/// One call. Its invocation and completion are stored as positions in the sequence of client
/// events. Positions start at 1, and 0 means "before the history".
#[derive(Debug, Clone, Copy)]
pub(crate) struct Call<O, P = i64> {
    pub key: ValueId,
    pub op: O,
    pub start: u32,
    /// Position of the completion, or [`NEVER`] if the call did not complete.
    pub finish: u32,
    pub process: P,
    pub end: End,
}

pub(crate) struct Calls<V: Vocabulary> {
    pub vocabulary: V,
    /// With its process interned, a call on a register fills half a cache line.
    pub calls: Chunks<Call<V::Op, ValueId>>,
    processes: Interner,
    events: Moments,
    errors: Errors,
    pub keys: Interner,
    pub succeeded: u64,
}

impl<V: Vocabulary> Calls<V> {
    pub fn new(vocabulary: V) -> Calls<V> {
        Calls {
            vocabulary,
            calls: Chunks::default(),
            processes: Interner::default(),
            events: Moments::default(),
            errors: Errors::default(),
            keys: Interner::default(),
            succeeded: 0,
        }
    }

    pub fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        if self.events.len() >= EVENTS_MAX {
            let expected = format!("at most {EVENTS_MAX} client events in one check");
            return Err(OpError::new(op, "the history is too long", expected));
        }
        if op.kind == OpType::Invoke {
            // If another checker rejected a call, its number is reused. Drop the rejected call.
            self.calls.truncate(call.number);
        }
        if call.number >= self.calls.len() {
            self.begin(call, op)?;
        }
        if op.kind == OpType::Invoke { Ok(()) } else { self.end(call, op) }
    }

    fn begin(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let lowered = self.vocabulary.invoked(op)?;
        let key = self.keys.intern(keys::of(op));
        let start = self.note(op);
        self.calls.push(Call {
            key,
            op: lowered,
            start,
            finish: NEVER,
            process: self.processes.intern_int(call.process),
            end: End::Open,
        });
        Ok(())
    }

    fn end(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        let invoked = &self.calls[call.number].op;
        let answer = match op.kind {
            OpType::Ok => self.vocabulary.answered(invoked, op)?,
            OpType::Fail => self.vocabulary.refused(invoked, op),
            OpType::Info | OpType::Invoke => None,
        };
        let finish = self.note(op);
        let number = call.number;
        let call = &mut self.calls[number];
        call.finish = finish;
        self.succeeded += u64::from(op.kind == OpType::Ok);
        call.end = match answer {
            Some(op) => {
                call.op = op;
                End::Ok
            }
            None if op.kind == OpType::Info => End::Open,
            None if op.kind == OpType::Fail => End::Refused,
            None => End::Nothing,
        };
        if op.error.is_some() && call.end == End::Refused {
            self.errors.note(number, op);
        }
        Ok(())
    }

    /// Stores the event and returns its position.
    #[inline(always)]
    fn note(&mut self, op: &Op) -> u32 {
        self.events.push(op);
        self.events.len() as u32
    }

    /// Converts the call to an operation on its object. Returns `None` for failed calls and for
    /// reads without a result, because neither constrains the order.
    pub fn interval(&self, call: u32) -> Option<Interval<V::Op>> {
        let call = &self.calls[call as usize];
        let (op, finish) = match call.end {
            End::Nothing | End::Refused => return None,
            End::Open => {
                let settled = self.vocabulary.settled(&call.op);
                (self.vocabulary.unanswered(&settled)?, NEVER)
            }
            End::Ok => (self.vocabulary.settled(&call.op), call.finish),
        };
        Some(Interval {
            op,
            start: call.start,
            finish,
        })
    }

    /// Returns the effect that a failed call would have had on success. Other calls give `None`.
    pub fn refused(&self, call: u32) -> Option<Interval<V::Op>> {
        let call = &self.calls[call as usize];
        let is_refused = call.end == End::Refused;
        let op = is_refused.then(|| self.vocabulary.unanswered(&call.op))??;
        Some(Interval {
            op,
            start: call.start,
            finish: NEVER,
        })
    }

    /// Each key's calls, in invocation order.
    pub fn by_key(&self) -> Rows {
        let calls = (0..).zip(self.calls.iter());
        Rows::new(self.keys.len(), calls.map(|(i, call)| (call.key, i)))
    }
}

/// A view of the calls that is independent of the object's type.
pub(crate) trait CallLog {
    /// The kind of object, such as "register".
    fn object(&self) -> &'static str;

    /// See [`Vocabulary::COMBINES_UPDATES`].
    fn combines_updates(&self) -> bool;

    /// Returns the call without its operation.
    fn call(&self, call: u32) -> Call<()>;

    /// Describes the operation, for example as "read of 3".
    fn describe(&self, call: u32) -> String;

    /// See [`Vocabulary::is_read`].
    fn is_read(&self, call: u32) -> bool;

    fn key(&self, key: ValueId) -> &Value;

    /// The event at a position; `None` for [`NEVER`].
    fn moment(&self, position: u32) -> Option<Moment>;

    fn refusal(&self, call: u32) -> Option<ReportedFailure>;
}

impl<V: Vocabulary> CallLog for Calls<V> {
    fn object(&self) -> &'static str {
        V::OBJECT
    }

    fn combines_updates(&self) -> bool {
        V::COMBINES_UPDATES
    }

    fn call(&self, call: u32) -> Call<()> {
        let call = &self.calls[call as usize];
        Call {
            key: call.key,
            op: (),
            start: call.start,
            finish: call.finish,
            process: self
                .processes
                .value(call.process)
                .as_int()
                .unwrap_or_default(),
            end: call.end,
        }
    }

    fn describe(&self, call: u32) -> String {
        match self.interval(call) {
            Some(interval) => self.vocabulary.describe(&interval.op),
            None => self.vocabulary.describe(&self.calls[call as usize].op),
        }
    }

    fn is_read(&self, call: u32) -> bool {
        self.vocabulary.is_read(&self.calls[call as usize].op)
    }

    fn key(&self, key: ValueId) -> &Value {
        self.keys.value(key)
    }

    fn moment(&self, position: u32) -> Option<Moment> {
        self.events.get((position as usize).checked_sub(1)?)
    }

    fn refusal(&self, call: u32) -> Option<ReportedFailure> {
        let end = self.moment(self.calls[call as usize].finish)?;
        Some(self.errors.refusal(call as usize, end))
    }
}
