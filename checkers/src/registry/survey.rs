//! Watches a whole history, so that its model and reading depend on all of it.
//!
//! The survey keeps the first events, and after them only an event of a new shape: another
//! function, another kind of value, a final read. Memory use therefore does not depend on the
//! length of the history. A caller checks the history as its first events suggest, and starts again
//! in the rare case that the rest says otherwise.

use std::borrow::Cow;
use std::cell::LazyCell;
use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use super::alternative::{Alternative, Choice};
use super::clues::{self, Clues};
use super::detect::Sample;
use super::echoes::Echoes;
use super::models::{ModelKind, model_named};
use super::order::Order;
use super::understand::{Asked, Understood, understand};
use super::{errors, replaced, unjudged, words};
use crate::check::keys;
use crate::formats::codes::Codes;
use crate::formats::hints::{has_flag_beside, may_tell_outcome};
use crate::formats::lexicon::{self, Usage};
use crate::formats::map::result_of;
use crate::formats::unused::names_key;
use crate::formats::{Format, Map};
use crate::history::value::{MicroF, MicroValue};
use crate::linearizable::expiring;
use crate::{Op, OpType, Process, Value};

/// How many events of clients count as the first. Large transactions are slow to read, so each step
/// of a transaction counts as one event.
const FIRST_EVENTS: usize = 1000;
/// The maximum number of shapes. Only a history with hundreds of functions has more.
const SHAPES_MAX: usize = 4096;
const RECENT: usize = 512;

#[derive(Debug)]
pub struct Survey {
    sample: Vec<Op>,
    /// The number of events and steps seen, up to [`FIRST_EVENTS`].
    weight: usize,
    shapes: FxHashSet<u64>,
    /// Shapes that are known without a look at `shapes`.
    recent: [u64; RECENT],
    clues: Clues,
    echoes: Echoes,
    pub order: Order,
}

impl Default for Survey {
    fn default() -> Survey {
        Survey {
            sample: Vec::new(),
            weight: 0,
            shapes: FxHashSet::default(),
            recent: [0; RECENT],
            clues: Clues::default(),
            echoes: Echoes::default(),
            order: Order::default(),
        }
    }
}

/// A number below 16 for each kind of value that can affect the reading.
#[inline(always)]
fn kind_of(value: &Value) -> u64 {
    match value {
        Value::Nil => 0,
        Value::Int(number) => 1 + 13 * u64::from(*number <= 0) + u64::from(*number < 0),
        Value::List(items) => 8 + items.len().min(3) as u64,
        _ => rarer_kind_of(value),
    }
}

#[inline(never)]
fn rarer_kind_of(value: &Value) -> u64 {
    match value {
        Value::Bool(_) => 2,
        Value::Str(text) if text.starts_with(|c: char| c.is_ascii_digit() || c == '-') => 3,
        Value::Str(_) => 4,
        Value::Keyword(_) | Value::Symbol(_) => 5,
        Value::Set(_) => 6,
        Value::Map(members) if members.is_empty() => 13,
        Value::Map(_) => 7,
        _ => 12,
    }
}

/// The kinds of a value, of its last item, and of that item's last item.
#[inline(always)]
fn kinds_of(value: &Value) -> u64 {
    let Some(last) = value.as_items().and_then(<[Value]>::last) else {
        return kind_of(value);
    };
    let inner = last.as_items().and_then(<[Value]>::last);
    kind_of(value) | kind_of(last) << 4 | inner.map_or(0, kind_of) << 8
}

impl Survey {
    /// Whether the next event is still one of the first.
    pub fn is_early(&self) -> bool {
        self.weight < FIRST_EVENTS
    }

    pub fn see(&mut self, op: &Op) {
        match op.process {
            Process::Client(client) if !self.is_early() => {
                self.order.see(self.echoes.see(client, op), op);
                self.clues.see(op);
                if self.is_new(op, true) {
                    self.keep_alone(op);
                }
            }
            _ => self.see_early_or_named(op),
        }
    }

