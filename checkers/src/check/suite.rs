//! Checks that the test commands of a suite exit with 0, and that they tested something.
//!
//! A call's function is the command's name. It is `ok` if the command exited with 0, `fail` with a
//! `declined` error if it exited otherwise, and `info` if it was killed.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::assertions::{self, printable};
use crate::check::budget::Budget;
use crate::check::report::{Finding, Report};
use crate::check::words::Moment;
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::history::events::Phase;
use crate::{Op, OpType, Process, Value};

pub const NAME: &str = "suite";
/// The name of the one command of a run that has the user's own test program.
#[doc(hidden)]
pub const PROGRAM: &str = "the test program";
pub const FAILED: &str = "failed-command";
/// The `f` of the event about a command that was still running when its time was over.
pub const TIMED_OUT: &str = "command-timed-out";
/// The `f` of the event about a `finally_` command that could not run.
pub const SKIPPED: &str = "command-skipped";
/// The `f` of the event about a request to faultbench that has failed, through no fault of the
/// store.
#[doc(hidden)]
pub const UNMET: &str = "request-unmet";
/// The `f` of the event about a command that has failed because of its own set-up.
#[doc(hidden)]
pub const MISTAKE: &str = "command-mistake";
/// What the plugin for pytest prints if other errors could hide a failed assertion.
#[doc(hidden)]
pub const FAILED_BY_ITSELF: &str = "faultbench: a test has failed by itself";
/// The figure for the commands that are known to end, and did not. Absent if there are none.
pub const HUNG: &str = "commands_hung";

/// The start of a command's name, which says when the command runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prefix {
    First,
    Parallel,
    Serial,
    Singleton,
    Anytime,
    Eventually,
    Finally,
}

impl Prefix {
    pub const ALL: [(Prefix, &'static str); 7] = [
        (Prefix::First, "first_"),
        (Prefix::Parallel, "parallel_driver_"),
        (Prefix::Serial, "serial_driver_"),
        (Prefix::Singleton, "singleton_driver_"),
        (Prefix::Anytime, "anytime_"),
        (Prefix::Eventually, "eventually_"),
        (Prefix::Finally, "finally_"),
    ];

    pub fn of(name: &str) -> Option<Prefix> {
        let found = Prefix::ALL.iter().find(|(_, text)| name.starts_with(text));
        let of_program = (name == PROGRAM).then_some(Prefix::Singleton);
        found.map(|(prefix, _)| *prefix).or(of_program)
    }

    pub fn is_driver(self) -> bool {
        matches!(self, Prefix::Parallel | Prefix::Serial | Prefix::Singleton)
    }

    /// Whether the command runs beside the faults.
    pub fn is_of_load(self) -> bool {
        self.is_driver() || self == Prefix::Anytime
    }

    pub fn is_last(self) -> bool {
        matches!(self, Prefix::Eventually | Prefix::Finally)
    }
}

#[derive(Default)]
pub struct Suite {
    begun: FxHashMap<usize, Moment>,
    /// Whether each command has ever exited by itself.
    has_exited: BTreeMap<String, bool>,
    /// The commands that passed, apart from the first.
    passed: u64,
    /// The first failure of each command.
    failures: Vec<Finding>,
    has_load: bool,
    has_catalog: bool,
    has_asserted: bool,
    has_asserted_in_load: bool,
    has_fault: bool,
    has_fault_ended: bool,
    /// A command has passed since the first fault ended.
    has_passed_after_fault: bool,
    /// A new assertion has arrived during the load, since a fault last began or ended.
    has_asserted_lately: bool,
    /// The commands that ran out of time, unless an `eventually_` command has passed since.
    timed_out: BTreeSet<String>,
    skipped: Option<String>,
    /// For each running command, the last error of faultbench on which it may give up.
    excuses: FxHashMap<usize, String>,
    /// The first consequence of such an error, or the first mistake in a command's set-up.
    unmet: Option<String>,
}

impl Checker for Suite {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        // Other calls are health checks.
        let Some(prefix) = Prefix::of(&op.f) else {
            return Ok(());
        };
        let has_exited = self.has_exited.entry(op.f.to_string()).or_default();
        if op.kind == OpType::Invoke {
            self.begun.insert(call.number, Moment::of(op));
            return Ok(());
        }
        let begin = self.begun.remove(&call.number);
        let mut error = exit_error(op);
        *has_exited |= op.kind == OpType::Ok || error.is_some();
        if let Some(why) = self.excuses.remove(&call.number)
            && error
                .take_if(|error| !error.contains(FAILED_BY_ITSELF))
                .is_some()
        {
            let name = printable(&op.f);
            let doubt = format!("{name} failed, perhaps on this error of faultbench: {why}");
            self.unmet.get_or_insert(doubt);
        }
        self.passed += u64::from(op.kind == OpType::Ok && prefix != Prefix::First);
        // A test program has asked for its faults, and decides what to check in them.
        let is_late_enough = self.has_fault_ended || op.f == PROGRAM && self.has_fault;
        self.has_passed_after_fault |= is_late_enough && op.kind == OpType::Ok;
        if prefix == Prefix::Eventually && op.kind == OpType::Ok {
            self.timed_out.clear();
        }
        let is_new = self.failures.iter().all(|it| it.subject() != Some(&op.f));
        if let Some(error) = error.filter(|_| is_new && self.failures.len() < Report::FINDINGS_MAX)
        {
            let summary = printable(&format!("{} {error}", op.f));
            let events = Vec::from_iter(begin.into_iter().chain([Moment::of(op)]));
            let details = json!({ "command": op.f });
            (self.failures).push(Finding::new(FAILED, summary, &events, details));
        }
        Ok(())
    }

