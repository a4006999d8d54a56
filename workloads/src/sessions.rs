//! Tests session guarantees with clients that move between nodes.
//!
//! Based on Terry et al., *Session Guarantees for Weakly Consistent Replicated Data*, PDIS 1994.
//! The guarantees are read-your-writes, monotonic reads, monotonic writes and writes-follow-reads.
//! Most of these guarantees hold trivially for a client that stays on one node.

use faultbench_checkers::check::steps::Key;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// Uses few registers, so that clients revisit them often.
#[derive(Debug, Clone)]
pub struct Sessions {
    /// Registers in use at a time.
    pub active_keys: i64,
    /// The active registers are replaced with new registers after this many calls.
    pub calls_per_generation: u64,
}

impl Default for Sessions {
    fn default() -> Sessions {
        Sessions {
            active_keys: 3,
            calls_per_generation: 800,
        }
    }
}

impl Sessions {
    fn keys_from(&self, n: u64) -> i64 {
        (n / self.calls_per_generation) as i64 * self.active_keys
    }
}

impl Workload for Sessions {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let first = self.keys_from(n);
        let key = first..first + self.active_keys;
        let value = n as i64;
        prop_oneof![
            2 => key.clone().prop_map(|key| Call::Read { key }),
            1 => key.prop_map(move |key| Call::Write { key, value })
        ]
        .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![Call::Write { key: 0, value: 1 }, Call::Read { key: 0 }]
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        Some(Call::Read { key: key.number()? })
    }

    fn probe(&self) -> Call {
        Call::Read { key: 0 }
    }

    fn claim(&self) -> Claim {
        Claim {
            consistency: &[
                "read-your-writes",
                "monotonic-reads",
                "monotonic-writes",
                "writes-follow-reads",
            ],
            ..Claim::of("register")
        }
    }

    fn moves_sessions(&self) -> bool {
        true
    }
}
