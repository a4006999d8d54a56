//! Holds all records of a file, with one column per field, so that each field can be judged by all
//! of its values. Nested objects become columns such as `Input.Key`.

use std::borrow::Cow;

use rustc_hash::FxHashMap;

use super::documents::{self, Documents};
use crate::formats::csv;
use crate::formats::lexicon::{Role, Usage, plain};
use crate::formats::map::{Map, word_of};
use crate::formats::routes::{self, Route};
use crate::formats::scratch::Scratch;
use crate::formats::times::Written;
use crate::history::Value;
use crate::history::value::Text;

/// The maximum number of different fields in a file whose layout is inferred.
pub const FIELDS_MAX: usize = 4096;
/// A column lists this many different values. One with more holds data rather than words.
const WORDS_MAX: usize = 32;
/// Integers below this bound are stored once.
const SMALL: i64 = 1024;
/// Objects nested more deeply are values.
const LEVELS_MAX: usize = 4;

pub(super) type Row = usize;
pub(super) type Col = usize;

#[derive(Debug)]
pub(super) struct Column {
    pub path: String,
    /// The last part of the path.
    pub name: String,
    pub parent: Option<Col>,
    /// Whether the field is an object in some records.
    pub has_parts: bool,
    /// The number of records in which the field has a value other than null.
    pub filled: usize,
    /// The first such record.
    pub first: Row,
    /// The first few different values.
    pub words: Vec<Value>,
    key: Value,
    /// Whether objects in this field are values, whose members are no fields.
    is_data: bool,
    /// Whether the map refers to items of this field by their position.
    has_items: bool,
    /// The members of this field that the map refers to. A text in it may hold them.
    named_members: Vec<String>,
}

impl Column {
    pub fn all(&self, is_so: impl Fn(&Value) -> bool) -> bool {
        self.filled > 0 && self.words.iter().all(is_so)
    }

    /// Whether most values are times. The others are then reported as damaged.
    pub fn holds_times(&self) -> bool {
        let is_time = |value: &&Value| Written::of(value).is_some() || value.as_name() == Some("");
        2 * self.words.iter().filter(is_time).count() > self.words.len()
    }

    /// Whether `words` lists every value.
    pub fn has_few_words(&self) -> bool {
        self.words.len() < WORDS_MAX
    }
}

#[derive(Debug)]
pub(in crate::formats) struct Table {
    pub(super) columns: Vec<Column>,
    by_name: FxHashMap<(Option<Col>, Text), Col>,
    /// The column and the value of each cell, row by row.
    cells: Vec<(u32, u32)>,
    /// The end of each row in `cells`, and its line in the file.
    rows: Vec<(usize, u64)>,
    /// Starts with nil and the small integers.
    values: Vec<Value>,
    texts: FxHashMap<Text, u32>,
    /// The objects that clients write, and those that they write as JSON in a text.
    documents: Documents,
    texts_of_documents: Documents,
    /// Whether some records are rows of a table, whose cells have no types.
    pub has_cells: bool,
    pub(super) map: Map,
    /// Empty unless several files were joined.
    pub(super) parts: Vec<Part>,
}

/// One of several files.
#[derive(Debug)]
pub(super) struct Part {
    pub name: String,
    pub first: Row,
}

/// Whether a path in a map refers to the field at `path`.
pub(super) fn is_same(asked: &str, path: &str) -> bool {
    asked.eq_ignore_ascii_case(path)
}

