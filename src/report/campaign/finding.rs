//! The words for a campaign's finding, which the terminal, the page and the files for CI share.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::Path;

use super::{NAMED_MAX, first_few, replay};
use crate::report::layout::{Text, counted, field};
use crate::report::next_steps::gate_add;
use crate::report::requests;
use crate::series::campaign::{Campaign, Finding, Group, Sighting, Status};
use crate::text::clip::{clipped, escaped};
use crate::text::names::joined;
use crate::text::shell::typed_path;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

const OTHER_SYMPTOMS_MAX: usize = 8;
/// The most requests that fit on a line of the terminal, and the length of each.
const REQUESTS_MAX: usize = 10;
const REQUEST_CHARS_MAX: usize = 80;
/// For a failure that may be an expected one, until a rerun without the fault decides that.
pub const OPEN: &str = "needs a rerun";

/// A few lines for the terminal. [`details`] and the page have the rest.
pub fn text(out: &mut Text, campaign: &Campaign, group: &Group<'_>) {
    let main = group.main;
    let best = &main.runs[0];
    let _ = writeln!(out, "\nFinding {}: {}", group.number, title(campaign, main));
    // The title has the one line of the quoted log that matters.
    for line in best.text.lines().filter(|it| !it.starts_with(' ')) {
        let _ = writeln!(out, "{line}");
    }
    if main.exit != Exit::Valid {
        let requests = best.requests.as_ref().map_or(&[][..], |it| &it.lines);
        if (1..=REQUESTS_MAX).contains(&requests.len()) {
            let lines = requests
                .iter()
                .map(|it| clipped(&it.trim_end_matches(';'), REQUEST_CHARS_MAX));
            field(out, "requests", &Vec::from_iter(lines).join("; "));
        } else {
            field(out, "seen", &seen(group));
        }
    }
    if main.is_in_doubt() {
        field(out, "cause", &cause(main));
    }
    let mut others = BTreeSet::from_iter(group.others.iter().map(|it| in_brief(campaign, it)));
    others.remove(&in_brief(campaign, main));
    if !others.is_empty() {
        field(out, "also", &first_few(&others, NAMED_MAX).join("; "));
    }
    out.copyable("again", [again(main)]);
}

/// What the page has about a finding beyond [`text`].
pub fn details(out: &mut Text, campaign: &Campaign, group: &Group<'_>) {
    let main = group.main;
    let best = &main.runs[0];
    let _ = writeln!(out, "\nMore on finding {}", group.number);
    for line in best.text.lines().filter(|it| it.starts_with(' ')) {
        let _ = writeln!(out, "{line}");
    }
    if let Some(requests) = &best.requests {
        requests::write(out, requests);
    }
    field(out, "cause", &cause(main));
    field(out, "seen", &seen(group));
    let dir = best.dir.as_ref().map(|dir| RunDir::open(Path::new(dir)));
    out.copyable("page", dir.map(|dir| typed_path(dir.page())));
    if main.known.is_none() {
        out.copyable("as a test", as_a_test(main));
        out.copyable("for --known", as_known(campaign, group).lines());
    }
}

/// An entry cannot tell apart two bugs with one symptom and one fault, so it is printed only once.
pub(crate) fn as_known(campaign: &Campaign, group: &Group<'_>) -> String {
    let mut others = campaign.findings.groups();
    others.retain(|it| it.number != group.number);
    let printed = |entry: String| {
        let sharing = others.iter().find(|it| it.known_entries().contains(&entry));
        match sharing.map(|it| it.number) {
            None => entry,
            Some(later) if later > group.number => {
                format!("# This entry also accepts finding {later}.\n{entry}")
            }
            Some(earlier) => format!("# The entry of finding {earlier} accepts this one too."),
        }
    };
    Vec::from_iter(group.known_entries().into_iter().map(printed)).join("\n")
}

pub fn title(campaign: &Campaign, finding: &Finding) -> String {
    let label = label(campaign, finding).map(|it| format!(" ({it})"));
    format!("{}{}", finding.title, label.unwrap_or_default())
}

/// In a first campaign, there is no need to call a finding new.
pub fn label(campaign: &Campaign, finding: &Finding) -> Option<&'static str> {
    match finding.status {
        _ if finding.is_open => Some(OPEN),
        _ if finding.known.is_some() => Some("known"),
        _ if !finding.is_promised => Some("not promised"),
        Some(Status::StillThere) => Some("still there"),
        _ => (campaign.memory.campaigns > 0).then_some("new"),
    }
}

