//! The page header, which shows the run's settings and the command to repeat the run.

use std::fmt::Write;
use std::path::Path;

use maud::{Markup, html};

use crate::plan::Setting;
use crate::report::text;
use crate::targets::version::number;
use crate::text::names::counted;
use crate::verdict::results::Results;
use crate::verdict::run_dir::{RunDir, listing};

/// The files in the run directory that the page links to.
const FILES: [(&str, &str); 4] = [
    ("history.jsonl", "history"),
    ("results.json", "results"),
    ("plan.json", "plan"),
    ("run.log", "log"),
];
const ISSUE: (&str, &str) = ("issue.md", "text for an issue");
const CAPTURE: (&str, &str) = ("packets.pcapng", "packets");

/// Renders the settings. For a finished run, also shows details from its results.
pub fn table(setting: &Setting, run: Option<&Results>) -> Markup {
    let version = run.and_then(|run| run.target_version.as_deref());
    let mut rows = vec![
        ("System", system(setting, version)),
        ("Workload", workload(setting)),
        ("Faults", listing::fault_kinds(setting)),
        ("Seed", setting.seed.to_string()),
    ];
    if let Some(run) = run {
        rows.extend(
            run.virtual_time
                .iter()
                .map(|run| ("Ran in", run.to_string())),
        );
        rows.push(("Started", when(&run.started)));
        rows.push(("Machine", run.machine.clone()));
        rows.push(("Harness", format!("faultbench {}", run.faultbench)));
    }
    let again = text::again(setting, run.map_or("DIR", |run| &run.dir));
    let capture = run.map(|run| RunDir::open(Path::new(&run.dir)).packets());
    let capture = capture.filter(|file| file.is_file()).map(|_| CAPTURE);
    let issue = run.filter(|it| RunDir::open(Path::new(&it.dir)).issue().is_file());
    let files = FILES.into_iter().chain(capture).chain(issue.map(|_| ISSUE));
    html! {
        dl.setup {
            @for (name, value) in rows { div { dt { (name) } dd { (value) } } }
            .wide { dt { "Run it again" } dd { code { (again) } } }
            .wide { dt { "Files" } dd { @for (file, name) in files { a href=(file) { (name) } " " } } }
        }
    }
}

fn system(setting: &Setting, version: Option<&str>) -> String {
    let mut text = setting.target_name().to_owned();
    if let Some(version) = version {
        let _ = write!(text, " {}", number(version));
    }
    let _ = write!(text, ", {}", counted(setting.nodes, "node"));
    for (name, value) in &setting.options {
        let _ = write!(text, ", {name}={value}");
    }
    if let Some(bug) = &setting.bug {
        let _ = write!(text, ", with the bug {bug}");
    }
    text
}

/// Formats an RFC 3339 time as `2026-01-01 12:00:00 UTC`.
pub(crate) fn when(started: &str) -> String {
    let seconds = started.split('.').next().unwrap_or(started);
    format!("{} UTC", seconds.trim_end_matches('Z').replace('T', " "))
}

fn workload(setting: &Setting) -> String {
    format!(
        "{}, {}, {} operations/s for {} s",
        setting.workload,
        counted(setting.concurrency, "client"),
        setting.rate_per_s,
        setting.time_limit_ms as f64 / 1e3
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_short() {
        assert_eq!(when("2026-01-01T12:00:00.123Z"), "2026-01-01 12:00:00 UTC");
    }
}
