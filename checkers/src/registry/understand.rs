//! Infers a history's model, naming conventions and use of keys from a sample of its operations.

use std::borrow::Cow;

use super::Judged;
use super::alternative::{Alternative, Choice};
use super::clock::{self, TimeUnit};
use super::counter_transactions;
use super::detect::{self, Detected, Sample};
use super::locks::Locks;
use super::models::{DUMPS, ModelKind, SUITE, model_named};
use super::quoted_numbers::{QuotedNumbers, may_have_quoted_keys};
use super::totals::{self, Pairs};
use super::words::{self, MappedFunction, Words};
use crate::check::keys::{self, Separator};
use crate::check::suite::Prefix;
use crate::formats::{Map, Rival, swaps};
use crate::history::events::says_sessions_only;
use crate::invariants::{dumps, lock_safety};
use crate::linearizable::expiring::{self, Tolerance};
use crate::{Op, OpType, Value};

/// The user's explicit choices. Fields left as `None` are inferred.
#[derive(Debug, Clone, Copy, Default)]
pub struct Asked {
    pub model: Option<&'static ModelKind>,
    /// Whether values are `[key value]` pairs.
    pub independent: Option<bool>,
    /// Whether to treat numeric strings such as "4" as numbers.
    pub numbers_in_text: Option<bool>,
    pub time_unit: Option<TimeUnit>,
}

/// How to interpret a history.
#[derive(Debug)]
pub struct Understood {
    pub model: &'static ModelKind,
    pub words: Words,
    /// Values are `[key value]` pairs.
    pub is_keyed: bool,
    /// Only completions were recorded.
    pub has_ends_alone: bool,
    /// Only invocations were recorded.
    pub has_begins_alone: bool,
    /// The history declares that it records session order but no times.
    pub sessions_only: bool,
    /// The initial value, if the operations reveal it.
    pub init: Option<Value>,
    /// Notes that explain each guess and name the flag that overrides it. Each note is printed
    /// after the words "read as".
    pub notes: Vec<String>,
    /// Other readings that the history does not rule out.
    pub alternatives: Vec<Alternative>,
}

impl Understood {
    /// Whether a checker receives the same in both readings.
    pub fn reads_like(&self, other: &Understood) -> bool {
        let flags = |it: &Understood| {
            [
                it.is_keyed,
                it.has_ends_alone,
                it.has_begins_alone,
                it.sessions_only,
            ]
        };
        self.model.name == other.model.name
            && (&self.words, &self.init, flags(self)) == (&other.words, &other.init, flags(other))
    }
}

const SEEM_KEYED: &str = "[key value] pairs, because the first elements often repeat; use \
                          --independent false to treat each pair as one value";
const TUPLES: &str = "[key value] pairs, with each key checked separately; use --independent \
                      false to treat each pair as one value";
const AMOUNTS: &str = "updates that answer their amount and the new total";
const ENDS_ALONE: &str =
    "completions without invocations, so violations that depend on start times cannot be detected";

/// Infers how to interpret a history from some of its operations. Fails if no model fits. A history
/// without client operations is treated as a register history.
pub fn understand(ops: &[Op], asked: Asked) -> Result<Understood, String> {
    let is_command = |op: &Op| Prefix::of(&op.f).is_some_and(Prefix::is_of_load);
    let model = asked.model.or(ops.iter().any(is_command).then_some(&SUITE));
    let is_grammar = |op: &Op| op.f == dumps::GRAMMAR && op.process.client().is_none();
    let model = model.or(ops.iter().any(is_grammar).then_some(&DUMPS));
    let has_expiry = |op: &Op| op.f == expiring::PUT_WITH_TTL || Tolerance::is_in(op);
    let model = model.or(model_named(expiring::NAME).filter(|_| ops.iter().any(has_expiry)));
    let asked = Asked { model, ..asked };
    let mut first = Words {
        named_clients: words::name_clients(ops),
        named_swaps: model.is_none_or(|model| !model.functions.is_empty())
            && ops.iter().any(swaps::has_object),
        ..Words::default()
    };
    let mut ops: Vec<Op> = ops.iter().map(|op| first.said(op).into_owned()).collect();
    first.notes = words::notes(&ops);
    ops.retain(|op| !first.is_note(op));
    let mut understood = match asked.model {
        Some(model) if model.functions.is_empty() => as_written(model, &ops, asked),
        _ => read(&ops, asked)?,
    };
    if !first.notes.is_empty() {
        let functions = first.notes.join(", ").escape_debug().to_string();
        let note = format!("a history with notes, which no client invoked ({functions:.200})");
        understood.notes.push(note);
    }
    understood.words.named_clients = first.named_clients;
    understood.words.named_swaps = first.named_swaps;
    understood.words.notes = first.notes;
    Ok(understood)
}

