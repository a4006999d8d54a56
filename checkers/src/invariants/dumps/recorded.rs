//! Sorts a history's operations, dumps and replays by their groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::Deserialize;
use serde_json::Value as Json;

use super::difference::is_refusal;
use super::ignored::Ignore;
use super::names::{ADMIN, CLOCK_STEP, DUMP, GRAMMAR, REFERENCE, RETRY, first_words};
use crate::check::OpError;
use crate::check::words::Moment;
use crate::history::json;
use crate::{Op, OpType, Process, Value};

/// All that a group's state may depend on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub operations: usize,
    pub clock_steps: usize,
}

/// What one reference instance has returned for one group.
#[derive(Debug, Clone, Default)]
pub struct Replay {
    pub group: String,
    /// For each operation that the store has answered, and then for one of unknown outcome.
    pub responses: Vec<Value>,
    pub dumps: Vec<(Position, Value)>,
    /// Why the next operation has no response.
    pub unanswered: Option<String>,
}

/// Each read with its response. Equal ones are shared, since most of them repeat.
pub(super) type Reads = Vec<(Arc<str>, Arc<Json>)>;

pub(super) struct Operation {
    pub name: String,
    pub text: String,
    /// `None` if its outcome is unknown. Such an operation is the last of its group.
    pub responses: Option<Arc<Json>>,
    pub clock_steps: usize,
    /// The index of its invocation.
    pub begin: u64,
    pub end: Moment,
}

pub(super) struct Dump {
    pub position: Position,
    pub reads: Reads,
    pub node: String,
    pub is_local: bool,
    pub end: Moment,
}

pub(super) struct Instance {
    pub responses: Vec<Arc<Json>>,
    pub dumps: Vec<(Position, Reads)>,
    pub unanswered: Option<String>,
}

#[derive(Default)]
pub(super) struct Group {
    pub name: String,
    pub operations: Vec<Operation>,
    pub dumps: Vec<Dump>,
    pub instances: Vec<Instance>,
    is_busy: bool,
    /// An operation has followed one of unknown outcome, so nothing later can be judged.
    is_closed: bool,
}

#[derive(Default)]
pub(super) struct Recorded {
    pub groups: BTreeMap<String, Group>,
    pub ignore: Vec<Ignore>,
    /// The dumps before the first operation.
    pub empty: Vec<Dump>,
    pub empty_group: String,
    /// Faults and steps of the clock in words, each with its index.
    pub events: Vec<(u64, String)>,
    pub last_fault_end: Option<u64>,
    pub has_crash_states: bool,
    pub unreadable: Option<String>,
    /// For each node that was asked for its own copy, whether it has ever shown one.
    pub copies: BTreeMap<String, bool>,
    clock_steps: usize,
    /// The index and the value of each process's open invocation.
    invoked: FxHashMap<Process, (u64, String)>,
    /// Whether each kind of operation, and each read, has ever succeeded.
    successes: BTreeMap<String, bool>,
    reads: FxHashMap<Arc<str>, bool>,
    responses: FxHashSet<Arc<Json>>,
}

impl Replay {
    /// The value of its event.
    pub fn into_value(self) -> Value {
        let number = |it: usize| Value::Int(it as i64);
        let dump = |(at, dump): (Position, Value)| {
            Value::List(vec![number(at.operations), number(at.clock_steps), dump])
        };
        let fields = [
            ("group", Value::str(&self.group)),
            ("responses", Value::List(self.responses)),
            (
                "dumps",
                Value::List(self.dumps.into_iter().map(dump).collect()),
            ),
            (
                "unanswered",
                self.unanswered.as_deref().map_or(Value::Nil, Value::str),
            ),
        ];
        Value::Map(
            fields
                .map(|(name, value)| (Value::keyword(name), value))
                .into(),
        )
    }
}

impl Operation {
    pub fn has_word(&self, value: &Json) -> bool {
        let word = value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned);
        self.text.match_indices(&word).any(|(at, _)| {
            !self.text[..at].ends_with(char::is_alphanumeric)
                && !self.text[at + word.len()..].starts_with(char::is_alphanumeric)
        })
    }
}

impl Group {
    /// Its operation of unknown outcome.
    pub fn unknown(&self) -> Option<&Operation> {
        self.operations.last().filter(|it| it.responses.is_none())
    }
}

