//! The names that most histories share. Their static copies avoid an allocation per operation.

use std::borrow::Cow;

use crate::history::Process;
use crate::history::events::{HARNESS, HISTORY};

/// Processes that are never clients.
pub(super) const NOT_CLIENTS: [&str; 3] = ["nemesis", HARNESS, HISTORY];

/// While a file is read, a client may still have a name instead of a number.
pub(super) fn may_be_client(process: &Process) -> bool {
    match process {
        Process::Client(_) => true,
        Process::Named(name) => !NOT_CLIENTS.contains(&&**name),
    }
}

/// Returns a static string for common function, process and node names, and a copy otherwise.
pub(super) fn interned(name: &str) -> Cow<'static, str> {
    macro_rules! usual {
        ($($usual:literal)*) => {
            match name {
                $($usual => Cow::Borrowed($usual),)*
                other => Cow::Owned(other.to_owned()),
            }
        };
    }
    usual! {
        "read" "write" "cas" "txn" "transfer" "add" "append" "get" "put" "inc" "dec"
        "enqueue" "dequeue" "drain" "send" "poll" "subscribe" "assign" "acquire" "release"
        "push" "pop" "insert" "delete" "update" "generate" "nemesis" "harness" "phase"
        "partition" "kill" "pause" "start" "stop"
        "n0" "n1" "n2" "n3" "n4" "n5" "n6" "n7" "n8" "n9"
    }
}
