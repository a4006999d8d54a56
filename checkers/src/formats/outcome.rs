//! Determines the outcome of an operation recorded by another tool. The outcome may be given by a
//! type, a status, or a flag such as `Unknown: true` or `ok: false`.
//!
//! Only an explicit failure becomes `fail`. Any other sign of trouble becomes `info` (unknown
//! outcome), which cannot cause a false violation.

use crate::history::{OpType, Value};

use super::aliases::{self, plain};

/// Evidence about the outcome, collected from an operation's members.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct OutcomeClues {
    is_unknown: bool,
    /// Whether a flag such as `Unknown: false` says that the outcome is known.
    is_known: bool,
    has_failed: bool,
    /// Whether the operation has a flag such as `ok: false`.
    is_refused: bool,
    /// There was an error, so the operation may or may not have taken effect.
    has_error: bool,
}

/// Flags that are true if the outcome is unknown.
const UNKNOWN: [&str; 13] = [
    "unknown",
    "maybe",
    "isunknown",
    "indeterminate",
    "indefinite",
    "ambiguous",
    "uncertain",
    "timeout",
    "timedout",
    "istimeout",
    "crashed",
    "cancelled",
    "canceled",
];
/// Flags that are true if the operation had no effect.
const FAILED: [&str; 6] = [
    "fail",
    "failed",
    "isfailed",
    "aborted",
    "rejected",
    "rolledback",
];
/// Flags that are true if the operation succeeded.
const SUCCEEDED: [&str; 8] = [
    "ok",
    "isok",
    "success",
    "succeeded",
    "successful",
    "issuccess",
    "acked",
    "acknowledged",
];
const COMMITTED: &str = "committed";
/// A member holds a status word or code if its name ends with one of these suffixes.
const STATUS: [&str; 5] = ["status", "outcome", "statuscode", "state", "resulttype"];
/// Names of members that may hold an error.
const ERRORS: [&str; 8] = [
    "error",
    "err",
    "exception",
    "errormessage",
    "errormsg",
    "errmsg",
    "errorcode",
    "errcode",
];

/// Conditional functions, for which failure is a normal result: the precondition did not hold.
const CONDITIONAL: [&str; 14] = [
    "cas",
    "compareandset",
    "compareandswap",
    "compareexchange",
    "acquire",
    "lock",
    "trylock",
    "dequeue",
    "take",
    "poll",
    "pop",
    "get",
    "read",
    "txn",
];

/// Functions with no return value.
const SILENT: [&str; 9] = [
    "write", "put", "set", "append", "add", "insert", "enqueue", "push", "delete",
];

impl OutcomeClues {
    /// Collects evidence from all members of an object.
    pub fn of(object: &Value) -> OutcomeClues {
        let mut outcome = OutcomeClues::default();
        if let Value::Map(entries) = object {
            for (name, value) in entries {
                if let Some(name) = name.as_name() {
                    outcome.note(&plain(name), value);
                }
            }
        }
        outcome
    }

    /// Records one member. `name` must be [normalized](plain).
    pub fn note(&mut self, name: &str, value: &Value) {
        if STATUS.iter().any(|end| name.ends_with(end)) || name == "code" {
            return self.note_status(value);
        }
        if ERRORS.contains(&name) {
            self.has_error |= !is_no_error(value);
        }
        // `timeout: 500` is a duration and `failed: 3` is a count, so neither is a flag.
        let is_amount = value.as_int().is_some() && (name == "timeout" || FAILED.contains(&name));
        let Some(is_so) = truth(value).filter(|_| !is_amount) else {
            return;
        };
        match is_so {
            true if UNKNOWN.contains(&name) => self.is_unknown = true,
            false if UNKNOWN.contains(&name) => self.is_known = true,
            true if FAILED.contains(&name) => self.has_failed = true,
            false if name == COMMITTED => self.has_failed = true,
            false if SUCCEEDED.contains(&name) => self.is_refused = true,
            _ => {}
        }
    }

    fn note_status(&mut self, value: &Value) {
        match value {
            // HTTP statuses that mean the request was not applied.
            Value::Int(400..=407 | 409..=428) => self.has_failed = true,
            Value::Int(408 | 429..=599) => self.is_unknown = true,
            value => match value.as_name().and_then(aliases::kind) {
                Some(OpType::Info) => self.is_unknown = true,
                Some(OpType::Fail) => self.has_failed = true,
                _ => {}
            },
        }
    }

