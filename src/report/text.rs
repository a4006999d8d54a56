//! Terminal summaries: the verdict, the evidence, and the path of the report page.

use std::fmt::Write;
use std::path::Path;

use faultbench_checkers::check::Assume;
use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::statistics::Statistics;

use super::layout::{Text, counted, field, fields};
pub(crate) use super::next_steps::again;
use super::style::{BAD, DIM, DOUBT, GOOD};
use super::{assertions, explanation, logs, next_steps, requests, service};
pub use crate::compat::text::*;
use crate::faults::crash_states::FAMILY;
use crate::topology::node::NodeId;
use crate::verdict::analysis::Analysis;
use crate::verdict::explanation::Explanation;
use crate::verdict::glossary;
use crate::verdict::logs::line::UnusualLine;
use crate::verdict::results::Results;
use crate::verdict::run_dir::RunDir;
use crate::verdict::sentence;
use crate::verdict::unanswered::Unanswered;
use crate::verdict::{Exit, Verdict};

/// The number of findings to show in verbose mode. The rest appear only in the JSON output.
pub const FINDINGS_SHOWN: usize = 5;
/// Limits on the number and length of printed witness orders.
const WITNESSES_SHOWN: usize = 10;
const WITNESS_OPS_SHOWN: usize = 100;

/// The default summary of a run: verdict, first finding, availability and report page.
pub fn summary(results: &Results) -> Text {
    summarize(results, false)
}

/// The verbose summary of a run.
pub fn summary_in_full(results: &Results) -> Text {
    summarize(results, true)
}

fn summarize(results: &Results, in_full: bool) -> Text {
    let mut out = Text::default();
    headline(
        &mut out,
        results.verdict.exit(),
        sentence::headline(results),
    );
    logs::write_unusual(&mut out, &not_quoted(results));
    if let Some(report) = &results.report {
        findings(&mut out, report, &results.explanations, in_full);
        // Only verbose output shows the assumptions, since they just repeat the target file.
        claims(&mut out, report, in_full);
        let passed = report
            .figures
            .get("checks_passed")
            .and_then(|names| names.as_array());
        fields(
            &mut out,
            "checks",
            passed
                .into_iter()
                .flatten()
                .map(|name| format!("{name} passed")),
        );
        asserted(&mut out, report, in_full);
        figures(&mut out, report, in_full);
    }
    if !results.explanations.is_empty() && !out.ends_with("\n\n") {
        out.push('\n');
    }
    if let Some(it) = Unanswered::of(results) {
        let _ = writeln!(out, "{}\n", requests::UNANSWERED);
        requests::write(&mut out, &it.requests);
    }
    match &results.statistics {
        Some(statistics) if results.setting.evidence().measures_service => {
            measures(&mut out, statistics, in_full);
        }
        Some(statistics) => fields(&mut out, "commands", service::commands(statistics)),
        None => {}
    }
    for (name, line) in service::faults(results, in_full) {
        field(&mut out, &name, &line);
    }
    crash_states(&mut out, results);
    for (name, line) in results.messages.iter().flat_map(super::messages::lines) {
        field(&mut out, name, &line);
    }
    if !results.setting.network.are_none() {
        field(&mut out, "network", &results.setting.network.to_string());
    }
    fields(
        &mut out,
        "ran in",
        results.virtual_time.as_ref().map(ToString::to_string),
    );
    recovery(&mut out, results);
    problems(&mut out, &results.verdict, Some(results.verdict.exit()));
    for warning in &results.warnings {
        field(&mut out, "warning", warning);
    }
    out.push('\n');
    next_steps::write(&mut out, results);
    out
}

