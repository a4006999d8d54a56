//! Tables as databases and spreadsheets export them: a header, and one call or event per row.
//!
//! Commas, semicolons, tabs or bars separate the cells. A title may precede the header. Empty rows,
//! rules, comments, repeated headers and psql's row count are no records. A cell is a number, a
//! boolean or null if it reads as one, and may hold a list or an object in JSON or EDN. A number in
//! any but its shortest spelling stays text.

use std::io::{self, BufRead};

use ::csv::{ReaderBuilder, StringRecord};

use super::comments::Comment;
use super::edn::Edn;
use super::json::{self, Json};
use super::lexicon::Role;
use super::records::no_records;
use super::scratch::Scratch;
use super::{Format, pieces};
use crate::history::Value;

pub(super) static CSV: Format = Format {
    name: "csv",
    about: "a table with a header row, separated by commas, semicolons or tabs",
    sessions_only: false,
    promise: None,
    detect: |text| Header::find(text).is_some(),
    grammar: no_records,
    writer: None,
};

const SEPARATORS: [u8; 4] = *b",;\t|";
/// How many lines may precede the header.
const TITLE_LINES_MAX: usize = 20;
const COLUMNS_MIN: usize = 3;
/// A row that suggests this many roles is no title.
const ROLES_ENOUGH: usize = 3;

pub(super) struct Header {
    /// The number of lines and of bytes above it.
    pub above: (u64, usize),
    separator: u8,
    names: Vec<String>,
}

fn builder(separator: u8) -> ReaderBuilder {
    let mut builder = ReaderBuilder::new();
    builder
        .delimiter(separator)
        .has_headers(false)
        .flexible(true);
    builder
}

fn cells(line: &str, separator: u8) -> Vec<String> {
    // Building a reader costs far more than splitting one line.
    if !line.contains('"') {
        return line
            .split(char::from(separator))
            .map(|cell| cell.trim().to_owned())
            .collect();
    }
    let mut rows = builder(separator)
        .from_reader(line.as_bytes())
        .into_records();
    let row = rows.next().and_then(Result::ok).unwrap_or_default();
    row.iter().map(|cell| cell.trim().to_owned()).collect()
}

impl Header {
    /// The header is the row of names that suggests the most roles. Without any such names, the
    /// next row must be as long.
    pub fn find(text: &str) -> Option<Header> {
        let lines: Vec<&str> = text
            .split_inclusive('\n')
            .take(TITLE_LINES_MAX + 1)
            .collect();
        let (mut best, mut at) = (None, 0);
        for (number, line) in lines.iter().enumerate() {
            for separator in SEPARATORS
                .into_iter()
                .filter(|mark| line.as_bytes().contains(mark))
            {
                let mut parts = line.split(char::from(separator));
                if parts.any(|part| part.trim().starts_with(|c: char| c.is_ascii_digit())) {
                    continue;
                }
                let names = cells(line, separator);
                let named = || names.iter().filter(|name| !name.is_empty());
                let is_name = |name: &String| {
                    name.starts_with(|c: char| c.is_alphabetic() || "_#".contains(c))
                        && !name.contains(['{', '"', '[', ':', '='])
                };
                if named().count() < COLUMNS_MIN || !named().all(is_name) {
                    continue;
                }
                let known = named()
                    .filter(|name| Role::all().any(|role| role.fits(name)))
                    .count();
                let is_even = |next: &&str| cells(next, separator).len() == names.len();
                let is_table = known >= 2 || number == 0 && lines.get(1).is_some_and(is_even);
                if is_table && best.as_ref().is_none_or(|(most, _)| known > *most) {
                    let above = (number as u64, at);
                    best = Some((
                        known,
                        Header {
                            above,
                            separator,
                            names,
                        },
                    ));
                }
            }
            at += line.len();
            if best
                .as_ref()
                .is_some_and(|(known, _)| *known >= ROLES_ENOUGH)
            {
                break;
            }
        }
        best.map(|(_, header)| header)
    }

    /// Passes each record to `take`, with its line. `input` starts at the header. A row that is no
    /// record is passed as what was found and what was expected.
    pub fn read<E>(
        &self,
        input: Box<dyn BufRead>,
        mut take: impl FnMut(u64, Result<Vec<(Value, Value)>, [String; 2]>) -> Result<(), E>,
    ) -> io::Result<Result<(), E>> {
        let input = pieces::with_short_lines(input);
        let mut reader = builder(self.separator).from_reader(input);
        let (mut row, mut scratch) = (StringRecord::new(), Scratch::default());
        loop {
            let before = reader.position().line();
            let (line, record) = match reader.read_record(&mut row) {
                Ok(false) => return Ok(Ok(())),
                Ok(true) if self.is_decoration(&row) => continue,
                Ok(true) => {
                    // The reader counts a row from the empty lines above it.
                    let inside: usize = row.iter().map(|cell| cell.matches('\n').count()).sum();
                    let line = reader.position().line().saturating_sub(inside as u64 + 1);
                    (line.max(before), self.record(&row, &mut scratch))
                }
                Err(error) if error.is_io_error() => return Err(error.into()),
                Err(_) => (
                    before,
                    Err(["invalid UTF-8".into(), "a file saved as UTF-8".into()]),
                ),
            };
            if let Err(error) = take(line + self.above.0, record) {
                return Ok(Err(error));
            }
        }
    }

