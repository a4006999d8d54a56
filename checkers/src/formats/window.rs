//! A sliding window of valid UTF-8 over an input of any length.
//!
//! The window holds the text that has been read but not yet consumed. If an operation extends past
//! the end of the window, the window grows and the parser retries. The window at least doubles each
//! time, so the total cost of retries is linear. [`OP_BYTES_MAX`] limits the window's size.
//!
//! The window validates UTF-8 as it reads, so parsers can work directly on a `str`.

use std::io::{self, BufRead, Read};
use std::mem;

/// The maximum size of an operation in a file. The largest real operations are reads of whole sets.
pub const OP_BYTES_MAX: usize = 64 << 20;

/// The number of bytes per read. A chunk is small enough to stay in the CPU cache until parsed.
const CHUNK_BYTES: usize = 64 << 10;

/// The state of the input just past the end of the window.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// More input may be available.
    Open,
    End,
    /// The next byte of the input is invalid UTF-8.
    NotUtf8(u8),
}

pub(super) struct Window {
    input: Box<dyn BufRead>,
    text: String,
    /// The offset of the unconsumed text.
    start: usize,
    /// Bytes read but not decoded: a partial character, or everything from an invalid byte onward.
    rest: Vec<u8>,
    ending: Ending,
    /// The 1-based line number of `text[0]`.
    line: u64,
    /// The 0-based column of `text[0]`, in characters.
    column: u64,
    /// The byte offset and line number cached by [`Window::line`].
    counted: (usize, u64),
}

impl Window {
    pub fn new(input: Box<dyn BufRead>) -> Window {
        Window {
            input,
            text: String::new(),
            start: 0,
            rest: Vec::new(),
            ending: Ending::Open,
            line: 1,
            column: 0,
            counted: (0, 1),
        }
    }

    /// Returns the unconsumed bytes followed by the rest of the input.
    pub fn into_input(self) -> Box<dyn BufRead> {
        let read = [self.text().as_bytes(), &self.rest].concat();
        Box::new(io::Cursor::new(read).chain(self.input))
    }

    /// The line number of the first unconsumed byte.
    pub fn line(&mut self) -> u64 {
        let (from, line) = self.counted;
        let passed = &self.text.as_bytes()[from..self.start];
        let lines = memchr::memchr_iter(b'\n', passed).count() as u64;
        self.counted = (self.start, line + lines);
        self.counted.1
    }

    pub fn text(&self) -> &str {
        &self.text[self.start..]
    }

    pub fn ending(&self) -> Ending {
        self.ending
    }

    /// Also consumes the rest of a character, since a parser may give up after its first byte.
    pub fn consume(&mut self, bytes: usize) {
        self.start += bytes;
        while self.start < self.text.len() && !self.text.is_char_boundary(self.start) {
            self.start += 1;
        }
    }

    pub fn skip_blanks(&mut self) {
        let bytes = self.text.as_bytes();
        while let Some(b' ' | b'\n' | b'\r' | b'\t') = bytes.get(self.start) {
            self.start += 1;
        }
    }

    /// Converts a byte offset in [`Window::text`] to a 1-based line and column.
    pub fn position(&self, offset: usize) -> (u64, u64) {
        let (line, column) = advance(self.line, self.column, &self.text[..self.start + offset]);
        (line, column + 1)
    }

    pub fn is_full(&self) -> bool {
        self.text.len() - self.start >= OP_BYTES_MAX
    }

    /// Drops the consumed text, then reads enough to double the window (at least one chunk).
    pub fn grow(&mut self) -> io::Result<()> {
        self.forget();
        match self.ending {
            Ending::Open => self.read(self.text.len().max(CHUNK_BYTES)),
            Ending::End | Ending::NotUtf8(_) => Ok(()),
        }
    }

    fn forget(&mut self) {
        (self.line, self.column) = advance(self.line, self.column, &self.text[..self.start]);
        self.text.drain(..self.start);
        self.start = 0;
        self.counted = (0, self.line);
    }

    /// Appends up to `wanted` bytes to the text.
    fn read(&mut self, wanted: usize) -> io::Result<()> {
        let mut bytes = mem::take(&mut self.text).into_bytes();
        bytes.append(&mut self.rest);
        let read = append(&mut self.input, &mut bytes, wanted);
        let is_end = matches!(read, Ok(length) if length < wanted);
        self.text = String::from_utf8(bytes).unwrap_or_else(|error| {
            let (valid, is_cut) = (
                error.utf8_error().valid_up_to(),
                error.utf8_error().error_len().is_none(),
            );
            let mut bytes = error.into_bytes();
            self.rest = bytes.split_off(valid);
            if !is_cut {
                self.ending = Ending::NotUtf8(self.rest[0]);
            } else if is_end {
                // The input ends in the middle of a character, so the last operation is truncated.
                self.rest.clear();
                bytes.extend_from_slice("\u{fffd}".as_bytes());
            }
            String::from_utf8(bytes).unwrap_or_default()
        });
        if is_end && self.rest.is_empty() {
            self.ending = Ending::End;
        }
        read.map(|_| ())
    }

    /// Skips past the next newline, even if it is beyond the end of the window.
    pub fn skip_line(&mut self) -> io::Result<()> {
        if let Some(length) = memchr::memchr(b'\n', self.text().as_bytes()) {
            self.consume(length + 1);
            return Ok(());
        }
        self.start = self.text.len();
        self.forget();
        if self.ending == Ending::End {
            return Ok(());
        }
        if let Some(length) = memchr::memchr(b'\n', &self.rest) {
            self.rest.drain(..=length);
            self.begin_line();
            return Ok(());
        }
        self.rest.clear();
        loop {
            let chunk = match self.input.fill_buf() {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                other => other?,
            };
            if chunk.is_empty() {
                self.ending = Ending::End;
                return Ok(());
            }
            let line_end = memchr::memchr(b'\n', chunk);
            let used = line_end.map_or(chunk.len(), |length| length + 1);
            self.input.consume(used);
            if line_end.is_some() {
                self.begin_line();
                return Ok(());
            }
        }
    }

    /// Updates the position after a line has been skipped.
    fn begin_line(&mut self) {
        self.ending = Ending::Open;
        (self.line, self.column) = (self.line + 1, 0);
        self.counted = (0, self.line);
    }
}

/// Appends up to `wanted` bytes, and returns their number. `read_to_end` would begin each chunk
/// with small reads.
fn append(input: &mut impl Read, bytes: &mut Vec<u8>, wanted: usize) -> io::Result<usize> {
    let start = bytes.len();
    let mut end = start;
    bytes.resize(start + wanted, 0);
    let mut read = Ok(());
    while end < bytes.len() && read.is_ok() {
        match input.read(&mut bytes[end..]) {
            Ok(0) => break,
            Ok(count) => end += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => read = Err(error),
        }
    }
    bytes.truncate(end);
    read.map(|()| end - start)
}

/// Returns the line and 0-based column at the end of `text`, given its starting position.
fn advance(line: u64, column: u64, text: &str) -> (u64, u64) {
    let bytes = text.as_bytes();
    match memchr::memrchr(b'\n', bytes) {
        None => (line, column + text.chars().count() as u64),
        Some(last) => {
            let lines = memchr::memchr_iter(b'\n', bytes).count() as u64;
            (line + lines, text[last + 1..].chars().count() as u64)
        }
    }
}