fn crash_states(out: &mut Text, results: &Results) {
    let Some(states) = &results.crash_states else {
        return;
    };
    field(out, "crash states", &states.to_string());
    fields(out, "kinds", states.kinds_in_words());
    fields(out, "controls", states.controls_in_words());
    if states.failed > 0 {
        let crash = results.faults.iter().find(|it| it.family == FAMILY.name);
        // Unless one node has lost data, the damage may be on any.
        let cut = crash.filter(|it| !it.discarded.is_empty());
        let topology = results.setting.topology();
        let nodes: Vec<NodeId> =
            cut.map_or_else(|| topology.nodes().collect(), |it| it.nodes.clone());
        let dir = RunDir::open(Path::new(&results.dir)).nodes();
        let data = |node| {
            dir.join(topology.name(node))
                .join("data")
                .display()
                .to_string()
        };
        out.copyable("its files", nodes.into_iter().map(data));
    }
}

/// The unusual lines of a liveness failure, except those that its problems quote.
fn not_quoted(results: &Results) -> Vec<UnusualLine> {
    let problems = results.verdict.liveness.problems.iter();
    let quoted = Vec::from_iter(problems.flat_map(|it| it.split_whitespace())).join(" ");
    let lines = results.unusual_lines.iter();
    Vec::from_iter(
        lines
            .filter(|line| !quoted.contains(line.text.trim_end_matches('…')))
            .cloned(),
    )
}

/// Formats a run as a single line, for use in a series of runs.
pub fn line(results: &Results) -> String {
    let exit = results.verdict.exit();
    let in_virtual_time = results.virtual_time.as_ref().map(|run| format!(" ({run})"));
    format!(
        "{} seed {}{}: {}  {DIM}{}{DIM:#}\n",
        word(exit),
        results.setting.seed,
        in_virtual_time.unwrap_or_default(),
        results.sentence,
        results.dir
    )
}

/// The summary of a checked history. `in_full` makes it verbose.
pub fn checked(
    source: &str,
    analysis: &Analysis,
    explanations: &[Explanation],
    verdict: &Verdict,
    in_full: bool,
) -> Text {
    let mut out = Text::default();
    let report = &analysis.report;
    let says = sentence::of_history(report);
    headline(&mut out, verdict.exit(), &format!("{source}: {says}"));
    findings(&mut out, report, explanations, in_full);
    for note in &analysis.notes {
        field(&mut out, "read as", note);
    }
    let layout = analysis.reading.layout.iter();
    out.copyable("layout", layout.map(|map| map.option()));
    claims(&mut out, report, true);
    asserted(&mut out, report, in_full);
    figures(&mut out, report, in_full);
    witness(&mut out, report);
    measures(&mut out, &analysis.statistics, in_full);
    problems(&mut out, verdict, None);
    for warning in &analysis.warnings {
        field(&mut out, "warning", warning);
    }
    out
}

pub(super) fn word(exit: Exit) -> String {
    let style = match exit {
        Exit::Valid => GOOD,
        Exit::Safety => BAD,
        _ => DOUBT,
    };
    format!("{style}{}{style:#}", exit.word())
}

fn headline(out: &mut String, exit: Exit, sentence: &str) {
    let _ = writeln!(out, "{}: {sentence}\n", word(exit));
}

/// Prints the first finding with its operations, and then the number of remaining findings. If
/// `in_full` is set, prints several findings and includes their proofs.
fn findings(out: &mut Text, report: &Report, known: &[Explanation], in_full: bool) {
    let mut all = Explanation::of_each(&report.findings, known);
    for (finding, explained) in all.by_ref().take(if in_full { FINDINGS_SHOWN } else { 1 }) {
        explanation::write_with_requests(out, &explained);
        logs::write_unusual(out, &explained.unusual_lines);
        fields(out, "usual cause", explained.cause);
        let name = finding.anomaly;
        let hint =
            glossary::anomaly(name).map(|_| format!("; `faultbench explain {name}` defines it"));
        field(
            out,
            "anomaly",
            &format!("{name}{}", hint.unwrap_or_default()),
        );
        if in_full {
            fields(out, "proof", finding.proof());
            let indices: Vec<String> = finding.ops.iter().map(u64::to_string).collect();
            field(out, "indices", &indices.join(" "));
            out.push('\n');
        }
    }
    let mut others: Vec<&str> = all.map(|(finding, _)| finding.anomaly).collect();
    let count = counted(others.len(), "more finding");
    others.sort_unstable();
    others.dedup();
    if !others.is_empty() {
        let flag = if in_full { "--json" } else { "-v" };
        field(
            out,
            "also found",
            &format!("{count} ({}); see {flag}", others.join(", ")),
        );
    }
}

