//! Translates other tools' conventions: function aliases, numeric strings and time units.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::answers::Answers;
use super::counter_transactions;
use super::locks::Locks;
use super::models::{ModelKind, model_named};
use super::quoted_numbers::{numbers, unquote_keys};
use super::totals::{self, Pairs};
use crate::formats::map::{result_in, result_in_mut};
use crate::formats::{lexicon, plain_name, swaps};
use crate::history::events::HISTORY;
use crate::{Op, OpType, Process, Value};

/// Rules for rewriting a history's operations into the form that a model expects.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Words {
    /// Maps function names in the history to the names that the model uses.
    pub(super) functions: Vec<(String, MappedFunction)>,
    /// Whether to treat numeric strings such as "4" as numbers.
    pub(super) numbers_in_text: bool,
    /// Whether the keys of maps are numbers that JSON has turned into text.
    pub(super) quoted_keys: bool,
    pub(super) clock: Option<Clock>,
    pub(super) locks: Locks,
    /// Whether each read returns several counters.
    pub(super) together: bool,
    /// Clients have names, not numbers.
    pub(super) named_clients: bool,
    pub(super) answers: Answers,
    /// The functions of events that clients wrote as notes.
    pub(super) notes: Vec<String>,
    /// Whether the arguments of a compare-and-set are an object.
    pub(super) named_swaps: bool,
    /// Present if the updates of a counter answer their amount with the total.
    pub(super) totals: Option<Pairs>,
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
        if self.is_note(op) {
            op.process = NOTE;
        }
        self.answers.say(op);
    }

    /// The model's name for a function of the history.
    pub(super) fn function<'f>(&self, theirs: &'f str) -> &'f str {
        let mut functions = self.functions.iter();
        let renamed = functions.find(|(known, _)| known == theirs);
        renamed.map_or(theirs, |(_, ours)| ours.name)
    }

    /// Whether a function of the history lowers a counter by its argument.
    pub(super) fn subtracts(&self, theirs: &str) -> bool {
        let ours = self.function(theirs);
        let mut functions = self.functions.iter();
        ours == "decrement"
            || ours.contains("subtract")
            || functions.any(|(known, ours)| known == theirs && ours.is_negative)
    }

    pub(super) fn is_note(&self, op: &Op) -> bool {
        op.kind == OpType::Info
            && op.process.client().is_some()
            && self.notes.iter().any(|f| *f == op.f)
    }

    /// Translates an operation.
    pub fn said<'o>(&self, op: &'o Op) -> Cow<'o, Op> {
        let named = self.named_clients.then(|| client_named(&op.process));
        let named = named.flatten();
        let is_clients = named.is_some() || op.process.client().is_some();
        let changes_calls = !self.functions.is_empty()
            || self.numbers_in_text
            || self.quoted_keys
            || self.together
            || self.named_clients
            || self.named_swaps
            || self.totals.is_some()
            || self.is_note(op)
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
        if self.named_swaps {
            swaps::make_pair(&mut op);
        }
        self.reinterpret(&mut op);
        if let Some(totals) = self.totals.filter(|_| totals::counts(self.function(&op.f))) {
            totals.say(&mut op);
        }
        if let Some((_, ours)) = self.functions.iter().find(|(theirs, _)| *theirs == *op.f) {
            // A removal that has not found its key has replaced nothing.
            let is_removal = ours.name == "get-and-set" && lexicon::is_removal(&op.f);
            if is_removal && *result_in(&op) == Value::Bool(false) {
                *result_in_mut(&mut op) = Value::Nil;
            }
            op.f = Cow::Borrowed(ours.name);
            if ours.is_negative && op.kind == OpType::Invoke {
                op.value = negative(op.value);
            }
        }
        self.locks.say(&mut op);
        if self.quoted_keys {
            unquote_keys(&mut op.value);
        }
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

/// The process of a note. Like the nemesis, it is no client.
const NOTE: Process = Process::Named(Cow::Borrowed(HISTORY));

