//! Log lines for the terminal: the unusual lines of a failure, and the listing of a run's lines,
//! faults and calls on one clock.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use faultbench_checkers::check::assertions;
use faultbench_checkers::history::events::{HARNESS, LEADER};
use faultbench_checkers::registry::Words;
use faultbench_checkers::{Op, OpType, Process, Value};
use serde::Serialize;

use super::style::{BAD, DIM, DOUBT};
use crate::text::clip::{clipped, escaped};
use crate::text::names::counted;
use crate::verdict::explanation::operations::Operation;
use crate::verdict::logs::Logs;
use crate::verdict::logs::line::{Line, UnusualLine};

const EVENT_CHARS_MAX: usize = 400;

/// One row of the listing.
#[derive(Debug, Serialize)]
pub struct Entry {
    /// `None` for a log line whose time is not known.
    pub time_ns: Option<i64>,
    pub kind: Kind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Of a log line: its file in the node's directory, and its number there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u64>,
    /// Of a call or an answer: the operation's number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub op: Option<u64>,
    /// The line is rare, or the operation is part of a finding.
    pub marked: bool,
    pub text: String,
    /// What the terminal shows in place of the node.
    #[serde(skip)]
    pub label: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Log,
    Call,
    Answer,
    Fault,
    /// A new phase, or a change of leader.
    Event,
}

pub fn seconds(ns: i64) -> String {
    format!("{:.3} s", ns as f64 / 1e9)
}

/// As in ` (×3)`; empty for a line that occurred once.
pub fn repeats(line: &UnusualLine) -> String {
    if line.count > 1 { format!(" (×{})", line.count) } else { String::new() }
}

pub fn write_unusual(out: &mut String, lines: &[UnusualLine]) {
    let widths = |cell: fn(&UnusualLine) -> String| lines.iter().map(|it| cell(it).len()).max();
    let (Some(times), Some(labels)) =
        (widths(|it| seconds(it.time_ns)), widths(UnusualLine::label))
    else {
        return;
    };
    let _ = writeln!(out, "  {DIM}unusual log lines{DIM:#}");
    for line in lines {
        let (time, label, text) = (seconds(line.time_ns), line.label(), escaped(&line.text));
        let _ = writeln!(
            out,
            "    {time:>times$}  {label:labels$}  {text}{}",
            repeats(line)
        );
    }
    out.push('\n');
}

/// Says that some lines have no time, if that is so.
pub fn why_untimed(logs: &Logs) -> Option<String> {
    let count = logs.untimed_sources().count();
    (count > 0).then(|| {
        format!(
            "Lines of {} have no time: they arrived as the run ended, or an earlier version of \
             faultbench made the run.",
            counted(count, "log")
        )
    })
}

impl Entry {
    pub fn of_line(line: Line<'_>, is_rare: bool) -> Entry {
        Entry {
            node: Some(line.source.node.clone()),
            file: Some(line.source.file.clone()),
            line: Some(line.number),
            marked: is_rare,
            ..Entry::new(
                Some(line.time_ns),
                Kind::Log,
                line.source.label(),
                line.text,
            )
        }
    }

    fn new(time_ns: Option<i64>, kind: Kind, label: String, text: String) -> Entry {
        Entry {
            time_ns,
            kind,
            node: None,
            file: None,
            line: None,
            op: None,
            marked: false,
            text,
            label,
        }
    }

    /// The row for the terminal. Its second column is `width` characters wide.
    pub fn row(&self, width: usize, has_colours: bool) -> String {
        let time = self.time_ns.map_or_else(|| "?".to_owned(), seconds);
        let plain = anstyle::Style::new();
        let (mark, style) = match (self.kind, self.marked) {
            (Kind::Log, true) => ("!", DOUBT),
            (Kind::Log, false) => (" ", plain),
            (Kind::Call, marked) => (">", if marked { BAD } else { DIM }),
            (Kind::Answer, marked) => ("<", if marked { BAD } else { DIM }),
            (Kind::Fault | Kind::Event, _) => ("=", plain.bold()),
        };
        let style = if has_colours { style } else { plain };
        let Entry { label, text, .. } = self;
        format!("{style}{time:>9}  {label:width$} {mark} {text}{style:#}")
    }
}

