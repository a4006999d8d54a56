//! Tries plans in deterministic simulation, where one run per plan is conclusive.

use std::collections::BTreeSet;
use std::io::Cursor;
use std::time::Instant;

use faultbench_checkers::formats::{self, ReadOptions};
use faultbench_checkers::registry::Words;

use super::Trial;
use super::example;
use super::reruns::Watch;
use super::violation::{Violation, liveness_failure};
use crate::backend::simulation::judged::Judged;
use crate::plan::Plan;
use crate::verdict::analysis::{Examples, Limits};
use crate::verdict::explanation::{Context, Explanation};

pub struct Simulations<'a> {
    violation: &'a Violation,
    until: Instant,
    watch: &'a dyn Watch,
    pub runs: usize,
    /// The anomalies of the last failing plan.
    pub anomalies: BTreeSet<String>,
}

impl<'a> Simulations<'a> {
    pub fn new(violation: &'a Violation, until: Instant, watch: &'a dyn Watch) -> Simulations<'a> {
        Simulations {
            violation,
            until,
            watch,
            runs: 0,
            anomalies: BTreeSet::new(),
        }
    }
}

impl Trial for Simulations<'_> {
    fn still_fails(&mut self, plan: &Plan) -> Option<bool> {
        let left = self.until.checked_duration_since(Instant::now())?;
        self.watch.trying(plan, self.runs);
        self.runs += 1;
        if *self.violation == Violation::not_live() {
            let fails = example(plan, self.violation).is_some();
            if fails {
                self.watch.smaller(plan, self.runs);
            }
            return Some(fails);
        }
        let limits = Limits {
            wall: left,
            examples: Examples::Unseen,
            ..Limits::default()
        };
        // Reject the candidate if it cannot be simulated.
        let report = Judged::of(plan.clone(), limits).ok();
        let report = report.and_then(|judged| judged.results.report);
        let Some(report) = report.filter(|report| self.violation.is_in(report)) else {
            return Some(false);
        };
        self.watch.smaller(plan, self.runs);
        let findings = report.findings.iter();
        self.anomalies = findings.map(|finding| finding.anomaly.to_owned()).collect();
        Some(true)
    }
}

/// Simulates a failing plan again to record the responses to its calls.
pub fn example(plan: &Plan, violation: &Violation) -> Option<Explanation> {
    let Judged {
        results, history, ..
    } = Judged::of(plan.clone(), Limits::default()).ok()?;
    let reader = formats::open(Box::new(Cursor::new(history)), "", ReadOptions::default()).ok()?;
    let history: Vec<_> = reader.map_while(Result::ok).collect();
    if *violation == Violation::not_live() {
        let failure = liveness_failure(&results.verdict.liveness.problems, &history)?;
        return Some(example::of(failure, history));
    }
    let context = Context {
        words: &Words::default(),
        statistics: &results.statistics?,
        faults: &results.faults,
    };
    let findings = context.explain(&results.report?.findings, history.iter().cloned());
    let finding = findings
        .into_iter()
        .find(|finding| finding.anomaly == violation.anomaly)?;
    Some(example::of(finding, history))
}
