//! Operations as their clients saw them: each call with its answer, its node and its times.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::check::suite::PROGRAM;
use faultbench_checkers::history::events::Clients;
use faultbench_checkers::history::sorting::sort_few;
use faultbench_checkers::registry::Words;
use faultbench_checkers::{Op, OpType, Process, Value};
use serde::{Deserialize, Serialize};

/// The maximum number of characters to show per value. A list may have thousands of elements.
const VALUE_CHARS_MAX: usize = 64;
/// The maximum number of steps to show per transaction.
const STEPS_MAX: usize = 10;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Operation {
    /// The indices of the invocation and the completion. They are equal if either event is missing.
    pub indices: [u64; 2],
    pub begin_ns: Option<i64>,
    pub end_ns: Option<i64>,
    pub process: String,
    pub node: Option<String>,
    /// The call and its answer. A transaction has one pair for each read and write.
    pub steps: Vec<(String, String)>,
    /// The name that the finding uses for this operation, such as "T1".
    pub label: Option<String>,
    pub wrong: bool,
    /// Pairs of a call from `steps` and a remark about that call, such as "misses T1's write".
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<(String, String)>,
}

/// Finds the operations whose invocation or completion index is in `wanted`. Returns them in
/// invocation order. Stops reading the history once all are found.
pub fn find(
    history: impl Iterator<Item = Op>,
    words: &Words,
    wanted: BTreeSet<u64>,
) -> Vec<Operation> {
    let found = find_whole(history, words, wanted).into_iter();
    found.map(Operation::with_first_steps).collect()
}

/// Like [`find`], but keeps every step of a long transaction.
pub(super) fn find_whole(
    mut history: impl Iterator<Item = Op>,
    words: &Words,
    mut wanted: BTreeSet<u64>,
) -> Vec<Operation> {
    let mut open: BTreeMap<Process, Op> = BTreeMap::new();
    let mut found = Vec::new();
    let mut clients = Clients::default();
    while !wanted.is_empty() {
        let (first, last) = match history.next() {
            Some(op) if clients.see(&op) => continue,
            Some(op) if op.kind == OpType::Invoke => match open.insert(op.process.clone(), op) {
                Some(unanswered) => (None, unanswered),
                None => continue,
            },
            Some(op) => (open.remove(&op.process), op),
            None => match open.pop_first() {
                Some((_, unanswered)) => (None, unanswered),
                None => break,
            },
        };
        let first = first.as_ref().unwrap_or(&last);
        if wanted.remove(&first.index) | wanted.remove(&last.index) {
            found.push(Operation::whole(&clients.renamed(first), &last, words));
        }
    }
    sort_few(&mut found, |operation| operation.indices);
    found
}

impl Operation {
    pub(crate) fn new(first: &Op, last: &Op, words: &Words) -> Operation {
        Operation::whole(first, last, words).with_first_steps()
    }

    /// Also keeps the later steps that have a note.
    pub(super) fn with_first_steps(mut self) -> Operation {
        let later = self.steps.split_off(STEPS_MAX.min(self.steps.len()));
        let all = self.steps.len() + later.len();
        let has_note = |step: &(String, String)| self.notes.iter().any(|it| it.0 == step.0);
        self.steps
            .extend(later.into_iter().filter(has_note).take(STEPS_MAX));
        let more = all - self.steps.len();
        self.steps
            .extend((more > 0).then(|| (format!("… and {more} more"), String::new())));
        self
    }

    pub(super) fn is_acknowledged_write(&self) -> bool {
        self.steps.iter().all(|(_, answer)| answer == "ok")
    }

    fn whole(first: &Op, last: &Op, words: &Words) -> Operation {
        let node = last.node.as_ref().or(first.node.as_ref());
        Operation {
            indices: [first.index, last.index],
            begin_ns: words.said(first).time,
            end_ns: words.said(last).time.filter(|_| last.kind.is_completion()),
            process: cell(&first.process),
            // A test program calls any node.
            node: node.filter(|_| first.f != PROGRAM).map(cell),
            steps: transaction(first, last).unwrap_or_else(|| vec![single(first, last)]),
            ..Operation::default()
        }
    }
}

/// Formats a call, as in `write 17 to key 3`.
fn call(f: &str, key: Option<&Value>, argument: &Value) -> String {
    let (f, value) = (cell(f), cell(argument));
    let noun = if f == "acquire" || f == "release" { "lock" } else { "key" };
    let key = key.map_or_else(String::new, |key| format!(" {noun} {}", cell(key)));
    match (f.as_str(), argument.as_items()) {
        _ if argument.is_nil() => format!("{f}{key}"),
        ("cas", Some([old, new])) => format!("cas{key} from {} to {}", cell(old), cell(new)),
        _ if key.is_empty() => format!("{f} {value}"),
        ("write" | "append" | "add", _) => format!("{f} {value} to{key}"),
        _ => format!("{f}{key}: {value}"),
    }
}

fn single(first: &Op, last: &Op) -> (String, String) {
    let is_read = matches!(&*first.f, "read" | "get");
    let is_echoed = first.value == last.value;
    let argument = if is_read && is_echoed { &Value::Nil } else { &first.value };
    let has_result = is_read || !is_echoed && !last.value.is_nil();
    let key = first.key.as_ref().or(last.key.as_ref());
    (
        call(&first.f, key, argument),
        answer(last, has_result.then_some(&last.value)),
    )
}

/// The steps of an operation whose value is a list of `[function key value]`.
fn transaction(first: &Op, last: &Op) -> Option<Vec<(String, String)>> {
    let all = last.value.as_items().or(first.value.as_items());
    let all = all.filter(|all| first.f == "txn" && !all.is_empty())?;
    let step = |step: &Value| {
        let (f, key, value) = match step.as_items()? {
            [f, key] if f.as_name() == Some("delete") => (f, key, &Value::Nil),
            [f, key, value] => (f, key, value),
            _ => return None,
        };
        Some(match f.as_name()? {
            "r" | "read" => (
                call("read", Some(key), &Value::Nil),
                answer(last, Some(value)),
            ),
            "scan" => (call("scan", None, key), answer(last, Some(value))),
            "w" => (call("write", Some(key), value), answer(last, None)),
            f => (call(f, Some(key), value), answer(last, None)),
        })
    };
    all.iter().map(step).collect()
}

fn answer(last: &Op, result: Option<&Value>) -> String {
    match last.kind {
        OpType::Ok => result.map_or_else(|| "ok".to_owned(), cell),
        OpType::Fail => "failed".to_owned(),
        OpType::Info => "unknown".to_owned(),
        OpType::Invoke => "no response".to_owned(),
    }
}

/// Formats text from a history, escaping control characters. Long text is shortened in the middle,
/// so that the newest elements at the end of a list stay visible.
pub(super) fn cell(text: impl ToString) -> String {
    shortened(text.to_string(), VALUE_CHARS_MAX)
}

/// Like [`cell`], with another length limit.
pub(super) fn shortened(mut text: String, chars_max: usize) -> String {
    if text.contains(char::is_control) {
        text = text.escape_debug().to_string();
    }
    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= chars_max {
        return text;
    }
    let head = String::from_iter(&chars[..chars_max / 4]);
    let tail = String::from_iter(&chars[chars.len() - chars_max / 2..]);
    // Cut between words: half a number would look like another number.
    let head = head.rsplit_once(' ').map_or(&*head, |(whole, _)| whole);
    let tail = tail.split_once(' ').map_or(&*tail, |(_, whole)| whole);
    format!("{head} … {tail}")
}