impl Instance {
    pub fn dump_at(&self, position: Position) -> Option<&Reads> {
        self.dumps
            .iter()
            .find(|it| it.0 == position)
            .map(|it| &it.1)
    }
}

/// The response to a transaction may list those of its steps.
fn has_refusal(responses: &Json) -> bool {
    is_refusal(responses)
        || responses
            .as_array()
            .is_some_and(|it| it.iter().any(has_refusal))
}

impl Recorded {
    pub fn take(&mut self, op: &Op) -> Result<(), OpError> {
        let name = op.key.as_ref().and_then(Value::as_name);
        let name =
            name.ok_or_else(|| OpError::new(op, "it has no group", "the group's name as `key`"))?;
        if op.kind == OpType::Invoke {
            return self.invoke(op, name);
        }
        let (begin, text) = self.invoked.remove(&op.process).unwrap_or_default();
        if op.f == DUMP {
            return if op.kind == OpType::Ok { self.dump(op, name, &text) } else { Ok(()) };
        }
        if op.kind == OpType::Ok
            && op.value.as_items().map(<[_]>::len) != Some(text.split('\n').count())
        {
            return Err(OpError::wrong_value(
                op,
                "a list with one response for each request",
            ));
        }
        let responses = (op.kind == OpType::Ok).then(|| self.shared(&op.value));
        let kind = if op.f == ADMIN {
            first_words(&text.replace(name, " "))
        } else {
            op.f.to_string()
        };
        *self.successes.entry(kind).or_default() |=
            responses.as_ref().is_some_and(|it| !has_refusal(it));
        if let Some(group) = self.groups.get_mut(name).filter(|_| op.f != ADMIN) {
            group.is_busy = false;
            group.is_closed |= op.kind != OpType::Fail && group.unknown().is_some();
            if op.kind != OpType::Fail && !group.is_closed {
                let (name, end, clock_steps) = (op.f.to_string(), Moment::of(op), self.clock_steps);
                group.operations.push(Operation {
                    name,
                    text,
                    responses,
                    clock_steps,
                    begin,
                    end,
                });
            }
        }
        Ok(())
    }

    fn invoke(&mut self, op: &Op, name: &str) -> Result<(), OpError> {
        let text = op.value.as_name().or((op.f == DUMP).then_some(""));
        let text = text.ok_or_else(|| OpError::wrong_value(op, "the text of its requests"))?;
        if self.groups.get(name).is_some_and(|it| it.is_busy) && op.f != ADMIN {
            let problem = format!("another operation on group {name} is still open");
            return Err(OpError::new(op, problem, "one at a time"));
        }
        if op.f != DUMP && op.f != ADMIN {
            let new = || Group {
                name: name.to_owned(),
                ..Group::default()
            };
            self.groups
                .entry(name.to_owned())
                .or_insert_with(new)
                .is_busy = true;
        }
        if let Some(node) = op
            .node
            .as_ref()
            .filter(|_| op.f == DUMP && !text.is_empty())
        {
            self.copies.entry(node.to_string()).or_default();
        }
        self.invoked
            .insert(op.process.clone(), (op.index, text.to_owned()));
        Ok(())
    }

    fn dump(&mut self, op: &Op, name: &str, invoked: &str) -> Result<(), OpError> {
        let reads = self.reads(&op.value);
        let mut dump = Dump {
            reads: reads
                .ok_or_else(|| OpError::wrong_value(op, "a map from each read to its response"))?,
            position: Position {
                operations: 0,
                clock_steps: self.clock_steps,
            },
            node: op.node.as_deref().unwrap_or_default().to_owned(),
            is_local: !invoked.is_empty(),
            end: Moment::of(op),
        };
        self.copies
            .extend(dump.is_local.then(|| (dump.node.clone(), true)));
        if self.groups.is_empty() {
            name.clone_into(&mut self.empty_group);
            self.empty.push(dump);
        } else if let Some(group) = self
            .groups
            .get_mut(name)
            .filter(|it| !it.is_closed && !it.is_busy)
        {
            let early = group
                .dumps
                .iter()
                .rposition(|it| it.is_local && it.node == dump.node);
            if let Some(early) = early.filter(|_| invoked == RETRY) {
                group.dumps.remove(early);
            }
            dump.position.operations = group.operations.len();
            group.dumps.push(dump);
        }
        Ok(())
    }

