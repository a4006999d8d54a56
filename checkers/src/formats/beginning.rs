//! Parses the first few operations to confirm the format. Also detects whether completions include
//! the function name.

use crate::history::Op;

use super::fields::{Context, UNNAMED};
use super::{FORMATS, Format, Step};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Beginning {
    /// The text contains no readable operation.
    Unreadable,
    Readable,
    /// The first completion has no function name, so the reader must copy names from invocations.
    /// The reader tracks pending invocations only in this case.
    Unnamed,
}

/// Finds a format that can parse the first operation. If `asked` is set, only that format is tried.
pub(super) fn recognised(text: &str, asked: Option<&'static Format>) -> Option<&'static Format> {
    FORMATS.into_iter().find(|format| {
        asked.is_none_or(|asked| asked.name == format.name)
            && (format.detect)(text.trim_start())
            && of(format, text) != Beginning::Unreadable
    })
}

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
            // Some grammars yield no operation until the input ends. `text` is only the start of
            // the input, so it may end before such a grammar has yielded anything.
            Err(fault) if fault.incomplete && is_held => return Beginning::Readable,
            Ok(Step::End) | Err(_) => return beginning,
        };
        rest = rest[used..].trim_start();
    }
}