    /// If `f` has no return value, treats `answer` as a status such as `timeout`.
    pub fn note_answer(&mut self, f: &str, answer: &Value) {
        if SILENT.contains(&&*plain(f)) {
            self.note_status(answer);
        }
    }

    pub fn and(self, other: OutcomeClues) -> OutcomeClues {
        OutcomeClues {
            is_unknown: self.is_unknown || other.is_unknown,
            is_known: self.is_known || other.is_known,
            has_failed: self.has_failed || other.has_failed,
            is_refused: self.is_refused || other.is_refused,
            has_error: self.has_error || other.has_error,
        }
    }

    /// Corrects the recorded event type `kind` of a call to `f`, using the collected evidence.
    pub fn kind(self, kind: OpType, f: &str) -> OpType {
        let is_answer = self.is_known || CONDITIONAL.contains(&&*plain(f));
        match kind {
            OpType::Invoke | OpType::Info => kind,
            _ if self.is_unknown => OpType::Info,
            OpType::Ok if self.has_error => OpType::Info,
            OpType::Ok if self.has_failed => OpType::Fail,
            OpType::Ok if self.is_refused && is_answer => OpType::Fail,
            OpType::Ok if self.is_refused => OpType::Info,
            _ => kind,
        }
    }
}

/// Whether a member with this normalized name describes the outcome.
pub(super) fn describes_outcome(name: &str) -> bool {
    let flags = UNKNOWN.iter().chain(&FAILED).chain(&SUCCEEDED);
    let mut names = flags.chain(&ERRORS);
    let is_status = STATUS.iter().any(|end| name.ends_with(end));
    is_status || name == "code" || name == COMMITTED || names.any(|known| *known == name)
}

/// Whether the value of an error field means "no error".
pub(super) fn is_no_error(value: &Value) -> bool {
    match value {
        Value::Nil | Value::Bool(false) | Value::Int(0) => true,
        value => matches!(
            value.as_name(),
            Some("" | "nil" | "<nil>" | "null" | "None" | "none")
        ),
    }
}

/// Parses a boolean, which may also be written as a number or a string.
fn truth(value: &Value) -> Option<bool> {
    match value {
        Value::Bool(is_so) => Some(*is_so),
        Value::Int(0) => Some(false),
        Value::Int(1) => Some(true),
        value => match value.as_name()? {
            "true" | "True" | "TRUE" | "yes" => Some(true),
            "false" | "False" | "FALSE" | "no" => Some(false),
            _ => None,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use OpType::{Fail, Info, Ok};

    fn kind(f: &str, members: &[(&str, Value)]) -> OpType {
        let entries = members
            .iter()
            .map(|(name, value)| (Value::str(name), value.clone()));
        OutcomeClues::of(&Value::Map(entries.collect())).kind(Ok, f)
    }

    #[test]
    fn flags_and_statuses_override_ok() {
        let (yes, no) = (Value::Bool(true), Value::Bool(false));
        for (members, write, cas) in [
            (vec![("Unknown", yes.clone())], Info, Info),
            (vec![("Unknown", no.clone())], Ok, Ok),
            (vec![("timed_out", Value::str("True"))], Info, Info),
            (vec![("timeout", Value::Int(1))], Ok, Ok),
            (vec![("aborted", Value::Int(1))], Ok, Ok),
            (vec![("status", Value::str("timeout"))], Info, Info),
            (vec![("outcome", Value::keyword("unknown"))], Info, Info),
            (vec![("status", Value::str("aborted"))], Fail, Fail),
            (vec![("code", Value::str("DeadlineExceeded"))], Info, Info),
            (vec![("exception", Value::str("SocketTimeout"))], Info, Info),
            (vec![("status", Value::Int(200))], Ok, Ok),
            (vec![("status", Value::Int(504))], Info, Info),
            (vec![("ok", no.clone())], Info, Fail),
            (
                vec![("ok", no.clone()), ("unknown", no.clone())],
                Fail,
                Fail,
            ),
            (
                vec![("ok", no.clone()), ("unknown", yes.clone())],
                Info,
                Info,
            ),
            (vec![("committed", no.clone())], Fail, Fail),
            (vec![("success", yes.clone())], Ok, Ok),
        ] {
            assert_eq!(kind("write", &members), write, "{members:?}");
            assert_eq!(kind("compare-and-set", &members), cas, "{members:?}");
        }
    }
}