/// Interprets a history that identifies its clients by number rather than by name.
fn read(ops: &[Op], asked: Asked) -> Result<Understood, String> {
    let hint = keys::are_keyed(ops).filter(|_| asked.independent.is_none());
    let separated = match asked.independent.or(hint) {
        Some(true) => separated(ops),
        _ => Cow::Borrowed(ops),
    };
    let is_separated = matches!(separated, Cow::Owned(_));
    let seen = Sample::of(&separated);
    let choice = match asked.model {
        Some(model) => in_words_of(model, &seen),
        None if seen.ops.is_empty() => Detected::fallback(),
        None => detect::detect(&seen)?,
    };
    let model = model_named(choice.model).expect("a registered model");
    let mut notes = choice.notes;
    let together =
        model.name == "counter-inc" && counter_transactions::fits(&seen.ops, &seen.functions);
    let (clock, guessed) = clock::clock(&seen.ops, asked.time_unit);
    notes.extend(guessed);
    let mut words = Words {
        functions: choice.functions,
        clock,
        together,
        quoted_keys: (together || model.name == "kafka") && may_have_quoted_keys(&seen.ops),
        ..Words::default()
    };
    let is_named = asked.independent.or((hint == Some(true)).then_some(false));
    let mut of_counters = learn_totals(&mut words, model, &seen, is_separated, &mut notes);
    notes.extend(words.totals.map(|_| AMOUNTS.to_owned()));
    notes.extend(learn_locks(&mut words, model, &seen, is_named));
    let ours = said(&words, &seen);
    let hint = hint.filter(|_| !words.locks.are_named());
    let named = words.locks.are_named().then_some(true);
    let is_keyed = asked.independent.or(hint).or(named).unwrap_or_else(|| {
        let seems_keyed = seem_keyed(model, &ours);
        notes.extend(seems_keyed.then(|| SEEM_KEYED.to_owned()));
        seems_keyed
    });
    let is_noted = hint == Some(true) && model.judged != Judged::Registers;
    notes.extend(is_noted.then(|| TUPLES.to_owned()));
    let texts = QuotedNumbers::of(&ours, is_keyed && !is_separated);
    let is_asked = asked.numbers_in_text.is_some();
    notes.extend(texts.note().filter(|_| !is_asked).map(str::to_owned));
    words.numbers_in_text = asked.numbers_in_text.unwrap_or(texts == QuotedNumbers::All);
    let is_alone =
        |is_end| !ours.is_empty() && ours.iter().all(|op| op.kind.is_completion() == is_end);
    notes.extend(is_alone(true).then(|| ENDS_ALONE.to_owned()));
    let held = infer_initial(model, &ours, &seen.ops, together);
    let (init, note) = held.unzip();
    of_counters.extend(init.as_ref().and_then(|it| totals::from_zero(it, &ours)));
    notes.extend(note);
    let may_have_keys = may_have_keys(model) && are_pairs(&ours);
    let is_keyed_open = asked.independent.or(hint).or(named).is_none() && may_have_keys;
    let is_text_open = !is_asked && texts == QuotedNumbers::Some;
    let pairs = is_keyed_open.then_some(is_keyed);
    let mut alternatives = alternatives(pairs, is_text_open, (model, choice.other));
    alternatives.extend(of_counters.into_iter().chain(words.locks.as_one_lock()));
    Ok(Understood {
        alternatives,
        model,
        words,
        is_keyed,
        has_ends_alone: is_alone(true),
        has_begins_alone: is_alone(false),
        sessions_only: ops.iter().any(says_sessions_only),
        init,
        notes,
    })
}

