//! The commands that follow up on a run, for the terminal and for the run's page.

use std::path::Path;

use super::layout::Text;
use super::style::DIM;
use crate::plan::Setting;
use crate::text::file::default_results_dir;
use crate::text::shell::{command, quote, relative, typed_path};
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::{Exit, Symptom};

const LATEST: &str = "latest";

pub struct Step {
    label: &'static str,
    pub command: String,
    /// What the command does, as in "finds the smallest failing test".
    pub purpose: &'static str,
}

/// The commands that help to explain a failed run. They call the run `name`.
pub fn of(results: &Results, name: &str) -> Vec<Step> {
    let (exit, setting, run) = (results.verdict.exit(), &results.setting, quote(name));
    let mut steps = Vec::new();
    let mut add = |label, args: String, purpose| {
        steps.push(Step {
            label,
            command: format!("faultbench {args}"),
            purpose,
        });
    };
    let has_requests = setting.grammar().is_some() && results.times_ms.load > 0;
    let can_shrink = exit == Exit::Safety || exit == Exit::Liveness && has_requests;
    if can_shrink && setting.origin.is_none() && setting.program.is_none() {
        add(
            "next",
            format!("shrink {run}"),
            "finds the smallest failing test",
        );
    }
    let has_failed = matches!(exit, Exit::Safety | Exit::Liveness);
    if has_failed && results.virtual_time.is_some() && results.times_ms.load > 0 {
        add(
            "why",
            format!("why {run}"),
            "finds the moment of the failure",
        );
    }
    let first = results.explanations.first();
    if !first
        .map_or(&results.unusual_lines, |it| &it.unusual_lines)
        .is_empty()
    {
        add(
            "logs",
            format!("logs {run} --finding 1"),
            "shows the logs at that time",
        );
    }
    steps
}

/// Ends the summary of a run. The paths name the run's own directory, so that they still lead to
/// it after the next run.
pub fn write(out: &mut Text, results: &Results) {
    let dir = RunDir::open(Path::new(&results.dir));
    let path = relative(dir.path());
    let is_latest = is_latest(&dir);
    for step in of(results, if is_latest { LATEST } else { &path }) {
        // A path leaves no room for a comment.
        let comment = is_latest.then(|| format!("  {DIM}# {}{DIM:#}", step.purpose));
        out.copyable(step.label, [step.command + &comment.unwrap_or_default()]);
    }
    out.command("again", &again(&results.setting, &path));
    out.copyable(
        "to report",
        dir.issue().exists().then(|| relative(dir.issue())),
    );
    out.copyable("page", [relative(dir.page())]);
}

/// The command that repeats a run.
pub(crate) fn again(setting: &Setting, dir: &str) -> String {
    if setting.asked.is_empty() || setting.simulated || setting.program.is_some() {
        format!("faultbench replay {}", quote(dir))
    } else {
        format!("{} --seed {}", command(&setting.asked), setting.seed)
    }
}

/// The command that keeps a run as a test. It must name any symptom but the main one.
pub(super) fn gate_add(dir: &str, symptom: Option<&Symptom>) -> String {
    let option = symptom.map(|it| format!(" --symptom {}", quote(&it.to_string())));
    format!(
        "faultbench gate add {}{}",
        typed_path(dir),
        option.unwrap_or_default()
    )
}

/// Whether `latest` names this run in a command without `--results-dir`.
fn is_latest(run: &RunDir) -> bool {
    let latest = RunDir::named(Path::new(LATEST), &default_results_dir());
    latest
        .path()
        .canonicalize()
        .is_ok_and(|it| it == run.path())
}
