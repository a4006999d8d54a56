//! Infers the model from a history's functions and values.
//!
//! Function names are usually enough. For example, `transfer` implies a bank. Models with the same
//! functions are distinguished by their values. If several models still fit, this module picks the
//! strictest and adds a note for the user.

use super::counter_transactions;
use super::locks;
use super::models::{MODELS, model_named};
use super::versions;
use super::words::{self, MappedFunction, Words};
use crate::{Op, OpType, Value};

#[derive(Debug, Default, PartialEq)]
pub(super) struct Detected {
    pub model: &'static str,
    /// Maps function names in the history to the names that the model uses.
    pub functions: Vec<(String, MappedFunction)>,
    /// Explains an ambiguous choice and how to override it.
    pub notes: Vec<String>,
    /// Another model for the same operations, under which a violation may be none.
    pub other: Option<&'static str>,
}

impl Detected {
    fn of(model: &'static str) -> Detected {
        Detected {
            model,
            ..Detected::default()
        }
    }

    /// Picks an arbitrary model for a history that has no client operations.
    pub fn fallback() -> Detected {
        Detected::of("cas-register")
    }

    fn noted(model: &'static str, note: &str) -> Detected {
        Detected {
            notes: vec![note.to_owned()],
            ..Detected::of(model)
        }
    }
}

/// The operations of clients, and the names of their functions.
pub(super) struct Sample<'o> {
    pub ops: Vec<&'o Op>,
    pub functions: Vec<&'o str>,
}

impl<'o> Sample<'o> {
    pub fn of(ops: &'o [Op]) -> Sample<'o> {
        let clients = ops.iter().filter(|op| op.process.client().is_some());
        let ops: Vec<&Op> = clients.collect();
        let mut functions: Vec<&str> = ops.iter().map(|op| op.f.as_ref()).collect();
        functions.sort_unstable();
        functions.dedup();
        Sample { ops, functions }
    }

    fn has(&self, function: &str) -> bool {
        self.functions.contains(&function)
    }

    fn fits(&self, model: &str) -> bool {
        let kind = model_named(model).expect("a registered model");
        self.functions.iter().all(|f| kind.functions.contains(f))
    }

    /// The non-nil results of successful calls to `function`.
    fn returned(&self, function: &str) -> impl Iterator<Item = &'o Value> {
        let returned = self.ops.iter().filter(move |op| op.f == *function);
        let returned = returned.filter(|op| op.kind == OpType::Ok && !op.value.is_nil());
        let values: Vec<&Value> = returned.map(|op| &op.value).collect();
        values.into_iter()
    }
}

/// Picks the model. The error lists the functions found and suggests `--model`.
pub(super) fn detect(seen: &Sample<'_>) -> Result<Detected, String> {
    let choices = [
        storage,
        transactions,
        counters,
        versioned,
        by_function,
        by_values,
        by_aliases,
    ];
    let found = choices.iter().find_map(|choose| choose(seen));
    found.ok_or_else(|| no_model_error(seen))
}

/// Explains why no model fits, and what to do.
fn no_model_error(seen: &Sample<'_>) -> String {
    let is_known = |f: &str| MODELS.iter().any(|kind| kind.functions.contains(&f));
    let functions = seen.functions.iter().copied();
    let (known, unknown): (Vec<&str>, Vec<&str>) = functions.partition(|f| is_known(f));
    let ops = seen.ops.iter().copied();
    let rest = Sample {
        ops: ops.filter(|op| is_known(&op.f)).collect(),
        functions: known,
    };
    let is_less = !unknown.is_empty() && !rest.ops.is_empty();
    match is_less.then(|| detect(&rest)) {
        Some(Ok(Detected { model, .. })) => format!(
            "no model supports the functions {}; the other operations fit {model}. To check only \
             those operations, pass --model {model} --skip-bad-lines. If a function has another \
             name here, pass --map 'f:{}=NAME'. To use your own model, pass its path to --model",
            unknown.join(", "),
            unknown[0]
        ),
        _ if seen.functions == ["txn"] => String::from(
            "no model supports these transactions. Each step must be a list [f, key, value], or \
             an object with these three, and a read must hold its result. To use your own model, \
             pass its path to --model",
        ),
        _ => format!(
            "no single model supports all of the functions {}: choose a model with --model (see \
             `faultbench list`), and pass --skip-bad-lines to skip operations it does not support. \
             To rename a function, pass --map 'f:OLD=NEW'",
            seen.functions.join(", ")
        ),
    }
}

/// Detects the history of a storage engine, whose batches begin with a key.
fn storage(seen: &Sample<'_>) -> Option<Detected> {
    let first_key = |batch: &Value| batch.as_items()?.first()?.as_items()?.first()?.as_int();
    let has_batch = seen.returned("batch").any(|it| first_key(it).is_some());
    let model = if seen.has("flush") { "buffered-storage" } else { "storage" };
    (has_batch && seen.fits(model)).then(|| Detected::of(model))
}

