//! Sends writes to every node, and queries the node's circuit breaker between writes.
//!
//! Every write goes through the breaker, so the outcomes of writes determine the breaker's state.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// A workload that writes to a few registers and never reads them.
#[derive(Debug, Clone)]
pub struct Breakers;

const KEYS: i64 = 50;

impl Workload for Breakers {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let value = n as i64;
        let write = (0..KEYS).prop_map(move |key| Call::Write { key, value });
        prop_oneof![3 => write, 1 => Just(Call::Breaker)].boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![Call::Write { key: 0, value: 1 }, Call::Breaker]
    }

    fn probe(&self) -> Call {
        Call::Breaker
    }

    fn claim(&self) -> Claim {
        Claim::of("breaker")
    }
}
