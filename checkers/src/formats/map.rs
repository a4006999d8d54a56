//! A description of a file's layout, as `--map` takes it.
//!
//! Entries are separated by commas or newlines. `ROLE=FIELD` says what a field is for, and
//! `FIELD:WORD=MEANING` says what a word in a field means. A backslash escapes the next character.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use super::hints::ErrorText;
use super::lexicon::{Meaning, Role, Usage};
use super::times;
use crate::history::{Op, OpType, Value};

/// Says where a file keeps the parts of an operation, and what its words mean. The reader infers
/// whatever the map leaves open.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Map {
    pub(super) fields: Vec<(Role, String)>,
    pub(super) words: Vec<Word>,
    /// The arrays that hold the history, if the file is one larger object.
    pub(super) records: Vec<String>,
    /// Functions whose results carry no information.
    pub(super) void: Vec<String>,
    /// The unit of times, as an entry of [`times::UNITS`].
    pub(super) unit: Option<(&'static str, i64)>,
    /// Whether events happened in the order of their times, or in that of the file.
    pub(super) by_time: Option<bool>,
    pub(super) ties: Option<Ties>,
    /// Whether to read the whole file before interpreting it, even if it starts like Jepsen's.
    pub(super) is_whole: bool,
}

/// What it means if a client's call begins at the time at which its last one ended. By default, it
/// follows that call, and overlaps the calls of other clients that end at that time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ties {
    /// The two calls may have overlapped.
    Overlap,
    /// It also follows the calls that other clients ended then to make their next.
    Ordered,
}

impl Ties {
    fn name(self) -> &'static str {
        match self {
            Ties::Overlap => "overlap",
            Ties::Ordered => "ordered",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Word {
    pub field: String,
    pub word: String,
    pub meaning: String,
}

/// Stands for every word without an entry of its own.
pub(super) const ANY: &str = "*";
/// These three names refer to the parts of an operation, wherever the file keeps them.
const PARTS: [&str; 3] = ["f", "result", "error"];

/// The text by which a map refers to a value. A list goes by its first item, as in Jepsen's errors.
pub(crate) fn word_of(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Nil => "".into(),
        Value::Str(word) | Value::Keyword(word) | Value::Symbol(word) => Cow::Borrowed(word),
        Value::List(items) if items.first().is_some_and(|v| v.as_name().is_some()) => {
            word_of(&items[0])
        }
        other => other.to_string().into(),
    }
}

/// The result of a call, which follows its key if `is_keyed`.
pub(crate) fn result_of(value: &Value, is_keyed: bool) -> &Value {
    match value {
        Value::List(pair) if is_keyed && pair.len() == 2 => &pair[1],
        value => value,
    }
}

impl Map {
    /// Adds the entries of `other`, which take precedence.
    pub fn add(&mut self, other: &Map) {
        self.fields
            .retain(|(_, field)| other.fields.iter().all(|(_, new)| new != field));
        self.fields.extend(other.fields.iter().cloned());
        self.words.extend(other.words.iter().cloned());
        self.records.extend(other.records.iter().cloned());
        self.void.extend(other.void.iter().cloned());
        self.unit = other.unit.or(self.unit);
        self.by_time = other.by_time.or(self.by_time);
        self.ties = other.ties.or(self.ties);
        self.is_whole |= other.is_whole;
    }

    /// Whether events are ordered by their times or by the file. `None` if the map does not say.
    pub fn by_time(&self) -> Option<bool> {
        self.by_time
    }

    /// The unit of times, if the map names one.
    pub fn unit(&self) -> Option<&'static str> {
        self.unit.map(|(name, _)| name)
    }

    /// The map `order=time` or `order=file`.
    pub fn of_order(by_time: bool) -> Map {
        Map {
            by_time: Some(by_time),
            ..Map::default()
        }
    }

    /// The map `layout=whole`.
    pub fn whole() -> Map {
        Map {
            is_whole: true,
            ..Map::default()
        }
    }

    pub fn is_whole(&self) -> bool {
        self.is_whole
    }

