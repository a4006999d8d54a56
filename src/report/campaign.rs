//! The result of a campaign, for the terminal and as a page: the verdict, the findings, what the
//! store tolerates, and what was not tested.

pub mod ci;
mod exercised;
pub(crate) mod finding;
mod headline;
mod page;
mod plot;
mod service;
pub mod status;
mod tolerance;
mod untested;

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::Path;

use faultbench_checkers::check::assertions::Listed;

use super::assertions;
use super::layout::{Text, counted, field, fields, fitted};
use super::text::word;
use crate::series::campaign::{Campaign, Combination, Status, Strategy, shown_name};
use crate::series::record::Record;
use crate::text::clip::escaped;
use crate::text::shell::typed_path;
use crate::verdict::Exit;
use headline::{headline, summary};
pub use page::page;

/// The most circumstances of a finding, and the most runs without a verdict, that are named.
const NAMED_MAX: usize = 4;

/// The most operations or fields of a grammar that a note names.
const LISTED_MAX: usize = 8;

/// The first names, and then the number of the others.
fn first_few<'a>(names: impl IntoIterator<Item = &'a String>, most: usize) -> Vec<String> {
    let mut names = Vec::from_iter(names.into_iter().cloned());
    let more = names.split_off(most.min(names.len())).len();
    names.extend((more > 0).then(|| format!("{more} more")));
    names
}

pub fn ended(campaign: &Campaign, run: &Record) -> String {
    let is_control = controls(campaign).any(|it| it.case.name == run.case);
    let mut all = campaign.combinations.iter();
    let own = all.rfind(|it| it.case.name == run.case && !it.reason.is_empty());
    let reason = own.map(|it| format!("\n  picked: {}", escaped(&it.reason)));
    format!(
        "{}{}, seed {}: {}: {}{}",
        if is_control { "control: " } else { "" },
        shown_name(&run.case),
        run.seed,
        word(run.exit()),
        run.sentence,
        reason.unwrap_or_default()
    )
}

pub fn text(campaign: &Campaign, page: &Path) -> String {
    let exit = campaign.exit();
    let mut out = Text::from(format!(
        "{}: {}\n{}\n",
        word(exit),
        headline(campaign),
        summary(campaign)
    ));
    for group in campaign.findings.groups() {
        finding::text(&mut out, campaign, &group);
    }
    if !(campaign.tallies.is_empty() && earlier(campaign).is_empty()) {
        out.push_str("\nOther findings\n");
        fields(&mut out, "earlier", earlier(campaign));
        fields(
            &mut out,
            "known",
            campaign.tallies.iter().map(|it| it.text()),
        );
    }
    if lacks_verdicts(campaign) {
        undecided(&mut out, campaign);
    }
    out.push_str(&tolerance::text(campaign));
    let assertions = assertions::lines(&asserted(campaign), None);
    out.extend((!assertions.is_empty()).then_some('\n'));
    fields(&mut out, "assertions", assertions);
    let _ = writeln!(out, "\n{}", notes(campaign).join("\n"));
    out.copyable("full report", [typed_path(page)]);
    if campaign.findings.has_promised() {
        let rest =
            "It has each finding's evidence, its `gate add` command and its entry for --known.";
        field(&mut out, "", rest);
    }
    fitted(&out)
}

/// What the page has beyond [`text`], for `--verbose`.
pub(crate) fn details(campaign: &Campaign) -> String {
    let mut out = Text::default();
    for group in campaign.findings.groups() {
        finding::details(&mut out, campaign, &group);
    }
    out.push_str("\nExercised\n");
    for (name, text) in exercised::lines(campaign) {
        field(&mut out, name, &text);
    }
    for line in [left_unchecked(campaign), tolerance::left_out(campaign)].concat() {
        let _ = writeln!(out, "{line}");
    }
    if !lacks_verdicts(campaign) {
        undecided(&mut out, campaign);
    }
    fitted(&out)
}

/// Whether the runs without a verdict may be the reason for the exit code.
fn lacks_verdicts(campaign: &Campaign) -> bool {
    !matches!(campaign.exit(), Exit::Valid | Exit::Safety)
        && !campaign
            .findings
            .0
            .iter()
            .any(|it| it.counts() && it.exit == campaign.exit())
}

