//! Runs the candidates of [`groups`], and keeps what a campaign needs to know of the result.

use std::path::PathBuf;

use faultbench_checkers::check::report::{Finding, Validity};
use faultbench_workloads::Call;
use faultbench_workloads::grammar::{GrammarCall, Group};
use serde::{Deserialize, Serialize};

use super::groups::{self, Seen, Start};
use super::recorded::Recorded;
use crate::backend::lifecycle::Judged;
use crate::faults::effects::Milder;
use crate::plan::Plan;
use crate::series::reruns::runner::{Order, Reruns, Wanted};
use crate::text::file::replace;
use crate::text::json;
use crate::verdict::explanation::Explanation;
use crate::verdict::requests::{Requests, Sent};
use crate::verdict::results::Results;
use crate::verdict::run_dir::{RunDir, cannot_write};
use crate::verdict::{Exit, Symptom};

/// In the search for a hang or a crash, the store gets this long to serve, or this many times as
/// long as its start took.
const DEADLINE_MS_MIN: u64 = 3000;
const DEADLINE_STARTS: u64 = 4;

/// The operations of a smallest plan, in a file beside it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Summary {
    pub text: String,
    pub requests: Requests,
    /// The name of the last operation before the last fault, or else of the last one at all.
    pub decisive: Option<String>,
    pub faults: usize,
    /// The plan has passed without each of its faults and operations.
    pub is_least: bool,
    /// See [`lacks_sync`].
    pub lacks_sync: bool,
}

impl Summary {
    pub(super) fn of(plan: &Plan, example: &Explanation, is_least: bool) -> Summary {
        let mut operations = plan.ops.iter().filter_map(|op| match &op.call {
            Call::Grammar { call } => match &**call {
                GrammarCall::Op(it) => Some((op.at_us, it.name)),
                _ => None,
            },
            _ => None,
        });
        let fault_us = plan.faults.iter().map(|it| it.start_ms * 1000).max();
        let before = operations.clone().rfind(|it| Some(it.0) < fault_us);
        Summary {
            text: format!("{}: {}", example.title, example.text),
            requests: example.requests.clone().unwrap_or_default(),
            decisive: before.or(operations.next_back()).map(|it| it.1.to_owned()),
            faults: plan.faults.len(),
            is_least,
            lacks_sync: false,
        }
    }

    fn path(run: &RunDir, symptom: usize) -> PathBuf {
        run.smallest_of(symptom).with_extension("requests.json")
    }

    pub fn read(run: &RunDir, symptom: usize) -> Option<Summary> {
        json::from_str(&std::fs::read_to_string(Summary::path(run, symptom)).ok()?).ok()
    }

    pub(super) fn write(&self, run: &RunDir, symptom: usize) -> Result<(), String> {
        let path = Summary::path(run, symptom);
        let text = serde_json::to_vec_pretty(self).map_err(|error| error.to_string())?;
        replace(&path, text).map_err(|error| cannot_write(&path, &error))
    }
}

/// Leaves the failing plans in `reruns`. Returns whether the last is the least, or `None` if no key
/// group fails by itself.
pub(super) fn search(
    recorded: &Recorded,
    results: &Results,
    symptom: &Symptom,
    reruns: &mut Reruns<'_>,
) -> Option<bool> {
    let last_ns = recorded.of_grammar.iter().map(|it| it.at_ns).max()?;
    let mut findings = results.report.iter().flat_map(|it| &it.findings);
    let finding = findings.find(|it| it.is_of_dumps() && Symptom::of_finding(it) == *symptom);
    let end_ns = finding.and_then(|it| it.time).or(results.shown_ns(symptom));
    let group = finding.and_then(|it: &Finding| Group::from_name(it.details["group"].as_str()?));
    let start = Start::of(
        recorded,
        group,
        end_ns.unwrap_or(last_ns.max(recorded.last_ns)),
    );
    let start_ms = results.times_ms.ready.unwrap_or_default();
    let deadline_ms = DEADLINE_MS_MIN.max(start_ms.saturating_mul(DEADLINE_STARTS));
    // A shorter deadline could cause the other outages.
    let is_hurried =
        matches!(symptom, Symptom::Crash { .. }) || group.is_some() && symptom.is_outage();
    let is_wanted = std::rc::Rc::clone(&reruns.is_wanted);
    groups::shrink(&start, &mut |plan, is_alone| {
        let mut tried = plan.clone();
        if is_hurried {
            tried.setting.recovery_deadline_ms = deadline_ms.min(plan.setting.recovery_deadline_ms);
        }
        let (mut seen, mut example) = (Seen::default(), None);
        reruns.each(
            &mut [tried].into_iter(),
            Order::AsStarted,
            &mut |_, ran, failure| {
                seen = ran
                    .fresh()
                    .map(|run| seen_in(run, plan, &*is_wanted))
                    .unwrap_or_default();
                example = failure;
                true
            },
        )?;
        if is_alone && seen.has_symptom {
            reruns.note(plan, example.unwrap_or_default());
        }
        Some(seen)
    })
}

/// Whether a plan that fails with power cuts passes with kills in their place. The store has then
/// left out a sync, whichever operations show that.
pub(super) fn lacks_sync(plan: &Plan, reruns: &mut Reruns<'_>) -> bool {
    let mut with_kills = plan.clone();
    for planned in &mut with_kills.faults {
        let action = &mut planned.fault.action;
        if action.effects().is_power_cut() && !action.effects().is_after_the_run() {
            *action = action.reduced_to(Milder::Kill);
            planned.kind = None;
        }
    }
    if with_kills.faults == plan.faults {
        return false;
    }
    with_kills.setting.nemesis.clear();
    let mut has_passed = false;
    let plans = &mut [with_kills].into_iter();
    reruns.each(plans, Order::AsStarted, &mut |_, ran, _| {
        has_passed = ran.record.exit() == Exit::Valid;
        true
    });
    has_passed
}

fn seen_in(run: &Judged, plan: &Plan, is_wanted: &Wanted<'_>) -> Seen {
    let results = &run.results;
    let report = results
        .report
        .iter()
        .filter(|it| it.validity == Validity::Invalid);
    let listed = report.filter_map(|it| it.figures.get("failed_groups")?.as_array());
    let failed = Vec::from_iter(listed.flatten().filter_map(|it| {
        let symptom = Symptom::anomaly(it["anomaly"].as_str()?, it["subject"].as_str());
        Group::from_name(it["group"].as_str()?).filter(|_| is_wanted(&symptom, results))
    }));
    // The updates after the load have groups of their own.
    let is_candidate = |group: &Group| {
        let mut calls = plan.ops.iter().map(|it| &it.call);
        calls.any(|it| matches!(it, Call::Grammar { call } if call.group() == Some(*group)))
    };
    let mut functions = results
        .statistics
        .iter()
        .flat_map(|it| &it.overall.functions);
    let history = functions
        .any(|it| it.info > 0)
        .then(|| run.dir()?.read_history().ok());
    let history = history.flatten().unwrap_or_default();
    Seen {
        has_symptom: match failed.is_empty() {
            true => results.symptoms.iter().any(|it| is_wanted(it, results)),
            false => failed.iter().any(is_candidate),
        },
        unanswered: Sent::all_in(&history)
            .into_iter()
            .find(Sent::is_unknown)
            .map(|it| it.group),
        failed,
    }
}
