//! A queue: every enqueued element is dequeued once.
//!
//! Based on Jepsen's `total-queue`. The queue is drained at the end, so every acknowledged element
//! must appear in some result.

use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// A single queue. Operation `n` enqueues element `n`.
#[derive(Debug, Clone)]
pub struct Queue;

impl Workload for Queue {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        // Keep a backlog, so that a failover has elements to lose.
        prop_oneof![
            3 => Just(Call::Enqueue { element: n as i64 }),
            2 => Just(Call::Dequeue)
        ]
        .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        let (first, second) = (Call::Enqueue { element: 1 }, Call::Enqueue { element: 2 });
        vec![first, second, Call::Dequeue, Call::Drain]
    }

    fn final_reads(&self, _issued: u64) -> Vec<Call> {
        vec![Call::Drain]
    }

    fn probe(&self) -> Call {
        Call::Dequeue
    }

    fn claim(&self) -> Claim {
        Claim::of("total-queue")
    }
}