    #[cold]
    #[inline(never)]
    fn see_early_or_named(&mut self, op: &Op) {
        let client = op.process.client();
        let is_call = client.is_some() || op.kind != OpType::Info && op.process != Process::NEMESIS;
        if let Some(client) = client.or_else(|| is_call.then(|| hash(&op.process).cast_signed())) {
            let is_known = match self.is_early() {
                true => self.echoes.see_early(client, op),
                false => self.echoes.see(client, op),
            };
            self.order.see(is_known, op);
            self.clues.see(op);
        }
        let is_new = is_call && self.is_new(op, client.is_some());
        if self.is_early() {
            let steps = op.value.as_items().filter(|_| op.f == "txn");
            self.weight += usize::from(is_call) * steps.map_or(1, |steps| steps.len().max(1));
            self.sample.push(op.clone());
        } else if is_new {
            self.keep_alone(op);
        }
    }

    /// Keeps a late event. It has no partner in the sample, and would distort the typical latency.
    #[cold]
    fn keep_alone(&mut self, op: &Op) {
        let mut op = op.clone();
        (op.time, op.value) = (None, op.value.unpacked());
        if let Process::Client(client) = &mut op.process {
            *client = i64::MIN + self.sample.len() as i64;
        }
        self.sample.push(op);
    }

    /// Whether the event, or a step in it, has a shape that no earlier one had.
    #[inline(always)]
    fn is_new(&mut self, op: &Op, is_numbered: bool) -> bool {
        let flags = [op.is_final, op.key.is_some(), is_numbered];
        let flags = flags
            .into_iter()
            .fold(op.kind as u64, |bits, flag| bits << 1 | u64::from(flag));
        // The usual names are static, and their addresses are cheaper than their hashes.
        let f = match &op.f {
            Cow::Borrowed(name) => name.as_ptr().addr() as u64 ^ (name.len() as u64) << 32,
            Cow::Owned(name) => hash(name),
        };
        let event = f << 24 | flags << 18;
        match &op.value {
            Value::Nil | Value::Int(_) => self.add(event | 1 << 15 | kind_of(&op.value)),
            _ => self.has_new_value(op, event),
        }
    }

    /// `event` is the shape of the event without its value.
    #[inline(never)]
    fn has_new_value(&mut self, op: &Op, event: u64) -> bool {
        let is_asked = op.kind == OpType::Invoke;
        let mut is_new = false;
        match &op.value {
            Value::Packed(steps) => {
                for step in steps.as_slice() {
                    let kind = match step.value {
                        MicroValue::Nil => 0,
                        MicroValue::Int(_) => 1,
                        MicroValue::List(..) => 2,
                    };
                    match step.value {
                        MicroValue::Int(0) => self.clues.zero(is_asked, step.f == MicroF::Read),
                        MicroValue::Int(-1) => {
                            self.clues.step(op, step.f == MicroF::Read, &Value::Int(-1));
                        }
                        MicroValue::Nil => self.clues.nil(op, step.f == MicroF::Read),
                        _ => {}
                    }
                    is_new |= self.add(event | 1 << 17 | (step.f as u64) << 2 | kind);
                }
            }
            Value::List(steps) if steps.first().is_some_and(|step| step_of(step).is_some()) => {
                for (f, value) in steps.iter().filter_map(step_of) {
                    self.clues.step(op, clues::is_read(f), value);
                    is_new |= self.add((event | 1 << 16 | kinds_of(value)) ^ hash(f) << 32);
                }
            }
            value => is_new = self.add(event | 1 << 15 | kinds_of(value)),
        }
        is_new
    }

    #[inline(always)]
    fn add(&mut self, shape: u64) -> bool {
        let slot = (shape.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 55) as usize % RECENT;
        std::mem::replace(&mut self.recent[slot], shape) != shape && self.remember(shape)
    }

    #[cold]
    #[inline(never)]
    fn remember(&mut self, shape: u64) -> bool {
        self.shapes.len() < SHAPES_MAX && self.shapes.insert(shape)
    }

    pub(super) fn sample(&self) -> &[Op] {
        &self.sample
    }