impl Table {
    pub fn new(map: &Map) -> Table {
        let small = (0..SMALL).map(Value::Int);
        Table {
            columns: Vec::new(),
            by_name: FxHashMap::default(),
            cells: Vec::new(),
            rows: Vec::new(),
            values: [Value::Nil].into_iter().chain(small).collect(),
            texts: FxHashMap::default(),
            documents: Documents::default(),
            texts_of_documents: Documents::default(),
            has_cells: false,
            map: map.clone(),
            parts: Vec::new(),
        }
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn is_full(&self) -> bool {
        self.columns.len() > FIELDS_MAX || self.values.len() > (u32::MAX / 2) as usize
    }

    /// Notes what a record writes. It is pushed later.
    pub fn foresee(&mut self, members: &[(Value, Value)]) {
        let Some(written) = documents::written(members) else {
            return;
        };
        match written.as_name().and_then(opened) {
            Some(object) => self.texts_of_documents.add(&object),
            None => self.documents.add(written),
        }
    }

    /// Whether the map names a member of this object.
    fn is_taken_apart(&self, column: Col, object: &Value) -> bool {
        let named = &self.columns[column].named_members;
        let is_named = |name: &str| named.iter().any(|asked| is_same(asked, name));
        matches!(object, Value::Map(members)
            if members.iter().any(|(name, _)| name.as_name().is_some_and(is_named)))
    }

    /// The object or list in a text, if the map refers to its parts or clients write such objects.
    fn inside(&self, column: Col, text: &str) -> Option<Value> {
        let is_named = !self.columns[column].named_members.is_empty();
        let inside =
            (is_named || self.has_cells && text.starts_with('{')).then(|| opened(text))??;
        let is_text = self.texts_of_documents.has(&inside) && !self.is_taken_apart(column, &inside);
        (is_named && !is_text || self.has_cells && self.documents.has(&inside)).then_some(inside)
    }

    pub fn push(&mut self, members: Vec<(Value, Value)>, line: u64) {
        self.add_members(None, members, 0);
        self.rows.push((self.cells.len(), line));
    }

    fn add_members(&mut self, parent: Option<Col>, members: Vec<(Value, Value)>, level: usize) {
        for (key, value) in members {
            let column = self.column(parent, key);
            let Column {
                is_data, has_items, ..
            } = self.columns[column];
            let inside = value.as_name().and_then(|text| self.inside(column, text));
            let value = inside.unwrap_or(value);
            let is_data =
                is_data || self.documents.has(&value) && !self.is_taken_apart(column, &value);
            match value {
                Value::Map(_) if Written::of(&value).is_some() => self.add_cell(column, value),
                Value::Map(mut parts) if !is_data && level < LEVELS_MAX && are_fields(&parts) => {
                    if let Some(function) = self.variant(column, &mut parts) {
                        self.add_cell(column, function);
                    }
                    self.columns[column].has_parts = true;
                    self.add_members(Some(column), parts, level + 1);
                }
                Value::List(items) if has_items => {
                    let parts = (0..).map(Value::Int).zip(items).collect();
                    self.add_members(Some(column), parts, level + 1);
                }
                value => {
                    let parts = self.named_parts_of_route(column, &value);
                    self.add_cell(column, value);
                    self.add_members(Some(column), parts, level + 1);
                }
            }
        }
    }

    /// The segments and the parameters of a URL that the map refers to.
    fn named_parts_of_route(&self, column: Col, value: &Value) -> Vec<(Value, Value)> {
        let named = &self.columns[column].named_members;
        let text = value.as_name().filter(|_| !named.is_empty());
        let Some(route) = text.and_then(Route::among_others) else {
            return Vec::new();
        };
        let parts = route.parts();
        let parts = parts.filter(|(name, _)| named.iter().any(|asked| is_same(asked, name)));
        Vec::from_iter(parts.map(|(name, text)| (Value::str(&name), routes::value_of(text))))
    }

    /// Unwraps `{"Put": {…}}`, as Rust writes an enum, and returns the name of the function.
    fn variant(&self, column: Col, parts: &mut Vec<(Value, Value)>) -> Option<Value> {
        let [(name, _)] = parts.as_slice() else {
            return None;
        };
        let field = &self.columns[column].name;
        let is_call = ["call", "invocation", "event", "request", "req"].contains(&&*plain(field));
        // In a file that names its functions elsewhere, an input is data.
        let is_input = plain(field) == "input"
            && name.as_name()?.starts_with(char::is_uppercase)
            && !self.columns.iter().any(|other| Role::F.fits(&other.name));
        if !Role::F.fits(field) && !is_call && !is_input {
            return None;
        }
        Usage::of(name.as_name()?)?;
        let (name, inside) = parts.pop()?;
        let has_key = ["get", "put"].contains(&&*plain(name.as_name().unwrap_or_default()));
        let takes_key = ["get", "read", "delete", "remove"].contains(&&*plain(&word_of(&name)))
            && self.by_name.contains_key(&(Some(column), "key".into()));
        *parts = match inside {
            key @ (Value::Str(_) | Value::Int(_)) if takes_key => vec![(Value::str("key"), key)],
            Value::List(pair) if has_key && pair.len() == 2 => ["key", "value"]
                .map(Value::str)
                .into_iter()
                .zip(pair)
                .collect(),
            Value::Map(members) => members,
            value => vec![(Value::str("value"), value)],
        };
        Some(name)
    }

    fn column(&mut self, parent: Option<Col>, key: Value) -> Col {
        let name = match &key {
            Value::Str(name) | Value::Keyword(name) | Value::Symbol(name) => name.clone(),
            other => other.to_string().as_str().into(),
        };
        let next = self.columns.len();
        let column = *self.by_name.entry((parent, name.clone())).or_insert(next);
        if column == next {
            let above = parent.map(|parent| format!("{}.", self.columns[parent].path));
            let path = above.unwrap_or_default() + &name;
            let asked = || self.map.fields.iter().map(|(_, field)| field);
            let inside = |field: &str| {
                let rest = field.strip_prefix(&path)?.strip_prefix('.')?;
                rest.split('.').next().map(str::to_owned)
            };
            let parts: Vec<String> = asked().filter_map(|field| inside(field)).collect();
            let is_data = ["value", "val", "v", "key"].contains(&&*plain(&name))
                || [Role::Old, Role::New, Role::Error]
                    .iter()
                    .any(|role| role.fits(&name))
                || asked().any(|field| is_same(field, &path));
            self.columns.push(Column {
                is_data: is_data && parts.is_empty(),
                has_items: parts.iter().any(|part| part.parse::<usize>().is_ok()),
                named_members: parts,
                path,
                name: name.to_string(),
                parent,
                has_parts: false,
                filled: 0,
                first: 0,
                words: Vec::new(),
                key,
            });
        }
        column
    }

    fn add_cell(&mut self, at: Col, value: Value) {
        let column = &mut self.columns[at];
        if !is_nothing(&value) {
            if column.filled == 0 {
                column.first = self.rows.len();
            }
            column.filled += 1;
            if column.has_few_words() && !column.words.contains(&value) {
                column.words.push(value.clone());
            }
        }
        let next = self.values.len() as u32;
        let id = match &value {
            Value::Nil => 0,
            Value::Int(small @ 0..SMALL) => *small as u32 + 1,
            Value::Str(text) if column.has_few_words() => {
                *self.texts.entry(text.clone()).or_insert(next)
            }
            _ => next,
        };
        if id == next {
            self.values.push(value);
        }
        self.cells.push((at as u32, id));
    }

    /// Reads a cell such as `4.0` as an integer, because data frames export integers so. Keeps the
    /// text in a file whose columns tell two spellings of one number apart.
    pub(super) fn find_whole_numbers(&mut self) {
        if !self.values.iter().any(|value| padded(value).is_some()) {
            return;
        }
        let is_data =
            |column: &Column| !Role::all().any(|it| it.is_time() && it.fits(&column.name));
        let are_data: Vec<bool> = self.columns.iter().map(is_data).collect();
        let mut spellings = vec![FxHashMap::default(); self.columns.len()];
        for (column, id) in self.cells.iter().filter(|(at, _)| are_data[*at as usize]) {
            let value = &self.values[*id as usize];
            if let Some(number) = value.as_int().or_else(|| padded(value))
                && *spellings[*column as usize].entry(number).or_insert(value) != value
            {
                return;
            }
        }
        let words = self.columns.iter_mut().flat_map(|column| &mut column.words);
        for value in self.values.iter_mut().chain(words) {
            if let Some(number) = padded(value) {
                *value = Value::Int(number);
            }
        }
    }

    /// Replaces each list of one item in a field by that item, and each empty one by null.
    pub(super) fn unwrap_single_items(&mut self, column: Col) {
        let unwrap = |value: &mut Value| {
            if let Value::List(items) = value
                && items.len() <= 1
            {
                *value = items.pop().unwrap_or_default();
            }
        };
        for (_, id) in self.cells.iter().filter(|(at, _)| *at as Col == column) {
            unwrap(&mut self.values[*id as usize]);
        }
        let words = &mut self.columns[column].words;
        words.iter_mut().for_each(unwrap);
        words.retain(|word| !is_nothing(word));
    }

    /// The file that a record comes from, if several were joined.
    pub(super) fn part(&self, row: Row) -> Option<&str> {
        let begun = self.parts.partition_point(|part| part.first <= row);
        Some(&self.parts[..begun].last()?.name)
    }

    /// Makes every field of a record null.
    pub(super) fn empty(&mut self, row: Row) {
        let start = row.checked_sub(1).map_or(0, |before| self.rows[before].0);
        self.cells[start..self.rows[row].0]
            .iter_mut()
            .for_each(|cell| cell.1 = 0);
    }

    /// The fields of a record with their values.
    pub(super) fn cells(&self, row: Row) -> impl Iterator<Item = (Col, &Value)> {
        let start = row.checked_sub(1).map_or(0, |before| self.rows[before].0);
        let cells = self.cells[start..self.rows[row].0].iter();
        cells.map(|(column, value)| (*column as Col, &self.values[*value as usize]))
    }

    /// The value of a field, unless it is missing, null or an empty object.
    pub(super) fn cell(&self, row: Row, column: Col) -> Option<&Value> {
        let cell = self.cells(row).find(|(at, _)| *at == column);
        cell.map(|(_, value)| value).filter(|v| !is_nothing(v))
    }

    /// Like [`Table::cell`], but puts a nested object together again.
    pub(super) fn whole(&self, row: Row, column: Col) -> Option<Cow<'_, Value>> {
        if let Some(value) = self.cell(row, column) {
            return Some(Cow::Borrowed(value));
        }
        let object = self.columns[column]
            .has_parts
            .then(|| self.object(row, Some(column)));
        object.filter(|object| !is_nothing(object)).map(Cow::Owned)
    }

