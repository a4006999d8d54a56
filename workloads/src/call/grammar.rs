//! The calls of a workload with a grammar.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use faultbench_checkers::Value;
use faultbench_checkers::dumps;
use faultbench_checkers::history::json;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::name::Name;

/// The number of values that a group remembers under one name.
pub(crate) const REMEMBERED_MAX: usize = 8;

/// Keys that no operation on another group reads or changes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Group(pub u32);

/// A client sends the [requests](GrammarCall::requests), and returns a list with one response for
/// each. If the store has refused a request, its response is a [`refusal`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GrammarCall {
    Op(Operation),
    /// It must change no dump.
    Admin(Operation),
    Dump(Dump),
    /// Advances all wall clocks. It never reaches a client.
    ClockStepMs(u32),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    pub group: Group,
    #[serde(deserialize_with = "crate::name::deserialize")]
    pub name: Name,
    /// One request on each line. It still has `{group}`, and `{NAME#N}` for remembered values.
    pub text: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_clock: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remember: Vec<Source>,
    /// The text without placeholders; empty until [`Remembered::fill`].
    #[serde(skip)]
    pub sent: String,
}

/// Where an operation's responses have a value to remember.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Source {
    pub name: String,
    /// A JSON pointer into the list of responses.
    pub pointer: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Dump {
    pub group: Group,
    /// Each read with and without its placeholders; empty in a plan.
    #[serde(skip)]
    pub reads: Vec<(Name, String)>,
    /// The client must read its own node's copy, even if it usually finds the primary. It declines
    /// if that node rightly has no copy of the group.
    #[serde(skip)]
    pub is_local: bool,
    /// It replaces the node's last dump of the group, which may have come too early.
    #[serde(skip)]
    pub is_retry: bool,
}

/// The values that one group has taken from its responses.
#[derive(Debug, Clone, Default)]
pub struct Remembered(BTreeMap<String, VecDeque<String>>);

/// The response to a request that the store has understood and refused.
pub fn refusal(message: &str) -> Value {
    Value::Map(vec![(Value::str(dumps::ERROR), Value::str(message))])
}

impl Group {
    /// No operation changes it.
    pub const EMPTY: Group = Group(0);

    /// Reads the key of an operation in a history.
    pub fn from_name(name: &str) -> Option<Group> {
        name.strip_prefix('g')?.parse().ok().map(Group)
    }
}

/// All names have one length, so that none is a prefix of another.
impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{:06}", self.0)
    }
}

impl Dump {
    /// The reads that have a remembered value, with and without their placeholders.
    pub fn reads_with_remembered(&self) -> impl Iterator<Item = &(Name, String)> {
        let group = self.group.to_string();
        let reads = self.reads.iter().filter(|(read, _)| read.contains('#'));
        reads.filter(move |(read, sent)| read.replace(dumps::GROUP, &group) != *sent)
    }

    fn value(&self) -> Value {
        let copy = match (self.is_retry, self.is_local) {
            (true, _) => Value::str(dumps::RETRY),
            (_, true) => Value::str(dumps::LOCAL),
            _ => Value::Nil,
        };
        let sent = self.reads_with_remembered();
        let sent = Vec::from_iter(sent.map(|(read, sent)| (Value::str(read), Value::str(sent))));
        if sent.is_empty() {
            return copy;
        }
        let fields = [(dumps::COPY, copy), (dumps::SENT, Value::Map(sent))];
        Value::Map(
            fields
                .map(|(name, value)| (Value::keyword(name), value))
                .into(),
        )
    }
}

impl GrammarCall {
    /// A dump as a plan has it.
    pub fn dump(group: Group) -> GrammarCall {
        GrammarCall::Dump(Dump {
            group,
            ..Dump::default()
        })
    }

    pub fn requests(&self) -> Vec<&str> {
        match self {
            GrammarCall::Op(it) | GrammarCall::Admin(it) => it.sent.split('\n').collect(),
            GrammarCall::Dump(it) => it.reads.iter().map(|(_, read)| &**read).collect(),
            GrammarCall::ClockStepMs(_) => Vec::new(),
        }
    }

