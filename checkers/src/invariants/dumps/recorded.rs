//! Sorts a history's operations, dumps and replays by their groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::Value as Json;

use super::ignored::Ignore;
use super::instance::{Instance, Position};
use super::names::{
    ADMIN, CLOCK_STEP, COPY, DUMP, GRAMMAR, LEFT_TO_LEADER, OPERATIONS, OTHER_BUILD, REFERENCE,
    RETRY, RUNNING_CLOCKS, SENT, first_words,
};
use super::responses::{Reads, Responses, has_refusal, is_refusal};
use super::start::Starts;
use crate::check::OpError;
use crate::check::words::Moment;
use crate::history::json;
use crate::{Op, OpType, Process, Value};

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
    pub is_retry: bool,
    /// The number of its group's dumps so far that were no retries.
    pub round: usize,
    /// The number of events before it that may have restarted a node.
    pub restarts: usize,
    /// Each read with a remembered value, and how it was sent.
    pub sent: Vec<(String, String)>,
    pub begin_ns: Option<i64>,
    pub end: Moment,
    /// The end of the first try that had the same responses.
    pub shown_ns: Option<i64>,
}

/// What a group's requests contain.
pub(super) struct Index {
    /// Each token, and whether a request has had it before any response.
    pub tokens: FxHashMap<String, OnceLock<bool>>,
    pub numbers: Vec<f64>,
}

#[derive(Default)]
pub(super) struct Group {
    pub name: String,
    pub operations: Vec<Operation>,
    pub dumps: Vec<Dump>,
    pub instances: Vec<Instance>,
    pub index: OnceLock<Index>,
    /// The time of its first invocation.
    pub begin_ns: Option<i64>,
    rounds: usize,
    is_busy: bool,
    /// An operation has followed one of unknown outcome, so nothing later can be judged.
    is_closed: bool,
}

/// An operation that had no effect, although its node served those before and after it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub group: String,
    /// The number of its group's operations before it.
    pub operations: usize,
    pub text: String,
    pub error: String,
}

#[derive(Default)]
struct Invocation {
    index: u64,
    time: Option<i64>,
    text: String,
    sent: Vec<(String, String)>,
}

#[derive(Default)]
pub(super) struct Recorded {
    pub groups: BTreeMap<String, Group>,
    /// The groups that only one reference instance has had, because the run has too few.
    pub unrelated: Vec<Group>,
    pub ignore: Vec<Ignore>,
    /// The dumps before the first operation.
    pub empty: Vec<Dump>,
    pub empty_group: String,
    /// It has no name, and has written nothing.
    pub no_group: Group,
    /// By the index of their completions.
    pub refusals: BTreeMap<u64, Refusal>,
    /// For each node that has served an operation since a fault last began or ended, the refusals
    /// that have followed.
    serving: BTreeMap<String, Vec<(u64, Refusal)>>,
    fault_begins: Vec<u64>,
    pub starts: Starts,
    /// Faults and steps of the clock in words, each with its index.
    pub events: Vec<(u64, String)>,
    pub last_fault_end: Option<u64>,
    pub has_crash_states: bool,
    pub has_clock_faults: bool,
    pub has_running_clocks: bool,
    /// The reference instances are of another build than the store.
    pub has_other_build: bool,
    pub unreadable: Option<String>,
    /// For each node that was asked for its own copy, whether it has ever shown one.
    copies: BTreeMap<String, bool>,
    /// The nodes that have refused to show their copy of some group.
    followers: BTreeSet<String>,
    clock_steps: usize,
    restarts: usize,
    invoked: FxHashMap<Process, Invocation>,
    /// Whether each kind of operation has ever succeeded.
    successes: BTreeMap<String, bool>,
    pub served_admin: BTreeSet<String>,
    responses: Responses,
}

fn error_of(op: &Op) -> Option<&str> {
    op.error.as_ref()?.as_items()?.last()?.as_name()
}

impl Group {
    /// Its operation of unknown outcome.
    pub fn unknown(&self) -> Option<&Operation> {
        self.operations.last().filter(|it| it.responses.is_none())
    }
}