fn may_have_keys(model: &ModelKind) -> bool {
    model.has_keys() || model.judged == Judged::Sets || model.functions == lock_safety::FUNCTIONS
}

fn said(words: &Words, seen: &Sample<'_>) -> Vec<Op> {
    let said = seen.ops.iter().map(|op| words.said(op).into_owned());
    said.collect()
}

/// Learns what the updates of counters answer. Returns the other readings.
fn learn_totals(
    words: &mut Words,
    model: &ModelKind,
    seen: &Sample<'_>,
    is_separated: bool,
    notes: &mut Vec<String>,
) -> Vec<Alternative> {
    if !model.functions.contains(&"add-and-get") {
        return Vec::new();
    }
    words.totals = Pairs::of(&said(words, seen), is_separated);
    let ops = said(words, seen);
    count_totals(words, &ops, notes)
}

/// Learns what the values of locks mean. Returns notes for the user.
fn learn_locks(
    words: &mut Words,
    model: &ModelKind,
    seen: &Sample<'_>,
    are_locks_named: Option<bool>,
) -> Vec<String> {
    if model.functions != lock_safety::FUNCTIONS {
        return Vec::new();
    }
    let (locks, notes) = Locks::of(&said(words, seen), model, are_locks_named);
    words.locks = locks;
    notes
}

/// The other readings. `is_keyed` is the guess about pairs, if there was no proof.
fn alternatives(
    is_keyed: Option<bool>,
    has_mixed_numbers: bool,
    (model, other_model): (&ModelKind, Option<&'static str>),
) -> Vec<Alternative> {
    let pairs = is_keyed.map(|is_so| {
        let [this, other] = [is_so, !is_so].map(Choice::Independent);
        Alternative::milder("whether its pairs are [key value]", this, other)
    });
    let numbers = has_mixed_numbers.then(|| {
        let [this, other] = [false, true].map(Choice::NumbersInText);
        Alternative::milder("whether \"4\" equals 4", this, other)
    });
    let models = other_model.map(|other_model| {
        let [this, other] = [model.name, other_model].map(Choice::Model);
        Alternative::milder("what its store promises", this, other)
    });
    [pairs, numbers, models].into_iter().flatten().collect()
}

/// Infers only the time unit. Values are left for the user-defined model to interpret.
fn as_written(model: &'static ModelKind, ops: &[Op], asked: Asked) -> Understood {
    let (clock, guessed) = clock::clock(&Sample::of(ops).ops, asked.time_unit);
    Understood {
        model,
        words: Words {
            clock,
            numbers_in_text: asked.numbers_in_text == Some(true),
            ..Words::default()
        },
        is_keyed: asked.independent == Some(true),
        has_ends_alone: false,
        has_begins_alone: false,
        sessions_only: false,
        init: None,
        alternatives: Vec::new(),
        notes: guessed.into_iter().collect(),
    }
}

/// Splits keys from values wherever possible.
fn separated(ops: &[Op]) -> Cow<'_, [Op]> {
    let mut keys = Separator::default();
    ops.iter()
        .map(|op| keys.separated(op).unwrap_or_else(|_| op.clone()))
        .collect()
}

