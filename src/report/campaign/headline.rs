//! The line with a campaign's verdict: what was found in how many runs, and what was not tested.

use std::collections::BTreeMap;

use super::tolerance;
use crate::report::layout::counted;
use crate::series::campaign::{Campaign, Finding, Status};
use crate::series::judge::Standing;
use crate::targets::version::number;
use crate::verdict::Exit;

pub fn headline(campaign: &Campaign) -> String {
    let version = campaign.runs().find_map(|run| run.version.as_deref());
    let version = version
        .map(|version| format!(" {}", number(version)))
        .unwrap_or_default();
    let lost = tolerance::lost(campaign);
    let reservations =
        String::from_iter(campaign.reservations().iter().map(|it| format!(". {it}")));
    format!(
        "{}{version},{} {}{lost}{reservations}",
        campaign.target,
        count_findings(campaign),
        count_runs(campaign)
    )
}

/// Counts all that the report lists, and says how many of them do not set the exit code.
fn count_findings(campaign: &Campaign) -> String {
    let all = campaign.findings.distinct();
    let mut labels = BTreeMap::<&str, usize>::new();
    for label in all
        .iter()
        .filter(|it| !it.counts())
        .filter_map(|it| label(campaign, it))
    {
        *labels.entry(label).or_default() += 1;
    }
    let labels = Vec::from_iter(
        labels
            .iter()
            .map(|(label, count)| format!("{count} {label}")),
    );
    match counted(all.len(), "finding") {
        _ if all.is_empty() => String::new(),
        findings if labels.is_empty() => format!(" {findings} in"),
        findings => format!(" {findings} ({}) in", labels.join(", ")),
    }
}

fn count_runs(campaign: &Campaign) -> String {
    const OPEN: &str = "failed, and the cause is open";
    const REFUSED: &str = "with a size or setting that never served";
    const KNOWN: &str = "with known findings";
    const UNPROMISED: &str = "failed under faults that are not promised";
    let results = campaign.runs().map(|run| match campaign.standing_of(run) {
        Some(Standing::Open) => OPEN,
        Some(Standing::Known(_)) => KNOWN,
        Some(Standing::Unpromised) => UNPROMISED,
        None if run.exit() == Exit::Liveness => REFUSED,
        _ => run.exit().word(),
    });
    let results = Vec::from_iter(results);
    let words = Exit::TABLE
        .iter()
        .map(|(exit, _)| exit.word())
        .chain([OPEN, KNOWN, UNPROMISED, REFUSED]);
    let counts = words.filter_map(|word| {
        let count = results.iter().filter(|it| **it == word).count();
        (count > 0).then(|| format!("{count} {word}"))
    });
    match results.len() {
        0 => Exit::tally(&[]),
        runs => format!(
            "{}: {}",
            counted(runs, "run"),
            Vec::from_iter(counts).join(", ")
        ),
    }
}

/// In a first campaign, there is no need to call a finding new.
pub fn label(campaign: &Campaign, finding: &Finding) -> Option<&'static str> {
    match finding.status {
        _ if finding.is_open => Some("cause open"),
        _ if finding.known.is_some() => Some("known"),
        _ if !finding.is_promised => Some("not promised"),
        Some(Status::StillThere) => Some("still there"),
        _ => (campaign.memory.campaigns > 0).then_some("new"),
    }
}
