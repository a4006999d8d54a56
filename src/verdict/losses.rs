//! Counts the acknowledged writes that are gone in a run with a violation.

use faultbench_checkers::formats::{self, ReadOptions};
use faultbench_checkers::registry::model_named;

use super::Symptom;
use super::results::Results;
use super::shown::History;
use crate::runner::RunFacts;

/// Adds the count to the run's report.
pub(crate) fn count(
    results: &mut Results,
    facts: &RunFacts,
    history: &dyn Fn() -> Option<History>,
) {
    let setting = &results.setting;
    // Only a built-in model says what a user's own functions mean.
    let is_understood = match &setting.model {
        Some(model) => model_named(model).is_some(),
        None => setting.custom_workload.is_none(),
    };
    let mut symptoms = results.symptoms.iter();
    if is_understood
        && symptoms.any(Symptom::may_come_from_lost_writes)
        && let Some(report) = results.report.as_mut().filter(|it| it.checker != "bank")
        && let Some(Ok(ops)) = history().map(|it| formats::open(it, "", ReadOptions::default()))
    {
        let restarts_ns = facts.sequel.as_ref().map_or(&[][..], |it| &it.down_ns);
        report.count_lost_writes(ops.map_while(Result::ok), restarts_ns);
    }
}
