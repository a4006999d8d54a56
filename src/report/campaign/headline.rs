//! A campaign's verdict: one short line on what went wrong, and a few sentences on its runs.

use super::{finding, untested};
use crate::report::layout::counted;
use crate::series::campaign::{Campaign, Status};
use crate::series::judge::Standing;
use crate::targets::version::number;
use crate::text::clip::escaped;
use crate::verdict::Exit;

pub fn headline(campaign: &Campaign) -> String {
    let mut all = sentences(campaign);
    let is_told = untested::in_brief(campaign).is_some_and(|it| all.contains(&it));
    all.extend(untested::workloads(campaign).filter(|_| !is_told));
    format!("{}: {}", system(campaign), all.join(". "))
}

/// The target, with its version if it reports one.
pub fn system(campaign: &Campaign) -> String {
    escaped(
        &match campaign.runs().find_map(|run| run.version.as_deref()) {
            Some(version) => format!("{} {}", campaign.target, number(version)),
            None => campaign.target.clone(),
        },
    )
}

fn sentences(campaign: &Campaign) -> Vec<String> {
    let groups = campaign.findings.groups();
    let Some(worst) = groups.first().map(|it| it.main) else {
        let runs = counted(campaign.runs().count(), "run");
        let passed = (campaign.exit() == Exit::Valid).then(|| format!("No findings in {runs}"));
        return passed.into_iter().chain(limit(campaign)).collect();
    };
    let mut found = finding::in_brief(campaign, worst);
    let noun = if worst.exit == Exit::Valid { "more expected failure" } else { "more finding" };
    found.extend((groups.len() > 1).then(|| format!(", and {}", counted(groups.len() - 1, noun))));
    let is_the_reason = campaign
        .findings
        .0
        .iter()
        .any(|it| it.exit == campaign.exit());
    let mut all = vec![found];
    let others = groups
        .iter()
        .filter(|it| !(worst.is_in_doubt() && it.number == worst.number));
    let doubts = others
        .filter(|it| it.all().any(|it| it.is_in_doubt() && !it.counts()))
        .count();
    all.extend((doubts > 0).then(|| {
        format!(
            "The cause of {} is not confirmed",
            counted(doubts, "expected failure")
        )
    }));
    match limit(campaign) {
        Some(limit) if !is_the_reason => all.insert(0, limit),
        Some(limit) if worst.exit == Exit::Valid => all.push(limit),
        _ => {}
    }
    all
}

/// What a pass does not cover, or why the campaign is no pass even without its findings.
fn limit(campaign: &Campaign) -> Option<String> {
    let undecided = || {
        format!(
            "{} had no verdict",
            counted(campaign.undecided().len(), "run")
        )
    };
    match campaign.exit() {
        Exit::Valid => untested::in_brief(campaign),
        Exit::Coverage => {
            let first = campaign.shortfalls().into_iter().next();
            Some(
                first
                    .or_else(|| untested::in_brief(campaign))
                    .unwrap_or_else(undecided),
            )
        }
        Exit::Unknown => Some(campaign.unconfirmed_loss().unwrap_or_else(undecided)),
        _ => Some(undecided()),
    }
}

/// The sentences below the headline.
pub fn summary(campaign: &Campaign) -> String {
    let done = &campaign.exercised;
    let mut all = vec![count_runs(campaign)];
    all.extend((done.calls > 0).then(|| {
        format!(
            "{} succeeded, and {} took effect",
            counted(done.calls as usize, "operation"),
            counted(done.faults.values().sum::<u64>() as usize, "fault")
        )
    }));
    let states = campaign.crash_states.states.tried as usize;
    all.extend(
        (states > 0).then(|| format!("The campaign tried {}", counted(states, "crash state"))),
    );
    let told = sentences(campaign);
    all.extend(
        campaign
            .shortfalls()
            .into_iter()
            .filter(|it| !told.contains(it)),
    );
    all.extend(campaign.reservations());
    let untried = campaign
        .earlier
        .iter()
        .filter(|it| it.status == Status::NotReplayed)
        .count();
    all.extend((untried > 0).then(|| {
        format!(
            "{} could not be replayed",
            counted(untried, "earlier finding")
        )
    }));
    all.join(". ") + "."
}

fn count_runs(campaign: &Campaign) -> String {
    const OPEN: &str = "failed and in need of a rerun";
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
