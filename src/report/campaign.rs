//! The result of a campaign, for the terminal and as a page.

use std::fmt::Write;
use std::path::Path;

use maud::{Markup, html};

use super::html::{STYLE, class};
use super::layout::{Text, field, fitted};
use super::markup::{document, encoded, table};
use super::text::word;
use crate::series::campaign::{Campaign, Combination};
use crate::series::gate::summary::RunOutcome;
use crate::series::record::Record;
use crate::targets::version::number;
use crate::verdict::Exit;
use crate::verdict::run_dir::SMALLEST;

const OWN_STYLE: &str = "
#campaign :is(th, td) { text-align: left; vertical-align: top; }
#campaign td:last-child { white-space: normal; min-width: 20rem; }";

pub fn ended(run: &Record) -> String {
    format!(
        "{}, seed {}: {}: {}",
        run.case,
        run.seed,
        word(run.exit()),
        run.sentence
    )
}

pub fn text(campaign: &Campaign, page: &Path) -> String {
    let mut out = Text::from(format!(
        "{}: {}\n\n",
        word(campaign.exit()),
        headline(campaign)
    ));
    for (combination, worst) in rows(campaign) {
        let _ = writeln!(out, "  {}  {}", worst.case, tally(combination.runs.iter()));
        if worst.exit() != Exit::Valid {
            field(&mut out, "result", &result(worst));
            out.copyable("again", [worst.command()]);
        }
        for warning in &worst.warnings {
            field(&mut out, "warning", warning);
        }
        out.copyable(
            "smallest",
            RunOutcome::of(&combination.case, worst).replay(),
        );
    }
    let _ = writeln!(out, "\n{}\n", notes(campaign).join("\n"));
    out.copyable("page", [page.to_string_lossy()]);
    fitted(&out)
}

/// Renders the page. Its links are relative to the campaign's directory in the store.
pub fn page(campaign: &Campaign) -> String {
    let title = headline(campaign);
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
    let body = html! {
        main {
            h1 { (title) }
            @for note in notes(campaign) { p { (note) } }
            (table(Some("campaign"), &head, rows(campaign).into_iter().map(row)))
        }
    };
    document(&title, &[STYLE, OWN_STYLE], body)
}

fn row((combination, worst): (&Combination, &Record)) -> Markup {
    let runs = || combination.runs.iter();
    let failovers: u64 = runs()
        .filter_map(|run| run.service.as_ref())
        .map(|service| service.failovers)
        .sum();
    let services = || runs().filter_map(|run| run.service.as_ref());
    let served = services().map(|it| it.served_percent).reduce(f64::min);
    let outage = services().map(|it| it.longest_outage_ms).reduce(f64::max);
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
                b.(class(worst.exit())) { (worst.exit().word()) } ": " (result(worst))
                @for warning in &worst.warnings { br; "Warning: " (warning) }
                @for (file, name) in [("report.html", "report"), (SMALLEST, "smallest plan")] {
                    @if let Some(url) = url(worst, file) { " · " a href=(url) { (name) } }
                }
                details { summary { "Command" } code { (worst.command()) } }
            }
        }
    }
}

/// The relative URL of a run's file, if the file exists.
fn url(run: &Record, file: &str) -> Option<String> {
    let dir = Path::new(run.dir.as_ref()?);
    let in_store = dir.strip_prefix(dir.parent()?.parent()?).ok()?;
    let url = encoded(&format!("../../{}/{file}", in_store.display()));
    dir.join(file).exists().then_some(url)
}

/// The combinations that ran, each with its worst run. The worst combinations come first.
fn rows(campaign: &Campaign) -> Vec<(&Combination, &Record)> {
    let mut rows = Vec::new();
    for combination in &campaign.combinations {
        let worst = combination.runs.iter().min_by_key(|run| run.exit().rank());
        rows.extend(worst.map(|worst| (combination, worst)));
    }
    rows.sort_by_key(|(_, worst)| worst.exit().rank());
    rows
}

fn result(run: &Record) -> String {
    if run.exit() == Exit::Safety { run.sentence.clone() } else { run.problem() }
}

fn tally<'a>(runs: impl Iterator<Item = &'a Record>) -> String {
    Exit::tally(&runs.map(Record::exit).collect::<Vec<_>>())
}

fn headline(campaign: &Campaign) -> String {
    let version = campaign.runs().find_map(|run| run.version.as_deref());
    let version = version
        .map(|version| format!(" {}", number(version)))
        .unwrap_or_default();
    format!("{}{version}, {}", campaign.target, tally(campaign.runs()))
}

/// Says what the campaign did not test.
fn notes(campaign: &Campaign) -> Vec<String> {
    let all = campaign.combinations.len();
    let untested = || {
        campaign
            .combinations
            .iter()
            .filter(|one| one.runs.is_empty())
    };
    let skipped = untested().filter(|one| campaign.is_settled(one)).count();
    let left = untested().count() - skipped;
    let mut coverage = format!("Tested {} of {all} combinations.", all - skipped - left);
    if skipped > 0 {
        let _ = write!(coverage, " Skipped {skipped} after an earlier failure.");
    }
    if left > 0 {
        let _ = write!(coverage, " Use --resume to test the remaining {left}.");
    }
    [coverage]
        .into_iter()
        .chain(campaign.notes.iter().cloned())
        .collect()
}
