//! Formatting helpers for the text of findings.

use std::fmt;

use rustc_hash::FxHashMap;
use serde_json::Value as Json;

pub(crate) use super::times::seconds;
use crate::Op;
use crate::history::{Span, Value};

/// An event of the history. It is displayed as its time, or as its index if it has no time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Moment {
    pub index: u64,
    pub time: Option<i64>,
}

impl Moment {
    pub fn of(op: &Op) -> Moment {
        Moment {
            index: op.index,
            time: op.time,
        }
    }
}

/// Returns the moment at which the operation completed.
impl From<Span> for Moment {
    fn from(span: Span) -> Moment {
        Moment {
            index: span.completed,
            time: span.time,
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.time {
            Some(time) => write!(f, "at {}", seconds(time)),
            None => write!(f, "at op {}", self.index),
        }
    }
}

/// Returns text like ` of key 3`, or an empty string if the history has a single object.
pub(crate) fn of_key(key: &Value) -> String {
    match key {
        Value::Nil => String::new(),
        key => format!(" of key {key}"),
    }
}

/// Returns text like ` from key 3`, or an empty string if the history has a single object.
pub(crate) fn from_key(key: &Value) -> String {
    match key {
        Value::Nil => String::new(),
        key => format!(" from key {key}"),
    }
}

/// Formats a duration in a suitable unit, rounding down.
pub(crate) fn duration(nanoseconds: i64) -> String {
    match nanoseconds {
        ..1_000 => format!("{nanoseconds} ns"),
        1_000..1_000_000 => format!("{} µs", nanoseconds / 1_000),
        1_000_000..1_000_000_000 => format!("{} ms", nanoseconds / 1_000_000),
        _ => format!("{:.1} s", (nanoseconds / 100_000_000) as f64 / 10.0),
    }
}

/// Returns text like `3 ms before`, or just `before` if the gap is unknown or under a microsecond.
pub(crate) fn before(earlier: Option<i64>, later: Option<i64>) -> String {
    match earlier
        .zip(later)
        .and_then(|(earlier, later)| later.checked_sub(earlier))
    {
        Some(gap @ 1_000..) => format!("{} before", duration(gap)),
        _ => "before".to_owned(),
    }
}

/// Joins sentences, capitalizing each sentence and ending it with a period.
pub(crate) fn paragraph(sentences: &[String]) -> String {
    let complete = |sentence: &String| {
        let mut sentence = format!("{sentence}.");
        if let Some(first) = sentence.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        sentence
    };
    sentences.iter().map(complete).collect::<Vec<_>>().join(" ")
}

/// Replaces the middle of a long text with an ellipsis.
pub(crate) fn abbreviated(text: &str) -> String {
    const END_CHARS: usize = 36;
    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= 3 * END_CHARS {
        return text.to_owned();
    }
    let head = String::from_iter(&chars[..END_CHARS]);
    let tail = String::from_iter(&chars[chars.len() - END_CHARS..]);
    // Cut between words, because a truncated number would look like a different value.
    let head = head.rsplit_once(' ').map_or(&*head, |(whole, _)| whole);
    let tail = tail.split_once(' ').map_or(&*tail, |(_, whole)| whole);
    format!("{head} … {tail}")
}

/// Formats a list with "and", such as `1, 2 and 3` or `1, 2, 3, 4 and 7 more`.
pub(crate) fn list(items: &[String]) -> String {
    joined(items, "and")
}

/// Formats a list with "or", such as `1, 2 or 3`. An empty list becomes `nothing`.
pub(crate) fn either(items: &[String]) -> String {
    joined(items, "or")
}

fn joined(items: &[String], word: &str) -> String {
    const SHOWN: usize = 4;
    match items {
        [] => "nothing".to_owned(),
        [only] => only.clone(),
        long if long.len() > SHOWN + 1 => format!(
            "{} {word} {} more",
            long[..SHOWN].join(", "),
            long.len() - SHOWN
        ),
        [most @ .., last] => format!("{} {word} {last}", most.join(", ")),
    }
}

/// Converts nil, booleans, integers and strings to JSON, and other values to EDN text.
pub(crate) fn json(value: &Value) -> Json {
    match value {
        Value::Nil => Json::Null,
        Value::Bool(b) => Json::from(*b),
        Value::Int(n) => Json::from(*n),
        Value::Str(s) => Json::from(s.as_ref()),
        other => Json::from(other.to_string()),
    }
}

/// The completion of a failed operation whose effect was nevertheless observed. It is displayed as
/// "was reported as failed (error)". The caller supplies a subject, such as "the write of 3".
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ReportedFailure {
    pub end: Moment,
    pub error: Option<Value>,
}

impl ReportedFailure {
    /// Errors are truncated to this length, because an error may contain a whole traceback.
    const ERROR_CHARS_MAX: usize = 120;

    pub fn of(op: &Op) -> ReportedFailure {
        ReportedFailure {
            end: Moment::of(op),
            error: op.error.clone(),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Errors {
    by_number: FxHashMap<usize, Value>,
}

impl Errors {
    pub fn note(&mut self, number: usize, end: &Op) {
        let error = end.error.as_ref().map(|error| (number, error.clone()));
        self.by_number.extend(error);
    }

    pub fn refusal(&self, number: usize, end: Moment) -> ReportedFailure {
        ReportedFailure {
            end,
            error: self.by_number.get(&number).cloned(),
        }
    }
}

impl fmt::Display for ReportedFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("was reported as failed")?;
        if let Some(error) = &self.error {
            let text: String = in_words(error)
                .chars()
                .take(Self::ERROR_CHARS_MAX)
                .collect();
            // Escape line breaks and colour codes that come from the client.
            if text.contains(char::is_control) {
                write!(f, " ({text:?})")?
            } else {
                write!(f, " ({text})")?
            }
        }
        Ok(())
    }
}

/// Formats an error as `timeout`, or as `declined: timeout` if it has several parts.
fn in_words(error: &Value) -> String {
    let name = |part: &Value| part.as_name().map(str::to_owned);
    let parts = error.as_items().unwrap_or(std::slice::from_ref(error));
    let names: Option<Vec<String>> = parts.iter().map(name).collect();
    match names.as_deref() {
        Some([kind, message]) if message.starts_with(kind) => message.clone(),
        Some(names) => names.join(": "),
        None => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_reported_without_brackets() {
        let [declined, timeout] = ["declined", "timeout"].map(Value::str);
        assert_eq!(in_words(&timeout), "timeout");
        assert_eq!(
            in_words(&Value::List(vec![declined, timeout])),
            "declined: timeout"
        );
        assert_eq!(in_words(&Value::List(vec![Value::Int(1)])), "[1]");
        let end = Moment {
            index: 7,
            time: None,
        };
        let error = Some(Value::str("no\n\u{1b}[32mvalid"));
        let message = ReportedFailure { end, error }.to_string();
        assert!(message.contains(r#"("no\n\u{1b}[32mvalid")"#), "{message}");
    }

    #[test]
    fn moments_and_choices_read_like_sentences() {
        let at = |time| Moment { index: 7, time }.to_string();
        assert_eq!(at(Some(12_481_000_000)), "at 12.481000000\u{202f}s");
        assert_eq!(at(None), "at op 7");
        let items: Vec<String> = ["1", "2", "3"].map(String::from).to_vec();
        assert_eq!(either(&items), "1, 2 or 3");
        assert_eq!(either(&items[..1]), "1");
        assert_eq!(either(&[]), "nothing");
    }
}