    /// Whether there are writes, but no invocation has a value. The values must then be elsewhere.
    pub fn lacks_arguments(&self) -> bool {
        self.clues.lack_arguments()
    }

    /// Whether the events need the reader of layouts: their values are elsewhere, the steps of
    /// their transactions are objects, some events lack their keys, false may have been left out of
    /// their answers, null may be a refusal, their results may be wrapped in objects, or their
    /// nodes are keys.
    pub fn needs_layout(&self) -> bool {
        let has_objects = |op: &Op| matches!(op.value.as_items(), Some([Value::Map(_), ..]));
        let calls = Sample::of(&self.sample).ops;
        self.lacks_arguments()
            || may_omit_false(&calls)
            || may_refuse_with_codes(&calls)
            || may_wrap_results(&calls)
            || calls
                .iter()
                .any(|op| op.key.is_none() && op.node.as_deref().is_some_and(names_key))
            || calls.iter().any(|op| op.f == "txn" && has_objects(op))
            || keys::are_left_out(&calls)
    }

    /// The map that takes `[key value]` apart, if the results in such pairs may be wrapped, or
    /// stand beside them. `layout` is the map by which the file was read.
    #[doc(hidden)]
    pub fn map_for_pairs(&self, layout: Option<&Map>) -> Option<Map> {
        let calls = Sample::of(&self.sample).ops;
        let joined = Map::with_keys_of_pairs(layout, &calls);
        if joined.is_some() || !layout.is_none_or(Map::has_usual_value) {
            return joined;
        }
        let is_pair = |op: &&Op| match op.value.as_items() {
            Some([key, _]) => key.as_name().is_some() || key.as_int().is_some(),
            _ => false,
        };
        let invocations = calls.iter().filter(|op| op.kind == OpType::Invoke);
        let are_pairs = invocations.map(is_pair).min() == Some(true);
        if !are_pairs || keys::are_keyed(calls.iter().copied()) == Some(false) {
            return None;
        }
        let reads = calls
            .iter()
            .filter(|op| op.kind == OpType::Ok && clues::is_read(&op.f));
        let are_all_nil = reads.map(|op| clues::payload(&op.value).is_nil()).min() == Some(true);
        if layout.is_some_and(|map| map.has_result_field() || are_all_nil) {
            return Some(Map::of_pairs());
        }
        let unpaired = |op: &&Op| Op {
            value: result_of(&op.value, true).clone(),
            ..(*op).clone()
        };
        let calls = Vec::from_iter(calls.iter().map(unpaired));
        let calls = Vec::from_iter(&calls);
        (may_wrap_results(&calls) || may_refuse_with_codes(&calls)).then(Map::of_pairs)
    }

    /// Whether the events could be whole calls: none is an invocation, and with `ignored_times`
    /// further fields they have enough for a start and an end.
    pub fn may_be_calls(&self, ignored_times: usize) -> bool {
        let calls = Sample::of(&self.sample).ops;
        let has_time = calls.iter().any(|op| op.time.is_some());
        ignored_times + usize::from(has_time) >= 2 && calls.iter().all(|op| op.kind.is_completion())
    }

