//! The reader that all formats share.

mod joined;
mod mapped;
mod opening;
mod voids;

use std::io;
use std::iter::FusedIterator;

pub use joined::{Part, open_joined};
pub use opening::{open, open_mapped};

use crate::history::Op;

use super::by_time::Line;
use super::comments::Comment;
use super::error::{Foreign, ParseError, ReadError, excerpt};
use super::fields::Context;
use super::layout::Guesses;
use super::map::Map;
use super::options::ReadOptions;
use super::window::{Ending, OP_BYTES_MAX, Window};
use super::{Format, Grammar, Step};
use mapped::Stage;
use voids::Voids;

/// The lines that were skipped as unreadable.
#[derive(Debug, Default)]
pub struct Skipped {
    pub count: u64,
    /// The first few errors.
    pub first: Vec<ReadError>,
}

impl Skipped {
    pub const KEPT_MAX: usize = 8;
}

/// An iterator over the operations of a history. It stops after the first error.
pub struct OpReader {
    file: String,
    window: Window,
    format: &'static Format,
    grammar: Box<dyn Grammar>,
    options: ReadOptions,
    packs: bool,
    /// Whether events go from the grammar straight to the caller.
    is_direct: bool,
    stage: Stage,
    map: Map,
    guesses: Guesses,
    voids: Voids,
    /// The remaining events, if they were merged by time or revised.
    held: Option<Box<dyn Iterator<Item = Line>>>,
    /// The line of the last event, if it was held in memory.
    held_line: Option<u64>,
    has_indices: bool,
    needs_whole_file: bool,
    position: u64,
    /// Whether the last operation came directly from the text rather than from a buffer.
    is_written: bool,
    skipped: Skipped,
    torn: Option<ReadError>,
    is_end_doubtful: bool,
    notes: Vec<String>,
    finished: bool,
}

const IO_ADVICE: &str = "the file may be truncated or corrupted: copy it again";
const UNPACK_ADVICE: &str =
    "if this really is a history, decompress it first: `zcat FILE | faultbench check -`";
const MEMORY_ADVICE: &str = "check only part of the file, or use a machine with more memory";
const FIX_ADVICE: &str = "fix this line, or pass --skip-bad-lines to skip it";
const WHOLE_ADVICE: &str = "pass --map layout=whole to infer the layout from the whole file";
const TORN_ADVICE: &str = "if the writer was killed mid-line, pass --drop-torn-line";

fn advice_on(cause: &io::Error) -> &'static str {
    match cause.kind() {
        io::ErrorKind::FileTooLarge => UNPACK_ADVICE,
        io::ErrorKind::OutOfMemory => MEMORY_ADVICE,
        _ => IO_ADVICE,
    }
}

/// Treats trailing NUL bytes as truncation. After a power loss, a file may end in zeroed blocks.
#[cold]
fn zeroed(text: &str, fault: Box<ParseError>) -> Box<ParseError> {
    let written = text.trim_end_matches('\0');
    if written.len() < text.len() && !written.contains('\n') {
        fault.cut_off()
    } else {
        fault
    }
}

fn not_utf8(byte: u8) -> String {
    format!("the byte 0x{byte:02x} (invalid UTF-8)")
}

