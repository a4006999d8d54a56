//! Tries plans on real processes, with several `faultbench replay` commands in parallel.
//!
//! Runs of small plans are mostly idle, so several can share a core. Each run gets a new cluster,
//! which starts quickly and carries no state from earlier plans.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Instant;

use faultbench_checkers::check::report::Validity;
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use super::Trial;
use super::example;
use super::odds::Odds;
use super::violation::{Violation, liveness_failure};
use crate::backend::execute::Interrupts;
use crate::plan::Plan;
use crate::verdict::explanation::Explanation;
use crate::verdict::run_dir::RunDir;
use crate::verdict::{Exit, Part};

/// Give up after this many consecutive harness failures.
const BROKEN_MAX: usize = 3;

/// Receives progress updates. `runs` is the number of runs so far.
pub trait Watch {
    fn trying(&self, plan: &Plan, runs: usize);
    /// Called when a candidate still fails.
    fn smaller(&self, plan: &Plan, runs: usize);
    /// Called while the reproduction rate is being measured.
    fn measuring(&self, seen: &Reproduction);
}

/// Why the search stopped early.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StopReason {
    TimeIsUp,
    Interrupted,
    /// Runs failed for reasons unrelated to the violation.
    Broken(String),
}

pub struct Settings {
    /// The number of parallel runs.
    pub at_once: usize,
    /// Extra arguments for `faultbench replay`.
    pub args: Vec<String>,
    /// A temporary directory for the runs.
    pub scratch: PathBuf,
}

/// How many runs of a plan showed the violation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Reproduction {
    pub shown: usize,
    pub runs: usize,
    /// All anomalies found in these runs.
    pub anomalies: BTreeSet<String>,
}

impl Reproduction {
    pub fn share(&self) -> f64 {
        self.shown as f64 / self.runs.max(1) as f64
    }
}

pub struct Reruns<'a> {
    violation: &'a Violation,
    settings: Settings,
    watch: &'a dyn Watch,
    runtime: Runtime,
    signals: Interrupts,
    pub until: Instant,
    pub runs: usize,
    /// The failing plans from largest to smallest, each with an example run.
    pub failed: Vec<(Plan, Explanation)>,
    pub ended: Option<StopReason>,
}

impl<'a> Reruns<'a> {
    /// Creates the scratch directory and installs signal handlers.
    pub fn new(
        violation: &'a Violation,
        settings: Settings,
        watch: &'a dyn Watch,
        until: Instant,
    ) -> Result<Reruns<'a>, String> {
        let scratch = &settings.scratch;
        // A search that was killed may have left runs in the scratch directory.
        let _ = std::fs::remove_dir_all(scratch);
        std::fs::create_dir_all(scratch)
            .map_err(|error| format!("cannot create {}: {error}", scratch.display()))?;
        let cannot_listen =
            |error| format!("cannot set up the runtime or signal handlers: {error}");
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(cannot_listen)?;
        let entered = runtime.enter();
        let signals = Interrupts::listen().map_err(cannot_listen)?;
        drop(entered);
        Ok(Reruns {
            violation,
            settings,
            watch,
            runtime,
            signals,
            until,
            runs: 0,
            failed: Vec::new(),
            ended: None,
        })
    }

    /// Runs a plan `runs` times, or until `is_enough` returns true.
    pub fn measure(
        &mut self,
        plan: &Plan,
        runs: usize,
        is_enough: impl Fn(&Reproduction) -> bool,
    ) -> Reproduction {
        let mut seen = Reproduction::default();
        let (violation, watch) = (self.violation, self.watch);
        watch.measuring(&seen);
        self.run(plan, runs, &mut |results| {
            seen.runs += 1;
            seen.shown += usize::from(results.shows(violation));
            seen.anomalies.extend(results.anomalies());
            watch.measuring(&seen);
            if is_enough(&seen) { 0 } else { runs - seen.runs }
        });
        seen
    }

    /// Runs a plan repeatedly. `wanted` is the initial number of runs. After each run, `note` says
    /// how many more runs are needed. Returns `None` if the search stopped early.
    fn run(
        &mut self,
        plan: &Plan,
        mut wanted: usize,
        note: &mut dyn FnMut(&Results) -> usize,
    ) -> Option<()> {
        let file = self.settings.scratch.join("plan.json");
        if let Err(problem) = plan.save(&file) {
            self.ended = Some(StopReason::Broken(problem));
            return None;
        }
        let mut broken = 0;
        let mut running = JoinSet::new();
        let until = tokio::time::Instant::from_std(self.until);
        let ended = self.runtime.block_on(async {
            while wanted > 0 {
                while running.len() < wanted.min(self.settings.at_once) {
                    running.spawn(replay(command(&self.settings, &file)));
                }
                let ran = tokio::select! {
                    biased;
                    () = self.signals.next() => return Some(StopReason::Interrupted),
                    () = tokio::time::sleep_until(until) => return Some(StopReason::TimeIsUp),
                    Some(ran) = running.join_next() => ran,
                };
                self.runs += 1;
                match ran.unwrap_or_else(|error| Err(error.to_string())) {
                    Ok(results) => (wanted, broken) = (note(&results), 0),
                    Err(problem) if broken + 1 == BROKEN_MAX => {
                        return Some(StopReason::Broken(problem));
                    }
                    Err(_) => broken += 1,
                }
            }
            None
        });
        // Aborting the tasks kills the remaining child processes.
        self.runtime.block_on(running.shutdown());
        self.ended = ended;
        self.ended.is_none().then_some(())
    }
}

