//! Recognizes Jepsen files that are easily mistaken for a history, to give a helpful error.

use super::lexicon::{Meaning, Usage};
use super::window::Ending;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct NotAHistory {
    pub what: &'static str,
    pub advice: &'static str,
}

const ADVICE: &str = "pass the run's directory, or its history.edn, history.txt or jepsen.log";

const RESULTS: NotAHistory = NotAHistory {
    what: "the results file of a Jepsen run",
    advice: ADVICE,
};
const STORE: NotAHistory = NotAHistory {
    what: "a binary archive of a Jepsen run (test.jepsen)",
    advice: ADVICE,
};
const FRESSIAN: NotAHistory = NotAHistory {
    what: "a binary archive of a Jepsen run (test.fressian)",
    advice: ADVICE,
};

/// Fressian's code for a map. This byte is invalid in UTF-8.
const FRESSIAN_MAP: u8 = 0xc0;

/// Identifies a file by its leading text. Uses the first byte if the file is not text.
pub(super) fn recognised(text: &str, ending: Ending) -> Option<NotAHistory> {
    if text.is_empty() && ending == Ending::NotUtf8(FRESSIAN_MAP) {
        return Some(FRESSIAN);
    }
    if text.starts_with("JEPSEN\0") {
        return Some(STORE);
    }
    has_key(text, ":valid?").then_some(RESULTS)
}

/// What to do with a text that matches no format.
pub(super) fn advice(text: &str) -> &'static str {
    let is_event = |line: &str| {
        let words = || line.split_whitespace();
        words().any(|it| Meaning::of(it) == Some(Meaning::Invoke))
            && words().any(|it| Usage::of(it).is_some())
    };
    match text.lines().next() {
        Some(line) if is_event(line) => {
            "if these lines are events, their columns need names and commas. For lines such as \
             `5 Call Write 39` and `5 Return Write`, pipe them through\n    \
             awk -v OFS=, 'BEGIN { print \"process,type,f,value\" } { print $1, $2, $3, $4 }'"
        }
        _ => "check that this is a history, or specify its format",
    }
}

/// Whether the first map in the text has `key` at its top level.
fn has_key(text: &str, key: &str) -> bool {
    let (mut depth, mut is_quoted, mut is_escaped) = (0_u32, false, false);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'{' | b'[' | b'(' => depth += 1,
            b'}' | b']' | b')' => depth = depth.saturating_sub(1),
            b':' if depth == 1 && text[at..].starts_with(key) => return true,
            _ => {}
        }
        if depth == 0 {
            return false;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_other_jepsen_files() {
        let known = |text| recognised(text, Ending::End);
        let results = r#"{:stats {:valid? true, :of "}"}, :valid? false}"#;
        assert_eq!(known(results), Some(RESULTS));
        assert_eq!(known("JEPSEN\0\0\0\u{1}"), Some(STORE));
        assert_eq!(known("{:type :ok, :value {:valid? 1}} {:valid? 2}"), None);
        assert_eq!(recognised("", Ending::NotUtf8(0xc0)), Some(FRESSIAN));
        assert_eq!(recognised("", Ending::NotUtf8(0xff)), None);
    }
}