    pub(crate) fn of_void(f: &str) -> Map {
        Map {
            void: vec![f.to_owned()],
            ..Map::default()
        }
    }

    pub(super) fn of_field(role: Role, field: &str) -> Map {
        Map {
            fields: vec![(role, field.to_owned())],
            ..Map::default()
        }
    }

    pub(crate) fn of_word(field: &str, word: &str, meaning: &str) -> Map {
        let [field, word, meaning] = [field, word, meaning].map(str::to_owned);
        Map {
            words: vec![Word {
                field,
                word,
                meaning,
            }],
            ..Map::default()
        }
    }

    /// The map as an option, quoted for a shell.
    pub fn option(&self) -> String {
        format!("--map '{}'", self.to_string().replace('\'', r"'\''"))
    }

    /// Whether the map says anything that only the reader of layouts can follow.
    pub(super) fn needs_layout(&self) -> bool {
        let mut words = self.words.iter();
        self.is_whole
            || self.fields.iter().any(|(role, _)| *role != Role::Ignore)
            || words.any(|word| !PARTS.contains(&word.field.as_str()))
            || !self.records.is_empty()
    }

    pub(super) fn ignores(&self, field: &str) -> bool {
        self.fields
            .iter()
            .any(|(role, known)| *role == Role::Ignore && known == field)
    }

    /// What the last matching entry says about a word.
    pub(crate) fn meaning(&self, field: &str, word: &str) -> Option<&str> {
        let mut entries = self.words.iter().rev();
        let entry = entries.find(|it| it.field.eq_ignore_ascii_case(field) && it.word == word);
        entry.map(|entry| entry.meaning.as_str())
    }

    /// What the last matching entry of the form `error:*WORDS*` says.
    fn meaning_of_part(&self, error: &Value) -> Option<&str> {
        self.words.iter().rev().find_map(|entry| {
            let phrase = entry.word.strip_prefix(ANY)?.strip_suffix(ANY)?;
            (entry.field == "error" && ErrorText::of(error).has(phrase)).then_some(&*entry.meaning)
        })
    }

    /// Whether an entry says what this error means, under any name of its field.
    pub(crate) fn explains(&self, error: &Value) -> bool {
        let is_error = |field: &str| {
            let mut fields = self.fields.iter();
            field.rsplit('.').take(1).any(|name| Role::Error.fits(name))
                || fields.any(|(role, known)| *role == Role::Error && known == field)
        };
        let mut entries = self.words.iter();
        entries.any(|it| [ANY, &word_of(error)].contains(&&*it.word) && is_error(&it.field))
            || self.meaning_of_part(error).is_some()
    }

    pub(crate) fn is_void(&self, f: &str) -> bool {
        self.void.iter().any(|void| void.eq_ignore_ascii_case(f))
    }

    /// Renames a client's function as the `f:` entries say.
    pub(super) fn rename(&self, op: &mut Op) {
        if let Some(name) = self
            .meaning("f", &op.f)
            .filter(|_| op.process.client().is_some())
        {
            op.f = name.to_owned().into();
        }
    }

    /// What the `result:` and `error:` entries say about a completion.
    fn said_of(&self, op: &Op) -> Option<Meaning> {
        let name = match (op.kind, &op.error) {
            _ if self.words.is_empty() || op.process.client().is_none() => None,
            (OpType::Ok, _) => match result_of(&op.value, op.key.is_none()) {
                Value::Int(_) if self.words.iter().all(|w| w.field != "result") => None,
                Value::Nil | Value::List(_) | Value::Set(_) | Value::Packed(_) => None,
                result => self.meaning("result", &word_of(result)),
            },
            (OpType::Fail | OpType::Info, Some(error)) => {
                let exact = self.meaning("error", &word_of(error));
                let fits = |it: &&str| *it != "absent" || Usage::of(&op.f) == Some(Usage::Reads);
                exact.or_else(|| self.meaning_of_part(error).filter(fits))
            }
            _ => None,
        };
        Meaning::from_name(name?)
    }

    /// Whether [`Map::reinterpret`] changes the event.
    pub(crate) fn concerns(&self, op: &Op) -> bool {
        self.said_of(op).is_some()
    }

