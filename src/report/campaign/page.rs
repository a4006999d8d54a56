//! A campaign's page. Its links are relative to the campaign's directory in the store.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use maud::{Markup, html};

use super::finding::{OPEN, again, as_a_test, as_known, cause, label, remarks, seen};
use super::headline::{headline, summary, system};
use super::tolerance::{self, Line};
use crate::report::html::setup::when;
use crate::report::html::words::with_code;
use crate::report::html::{STYLE, class};
use crate::report::markup::{document, encoded, row, scripts, table};
use crate::report::{assertions, requests};
use crate::series::campaign::{Answer, Campaign, Combination, CrashPoint, Group, Strategy};
use crate::series::judge::Standing;
use crate::series::record::Record;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

const OWN_STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

pub fn page(campaign: &Campaign) -> String {
    let title = headline(campaign);
    let exit = campaign.exit();
    let findings = campaign.findings.groups();
    let mut others = super::earlier(campaign);
    others.extend(
        campaign
            .tallies
            .iter()
            .map(|it| format!("known: {}", it.text())),
    );
    let exercised = super::exercised::lines(campaign)
        .into_iter()
        .map(|(name, text)| row(name, [text]));
    let points = &campaign.crash_points.all;
    let points_head = [
        "Event",
        "Nodes",
        "During",
        "Fault",
        "Crashes",
        "In failed runs",
    ];
    let runs = rows(campaign)
        .into_iter()
        .map(|it| run(campaign, it.combination, it.run));
    let so_far = if campaign.stopped.is_none() { " so far" } else { "" };
    let body = html! {
        main {
            h1 { span.verdict.(class(exit)) { (exit.word()) (so_far) } " " (title) }
            p { (summary(campaign)) }
            (setup(campaign))
            @if !(findings.is_empty() && others.is_empty()) { h2 { "Findings" } }
            @for group in &findings { (finding(campaign, group)) }
            @if !others.is_empty() { ul { @for line in &others { li { (line) } } } }
            (tolerance_section(campaign))
            h2 { "Progress" }
            (super::plot::plots(campaign))
            @if campaign.findings.has_promised() {
                p.soft { "A dashed line marks when the finding with its number first showed." }
            }
            h2 { "Exercised" }
            (table(Some("exercised"), &["What", "How much"], exercised))
            @if !points.is_empty() {
                details {
                    summary { "All crash points" }
                    (table(Some("crash-points"), &points_head, points.iter().map(point)))
                }
            }
            (assertions::section(&super::asserted(campaign)))
            h2 { "Runs" }
            .tools hidden {
                select #result aria-label="Result" { option value="" { "all results" } }
                input #words type="search" aria-label="Words" placeholder="Fault, workload, error";
                span #shown .soft aria-live="polite" {}
            }
            (table(Some("campaign"), &["Settings", "Workload", "Faults", "Result"], runs))
        }
        (scripts("null", &[SCRIPT]))
    };
    document(&title, &[STYLE, OWN_STYLE], body)
}

/// What was tested, when, and how to do it again.
fn setup(campaign: &Campaign) -> Markup {
    let starts = campaign
        .runs()
        .map(|it| &it.started)
        .filter(|it| !it.is_empty());
    // A campaign can be resumed or merged by another version.
    let mut versions = BTreeSet::from_iter(campaign.runs().map(|it| &*it.faultbench));
    versions.insert(env!("CARGO_PKG_VERSION"));
    let searched = campaign
        .progress
        .last()
        .map(|it| Duration::from_secs(it.after_s as u64));
    let rows = [
        ("System", Some(system(campaign))),
        ("Settings", Some(settings(campaign, None))),
        ("Started", starts.min().map(|it| when(it))),
        (
            "Searched for",
            searched.map(|it| humantime::format_duration(it).to_string()),
        ),
        (
            "Harness",
            Some(format!(
                "faultbench {}",
                Vec::from_iter(versions).join(", ")
            )),
        ),
    ];
    html! {
        dl.setup {
            @for (name, value) in rows {
                @if let Some(value) = value { div { dt { (name) } dd { (value) } } }
            }
            .wide { dt { "Command" } dd { code { (campaign.command) } } }
        }
    }
}

/// Those of the user, and those that the campaign has `chosen` for a run.
fn settings(campaign: &Campaign, chosen: Option<&str>) -> String {
    let all = Vec::from_iter(campaign.settings.iter().map(String::as_str).chain(chosen));
    if all.is_empty() { "defaults".to_owned() } else { all.join(" ") }
}

fn finding(campaign: &Campaign, group: &Group<'_>) -> Markup {
    let (number, finding) = (group.number, group.main);
    let best = &finding.runs[0];
    let others = group.all().flat_map(|it| &it.runs).skip(1);
    let variants = Vec::from_iter(others.filter_map(|it| it.requests.as_ref()));
    let story = html! {
        (said(&best.text))
        (requests::section(best.requests.as_ref()))
        @if !variants.is_empty() {
            details {
                summary { "Other requests that show it" }
                @for variant in variants { (requests::section(Some(variant))) }
            }
        }
        dl {
            dt { "Cause" } dd { (cause(finding)) }
            @for other in &group.others {
                dt { "Also" }
                dd {
                    (other.title) (remarks(campaign, other))
                    (links_of(other.runs[0].dir.as_deref(), other.runs[0].position))
                }
            }
            dt { "Seen" } dd { (seen(group)) }
            dt { "Run it again" }
            dd { code { (again(finding)) } (links_of(best.dir.as_deref(), best.position)) }
        }
    };
    html! {
        section.finding.counts[finding.counts()] id={ "finding-" (number) } {
            h3 {
                (number) ". " (with_code(&finding.title)) " "
                @if let Some(label) = label(campaign, finding) { span.label { (label) } }
            }
            @if finding.counts() || finding.is_open {
                (story)
            } @else {
                details { summary { "What happened" } (story) }
            }
            @if finding.known.is_none() {
                details {
                    summary { "Keep it as a test, or list it as known" }
                    @if let Some(command) = as_a_test(finding) { p { code { (command) } } }
                    pre { (as_known(campaign, group)) }
                }
            }
        }
    }
}

