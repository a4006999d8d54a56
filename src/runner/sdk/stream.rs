//! Splits what one writer sends into lines.

use std::sync::Arc;

use serde::de::IgnoredAny;

use super::Inbox;
use super::lenient::repaired;

pub const LINE_BYTES_MAX: usize = 4 << 20;

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

pub struct Stream {
    inbox: Arc<Inbox>,
    node: String,
    /// The line so far. `None` during a line that is too long.
    line: Option<Vec<u8>>,
    /// The file may also hold a program's own data.
    is_mixed: bool,
}

impl Stream {
    pub fn new(inbox: &Arc<Inbox>, node: &str) -> Stream {
        Stream {
            inbox: Arc::clone(inbox),
            node: node.to_owned(),
            line: Some(Vec::new()),
            is_mixed: false,
        }
    }

    /// Takes only the lines that have one of the SDKs' keys.
    pub fn among_other_lines(self) -> Stream {
        Stream {
            is_mixed: true,
            ..self
        }
    }

    fn takes(&self, line: &[u8]) -> bool {
        !self.is_mixed || String::from_utf8_lossy(line).contains("\"antithesis_")
    }

    pub fn push(&mut self, bytes: &[u8]) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let is_too_long = |line: &mut Vec<u8>| line.len() + piece.len() > LINE_BYTES_MAX;
            if self
                .line
                .take_if(is_too_long)
                .is_some_and(|it| self.takes(&it))
            {
                let limit = LINE_BYTES_MAX >> 20;
                let what = format!(
                    "wrote a line of over {limit} MiB to the SDK's output; shorten its details"
                );
                self.lose("long", &what);
            }
            self.line.iter_mut().for_each(|line| line.extend(piece));
            if piece.ends_with(b"\n") {
                self.end_line();
            }
        }
    }

    /// Takes a last line that lacks nothing but its newline.
    pub fn flush(&mut self) {
        let is_whole = |line: &Vec<u8>| {
            text(line).ends_with(b"}")
                && serde_json::from_str::<IgnoredAny>(&repaired(text(line))).is_ok()
        };
        if self.line.as_ref().is_some_and(is_whole) {
            self.end_line();
        }
    }

    /// Takes the line so far, because nothing more of it will come.
    pub fn end_line(&mut self) {
        let line = self.line.replace(Vec::new()).unwrap_or_default();
        if !text(&line).is_empty() && self.takes(&line) {
            self.inbox.take(&self.node, text(&line));
        }
    }

    /// See [`Inbox::lose`].
    pub fn lose(&self, topic: &'static str, what: &str) {
        self.inbox.lose(&self.node, topic, what);
    }
}

fn text(line: &[u8]) -> &[u8] {
    let line = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line);
    line.trim_ascii()
}
