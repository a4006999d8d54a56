//! Finds a time by which a run had certainly shown a symptom, so that no later fault can be its
//! cause.
//!
//! A finding's own time does not prove that: it may be that of a write, and the proof may rest on
//! later reads. So the history is checked again, up to the moment before a fault.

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
const CHECKS_MAX: usize = 4;
const CHECK_WITHIN: Duration = Duration::from_secs(5);

type History = Box<dyn BufRead + Send>;

/// The anomalies of the run that its history proves before one of the injections.
pub(crate) fn anomalies(
    results: &Results,
    injections: &[Range<i64>],
    limits: Limits,
    history: &dyn Fn() -> Option<History>,
) -> Vec<Shown> {
    let mut shown = Vec::new();
    let Some(report) = &results.report else {
        return shown;
    };
    let mut open = Vec::from_iter(report.findings.iter().filter(|it| {
        results.symptoms.contains(&Symptom::of_finding(it)) && is_for_good(it, report, results)
    }));
    // A wrong dump or response is its own proof.
    for finding in open.extract_if(.., |it| it.is_of_dumps()) {
        let noticed = |ns| Shown::noticed(Symptom::of_finding(finding), ns, injections);
        shown.extend(finding.time.map(noticed));
    }
    let mut checked_ns = None;
    for _ in 0..CHECKS_MAX {
        let starts = injections.iter().map(|it| it.start);
        let follows = |ns: &i64| open.iter().any(|it| it.time.max(checked_ns) < Some(*ns));
        let Some(end_ns) = starts.filter(follows).min() else {
            break;
        };
        checked_ns = Some(end_ns);
        let found = findings_before(end_ns, results, limits, history).unwrap_or_default();
        for symptom in found.iter().map(Symptom::of_finding) {
            let before = open.len();
            open.retain(|it| Symptom::of_finding(it) != symptom);
            if open.len() < before {
                shown.push(Shown::noticed(symptom, end_ns - 1, injections));
            }
        }
    }
    shown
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
