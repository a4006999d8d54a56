//! Streaming readers and writers for history files.
//!
//! Each format has a module and an entry in [`FORMATS`]. The entry provides a detection function
//! and a [`Grammar`], which parses one operation at a time. All formats share the sliding
//! [`window`], decompression, error reporting, and the handling of bad or truncated lines.
//!
//! A reader yields one operation at a time and buffers only its window, so memory use does not
//! depend on the length of the history. Only records in another [`layout`], and events that must be
//! sorted, are held in memory. Input is untrusted: [`DEPTH_MAX`], [`OP_BYTES_MAX`] and
//! [`OP_VALUES_MAX`] limit the cost of one operation.

pub mod cobra;
pub mod edn;
pub mod json_lines;

mod arrangement;
mod awdit;
mod beginning;
mod by_time;
mod carriage_returns;
mod chronos;
pub(crate) mod codes;
mod comments;
mod compression;
mod csv;
mod dbcop;
mod dbcop_yaml;
mod error;
mod etcd_report;
mod extras;
mod fields;
mod hindsight;
pub(crate) mod hints;
mod in_order;
mod jepsen_log;
mod json;
mod json_array;
mod layout;
pub(crate) mod lexicon;
pub(crate) mod map;
mod names;
mod not_a_history;
mod objects;
mod options;
mod packing;
mod parts;
mod pieces;
mod plume;
mod porcupine_kv;
mod predicted_keys;
mod prefix;
mod quoted;
mod reader;
mod records;
mod routes;
mod scan;
mod scratch;
pub(crate) mod swaps;
mod times;
mod transaction;
pub(crate) mod unused;
mod utf16;
mod window;
mod wrapped;
mod write;
pub mod zstd;

#[cfg(test)]
mod tests;

use std::fmt;

pub use compression::{UNPACKED_FREE_BYTES, UNPACKED_RATIO_MAX};
pub use error::ReadError;
pub use fields::MISSING_PROCESS;
pub use layout::FIELDS_MAX;
pub(crate) use lexicon::plain as plain_name;
pub use map::{Map, Rival};
pub use options::ReadOptions;
pub use parts::are_parts_of_one_run;
pub use reader::{OpReader, Part, Skipped, open, open_joined, open_mapped};
pub use scan::{DEPTH_MAX, OP_VALUES_MAX};
pub(crate) use times::seconds_in;
pub use window::OP_BYTES_MAX;
pub use write::{OpWriter, Unwritable};

use error::{ParseError, Parsed};
use fields::Context;

use crate::history::Op;

pub struct Format {
    /// The name that selects this format.
    pub name: &'static str,
    pub about: &'static str,
    /// Whether the format records session order but no times.
    pub sessions_only: bool,
    /// The name of the consistency model to check, if the format overrides the default.
    pub promise: Option<&'static str>,
    /// Whether the text looks like this format. Leading whitespace is already trimmed.
    detect: fn(&str) -> bool,
    grammar: fn() -> Box<dyn Grammar>,
    writer: Option<fn() -> Box<dyn OpWriter>>,
}

/// All formats, in detection order.
pub static FORMATS: [&Format; 15] = [
    &jepsen_log::JEPSEN_LOG,
    &jepsen_log::HISTORY_TXT,
    &porcupine_kv::PORCUPINE_KV,
    &plume::PLUME,
    &awdit::AWDIT,
    &dbcop::DBCOP,
    &dbcop_yaml::DBCOP_YAML,
    &cobra::COBRA,
    &chronos::CHRONOS,
    &etcd_report::ETCD_REPORT,
    &records::CALLS,
    &json_lines::JSON_LINES,
    &json_array::JSON_ARRAY,
    &edn::EDN,
    &csv::CSV,
];

impl Format {
    pub fn from_name(name: &str) -> Option<&'static Format> {
        FORMATS.into_iter().find(|format| format.name == name)
    }

    /// Creates a writer, or returns `None` if the format is read-only.
    pub fn writer(&self) -> Option<Box<dyn OpWriter>> {
        self.writer.map(|make| make())
    }
}

impl fmt::Debug for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// The result of one parsing step. `used` is the number of bytes consumed.
enum Step {
    Op {
        used: usize,
    },
    /// Text that is not an operation, such as a comment or an enclosing bracket.
    Nothing {
        used: usize,
    },
    /// The normal end of the history.
    End,
}

/// An incremental parser for one format.
trait Grammar {
    /// Parses the start of `text`, which has no leading whitespace. The parsed operation overwrites
    /// `op`, so that allocations are reused.
    ///
    /// Unless [`Context::at_end`] is set, `text` may be cut off at any point. If this method
    /// returns an error marked as incomplete, the reader retries with more text. `text` is empty
    /// only at the end of the input.
    fn next(&mut self, text: &str, context: Context, op: &mut Op) -> Parsed<Step>;

    /// The fields beyond the standard ones, in formats that can have any.
    fn extras(&self) -> Option<&extras::Extras> {
        None
    }

    /// Called when the reader skips an unreadable line.
    fn skipped_line(&mut self) {}

    /// Whether it is safe to drop a truncated operation at the end of the file. It is unsafe if the
    /// file is grouped by session, because the truncation may also have removed whole sessions.
    fn may_drop_truncated_end(&self) -> bool {
        true
    }

    /// Whether the last value in the file may be truncated even though it parsed successfully.
    fn may_be_torn(&self, _text: &str) -> bool {
        false
    }
}

/// Returns the line at offset `at`, without its newline. The flag is true if it had a newline.
fn line_at(text: &str, at: usize, context: Context) -> Parsed<(&str, bool)> {
    let rest = &text[at..];
    match memchr::memchr(b'\n', rest.as_bytes()) {
        Some(length) => Ok((&rest[..length], true)),
        None if context.at_end => Ok((rest, false)),
        None => Err(ParseError::cut(text.len(), "the end of the line")),
    }
}
