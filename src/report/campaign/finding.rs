//! The words for a campaign's finding, which the terminal, the page and the files for CI share.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::Path;

use super::{NAMED_MAX, first_few, replay};
use crate::report::layout::{Text, counted, field};
use crate::report::next_steps::gate_add;
use crate::report::requests;
use crate::series::campaign::{Campaign, Finding, Group, Status};
use crate::text::clip::escaped;
use crate::text::names::joined;
use crate::text::shell::typed_path;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

const OTHER_SYMPTOMS_MAX: usize = 8;
/// For a failure that may be an expected one, until a rerun without the fault decides that.
pub const OPEN: &str = "needs a rerun";

/// An expected failure gets less room. The page has the rest.
pub fn text(out: &mut Text, campaign: &Campaign, group: &Group<'_>) {
    let main = group.main;
    let best = &main.runs[0];
    let _ = writeln!(
        out,
        "\nFinding {}: {}\n{}",
        group.number,
        title(campaign, main),
        best.text
    );
    if let Some(it) = best.requests.as_ref().filter(|_| main.exit != Exit::Valid) {
        out.extend((!it.lines.is_empty()).then_some('\n'));
        requests::write(out, it);
    }
    field(out, "cause", &cause(main));
    for other in &group.others {
        field(out, "also", &in_brief(campaign, other));
    }
    field(out, "seen", &seen(group));
    out.copyable("again", [again(main)]);
    if main.exit != Exit::Valid {
        let dir = best.dir.as_ref().map(|dir| RunDir::open(Path::new(dir)));
        out.copyable("page", dir.map(|dir| typed_path(dir.page())));
        out.copyable("as a test", as_a_test(main));
        out.copyable("for --known", group.as_known().lines());
    }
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
        return "none. The failure showed before any fault, or in a run without one.".to_owned();
    };
    let evidence = match finding.reruns {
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
            "A rerun without this fault did not show the failure.".to_owned()
        }
        None => "No rerun without this fault has confirmed it.".to_owned(),
    };
    let doubt = if finding.is_in_doubt() { " (suspected)" } else { "" };
    format!("{}{doubt}. {evidence}", escaped(fault))
}

/// The short title, with its label and any doubt about the cause.
pub fn in_brief(campaign: &Campaign, finding: &Finding) -> String {
    let title = &finding.short_title;
    let doubt = finding.is_in_doubt().then_some("cause not confirmed");
    let all = Vec::from_iter(label(campaign, finding).into_iter().chain(doubt));
    if all.is_empty() {
        title.clone()
    } else {
        format!("{title} ({})", all.join("; "))
    }
}

/// The shortest command that shows the finding again.
pub fn again(finding: &Finding) -> String {
    let best = &finding.runs[0];
    let saved = best.smallest().or(best.dir.as_ref().map(Into::into));
    saved.map_or_else(|| best.command.clone(), replay)
}

pub fn as_a_test(finding: &Finding) -> Option<String> {
    let best = &finding.runs[0];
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
