//! Reads, writes and compare-and-sets on short-lived registers.
//!
//! Linearizability can be checked key by key (Herlihy & Wing, *Linearizability*, 1990, theorem 1).
//! A run uses many keys to keep each key's history small. Written values are unique, so stale reads
//! are unambiguous and checking takes polynomial time (Gibbons & Korach, *Testing Shared Memories*,
//! 1997).

use faultbench_checkers::check::steps::Key;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// How operations are distributed over keys.
#[derive(Debug, Clone)]
pub struct Registers {
    /// Keys in use at a time.
    pub active_keys: u64,
    /// The active keys are replaced with new keys after this many operations.
    pub ops_per_generation: u64,
}

impl Default for Registers {
    fn default() -> Registers {
        Registers {
            active_keys: 4,
            ops_per_generation: 1200,
        }
    }
}

/// A compare-and-set takes its expected value from one of the last `CAS_GUESSES` operations on its
/// key. With this many candidates, both success and failure are common.
const CAS_GUESSES: u64 = 4;

impl Registers {
    fn keys_from(&self, n: u64) -> i64 {
        (n / self.ops_per_generation * self.active_keys) as i64
    }
}

impl Workload for Registers {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let key = self.keys_from(n) + (n % self.active_keys) as i64;
        let unique = n as i64;
        let active_keys = self.active_keys as i64;
        let cas = (1..=CAS_GUESSES as i64).prop_map(move |back| Call::Cas {
            key,
            old: unique - back * active_keys,
            new: unique,
        });
        prop_oneof![
            2 => Just(Call::Read { key }),
            1 => Just(Call::Write { key, value: unique }),
            1 => cas
        ]
        .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        let cas = Call::Cas {
            key: 0,
            old: 1,
            new: 2,
        };
        vec![Call::Write { key: 0, value: 1 }, cas, Call::Read { key: 0 }]
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        Some(Call::Read { key: key.number()? })
    }

    fn probe(&self) -> Call {
        Call::Read { key: 0 }
    }

    fn claim(&self) -> Claim {
        Claim::of("cas-register")
    }
}
