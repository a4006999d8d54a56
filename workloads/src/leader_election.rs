//! Asks every node for the current leader and term.
//!
//! Based on figure 3 of Ongaro & Ousterhout, *In search of an understandable consensus algorithm*,
//! USENIX ATC 2014. A node serves the call only if it knows the leader. The measured downtime is
//! therefore the time spent without a leader.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

#[derive(Debug, Clone)]
pub struct Elections;

impl Workload for Elections {
    fn call(&self, _n: u64) -> BoxedStrategy<Call> {
        Just(Call::Inspect).boxed()
    }

    fn examples(&self) -> Vec<Call> {
        vec![Call::Inspect]
    }

    fn probe(&self) -> Call {
        Call::Inspect
    }

    fn claim(&self) -> Claim {
        Claim::of("leader-per-term")
    }
}
