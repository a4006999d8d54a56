//! An ID generator must never issue the same ID twice.
//!
//! Based on Jepsen's `unique-ids` test. Duplicates appear if a generator loses its state or if two
//! generators are active at once.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// A single generator, queried through every node.
#[derive(Debug, Clone)]
pub struct UniqueIds;

impl Workload for UniqueIds {
    fn call(&self, _n: u64) -> BoxedStrategy<Call> {
        Just(Call::Generate).boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![Call::Generate]
    }

    /// The probe is also each node's final call. A node that lost its state returns a duplicate id.
    fn probe(&self) -> Call {
        Call::Generate
    }

    fn claim(&self) -> Claim {
        Claim::of("unique-ids")
    }
}