impl OpReader {
    pub fn format(&self) -> &'static Format {
        self.format
    }

    /// The 1-based line on which the last operation ended. `None` if the operation was buffered.
    pub fn line(&mut self) -> Option<u64> {
        self.held_line
            .or_else(|| self.is_written.then(|| self.window.line()))
    }

    /// The lines that [`ReadOptions::skip_bad_lines`] has skipped so far.
    pub fn skipped(&self) -> &Skipped {
        &self.skipped
    }

    /// The line that [`ReadOptions::drop_torn_tail`] dropped. Valid once reading has finished.
    pub fn torn_line(&self) -> Option<&ReadError> {
        self.torn.as_ref()
    }

    /// Whether the last value may be truncated. Valid once reading has finished.
    pub fn is_end_doubtful(&self) -> bool {
        self.is_end_doubtful
    }

    /// Notes for the user on how ambiguous input was interpreted.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Makes the reader yield typical transactions as [`Value::Packed`], which is much cheaper than
    /// nested lists. Other transactions remain lists, so the caller must handle both.
    ///
    /// [`Value::Packed`]: crate::Value::Packed
    pub fn pack_transactions(&mut self) {
        self.packs = true;
    }

    /// Reads the next operation into `op`. This is faster than the iterator because it reuses
    /// allocations. Returns false at the end of the history, and on every call after an error.
    pub fn next_into(&mut self, op: &mut Op) -> Result<bool, ReadError> {
        if self.finished {
            return Ok(false);
        }
        let read = if self.is_direct { self.read(op) } else { self.read_mapped(op) };
        if let Ok(true) = read {
            return Ok(true);
        }
        self.finished = true;
        read
    }

    #[inline(always)]
    fn read(&mut self, op: &mut Op) -> Result<bool, ReadError> {
        loop {
            self.window.skip_blanks();
            let at_end = self.window.ending() == Ending::End;
            let text = self.window.text();
            if text.is_empty() && !at_end {
                self.grow(None)?;
                continue;
            }
            let context = Context {
                position: self.position,
                at_end,
                lenient: self.options.lenient,
                packs: self.packs,
            };
            match self.grammar.next(text, context, op) {
                Ok(Step::Op { used }) => {
                    if used == text.len() && self.grammar.may_be_torn(text) && self.doubt_end() {
                        return Ok(false);
                    }
                    self.window.consume(used);
                    self.position += 1;
                    self.is_written = used > 0;
                    return Ok(true);
                }
                Ok(Step::Nothing { used }) => self.window.consume(used),
                Ok(Step::End) => return Ok(false),
                Err(fault) => self.recover(fault)?,
            }
        }
    }

    /// Gets past an operation that could not be parsed, if more text or an option allows that.
    #[cold]
    #[inline(never)]
    fn recover(&mut self, fault: Box<ParseError>) -> Result<(), ReadError> {
        let at_end = self.window.ending() == Ending::End;
        match Comment::at_start(self.window.text()) {
            Some(Comment::Line) => {
                return self
                    .window
                    .skip_line()
                    .map_err(|cause| self.io_error(cause));
            }
            Some(Comment::Block(length)) => {
                self.window.consume(length);
                return Ok(());
            }
            Some(Comment::Open) if !at_end => return self.grow(None),
            // The window may end inside the mark of a comment.
            None if !at_end && self.window.text().len() < 3 => return self.grow(Some(*fault)),
            Some(Comment::Open) | None => {}
        }
        let fault = *zeroed(self.window.text(), fault);
        if fault.incomplete && !at_end {
            return self.grow(Some(fault));
        }
        if !self.is_torn(&fault, at_end) {
            return self.skip_bad_line(fault);
        }
        let torn = self.malformed(fault);
        self.torn.get_or_insert(torn);
        // Keep going: some formats yield buffered operations at the end.
        self.window.consume(self.window.text().len());
        Ok(())
    }

    fn is_torn(&self, fault: &ParseError, at_end: bool) -> bool {
        self.options.drop_torn_tail
            && fault.incomplete
            && at_end
            && self.grammar.may_drop_truncated_end()
    }

    /// Handles a possibly truncated last line. Returns true if the line was dropped.
    #[cold]
    fn doubt_end(&mut self) -> bool {
        let fault = ParseError::cut(self.window.text().len(), "the end of the line");
        let torn = self.malformed(*fault);
        if self.options.drop_torn_tail {
            self.torn = Some(torn);
        } else {
            self.is_end_doubtful = true;
        }
        self.options.drop_torn_tail
    }

    /// Reads more text. `unfinished` is the error from parsing the partial operation, if any.
    #[cold]
    fn grow(&mut self, unfinished: Option<ParseError>) -> Result<(), ReadError> {
        let expected = match &unfinished {
            Some(fault) => fault.expected.clone(),
            None => "an operation".into(),
        };
        if let Ending::NotUtf8(byte) = self.window.ending() {
            let at = self.window.text().len();
            return self.skip_bad_line(*ParseError::found(at, not_utf8(byte), expected));
        }
        if self.window.is_full() {
            let found = format!("an operation longer than {} MiB", OP_BYTES_MAX >> 20);
            return self.skip_bad_line(*ParseError::found(0, found, expected));
        }
        self.window.grow().map_err(|cause| self.io_error(cause))
    }

    /// Skips the first line of the bad operation, or fails if skipping is not allowed.
    fn skip_bad_line(&mut self, fault: ParseError) -> Result<(), ReadError> {
        self.needs_whole_file |= fault.foreign.counts(self.options.skip_bad_lines);
        self.skip(self.malformed(fault))?;
        self.grammar.skipped_line();
        let skipped = self.window.skip_line();
        skipped.map_err(|cause| self.io_error(cause))
    }

    /// Counts an unreadable line, or fails if skipping is not allowed.
    fn skip(&mut self, error: ReadError) -> Result<(), ReadError> {
        if !self.options.skip_bad_lines {
            return Err(error);
        }
        self.skipped.count += 1;
        if self.skipped.first.len() < Skipped::KEPT_MAX {
            self.skipped.first.push(error);
        }
        Ok(())
    }

    fn malformed(&self, fault: ParseError) -> ReadError {
        let text = self.window.text();
        let at = fault.at.min(text.len());
        let (line, column) = self.window.position(at);
        let at_end = self.window.ending() == Ending::End;
        let torn = fault.incomplete && at_end && self.grammar.may_drop_truncated_end();
        let found = match fault.found {
            Some(found) => found,
            None if fault.incomplete => "the file ends too early".to_owned(),
            None => excerpt(text.get(at..).unwrap_or_default()),
        };
        let advice = fault.advice.unwrap_or(match fault.foreign {
            _ if torn => TORN_ADVICE,
            Foreign::Surely => WHOLE_ADVICE,
            Foreign::No | Foreign::Perhaps => FIX_ADVICE,
        });
        ReadError::Malformed {
            file: self.file.clone(),
            line,
            column,
            found,
            expected: fault.expected.into_owned(),
            advice: advice.to_owned(),
        }
    }

    fn io_error(&self, cause: io::Error) -> ReadError {
        let (line, column) = self.window.position(self.window.text().len());
        ReadError::Io {
            file: self.file.clone(),
            line,
            column,
            advice: advice_on(&cause),
            cause,
        }
    }
}

impl Iterator for OpReader {
    type Item = Result<Op, ReadError>;

    fn next(&mut self) -> Option<Result<Op, ReadError>> {
        let mut op = Op::default();
        match self.next_into(&mut op) {
            Ok(true) => Some(Ok(op)),
            Ok(false) => None,
            Err(error) => Some(Err(error)),
        }
    }
}

impl FusedIterator for OpReader {}
