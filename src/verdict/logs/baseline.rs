//! What a target usually logs: the messages of a run's quiet periods, and of passing runs.
//!
//! A period is quiet if it lies before the failure, and outside every fault and its aftermath. A
//! later period does not count, because a node may go on complaining about the failure.

use std::cmp::Reverse;
use std::fs;
use std::path::Path;

use rustc_hash::{FxHashMap, FxHashSet};

use super::line::Line;
use super::{Logs, Span, WHOLE_RUN, window};
use crate::text::pattern::message;
use crate::verdict::Exit;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;

/// How much of the run's own logs is read, and how much of the logs of all passing runs together.
pub const BASELINE_BYTES_MAX: usize = 8 << 20;
pub const PASSING_RUNS_MAX: usize = 8;
/// The passing runs are sought among this many of the target's newest runs.
pub const SEARCHED_RUNS_MAX: usize = 64;

#[derive(Default)]
pub struct Baseline {
    own: FxHashMap<String, First>,
    of_passing_runs: FxHashSet<String>,
    faults: Vec<Span>,
    /// When the window of the run's earliest failure begins.
    failure_ns: Option<i64>,
    /// The number of passing runs that were read.
    pub passing_runs: usize,
}

/// When a message first arrived.
struct First {
    at_all: i64,
    in_quiet: Option<i64>,
}

impl Baseline {
    /// Reads passing runs too, unless this run is one.
    pub fn of(run: &RunDir, logs: &Logs, results: &Results) -> Baseline {
        let (faults, windows) = (window::faults(results), window::of_failures(results));
        let mut baseline = Baseline::of_quiet_periods(logs, &faults);
        baseline.failure_ns = windows.iter().map(|it| *it.span.start()).min();
        if results.verdict.exit() != Exit::Valid && logs.sources().next().is_some() {
            baseline.add(passing_runs(run, results));
        }
        baseline
    }

    /// For a run without results. `faults` are [`window::disturbed`] spans.
    pub fn of_quiet_periods(logs: &Logs, faults: &[Span]) -> Baseline {
        let mut baseline = Baseline {
            faults: faults.to_vec(),
            ..Baseline::default()
        };
        let mut bytes = 0;
        for Line { time_ns, text, .. } in logs.lines(WHOLE_RUN) {
            let is_undisturbed = baseline.is_undisturbed(time_ns);
            let first = baseline.own.entry(message(&text)).or_insert(First {
                at_all: time_ns,
                in_quiet: None,
            });
            if first.in_quiet.is_none() && is_undisturbed {
                first.in_quiet = Some(time_ns);
            }
            bytes += text.len() + 1;
            if bytes > BASELINE_BYTES_MAX {
                break;
            }
        }
        baseline
    }

    fn is_undisturbed(&self, time_ns: i64) -> bool {
        !self.faults.iter().any(|fault| fault.contains(&time_ns))
    }

    pub(super) fn add(&mut self, passing: impl Iterator<Item = RunDir>) {
        let mut bytes = 0;
        for run in passing {
            let (logs, before) = (Logs::open(&run), bytes);
            let timed = logs.lines(WHOLE_RUN).map(|line| line.text);
            for text in timed.chain(logs.untimed().map(|(.., text)| text)) {
                self.of_passing_runs.insert(message(&text));
                bytes += text.len() + 1;
                if bytes > BASELINE_BYTES_MAX {
                    break;
                }
            }
            self.passing_runs += usize::from(bytes > before);
            if bytes > BASELINE_BYTES_MAX || self.passing_runs == PASSING_RUNS_MAX {
                return;
            }
        }
    }

    /// Whether the line's message occurs neither in a quiet period nor in a passing run.
    pub fn is_rare(&self, line: &Line<'_>) -> bool {
        self.rare_message(line, self.failure_ns.unwrap_or(i64::MAX))
            .is_some()
    }

    /// The line's message, if it is rare for a failure whose window begins at `begin_ns`.
    pub(super) fn rare_message(&self, line: &Line<'_>, begin_ns: i64) -> Option<String> {
        if line.source.is_of_commands()
            || line.time_ns < begin_ns && self.is_undisturbed(line.time_ns)
        {
            return None;
        }
        let message = message(&line.text);
        let in_quiet = self.own.get(&message).and_then(|first| first.in_quiet);
        let is_usual = message.is_empty()
            || in_quiet.is_some_and(|time| time < begin_ns)
            || self.of_passing_runs.contains(&message);
        (!is_usual).then_some(message)
    }

    pub(super) fn occurs_before(&self, message: &str, time_ns: i64) -> bool {
        self.own.get(message).is_some_and(|it| it.at_all < time_ns)
    }
}

/// The passing runs of the same target and version in the store that holds `run`, newest first.
fn passing_runs(run: &RunDir, results: &Results) -> impl Iterator<Item = RunDir> {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten();
    // `run` may be a link, such as `latest`.
    let own = fs::canonicalize(run.path()).unwrap_or_default();
    let prefix = format!("{}-", results.setting.target_name());
    let families = own.ancestors().nth(2).into_iter().flat_map(entries);
    let families = families.filter(|it| it.file_name().to_string_lossy().starts_with(&prefix));
    let mut runs = Vec::from_iter(families.flat_map(|family| entries(&family.path())));
    // The name of a run begins with its time.
    runs.sort_by_cached_key(|run| Reverse((run.file_name(), run.path())));
    runs.truncate(SEARCHED_RUNS_MAX);
    let runs = runs.into_iter().map(|run| RunDir::open(&run.path()));
    runs.filter(move |run| {
        Results::read(&run.results()).is_ok_and(|other| {
            other.verdict.exit() == Exit::Valid
                && other.setting.target_name() == results.setting.target_name()
                && other.target_version == results.target_version
        })
    })
}
