//! Handles bare carriage returns as line endings, as written by old Macs and some spreadsheets.

use std::io::{self, BufRead, BufReader, Read};

/// Whether the text has carriage returns but no newlines.
pub(super) fn end_lines(text: &str) -> bool {
    let has = |byte| memchr::memchr(byte, text.as_bytes()).is_some();
    !has(b'\n') && has(b'\r')
}

/// Replaces carriage returns with newlines.
pub(super) fn replaced(input: Box<dyn BufRead>) -> Box<dyn BufRead> {
    Box::new(BufReader::new(Returns(input)))
}

struct Returns(Box<dyn BufRead>);

impl Read for Returns {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.0.read(into)?;
        let returns = into[..read].iter_mut().filter(|byte| **byte == b'\r');
        returns.for_each(|byte| *byte = b'\n');
        Ok(read)
    }
}
