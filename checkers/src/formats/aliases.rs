//! Names that other tools use in their JSON histories.
//!
//! Comparison ignores case, `_`, `-` and `:`, so `ClientId`, `client_id` and `clientId` are equal.
//! A field's standard name always takes precedence over an alias.

use std::borrow::Cow;

use smol_str::SmolStr;

use super::names::interned;
use crate::history::{OpType, Value};

/// Normalizes a name by lowercasing it and removing word separators.
pub(crate) fn plain(name: &str) -> SmolStr {
    let letters = name.chars().filter(|c| !matches!(c, '_' | '-' | ' ' | ':'));
    letters.flat_map(char::to_lowercase).collect()
}

/// Parses an alias of an event type, such as `INVOKE`, `call` or `return`.
#[cold]
pub(super) fn kind(name: &str) -> Option<OpType> {
    Some(match &*plain(name) {
        "invoke" | "invocation" | "call" | "begin" | "start" | "request" => OpType::Invoke,
        "ok" | "return" | "response" | "success" | "succeeded" | "complete" | "completed"
        | "committed" => OpType::Ok,
        "fail" | "failed" | "failure" | "aborted" | "abort" | "rejected" | "refused"
        | "declined" | "rolledback" => OpType::Fail,
        "info" | "unknown" | "timeout" | "timedout" | "indeterminate" | "indefinite" | "error"
        | "ambiguous" | "uncertain" | "maybe" | "cancelled" | "canceled" | "crash" | "crashed"
        | "disconnected" | "unavailable" | "deadlineexceeded" | "pending" => OpType::Info,
        _ => return None,
    })
}

/// Whether the word is an event type that specifies no outcome, such as `call` or `return`.
pub(super) fn is_event(word: &str) -> bool {
    const EVENTS: [&str; 7] = [
        "invoke",
        "invocation",
        "call",
        "return",
        "response",
        "complete",
        "completed",
    ];
    EVENTS.contains(&&*plain(word))
}

/// The value of the first member whose normalized name is in `names`.
pub(super) fn named<'v>(object: &'v Value, names: &[&str]) -> Option<&'v Value> {
    let Value::Map(entries) = object else {
        return None;
    };
    let is_named = |name: &Value| {
        name.as_name()
            .is_some_and(|name| names.contains(&&*plain(name)))
    };
    let named = entries.iter().find(|(name, _)| is_named(name));
    named.map(|(_, value)| value)
}

/// Parses the `f` field. It may be a name, an opcode from Porcupine's key-value model, or a boolean
/// that is true for a write.
pub(super) fn function(f: &Value) -> Option<Cow<'static, str>> {
    const BY_NUMBER: [&str; 3] = ["get", "put", "append"];
    match f {
        Value::Bool(writes) => Some(Cow::Borrowed(if *writes { "write" } else { "read" })),
        Value::Int(number) => {
            let known = usize::try_from(*number).ok().and_then(|n| BY_NUMBER.get(n));
            known.map(|name| Cow::Borrowed(*name))
        }
        name => name.as_name().map(interned),
    }
}

/// Extracts the number from a client name such as `client-3` or `worker 3`.
pub(super) fn numbered(name: &str) -> Option<i64> {
    const CLIENTS: [&str; 7] = [
        "client",
        "worker",
        "thread",
        "process",
        "session",
        "goroutine",
        "actor",
    ];
    // Languages that have only floats may write client 3 as `3.0`.
    let name = name.strip_suffix(".0").unwrap_or(name);
    let digits = name.trim_start_matches(|c: char| !c.is_ascii_digit());
    let word = &name[..name.len() - digits.len()];
    let is_client = word.is_empty() || CLIENTS.contains(&&*plain(word));
    digits.parse().ok().filter(|_| is_client)
}

/// Maps a client's name or number to a process ID.
pub(crate) fn process(value: &Value) -> Option<i64> {
    let name = match value {
        Value::Int(id) => return Some(*id),
        value => value.as_name().filter(|name| !name.is_empty())?,
    };
    // The ID only has to be unique, so hash the name. 32-bit FNV-1a keeps IDs short.
    let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    Some(numbered(name).unwrap_or_else(|| i64::from(hash)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_ignore_case_and_separators() {
        for name in ["ClientId", "client_id", "clientId", "CLIENT-ID"] {
            assert_eq!(plain(name), "clientid");
        }
        assert_eq!(kind("INVOKE"), Some(OpType::Invoke));
        assert_eq!(numbered("client-3"), Some(3));
        assert_eq!(numbered("3.0"), Some(3));
        assert_eq!(numbered("n3"), None);
        assert_eq!(process(&Value::str("w")), process(&Value::keyword("w")));
        assert_ne!(process(&Value::str("w")), process(&Value::str("x")));
    }
}
