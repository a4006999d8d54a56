//! The events of a history, following Jepsen's conventions.
//!
//! A *process* is logically single-threaded: it has at most one pending operation. `ok` means that
//! the operation took effect. `fail` means that it definitely had no effect. `info` means that the
//! outcome is unknown. An `info` operation stays pending forever, so the client must continue under
//! a new process id.

use std::borrow::Cow;
use std::fmt;

use crate::history::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum OpType {
    Invoke,
    Ok,
    Fail,
    Info,
}

impl OpType {
    /// Each type and its name in history files.
    pub const NAMES: [(OpType, &'static str); 4] = [
        (OpType::Invoke, "invoke"),
        (OpType::Ok, "ok"),
        (OpType::Fail, "fail"),
        (OpType::Info, "info"),
    ];

    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize].1
    }

    #[inline]
    pub fn from_name(name: &str) -> Option<OpType> {
        Some(match name {
            "invoke" => OpType::Invoke,
            "ok" => OpType::Ok,
            "fail" => OpType::Fail,
            "info" => OpType::Info,
            _ => return None,
        })
    }

    pub fn is_completion(self) -> bool {
        self != OpType::Invoke
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Process {
    /// A client's logical thread.
    Client(i64),
    /// A non-client process, such as `nemesis`. Its events are not checked for consistency.
    Named(Cow<'static, str>),
}

impl Process {
    pub const NEMESIS: Process = Process::Named(Cow::Borrowed("nemesis"));

    #[inline]
    pub fn client(&self) -> Option<i64> {
        match self {
            Process::Client(id) => Some(*id),
            Process::Named(_) => None,
        }
    }
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Process::Client(id) => write!(f, "{id}"),
            Process::Named(name) => f.write_str(name),
        }
    }
}

/// One event of a history.
#[derive(Debug, Clone, PartialEq)]
pub struct Op {
    /// The event's index as recorded in the file. Defaults to the event's 0-based position.
    pub index: u64,
    /// Nanoseconds since the start of the run, or `None` if the file has no times.
    pub time: Option<i64>,
    pub kind: OpType,
    pub process: Process,
    /// The function called: `read`, `write`, `cas`, `txn`, `transfer`, …
    pub f: Cow<'static, str>,
    /// The arguments of an invocation or the result of a completion. The key is stored in `key`.
    pub value: Value,
    /// The key of the object being accessed, if the history has several independent objects.
    pub key: Option<Value>,
    /// For an invocation, the node that the client is assigned to. For a completion, the node that
    /// received the call.
    pub node: Option<Cow<'static, str>>,
    /// The reason for a `fail` or `info`.
    pub error: Option<Value>,
    /// Whether this is a final operation, run after a quiet period to observe the settled state.
    pub is_final: bool,
}

/// An empty event for [`OpReader::next_into`](crate::formats::OpReader::next_into) to fill.
impl Default for Op {
    fn default() -> Op {
        Op {
            index: 0,
            time: None,
            kind: OpType::Invoke,
            process: Process::Client(0),
            f: Cow::Borrowed(""),
            value: Value::Nil,
            key: None,
            node: None,
            error: None,
            is_final: false,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("operation {index}: {problem}; expected {expected}")]
pub struct OpError {
    pub index: u64,
    pub problem: String,
    pub expected: String,
}

impl OpError {
    pub fn new(op: &Op, problem: impl Into<String>, expected: impl Into<String>) -> OpError {
        OpError {
            index: op.index,
            problem: problem.into(),
            expected: expected.into(),
        }
    }

    /// An error about the event's value. The problem is described as `lead` followed by the value.
    pub(crate) fn of_value(op: &Op, lead: &str, expected: &str) -> OpError {
        OpError::new(op, format!("{lead} {}", op.value), expected)
    }

    pub(crate) fn wrong_value(op: &Op, expected: &str) -> OpError {
        OpError::of_value(op, &format!("the value of `{}` is", op.f), expected)
    }

    pub(crate) fn in_transaction(op: &Op, found: &Value, expected: &str) -> OpError {
        OpError::new(op, format!("a transaction contains {found}"), expected)
    }

    pub fn unknown_function(op: &Op, vocabulary: &[&str]) -> OpError {
        OpError::new(
            op,
            format!("this checker does not support the function `{}`", op.f),
            format!("one of {}", vocabulary.join(", ")),
        )
    }
}

/// The tag of the error that marks a contradiction.
const FOUND: &str = "faultbench/found";

impl Op {
    /// Says that this success has an impossible count, or has swapped although it found `found`.
    pub(crate) fn mark_contradiction(&mut self, found: Value) {
        self.error = Some(Value::Tagged(FOUND.into(), Box::new(found)));
    }

    /// The value with which this completion is marked.
    pub(crate) fn contradiction(&self) -> Option<&Value> {
        match &self.error {
            Some(Value::Tagged(tag, found)) if self.kind == OpType::Ok && &**tag == FOUND => {
                Some(found)
            }
            _ => None,
        }
    }
}
