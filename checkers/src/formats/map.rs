//! A description of a file's layout, as `--map` takes it.
//!
//! Entries are separated by commas or newlines. `ROLE=FIELD` says what a field is for, and
//! `FIELD:WORD=MEANING` says what a word in a field means. A backslash escapes the next character.

mod pairs;
mod rival;
mod text;

use std::borrow::Cow;

use super::hints::{ErrorText, may_be_error, may_overrule};
use super::lexicon::{Meaning, Role, Usage, count, is_removal, may_miss};
use super::names::may_be_client;
use super::times::Dates;
use crate::history::{Op, OpType, Value};
pub(crate) use rival::IF_NO_EFFECT;
pub use rival::Rival;

/// The word in the entries `FUNCTION:false=MEANING`.
const FALSE: &str = "false";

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
    /// Functions that answer the current value if they are refused.
    pub(super) current: Vec<String>,
    /// Functions whose results 1 and 0 mean true and false.
    pub(super) flags: Vec<String>,
    /// Values that clients cannot tell from nil.
    pub(crate) nil: Vec<String>,
    /// Whether each client's last read is final, or none is.
    pub(super) finals: Option<bool>,
    pub(super) dates: Option<Dates>,
    /// The unit of times, as an entry of [`UNITS`](super::times::UNITS).
    pub(super) unit: Option<(&'static str, i64)>,
    /// Whether events happened in the order of their times, or in that of the file.
    pub(super) by_time: Option<bool>,
    pub(super) ties: Option<Ties>,
    /// Whether to read the whole file before interpreting it, even if it starts like Jepsen's.
    pub(super) is_whole: bool,
    /// What `--failed-cas-informs` says. No entry sets this.
    pub(super) failed_cas_informs: Option<bool>,
    /// Whether the caller checks the rivals. No entry sets this.
    pub(super) checks_rivals: bool,
    /// Whether this is another reading of a file that was accepted. No entry sets this.
    pub(super) is_rival: bool,
    /// Whether keys may exist before the first write. No entry sets this.
    pub(super) has_initial_value: bool,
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
/// The meaning of a status by which a write says that its key did not exist.
pub(super) const CREATED: &str = "created";
/// The values of the entry `duration:=`.
pub(super) const EXACT: &str = "exact";
pub(super) const ROUNDED: &str = "rounded";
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

/// The part of a completion's value that a `result:` entry names.
pub(crate) fn result_in(op: &Op) -> &Value {
    result_of(&op.value, op.key.is_none() && op.f != "txn")
}

pub(crate) fn result_in_mut(op: &mut Op) -> &mut Value {
    let is_keyed = op.key.is_none() && op.f != "txn";
    let is_pair = matches!(&op.value, Value::List(pair) if pair.len() == 2);
    match (&mut op.value, is_keyed && is_pair) {
        (Value::List(pair), true) => &mut pair[1],
        (value, _) => value,
    }
}

/// How a `result:` entry spells a result.
pub(crate) fn entry_for(result: &Value) -> Cow<'_, str> {
    match result {
        Value::List(_) => result.to_string().into(),
        _ => word_of(result),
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
        self.current.extend(other.current.iter().cloned());
        self.flags.extend(other.flags.iter().cloned());
        self.nil.extend(other.nil.iter().cloned());
        self.finals = other.finals.or(self.finals);
        self.dates = other.dates.or(self.dates);
        self.unit = other.unit.or(self.unit);
        self.by_time = other.by_time.or(self.by_time);
        self.ties = other.ties.or(self.ties);
        self.is_whole |= other.is_whole;
        self.checks_rivals |= other.checks_rivals;
        self.is_rival |= other.is_rival;
        self.has_initial_value |= other.has_initial_value;
        self.failed_cas_informs = other.failed_cas_informs.or(self.failed_cas_informs);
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

    /// Says that the caller checks the [rivals](super::OpReader::rivals) of a reading. A field of
    /// unknown use is then no reason to refuse a file.
    #[doc(hidden)]
    pub fn with_rivals() -> Map {
        Map {
            checks_rivals: true,
            ..Map::default()
        }
    }

    /// Says that keys may exist before the first write.
    #[doc(hidden)]
    pub fn with_initial_value() -> Map {
        Map {
            has_initial_value: true,
            ..Map::default()
        }
    }

    /// Says whether a failed compare-and-set proves that the value was not the expected one.
    pub fn of_failed_cas(informs: bool) -> Map {
        Map {
            failed_cas_informs: Some(informs),
            ..Map::default()
        }
    }

    /// `None` if the user has not said whether a failed compare-and-set proves anything.
    pub fn failed_cas_informs(&self) -> Option<bool> {
        self.failed_cas_informs
    }

    pub(crate) fn of_void(f: &str) -> Map {
        Map {
            void: vec![f.to_owned()],
            ..Map::default()
        }
    }

    pub(crate) fn of_current(f: &str) -> Map {
        Map {
            current: vec![f.to_owned()],
            ..Map::default()
        }
    }

    pub(crate) fn of_flag(f: &str) -> Map {
        Map {
            flags: vec![f.to_owned()],
            ..Map::default()
        }
    }

    pub(crate) fn answers_flag(&self, f: &str) -> bool {
        self.flags.iter().any(|flag| flag.eq_ignore_ascii_case(f))
    }

    pub(crate) fn of_nil(word: &str) -> Map {
        Map {
            nil: vec![word.to_owned()],
            ..Map::default()
        }
    }

    pub(crate) fn of_finals(are_last: bool) -> Map {
        Map {
            finals: Some(are_last),
            ..Map::default()
        }
    }

    pub(crate) fn finals(&self) -> Option<bool> {
        self.finals
    }

    pub(crate) fn answers_current(&self, f: &str) -> bool {
        self.current.iter().any(|it| it.eq_ignore_ascii_case(f))
    }

    /// Whether the first event may depend on the last.
    pub(super) fn needs_all_events(&self) -> bool {
        self.by_time == Some(true) || self.needs_hindsight()
    }

    pub(super) fn needs_hindsight(&self) -> bool {
        self.finals == Some(true) || !self.current.is_empty()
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
        let entries = self.to_string();
        match self.failed_cas_informs.filter(|_| entries.is_empty()) {
            Some(true) => "--failed-cas-informs".to_owned(),
            Some(false) => "--failed-cas-informs=false".to_owned(),
            None => format!("--map '{}'", entries.replace('\'', r"'\''")),
        }
    }

    /// Whether the map says anything that only the reader of layouts can follow.
    pub(super) fn needs_layout(&self) -> bool {
        let mut words = self.words.iter();
        let is_of_write =
            |it: &Word| it.word == FALSE && Usage::of(&it.field) == Some(Usage::Writes);
        self.is_whole
            || self.fields.iter().any(|(role, _)| *role != Role::Ignore)
            || words.any(|it| !PARTS.contains(&it.field.as_str()) && !is_of_write(it))
            || self.has_creation()
            || !self.records.is_empty()
    }

    /// Whether it ignores the field, or an object around it.
    pub(super) fn ignores(&self, field: &str) -> bool {
        let is_inside = |rest: &str| rest.is_empty() || rest.starts_with('.');
        let mut ignored = self.fields.iter().filter(|(role, _)| *role == Role::Ignore);
        ignored.any(|(_, known)| field.strip_prefix(known).is_some_and(is_inside))
    }

    /// What the last matching entry says about a word.
    pub(crate) fn meaning(&self, field: &str, word: &str) -> Option<&str> {
        let mut entries = self.words.iter().rev();
        let entry = entries.find(|it| it.field.eq_ignore_ascii_case(field) && it.word == word);
        entry.map(|entry| entry.meaning.as_str())
    }

    pub(crate) fn has_creation(&self) -> bool {
        self.words.iter().any(|entry| entry.meaning == CREATED)
    }

    /// Whether some word in this field says that a write has created its key.
    pub(super) fn tells_creation(&self, field: &str) -> bool {
        let mut entries = self.words.iter();
        entries.any(|entry| entry.field.eq_ignore_ascii_case(field) && entry.meaning == CREATED)
    }

    /// Whether the map gives any field this role.
    pub(super) fn names(&self, role: Role) -> bool {
        self.fields.iter().any(|(it, _)| *it == role)
    }

    /// Whether values are where Jepsen has them, and no field holds a key.
    pub(crate) fn has_usual_value(&self) -> bool {
        self.fields.contains(&(Role::Value, "value".to_owned())) && !self.names(Role::Key)
    }

    pub(crate) fn has_result_field(&self) -> bool {
        self.names(Role::Result)
    }

    pub(crate) fn has_applied_flag(&self) -> bool {
        self.names(Role::Applied)
    }

    pub(crate) fn has_found_flag(&self) -> bool {
        self.names(Role::Found)
    }

    /// The outcome that an entry gives the calls of `f` that answer false.
    pub(crate) fn if_false(&self, f: &str) -> Option<Meaning> {
        self.meaning(f, FALSE).and_then(Meaning::from_name)
    }

    /// What the last matching entry of the form `FIELD:*WORDS*` says.
    fn meaning_of_part(&self, field: &str, error: &Value) -> Option<&str> {
        self.words.iter().rev().find_map(|entry| {
            let phrase = entry.word.strip_prefix(ANY)?.strip_suffix(ANY)?;
            (entry.field == field && ErrorText::of(error).has(phrase)).then_some(&*entry.meaning)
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
            || self.meaning_of_part("error", error).is_some()
    }

    pub(crate) fn is_void(&self, f: &str) -> bool {
        self.void.iter().any(|void| void.eq_ignore_ascii_case(f))
    }

    /// Renames a client's function as the `f:` entries say.
    pub(super) fn rename(&self, op: &mut Op) {
        if let Some(name) = self
            .meaning("f", &op.f)
            .filter(|_| may_be_client(&op.process))
        {
            op.f = name.to_owned().into();
        }
    }

    /// What the `result:` and `error:` entries say about a completion.
    fn said_of(&self, op: &Op) -> Option<Meaning> {
        let name = match (op.kind, &op.error) {
            _ if self.words.is_empty() || !may_be_client(&op.process) => None,
            (OpType::Ok, Some(error)) if self.overrules(op, error).is_some() => {
                self.overrules(op, error)
            }
            (OpType::Ok, _) => match result_in(op) {
                Value::Nil => None,
                Value::Int(_) if self.words.iter().all(|w| w.field != "result") => None,
                Value::List(_) | Value::Set(_) | Value::Packed(_) if !self.names_collection() => {
                    None
                }
                result => self.meaning("result", &entry_for(result)).or_else(|| {
                    let is_open = Usage::of(&op.f) != Some(Usage::Reads) && may_be_error(result);
                    is_open.then(|| self.meaning_of_part("result", result))?
                }),
            },
            (OpType::Fail | OpType::Info, Some(error)) => {
                let exact = self.meaning("error", &word_of(error));
                let fits = |it: &&str| *it != "absent" || may_miss(&op.f);
                exact.or_else(|| self.meaning_of_part("error", error).filter(fits))
            }
            _ => None,
        };
        Meaning::from_name(name?)
    }

    fn names_collection(&self) -> bool {
        self.words
            .iter()
            .any(|entry| entry.word.starts_with(['[', '#']))
    }

    /// The outcome that an entry gives a call which has both the type `ok` and an error.
    fn overrules(&self, op: &Op, error: &Value) -> Option<&str> {
        let exact = self.meaning("error", &word_of(error));
        let said = exact.or_else(|| self.meaning_of_part("error", error));
        let is_update = Usage::of(&op.f) != Some(Usage::Reads);
        said.filter(|name| ["fail", "info"].contains(name))
            .filter(|_| is_update || may_overrule(&op.f, result_in(op), error))
    }

    /// Turns the results 1 and 0 into true and false, as the `flag=` entries say. No other count is
    /// possible.
    pub(super) fn read_flag(&self, op: &mut Op) {
        if op.kind != OpType::Ok || !self.answers_flag(&op.f) {
            return;
        }
        let result = result_in_mut(op);
        match (count(result), &result) {
            (Some(count @ 0..=1), _) => *result = Value::Bool(count == 1),
            (Some(_), _) | (_, Value::Float(_) | Value::BigNumber(_)) => {
                let count = std::mem::replace(result, Value::Bool(true));
                op.mark_contradiction(count);
            }
            _ => {}
        }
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
            let result = std::mem::take(result_in_mut(op));
            let is_swap = Usage::of(&op.f) == Some(Usage::Swaps);
            if is_swap && op.error.is_none() && ErrorText::of(&result).names_surroundings() {
                op.error = Some(result);
            }
        }
        let has_missed = meaning == Meaning::Absent && op.kind != OpType::Ok && is_removal(&op.f);
        if has_missed {
            *result_in_mut(op) = Value::Bool(false);
        }
        op.kind = match meaning {
            Meaning::Ok => OpType::Ok,
            Meaning::Absent if reads || has_missed => OpType::Ok,
            Meaning::Absent | Meaning::Fail => OpType::Fail,
            Meaning::No | Meaning::Info | Meaning::Invoke => OpType::Info,
        };
        op.error = op.error.take().filter(|_| op.kind != OpType::Ok);
    }
}