impl Recorded {
    pub fn take(&mut self, op: &Op) -> Result<(), OpError> {
        let name = op.key.as_ref().and_then(Value::as_name);
        let name =
            name.ok_or_else(|| OpError::new(op, "it has no group", "the group's name as `key`"))?;
        if op.kind == OpType::Invoke {
            return self.invoke(op, name);
        }
        let invocation = self.invoked.remove(&op.process).unwrap_or_default();
        if op.f == DUMP {
            if error_of(op) == Some(LEFT_TO_LEADER) {
                self.followers.extend(op.node.as_deref().map(str::to_owned));
            }
            return if op.kind == OpType::Ok { self.dump(op, name, invocation) } else { Ok(()) };
        }
        let (begin, text) = (invocation.index, invocation.text);
        if op.f != ADMIN {
            self.note_refusal(op, name, &text);
        }
        if op.kind == OpType::Ok
            && op.value.as_items().map(<[_]>::len) != Some(text.split('\n').count())
        {
            return Err(OpError::wrong_value(
                op,
                "a list with one response for each request",
            ));
        }
        let responses = (op.kind == OpType::Ok).then(|| self.responses.shared(&op.value));
        if let Some(responses) = &responses {
            self.starts.note(
                op.node.as_deref().unwrap_or_default(),
                [begin, op.index],
                responses,
                false,
            );
        }
        let kind = if op.f == ADMIN {
            first_words(&text.replace(name, " "))
        } else {
            op.f.to_string()
        };
        let is_served = responses.as_ref().is_some_and(|own| !has_refusal(own));
        (self.served_admin).extend((is_served && op.f == ADMIN).then(|| kind.clone()));
        *self.successes.entry(kind).or_default() |= is_served;
        if let Some(group) = self.groups.get_mut(name).filter(|_| op.f != ADMIN) {
            group.is_busy = false;
            group.is_closed |= op.kind != OpType::Fail && group.unknown().is_some();
            if op.kind != OpType::Fail && !group.is_closed {
                let (name, end, clock_steps) = (op.f.to_string(), Moment::of(op), self.clock_steps);
                group.index.take();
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

    fn note_refusal(&mut self, op: &Op, name: &str, text: &str) {
        let node = op.node.as_deref().unwrap_or_default();
        if op.kind == OpType::Ok {
            let refused = self.serving.insert(node.to_owned(), Vec::new());
            self.refusals.extend(refused.into_iter().flatten());
        } else if op.kind == OpType::Fail
            && let Some(refused) = self.serving.get_mut(node)
            && let Some(group) = self
                .groups
                .get(name)
                .filter(|group| group.unknown().is_none())
            && let Some(error) = error_of(op)
        {
            let refusal = Refusal {
                group: name.to_owned(),
                operations: group.operations.len(),
                text: text.to_owned(),
                error: error.to_owned(),
            };
            refused.push((op.index, refusal));
        }
    }

    fn invoke(&mut self, op: &Op, name: &str) -> Result<(), OpError> {
        let text = op
            .value
            .get(COPY)
            .unwrap_or(&op.value)
            .as_name()
            .or((op.f == DUMP).then_some(""));
        let text = text.ok_or_else(|| OpError::wrong_value(op, "the text of its requests"))?;
        if self.groups.get(name).is_some_and(|it| it.is_busy) && op.f != ADMIN {
            let problem = format!("another operation on group {name} is still open");
            return Err(OpError::new(op, problem, "one at a time"));
        }
        if op.f != DUMP && op.f != ADMIN {
            let new = || Group {
                name: name.to_owned(),
                begin_ns: op.time,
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
        let sent = op.value.get(SENT).map(json::of);
        let sent = sent.and_then(|sent| BTreeMap::deserialize(sent).ok());
        let invocation = Invocation {
            index: op.index,
            time: op.time,
            text: text.to_owned(),
            sent: sent.into_iter().flatten().collect(),
        };
        self.invoked.insert(op.process.clone(), invocation);
        Ok(())
    }

    fn dump(&mut self, op: &Op, name: &str, invocation: Invocation) -> Result<(), OpError> {
        let reads = self.responses.reads(&op.value);
        let mut dump = Dump {
            reads: reads
                .ok_or_else(|| OpError::wrong_value(op, "a map from each read to its response"))?,
            position: Position {
                operations: 0,
                clock_steps: self.clock_steps,
            },
            node: op.node.as_deref().unwrap_or_default().to_owned(),
            is_local: !invocation.text.is_empty(),
            is_retry: invocation.text == RETRY,
            round: 0,
            restarts: self.restarts,
            sent: invocation.sent,
            begin_ns: invocation.time,
            end: Moment::of(op),
            shown_ns: op.time,
        };
        if let Some((_, first)) = dump.reads.first() {
            self.starts
                .note(&dump.node, [invocation.index, op.index], first, true);
        }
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
            if let Some(early) = early.filter(|_| dump.is_retry) {
                let early = group.dumps.remove(early);
                if early.reads == dump.reads {
                    dump.shown_ns = early.shown_ns;
                }
            }
            dump.position.operations = group.operations.len();
            group.rounds += usize::from(!dump.is_retry);
            dump.round = group.rounds;
            group.dumps.push(dump);
        }
        Ok(())
    }

    pub fn event(&mut self, op: &Op) {
        let field = |name| op.value.get(name).and_then(Value::as_name);
        let is_read = match &*op.f {
            _ if op.process == Process::NEMESIS => {
                self.serving.clear();
                self.starts.note_fault();
                self.restarts += 1;
                self.has_clock_faults |= op.f == "clock";
                match field("event").zip(field("what")) {
                    Some(("begin", what)) => {
                        self.events.push((op.index, what.to_owned()));
                        self.fault_begins.push(op.index);
                    }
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
                [self.has_other_build, self.has_running_clocks] = [OTHER_BUILD, RUNNING_CLOCKS]
                    .map(|name| op.value.get(name) == Some(&Value::Bool(true)));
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
            REFERENCE => self.add_instance(op).is_some(),
            // The post-recovery check restarts nodes too.
            _ => {
                self.starts.note_fault();
                self.restarts += 1;
                true
            }
        };
        if !is_read {
            self.unreadable = Some(format!("event {} (`{}`) is damaged", op.index, op.f));
        }
    }

    fn add_instance(&mut self, event: &Op) -> Option<()> {
        let name = event.value.get("group")?.as_name()?;
        let mut read = || Instance::of_event(&event.value, &mut self.responses);
        if let Some(operations) = event.value.get(OPERATIONS) {
            let instance = read()?;
            let texts = Vec::<(String, String)>::deserialize(json::of(operations)).ok()?;
            let operation = |((name, text), responses): (_, &Arc<Json>)| Operation {
                name,
                text,
                responses: Some(Arc::clone(responses)),
                clock_steps: 0,
                begin: event.index,
                end: Moment::of(event),
            };
            let operations = texts.into_iter().zip(&instance.responses).map(operation);
            self.unrelated.push(Group {
                name: name.to_owned(),
                operations: operations.collect(),
                instances: vec![instance],
                ..Group::default()
            });
        } else if let Some(group) = self.groups.get_mut(name) {
            // The history of a crash state ends before some groups begin.
            group.instances.push(read()?);
        }
        Some(())
    }

    /// The names of the operations and reads that have succeeded on a first reference instance.
    pub fn served_by_reference(&self) -> BTreeSet<String> {
        let (mut operations, mut reads) = (BTreeSet::new(), BTreeSet::new());
        for group in self.groups.values() {
            let Some(instance) = group.instances.first() else {
                continue;
            };
            let answered = group.operations.iter().zip(&instance.responses);
            let served = answered.filter(|(_, responses)| !has_refusal(responses));
            operations.extend(served.map(|(operation, _)| &operation.name));
            let read = instance.dumps.iter().flat_map(|(_, reads)| reads);
            reads.extend(
                read.filter(|(_, response)| !is_refusal(response))
                    .map(|(read, _)| read),
            );
        }
        let reads = reads.into_iter().map(|read| first_words(read));
        operations.into_iter().cloned().chain(reads).collect()
    }

    /// A node of a sharded store rightly has no copy of some groups, so it is not among these.
    pub fn unread_nodes(&self) -> Vec<String> {
        let all = self.copies.iter();
        let unread = all.filter(|(node, has_shown)| !**has_shown || self.followers.contains(*node));
        unread.map(|(node, _)| node.clone()).collect()
    }

    /// The number of faults that have begun before this moment.
    pub fn faults_before(&self, moment: Moment) -> usize {
        self.fault_begins
            .partition_point(|begin| *begin < moment.index)
    }

    pub fn has_held_clocks(&self) -> bool {
        self.clock_steps > 0
    }

    /// Whether the store's clocks have run as those of the history have.
    pub fn has_real_time(&self) -> bool {
        !self.has_held_clocks() && !self.has_clock_faults && !self.has_crash_states
    }

    /// Whether a dump has this read.
    pub fn is_read(&self, request: &str) -> bool {
        self.responses.reads.contains_key(request)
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
        let all = operations.chain(
            self.responses
                .reads
                .iter()
                .map(|(read, has)| (&**read, has)),
        );
        let names = all
            .filter(|(_, has)| **has == has_succeeded)
            .map(|(name, _)| format!("`{name}`"));
        BTreeSet::from_iter(names).into_iter().collect()
    }
}
