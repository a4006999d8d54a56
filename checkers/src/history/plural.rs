//! Counts with their nouns, for messages.

use std::fmt::Display;

/// Formats as `1 key` or `3 keys`. The noun must form its plural with `s`.
pub(crate) fn counted(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}
