//! How much a campaign has made the store do.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use super::controls;
use crate::report::layout::counted;
use crate::series::campaign::{Campaign, Combination, CrashPoints, Phase, Strategy, is_decided};

/// If the last quarter of the runs adds more than this share of new log messages, the campaign was
/// still reaching new code.
const GROWING_PERCENT: usize = 2;

fn listed(counts: impl IntoIterator<Item = (impl std::fmt::Display, u64)>) -> String {
    let counts = counts
        .into_iter()
        .map(|(name, count)| format!("{name} ({count})"));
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
pub fn lines(campaign: &Campaign) -> Vec<(&'static str, String)> {
    let (all, points) = (&campaign.exercised, &campaign.crash_points);
    let mut workloads = BTreeMap::<&str, usize>::new();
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
        *workloads.entry(&combination.workload).or_default() += runs;
    }
    workloads.retain(|_, runs| *runs > 0);
    let workloads = workloads
        .iter()
        .map(|(name, runs)| format!("{name} ({})", counted(*runs, "run")));
    let elections = (!all.is_leaderless).then_some(("elections", all.elections));
    let events = elections.into_iter().chain([("restarts", all.restarts)]);
    let counts = all
        .log_counts
        .iter()
        .map(|(name, count)| (name.as_str(), *count));
    let mut lines = vec![
        ("workloads", Vec::from_iter(workloads).join(", ")),
        ("operations", format!("{} succeeded", all.calls)),
        ("faults", listed(all.faults.clone())),
        ("single faults", single_faults(campaign)),
        ("events", listed(events.chain(counts))),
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
    lines.extend(states.states.kinds_in_words().map(|it| ("state kinds", it)));
    lines.push(("log messages", log_messages(campaign)));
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
        "{} of {} tried, with {crashes} in all",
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

fn single_faults(campaign: &Campaign) -> String {
    if campaign.skips_single_faults {
        return String::new();
    }
    // A control's later faults are needless once it has failed.
    let is_needless = |it: &Combination| {
        it.strategy == Strategy::Control && it.runs.is_empty() && campaign.is_exposed(it)
    };
    let all = campaign
        .combinations
        .iter()
        .filter(|it| !it.is_drawn() && !is_needless(it));
    let (untried, tried): (Vec<_>, Vec<_>) = all.partition(|it| it.runs.is_empty());
    let skipped = untried.iter().filter(|it| campaign.is_settled(it)).count();
    let mut text = format!("{} of {} tried", tried.len(), tried.len() + untried.len());
    text.extend((skipped > 0).then(|| format!("; {skipped} skipped after an earlier failure")));
    text
}

/// Also says whether a longer campaign would reach more code.
fn log_messages(campaign: &Campaign) -> String {
    let Some([.., before, all]) = campaign.exercised.messages_by_quarter() else {
        return "none, so there is no sign of whether more runs would reach more code".to_owned();
    };
    let new = all - before;
    let outlook = if 100 * new > GROWING_PERCENT * all {
        ", so more runs may reach more code"
    } else {
        ""
    };
    format!("{all} distinct. The last quarter of the runs added {new}{outlook}")
}
