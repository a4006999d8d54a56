//! A campaign's page. Its links are relative to the campaign's directory in the store.

use std::path::Path;

use maud::{Markup, html};

use crate::report::html::{STYLE, class};
use crate::report::markup::{document, encoded, row, table};
use crate::series::campaign::{Campaign, Combination, CrashPoint, Strategy};
use crate::series::record::Record;
use crate::verdict::Exit;
use crate::verdict::run_dir::SMALLEST;

const OWN_STYLE: &str = "
main :is(th, td) { text-align: left; vertical-align: top; }
main td:last-child { white-space: normal; }
#campaign td:last-child { min-width: 20rem; }
.said { white-space: pre-wrap; overflow-wrap: anywhere; }";

/// The texts that the page shares with the terminal.
pub struct Texts {
    pub title: String,
    /// For each distinct finding, the runs in which it was seen.
    pub seen: Vec<String>,
    pub exercised: Vec<(&'static str, String)>,
    pub assertions: Markup,
    pub notes: Vec<String>,
}

pub fn render(campaign: &Campaign, texts: &Texts) -> String {
    let head = [
        "Settings",
        "Workload",
        "Fault",
        "Runs",
        "Findings",
        "Failovers",
        "Least served",
        "Longest outage",
        "Worst result",
    ];
    let findings = campaign.findings.distinct().into_iter().zip(&texts.seen);
    let exercised = texts.exercised.iter().map(|(name, text)| row(name, [text]));
    let lines = super::tolerance::lines(campaign).into_iter();
    let tolerated = lines.map(|it| row(it.title, [it.promise, &it.answer]));
    let points = &campaign.crash_points.all;
    let points_head = [
        "Event",
        "Nodes",
        "During",
        "Fault",
        "Crashes",
        "In failed runs",
    ];
    let body = html! {
        main {
            h1 { (texts.title) }
            (table(Some("tolerance"), &["Faults", "Promise", "Answer"], tolerated))
            @for (number, (finding, seen)) in (1..).zip(findings) {
                @let best = &finding.runs[0];
                h2 { "Finding " (number) ": " (super::title(finding)) }
                p.said { (best.text) }
                p { "Seen " (seen) (links(best.dir.as_deref())) }
                details { summary { "Command" } code { (best.command) } }
            }
            h2 { "Exercised" }
            (table(Some("exercised"), &["What", "How much"], exercised))
            @for note in &texts.notes { p { (note) } }
            @if !points.is_empty() {
                details {
                    summary { "All crash points" }
                    (table(Some("crash-points"), &points_head, points.iter().map(point)))
                }
            }
            (texts.assertions)
            h2 { "Runs" }
            (table(Some("campaign"), &head, rows(campaign).into_iter().map(combination)))
        }
    };
    document(&texts.title, &[STYLE, OWN_STYLE], body)
}

fn point(point: &CrashPoint) -> Markup {
    let cells = [
        if point.alone { "one" } else { "several" },
        &point.during,
        &point.fault.to_string(),
        &point.crashes.to_string(),
        &point.failures.to_string(),
    ];
    row(point.event.to_string(), cells)
}

fn combination((combination, worst): (&Combination, &Record)) -> Markup {
    let runs = || combination.runs.iter();
    let services = || runs().filter_map(|run| run.service.as_ref());
    let failovers: u64 = services().map(|service| service.failovers).sum();
    let served = services().map(|it| it.served_percent).reduce(f64::min);
    let outage = services().map(|it| it.longest_outage_ms).reduce(f64::max);
    let result = if worst.exit() == Exit::Safety {
        worst.sentence.clone()
    } else {
        worst.problem()
    };
    html! {
        tr {
            td { (combination.setting.as_deref().unwrap_or("defaults")) }
            td { (combination.workload) }
            td { (combination.fault) }
            td { (runs().len()) }
            td { (runs().filter(|run| run.is_finding()).count()) }
            td { (failovers) }
            td { @if let Some(percent) = served { (format!("{percent:.1} %")) } }
            td { @if let Some(ms) = outage { (format!("{ms:.0} ms")) } }
            td {
                @if combination.strategy == Strategy::Control { "Control. " }
                @else if !combination.is_promised { "Not promised. " }
                b.(class(worst.exit())) { (worst.exit().word()) } ": " (result)
                @for warning in &worst.warnings { br; "Warning: " (warning) }
                (links(worst.dir.as_deref()))
                details { summary { "Command" } code { (worst.command()) } }
            }
        }
    }
}

/// Links to a run's page and its smallest plan, as far as they exist.
fn links(dir: Option<&str>) -> Markup {
    let url = |file: &str| {
        let dir = Path::new(dir?);
        let in_store = dir.strip_prefix(dir.parent()?.parent()?).ok()?;
        let url = encoded(&format!("../../{}/{file}", in_store.display()));
        dir.join(file).exists().then_some(url)
    };
    html! {
        @for (file, name) in [("report.html", "report"), (SMALLEST, "smallest plan")] {
            @if let Some(url) = url(file) { " · " a href=(url) { (name) } }
        }
    }
}

/// The combinations that ran, each with its worst run. The worst come first, and controls last.
fn rows(campaign: &Campaign) -> Vec<(&Combination, &Record)> {
    let mut rows = Vec::new();
    for combination in &campaign.combinations {
        let worst = combination.runs.iter().min_by_key(|run| run.exit().rank());
        rows.extend(worst.map(|worst| (combination, worst)));
    }
    rows.sort_by_key(|(it, worst)| (it.strategy == Strategy::Control, worst.exit().rank()));
    rows
}
