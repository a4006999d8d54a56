//! A log line, as it is shown.

use serde::{Deserialize, Serialize};

use crate::text::clip::escaped;

/// Only this much of a line is read.
pub const LINE_BYTES_MAX: usize = 16 << 10;

/// A log: the file `nodes/NODE/FILE` of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    pub node: String,
    pub file: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line<'a> {
    /// When the line arrived, on the history's clock.
    pub time_ns: i64,
    pub source: &'a Source,
    /// The line's number in its file, starting at 1.
    pub number: u64,
    /// Has names in place of addresses, and no control characters.
    pub text: String,
}

/// A log line near a failure, of a kind that the target does not usually print.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct UnusualLine {
    /// When the line arrived, in nanoseconds since the start of the run.
    pub time_ns: i64,
    pub node: String,
    /// The log's name in the node's directory.
    pub file: String,
    /// The line's number in that file, starting at 1.
    pub line: u64,
    /// The line in short: without its own timestamp, and with names in place of addresses.
    pub text: String,
    /// How many lines of this kind all nodes printed near the failure.
    pub count: u64,
}

impl Source {
    /// The node's name, followed by the log's unless that is the node's only process: `n1`,
    /// `n1/sentinel`, `n1/client`.
    pub fn label(&self) -> String {
        let name = self.file.trim_end_matches(".log");
        let stream = name.strip_suffix("stdout").or(name.strip_suffix("stderr"));
        escaped(&match stream.unwrap_or(name).trim_end_matches('-') {
            "" => self.node.clone(),
            name => format!("{}/{name}", self.node),
        })
    }

    /// Whether the log has the output of the target file's probes, checks and other commands.
    pub fn is_of_commands(&self) -> bool {
        self.file == "commands.log"
    }
}

impl UnusualLine {
    /// See [`Source::label`].
    pub fn label(&self) -> String {
        let (node, file) = (self.node.clone(), self.file.clone());
        Source { node, file }.label()
    }
}

/// Decodes a line, removes its colours, and escapes any other control characters.
pub(super) fn readable(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let text = text.trim_end_matches(['\n', '\r']);
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return text.to_owned();
    }
    let mut pieces = text.split("\x1b[");
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let after = piece.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        match after.strip_prefix('m') {
            Some(rest) => plain.push_str(rest),
            None => plain.extend(["\x1b[", piece]),
        }
    }
    escaped(&plain.replace('\t', "    "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_cannot_control_a_terminal() {
        assert_eq!(readable(b"\x1b[1;31mred\x1b[0m\tx\r\n"), "red    x");
        assert_eq!(
            readable(b"\x1b[2J\x1b]0;title\x07 \xff"),
            "\\u{1b}[2J\\u{1b}]0;title\\u{7} \u{fffd}"
        );
    }

    #[test]
    fn a_label_names_the_process() {
        let label = |file: &str| {
            let (node, file) = ("n1".to_owned(), file.to_owned());
            Source { node, file }.label()
        };
        assert_eq!(
            ["stderr.log", "sentinel-stdout.log", "client.log"].map(label),
            ["n1", "n1/sentinel", "n1/client"]
        );
    }
}
