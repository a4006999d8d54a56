//! Parses the first few operations to confirm the format and to see whether completions name their
//! function.

use crate::history::Op;

use super::fields::{Context, UNNAMED};
use super::{FORMATS, Format, Step};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Beginning {
    /// The text contains no readable operation.
    Unreadable,
    Readable,
    /// The first completion does not name its function, so the reader must track pending
    /// invocations. Other histories avoid that cost.
    Unnamed,
}

/// Finds a format that can parse the first operation. Tries only `asked`, if given.
pub(super) fn recognised(text: &str, asked: Option<&'static Format>) -> Option<&'static Format> {
    FORMATS.into_iter().find(|format| {
        asked.is_none_or(|asked| asked.name == format.name)
            && (format.detect)(text.trim_start())
            && of(format, text) != Beginning::Unreadable
    })
}

/// Parses the start of `text` as `format`.
pub(super) fn of(format: &Format, text: &str) -> Beginning {
    let context = Context {
        position: 0,
        at_end: true,
        lenient: true,
        packs: false,
    };
    let (mut grammar, mut op) = ((format.grammar)(), Op::default());
    let (mut rest, mut beginning) = (text.trim_start(), Beginning::Unreadable);
    let mut is_held = false;
    loop {
        let used = match grammar.next(rest, context, &mut op) {
            Ok(Step::Op { .. }) if op.f == UNNAMED => return Beginning::Unnamed,
            Ok(Step::Op { used }) => {
                beginning = Beginning::Readable;
                if op.kind.is_completion() && op.process.client().is_some() {
                    return beginning;
                }
                used
            }
            Ok(Step::Nothing { used }) => {
                is_held |= used > 1;
                used
            }
            // Some grammars yield nothing until the end of the input, and this text is only a
            // prefix.
            Err(fault) if fault.incomplete && is_held => return Beginning::Readable,
            Ok(Step::End) | Err(_) => return beginning,
        };
        rest = rest[used..].trim_start();
    }
}
