//! Translates other tools' conventions: function aliases, numeric strings and time units.

use std::borrow::Cow;

use super::answers::Answers;
use super::counter_transactions;
use super::locks::Locks;
use super::models::{ModelKind, model_named};
use super::quoted_numbers::numbers;
use crate::formats::{lexicon, plain_name};
use crate::history::events::HISTORY;
use crate::{Op, OpType, Process, Value};

/// Rules for rewriting a history's operations into the form that a model expects.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Words {
    /// Maps function names in the history to the names that the model uses.
    pub(super) functions: Vec<(String, MappedFunction)>,
    /// Whether to treat numeric strings such as "4" as numbers.
    pub(super) numbers_in_text: bool,
    pub(super) clock: Option<Clock>,
    pub(super) locks: Locks,
    /// Whether each read returns several counters.
    pub(super) together: bool,
    /// Clients have names, not numbers.
    pub(super) named_clients: bool,
    pub(super) answers: Answers,
}

/// The model function that an alias maps to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MappedFunction {
    pub name: &'static str,
    /// Whether to negate the argument.
    pub is_negative: bool,
}

/// Converts times to nanoseconds since the start of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Clock {
    /// The start of the run, in the history's unit.
    pub zero: i64,
    /// Nanoseconds per unit.
    pub unit: i64,
}

impl Words {
    /// Whether no translation is needed.
    pub fn are_ours(&self) -> bool {
        *self == Words::default()
    }

    /// Whether the translation itself turns values into keys.
    pub fn finds_keys(&self) -> bool {
        self.locks.are_named()
    }

    /// Changes only what a completion was taken to mean, and leaves the history's own words.
    pub fn reinterpret(&self, op: &mut Op) {
        self.answers.say(op);
    }

    /// Translates an operation.
    pub fn said<'o>(&self, op: &'o Op) -> Cow<'o, Op> {
        let named = self.named_clients.then(|| client_named(&op.process));
        let named = named.flatten();
        let is_clients = named.is_some() || op.process.client().is_some();
        let changes_calls = !self.functions.is_empty()
            || self.numbers_in_text
            || self.together
            || self.named_clients
            || self.locks != Locks::default();
        if self.clock.is_none() && !(is_clients && (changes_calls || self.answers.concern(op))) {
            return Cow::Borrowed(op);
        }
        let mut op = op.clone();
        op.process = named.unwrap_or(op.process);
        if let Some(clock) = self.clock {
            let time = op.time.map(|time| time.saturating_sub(clock.zero));
            op.time = time.map(|time| time.saturating_mul(clock.unit));
        }
        if !is_clients {
            return Cow::Owned(op);
        }
        self.answers.say(&mut op);
        if let Some((_, ours)) = self.functions.iter().find(|(theirs, _)| *theirs == *op.f) {
            op.f = Cow::Borrowed(ours.name);
            if ours.is_negative && op.kind == OpType::Invoke {
                op.value = negative(op.value);
            }
        }
        self.locks.say(&mut op);
        if self.together {
            counter_transactions::say(&mut op);
        }
        if self.numbers_in_text {
            op.value = numbers(op.value);
            op.key = op.key.map(numbers);
        }
        Cow::Owned(op)
    }
}

/// Assigns a number to a named client. Returns `None` for numbered clients and the nemesis.
fn client_named(process: &Process) -> Option<Process> {
    let Process::Named(name) = process else {
        return None;
    };
    let number = lexicon::process(&Value::str(name))?;
    (*process != Process::NEMESIS && name != HISTORY).then_some(Process::Client(number))
}

/// Whether clients have names. A client is any non-nemesis process that invokes operations.
pub(super) fn name_clients(ops: &[Op]) -> bool {
    let mut invoked = ops.iter().filter(|op| op.kind == OpType::Invoke);
    invoked.any(|op| client_named(&op.process).is_some())
}

/// Negates a number, or the value of a `[key value]` pair.
fn negative(value: Value) -> Value {
    match value {
        Value::Int(n) => Value::Int(n.saturating_neg()),
        // The default amount is 1.
        Value::Nil => Value::Int(-1),
        Value::List(mut items) if items.len() == 2 => {
            items[1] = negative(std::mem::take(&mut items[1]));
            Value::List(items)
        }
        other => other,
    }
}