    fn is_decoration(&self, row: &StringRecord) -> bool {
        let cells = || {
            row.iter()
                .map(|cell| cell.trim().trim_start_matches('\u{feff}'))
        };
        let is_count = |cell: &str| cell.starts_with('(') && cell.ends_with(" rows)");
        cells().all(|cell| cell.chars().all(|c| "-+=\u{1a}".contains(c)))
            || cells().eq(self.names.iter().map(String::as_str))
            || row.len() == 1 && cells().all(is_count)
            || self.is_comment(row)
    }

    /// A row with all its cells needs a blank after the mark, because `#3` may name a client. If
    /// its first cell is data, it may hold any text.
    fn is_comment(&self, row: &StringRecord) -> bool {
        let first = row.get(0).unwrap_or_default().trim_start();
        let comment = Comment::at_start(first);
        if matches!(comment, None | Some(Comment::Open)) || row.as_slice().contains('\n') {
            return false;
        }
        let is_data = |name: &String| {
            let roles = [Role::Key, Role::Value, Role::Result, Role::Old, Role::New];
            roles.iter().any(|role| role.fits(name))
        };
        let has_blank = first
            .trim_start_matches(['#', '/', '-', ';', '%'])
            .starts_with(' ');
        row.len() != self.names.len()
            || row.iter().skip(1).all(str::is_empty)
            || has_blank && !self.names.first().is_some_and(is_data)
    }

    fn record(
        &self,
        row: &StringRecord,
        scratch: &mut Scratch,
    ) -> Result<Vec<(Value, Value)>, [String; 2]> {
        let is_used = |cell: &str| !cell.trim().is_empty();
        let named = self
            .names
            .iter()
            .rposition(|name| !name.is_empty())
            .map_or(0, |last| last + 1);
        let has_more = row.iter().skip(self.names.len()).any(is_used);
        // Spreadsheets may drop the empty cells at the end of a row, but so does a cut.
        if has_more || row.len() < named {
            let expected = format!("{named}, as in the header");
            return Err([format!("a row of {} cells", row.len()), expected]);
        }
        let mut members = Vec::with_capacity(named);
        for (at, (name, cell)) in self.names.iter().zip(row).enumerate() {
            let is_repeated = self.names[..at].contains(name);
            let name = match name.as_str() {
                // Data frames export their row numbers without a name.
                "" if at == 0 => Value::str("line"),
                name if name.is_empty() || is_repeated => Value::str(&format!("column{}", at + 1)),
                name => Value::str(name),
            };
            members.push((name, self.typed(cell.trim(), scratch)));
        }
        Ok(members)
    }

    fn typed(&self, cell: &str, scratch: &mut Scratch) -> Value {
        let is = |word: &str| cell.eq_ignore_ascii_case(word);
        match cell.as_bytes().first() {
            None => Value::Nil,
            _ if is("null") || is("nil") || cell == "\\N" => Value::Nil,
            _ if is("true") || is("false") => Value::Bool(is("true")),
            Some(b'[' | b'{' | b'#' | b':') => {
                nested(cell, scratch).unwrap_or_else(|| Value::str(cell))
            }
            Some(b'0'..=b'9' | b'-') => {
                // Where commas do not separate cells, they may be decimal points.
                let point =
                    (self.separator != b',' && cell.contains(',')).then(|| cell.replace(',', "."));
                let text = point.as_deref().unwrap_or(cell);
                match json::exact_number(text) {
                    Some(number) if is_spelled(&number, text) => number,
                    Some(_) => Value::str(text),
                    None => Value::str(cell),
                }
            }
            Some(_) => Value::str(cell),
        }
    }
}

/// Whether the text is the one spelling of the number that keeps `1.1` and `1.10` apart.
fn is_spelled(number: &Value, text: &str) -> bool {
    match number {
        Value::Float(float) => float.to_string() == text,
        Value::BigNumber(digits) => **digits == *text,
        _ => text != "-0" && !text.contains(['.', 'e', 'E']),
    }
}

pub(super) fn nested(cell: &str, scratch: &mut Scratch) -> Option<Value> {
    let mut json = Json::new(cell, scratch);
    if let Some(value) = json.value().ok().filter(|_| json.cursor.at == cell.len()) {
        return Some(value);
    }
    let mut edn = Edn::whole(cell, scratch);
    edn.value().ok().filter(|_| edn.cursor.at == cell.len())
}
