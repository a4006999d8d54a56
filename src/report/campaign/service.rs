//! Warns of a store that has served badly, which breaks no promise.

use std::collections::BTreeMap;

use faultbench_checkers::statistics::Undisturbed;

use crate::report::layout::counted;
use crate::series::campaign::{Campaign, Strategy};
use crate::text::clip::escaped;

/// Failures are many if they reach both this number and this share of a workload's calls.
const MANY_CALLS: u64 = 20;
const MANY_PERCENT: u64 = 10;
/// The usual election takes a few seconds.
const SLOW_RECOVERY_MS: u64 = 10_000;

pub(super) fn warnings(campaign: &Campaign) -> Vec<String> {
    let mut workloads = BTreeMap::<&str, Undisturbed>::new();
    let mut slow_ms = Vec::new();
    let all = campaign.combinations.iter();
    for combination in all.filter(|it| it.strategy != Strategy::Control) {
        let sum = workloads.entry(&combination.workload).or_default();
        for service in combination.runs.iter().flat_map(|it| &it.service) {
            sum.completed += service.undisturbed.completed;
            sum.unserved += service.undisturbed.unserved;
            slow_ms.extend(service.recovery_ms.filter(|it| *it >= SLOW_RECOVERY_MS));
        }
    }
    workloads.retain(|_, it| {
        it.unserved >= MANY_CALLS && 100 * it.unserved >= MANY_PERCENT * it.completed
    });
    let failed = workloads.iter().map(|(name, it)| {
        format!(
            "Warning: while no fault was active, {} of {} operations of {} failed or timed out.",
            it.unserved,
            it.completed,
            escaped(name)
        )
    });
    let slow = slow_ms.iter().max().map(|ms| {
        format!(
            "Warning: recovery was slow in {}, and took up to {} s after the last fault.",
            counted(slow_ms.len(), "run"),
            ms / 1000
        )
    });
    failed.chain(slow).collect()
}
