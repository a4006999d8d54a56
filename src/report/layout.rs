//! Terminal layout: labelled fields and word wrapping.

use std::fmt::Write;
use std::io;

use terminal_size::{Width, terminal_size_of};

use super::style::DIM;
pub use crate::common::names::counted;

/// Aligns continuation lines with a field's text.
const INDENT: usize = 16;
/// On terminals narrower than this, wrapping is left to the terminal.
const WIDTH_MIN: usize = 60;
/// Fields that are never wrapped, so that users can copy them.
const UNBROKEN: [&str; 4] = ["again", "next", "page", "plan"];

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
pub fn fitted(text: &str) -> String {
    match terminal_size_of(io::stdout()) {
        Some((Width(width), _)) if usize::from(width) >= WIDTH_MIN => fit(text, width.into()),
        _ => text.to_owned(),
    }
}

fn fit(text: &str, width: usize) -> String {
    let mut out = String::with_capacity(text.len() + text.len() / 8);
    for line in text.lines() {
        let plain = anstream::adapter::strip_str(line).to_string();
        let name = plain.split_whitespace().next().unwrap_or_default();
        if UNBROKEN.contains(&name) {
            out.push_str(line);
        } else {
            wrap(&mut out, line, width);
        }
        out.push('\n');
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
    fn continuation_lines_are_indented() {
        let text = "  found         one two \u{1b}[2mthree\u{1b}[0m four\n  page          a b c d e f g h\n";
        let fitted = "  found         one two \u{1b}[2mthree\u{1b}[0m\n                four\n\
                      \u{20} page          a b c d e f g h\n";
        assert_eq!(fit(text, 30), fitted);
        assert_eq!(fit(text, 80), text);
    }
}