/// The functions of notes: `info` events of a function that is unknown, and that nobody invokes.
pub(super) fn notes(ops: &[Op]) -> Vec<String> {
    let (infos, others): (Vec<&Op>, Vec<&Op>) = ops
        .iter()
        .filter(|op| op.process.client().is_some())
        .partition(|op| op.kind == OpType::Info);
    let has_calls = others.iter().any(|op| op.kind == OpType::Invoke);
    let is_note = |f: &&str| lexicon::Usage::of(f).is_none() && others.iter().all(|op| op.f != *f);
    let functions: BTreeSet<&str> = infos.iter().map(|op| &*op.f).collect();
    let notes = functions.into_iter().filter(|f| has_calls && is_note(f));
    notes.map(str::to_owned).collect()
}

/// A note on the answers of named processes that invoke nothing, and so are no clients.
pub(super) fn bystanders(ops: &[Op], words: &Words) -> Option<String> {
    let is_ignored = |op: &&Op| {
        op.kind == OpType::Ok && !words.named_clients && client_named(&op.process).is_some()
    };
    let named = |op: &Op| format!("`{}` of {}", op.f, op.process);
    let calls: BTreeSet<String> = ops.iter().filter(is_ignored).map(named).collect();
    let calls = Vec::from_iter(calls).join(", ").escape_debug().to_string();
    (!calls.is_empty()).then(|| {
        format!(
            "a history with responses that no client asked for, which are ignored ({calls:.200})"
        )
    })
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

const INCREMENT: Names = ("increment", &["inc", "incr", "incrby"]);
const ADD_AND_GET: Names = (
    "add-and-get",
    &["incandget", "incrandget", "incrementandget"],
);
const SUBTRACT_AND_GET: Names = (
    "subtract-and-get",
    &["decandget", "decrandget", "decrementandget", "subandget"],
);

const GET_AND_ADD: Names = (
    "get-and-add",
    &["fetchadd", "fetchandadd", "faa", "getandincrement"],
);
const GET_AND_SUBTRACT: Names = (
    "get-and-subtract",
    &["fetchsub", "fetchandsub", "getanddecrement"],
);

/// The [normalized](plain_name) function aliases of common models.
const VOCABULARIES: &[(&str, &[Names])] = &[
    (
        "cas-register",
        &[
            ("read", &["get", "r", "load", "fetch", "lookup"]),
            ("write", &["set", "put", "w", "store", "update"]),
            ("get-and-set", &["getset", "getandput", "swap"]),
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
            INCREMENT,
            ADD_AND_GET,
            SUBTRACT_AND_GET,
            GET_AND_ADD,
            GET_AND_SUBTRACT,
            ("add", &["credit", "deposit", "plus"]),
            (
                "decrement",
                &[
                    "dec", "decr", "decrby", "debit", "withdraw", "sub", "subtract", "minus",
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
                &[
                    "enq", "push", "offer", "produce", "publish", "put", "send", "add",
                ],
            ),
            (
                "dequeue",
                &[
                    "deq", "take", "poll", "consume", "receive", "recv", "pop", "get",
                ],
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
            INCREMENT,
            ("decrement", &["dec", "decr", "decrby"]),
            ADD_AND_GET,
            SUBTRACT_AND_GET,
            GET_AND_ADD,
            GET_AND_SUBTRACT,
            ("get-and-set", &["getset", "getandput", "swap"]),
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
    // A model that cannot subtract adds a negative amount instead.
    let opposite = match *name {
        "decrement" => named("add"),
        "subtract-and-get" => named("add-and-get"),
        "get-and-subtract" => named("get-and-add"),
        _ => None,
    };
    let is_negative = named(name).is_none();
    let name = named(name).or(opposite)?;
    Some(MappedFunction { name, is_negative })
}

/// The models that have function aliases, in detection order.
pub(super) fn models_with_aliases() -> impl Iterator<Item = &'static ModelKind> {
    VOCABULARIES
        .iter()
        .filter_map(|(name, _)| model_named(name))
}
