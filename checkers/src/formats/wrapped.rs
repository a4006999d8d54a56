//! Unwraps lines from JSON log records, such as Docker's `{"log":"…","stream":"stdout"}`, systemd's
//! `{"MESSAGE":"…"}` and the common `{"level":"info","msg":"…"}`.

use std::borrow::Cow;
use std::io::BufRead;

use super::pieces::edited;
use super::{Format, beginning};

/// The case-insensitive names of members that may hold the line.
const MEMBERS: [&str; 3] = ["log", "message", "msg"];

/// Detects the format of the wrapped lines.
pub(super) fn find(text: &str, asked: Option<&'static Format>) -> Option<&'static Format> {
    inside(text.lines().next()?)?;
    let lines: String = text.split_inclusive('\n').map(unwrapped).collect();
    beginning::recognised(&lines, asked)
}

pub(super) fn strip(input: Box<dyn BufRead>) -> Box<dyn BufRead> {
    edited(input, unwrapped)
}

/// Unwraps a JSON log record. Other lines are returned unchanged, so the grammar can report errors.
fn unwrapped(line: &str) -> Cow<'_, str> {
    inside(line).map_or(Cow::Borrowed(line), Cow::Owned)
}

fn inside(line: &str) -> Option<String> {
    let object: serde_json::Map<String, serde_json::Value> = serde_json::from_str(line).ok()?;
    let is_line = |name: &String| MEMBERS.iter().any(|known| name.eq_ignore_ascii_case(known));
    let mut members = object.into_iter();
    let text = members.find_map(|(name, value)| match value {
        serde_json::Value::String(text) if is_line(&name) => Some(text),
        _ => None,
    })?;
    Some(format!("{}\n", text.trim_end_matches('\n')))
}

#[cfg(test)]
mod tests {
    use std::io::{self, Read};

    use super::*;

    #[test]
    fn lines_are_taken_out_of_their_objects() {
        let whole =
            "{:type :invoke, :process 0, :f \"read\"}\n{:type :ok, :process 0, :f \"read\"}\n";
        let wrap =
            |line: &str| format!("{}\n", serde_json::json!({"stream": "stdout", "LOG": line}));
        let text: String = whole.split_inclusive('\n').map(wrap).collect();
        assert_eq!(find(&text, None).map(|format| format.name), Some("edn"));
        let mut inside = String::new();
        let read = strip(Box::new(io::Cursor::new(text))).read_to_string(&mut inside);
        assert_eq!((read.ok(), inside.as_str()), (Some(whole.len()), whole));
        for other in [whole, "{\"log\":\"all is well\"}\n", "{\"log\":7}", ""] {
            assert!(find(other, None).is_none(), "{other}");
        }
    }
}