    /// The model of registers, if it has a word for each function. It takes more options than `kv`.
    pub fn as_registers(&self) -> Option<&'static ModelKind> {
        self.as_model("cas-register")
    }

    fn as_model(&self, name: &str) -> Option<&'static ModelKind> {
        let mut functions = Sample::of(&self.sample).functions;
        let notes = words::notes(&self.sample);
        functions.retain(|f| notes.iter().all(|note| note != f));
        model_named(name).filter(|model| words::in_words_of(model, &functions).is_some())
    }

    /// Adds a reading with a model that tells "" from an absent key, if the file does and `kv` was
    /// inferred. `layout` is the map by which the file was read.
    pub fn doubt_empty(&self, understood: &mut Understood, layout: Option<&Map>) {
        let has_flag = layout.is_some_and(Map::has_found_flag);
        if understood.model.name == "kv"
            && self.clues.tell_empty_from_absent(has_flag)
            && let Some(exact) = (self.as_registers()).or_else(|| self.as_model(expiring::NAME))
        {
            let [this, other] = ["kv", exact.name].map(Choice::Model);
            let question = "whether \"\" differs from an absent key";
            let both = Alternative::both_ways(question, this, other);
            understood.alternatives.extend(both);
        }
    }

    /// Adds further readings in which an error says that a key is absent. Jepsen's clients have
    /// interpreted their errors, so its formats have none, unless they needed a `layout`.
    #[doc(hidden)]
    pub fn doubt_errors(
        &self,
        understood: &mut Understood,
        (format, layout): (&Format, Option<&Map>),
        map: &Map,
    ) {
        if layout.is_some() || !["edn", "jepsen-log", "history-txt"].contains(&format.name) {
            let readings = self.clues.as_missing_keys(understood.model, map);
            understood.alternatives.extend(readings);
        }
    }

    /// Infers how to interpret the events so far. `map` and `has_init` say what else the user has
    /// settled. Fails if no model fits.
    pub fn understand(
        &self,
        asked: Asked,
        map: &Map,
        has_init: bool,
    ) -> Result<Understood, String> {
        let mut understood = understand(&self.sample, asked)?;
        let is_open = |it: &Alternative| !(has_init && matches!(it.other, Choice::Init(_)));
        understood.alternatives.retain(is_open);
        self.clues.conclude(&mut understood, map, has_init);
        let objects = errors::odd_objects(&self.sample);
        let is_register = clues::may_find_nothing(understood.model);
        understood
            .alternatives
            .extend(Alternative::of_errors(objects, map).filter(|_| is_register));
        replaced::conclude(&self.sample, &mut understood, map);
        let of_words = self.clues.as_errors(&self.sample, &understood, map);
        understood.alternatives.splice(0..0, of_words);
        self.echoes.conclude(&mut understood, map);
        let mut of_locks = self.echoes.of_locks(&understood, map);
        of_locks.retain(|open| asked.model.is_none() || !matches!(open.this, Choice::Model(_)));
        understood.alternatives.extend(of_locks);
        let bystanders = words::bystanders(&self.sample, &understood.words);
        understood.notes.extend(bystanders);
        Ok(understood)
    }

    /// Why the history cannot be called valid in this reading, although no checker objects.
    pub fn doubt(&self, understood: &Understood, map: &Map) -> Option<String> {
        let of_echoes = self.echoes.doubt(understood, map);
        of_echoes.or_else(|| unjudged::doubt(&self.sample, understood, map))
    }
}

/// Whether a function that may answer false never does, but answers both true and nothing.
fn may_omit_false(calls: &[&Op]) -> bool {
    let answering = |answer: Value| -> FxHashSet<&str> {
        let answers = calls
            .iter()
            .filter(|op| op.kind == OpType::Ok && op.value == answer);
        answers.map(|op| &*op.f).collect()
    };
    let [yes, no, nothing] = [Value::Bool(true), Value::Bool(false), Value::Nil].map(answering);
    yes.intersection(&nothing).any(|f| {
        let may_decline = |it| !matches!(it, Usage::Reads | Usage::Other);
        !no.contains(f) && Usage::of(f).is_some_and(may_decline)
    })
}

/// Whether some updates answer null or a code, and others something that no client has sent, or
/// whether a counter or a set answers null.
fn may_refuse_with_codes(calls: &[&Op]) -> bool {
    let of_kind = |kind| calls.iter().filter(move |op| op.kind == kind);
    let sent = of_kind(OpType::Invoke).map(|op| clues::payload(&op.value).identity());
    let sent = LazyCell::new(|| FxHashSet::from_iter(sent));
    let mut codes = Codes::default();
    let mut arguments = FxHashMap::default();
    for op in calls {
        if op.kind == OpType::Invoke {
            arguments.insert(&op.process, &op.value);
        } else if op.kind == OpType::Ok {
            // A late event is sampled without its invocation, which it may only repeat.
            let is_code = op.value.is_nil() || op.value.as_int().is_some_and(|code| code <= 0);
            let guess = if is_code { &Value::Bool(true) } else { &op.value };
            let argument = arguments.remove(&op.process).unwrap_or(guess);
            codes.see(&op.f, [argument, &op.value], || {
                sent.contains(&op.value.identity())
            });
        }
    }
    let has_null_read = codes.has_results
        && of_kind(OpType::Ok).any(|op| clues::is_read(&op.f) && op.value.is_nil())
        && lexicon::are_accumulating(calls.iter().map(|op| &*op.f));
    of_kind(OpType::Invoke).next().is_some() && (codes.has_suspects() || has_null_read)
}

