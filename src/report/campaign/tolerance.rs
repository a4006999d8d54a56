//! A campaign's table of what the store tolerates.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use crate::report::layout::counted;
use crate::runner::disks::Reaction;
use crate::series::campaign::{Answer, Campaign, Row};
use crate::text::clip::escaped;
use crate::text::names::joined;
use crate::verdict::symptom::Harm;

pub struct Line<'a> {
    pub row: &'a Row,
    pub title: &'a str,
    pub promise: &'static str,
    pub answer: String,
}

/// The promised classes come first. See also [`left_out`].
pub fn lines(campaign: &Campaign) -> Vec<Line<'_>> {
    let is_shown = |it: &&Row| match it.answer {
        Answer::NotTested => it.is_promised && it.applies() && !campaign.has_named_faults,
        _ => true,
    };
    let mut rows = Vec::from_iter(campaign.tolerance.0.iter().filter(is_shown));
    rows.sort_by_key(|it| (!it.is_promised, it.answer == Answer::NotTested));
    let line = |row| line(row, campaign);
    rows.into_iter().map(line).collect()
}

/// One line for the untested classes that are not promised, one for those that cannot apply,
/// and the caveats.
pub fn left_out(campaign: &Campaign) -> Vec<String> {
    let mut untested = Vec::new();
    let mut obstacles = BTreeMap::<&str, Vec<&str>>::new();
    let rows = campaign
        .tolerance
        .0
        .iter()
        .filter(|_| !campaign.has_named_faults);
    for row in rows.filter(|it| it.answer == Answer::NotTested && it.is_of_faults()) {
        match row.obstacle.as_deref().filter(|_| !row.applies()) {
            Some(obstacle) => obstacles.entry(obstacle).or_default().push(row.name),
            None => untested.extend((!row.is_promised).then_some(row.name)),
        }
    }
    let obstacles = Vec::from_iter(
        obstacles
            .iter()
            .map(|(why, names)| format!("{} ({why})", names.join(", "))),
    );
    let lines = [
        (!untested.is_empty())
            .then(|| format!("Neither promised nor tested: {}.", untested.join(", "))),
        (!obstacles.is_empty()).then(|| format!("Cannot apply: {}.", obstacles.join("; "))),
    ];
    lines
        .into_iter()
        .flatten()
        .chain(caveats(campaign))
        .collect()
}

/// The caveats of the classes that have failed.
fn caveats(campaign: &Campaign) -> Vec<String> {
    let mut classes = BTreeMap::<&str, Vec<&str>>::new();
    for row in campaign
        .tolerance
        .0
        .iter()
        .filter(|it| it.answer == Answer::Fails)
    {
        if let Some(caveat) = &row.caveat {
            classes.entry(caveat).or_default().push(row.name);
        }
    }
    let lines = |(caveat, names): (&&str, &Vec<&str>)| {
        [
            format!("Documented: {}", escaped(caveat)),
            format!("To count such losses, pass --survives {}.", names.join(",")),
        ]
    };
    classes.iter().flat_map(lines).collect()
}

fn line<'a>(row: &'a Row, campaign: &Campaign) -> Line<'a> {
    let is_under_caveat = row.caveat.is_some() && row.answer == Answer::Fails;
    let findings = row
        .findings
        .iter()
        .map(|number| match &campaign.findings.0[number - 1] {
            it if it.known.is_some() => format!("finding {number} (known)"),
            it if is_under_caveat && !it.is_promised && !it.is_open => {
                format!("finding {number} (documented)")
            }
            it if !it.is_open && !it.is_confirmed => {
                format!("finding {number} (cause not confirmed)")
            }
            _ => format!("finding {number}"),
        });
    let findings = Vec::from_iter(findings).join(", ");
    let answer = match row.answer {
        Answer::Holds => passed("holds", row),
        Answer::BarelyTested => passed("barely tested", row),
        Answer::Open => format!("a run has failed, and the cause is open: {findings}"),
        Answer::Fails => format!("{}: {findings}", harm(row, campaign)),
        Answer::Hidden => format!("no answer; its runs fail for another cause: {findings}"),
        Answer::NotTested => {
            let why = row
                .obstacle
                .as_deref()
                .unwrap_or("no run with a verdict has had it");
            format!("not tested: {why}")
        }
    };
    Line {
        row,
        title: &row.title,
        promise: match row.is_promised {
            true if row.caveat.is_some() => "must recover",
            true => "promised",
            false => "not promised",
        },
        answer,
    }
}

