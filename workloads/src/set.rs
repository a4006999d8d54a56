//! A grow-only set: every acknowledged element must be present at the end.
//!
//! Based on Jepsen's `set` and `set-full` tests. Elements are unique, and intermediate reads show
//! when an element was lost.
//!
//! If `add` calls are recorded as `broadcast`, as in Jepsen's Maelstrom, only eventual consistency
//! is required: reads may miss an element for a while.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// A single set. Operation `n` adds element `n`. Reads are rare because they return the whole set.
#[derive(Debug, Clone)]
pub struct GrowingSet {
    add: fn(i64) -> Call,
}

impl GrowingSet {
    /// A set whose elements must be visible immediately.
    pub fn of_adds() -> GrowingSet {
        GrowingSet {
            add: |element| Call::Add { element },
        }
    }

    /// A set whose elements must be visible eventually.
    pub fn of_broadcasts() -> GrowingSet {
        GrowingSet {
            add: |element| Call::Broadcast { element },
        }
    }
}

const ADDS_PER_READ: u32 = 40;

impl Workload for GrowingSet {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        prop_oneof![
            ADDS_PER_READ => Just((self.add)(n as i64)),
            1 => Just(Call::ReadSet)
        ]
        .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![(self.add)(1), Call::ReadSet]
    }

    fn probe(&self) -> Call {
        Call::ReadSet
    }

    fn claim(&self) -> Claim {
        Claim::of("set")
    }
}