    pub fn requests_mut(&mut self) -> Vec<&mut String> {
        match self {
            GrammarCall::Op(operation) | GrammarCall::Admin(operation) => vec![&mut operation.sent],
            GrammarCall::Dump(dump) => dump.reads.iter_mut().map(|(_, read)| read).collect(),
            GrammarCall::ClockStepMs(_) => Vec::new(),
        }
    }

    pub fn group(&self) -> Option<Group> {
        match self {
            GrammarCall::Op(it) | GrammarCall::Admin(it) => Some(it.group),
            GrammarCall::Dump(it) => Some(it.group),
            GrammarCall::ClockStepMs(_) => None,
        }
    }

    /// See [`Dump::is_local`].
    pub fn is_local(&self) -> bool {
        matches!(self, GrammarCall::Dump(it) if it.is_local)
    }

    pub(crate) fn f(&self) -> Name {
        match self {
            GrammarCall::Op(it) => it.name,
            GrammarCall::Admin(_) => dumps::ADMIN,
            GrammarCall::Dump(_) => dumps::DUMP,
            GrammarCall::ClockStepMs(_) => dumps::CLOCK_STEP,
        }
    }

    pub(crate) fn value(&self) -> Value {
        match self {
            GrammarCall::Op(it) | GrammarCall::Admin(it) if it.sent.is_empty() => {
                Value::str(&it.text.replace(dumps::GROUP, &it.group.to_string()))
            }
            GrammarCall::Op(it) | GrammarCall::Admin(it) => Value::str(&it.sent),
            GrammarCall::Dump(dump) => dump.value(),
            GrammarCall::ClockStepMs(ms) => Value::Int((*ms).into()),
        }
    }

    /// A history has a dump as a map from each read to its response.
    pub fn recorded(&self, responses: Value) -> Value {
        match (self, responses) {
            (GrammarCall::Dump(dump), Value::List(responses)) => {
                let reads = dump.reads.iter().map(|(read, _)| Value::str(read));
                Value::Map(reads.zip(responses).collect())
            }
            (_, responses) => responses,
        }
    }
}

impl Remembered {
    pub(crate) fn of<'a>(names: impl Iterator<Item = &'a String>) -> Remembered {
        Remembered(names.map(|it| (it.clone(), VecDeque::new())).collect())
    }

    pub(crate) fn placeholder(name: &str, position: usize) -> String {
        format!("{{{name}#{position}}}")
    }

    /// The operation as it is sent; `None` if it needs a value that no response has had yet.
    pub fn fill(&self, operation: &Operation) -> Option<Operation> {
        let sent = self.filled(&operation.text, operation.group, true)?;
        Some(Operation {
            sent,
            ..operation.clone()
        })
    }

    /// If `wraps`, a position beyond the last value counts on from the first.
    pub(crate) fn filled(&self, text: &str, group: Group, wraps: bool) -> Option<String> {
        let mut text = text.replace(dumps::GROUP, &group.to_string());
        for (name, values) in &self.0 {
            for position in 0..REMEMBERED_MAX {
                let placeholder = Remembered::placeholder(name, position);
                if text.contains(&placeholder) {
                    let at = if wraps { position.checked_rem(values.len())? } else { position };
                    text = text.replace(&placeholder, values.get(at)?);
                }
            }
        }
        Some(text)
    }

    pub fn note(&mut self, operation: &Operation, responses: &Value) {
        for source in &operation.remember {
            let value = match json::of(responses).pointer(&source.pointer) {
                // A line break would begin another request.
                Some(Json::String(text)) if !text.contains(['\n', '\r']) => text.clone(),
                Some(Json::Number(number)) => number.to_string(),
                _ => continue,
            };
            let values = self.0.entry(source.name.clone()).or_default();
            values.push_front(value);
            values.truncate(REMEMBERED_MAX);
        }
    }
}
