//! Writes registers during faults and reads them only after healing. Every node must then return
//! the last value written.
//!
//! A *last writer wins* store guarantees only convergence, so reads during faults cannot show a
//! violation. Values are unique, so each read identifies the write W that it observed. The read is
//! a violation if another successful write to the key started after W was acknowledged.

use faultbench_checkers::check::steps::Key;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// Writes to randomly chosen registers.
#[derive(Debug, Clone)]
pub struct LastWrite {
    pub keys: i64,
}

impl Default for LastWrite {
    fn default() -> LastWrite {
        LastWrite { keys: 50 }
    }
}

/// A register that is never written.
const UNTOUCHED: i64 = -1;

impl Workload for LastWrite {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let value = n as i64;
        (0..self.keys)
            .prop_map(move |key| Call::Write { key, value })
            .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![Call::Write { key: 0, value: 1 }, Call::Read { key: 0 }]
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        Some(Call::Read { key: key.number()? })
    }

    fn probe(&self) -> Call {
        Call::Read { key: UNTOUCHED }
    }

    fn claim(&self) -> Claim {
        Claim::of("register")
    }
}
