//! All anomaly names, so that a gate file cannot expect an anomaly that no checker reports.

use faultbench_checkers::consistency::ANOMALIES;

use crate::names;

/// Violations of invariants and session guarantees, which `ANOMALIES` does not list.
const OF_INVARIANTS: &[&str] = &[
    // Sets and queues.
    "lost",
    "unexpected",
    "duplicated",
    "stale",
    // A bank.
    "wrong-total",
    "negative-balance",
    "missing-account",
    "unexpected-account",
    // Counters.
    "out-of-bounds",
    "non-monotonic-read",
    // Locks and leaders.
    "two-holders",
    "token-not-larger",
    "two-leaders",
    // Circuit breakers.
    "skipped-state",
    "served-while-open",
    "held-up-while-open",
    "stuck-breaker",
    // Sessions.
    "non-monotonic-write",
    "write-without-its-reads",
    "causal-violation",
    "no-common-order",
    "cyclic-causality",
    "cyclic-conflicts",
    "aborted-read",
    "intermediate-read",
];

/// All anomaly names, as they appear in reports.
pub fn known() -> impl Iterator<Item = &'static str> {
    let of_models = ANOMALIES.iter().map(|row| row.name);
    OF_INVARIANTS.iter().copied().chain(of_models)
}

/// Returns an anomaly's canonical name. The error suggests alternatives.
pub fn named(typed: &str) -> Result<String, String> {
    let found = names::find(typed, known()).map(str::to_owned);
    found.ok_or_else(|| names::missing("anomaly", typed, known()))
}