/// A problem's sentences, and the indented lines that it quotes from a log.
fn said(text: &str) -> Markup {
    let lines = Vec::from_iter(text.lines());
    let is_quoted = |line: &str| line.starts_with(' ');
    html! {
        @for part in lines.chunk_by(|a, b| is_quoted(a) && is_quoted(b)) {
            @if is_quoted(part[0]) {
                pre tabindex="0" { @for line in part { (line.trim_start_matches("    | ")) "\n" } }
            } @else {
                p { (with_code(part[0])) }
            }
        }
    }
}

fn tolerance_section(campaign: &Campaign) -> Markup {
    let lines = tolerance::with_results(campaign);
    let left_out = tolerance::left_out(campaign);
    html! {
        h2 { "What the store tolerates" }
        @if !lines.is_empty() {
            @let rows = lines.into_iter().map(tolerated);
            (table(Some("tolerance"), &["Faults", "Promise", "Result"], rows))
        }
        @for line in tolerance::caveats(campaign) { p { (line) } }
        @for note in super::notes(campaign) { p { (note) } }
        @for line in super::left_unchecked(campaign) { p { (line) } }
        @if !left_out.is_empty() {
            details {
                summary { "The other faults" }
                @for line in left_out { p { (line) } }
            }
        }
    }
}

fn tolerated(line: Line<'_>) -> Markup {
    let tone = if line.row.is_promised { "bad" } else { "doubt" };
    html! {
        tr.untested[line.row.answer == Answer::NotTested] {
            th scope="row" { (line.title) }
            td { (line.promise) }
            td {
                @match line.finding.filter(|_| line.row.answer == Answer::Fails) {
                    Some(number) => a href={ "#finding-" (number) } { b.(tone) { (line.answer) } },
                    None => (line.answer),
                }
            }
        }
    }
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

fn run(campaign: &Campaign, combination: &Combination, run: &Record) -> Markup {
    let excuse = match campaign.standing_of(run) {
        _ if combination.strategy == Strategy::Control => Some("control"),
        Some(Standing::Open) => Some(OPEN),
        Some(Standing::Known(_)) => Some("known"),
        Some(Standing::Unpromised) => Some("not promised"),
        _ => None,
    };
    let problem = if run.exit() == Exit::Safety { run.sentence.clone() } else { run.problem() };
    html! {
        tr data-result=(excuse.unwrap_or(run.exit().word())) {
            td { (settings(campaign, combination.setting.as_deref())) }
            td { (combination.workload) }
            td { (crate::series::campaign::shown_name(&combination.fault)) }
            td {
                details {
                    summary {
                        b.(class(run.exit())) { (run.exit().word()) } " "
                        @if let Some(excuse) = excuse { span.label { (excuse) } " " }
                        @if let Some(main) = run.symptoms().first() { (main.name()) }
                        (links(run.dir.as_deref()))
                    }
                    (said(&problem))
                    @if let Some(service) = &run.service { p { (service.text()) } }
                    @for warning in &run.warnings { p { "Warning: " (warning) } }
                    p { code { (run.command()) } }
                }
            }
        }
    }
}

/// Links to a run's page and its smallest plan, as far as they exist.
fn links(dir: Option<&str>) -> Markup {
    links_of(dir, None)
}

/// The same for the symptom at this position.
fn links_of(dir: Option<&str>, symptom: Option<usize>) -> Markup {
    let smallest = RunDir::open(Path::new("")).smallest_of(symptom.unwrap_or(0));
    let smallest = smallest.to_string_lossy();
    let url = |file: &str| {
        let dir = Path::new(dir?);
        let in_store = dir.strip_prefix(dir.parent()?.parent()?).ok()?;
        let url = encoded(&format!("../../{}/{file}", in_store.display()));
        dir.join(file).exists().then_some(url)
    };
    html! {
        @for (file, name) in [("report.html", "report"), (&smallest, "smallest plan")] {
            @if let Some(url) = url(file) { " · " a href=(url) { (name) } }
        }
    }
}

struct Row<'a> {
    combination: &'a Combination,
    run: &'a Record,
}

/// The worst runs come first, and controls last.
fn rows(campaign: &Campaign) -> Vec<Row<'_>> {
    let all = campaign.combinations.iter();
    let mut rows = Vec::from_iter(all.flat_map(|combination| {
        combination
            .runs
            .iter()
            .map(move |run| Row { combination, run })
    }));
    sort_few(&mut rows, |it| {
        (
            it.combination.strategy == Strategy::Control,
            it.run.exit().rank(),
        )
    });
    rows
}