fn passed(answer: &str, row: &Row) -> String {
    let faults = counted(row.faults as usize, "fault");
    let points = (row.points > 0).then(|| {
        format!(
            "; {} of {}",
            row.points_tried,
            counted(row.points, "crash point")
        )
    });
    let mut text = format!(
        "{answer} ({faults} in {}{})",
        counted(row.runs, "run"),
        points.unwrap_or_default()
    );
    let reactions = BTreeSet::from_iter(row.reactions.iter().filter_map(|it| match it {
        Reaction::Exited | Reaction::NeededRestart => Some("stops, and recovers after a restart"),
        Reaction::RefusedToRun | Reaction::RefusedToServe => Some("the node may refuse to serve"),
        Reaction::RefusedEmptyDisk => Some("the node stops"),
        Reaction::WentOn | Reaction::RanWithDamage => None,
    }));
    for reaction in reactions {
        let _ = write!(text, "; {reaction}");
    }
    if let Some(controls) = joined(&Vec::from_iter(
        row.silent_controls.iter().map(String::as_str),
    )) {
        let _ = write!(text, "; proves little, because {controls} held too");
    }
    text
}

/// The worst that its findings have done. A broken promise goes before what is excused.
fn harm(row: &Row, campaign: &Campaign) -> &'static str {
    let all = campaign.findings.distinct();
    let findings = row.findings.iter().map(|number| &all[number - 1]);
    let worst = findings.min_by_key(|it| (!it.is_promised, it.symptom.harm()));
    match worst.map(|it| it.symptom.harm()) {
        Some(Harm::Loss) => "LOSES acknowledged writes",
        Some(Harm::WrongData) => "serves WRONG data",
        Some(Harm::Divergence) => "replicas DIFFER",
        Some(Harm::FailedCheck) => "FAILS a check",
        Some(Harm::Crash) => "a node CRASHES",
        Some(Harm::Outage) => "does NOT RECOVER",
        None => "FAILS",
    }
}

/// Ends the verdict's line with the classes that have failed without breaking a promise.
pub fn lost(campaign: &Campaign) -> String {
    let rows = campaign.tolerance.0.iter();
    let is_new = |number: &usize| campaign.findings.0[number - 1].known.is_none();
    let is_excused = |number: &usize| !campaign.findings.0[number - 1].is_promised;
    let lost = rows.filter(|it| {
        let mut excused = it.findings.iter().filter(|it| is_excused(it));
        it.answer == Answer::Fails && excused.any(is_new)
    });
    let titles = Vec::from_iter(lost.map(|it| it.title.as_str()));
    if titles.is_empty() {
        String::new()
    } else if campaign.excused().next().is_none() {
        format!(". Excused findings: {}", titles.join("; "))
    } else {
        format!(" ({})", titles.join("; "))
    }
}

pub fn text(campaign: &Campaign) -> String {
    let lines = lines(campaign);
    let width = lines.iter().map(|it| it.title.chars().count()).max();
    let mut out = String::new();
    let Some(width) = width else {
        return out;
    };
    out.push('\n');
    for line in lines {
        let _ = writeln!(
            out,
            "  {:width$}  {:12}  {}",
            line.title, line.promise, line.answer
        );
    }
    for line in left_out(campaign) {
        let _ = writeln!(out, "  {line}");
    }
    let rows = campaign.tolerance.0.iter();
    if let Some(row) = rows
        .into_iter()
        .find(|it| !it.is_promised && it.answer == Answer::Fails)
    {
        let _ = writeln!(
            out,
            "\nOnly what is promised sets the exit code. To count more, pass --survives {} or \
             --survives all, or extend `survives` in the target file.",
            row.name
        );
    }
    out
}
