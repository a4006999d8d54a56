//! The names of clients.

use super::{lists, plain};
use crate::history::Value;

/// Whether this is a word for a client.
pub(in crate::formats) fn is_client(word: &str) -> bool {
    lists(
        "client worker thread process session goroutine actor",
        &plain(word),
    )
}

/// Extracts the number from a client name such as `client-3` or `worker 3`.
pub(in crate::formats) fn numbered(name: &str) -> Option<i64> {
    // Languages that have only floats may write client 3 as `3.0`.
    let name = name.strip_suffix(".0").unwrap_or(name);
    let digits = name.trim_start_matches(|c: char| !c.is_ascii_digit());
    let word = &name[..name.len() - digits.len()];
    let number = digits.parse().ok()?;
    (word.is_empty() || is_client(word)).then_some(number)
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
