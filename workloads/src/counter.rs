//! A counter: no acknowledged increment is lost.
//!
//! Based on Jepsen's `counter` test.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

#[derive(Debug, Clone)]
pub struct Counter;

const BY_MAX: i64 = 5;

impl Workload for Counter {
    fn call(&self, _n: u64) -> BoxedStrategy<Call> {
        let increment = (1..=BY_MAX).prop_map(|by| Call::Increment { by });
        prop_oneof![4 => increment, 1 => Just(Call::ReadCounter)].boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![Call::Increment { by: 1 }, Call::ReadCounter]
    }

    fn probe(&self) -> Call {
        Call::ReadCounter
    }

    fn claim(&self) -> Claim {
        Claim::of("counter-bounds")
    }
}