    fn object(&self, row: Row, parent: Option<Col>) -> Value {
        let mut members: Vec<(Value, Value)> = Vec::new();
        for (at, value) in self.cells(row) {
            let Some(member) = self.lineage(at).find(|c| self.columns[*c].parent == parent) else {
                continue;
            };
            let key = &self.columns[member].key;
            if member == at {
                members.push((key.clone(), value.clone()));
            } else if members.last().is_none_or(|(last, _)| last != key) {
                members.push((key.clone(), self.object(row, Some(member))));
            }
        }
        Value::Map(members)
    }

    /// Whether no object with this field has another.
    pub(super) fn is_only_member(&self, column: Col) -> bool {
        let is_beside =
            |at: Col| at != column && self.columns[at].parent == self.columns[column].parent;
        let mut rows = (0..self.len()).filter(|row| self.cell(*row, column).is_some());
        rows.all(|row| {
            !self
                .cells(row)
                .any(|(at, _)| self.lineage(at).any(is_beside))
        })
    }

    /// A column, and the objects around it from the inside out.
    pub(super) fn lineage(&self, column: Col) -> impl Iterator<Item = Col> {
        std::iter::successors(Some(column), |at| self.columns[*at].parent)
    }

    pub(super) fn find(&self, asked: &str) -> Option<Col> {
        let paths = || self.columns.iter().map(|column| &column.path);
        let exact = paths().position(|path| path == asked);
        exact.or_else(|| paths().position(|path| is_same(asked, path)))
    }