/// Turns the events of a history into entries.
#[derive(Default)]
pub struct Events {
    /// The numbers of the operations in findings, with the number of the first such finding.
    pub cited: BTreeMap<u64, usize>,
    open: BTreeMap<Process, Op>,
    words: Words,
    leaders: BTreeSet<String>,
}

impl Events {
    /// Must see every event. Describes a call or an answer only if `is_wanted` takes its number.
    pub fn entry(&mut self, op: Op, is_wanted: impl Fn(&Events, u64) -> bool) -> Option<Entry> {
        if op.process.client().is_none() {
            return self.event(&op);
        }
        if op.kind == OpType::Invoke {
            let entry = is_wanted(self, op.index).then(|| self.call(&op, &op));
            self.open.insert(op.process.clone(), op);
            return entry;
        }
        let first = self.open.remove(&op.process);
        let first = first.as_ref().unwrap_or(&op);
        is_wanted(self, first.index).then(|| self.call(first, &op))
    }

    fn call(&self, first: &Op, last: &Op) -> Entry {
        let operation = Operation::new(first, last, &self.words);
        let is_call = last.kind == OpType::Invoke;
        let step = |(call, answer): &(String, String)| match is_call || answer.is_empty() {
            true => call.clone(),
            false => format!("{call}: {answer}"),
        };
        let steps = Vec::from_iter(operation.steps.iter().map(step)).join(", ");
        let mut text = format!("op {} {steps}", first.index);
        if let Some(error) = &last.error {
            let reason = error.as_items().and_then(<[Value]>::last).unwrap_or(error);
            let reason = reason
                .as_name()
                .map_or_else(|| reason.to_string(), str::to_owned);
            text += &format!(" ({})", clipped(&reason, EVENT_CHARS_MAX));
        }
        let finding = self.cited.get(&first.index);
        text.extend(finding.map(|number| format!("  [finding {number}]")));
        let kind = if is_call { Kind::Call } else { Kind::Answer };
        let label = operation.node.clone().unwrap_or_default();
        Entry {
            node: operation.node,
            op: Some(first.index),
            marked: finding.is_some(),
            ..Entry::new(last.time, kind, label, text)
        }
    }

    fn event(&mut self, op: &Op) -> Option<Entry> {
        let field = |name| op.value.get(name).and_then(Value::as_name);
        let (kind, label, text) = if op.process == Process::NEMESIS {
            let event = match field("event")? {
                "begin" => "begins",
                "end" => "ends",
                other => other,
            };
            (Kind::Fault, "fault", format!("{event}: {}", field("what")?))
        } else if op.process != Process::Named(HARNESS.into()) {
            return None;
        } else if op.f == LEADER {
            let node = field("node")?;
            let text = match op.value.get("leads") {
                Some(Value::Bool(true)) => self.leaders.insert(node.to_owned()).then_some("leads"),
                _ => self.leaders.remove(node).then_some("no longer leads"),
            };
            (Kind::Event, "run", format!("{node} {}", text?))
        } else if let Some(text) = from_sdk(op) {
            (Kind::Event, "sdk", text)
        } else {
            (Kind::Event, "run", format!("phase {}", field("phase")?))
        };
        let text = clipped(&text, EVENT_CHARS_MAX);
        Some(Entry::new(op.time, kind, label.to_owned(), text))
    }
}

/// What a program has sent through an Antithesis SDK, unless it is an entry of its catalog.
fn from_sdk(op: &Op) -> Option<String> {
    let field = |name| op.value.get(name).and_then(Value::as_name);
    let what = match &*op.f {
        assertions::EVENT => {
            let condition = op.value.get("condition").filter(|it| !it.is_nil())?;
            format!(
                "{} \"{}\" is {condition}",
                field("kind")?,
                field("message")?
            )
        }
        "event" => field("name")?.to_owned(),
        "quiet" => format!("asks for {} s without faults", op.value.get("seconds")?),
        "setup-complete" => "setup is complete".to_owned(),
        _ => return None,
    };
    let text = format!(
        "{}: {what} {}",
        field("node")?,
        field("details").unwrap_or_default()
    );
    Some(text.trim_end().to_owned())
}
