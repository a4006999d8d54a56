//! Converts calls to *units*, for any datatype. A unit is one operation or one transaction.

use rustc_hash::FxHashMap;

use super::history::Outcome;
use crate::check::OpError;
use crate::history::sorting::sort_by_number;
use crate::history::{CallId, Span};
use crate::{Op, OpType};

/// The datatype-specific part of the conversion.
pub(crate) trait Recording {
    /// The reads and writes of one call.
    type Done;

    /// Parses an event. Parses read results only if `is_ok` is set. Fails on a malformed event.
    fn lower(&mut self, op: &Op, is_ok: bool) -> Result<Self::Done, OpError>;

    /// Whether the invocation says what the call does, so the completion need not repeat it.
    fn is_known_from_invocation(&self, _op: &Op, _done: &Self::Done) -> bool {
        false
    }

    /// Adds what a successful completion says about a call that is known from its invocation.
    fn answer(&mut self, _op: &Op, _done: &mut Self::Done) {}

    fn unit(&mut self, process: i64, span: Span, outcome: Outcome, done: Self::Done);
}

struct Open<T> {
    process: i64,
    invoked: u64,
    done: T,
}

/// Pairs invocations with completions and records one unit per call.
pub(crate) struct Calls<R: Recording> {
    recording: R,
    /// Calls that have not completed, by call number.
    open: FxHashMap<usize, Open<R::Done>>,
    pub succeeded: u64,
}

impl<R: Recording> Calls<R> {
    pub fn new(recording: R) -> Calls<R> {
        Calls {
            recording,
            open: FxHashMap::default(),
            succeeded: 0,
        }
    }

    pub fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        if op.kind == OpType::Invoke {
            let open = Open {
                process: call.process,
                invoked: op.index,
                done: self.recording.lower(op, false)?,
            };
            self.open.insert(call.number, open);
            return Ok(());
        }
        let is_ok = op.kind == OpType::Ok;
        let is_known = self
            .open
            .get(&call.number)
            .is_some_and(|open| !is_ok || self.recording.is_known_from_invocation(op, &open.done));
        let lowered = if is_known { None } else { Some(self.recording.lower(op, is_ok)?) };
        let mut open = self.open.remove(&call.number);
        if let Some(open) = open.as_mut().filter(|_| is_ok && is_known) {
            self.recording.answer(op, &mut open.done);
        }
        let invoked = open.as_ref().map_or(op.index, |open| open.invoked);
        let span = Span {
            invoked,
            completed: op.index,
            time: op.time,
        };
        let outcome = match op.kind {
            OpType::Ok => Outcome::Committed,
            OpType::Fail => Outcome::Aborted,
            OpType::Info | OpType::Invoke => Outcome::Indefinite,
        };
        if let Some(done) = lowered.or(open.map(|open| open.done)) {
            self.recording.unit(call.process, span, outcome, done);
        }
        self.succeeded += u64::from(is_ok);
        Ok(())
    }

    /// Records all pending calls as indefinite and returns the recording.
    pub fn finish(mut self) -> R {
        let mut open: Vec<Open<R::Done>> = self.open.into_values().collect();
        sort_by_number(&mut open, |call| call.invoked);
        for call in open {
            let span = Span {
                invoked: call.invoked,
                completed: call.invoked,
                time: None,
            };
            let outcome = Outcome::Indefinite;
            self.recording.unit(call.process, span, outcome, call.done);
        }
        self.recording
    }
}