    /// Changes a completion as the `result:` and `error:` entries say.
    pub(crate) fn reinterpret(&self, op: &mut Op) {
        let Some(meaning) = self.said_of(op) else {
            return;
        };
        let reads = Usage::of(&op.f) == Some(Usage::Reads);
        if op.kind == OpType::Ok || reads {
            match &mut op.value {
                Value::List(pair) if pair.len() == 2 && op.key.is_none() => pair[1] = Value::Nil,
                value => *value = Value::Nil,
            }
        }
        op.kind = match meaning {
            Meaning::Ok => OpType::Ok,
            Meaning::Absent if reads => OpType::Ok,
            Meaning::Absent | Meaning::Fail => OpType::Fail,
            Meaning::No | Meaning::Info | Meaning::Invoke => OpType::Info,
        };
        op.error = op.error.take().filter(|_| op.kind != OpType::Ok);
    }

    fn add_entry(&mut self, name: &str, word: Option<&str>, value: &str) -> Result<(), String> {
        let one_of = |names: &[&str]| format!("expected one of {}", names.join(", "));
        match (name, word, value) {
            (.., "") => return Err("expected something after the `=`".to_owned()),
            // `value` says that a result is just what it is.
            ("result", Some(word), "value") => self.add(&Map::of_word(name, word, value)),
            ("result" | "error", Some(_), _) if Meaning::from_name(value).is_none() => {
                return Err(one_of(&Meaning::NAMES.map(|(_, name)| name)));
            }
            (field, Some(word), _) => self.add(&Map::of_word(field, word, value)),
            ("records", ..) => self.records.push(value.to_owned()),
            ("void", ..) => self.void.push(value.to_lowercase()),
            ("order", _, "time" | "file") => self.by_time = Some(value == "time"),
            ("order", ..) => return Err(one_of(&["time", "file"])),
            ("ties", _, "overlap") => self.ties = Some(Ties::Overlap),
            ("ties", _, "ordered") => self.ties = Some(Ties::Ordered),
            ("ties", ..) => return Err(one_of(&["overlap", "ordered"])),
            ("layout", _, "whole") => self.is_whole = true,
            ("layout", ..) => return Err("expected layout=whole".to_owned()),
            ("unit", ..) => {
                let unit = times::UNITS.into_iter().find(|(name, _)| *name == value);
                self.unit = Some(unit.ok_or_else(|| one_of(&times::UNITS.map(|unit| unit.0)))?);
            }
            _ => {
                let role = Role::all()
                    .find(|role| role.name() == name)
                    .ok_or_else(|| {
                        let others = ["records", "void", "unit", "order", "ties", "layout"];
                        let names: Vec<&str> = Role::all().map(Role::name).chain(others).collect();
                        format!("before the `=`, {}, or FIELD:WORD", one_of(&names))
                    })?;
                self.fields.push((role, value.to_owned()));
            }
        }
        Ok(())
    }
}

/// Splits at the first `mark` that no backslash escapes.
fn split(text: &str, mark: char) -> (&str, Option<&str>) {
    let mut is_escaped = false;
    for (at, c) in text.char_indices() {
        if c == mark && !is_escaped {
            return (&text[..at], Some(&text[at + 1..]));
        }
        is_escaped = c == '\\' && !is_escaped;
    }
    (text, None)
}

fn unescaped(text: &str) -> String {
    let (mut out, mut chars) = (String::new(), text.trim().chars());
    while let Some(c) = chars.next() {
        out.push(match c {
            '\\' => match chars.next() {
                Some('n') => '\n',
                Some('s') => ' ',
                other => other.unwrap_or(c),
            },
            c => c,
        });
    }
    out
}

fn escaped(text: &str) -> String {
    let mut out = String::new();
    for (at, c) in text.char_indices() {
        match c {
            '\n' => out.push_str("\\n"),
            ' ' if at == 0 || at + 1 == text.len() => out.push_str("\\s"),
            '\\' | ',' | ':' | '=' | '#' => out.extend(['\\', c]),
            c if c.is_control() => out.extend(c.escape_default()),
            c => out.push(c),
        }
    }
    out
}

