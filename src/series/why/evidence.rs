//! What happened in an interval of a run: faults, cited calls, file operations and log lines.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::UNIX_EPOCH;

use faultbench_checkers::history::sorting::sort_few;
use serde::Serialize;

use crate::host::uml::init::SHARED;
use crate::host::uml::records::{self, FILE_OPERATIONS};
use crate::runner::faults::FaultRecord;
use crate::text::clip::{clipped, escaped};
use crate::text::pattern;
use crate::verdict::logs::baseline::Baseline;
use crate::verdict::logs::line::Line;
use crate::verdict::logs::{Logs, Span, unusual};
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// The most events of each kind. The last ones in the interval are kept.
pub const EVENTS_OF_A_KIND_MAX: usize = 200;
const NEXT_LINES_MAX: usize = 5;
const NEXT_NS_MAX: i64 = 500_000_000;
const TEXT_CHARS_MAX: usize = 300;
/// A fault is recorded once it is in place, which can be this long after it was decided.
const INJECTION_NS_MAX: i64 = 100_000_000;

#[derive(Debug, Clone, Default, Serialize)]
pub struct Evidence {
    /// The faults that were in place at some time in the interval.
    pub faults: Vec<FaultRecord>,
    /// In the order of their times.
    pub events: Vec<Event>,
    pub events_left_out: usize,
    /// The first rare log lines after the interval. A node often logs a decision once it is made.
    pub next: Vec<Event>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Event {
    pub time_ns: i64,
    pub kind: Kind,
    pub node: String,
    pub text: String,
    /// How often the node did the same to the file, with no other file operation in between.
    pub count: usize,
}

/// The most telling kind comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Fault,
    /// A call that the finding cites, at the time of its answer.
    Call,
    RareLog,
    File,
    Log,
}

/// The last events of each kind.
#[derive(Default)]
struct Last {
    events: BTreeMap<Kind, VecDeque<Event>>,
    left_out: usize,
}

impl Evidence {
    /// `traced` is a repeat of the run, with its file operations.
    pub(super) fn of(
        (run, results): (&RunDir, &Results),
        traced: &RunDir,
        span: Span,
    ) -> Result<Evidence, String> {
        let (from, to) = span.clone().into_inner();
        let is_near = |fault: &&FaultRecord| match fault.begin_ns {
            Some(begin) => {
                begin <= to + INJECTION_NS_MAX && fault.end_ns.is_none_or(|it| it >= from)
            }
            // Only a fault at start-up has no time.
            None => fault.was_injected() && from == 0,
        };
        let faults = Vec::from_iter(results.faults.iter().filter(is_near).cloned());
        let mut last = Last::default();
        for fault in &faults {
            for (time, event) in [(fault.begin_ns, "begins"), (fault.end_ns, "ends")] {
                if let Some(time) = time.filter(|it| span.contains(it)) {
                    last.add(time, Kind::Fault, "", &format!("{event}: {}", fault.what));
                }
            }
        }
        for op in results
            .explanations
            .iter()
            .take(1)
            .flat_map(|it| &it.operations)
        {
            let step = |(call, answer): &(String, String)| format!("{call}: {answer}");
            let steps = Vec::from_iter(op.steps.iter().map(step)).join(", ");
            if let Some(time) = op.end_ns.or(op.begin_ns).filter(|it| span.contains(it)) {
                let node = op.node.as_deref().unwrap_or_default();
                last.add(
                    time,
                    Kind::Call,
                    node,
                    &format!("op {} {steps}", op.indices[0]),
                );
            }
        }
        let logs = Logs::open(run);
        let baseline = Baseline::of(run, &logs, results);
        let is_message = |line: &Line| !unusual::is_stack_frame(&line.text);
        for line in logs.lines(span.clone()).filter(is_message) {
            let kind = if baseline.is_rare(&line) { Kind::RareLog } else { Kind::Log };
            let text = unusual::in_short(&line.text);
            last.add(line.time_ns, kind, &line.source.label(), &text);
        }
        let (mut next, mut messages) = (Last::default(), BTreeSet::new());
        let later = logs
            .lines(to + 1..=to + NEXT_NS_MAX)
            .filter(|it| is_message(it) && baseline.is_rare(it));
        let new = later.filter(|line| messages.insert(pattern::message(&line.text)));
        for line in new.take(NEXT_LINES_MAX) {
            let text = unusual::in_short(&line.text);
            next.add(line.time_ns, Kind::RareLog, &line.source.label(), &text);
        }
        last.add_files(results, traced, &span)?;
        let mut events = Vec::from_iter(last.events.into_values().flatten());
        sort_few(&mut events, |event| event.time_ns);
        Ok(Evidence {
            faults,
            events,
            events_left_out: last.left_out,
            next: next.events.into_values().flatten().collect(),
        })
    }