/// Detects transactional histories, in which every value is a list of micro-operations.
fn transactions(seen: &Sample<'_>) -> Option<Detected> {
    /// Kafka consumer functions whose values are not micro-operations.
    const BARE: [&str; 3] = ["subscribe", "assign", "crash"];
    let mut names = Vec::new();
    for op in seen.ops.iter().filter(|op| !BARE.contains(&op.f.as_ref())) {
        let unpacked;
        let value = match &op.value {
            Value::Packed(transaction) => {
                unpacked = transaction.unpacked();
                &unpacked
            }
            value => value,
        };
        for micro_op in value.as_items().unwrap_or_default() {
            let name = micro_op.as_items()?.first()?.as_name()?;
            names.push(name.to_owned());
        }
        // The checker judges any other result of a transaction.
        let is_result = op.f == "txn" && op.kind != OpType::Invoke;
        if value.as_items().is_none() && !value.is_nil() && !is_result {
            return None;
        }
    }
    let has = |name: &str| names.iter().any(|known| known == name);
    let model = match () {
        () if has("send") || has("poll") => return Some(Detected::of("kafka")),
        () if has("scan") || has("delete") => "rw-range",
        () if has("append") => "list-append",
        () if has("add") => "set-add",
        () if has("inc") => "counter-inc",
        () if has("read") || has("write") => "multi-register",
        () if has("w") && is_long_fork(seen) => {
            return Some(Detected::noted(
                "long-fork",
                "a long-fork test, because each key is written once and read together with other \
                 keys; use --model rw-register to check for other isolation anomalies",
            ));
        }
        () if has("w") => "rw-register",
        () if has("r") => reads_alone(seen),
        () => return None,
    };
    Some(Detected {
        functions: all_as_txn(seen),
        ..Detected::of(model)
    })
}

pub(super) fn all_as_txn(seen: &Sample<'_>) -> Vec<(String, MappedFunction)> {
    let txn = MappedFunction {
        name: "txn",
        is_negative: false,
    };
    let renamed = seen.functions.iter().filter(|f| **f != txn.name);
    renamed.map(|f| ((*f).to_owned(), txn)).collect()
}