fn undecided(out: &mut Text, campaign: &Campaign) {
    let undecided = campaign.undecided();
    if !undecided.is_empty() {
        let _ = writeln!(out, "\nNo verdict in {}", counted(undecided.len(), "run"));
    }
    for run in undecided.into_iter().take(NAMED_MAX) {
        fields(
            out,
            run.exit().word(),
            [&shown_name(&run.case), &run.problem()],
        );
        out.copyable(
            "again",
            [run.dir.as_ref().map_or_else(|| run.command(), replay)],
        );
    }
}

fn asserted(campaign: &Campaign) -> Vec<Listed> {
    Vec::from_iter(campaign.assertions.iter().map(|it| it.assertion.clone()))
}

fn replay(path: impl AsRef<Path>) -> String {
    format!("faultbench replay {}", typed_path(path))
}

/// The findings of earlier campaigns that this one has not seen.
fn earlier(campaign: &Campaign) -> Vec<String> {
    let lines = campaign.earlier.iter().filter_map(|it| {
        let status = match it.status {
            Status::Gone => format!("gone in {}", counted(it.replays, "replay")),
            Status::NotReplayed if it.is_out_of_reach => {
                "not tried, because its plan no longer fits the store".to_owned()
            }
            Status::NotReplayed if it.replays > 0 => "not tried often enough".to_owned(),
            Status::NotReplayed => "not tried".to_owned(),
            Status::StillThere if !it.is_listed => "still there in its replay".to_owned(),
            Status::New | Status::StillThere => return None,
        };
        Some(escaped(&format!(
            "{status}: {} (first seen {:.10})",
            it.title, it.since
        )))
    });
    lines.collect()
}

fn controls(campaign: &Campaign) -> impl Iterator<Item = &Combination> {
    let all = campaign.combinations.iter();
    all.filter(|it| it.strategy == Strategy::Control && !it.runs.is_empty())
}

/// Says which strategies have found nothing to strike at.
fn without_points(campaign: &Campaign) -> impl Iterator<Item = String> {
    let notes = [
        (
            Strategy::CrashPoints,
            "No crash points: no node was seen to change a file in its data directory.",
        ),
        (
            Strategy::Requests,
            "No faults on requests: no node was seen to call another over TCP.",
        ),
    ];
    notes.into_iter().filter_map(|(strategy, note)| {
        let has_run = campaign
            .combinations
            .iter()
            .any(|it| it.strategy == strategy && !it.runs.is_empty());
        let is_wanted = campaign.only.is_empty() || campaign.only.contains(&strategy);
        let has_none = campaign.crash_points.of(strategy).all.is_empty();
        (has_run && is_wanted && has_none).then(|| note.to_owned())
    })
}

fn listed(what: &str, workload: &str, names: &BTreeSet<String>) -> Option<String> {
    if names.is_empty() {
        return None;
    }
    let listed = first_few(names, LISTED_MAX).join(", ");
    let rest = if names.len() > LISTED_MAX { " in report.json" } else { "" };
    Some(escaped(&format!("{what} ({workload}): {listed}{rest}.")))
}

/// What the runs of each grammar have left out or ignored on purpose.
fn left_unchecked(campaign: &Campaign) -> Vec<String> {
    let grammars = campaign.exercised.grammars.iter();
    let lines = grammars.flat_map(|(workload, grammar)| {
        [
            listed("Left out of some runs", workload, &grammar.skipped),
            listed("Ignored as varying", workload, &grammar.varying),
            listed("Ignored by the grammar", workload, &grammar.ignored),
        ]
    });
    lines.flatten().collect()
}

/// Says what the campaign did not test, where the store served badly, and why it stopped.
fn notes(campaign: &Campaign) -> Vec<String> {
    let mut notes = Vec::from_iter(untested::line(campaign));
    notes.extend(without_points(campaign));
    notes.extend(service::warnings(campaign));
    for (workload, grammar) in &campaign.exercised.grammars {
        notes.extend(listed(
            "Never succeeded",
            workload,
            &grammar.never_succeeded,
        ));
    }
    notes.extend(
        campaign
            .crash_states
            .states
            .warnings
            .iter()
            .map(|it| format!("Warning: {it}.")),
    );
    notes.extend(campaign.notes.iter().cloned());
    notes
}