impl FromStr for Map {
    type Err = String;

    fn from_str(text: &str) -> Result<Map, String> {
        let mut map = Map::default();
        for line in text.trim_start_matches('\u{feff}').lines() {
            let mut rest = Some(split(line, '#').0);
            while let Some((entry, after)) = rest.map(|rest| split(rest, ',')) {
                rest = after;
                let added = match split(entry, '=') {
                    (blank, None) if blank.trim().is_empty() => Ok(()),
                    (_, None) => Err("expected ROLE=FIELD or FIELD:WORD=MEANING".to_owned()),
                    (left, Some(value)) => {
                        let (name, word) = split(left, ':');
                        let word = word.map(unescaped);
                        map.add_entry(&unescaped(name), word.as_deref(), &unescaped(value))
                    }
                };
                added.map_err(|problem| format!("in the entry `{}`: {problem}", entry.trim()))?;
            }
        }
        Ok(map)
    }
}

impl fmt::Display for Map {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entry = |name: &str, value: &str| format!("{name}={}", escaped(value));
        let mut entries: Vec<String> = self.records.iter().map(|at| entry("records", at)).collect();
        let fields = self.fields.iter();
        entries.extend(fields.map(|(role, field)| entry(role.name(), field)));
        entries.extend(self.words.iter().map(|said| {
            let name = format!("{}:{}", escaped(&said.field), escaped(&said.word));
            entry(&name, &said.meaning)
        }));
        entries.extend(self.void.iter().map(|f| entry("void", f)));
        entries.extend(self.unit.map(|(unit, _)| entry("unit", unit)));
        let order = |by_time| entry("order", if by_time { "time" } else { "file" });
        entries.extend(self.by_time.map(order));
        entries.extend(self.ties.map(|ties| entry("ties", ties.name())));
        entries.extend(self.is_whole.then(|| entry("layout", "whole")));
        f.write_str(&entries.join(","))
    }
}

/// Another plausible reading of a file, which could give another verdict.
#[derive(Debug, Clone, PartialEq)]
pub struct Rival {
    /// The open question, to follow "the file does not say".
    pub question: String,
    /// The entries that keep the present reading.
    pub this: Map,
    pub other: Map,
    /// Whether the other reading can turn `valid` into a violation, rather than the reverse.
    pub is_stricter: bool,
}

impl Rival {
    /// The reading in which clients take turns within a tick of the clock.
    pub(super) fn of_ties(is_stricter: bool) -> Rival {
        let map = |ties| Map {
            ties: Some(ties),
            ..Map::default()
        };
        Rival {
            question: "in which order calls with equal times happened".to_owned(),
            this: map(Ties::Overlap),
            other: map(Ties::Ordered),
            is_stricter,
        }
    }

    pub(crate) fn is_of_ties(&self) -> bool {
        self.other.ties.is_some()
    }

    /// The reading in which an ignored field is the key.
    pub(super) fn of_key(field: &str) -> Rival {
        Rival {
            question: format!("whether `{field}` is the key"),
            this: Map::of_field(Role::Ignore, field),
            other: Map::of_field(Role::Key, field),
            is_stricter: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_survives_being_printed() {
        let text = "# a comment\nprocess = who, f=In.Op\nErr:a\\, b\\: c\\s=info # why\n\
                    status=Err,void=put,unit=ms,order=time,ties=overlap,records=ops,Err:=ok";
        let map: Map = text.parse().unwrap();
        assert_eq!(map.meaning("Err", "a, b: c "), Some("info"));
        assert_eq!(map.meaning("Err", ""), Some("ok"));
        assert_eq!(map.to_string().parse(), Ok(map));
    }

    #[test]
    fn a_wrong_entry_is_named() {
        for (text, expected) in [
            ("key", "`key`: expected ROLE=FIELD"),
            ("f=op,who=client", "`who=client`: before the `=`, expected"),
            ("unit=h", "expected one of s, ms, us, ns"),
            ("result:x=nothing", "expected one of ok, no, fail"),
        ] {
            let error = text.parse::<Map>().unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
