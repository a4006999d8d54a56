//! The result of a campaign, for the terminal and as a page: what the store tolerates, the
//! findings, and what was exercised.

pub mod ci;
mod headline;
mod page;
mod plot;
pub mod status;
mod tolerance;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;

use faultbench_checkers::check::assertions::Listed;

use super::assertions;
use super::layout::{Text, counted, field, fields, fitted};
use super::text::word;
use crate::series::campaign::{
    Campaign, Combination, CrashPoints, Finding, Phase, Status, Strategy, is_decided,
};
use crate::series::record::Record;
use crate::text::clip::escaped;
use crate::text::names::joined;
use crate::text::shell::typed_path;
use crate::verdict::run_dir::RunDir;
use headline::{headline, label};

/// The most circumstances of a finding, and the most runs without a verdict, that are named.
const NAMED_MAX: usize = 4;
/// If the last quarter of the runs adds more than this share of new log messages, the campaign was
/// still reaching new code.
const GROWING_PERCENT: usize = 2;

pub fn ended(campaign: &Campaign, run: &Record) -> String {
    let is_control = controls(campaign).any(|it| it.case.name == run.case);
    let mut all = campaign.combinations.iter();
    let own = all.rfind(|it| it.case.name == run.case && !it.reason.is_empty());
    let reason = own.map(|it| format!("\n  picked: {}", escaped(&it.reason)));
    format!(
        "{}{}, seed {}: {}: {}{}",
        if is_control { "control: " } else { "" },
        crate::series::campaign::shown_name(&run.case),
        run.seed,
        word(run.exit()),
        run.sentence,
        reason.unwrap_or_default()
    )
}