    fn shared(&mut self, response: &Value) -> Arc<Json> {
        let response = json::of(response);
        self.responses.get(&response).cloned().unwrap_or_else(|| {
            let response = Arc::new(response);
            self.responses.insert(Arc::clone(&response));
            response
        })
    }

    fn reads(&mut self, dump: &Value) -> Option<Reads> {
        let Value::Map(entries) = dump else {
            return None;
        };
        let read = |(read, response): &(Value, Value)| {
            let (read, response) = (read.as_name()?, self.shared(response));
            let read = self
                .reads
                .get_key_value(read)
                .map_or_else(|| read.into(), |it| Arc::clone(it.0));
            *self.reads.entry(Arc::clone(&read)).or_default() |= !is_refusal(&response);
            Some((read, response))
        };
        entries.iter().map(read).collect()
    }

    pub fn event(&mut self, op: &Op) {
        let field = |name| op.value.get(name).and_then(Value::as_name);
        let is_read = match &*op.f {
            _ if op.process == Process::NEMESIS => {
                match field("event").zip(field("what")) {
                    Some(("begin", what)) => self.events.push((op.index, what.to_owned())),
                    // Crash states come from the whole run, whenever their recording is noted.
                    Some(("end", _)) if op.f == "crash-states" => self.has_crash_states = true,
                    Some(("end", _)) => self.last_fault_end = Some(op.index),
                    _ => {}
                }
                true
            }
            CLOCK_STEP => {
                self.clock_steps += 1;
                self.events
                    .push((op.index, format!("the clock advances by {} ms", op.value)));
                true
            }
            GRAMMAR => {
                let planned = op
                    .value
                    .get("operations")
                    .and_then(Value::as_items)
                    .unwrap_or_default();
                self.successes.extend(
                    planned
                        .iter()
                        .filter_map(|it| Some((it.as_name()?.to_owned(), false))),
                );
                Vec::deserialize(&json::of(&op.value)["ignore"])
                    .map(|it| self.ignore = it)
                    .is_ok()
            }
            REFERENCE => self.replay(&op.value).is_some(),
            _ => true,
        };
        if !is_read {
            self.unreadable = Some(format!("event {} (`{}`) is damaged", op.index, op.f));
        }
    }

    fn replay(&mut self, replay: &Value) -> Option<()> {
        let name = replay.get("group")?.as_name()?;
        // The history of a crash state ends before some groups begin.
        if !self.groups.contains_key(name) {
            return Some(());
        }
        let number = |it: &Value| usize::try_from(it.as_int()?).ok();
        let mut dumps = Vec::new();
        for dump in replay.get("dumps")?.as_items()? {
            let [operations, clock_steps, reads] = dump.as_items()? else {
                return None;
            };
            let position = Position {
                operations: number(operations)?,
                clock_steps: number(clock_steps)?,
            };
            dumps.push((position, self.reads(reads)?));
        }
        let responses = replay
            .get("responses")?
            .as_items()?
            .iter()
            .map(|it| self.shared(it))
            .collect();
        let unanswered = replay
            .get("unanswered")
            .and_then(Value::as_name)
            .map(str::to_owned);
        self.groups.get_mut(name)?.instances.push(Instance {
            responses,
            dumps,
            unanswered,
        });
        Some(())
    }

    /// The names of the operations whose text lacks the name of their group.
    pub fn without_group(&self) -> Vec<String> {
        let all = self.groups.values().flat_map(|group| {
            group
                .operations
                .iter()
                .filter(|it| !it.text.contains(&group.name))
        });
        BTreeSet::from_iter(all.map(|it| format!("`{}`", it.name)))
            .into_iter()
            .collect()
    }

    /// The names of the operations and reads that have succeeded at least once, or of the others.
    pub fn requests(&self, has_succeeded: bool) -> Vec<String> {
        let operations = self.successes.iter().map(|(name, has)| (&**name, has));
        let all = operations.chain(self.reads.iter().map(|(read, has)| (&**read, has)));
        let names = all
            .filter(|(_, has)| **has == has_succeeded)
            .map(|(name, _)| format!("`{name}`"));
        BTreeSet::from_iter(names).into_iter().collect()
    }
}
