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
    /// Where the lines begin that [`Text::command`] added.
    commands: Vec<usize>,
}

impl Text {
    /// Like [`field`], for a long command. It is wrapped between options, as a shell allows.
    pub fn command(&mut self, name: &str, command: &str) {
        self.commands.push(self.text.len());
        self.copyable(name, [command]);
    }

    /// Appends whole lines that users may copy.
    pub(crate) fn unwrapped(&mut self, lines: &str) {
        self.whole
            .push(self.text.len()..self.text.len() + lines.len());
        self.text.push_str(lines);
    }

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
            ..Text::default()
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
        if text.commands.contains(&at) {
            wrap_command(&mut out, line, width);
        } else if text.whole.iter().any(|range| range.contains(&at)) {
            out.push_str(line);
        } else {
            wrap(&mut out, line, width);
        }
        out.push('\n');
        at += line.len() + 1;
    }
    out
}

/// Appends a command, and continues it with a backslash before an option that does not fit.
fn wrap_command(out: &mut String, line: &str, width: usize) {
    const CONTINUED: &str = " \\";
    let (mut column, mut is_quoted) = (0, false);
    for (n, part) in line.split(" --").enumerate() {
        let part = if n == 0 { part.to_owned() } else { format!(" --{part}") };
        if n > 0 && !is_quoted && column + columns(&part) + CONTINUED.len() > width {
            column = INDENT + 1;
            let _ = write!(out, "{CONTINUED}\n{:column$}", "");
        }
        out.push_str(&part);
        column += columns(&part);
        is_quoted ^= part.replace(r"'\''", "").matches('\'').count() % 2 == 1;
    }
}

/// The width of a text. Escape sequences have none.
fn columns(text: &str) -> usize {
    anstream::adapter::strip_str(text)
        .to_string()
        .chars()
        .count()
}

/// Appends `line`, wrapped at `width` columns. Never splits a word.
fn wrap(out: &mut String, line: &str, width: usize) {
    let indent = if line.starts_with(' ') { INDENT } else { 0 };
    let mut column = 0;
    for (n, word) in line.split(' ').enumerate() {
        let length = columns(word);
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
    fn a_command_is_continued_only_outside_quotes() {
        let mut out = String::new();
        wrap_command(&mut out, r"run 'it'\''s --quoted' --seed 1", 10);
        let lines = Vec::from_iter(out.lines().map(str::trim));
        assert_eq!(lines, [r"run 'it'\''s --quoted' \", "--seed 1"]);
    }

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