/// Picks a read-only history's model: `list-append` if any read returns a list, else `rw-register`.
fn reads_alone(seen: &Sample<'_>) -> &'static str {
    let mut micro_ops = seen
        .ops
        .iter()
        .filter_map(|op| op.value.as_items())
        .flatten();
    let is_list = |micro_op: &Value| match micro_op.as_items() {
        Some([_, _, read]) => read.as_items().is_some(),
        _ => false,
    };
    if micro_ops.any(is_list) { "list-append" } else { "rw-register" }
}

/// Detects a long-fork test, in which each write transaction sets a distinct key to 1.
fn is_long_fork(seen: &Sample<'_>) -> bool {
    let mut written = Vec::new();
    for op in seen.ops.iter().filter(|op| op.kind == OpType::Invoke) {
        let micro_ops = op.value.as_items().unwrap_or_default();
        let writes = |micro_op: &&Value| {
            micro_op
                .as_items()
                .is_some_and(|m| m[0].as_name() == Some("w"))
        };
        match (op.f.as_ref(), micro_ops) {
            ("read", reads) if reads.iter().all(|micro_op| !writes(&micro_op)) => {}
            ("write", [write]) if writes(&write) => written.push(write),
            _ => return false,
        }
    }
    let count = written.len();
    written.sort_by_cached_key(|write| write.identity());
    written.dedup();
    let is_one =
        |write: &&Value| write.as_items().and_then(<[Value]>::last) == Some(&Value::Int(1));
    count > 0 && written.len() == count && written.iter().all(is_one)
}

/// Detects histories that read several counters at once.
fn counters(seen: &Sample<'_>) -> Option<Detected> {
    let fits = counter_transactions::fits(&seen.ops, &seen.functions);
    fits.then(|| {
        let note = "transactions on counters, because some reads return several counters";
        Detected::noted("counter-inc", note)
    })
}

/// Detects registers whose answers carry versions.
fn versioned(seen: &Sample<'_>) -> Option<Detected> {
    let functions = words::in_words_of(model_named("cas-register")?, &seen.functions)?;
    let (model, note) = versions::model(&with_renamed_functions(seen, &functions))?;
    Some(Detected {
        functions,
        ..Detected::noted(model, note)
    })
}

/// Detects a model by a distinctive function.
fn by_function(seen: &Sample<'_>) -> Option<Detected> {
    const DISTINCTIVE: [(&str, &str); 22] = [
        ("echo", "echo"),
        ("generate", "unique-ids"),
        ("inspect", "leader-per-term"),
        ("transfer", "bank"),
        ("open", "bank"),
        ("pay", "payments"),
        ("breaker", "breaker"),
        ("watch", "watch"),
        ("poll", "kafka"),
        ("subscribe", "kafka"),
        ("assign", "kafka"),
        ("crash", "kafka"),
        ("broadcast", "set"),
        ("contains", "linearizable-set"),
        ("remove", "linearizable-set"),
        ("drain", "total-queue"),
        ("push", "stack"),
        ("pop", "stack"),
        ("delete-min", "priority-queue"),
        ("inc", "monotonic"),
        ("put", "kv"),
        ("delete", "kv"),
    ];
    DISTINCTIVE
        .iter()
        .find(|(f, model)| seen.has(f) && seen.fits(model))
        .map(|(_, model)| match *model {
            "monotonic" => Detected::noted(
                "monotonic",
                "a monotonic register, checking only that each process's reads never go backward; \
                 use --model counter to check the totals",
            ),
            "total-queue" => Detected::noted(
                "total-queue",
                "a queue that may reorder and repeat elements, because it has a drain; use \
                 --model queue to require FIFO order, or unordered-queue to forbid only repeats",
            ),
            // Many queues have these names for their functions too.
            "stack" => Detected {
                other: Some("queue"),
                ..Detected::of("stack")
            },
            model => Detected::of(model),
        })
}

/// Uses the values to choose between models that share their functions.
fn by_values(seen: &Sample<'_>) -> Option<Detected> {
    let is_int = |value: &Value| matches!(value, Value::Int(_));
    let is_collection = |value: &Value| value.as_items().is_some();
    let read = || seen.returned("read");
    let count = |is_so: fn(&Value) -> bool| read().filter(|value| is_so(value)).count();
    let reads_totals = count(is_int) > count(is_collection);
    Some(match () {
        () if seen.functions == ["read"] => match read().next() {
            Some(Value::Map(_)) => Detected::of("bank"),
            Some(Value::Set(_)) => Detected::of("set"),
            Some(Value::List(_)) => Detected::of(lists_alone(seen)),
            _ => Detected::of("cas-register"),
        },
        () if seen.fits("etcd") => Detected::of("etcd"),
        () if seen.functions == ["insert"] => Detected::of("g2"),
        () if seen.functions == ["get"] => Detected::of("kv"),
        () if seen.fits("linearizable-set") && !reads_totals && adds_answer(seen) => {
            Detected::of("linearizable-set")
        }
        () if seen.fits("set") => match reads_totals || adds_repeat(seen) {
            false => Detected::of("set"),
            true if seen.ops.iter().any(|op| op.is_final) => Detected::noted(
                "counter-bounds",
                "an eventually consistent counter, whose reads may lag unless marked as final; use \
                 --model counter to check all reads for linearizability",
            ),
            true => Detected::of("counter"),
        },
        () if seen.fits("counter") => Detected::of("counter"),
        () if seen.fits("queue") => Detected::noted(
            "queue",
            "a FIFO queue; use --model unordered-queue or total-queue to ignore order",
        ),
        () if seen.fits("mutex") => which_lock(seen),
        // The `kv` model also has `append` and `get`, but it uses keys and string values.
        () if seen.fits("log")
            && (seen.has("read") || !seen.ops.iter().any(|op| op.key.is_some())) =>
        {
            if seen.has("read")
                || seen
                    .returned("get")
                    .any(|got| !matches!(got, Value::Str(_)))
            {
                Detected::of("log")
            } else {
                Detected::of("kv")
            }
        }
        () if seen.fits("comments") && read().any(is_collection) => rows(seen),
        () if seen.fits("cas-register") => Detected::of("cas-register"),
        () if seen.fits("kv") && !only_counts(seen) => Detected::of("kv"),
        () => return None,
    })
}

/// Whether each function is one of a counter, under any of its names.
fn only_counts(seen: &Sample<'_>) -> bool {
    model_named("counter").is_some_and(|it| words::in_words_of(it, &seen.functions).is_some())
}

/// Picks the model for a history that only reads lists.
fn lists_alone(seen: &Sample<'_>) -> &'static str {
    let mut items = seen.returned("read").filter_map(Value::as_items).flatten();
    match items.next() {
        None => "set",
        Some(row) if row.get("balance").is_some() => "bank",
        Some(_) => "log-agreement",
    }
}

/// Whether some value is added twice and no read returned a result. Such a history must come from a
/// counter test, because tests of sets never add a value twice.
fn adds_repeat(seen: &Sample<'_>) -> bool {
    has_equal_adds(seen) && seen.returned("read").next().is_none()
}

/// Whether what an `add` answers matters: it says that the element was there, or that a repeated
/// element was not.
fn adds_answer(seen: &Sample<'_>) -> bool {
    let answers = |is_new| {
        seen.returned("add")
            .any(|added| *added == Value::Bool(is_new))
    };
    answers(false) || answers(true) && has_equal_adds(seen)
}

fn has_equal_adds(seen: &Sample<'_>) -> bool {
    let invoked = seen.ops.iter().filter(|op| op.kind == OpType::Invoke);
    let mut adds: Vec<&Value> = invoked
        .filter(|op| op.f == "add")
        .map(|op| &op.value)
        .collect();
    let count = adds.len();
    adds.sort_by_cached_key(|added| added.identity());
    adds.dedup();
    adds.len() < count
}

/// Picks the lock model based on the results of `acquire`.
fn which_lock(seen: &Sample<'_>) -> Detected {
    let of = |kind| {
        let acquires = seen.ops.iter().filter(|op| op.f == "acquire");
        acquires.filter(move |op| op.kind == kind)
    };
    // A number in the result is normally a fencing token. But if every acquire takes a number as
    // its argument, the result may just echo that argument.
    if of(OpType::Ok).any(|op| locks::token(&op.value).is_some())
        && of(OpType::Invoke).any(|op| op.value.as_int().is_none())
    {
        return Detected::of("fenced-lock");
    }
    Detected::noted(
        "mutex",
        "locks that any client may release; for other kinds, use --model owner-mutex, \
         reentrant-mutex, semaphore or lock-safety",
    )
}

/// Picks the model for a history whose reads return several rows.
fn rows(seen: &Sample<'_>) -> Detected {
    let shown: Vec<&[Value]> = seen.returned("read").filter_map(Value::as_items).collect();
    let has_equal = |rows: &&[Value]| rows.windows(2).any(|pair| pair[0] == pair[1]);
    let written = seen.ops.iter().filter(|op| op.f != "read");
    if written.clone().any(|op| op.value.as_items().is_some()) && !seen.has("insert") {
        // Clients write whole lists as well as read them, so each list is just a register value.
        return Detected::of("cas-register");
    }
    if shown.iter().any(has_equal) {
        return Detected::of("dirty-reads");
    }
    let is_chain = |rows: &&[Value]| matches!(rows, [_, Value::List(_)]);
    if shown.iter().all(is_chain) {
        Detected::of("sequential-keys")
    } else {
        growing_set(seen)
    }
}

/// Rows that are inserted and read form a set. Jepsen's `causal-reverse` test calls its inserts
/// `write`, and allows stale reads.
fn growing_set(seen: &Sample<'_>) -> Detected {
    let set = model_named("set").expect("a registered model");
    let note = "a set of rows, in which every read must have every acknowledged row; use --model \
                comments to check only the order in which rows appear";
    Detected {
        functions: words::in_words_of(set, &seen.functions).unwrap_or_default(),
        other: seen.has("write").then_some("comments"),
        ..Detected::noted("set", note)
    }
}

/// Picks the first model that has aliases for all of the history's functions.
fn by_aliases(seen: &Sample<'_>) -> Option<Detected> {
    let fitting = |model| Some((model, words::in_words_of(model, &seen.functions)?));
    let (kind, functions) = words::models_with_aliases().find_map(fitting)?;
    let said = with_renamed_functions(seen, &functions);
    let model = match kind.name {
        "mutex" => which_lock(&Sample::of(&said)).model,
        name @ ("set" | "counter") => which_set(&Sample::of(&said)).unwrap_or(name),
        name => name,
    };
    let descriptions: Vec<String> = functions
        .iter()
        .filter(|(theirs, ours)| theirs != ours.name)
        .map(|(theirs, ours)| format!("{theirs} as {}", ours.name))
        .collect();
    Some(Detected {
        notes: vec![format!(
            "model {model}, treating {}; use --model to override",
            descriptions.join(", ")
        )],
        functions,
        ..Detected::of(model)
    })
}

/// The model that the usual names of the functions would get, if it is one of sets.
fn which_set(seen: &Sample<'_>) -> Option<&'static str> {
    let reads_sets = seen.returned("read").any(|read| read.as_items().is_some());
    let model = by_values(seen).filter(|_| reads_sets)?.model;
    model.ends_with("set").then_some(model)
}

fn with_renamed_functions(seen: &Sample<'_>, functions: &[(String, MappedFunction)]) -> Vec<Op> {
    let words = Words {
        functions: functions.to_vec(),
        ..Words::default()
    };
    let said = seen.ops.iter().map(|op| words.said(op).into_owned());
    said.collect()
}