pub fn text(campaign: &Campaign, page: &Path) -> String {
    let mut out = Text::from(format!(
        "{}: {}\n",
        word(campaign.exit()),
        headline(campaign)
    ));
    out.push_str(&tolerance::text(campaign));
    for (number, finding) in (1..).zip(campaign.findings.distinct()) {
        let best = &finding.runs[0];
        let _ = writeln!(
            out,
            "\nFinding {number}: {}\n{}",
            title(campaign, finding),
            best.text
        );
        field(&mut out, "cause", &cause(finding));
        field(&mut out, "seen", &seen(finding));
        out.copyable("again", [again(finding)]);
        let dir = best.dir.as_ref().map(|dir| RunDir::open(Path::new(dir)));
        out.copyable("page", dir.map(|dir| typed_path(dir.page())));
        if finding.known.is_none() {
            out.copyable("as a test", as_a_test(finding));
            out.copyable(
                "for --known",
                finding.as_known().join("\n").lines().map(str::to_owned),
            );
        }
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
    out.push_str("\nExercised\n");
    for (name, text) in exercised(campaign) {
        field(&mut out, name, &text);
    }
    fields(
        &mut out,
        "assertions",
        assertions::lines(&asserted(campaign), None),
    );
    let mut undecided = Vec::from_iter(campaign.runs().filter(|run| !is_decided(run)));
    undecided.retain(|run| run.symptoms().is_empty() || campaign.standing_of(run).is_none());
    undecided.sort_by_key(|run| run.exit().rank());
    if !undecided.is_empty() {
        let _ = writeln!(out, "\nNo verdict in {}", counted(undecided.len(), "run"));
    }
    for run in undecided.into_iter().take(NAMED_MAX) {
        fields(&mut out, run.exit().word(), [&run.case, &run.problem()]);
        out.copyable(
            "again",
            [run.dir.as_ref().map_or_else(|| run.command(), replay)],
        );
    }
    let _ = writeln!(out, "\n{}\n", notes(campaign).join("\n"));
    out.copyable("page", [page.to_string_lossy()]);
    fitted(&out)
}

pub fn page(campaign: &Campaign) -> String {
    let texts = page::Texts {
        title: headline(campaign),
        exercised: exercised(campaign),
        assertions: assertions::section(&asserted(campaign)),
        notes: notes(campaign),
    };
    page::render(campaign, &texts)
}

fn asserted(campaign: &Campaign) -> Vec<Listed> {
    Vec::from_iter(campaign.assertions.iter().map(|it| it.assertion.clone()))
}

fn title(campaign: &Campaign, finding: &Finding) -> String {
    let label = label(campaign, finding).map(|it| format!(" ({it})"));
    format!("{}{}", finding.title, label.unwrap_or_default())
}

/// The fault that the finding is blamed on, and the evidence for that.
fn cause(finding: &Finding) -> String {
    if let Some((fault, odds)) = finding.cause.as_ref().zip(finding.reruns) {
        let doubt = if finding.is_confirmed { "" } else { ", not confirmed" };
        return format!(
            "{fault}{doubt}; the plan failed in {} of {} with it, and in 0 of {} without it",
            odds.failed_with_fault,
            counted(odds.failed_with_fault + odds.passed_with_fault, "rerun"),
            odds.passed_without_fault
        );
    }
    match &finding.cause {
        None => "it showed before any fault, or in a run without one".to_owned(),
        Some(fault) if finding.is_open => format!(
            "the cause is open: no run of the same plan without {fault} has a verdict yet. Continue with --resume"
        ),
        Some(fault) if finding.is_confirmed => {
            format!("{fault}; the same plan without it did not show this")
        }
        Some(fault) => {
            format!("{fault} is the harshest fault before it, but was not shown to be needed")
        }
    }
}

fn replay(path: impl AsRef<Path>) -> String {
    format!("faultbench replay {}", typed_path(path))
}

/// The shortest command that shows the finding again.
fn again(finding: &Finding) -> String {
    let best = &finding.runs[0];
    let saved = best.smallest().or(best.dir.as_ref().map(Into::into));
    saved.map_or_else(|| best.command.clone(), replay)
}

fn as_a_test(finding: &Finding) -> Option<String> {
    Some(format!(
        "faultbench gate add {}",
        typed_path(finding.runs[0].dir.as_ref()?)
    ))
}

/// The findings of earlier campaigns that this one has not seen.
fn earlier(campaign: &Campaign) -> Vec<String> {
    let lines = campaign.earlier.iter().filter_map(|it| {
        let status = match it.status {
            Status::Gone => format!("gone in {}", counted(it.replays, "replay")),
            Status::NotReplayed if it.is_out_of_reach => {
                "not tried, as its plan no longer has its faults and a verdict".to_owned()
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

/// How often and in which runs a finding showed. Different causes can have one symptom.
fn seen(finding: &Finding) -> String {
    let mut kinds: Vec<&str> = Vec::new();
    for run in &finding.runs {
        if !kinds.contains(&run.circumstances.as_str()) {
            kinds.push(&run.circumstances);
        }
    }
    let more = kinds.split_off(kinds.len().min(NAMED_MAX)).len();
    let more = if more > 0 { format!("; and {more} more") } else { String::new() };
    let others = finding
        .other_symptoms()
        .map(|it| format!("; also as `{it}`"));
    let more = more + &String::from_iter(others);
    format!(
        "in {}: {}{more}",
        counted(finding.runs.len(), "run"),
        kinds.join("; ")
    )
}

fn controls(campaign: &Campaign) -> impl Iterator<Item = &Combination> {
    let all = campaign.combinations.iter();
    all.filter(|it| it.strategy == Strategy::Control && !it.runs.is_empty())
}

fn listed(counts: impl IntoIterator<Item = (impl std::fmt::Display, u64)>) -> String {
    let counts = counts
        .into_iter()
        .map(|(name, count)| format!("{name} {count}"));
    Vec::from_iter(counts).join(", ")
}

fn phases(campaign: &Campaign, is_reached: bool) -> String {
    let own = campaign
        .phases
        .iter()
        .filter(|it| it.is_reached == is_reached);
    let text = |it: &Phase| match &it.note {
        Some(note) => format!("{} ({note})", it.name),
        None => it.name.clone(),
    };
    Vec::from_iter(own.map(text)).join(", ")
}

/// What the runs with a verdict have done, as labelled lines.
fn exercised(campaign: &Campaign) -> Vec<(&'static str, String)> {
    let (all, points) = (&campaign.exercised, &campaign.crash_points);
    let mut workloads = BTreeMap::<&str, u64>::new();
    for combination in campaign
        .combinations
        .iter()
        .filter(|it| it.strategy != Strategy::Control)
    {
        let runs = combination
            .runs
            .iter()
            .filter(|run| is_decided(run))
            .count();
        *workloads.entry(&combination.workload).or_default() += runs as u64;
    }
    workloads.retain(|_, runs| *runs > 0);
    let events = [("elections", all.elections), ("restarts", all.restarts)];
    let counts = all
        .log_counts
        .iter()
        .map(|(name, count)| (name.as_str(), *count));
    let mut lines = vec![
        ("runs", listed(workloads)),
        ("calls", format!("{} succeeded", all.calls)),
        ("faults", listed(all.faults.clone())),
        ("events", listed(events.into_iter().chain(counts))),
    ];
    lines.push(("phases", phases(campaign, true)));
    lines.push(("not reached", phases(campaign, false)));
    lines.push((
        "crash points",
        points_tried(campaign, &points.of(Strategy::CrashPoints), "crash"),
    ));
    lines.push((
        "requests",
        points_tried(campaign, &points.of(Strategy::Requests), "fault"),
    ));
    let states = &campaign.crash_states;
    if states.recordings > 0 {
        lines.push((
            "crash states",
            format!(
                "{}, in {}",
                states.states,
                counted(states.recordings, "recording")
            ),
        ));
    }
    lines.extend(states.states.kinds_in_words().map(|it| ("kinds", it)));
    if let Some([a, b, c, d]) = all.messages_by_quarter() {
        let text = format!("{a}, {b}, {c} and {d} distinct ones after each quarter of the runs");
        lines.push(("log messages", text));
    }
    let control = |it: &Combination| {
        let result = if campaign.is_exposed(it) { "failed, as expected" } else { "showed nothing" };
        format!("{} {result}", it.weakness())
    };
    let controls = BTreeSet::from_iter(
        controls(campaign)
            .map(control)
            .chain(states.states.controls_in_words()),
    );
    lines.push(("controls", Vec::from_iter(controls).join("; ")));
    lines.retain(|(_, text)| !text.is_empty());
    lines
}

/// Says how many of `points` had their fault, in this campaign and in earlier ones.
fn points_tried(campaign: &Campaign, points: &CrashPoints, noun: &str) -> String {
    if points.all.is_empty() {
        return String::new();
    }
    let crashes = counted(points.crashes(), noun);
    let mut text = format!(
        "tried: {} of {}, with {crashes} in all",
        points.tried(),
        points.all.len()
    );
    let untried = points.untried(&campaign.tolerance);
    let given_up = points.all.len() - points.tried() - points.unreached() - untried;
    for (count, what) in [
        (points.unreached(), "did not come up again"),
        (
            given_up,
            "left out, as their class has failed and is not promised",
        ),
        (untried, "not tried"),
    ] {
        text.extend((count > 0).then(|| format!("; {count} {what}")));
    }
    let before = points
        .all
        .iter()
        .filter(|it| it.crashes == 0 && it.earlier > 0)
        .count();
    if before > 0 {
        let _ = write!(text, "; earlier campaigns had {before} of the others");
    }
    text
}

/// Says how many single faults were tested. Returns the number of those that are left.
fn note_singles(campaign: &Campaign, notes: &mut Vec<String>) -> usize {
    // A control's later faults are needless once it has failed.
    let is_needless = |it: &Combination| {
        it.strategy == Strategy::Control && it.runs.is_empty() && campaign.is_exposed(it)
    };
    let single = campaign
        .combinations
        .iter()
        .filter(|it| !it.is_drawn() && !is_needless(it));
    let (all, untested) = (
        single.clone().count(),
        single.filter(|it| it.runs.is_empty()),
    );
    let skipped = untested
        .clone()
        .filter(|it| campaign.is_settled(it))
        .count();
    let left = if campaign.skips_single_faults { 0 } else { untested.count() - skipped };
    if !campaign.skips_single_faults {
        let mut coverage = format!("Tested {} of {all} single faults.", all - skipped - left);
        if skipped > 0 {
            let _ = write!(coverage, " Skipped {skipped} after an earlier failure.");
        }
        notes.push(coverage);
    }
    left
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

/// Says what the campaign did not test, and whether a longer one would.
fn notes(campaign: &Campaign) -> Vec<String> {
    let mut notes = Vec::new();
    let left = note_singles(campaign, &mut notes);
    let points = &campaign.crash_points;
    let untried = points.untried(&campaign.tolerance);
    let messages = campaign.exercised.messages_by_quarter().unwrap_or_default();
    let new = messages[3] - messages[2];
    let workloads = campaign
        .combinations
        .iter()
        .filter(|it| it.strategy != Strategy::Control)
        .map(|it| it.workload.as_str());
    let mut workloads = BTreeSet::from_iter(workloads.filter(|_| left > 0));
    for tested in campaign
        .combinations
        .iter()
        .filter(|it| it.runs.iter().any(is_decided))
    {
        workloads.remove(tested.workload.as_str());
    }
    let reasons = [
        joined(&Vec::from_iter(workloads)),
        (left > 0).then(|| counted(left, "single fault")),
        (untried > 0).then(|| counted(untried, "crash point")),
    ];
    let reasons = Vec::from_iter(reasons.into_iter().flatten());
    notes.push(if !reasons.is_empty() {
        format!("Not tried: {}. Go on with --resume.", reasons.join("; "))
    } else if messages[3] == 0 {
        "The nodes logged nothing, so there is no sign of whether more runs would reach more code."
            .to_owned()
    } else if 100 * new > GROWING_PERCENT * messages[3] {
        format!(
            "The last runs still brought {}, so more runs may reach more code.",
            counted(new, "new log message")
        )
    } else {
        "The last runs brought hardly any new log messages; more runs would mostly vary the timing."
            .to_owned()
    });
    notes.extend(without_points(campaign));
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