    fn event(&mut self, op: &Op) {
        let field = |name| op.value.get(name).and_then(Value::as_name);
        self.has_load |= field("phase") == Some(Phase::Load.name());
        self.has_fault_ended |= field("phase") == Some(Phase::Heal.name());
        if op.process == Process::NEMESIS
            && let Some(event @ ("begin" | "end")) = field("event")
        {
            self.has_fault = true;
            self.has_fault_ended |= event == "end";
            self.has_asserted_lately = false;
        }
        match (&*op.f, field("command")) {
            (TIMED_OUT, Some(name)) => drop(self.timed_out.insert(name.to_owned())),
            (SKIPPED, Some(name)) => self.skipped = Some(name.to_owned()),
            (MISTAKE, Some(name)) => {
                let why = field("why").unwrap_or("has a mistake in its set-up");
                self.unmet
                    .get_or_insert(printable(&format!("{name} {why}")));
                self.has_exited.insert(name.to_owned(), true);
            }
            _ => {}
        }
        if let Some(why) = field("why").filter(|_| op.f == UNMET).map(printable) {
            let running = self.begun.keys().map(|it| (*it, why.clone()));
            self.excuses.extend(running);
            let lacking =
                |fault| format!("the fault `{}` was not injected: {why}", printable(fault));
            self.unmet = self.unmet.take().or(field("asked").map(lacking));
        }
        if op.f == assertions::EVENT {
            let is_evaluated = op.value.get("condition").is_some_and(|it| !it.is_nil());
            self.has_catalog |= !is_evaluated;
            self.has_asserted |= is_evaluated;
            self.has_asserted_in_load |= is_evaluated && self.has_load;
            self.has_asserted_lately |= is_evaluated && self.has_load;
        }
    }

    fn finish(self: Box<Self>, _: &Budget) -> Report {
        let mut report = Report::new(NAME, "passing its tests");
        report.figure("commands_passed", self.passed);
        let ends = |name: &&String| self.has_exited.get(*name) == Some(&true);
        let hung = self.timed_out.iter().filter(ends).count();
        if hung > 0 {
            report.figure(HUNG, hung as u64);
        }
        let why = (self.unmet.clone())
            .or(self.why_unfinished())
            .or(self.why_untested().map(str::to_owned));
        if let Some(why) = why.filter(|_| self.failures.is_empty()) {
            report.doubt(why);
            report.shows_nothing = true;
        }
        let unfinished = self
            .has_exited
            .iter()
            .filter(|(_, has_exited)| !**has_exited);
        let warning = |(name, _): (&String, _)| format!("{} never ran to its end", printable(name));
        report.warnings.extend(unfinished.map(warning));
        report.add_violations(self.failures);
        report
    }
}

impl Suite {
    fn why_unfinished(&self) -> Option<String> {
        // Some drivers never end. Only their assertions tell them from one that hangs.
        let has_hung =
            |name: &&String| self.has_exited.get(*name) == Some(&true) || !self.has_asserted_lately;
        let hung = self.timed_out.iter().find(has_hung).map(|name| {
            if name == PROGRAM {
                return format!("{PROGRAM} was stopped, by --time-limit or by an interrupt");
            }
            format!(
                "{} did not finish; if it needs more time, raise --op-timeout, and if it never \
                 ends, add an `eventually_` command",
                printable(name)
            )
        });
        let skipped = self.skipped.as_ref().map(|name| {
            format!(
                "{} did not run, because a command was killed; an `eventually_` command would",
                printable(name)
            )
        });
        hung.into_iter()
            .chain(skipped)
            .reduce(|hung, skipped| format!("{hung}; {skipped}"))
    }

