//! Parses the first few operations to confirm the format, and to see whether they have its standard
//! layout.

use crate::history::Op;

use super::comments;
use super::csv::CSV;
use super::error::Foreign;
use super::fields::Context;
use super::{FORMATS, Format, Step};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Beginning {
    /// The text contains no readable operation.
    Unreadable,
    Readable,
    /// Readable, and the events are numbered.
    Indexed,
    /// The records are in another layout.
    Foreign,
}

/// How many events to parse. A later record in another layout makes the caller start again.
const EVENTS_MAX: u64 = 64;

/// Finds a format that can parse the first operation. If `asked` is set, only that format is tried.
/// Almost any words make the header of a table, and any object a record, so neither is enough.
pub(super) fn recognised(text: &str, asked: Option<&'static Format>) -> Option<&'static Format> {
    FORMATS.into_iter().find(|format| {
        asked.is_none_or(|asked| asked.name == format.name)
            && format.name != CSV.name
            && (format.detect)(text.trim_start())
            && of(format, text, true) != Beginning::Unreadable
    })
}

pub(super) fn of(format: &Format, text: &str, skips_bad_lines: bool) -> Beginning {
    /// An index that no file has, to tell whether an event brings its own.
    const UNNUMBERED: u64 = u64::MAX;
    let (mut grammar, mut op) = ((format.grammar)(), Op::default());
    let (mut rest, mut beginning) = (text.trim_start(), Beginning::Unreadable);
    let (mut is_held, mut events) = (false, 0);
    while events < EVENTS_MAX {
        let context = Context {
            position: if events == 0 { 0 } else { UNNUMBERED },
            at_end: true,
            lenient: true,
            packs: false,
        };
        let has_begun = rest.len() < text.trim_start().len();
        let used = match grammar.next(rest, context, &mut op) {
            Ok(Step::Op { used }) => {
                let is_indexed = events > 0 && op.index != UNNUMBERED;
                beginning = if is_indexed { Beginning::Indexed } else { Beginning::Readable };
                events += 1;
                used
            }
            Ok(Step::Nothing { used }) => {
                is_held |= used > 1;
                used
            }
            // Leading comments are gone, unless they are the prefixes of lines.
            Err(_) if has_begun && comments::skipped(rest).len() < rest.len() => {
                rest.len() - comments::skipped(rest).len()
            }
            Err(fault) if fault.foreign.counts(skips_bad_lines) => return Beginning::Foreign,
            Err(fault) if fault.foreign == Foreign::No && fault.incomplete && events == 0 => {
                // Some grammars yield no operation until the input ends. `text` is only the start
                // of the input, so it may end before such a grammar has yielded anything.
                return match is_held {
                    true => Beginning::Readable,
                    false if holds_array(rest) => Beginning::Foreign,
                    false => beginning,
                };
            }
            Ok(Step::End) | Err(_) => break,
        };
        rest = rest[used..].trim_start();
    }
    beginning
}

/// Whether an unfinished JSON object holds an array of objects, which may be the history.
fn holds_array(text: &str) -> bool {
    let is_objects = |(at, _): (usize, &str)| text[at + 1..].trim_start().starts_with('{');
    text.starts_with('{') && text.contains("\":") && text.match_indices('[').any(is_objects)
}
