//! A campaign's table of what the store tolerates.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use faultbench_checkers::history::sorting::sort_few;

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
    /// The number of the first finding that it names.
    pub finding: Option<usize>,
}

/// The promised classes come first. See also [`left_out`].
pub fn lines(campaign: &Campaign) -> Vec<Line<'_>> {
    let is_shown = |it: &&Row| match it.answer {
        Answer::NotTested => it.is_promised && it.applies() && !campaign.has_named_faults,
        _ => true,
    };
    let mut rows = Vec::from_iter(campaign.tolerance.0.iter().filter(is_shown));
    sort_few(&mut rows, |it| {
        (!it.is_promised, it.answer == Answer::NotTested)
    });
    let line = |row| line(row, campaign);
    rows.into_iter().map(line).collect()
}

/// Without the classes of which there is no more to say than that they were not tested.
pub fn with_results(campaign: &Campaign) -> Vec<Line<'_>> {
    let mut lines = lines(campaign);
    lines.retain(|it| it.row.answer != Answer::NotTested || it.row.obstacle.is_some());
    lines
}

/// One line for the untested classes that are not promised, and one for those that cannot apply.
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
    lines.into_iter().flatten().collect()
}

/// Why the failures of some classes do not count, and how to make them count.
pub fn caveats(campaign: &Campaign) -> Vec<String> {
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
    let is_expected = |at: &usize| !campaign.findings.0[at - 1].is_promised;
    let mut failed = campaign
        .tolerance
        .0
        .iter()
        .filter(|it| it.answer == Answer::Fails);
    let unpromised = failed.find(|it| !it.is_promised && it.findings.iter().any(is_expected));
    let advice = unpromised.map(|it| {
        format!(
            "To count failures under a fault that is not promised, name it, as in --survives {}.",
            it.name
        )
    });
    classes.iter().flat_map(lines).chain(advice).collect()
}

fn line<'a>(row: &'a Row, campaign: &Campaign) -> Line<'a> {
    let is_under_caveat = row.caveat.is_some() && row.answer == Answer::Fails;
    let mut named = BTreeSet::new();
    let findings = row.findings.iter().map(|at| &campaign.findings.0[at - 1]);
    let findings = findings.filter(|it| named.insert(it.number)).map(|it| {
        let remark = match it {
            _ if it.known.is_some() => " (known)",
            _ if is_under_caveat && !it.is_promised && !it.is_open => " (documented)",
            _ if !it.is_open && it.is_in_doubt() => " (cause not confirmed)",
            _ => "",
        };
        format!("{}{remark}", it.number)
    });
    let findings = Vec::from_iter(findings);
    let noun = if findings.len() == 1 { "finding" } else { "findings" };
    let findings = format!("{noun} {}", findings.join(", "));
    let answer = match row.answer {
        Answer::Holds | Answer::BarelyTested | Answer::NotTested
            if campaign.exercised.has_cut_nothing(row) =>
        {
            "proves nothing: no packet tried to cross a partition. If the clients do the \
             replication, set clients = \"beside\""
                .to_owned()
        }
        Answer::Holds => passed("holds", row),
        Answer::BarelyTested => passed("barely tested", row),
        Answer::Open => format!("a failed run needs a rerun: {findings}"),
        Answer::Fails => format!("{}: {findings}", harm(row, campaign)),
        Answer::Hidden => format!("hidden by {findings}"),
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
        finding: named.first().copied(),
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
        let _ = write!(text, "; may prove little, because even {controls} passed");
    }
    text
}

/// The worst that its findings have done. A broken promise goes before what is excused.
fn harm(row: &Row, campaign: &Campaign) -> &'static str {
    let all = campaign.findings.distinct();
    let findings = row.findings.iter().map(|number| &all[number - 1]);
    let worst = findings.min_by_key(|it| (!it.is_promised, it.harm, it.is_a_stop));
    match worst.map(|it| it.harm) {
        Some(Harm::Loss) => "LOSES acknowledged writes",
        Some(Harm::WrongData) => "serves WRONG data",
        Some(Harm::Divergence) => "replicas DIFFER",
        Some(Harm::FailedCheck) => "FAILS a check",
        Some(Harm::Crash) if worst.is_some_and(|it| it.is_a_stop) => "a node EXITS with an error",
        Some(Harm::Crash) => "a node CRASHES",
        Some(Harm::Outage) => "does NOT RECOVER in time",
        Some(Harm::Bookkeeping) => "keeps WRONG bookkeeping",
        None => "FAILS",
    }
}

pub fn text(campaign: &Campaign) -> String {
    let lines = with_results(campaign);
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
    for line in caveats(campaign) {
        let _ = writeln!(out, "{line}");
    }
    out
}