impl Trial for Reruns<'_> {
    fn still_fails(&mut self, plan: &Plan) -> Option<bool> {
        self.watch.trying(plan, self.runs);
        let mut odds = Odds::default();
        let violation = self.violation;
        let mut example = None;
        // A run in virtual time is deterministic, so one run is enough.
        let is_virtual = plan.setting.virtual_time.is_some();
        let mut answer = None;
        let wanted = if is_virtual { 1 } else { odds.runs_left() };
        self.run(plan, wanted, &mut |results| {
            example = example.take().or_else(|| results.example(violation));
            let is_shown = results.shows(violation);
            odds.note(is_shown);
            answer = if is_virtual { Some(is_shown) } else { odds.answer() };
            if answer.is_some() { 0 } else { odds.runs_left() }
        })?;
        let fails = answer?;
        if fails {
            self.watch.smaller(plan, self.runs);
            self.failed
                .push((plan.clone(), example.unwrap_or_default()));
        }
        Some(fails)
    }
}

impl Drop for Reruns<'_> {
    fn drop(&mut self) {
        // Retry, because a killed run may keep writing files for a moment.
        for _ in 0..20 {
            match std::fs::remove_dir_all(&self.settings.scratch) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    std::thread::sleep(std::time::Duration::from_millis(50));
                }
                _ => return,
            }
        }
        let left = self.settings.scratch.display();
        tracing::warn!("{left} could not be removed");
    }
}

fn command(settings: &Settings, plan: &Path) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command
        .arg("replay")
        .arg(plan)
        .args(["--quiet", "--json", "--store"]);
    command.arg(&settings.scratch).args(&settings.args);
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// The part of a run's results that the search needs.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Results {
    report: Option<Report>,
    explanations: Vec<Explanation>,
    dir: PathBuf,
    verdict: Verdict,
}

#[derive(Deserialize, Default)]
struct Verdict {
    liveness: Part,
}

/// Whether a stored run has a liveness problem.
pub(super) fn was_not_live(run: &RunDir) -> bool {
    let text = std::fs::read(run.results()).unwrap_or_default();
    serde_json::from_slice::<Results>(&text).is_ok_and(|results| !results.verdict.liveness.ok())
}

#[derive(Deserialize)]
struct Report {
    checker: String,
    validity: String,
}

impl Results {
    fn violated(&self) -> Option<&Report> {
        self.report
            .as_ref()
            .filter(|report| report.validity == Validity::Invalid.name())
    }

    fn shows(&self, violation: &Violation) -> bool {
        if *violation == Violation::not_live() {
            return self.example(violation).is_some();
        }
        let anomalies = self.explanations.iter().map(|finding| &*finding.anomaly);
        self.violated()
            .is_some_and(|report| violation.is_among(&report.checker, anomalies))
    }

    fn anomalies(&self) -> impl Iterator<Item = String> {
        let findings = self.violated().into_iter().flat_map(|_| &self.explanations);
        findings.map(|finding| finding.anomaly.clone())
    }

    fn example(&self, violation: &Violation) -> Option<Explanation> {
        let history = || RunDir::open(&self.dir).read_history().unwrap_or_default();
        if *violation == Violation::not_live() {
            let history = history();
            let failure = liveness_failure(&self.verdict.liveness.problems, &history)?;
            return Some(example::of(failure, history));
        }
        self.violated()?;
        let finding = self
            .explanations
            .iter()
            .find(|finding| finding.anomaly == violation.anomaly)?;
        Some(example::of(finding.clone(), history()))
    }
}

/// Runs one replay. If the target rejects the plan, returns results without a violation.
async fn replay(mut command: Command) -> Result<Results, String> {
    let ended = command
        .output()
        .await
        .map_err(|error| format!("cannot start a run: {error}"))?;
    let code = ended.status.code().and_then(|code| u8::try_from(code).ok());
    match code.and_then(Exit::from_code) {
        Some(Exit::Usage) => return Ok(Results::default()),
        None | Some(Exit::Harness) => {
            let stderr = String::from_utf8_lossy(&ended.stderr);
            return Err(format!(
                "a run failed ({}): {}",
                ended.status,
                stderr.trim()
            ));
        }
        Some(_) => {}
    }
    serde_json::from_slice(&ended.stdout)
        .map_err(|error| format!("cannot read a run's results: {error}"))
}
