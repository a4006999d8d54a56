//! Recognizes comments between records, in the styles of common languages.
//!
//! The reader asks only after a grammar has rejected the text, so comments cost nothing elsewhere,
//! and a format may give these marks another meaning. JSON may also have them inside a record.

/// Where a comment ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comment {
    /// At the end of its line.
    Line,
    /// After this many bytes.
    Block(usize),
    /// It is a block whose end is not in the text.
    Open,
}

impl Comment {
    pub fn at_start(text: &str) -> Option<Comment> {
        let line = text.lines().next()?;
        let is_comment = match line.as_bytes() {
            [b'/', b'*', ..] => {
                let end = text[2..].find("*/");
                return Some(end.map_or(Comment::Open, |at| Comment::Block(at + 4)));
            }
            // EDN's tags and discarded forms, as in `#jepsen.history.Op{`, may be damaged events.
            [b'#', b'{', next, ..] => matches!(next, b'"' | b':'),
            [b'#', b'_' | b':', ..] => false,
            [b'#', next, ..] if next.is_ascii_alphabetic() => {
                !line[1..].contains(['{', '#']) && !line.starts_with("#jepsen.")
            }
            // A semicolon may also separate records.
            [b';', ..] => !line[1..].trim_start().starts_with(['{', '[']),
            [b'#' | b'%', ..] | [b'/', b'/', ..] | [b'-', b'-', b' ', ..] => true,
            _ => line == "--",
        };
        is_comment.then_some(Comment::Line)
    }
}

/// The text after any blanks and comments.
pub(super) fn skipped(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        text = match Comment::at_start(text) {
            Some(Comment::Line) => text.split_once('\n').map_or("", |(_, rest)| rest),
            Some(Comment::Block(length)) => &text[length..],
            Some(Comment::Open) | None => return text,
        };
    }
}

/// The length of the comments inside a JSON value, with the blanks after them. One that the text
/// cuts off takes all of it, so that the parser asks for more.
#[cold]
pub(super) fn length(text: &str) -> usize {
    let rest = skipped(text);
    let is_cut = rest == "/" || Comment::at_start(rest) == Some(Comment::Open);
    text.len() - if is_cut { 0 } else { rest.len() }
}
