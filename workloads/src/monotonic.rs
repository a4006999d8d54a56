//! Increment-only registers: a client's reads must never go backward.
//!
//! Based on Jepsen's `monotonic` tests. A read may be stale, for example after a failover, but it
//! must not return less than the same client's previous read.

use faultbench_checkers::check::steps::Key;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// Increments and reads a few registers.
#[derive(Debug, Clone)]
pub struct Growing;

/// The number of registers is small, so that each client reads every register often.
const KEYS: i64 = 4;

impl Workload for Growing {
    fn call(&self, _n: u64) -> BoxedStrategy<Call> {
        prop_oneof![
            1 => (0..KEYS).prop_map(|key| Call::Inc { key }),
            1 => (0..KEYS).prop_map(|key| Call::Read { key })
        ]
        .boxed()
    }

    /// The checker gives no verdict without two reads of a key.
    fn examples(&self) -> Vec<Call> {
        let read = Call::Read { key: 0 };
        vec![Call::Inc { key: 0 }, read.clone(), read]
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        Some(Call::Read { key: key.number()? })
    }

    fn probe(&self) -> Call {
        Call::Read { key: 0 }
    }

    fn claim(&self) -> Claim {
        Claim::of("monotonic")
    }
}