/// Whether answers may be wrapped: clients send only numbers and plain texts, or an answer has what
/// one of them has sent as a member.
fn may_wrap_results(calls: &[&Op]) -> bool {
    let values = |kind, usage| {
        let is_wanted = move |op: &&&Op| op.kind == kind && Usage::of(&op.f) == Some(usage);
        calls.iter().filter(is_wanted).map(|op| &op.value)
    };
    let is_wrapper = |value: &Value| match value {
        Value::Str(text) => text.ends_with(['}', ']', ')', '\'']),
        value => matches!(value, Value::Map(_) | Value::List(_)),
    };
    let is_object = |value: &Value| matches!(value, Value::Map(_));
    // In Jepsen's events, a list is a set of rows or what a drain has found.
    let may_wrap =
        |value: &Value| is_wrapper(value) && value.as_items().is_none() || has_flag_beside(value);
    let are_plain = |usage| !values(OpType::Invoke, usage).any(is_wrapper);
    let wraps_document = |answer: &Value| {
        let is_written = |member| {
            is_wrapper(member) && values(OpType::Invoke, Usage::Writes).any(|own| own == member)
        };
        matches!(answer, Value::Map(parts) if parts.iter().any(|(_, part)| is_written(part)))
    };
    let has_updates = values(OpType::Invoke, Usage::Updates).next().is_some();
    let has_writes = values(OpType::Invoke, Usage::Writes).any(|value| !value.is_nil());
    has_writes && are_plain(Usage::Writes) && values(OpType::Ok, Usage::Reads).any(may_wrap)
        || are_plain(Usage::Updates) && values(OpType::Ok, Usage::Updates).any(is_object)
        || has_updates
            && are_plain(Usage::Updates)
            && values(OpType::Ok, Usage::Reads).any(is_object)
        || values(OpType::Ok, Usage::Reads).any(wraps_document)
        || answers_unsent_member(calls)
        || may_wrap_outcomes(calls)
}

/// Whether a write or a swap answers an object with a member that none has sent.
fn answers_unsent_member(calls: &[&Op]) -> bool {
    let names = |kind| {
        let is_write = move |op: &&&Op| {
            op.kind == kind && matches!(Usage::of(&op.f), Some(Usage::Writes | Usage::Swaps))
        };
        let objects = calls
            .iter()
            .filter(is_write)
            .filter_map(|op| match &op.value {
                Value::Map(members) => Some(members),
                _ => None,
            });
        FxHashSet::from_iter(objects.flatten().filter_map(|(name, _)| name.as_name()))
    };
    !names(OpType::Ok).is_subset(&names(OpType::Invoke))
}

/// Whether an update answers an object that may say how it ended, and no client sends such a one.
fn may_wrap_outcomes(calls: &[&Op]) -> bool {
    let has_object = |kind| {
        calls.iter().any(|op| {
            let is_update = matches!(
                Usage::of(&op.f),
                Some(Usage::Writes | Usage::Swaps | Usage::Tries)
            );
            op.kind == kind && is_update && op.f != "txn" && may_tell_outcome(&op.value)
        })
    };
    has_object(OpType::Ok) && !has_object(OpType::Invoke)
}

#[inline(never)]
fn hash(item: impl std::hash::Hash) -> u64 {
    FxBuildHasher.hash_one(item)
}

/// The function and the value of a transaction's step.
fn step_of(step: &Value) -> Option<(&str, &Value)> {
    match step.as_items()? {
        [f, _, value] => Some((f.as_name()?, value)),
        _ => None,
    }
}