/// The fault that the finding is blamed on, and the evidence for that.
pub fn cause(finding: &Finding) -> String {
    let Some(fault) = finding.aimed.as_ref().or(finding.cause.as_ref()) else {
        return "none. The failure showed before any fault took effect, or in a run without one."
            .to_owned();
    };
    let evidence = match finding.reruns {
        Some(odds) if odds.failed_with_fault + odds.passed_with_fault == 0 => format!(
            "The plan passed {} without this fault, and was not run again with it.",
            counted(odds.passed_without_fault, "rerun")
        ),
        Some(odds) => format!(
            "The plan failed in {} of {} with this fault, and in 0 of {} without it.",
            odds.failed_with_fault,
            counted(odds.failed_with_fault + odds.passed_with_fault, "rerun"),
            odds.passed_without_fault
        ),
        None if finding.is_open => "Whether the failure counts depends on a rerun without this \
            fault. Continue with --resume."
            .to_owned(),
        None if finding.is_confirmed => {
            "A rerun without this fault passed, and the failure showed again with it.".to_owned()
        }
        None => "Too few runs with and without this fault have been made to confirm it.".to_owned(),
    };
    let doubt = if finding.is_in_doubt() { " (suspected)" } else { "" };
    format!("{}{doubt}. {evidence}", escaped(fault))
}

/// The short title, with its label and any doubt about the cause.
pub fn in_brief(campaign: &Campaign, finding: &Finding) -> String {
    format!("{}{}", finding.short_title, remarks(campaign, finding))
}

pub fn remarks(campaign: &Campaign, finding: &Finding) -> String {
    let mut all = Vec::from_iter(label(campaign, finding));
    if finding.is_in_doubt() {
        all.push("cause not confirmed");
    }
    if all.is_empty() { String::new() } else { format!(" ({})", all.join("; ")) }
}

/// The run that confirms a finding's cause may come after the one that was shrunk.
fn shortest_run(finding: &Finding) -> &Sighting {
    let shrunk = finding.runs.iter().find(|run| run.smallest().is_some());
    shrunk.unwrap_or(&finding.runs[0])
}

/// The shortest command that shows the finding again.
pub fn again(finding: &Finding) -> String {
    let best = shortest_run(finding);
    let saved = best.smallest().or(best.dir.as_ref().map(Into::into));
    saved.map_or_else(|| best.command.clone(), replay)
}

pub fn as_a_test(finding: &Finding) -> Option<String> {
    let best = shortest_run(finding);
    Some(gate_add(
        best.dir.as_ref()?,
        (best.position > Some(0)).then_some(&finding.symptom),
    ))
}

/// How often and in which runs a finding showed. Different causes can have one symptom.
pub fn seen(group: &Group<'_>) -> String {
    let runs = group.all().flat_map(|it| &it.runs);
    let mut named = BTreeSet::new();
    let has_only_reruns = runs.clone().all(|it| it.is_rerun);
    let plans = runs.clone().filter(|it| has_only_reruns || !it.is_rerun);
    let mut faults = Vec::from_iter(plans.map(|it| &*it.faults).filter(|it| named.insert(*it)));
    let more = faults.split_off(faults.len().min(NAMED_MAX)).len();
    let more = if more > 0 { format!("; and {more} more") } else { String::new() };
    let workloads = Vec::from_iter(BTreeSet::from_iter(runs.clone().map(|it| &*it.workload)));
    let others = BTreeSet::from_iter(
        group
            .all()
            .flat_map(Finding::other_symptoms)
            .map(ToString::to_string),
    );
    let others = first_few(&others, OTHER_SYMPTOMS_MAX);
    let others = joined(&Vec::from_iter(others.iter().map(String::as_str)));
    escaped(&format!(
        "in {} of the workload{} {} ({}{more}){}",
        counted(BTreeSet::from_iter(runs.map(|it| it.run)).len(), "run"),
        if workloads.len() > 1 { "s" } else { "" },
        joined(&workloads).unwrap_or_default(),
        faults.join("; "),
        others
            .map(|it| format!(", also as {it}"))
            .unwrap_or_default()
    ))
}
