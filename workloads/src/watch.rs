//! Change streams: every watcher sees a register's writes once and in the same order.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// The key changes after this many operations, so that a new client has few events to replay.
const OPS_PER_KEY: u64 = 1000;

/// Writes and watches one register at a time. Operation `n` writes the value `n`.
#[derive(Debug, Clone)]
pub struct Watches;

impl Workload for Watches {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let (key, value) = ((n / OPS_PER_KEY) as i64, n as i64);
        prop_oneof![Just(Call::Put { key, value }), Just(Call::Watch { key })].boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![self.probe(), Call::Put { key: 0, value: 1 }, self.probe()]
    }

    fn final_reads(&self, issued: u64) -> Vec<Call> {
        let last = (issued.saturating_sub(1) / OPS_PER_KEY) as i64;
        (0..=last).map(|key| Call::Watch { key }).collect()
    }

    fn probe(&self) -> Call {
        Call::Watch { key: 0 }
    }

    fn claim(&self) -> Claim {
        Claim::of("watch")
    }

    fn rate_per_s(&self) -> u32 {
        100
    }
}