/// Uses the requested model, translating the history's function names if possible.
fn in_words_of(model: &'static ModelKind, seen: &Sample<'_>) -> Detected {
    let is_known = seen.functions.iter().all(|f| model.functions.contains(f));
    let functions = match model.functions {
        _ if is_known => None,
        ["txn"] => Some(detect::all_as_txn(seen)),
        _ => words::in_words_of(model, &seen.functions),
    };
    Detected {
        model: model.name,
        functions: functions.unwrap_or_default(),
        ..Detected::default()
    }
}

/// Whether there is at least one pair, and every other value is nil or a flag.
fn are_pairs(ops: &[Op]) -> bool {
    let is_flag = |op: &Op| op.kind != OpType::Invoke && matches!(op.value, Value::Bool(_));
    let with_values = ops.iter().filter(|op| !op.value.is_nil() && !is_flag(op));
    let mut values = with_values.map(|op| &op.value).peekable();
    values.peek().is_some() && values.all(|value| value.as_items().is_some_and(|v| v.len() == 2))
}

/// Guesses that values are `[key value]` pairs if their first elements often repeat.
fn seem_keyed(model: &ModelKind, ops: &[Op]) -> bool {
    /// The minimum number of pairs. With fewer, the pairs' first elements may repeat by chance.
    const PAIRS_MIN: usize = 4;
    if model.takes_numbers() || !model.has_keys() {
        return model.takes_numbers() && are_pairs(ops);
    }
    let values = ops.iter().map(|op| &op.value).filter(|v| !v.is_nil());
    let keys = values.map(|value| match value.as_items() {
        Some([key, _]) if key.as_items().is_none() => Some(key.to_string()),
        _ => None,
    });
    let Some(mut keys) = keys.collect::<Option<Vec<String>>>() else {
        return false;
    };
    let pairs = keys.len();
    keys.sort_unstable();
    keys.dedup();
    pairs >= PAIRS_MIN && keys.len() * 2 <= pairs
}

/// Treats the functions that answer a total as `add-and-get`. Returns the readings in which they
/// answer the previous total instead.
fn count_totals(words: &mut Words, ops: &[Op], notes: &mut Vec<String>) -> Vec<Alternative> {
    let mut others = Vec::new();
    let (mut judged, mut void) = (Map::default(), Map::default());
    let mut answering = Vec::from_iter(totals::answering(ops));
    answering.sort_by_key(|f| *f == "decrement");
    for f in answering {
        let is_negative = f == "decrement";
        let total = MappedFunction {
            name: "add-and-get",
            is_negative,
        };
        let aliases = words.functions.iter().filter(|(_, ours)| ours.name == f);
        let mut names = Vec::from_iter(aliases.map(|(theirs, _)| theirs.clone()));
        if names.is_empty() {
            names.push(f.to_owned());
        }
        words.functions.retain(|(_, ours)| ours.name != f);
        for name in names {
            notes.push(Rival::note_on_totals(&name));
            let previous = Rival::of_previous_total(&name, is_negative);
            judged.add(&previous.this);
            void.add(&Map::of_void(&name));
            others.push(previous.into());
            words.functions.push((name, total));
        }
    }
    if !others.is_empty() && totals::seldom_fit(ops) {
        let [this, other] = [judged, void].map(Choice::Map);
        let question = "whether the numbers that updates answer are totals";
        others.push(Alternative::milder(question, this, other));
    }
    others
}

/// Infers the initial value of counters, with a note for the user.
fn infer_initial(
    model: &ModelKind,
    ours: &[Op],
    theirs: &[&Op],
    together: bool,
) -> Option<(Value, String)> {
    if let Some(absent) = counter_transactions::initial_value(theirs).filter(|_| together) {
        let note =
            "counters that start at -1, because some reads return -1; use --init to override";
        return Some((absent, note.to_owned()));
    }
    let held = totals::opening(ours).filter(|_| model.name == "counter")?;
    let note = format!(
        "a counter that starts at {held}, as the first result implies; use --init to override"
    );
    Some((held, note))
}
