//! The reader that all formats share.

use std::io::{self, BufRead};
use std::iter::FusedIterator;

use crate::history::Op;

use super::beginning::{self, Beginning};
use super::completions::Answers;
use super::error::{ParseError, ReadError, excerpt};
use super::fields::{Context, UNNAMED, missing_function};
use super::jepsen_log::JEPSEN_LOG;
use super::window::{Ending, OP_BYTES_MAX, Window};
use super::{
    FORMATS, Format, Grammar, Step, carriage_returns, cobra, compression, dbcop, edn,
    not_a_history, prefix, utf16, wrapped,
};

#[derive(Debug, Clone, Copy, Default)]
pub struct ReadOptions {
    /// If `None`, the format is detected from the start of the input.
    pub format: Option<&'static Format>,
    /// Skip unreadable lines instead of failing, and count them in [`OpReader::skipped`]. If any
    /// line is skipped, the verdict is unknown.
    pub skip_bad_lines: bool,
    /// Drop the last line if it is truncated. See [`OpReader::torn_line`].
    pub drop_torn_tail: bool,
    /// Assign operations without a process to [`MISSING_PROCESS`](super::MISSING_PROCESS).
    pub lenient: bool,
}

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
    /// Present only if the history's completions omit the function name.
    answers: Option<Answers>,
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
const TORN_ADVICE: &str = "if the writer was killed mid-line, pass --drop-torn-line";

/// Opens a plain, gzip or zstd history. `source` is the file name to use in error messages.
///
/// Fails if the input is unreadable or matches no format. Empty input is an empty history.
pub fn open(
    input: Box<dyn BufRead>,
    source: &str,
    options: ReadOptions,
) -> Result<OpReader, ReadError> {
    let start_error = |cause| ReadError::Io {
        file: source.to_owned(),
        line: 1,
        column: 1,
        advice: advice_on(&cause),
        cause,
    };
    let unpacked = compression::unpacked(input)
        .and_then(utf16::decoded)
        .and_then(cobra::decoded)
        .and_then(dbcop::decoded);
    let mut window = open_window(unpacked.map_err(start_error)?).map_err(start_error)?;
    let mut notes = Vec::new();
    let mut format = options
        .format
        .map_or_else(|| recognised(&window, source), Ok);
    let mut beginning = beginning_of(&format, &window);
    if beginning == Beginning::Unreadable
        && let Some((prefix, known)) = prefix::find(window.text(), options.format)
    {
        format = Ok(known);
        if !prefix.is_empty() {
            let shown = prefix.shown(window.text());
            notes.push(format!("a log, ignoring line prefixes such as `{shown}`"));
            window = open_window(prefix.strip(window.into_input())).map_err(start_error)?;
        }
        beginning = beginning_of(&format, &window);
    } else if beginning == Beginning::Unreadable
        && let Some(known) = wrapped::find(window.text(), options.format)
    {
        format = Ok(known);
        notes.push("a JSON log in which each record wraps one line of the history".to_owned());
        window = open_window(wrapped::strip(window.into_input())).map_err(start_error)?;
        beginning = beginning_of(&format, &window);
    }
    let format = format?;
    Ok(OpReader {
        file: source.to_owned(),
        window,
        format,
        grammar: (format.grammar)(),
        options,
        packs: false,
        answers: (beginning == Beginning::Unnamed).then(Answers::default),
        position: 0,
        is_written: false,
        skipped: Skipped::default(),
        torn: None,
        is_end_doubtful: false,
        notes,
        finished: false,
    })
}

/// Opens a window at the first non-blank text of the input.
fn open_window(input: Box<dyn BufRead>) -> io::Result<Window> {
    let mut window = Window::new(input);
    window.grow()?;
    if carriage_returns::end_lines(window.text()) {
        window = Window::new(carriage_returns::replaced(window.into_input()));
        window.grow()?;
    }
    if window.text().starts_with('\u{feff}') {
        window.consume('\u{feff}'.len_utf8());
    }
    window.skip_blanks();
    Ok(window)
}

/// Checks that the first operations can be parsed. Jepsen logs are exempt, as they can start with
/// any text.
fn beginning_of(format: &Result<&Format, ReadError>, window: &Window) -> Beginning {
    match format {
        Ok(format) if format.name == JEPSEN_LOG.name => Beginning::Readable,
        Ok(format) => beginning::of(format, window.text()),
        Err(ReadError::UnknownFormat { .. }) => Beginning::Unreadable,
        Err(_) => Beginning::Readable,
    }
}

fn recognised(window: &Window, source: &str) -> Result<&'static Format, ReadError> {
    let text = window.text();
    if let Some(stranger) = not_a_history::recognised(text, window.ending()) {
        return Err(ReadError::Stranger {
            file: source.to_owned(),
            what: stranger.what,
            advice: stranger.advice,
        });
    }
    if let Some(format) = FORMATS.into_iter().find(|format| (format.detect)(text)) {
        return Ok(format);
    }
    let found = match window.ending() {
        Ending::NotUtf8(byte) if text.is_empty() => not_utf8(byte),
        _ if text.is_empty() => return Ok(&edn::EDN),
        _ => excerpt(text),
    };
    Err(ReadError::UnknownFormat {
        file: source.to_owned(),
        found,
        known: FORMATS.map(|format| format.name).join(", "),
        advice: "check that this is a history, or specify its format",
    })
}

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
        self.is_written.then(|| self.window.line())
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
        let read = self.read(op);
        self.finished = !matches!(read, Ok(true));
        read
    }

    fn read(&mut self, op: &mut Op) -> Result<bool, ReadError> {
        loop {
            self.window.skip_blanks();
            let at_end = self.window.ending() == Ending::End;
            let text = self.window.text();
            if text.is_empty() && !at_end {
                self.grow(None)?;
                continue;
            }
            let lenient = self.options.lenient;
            let context = Context {
                position: self.position,
                at_end,
                lenient,
                packs: self.packs,
            };
            match self
                .grammar
                .next(text, context, op)
                .map_err(|fault| zeroed(text, fault))
            {
                Ok(Step::Op { used }) => {
                    if let Some(answers) = &mut self.answers {
                        answers.pass(op);
                    }
                    if op.f == UNNAMED {
                        self.skip_bad_line(*missing_function(0))?;
                        continue;
                    }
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
                Err(fault) if fault.incomplete && !at_end => self.grow(Some(*fault))?,
                Err(fault) if self.is_torn(&fault, at_end) => {
                    let length = text.len();
                    let torn = self.malformed(*fault);
                    self.torn.get_or_insert(torn);
                    // Keep going: some formats yield buffered operations at the end.
                    self.window.consume(length);
                }
                Err(fault) => self.skip_bad_line(*fault)?,
            }
        }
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
        let error = self.malformed(fault);
        if !self.options.skip_bad_lines {
            return Err(error);
        }
        self.skipped.count += 1;
        if self.skipped.first.len() < Skipped::KEPT_MAX {
            self.skipped.first.push(error);
        }
        self.grammar.skipped_line();
        let skipped = self.window.skip_line();
        skipped.map_err(|cause| self.io_error(cause))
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
        let advice = fault
            .advice
            .unwrap_or(if torn { TORN_ADVICE } else { FIX_ADVICE });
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
