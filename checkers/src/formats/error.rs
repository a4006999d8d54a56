//! Errors in history files, with their position and a suggested fix.

use std::borrow::Cow;
use std::io;

use thiserror::Error;

/// An error from reading a history. Lines and columns start at 1. Columns are measured in
/// characters, not bytes.
#[derive(Debug, Error)]
pub enum ReadError {
    /// The text does not match the format.
    #[error("{file}:{line}:{column}: {found}, expected {expected}; {advice}")]
    Malformed {
        file: String,
        line: u64,
        column: u64,
        /// The offending text, shortened and escaped.
        found: String,
        expected: String,
        advice: String,
    },
    /// A disk error, or a corrupted or truncated compressed stream.
    #[error("{file}:{line}:{column}: reading stopped here: {cause}; {advice}")]
    Io {
        file: String,
        line: u64,
        column: u64,
        #[source]
        cause: io::Error,
        advice: &'static str,
    },
    /// The file was recognized as something other than a history.
    #[error("{file}:1:1: this is {what}, not a history; {advice}")]
    Stranger {
        file: String,
        what: &'static str,
        advice: &'static str,
    },
    /// No entry in [`FORMATS`](super::FORMATS) recognizes the first bytes.
    #[error("{file}:1:1: {found} matches no known format, expected one of {known}; {advice}")]
    UnknownFormat {
        file: String,
        found: String,
        known: String,
        advice: &'static str,
    },
}

impl ReadError {
    /// The 1-based line and column.
    pub fn position(&self) -> (u64, u64) {
        match self {
            ReadError::Malformed { line, column, .. } | ReadError::Io { line, column, .. } => {
                (*line, *column)
            }
            ReadError::Stranger { .. } | ReadError::UnknownFormat { .. } => (1, 1),
        }
    }
}

/// A parse error, before the reader adds the file name and line number.
#[derive(Debug)]
pub(super) struct ParseError {
    /// The byte offset of the error in the parser's input.
    pub at: usize,
    /// Describes the offending input. If `None`, the reader quotes the text at `at`.
    pub found: Option<String>,
    pub expected: Cow<'static, str>,
    pub advice: Option<&'static str>,
    /// The text ended in the middle of an operation, so parsing may succeed with more text.
    pub incomplete: bool,
    pub foreign: Foreign,
}

/// Whether the text is a record in another layout, rather than a damaged event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Foreign {
    No,
    Perhaps,
    Surely,
}

impl Foreign {
    /// A user who skips bad lines expects damage.
    pub fn counts(self, skips_bad_lines: bool) -> bool {
        self == Foreign::Surely || self == Foreign::Perhaps && !skips_bad_lines
    }
}

/// The error is boxed to keep the result small on the success path.
pub(super) type Parsed<T> = Result<T, Box<ParseError>>;

impl ParseError {
    pub fn bad(at: usize, expected: impl Into<Cow<'static, str>>) -> Box<ParseError> {
        Box::new(ParseError {
            at,
            found: None,
            expected: expected.into(),
            advice: None,
            incomplete: false,
            foreign: Foreign::No,
        })
    }

    pub fn found(
        at: usize,
        found: impl Into<String>,
        expected: impl Into<Cow<'static, str>>,
    ) -> Box<ParseError> {
        let mut fault = ParseError::bad(at, expected);
        fault.found = Some(found.into());
        fault
    }

    /// The text ends prematurely at `at`.
    pub fn cut(at: usize, expected: impl Into<Cow<'static, str>>) -> Box<ParseError> {
        let mut fault = ParseError::bad(at, expected);
        fault.incomplete = true;
        fault
    }

    /// Marks the error as incomplete: the last line has no newline and may be truncated.
    pub fn cut_off(mut self: Box<ParseError>) -> Box<ParseError> {
        self.incomplete = true;
        self
    }

    pub fn foreign(mut self: Box<ParseError>, foreign: Foreign) -> Box<ParseError> {
        self.foreign = foreign;
        self
    }

    /// Clears the `incomplete` flag: the line has ended, so more text cannot help.
    pub fn ended_by_line(mut self: Box<ParseError>) -> Box<ParseError> {
        if self.incomplete {
            self.incomplete = false;
            self.found = Some("the line ends too early".to_owned());
        }
        self
    }
}

const EXCERPT_CHARS_MAX: usize = 32;

/// Quotes the token at the start of `text`, escaped and shortened.
pub(super) fn excerpt(text: &str) -> String {
    let line = text.split(['\n', '\r']).next().unwrap_or_default();
    if line.is_empty() {
        return "an empty line".to_owned();
    }
    let mut shown: String = line.chars().take(EXCERPT_CHARS_MAX).collect();
    let shortened = shown.len() < line.len();
    if shortened {
        shown.push('…');
    }
    let mut quoted = String::from("`");
    for c in shown.chars() {
        if c.is_control() {
            quoted.extend(c.escape_default());
        } else {
            quoted.push(c);
        }
    }
    quoted.push('`');
    quoted
}
