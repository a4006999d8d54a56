//! How long things have taken in earlier runs.

use std::collections::BTreeMap;

use crate::text::names::Name;
use crate::verdict::results::Results;

pub const RECOVERY_MS_MIN: u64 = 1_000;

#[derive(Default)]
pub struct Timing {
    /// The shortest start of a cluster.
    start_ms: Option<u64>,
    /// The longest fault of each family.
    pub(super) faults_ms: BTreeMap<Name, u64>,
}

impl Timing {
    pub fn learn(&mut self, results: &Results) {
        self.start_ms = self
            .start_ms
            .into_iter()
            .chain(results.times_ms.ready)
            .min();
        let observed = results.faults.iter().filter(|it| it.observed());
        // A fault that has met a crash may have waited for a deadline.
        for fault in observed.filter(|_| results.verdict.liveness.ok()) {
            let took_ns = fault.end_ns.unwrap_or_default() - fault.begin_ns.unwrap_or_default();
            let longest = self.faults_ms.entry(fault.family).or_default();
            *longest = (*longest).max(took_ns.unsigned_abs() / 1_000_000);
        }
    }

    pub(super) fn recovery_ms(&self) -> u64 {
        RECOVERY_MS_MIN.max(self.start_ms.unwrap_or_default()) + 500
    }
}
