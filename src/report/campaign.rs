//! The result of a campaign, for the terminal and as a page.

use std::fmt::Write;
use std::path::Path;

use super::html::{STYLE, class};
use super::index::encoded;
use super::layout::{field, fitted};
use super::markup::{escape, fill};
use super::text::word;
use crate::series::campaign::{Campaign, Combination};
use crate::series::gate::record::Record;
use crate::series::gate::summary::RunOutcome;
use crate::targets::version::number;
use crate::verdict::Exit;
use crate::verdict::run_dir::SMALLEST;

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
    let mut out = format!("{}: {}\n\n", word(campaign.exit()), headline(campaign));
    for (combination, worst) in rows(campaign) {
        let _ = writeln!(out, "  {}  {}", worst.case, tally(combination.runs.iter()));
        if worst.exit() != Exit::Valid {
            field(&mut out, "result", &result(worst));
            field(&mut out, "again", &worst.command());
        }
        for warning in &worst.warnings {
            field(&mut out, "warning", warning);
        }
        if let Some(replay) = RunOutcome::of(&combination.case, worst).replay() {
            field(&mut out, "smallest", &replay);
        }
    }
    let _ = writeln!(out, "\n{}\n", notes(campaign).join("\n"));
    field(&mut out, "page", &page.display().to_string());
    fitted(&out)
}

/// Renders the page. Its links are relative to the campaign's directory in the store.
pub fn page(campaign: &Campaign) -> String {
    fill(include_str!("campaign.html"), |name| match name {
        "title" => escape(&headline(campaign)),
        "style" => STYLE.to_owned(),
        "rows" => rows(campaign).into_iter().map(row).collect(),
        "notes" => notes(campaign)
            .iter()
            .map(|note| format!("<p>{}</p>\n", escape(note)))
            .collect(),
        other => unreachable!("the template asks for {other}"),
    })
}

fn row((combination, worst): (&Combination, &Record)) -> String {
    let runs = || combination.runs.iter();
    let failovers: u64 = runs()
        .filter_map(|run| run.service.as_ref())
        .map(|service| service.failovers)
        .sum();
    let (class, word) = (class(worst.exit()), worst.exit().word());
    let mut outcome = format!(
        "<b class=\"{class}\">{word}</b>: {}",
        escape(&result(worst))
    );
    for warning in &worst.warnings {
        let _ = write!(outcome, "<br>Warning: {}", escape(warning));
    }
    for (file, name) in [("report.html", "report"), (SMALLEST, "smallest plan")] {
        if let Some(url) = url(worst, file) {
            let _ = write!(outcome, " · <a href=\"{url}\">{name}</a>");
        }
    }
    let _ = write!(
        outcome,
        "<details><summary>Command</summary><code>{}</code></details>",
        escape(&worst.command())
    );
    let cells = [
        escape(combination.setting.as_deref().unwrap_or("defaults")),
        escape(&combination.workload),
        escape(&combination.fault),
        runs().len().to_string(),
        runs().filter(|run| run.is_finding()).count().to_string(),
        failovers.to_string(),
        outcome,
    ];
    format!("<tr><td>{}</td></tr>\n", cells.join("</td><td>"))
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
