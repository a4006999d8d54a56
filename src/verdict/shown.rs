//! Finds a time by which a run had certainly shown a symptom, so that no later fault can be its
//! cause.
//!
//! A finding's own time does not prove that: it may be that of a write, and the proof may rest on
//! later reads. Nor need it be the first of its kind. So the history is checked again, up to the
//! moment before a fault or before the restart at the run's end.

use std::collections::BTreeMap;
use std::io::{BufRead, Read};
use std::ops::Range;
use std::time::Duration;

use faultbench_checkers::check::report::{Finding, Report, Validity};
use faultbench_checkers::consistency::Model;
use serde::Deserialize;

use super::analysis::{Examples, Limits, Request, analyse};
use super::results::Results;
use super::symptom::Shown;
use super::{LAGGING, Symptom, safety};

/// The most beginnings of one history that are checked, and the time for each.
const CHECKS_MAX: usize = 6;
const CHECK_WITHIN: Duration = Duration::from_secs(5);

pub(crate) type History = Box<dyn BufRead + Send>;

/// Notes when each anomaly has first shown, and puts the evidence from that time first.
pub(crate) fn date(
    results: &mut Results,
    injections: &[Range<i64>],
    limits: Limits,
    history: &dyn Fn() -> Option<History>,
) {
    let mut checked = BTreeMap::<i64, Vec<Finding>>::new();
    for symptom in results.symptoms.clone() {
        let is_its = |it: &Finding| Symptom::of_finding(it) == symptom;
        let Some(report) = &results.report else {
            return;
        };
        let Some(at) = report.findings.iter().position(is_its) else {
            continue;
        };
        // A wrong dump or response is its own proof.
        if report.findings[at].is_of_dumps() {
            let times = report.findings.iter().filter(|it| is_its(it));
            let first_ns = times.filter_map(|it| it.time).min();
            let shown = first_ns.map(|ns| Shown::noticed(symptom.clone(), ns, injections));
            results.shown.extend(shown);
            continue;
        }
        // The final reads come before the restart, so nothing is merely late by then.
        let restart = injections
            .iter()
            .find(|it| Some(it.end) == results.restarted_ns);
        let mut ends_ns = Vec::from_iter(restart.map(|it| it.start).or(results.restarted_ns));
        if is_for_good(&report.findings[at], report, results) {
            ends_ns.extend(injections.iter().map(|it| it.start));
        }
        ends_ns.sort_unstable();
        ends_ns.dedup();
        let mut first = None;
        let mut open = &ends_ns[..];
        while let Some(&end_ns) = open.get(open.len() / 2)
            && (checked.len() < CHECKS_MAX || checked.contains_key(&end_ns))
        {
            let check = || findings_before(end_ns, results, limits, history).unwrap_or_default();
            match checked
                .entry(end_ns)
                .or_insert_with(check)
                .iter()
                .find(|it| is_its(it))
            {
                Some(early) => {
                    first = Some((end_ns, early.clone()));
                    open = &open[..open.len() / 2];
                }
                None => open = &open[open.len() / 2 + 1..],
            }
        }
        if let Some(((end_ns, early), report)) = first.zip(results.report.as_mut()) {
            put_first(early, end_ns, at, &mut report.findings);
            let shown = Shown::noticed(symptom, end_ns - 1, injections);
            results.shown.push(shown);
        }
    }
}

/// Unless the finding `at` that position is itself from before `end_ns`.
fn put_first(mut early: Finding, end_ns: i64, at: usize, findings: &mut Vec<Finding>) {
    if findings[at].time < Some(end_ns) || findings[at].anomaly != early.anomaly {
        return;
    }
    let is_as_early = |it: &Finding| {
        Symptom::of_finding(it) == Symptom::of_finding(&early)
            && it.time.is_some_and(|ns| ns < end_ns)
    };
    match findings.iter().position(is_as_early) {
        Some(known) => findings[at..=known].rotate_right(1),
        None => {
            let end_s = end_ns as f64 / 1e9;
            early.summary += &format!(". This covers only the first {end_s:.2} s of the run");
            findings.insert(at, early);
        }
    }
}

/// Whether a history that has this anomaly is wrong however it goes on. Something that is missing
/// may yet turn up, unless every read has to be up to date.
fn is_for_good(finding: &Finding, report: &Report, results: &Results) -> bool {
    if !LAGGING.contains(&finding.anomaly) {
        return finding.anomaly != "lost-event";
    }
    let setting = &results.setting;
    let promised = setting.promised.as_ref().unwrap_or(&setting.consistency);
    let is_linearizable = promised.iter().any(|it| it == Model::Linearizable.name());
    let mut functions = results
        .statistics
        .iter()
        .flat_map(|it| &it.overall.functions);
    let may_lag = !(setting.consistency.is_empty() || is_linearizable)
        || setting.workload().ok().is_none_or(|it| it.converges())
        || functions.any(|it| it.f == "broadcast");
    let has_lagged = report.figures.get("stale").is_some_and(|it| *it != 0);
    !may_lag
        && match finding.anomaly {
            "lost" => report.checker == "set" && !has_lagged,
            "lost-write" => matches!(report.checker, "storage" | "buffered-storage"),
            _ => true,
        }
}

#[derive(Deserialize)]
struct Stamped {
    time: Option<i64>,
}

/// `None` unless the events before that time break a promise.
fn findings_before(
    end_ns: i64,
    results: &Results,
    limits: Limits,
    history: &dyn Fn() -> Option<History>,
) -> Option<Vec<Finding>> {
    let is_earlier = |line: &Vec<u8>| {
        serde_json::from_slice(line).is_ok_and(|it: Stamped| it.time < Some(end_ns))
    };
    let lines = history()?.split(b'\n').map_while(Result::ok);
    let bytes = lines.take_while(is_earlier).map(|it| it.len() as u64 + 1);
    let limits = Limits {
        wall: limits.wall.min(CHECK_WITHIN),
        examples: Examples::Unseen,
        ..limits
    };
    let request = Request::of_run(&results.setting, limits).ok()?;
    let beginning = Box::new(history()?.take(bytes.sum()));
    let report = analyse(beginning, "", &request).ok()?.report;
    (safety(&report, Some(&results.setting)) == Validity::Invalid).then_some(report.findings)
}

#[cfg(all(test, can_run))]
mod tests;
