//! Terminal layout: labelled fields and word wrapping.

use std::fmt::Write;
use std::io;
use std::ops::{Deref, DerefMut, Range};

use terminal_size::{Width, terminal_size_of};

use super::style::DIM;
pub use crate::text::names::counted;

/// Aligns continuation lines with a field's text.
const INDENT: usize = 16;
/// On terminals narrower than this, wrapping is left to the terminal.
const WIDTH_MIN: usize = 60;

/// Append-only output that may be wrapped, except for the lines that [`Text::copyable`] added.
#[derive(Debug, Default)]
pub struct Text {
    text: String,
    /// The byte ranges that are never wrapped.
    whole: Vec<Range<usize>>,
}

impl Text {
    /// Like [`fields`], for commands and paths. They stay on one line, so that users can copy them.
    pub fn copyable(&mut self, name: &str, lines: impl IntoIterator<Item = impl AsRef<str>>) {
        let start = self.text.len();
        fields(&mut self.text, name, lines);
        self.whole.push(start..self.text.len());
    }
}

impl From<String> for Text {
    fn from(text: String) -> Text {
        Text {
            text,
            whole: Vec::new(),
        }
    }
}

impl Deref for Text {
    type Target = String;

    fn deref(&self) -> &String {
        &self.text
    }
}

impl DerefMut for Text {
    fn deref_mut(&mut self) -> &mut String {
        &mut self.text
    }
}

/// Appends a line with the label `name`.
pub fn field(out: &mut String, name: &str, text: &str) {
    let _ = writeln!(out, "  {DIM}{name:<13}{DIM:#} {text}");
}

/// Appends several lines. Only the first line shows the label `name`.
pub fn fields(out: &mut String, mut name: &str, lines: impl IntoIterator<Item = impl AsRef<str>>) {
    for line in lines {
        field(out, std::mem::take(&mut name), line.as_ref());
    }
}

/// Wraps text to the terminal's width, if standard output is a terminal.
pub fn fitted(text: &Text) -> String {
    match terminal_size_of(io::stdout()) {
        Some((Width(width), _)) if usize::from(width) >= WIDTH_MIN => fit(text, width.into()),
        _ => text.text.clone(),
    }
}

fn fit(text: &Text, width: usize) -> String {
    let mut out = String::with_capacity(text.len() + text.len() / 8);
    let mut at = 0;
    for line in text.split_terminator('\n') {
        if text.whole.iter().any(|range| range.contains(&at)) {
            out.push_str(line);
        } else {
            wrap(&mut out, line, width);
        }
        out.push('\n');
        at += line.len() + 1;
    }
    out
}

/// Appends `line`, wrapped at `width` columns. Never splits a word.
fn wrap(out: &mut String, line: &str, width: usize) {
    let indent = if line.starts_with(' ') { INDENT } else { 0 };
    let mut column = 0;
    for (n, word) in line.split(' ').enumerate() {
        // Escape sequences have no width.
        let length = anstream::adapter::strip_str(word)
            .to_string()
            .chars()
            .count();
        let is_first = n == 0;
        if !is_first && column > INDENT && column + 1 + length > width {
            out.push('\n');
            out.push_str(&" ".repeat(indent));
            column = indent;
        } else if !is_first {
            out.push(' ');
            column += 1;
        }
        out.push_str(word);
        column += length;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_copyable_lines_stay_whole() {
        let mut text =
            Text::from("  again         one two \u{1b}[2mthree\u{1b}[0m four\n".to_owned());
        let start = text.len();
        text.copyable("found", ["a b c d e f g h i j k"]);
        let wrapped = "  again         one two \u{1b}[2mthree\u{1b}[0m\n                four\n";
        assert_eq!(fit(&text, 30), [wrapped, &text[start..]].concat());
        assert_eq!(fit(&text, 80), *text);
    }
}