    /// Whether the field holds an object that clients write.
    pub(super) fn has_documents(&self, column: &Column) -> bool {
        column.words.iter().any(|word| self.documents.has(word))
    }

    pub(super) fn line(&self, row: Row) -> u64 {
        self.rows.get(row).map_or(1, |row| row.1)
    }

    pub(super) fn record(&self, row: Row) -> Value {
        self.object(row, None)
    }
}

/// The object or list in a text such as a response's body, Rust's `Some(4)`, Java's `Optional[4]`
/// or Python's `b'4'`.
pub(super) fn opened(text: &str) -> Option<Value> {
    let parsed = |text| csv::nested(text, &mut Scratch::default());
    if text.starts_with(['{', '[']) {
        return parsed(text);
    }
    let between = |start, end| text.strip_prefix(start)?.strip_suffix(end);
    let (name, inner) = if text == "Optional.empty" {
        ("Optional", "null")
    } else if let Some(inner) = between("Optional[", ']') {
        ("Optional", inner)
    } else if let Some(inner) = between("b'", '\'') {
        ("bytes", inner)
    } else {
        let is_variant = |name: &str| {
            name.starts_with(char::is_uppercase) && name.chars().all(char::is_alphabetic)
        };
        text.strip_suffix(')')?
            .split_once('(')
            .filter(|(name, _)| is_variant(name))?
    };
    let inner = parsed(inner).unwrap_or_else(|| Value::str(inner));
    Some(Value::Map(vec![(Value::str(name), inner)]))
}

/// The integer in a text such as `4.0`.
fn padded(value: &Value) -> Option<i64> {
    let whole = value.as_name()?.trim_end_matches('0').strip_suffix('.')?;
    whole
        .parse()
        .ok()
        .filter(|number: &i64| number.to_string() == whole)
}

fn is_nothing(value: &Value) -> bool {
    matches!(value, Value::Nil) || matches!(value, Value::Map(members) if members.is_empty())
}

/// Whether an object has named members, unlike a map from accounts to balances.
fn are_fields(members: &[(Value, Value)]) -> bool {
    let is_name = |name: &str| !name.starts_with(|c: char| c.is_ascii_digit());
    let mut keys = members.iter().map(|(key, _)| key.as_name());
    !members.is_empty() && keys.all(|key| key.is_some_and(is_name))
}