/// Prints the assumptions and, if several models were checked, each model's verdict.
fn claims(out: &mut String, report: &Report, show_assumptions: bool) {
    if show_assumptions {
        let assumed = report
            .assumed
            .iter()
            .map(|name| format!("{} ({name})", Assume::meaning(name)));
        fields(out, "assuming", assumed);
    }
    if report.claims.len() < 2 {
        return;
    }
    for (label, validity) in [
        ("violated", Validity::Invalid),
        ("satisfied", Validity::Valid),
        ("undecided", Validity::Unknown),
    ] {
        let claims = report
            .claims
            .iter()
            .filter(|claim| claim.validity == validity);
        let models: Vec<&str> = claims.map(|claim| claim.model).collect();
        fields(out, label, (!models.is_empty()).then(|| models.join(", ")));
    }
}

/// Prints the witness orders, truncating long ones.
fn witness(out: &mut String, report: &Report) {
    for witness in report.witness.iter().take(WITNESSES_SHOWN) {
        let shown = witness.ops.iter().take(WITNESS_OPS_SHOWN);
        let mut text: Vec<String> = shown.map(u64::to_string).collect();
        let hidden = witness.ops.len().saturating_sub(WITNESS_OPS_SHOWN);
        if hidden > 0 {
            text.push(format!("… and {hidden} more in the JSON output"));
        }
        let name = match &witness.key {
            serde_json::Value::Null => "order".to_owned(),
            key => format!("order {key}"),
        };
        field(out, &name, &text.join(" "));
    }
    let hidden = report.witness.len().saturating_sub(WITNESSES_SHOWN);
    if hidden > 0 {
        field(
            out,
            "",
            &format!("… and {hidden} more keys in the JSON output"),
        );
    }
}

fn asserted(out: &mut String, report: &Report, in_full: bool) {
    let most = (!in_full).then_some(assertions::NAMED_MAX);
    fields(
        out,
        "assertions",
        assertions::lines(&report.assertions(), most),
    );
}

/// Prints the checker's counters in verbose mode.
fn figures(out: &mut String, report: &Report, in_full: bool) {
    if !in_full {
        return;
    }
    let figures: Vec<String> = report
        .figures
        .iter()
        .filter(|(_, value)| value.is_number() || value.is_string())
        .map(|(name, value)| format!("{name} {}", value.to_string().trim_matches('"')))
        .collect();
    if !figures.is_empty() {
        field(out, report.checker, &figures.join(", "));
    }
}

fn measures(out: &mut String, statistics: &Statistics, in_full: bool) {
    let lines = if in_full { statistics.lines() } else { service::lines(statistics) };
    for (n, line) in lines.iter().enumerate() {
        field(out, if n == 0 { "clients" } else { "" }, line);
    }
}

fn recovery(out: &mut String, results: &Results) {
    let times = &results.times_ms;
    if let Some(ms) = times.recovery.filter(|_| !results.faults.is_empty()) {
        let text = format!("all nodes were serving {ms} ms after the last fault healed");
        field(out, "recovery", &text);
    }
}

/// Prints liveness, harness and coverage problems. If the headline already states a problem, only
/// that problem's log excerpt is printed.
pub(super) fn problems(out: &mut String, verdict: &Verdict, headline: Option<Exit>) {
    let parts = [
        ("liveness", &verdict.liveness, Exit::Liveness),
        ("harness", &verdict.harness, Exit::Harness),
        ("coverage", &verdict.coverage, Exit::Coverage),
    ];
    for (name, part, exit) in parts {
        for (n, problem) in part.problems.iter().enumerate() {
            match problem.split_once('\n') {
                _ if n > 0 || headline != Some(exit) => field(out, name, problem),
                Some((_, logs)) => field(out, name, &format!("see above; the log says\n{logs}")),
                None => {}
            }
        }
    }
}