    fn why_untested(&self) -> Option<&'static str> {
        if self.timed_out.contains(PROGRAM) {
            None
        } else if self.passed == 0 && !self.has_asserted_in_load {
            Some(
                "no test command finished and no assertion arrived after the set-up; if the \
                 commands need more time, raise --time-limit or --op-timeout",
            )
        } else if self.has_catalog && !self.has_asserted {
            Some("the programs declared assertions, but reached none of them")
        } else {
            let early = "no test command passed after a fault had ended; let the faults end \
                         sooner, or add an `eventually_` command";
            let has_asserted = self.has_fault_ended && self.has_asserted_lately;
            (self.has_fault && !self.has_passed_after_fault && !has_asserted).then_some(early)
        }
    }
}

/// How a command exited, if by itself and not with 0.
fn exit_error(op: &Op) -> Option<&str> {
    let error = op.error.as_ref().filter(|_| op.kind == OpType::Fail)?;
    match error.as_items()? {
        [kind, text] if kind.as_name() == Some("declined") => text.as_name(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::assertions::tests::{assertion, event};
    use crate::check::report::Validity::{self, *};
    use crate::testing::recording::Recording;

    /// Each word is a command with its end, or an event.
    fn verdict(story: &str) -> Validity {
        let mut recording = Recording::default();
        recording.call(0, "health", Value::Nil);
        for (process, word) in (1..).zip(story.split(' ')) {
            let (f, end) = word.split_once(':').unwrap_or(("", word));
            let f = match f {
                "first" => "first_a",
                "anytime" => "anytime_a",
                "eventually" => "eventually_a",
                _ => "parallel_driver_a",
            };
            let error = |kind| Some(Value::List(vec![Value::str(kind), Value::str("why")]));
            if word.contains(':') {
                recording.invoke(process, f, Value::Nil);
            }
            match end {
                "ok" => _ = recording.ok(process, f, Value::Nil),
                "killed" => _ = recording.info(process, f, Value::Nil),
                "late" => {
                    recording.info(process, f, Value::Nil);
                    recording
                        .ops
                        .push(event(TIMED_OUT, &json!({ "command": f })));
                }
                "skip" => recording
                    .ops
                    .push(event(SKIPPED, &json!({ "command": "finally_a" }))),
                "mistake" => recording
                    .ops
                    .push(event(MISTAKE, &json!({ "command": "anytime_a" }))),
                "declined" | "unavailable" | "gave-up" | "ignored" => {
                    let asked = (end == "ignored").then_some("power");
                    if asked.is_some() || end == "gave-up" {
                        let unmet = event(UNMET, &json!({ "why": "no", "asked": asked }));
                        recording.ops.push(unmet);
                    }
                    if asked.is_some() {
                        recording.ok(process, f, Value::Nil);
                        continue;
                    }
                    let end = if end == "gave-up" { "declined" } else { end };
                    recording.fail(process, f, Value::Nil).error = error(end);
                }
                "load" => recording
                    .ops
                    .push(event("phase", &json!({ "phase": "load" }))),
                "begin" | "end" => recording.ops.push(Op {
                    process: Process::NEMESIS,
                    ..event("kill", &json!({ "event": end }))
                }),
                _ => recording
                    .ops
                    .push(assertion("always", "m", end.parse().ok())),
            }
        }
        recording.check(NAME).validity
    }

    #[test]
    fn a_suite_passes_only_if_it_tested_something() {
        for (story, expected) in [
            ("load driver:ok", Valid),
            ("load begin driver:killed end driver:ok", Valid),
            ("load begin driver:killed end driver:ok skip", Unknown),
            ("load driver:ok begin end driver:killed", Unknown),
            ("load begin driver:ok end", Unknown),
            ("load begin end driver:ok true driver:late", Unknown),
            ("load begin end anytime:ok driver:late", Unknown),
            ("load true begin end driver:late", Unknown),
            ("load begin end true driver:late", Valid),
            ("load driver:ok begin end driver:late eventually:ok", Valid),
            ("load true driver:killed", Valid),
            ("load driver:ok driver:declined", Invalid),
            ("load driver:ok false", Invalid),
            ("load driver:ok mistake", Unknown),
            ("load mistake driver:declined", Invalid),
            ("load driver:ok driver:gave-up", Unknown),
            ("load driver:ok driver:ignored", Unknown),
            ("load driver:gave-up driver:declined", Invalid),
            (
                "first:ok true load driver:killed driver:unavailable",
                Unknown,
            ),
            ("declared load driver:ok", Unknown),
            ("load driver:ok begin end driver:unavailable", Unknown),
        ] {
            assert_eq!(verdict(story), expected, "{story}");
        }
    }
}