/// A model's function and its aliases.
type Names = (&'static str, &'static [&'static str]);

/// The [normalized](plain_name) function aliases of common models.
const VOCABULARIES: &[(&str, &[Names])] = &[
    (
        "cas-register",
        &[
            ("read", &["get", "r", "load", "fetch", "lookup"]),
            ("write", &["set", "put", "w", "store", "update"]),
            (
                "cas",
                &["compareandset", "compareandswap", "compareexchange"],
            ),
        ],
    ),
    (
        "counter",
        &[
            (
                "read",
                &["get", "value", "balance", "readbalance", "getbalance"],
            ),
            ("increment", &["inc", "incr"]),
            ("add", &["credit", "deposit", "plus"]),
            (
                "decrement",
                &[
                    "dec", "decr", "debit", "withdraw", "sub", "subtract", "minus",
                ],
            ),
        ],
    ),
    (
        "set",
        &[
            ("add", &["insert", "write"]),
            ("broadcast", &[]),
            (
                "read",
                &[
                    "get", "readall", "members", "elements", "select", "list", "scan",
                ],
            ),
        ],
    ),
    (
        "queue",
        &[
            (
                "enqueue",
                &["push", "offer", "produce", "publish", "put", "send", "add"],
            ),
            (
                "dequeue",
                &["take", "poll", "consume", "receive", "recv", "pop", "get"],
            ),
        ],
    ),
    (
        "mutex",
        &[("acquire", &["lock", "trylock"]), ("release", &["unlock"])],
    ),
    (
        "kv",
        &[
            ("get", &["read", "r", "load", "fetch", "lookup"]),
            ("put", &["write", "set", "w", "store", "update", "insert"]),
            ("delete", &["del", "remove", "unset"]),
            (
                "cas",
                &["compareandset", "compareandswap", "compareexchange"],
            ),
        ],
    ),
    (
        "unique-ids",
        &[("generate", &["nextid", "newid", "uniqueid", "uniqueids"])],
    ),
    (
        "bank",
        &[
            ("read", &["readall", "balances"]),
            ("transfer", &["move", "send"]),
        ],
    ),
];

/// Translates function names to the names that the model uses. Returns `None` if any name is
/// unknown. If the model defines no aliases, the aliases of the other models are tried.
pub(super) fn in_words_of(
    model: &ModelKind,
    functions: &[&str],
) -> Option<Vec<(String, MappedFunction)>> {
    let is_own = |(name, _): &&(&str, &[Names])| *name == model.name;
    let own = VOCABULARIES.iter().find(is_own);
    let vocabularies = own.map_or(VOCABULARIES, std::slice::from_ref);
    vocabularies.iter().find_map(|(_, names)| {
        let ours = |theirs: &&str| Some(((*theirs).to_owned(), ours(model, names, theirs)?));
        functions.iter().map(ours).collect()
    })
}

fn ours(model: &ModelKind, names: &[Names], theirs: &str) -> Option<MappedFunction> {
    let plain = plain_name(theirs);
    let is_same = |name: &str| plain_name(name) == plain;
    let named = |wanted: &str| model.functions.iter().find(|known| **known == wanted);
    let mut known = model.functions.iter();
    if let Some(name) = known.find(|known| is_same(known)) {
        return Some(MappedFunction {
            name,
            is_negative: false,
        });
    }
    let mut names = names.iter();
    let (name, _) = names.find(|(ours, others)| is_same(ours) || others.contains(&&*plain))?;
    // A model without `decrement` adds a negative amount instead.
    let is_negative = *name == "decrement" && named(name).is_none();
    let name = named(name).or_else(|| named("add").filter(|_| is_negative))?;
    Some(MappedFunction { name, is_negative })
}

/// The models that have function aliases, in detection order.
pub(super) fn models_with_aliases() -> impl Iterator<Item = &'static ModelKind> {
    VOCABULARIES
        .iter()
        .filter_map(|(name, _)| model_named(name))
}
