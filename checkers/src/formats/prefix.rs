//! Strips log prefixes, such as a container name, timestamp, host or line number.
//!
//! Such prefixes come from `docker compose logs`, `kubectl logs --prefix`, syslog, `cat -n` and
//! `grep -n`. The prefix text varies, so this module strips a fixed number of words from each line.

use std::io::BufRead;

use super::pieces::edited;
use super::{Format, beginning};

/// The shape of the prefix on each line.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Prefix {
    /// The number of whitespace-separated words.
    words: usize,
    /// The number of colon-terminated parts after the words, as in `file:12:`.
    colons: usize,
}

/// How many lines to scan for the first operation. Startup messages may precede it.
const LINES_BEFORE_MAX: usize = 20;
const WORDS_MAX: usize = 12;
const COLONS_MAX: usize = 3;

/// Finds a prefix that is followed by text in a known format.
pub(super) fn find(
    text: &str,
    asked: Option<&'static Format>,
) -> Option<(Prefix, &'static Format)> {
    let mut from = 0;
    for line in text.split_inclusive('\n').take(LINES_BEFORE_MAX) {
        for prefix in candidates(line) {
            let lines = text[from..].split_inclusive('\n');
            let rest: String = lines.map(|line| prefix.after(line)).collect();
            if let Some(format) = beginning::recognised(&rest, asked) {
                return Some((prefix, format));
            }
        }
        from += line.len();
    }
    None
}

/// The possible prefixes of a line, shortest first. A prefix cannot contain `{`, `"` or `(`.
fn candidates(line: &str) -> impl Iterator<Item = Prefix> {
    (0..=WORDS_MAX)
        .flat_map(|words| (0..=COLONS_MAX).map(move |colons| Prefix { words, colons }))
        .filter(|prefix| {
            let rest = prefix.after(line);
            let before = &line[..line.len() - rest.len()];
            let is_there = *prefix == Prefix::default() || !before.trim().is_empty();
            is_there && !rest.trim().is_empty() && !before.contains(['{', '"', '('])
        })
}

impl Prefix {
    pub fn is_empty(self) -> bool {
        self == Prefix::default()
    }

    /// Strips the prefix. A line that is too short is returned unchanged.
    fn after(self, line: &str) -> &str {
        let mut rest = after_blanks(line);
        for _ in 0..self.words {
            let Some(end) = rest.find(|c: char| c.is_ascii_whitespace()) else {
                return line;
            };
            if end == 0 {
                return line;
            }
            rest = after_blanks(&rest[end..]);
        }
        for _ in 0..self.colons {
            match rest.find(|c: char| c == ':' || c.is_ascii_whitespace()) {
                Some(end) if rest[end..].starts_with(':') => {
                    rest = after_blanks(&rest[end + 1..]);
                }
                _ => return line,
            }
        }
        rest
    }

    /// The first prefix in the text, as an example for the user.
    pub fn shown(self, text: &str) -> &str {
        let mut lines = text.lines();
        let prefixed = lines.find_map(|line| {
            let before = line[..line.len() - self.after(line).len()].trim();
            (!before.is_empty()).then_some(before)
        });
        prefixed.unwrap_or_default()
    }

    pub fn strip(self, input: Box<dyn BufRead>) -> Box<dyn BufRead> {
        edited(input, move |line| self.after(line).into())
    }
}

/// Strips leading whitespace and ANSI color codes.
fn after_blanks(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches([' ', '\t']);
        let code = text
            .strip_prefix("\x1b[")
            .and_then(|code| code.split_once('m'));
        match code {
            Some((code, rest)) if code.bytes().all(|b| b.is_ascii_digit() || b == b';') => {
                text = rest;
            }
            _ => return text,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{self, Read};

    use super::*;

    const OPS: [&str; 4] = [
        r#"{"type":"invoke","process":0,"f":"write","value":"a b: c"}"#,
        r#"{"type":"ok","process":0,"f":"write","value":"a b: c"}"#,
        r#"{"type":"invoke","process":1,"f":"read"}"#,
        r#"{"type":"ok","process":1,"f":"read","value":"a b: c"}"#,
    ];

    /// Adds `prefix(n)` to line `n`, then detects and strips the prefixes.
    fn stripped(
        lines: &[&str],
        prefix: impl Fn(usize) -> String,
    ) -> Option<(String, &'static str)> {
        let prefixed = lines
            .iter()
            .enumerate()
            .map(|(n, line)| format!("{}{line}\n", prefix(n)));
        let text: String = prefixed.collect();
        let (prefix, format) = find(&text, None)?;
        let mut rest = String::new();
        let mut input = prefix.strip(Box::new(io::Cursor::new(text.into_bytes())));
        input.read_to_string(&mut rest).expect("bytes in memory");
        Some((rest, format.name))
    }

    #[test]
    fn strips_log_prefixes() {
        let whole = OPS.map(|op| format!("{op}\n")).concat();
        let prefixes: [&dyn Fn(usize) -> String; 10] = [
            &|_| "app-1  | ".to_owned(),
            &|_| "\x1b[36mapp-1  | \x1b[0m".to_owned(),
            &|n| format!("{}  | ", ["db", "web-server-1"][n % 2]),
            &|_| "[pod/app-5d9f/app] ".to_owned(),
            &|n| format!("2024-05-01T10:00:0{n}.123456789Z stdout F "),
            &|n| format!("May  1 10:00:0{n} host app[{}]: ", 9 + n),
            &|n| format!("{:6}\t", n + 7),
            &|n| format!("{}:", n + 8),
            &|n| format!("logs/history.jsonl:{}:", n + 8),
            &|n| format!("10:00:0{n} INFO  Recorder - "),
        ];
        for prefix in prefixes {
            let found = stripped(&OPS, prefix);
            assert_eq!(found, Some((whole.clone(), "json-lines")), "{}", prefix(0));
        }
    }

    #[test]
    fn strips_prefixes_from_other_formats() {
        for (lines, format) in [
            (
                &["0\t:invoke\t:read\tnil", "0\t:ok\t:read\t1"][..],
                "history-txt",
            ),
            (&["r 1 2", "-----", "w 1 3"], "awdit"),
            (&["w(1,2,0,1)", "r(1,2,0,2)"], "plume"),
            (&["{:type :ok,", ":process 0, :f :read}"], "edn"),
        ] {
            let found = stripped(lines, |n| format!("{:6}\t", n + 1));
            assert_eq!(found, Some((lines.join("\n") + "\n", format)));
        }
    }

    #[test]
    fn other_text_has_no_prefix() {
        for text in ["x(1,0,0,0)\n", "the end of a line\n", "a: b\n{:c 1}\n", ""] {
            assert!(find(text, None).is_none(), "{text}");
        }
    }
}