    /// The `count` most telling events, in the order of their times. Of a kind, the last ones are.
    pub fn most_telling(&self, count: usize) -> Vec<&Event> {
        let mut events = Vec::from_iter(self.events.iter().enumerate());
        // Each kind gets a share, so that a flood of rare lines does not hide the file operations.
        let mut later = BTreeMap::<Kind, usize>::new();
        let mut rank = vec![0; events.len()];
        for (n, event) in events.iter().rev() {
            let later = later.entry(event.kind).or_default();
            *later += 1;
            rank[*n] = *later * event.kind as usize;
        }
        sort_few(&mut events, |(n, _)| rank[*n]);
        events.truncate(count);
        sort_few(&mut events, |(n, _)| *n);
        events.into_iter().map(|(_, event)| event).collect()
    }
}

impl Last {
    fn add(&mut self, time_ns: i64, kind: Kind, node: &str, text: &str) {
        let (events, text) = (
            self.events.entry(kind).or_default(),
            clipped(&text, TEXT_CHARS_MAX),
        );
        let mut of_node = events.iter_mut().rev().filter(|it| it.node == node);
        if let Some(same) = of_node
            .next()
            .filter(|it| kind == Kind::File && it.text == text)
        {
            return same.count += 1;
        }
        if events.len() == EVENTS_OF_A_KIND_MAX {
            self.left_out += events.pop_front().map_or(0, |first| first.count);
        }
        events.push_back(Event {
            time_ns,
            kind,
            node: node.to_owned(),
            text,
            count: 1,
        });
    }

    fn add_files(&mut self, results: &Results, traced: &RunDir, span: &Span) -> Result<(), String> {
        let zero = results.time_zero.as_deref().map(humantime::parse_rfc3339);
        let zero = zero.and_then(|zero| zero.ok()?.duration_since(UNIX_EPOCH).ok());
        let zero_ns = zero
            .ok_or("the run's results have no `time_zero`")?
            .as_nanos() as i64;
        let file = traced.path().join(FILE_OPERATIONS);
        let all = records::file_operations(&file);
        let all = all.map_err(|error| format!("cannot read {}: {error}", file.display()))?;
        let topology = results.setting.topology();
        let is_node = |name: &str| topology.nodes().any(|node| topology.name(node) == name);
        for it in all.filter(|it| span.contains(&(it.wall_ns - zero_ns))) {
            let address = it.address.to_string();
            let owner = results
                .addresses
                .iter()
                .find(|(_, known)| **known == address);
            let Some((node, _)) = owner.filter(|(name, _)| is_node(name)) else {
                continue;
            };
            let in_data = it.path.strip_prefix(&format!("{SHARED}/nodes/{node}/data"));
            let path = in_data.map_or(&*it.path, |path| path.strip_prefix('/').unwrap_or("."));
            if !["/dev/", "/proc/"].iter().any(|dir| path.starts_with(dir)) {
                let text = escaped(&format!("{} {path}", it.operation));
                self.add(it.wall_ns - zero_ns, Kind::File, node, &text);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_one_kind_hides_no_other() {
        let mut last = Last::default();
        last.add(0, Kind::Fault, "", "begins: kill n1");
        for (time, node) in [(1, "n1"), (2, "n2"), (3, "n1")] {
            last.add(time, Kind::File, node, "write wal");
        }
        (4..1004).for_each(|time| last.add(time, Kind::RareLog, "n2", "no route"));
        assert_eq!(last.left_out, 1000 - EVENTS_OF_A_KIND_MAX);
        let evidence = Evidence {
            events: last.events.into_values().flatten().collect(),
            ..Evidence::default()
        };
        let shown = evidence.most_telling(6).into_iter();
        let mut shown = Vec::from_iter(shown.map(|it| (it.time_ns, it.count)));
        shown.sort_unstable();
        assert_eq!(
            shown,
            [(0, 1), (1, 2), (2, 1), (1001, 1), (1002, 1), (1003, 1)]
        );
    }
}
