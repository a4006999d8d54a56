//! Says what is unclear about a file, and which `--map` settles it.

use super::table::{Col, Row, Table};
use crate::formats::error::ReadError;
use crate::formats::map::{Map, word_of};
use crate::formats::times::{Written, has_grouped_digits};

/// A message offers at most this many options.
const CHOICES_MAX: usize = 16;

#[derive(Debug)]
pub(in crate::formats) struct Refusal {
    /// The file of the record, if several were joined.
    pub part: Option<String>,
    pub line: u64,
    pub found: String,
    pub expected: String,
    pub advice: String,
}

pub(super) type Settled<T> = Result<T, Refusal>;

impl Refusal {
    /// Refuses the file because of a record. One of the `choices` should be right.
    pub(super) fn of(
        table: &Table,
        row: Row,
        [found, expected]: [&str; 2],
        choices: impl IntoIterator<Item = Map>,
    ) -> Refusal {
        let advice = advice(choices);
        Refusal {
            part: table.part(row).map(str::to_owned),
            line: table.line(row),
            found: shortened(found),
            expected: expected.to_owned(),
            advice: format!(
                "{advice}\n  in the record {}",
                shortened(&table.record(row).to_string())
            ),
        }
    }

    /// Refuses a cell that should hold a time.
    pub(super) fn of_time(table: &Table, row: Row, column: Col) -> Refusal {
        let value = table.cell(row, column).cloned().unwrap_or_default();
        let found = format!("{value} in `{}`", table.columns[column].path);
        if has_grouped_digits(&word_of(&value)) {
            let mut refusal = Refusal::of(table, row, [&found, "a time"], []);
            refusal.advice = "write the times without thousands separators".to_owned();
            return refusal;
        }
        let expected = "a number, a time of day, or a date such as 2024-05-01T10:00:00.5Z, with an \
                        offset in place of a zone such as CST";
        Refusal::of(table, row, [&found, expected], [])
    }

    /// Refuses a field whose values all look like times, if one of them cannot be read as such.
    pub(super) fn of_misspelled_times(table: &Table, column: Col) -> Option<Refusal> {
        let looks_so = table.columns[column].all(|value| {
            let text = word_of(value);
            text.contains(':') || has_grouped_digits(&text) || Written::of(value).is_some()
        });
        let is_bad = |row: &Row| {
            table
                .cell(*row, column)
                .is_some_and(|it| Written::of(it).is_none())
        };
        let row = (0..table.len()).find(is_bad).filter(|_| looks_so)?;
        Some(Refusal::of_time(table, row, column))
    }

    pub fn in_file(self, file: &str) -> ReadError {
        ReadError::Malformed {
            file: self.part.unwrap_or_else(|| file.to_owned()),
            line: self.line,
            column: 1,
            found: self.found,
            expected: self.expected,
            advice: self.advice,
        }
    }
}

fn shortened(text: &str) -> String {
    const CHARS_MAX: usize = 200;
    let mut shown: String = text.chars().take(CHARS_MAX).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    shown.replace(char::is_control, " ")
}

pub(super) fn advice(choices: impl IntoIterator<Item = Map>) -> String {
    let choices = choices.into_iter().take(CHOICES_MAX);
    let options: Vec<String> = choices.map(|map| map.option()).collect();
    match options.as_slice() {
        [] => "fix this record, or describe the file with --map".to_owned(),
        [only] => format!("pass {only}"),
        _ => format!(
            "pass the one that is right:\n    {}",
            options.join("\n    ")
        ),
    }
}
