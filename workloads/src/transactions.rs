//! Transactions that write and read several keys.
//!
//! Based on Jepsen's `list-append` and `rw-register` (Kingsbury & Alvaro, *Elle*, VLDB 2020). A
//! list records the order of its appends, so reads reveal the dependencies between transactions. A
//! register reveals only its last value, but is useful for stores that have no lists.

use faultbench_checkers::check::steps::Key;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::{Call, Step};
use crate::workload::{Claim, Workload};

/// The shape of transactions and their distribution over keys.
#[derive(Debug, Clone)]
pub struct Transactions {
    /// Keys in use at a time.
    pub active_keys: i64,
    /// The active keys are replaced after this many transactions, to keep lists short.
    pub txns_per_generation: u64,
    /// The maximum number of steps per transaction.
    pub steps_max: usize,
    /// Builds a step that writes a unique value to a key.
    write: fn(i64, i64) -> Step,
    read: fn(i64) -> Step,
    model: &'static str,
}

impl Transactions {
    pub fn on_lists() -> Transactions {
        Transactions {
            active_keys: 6,
            txns_per_generation: 300,
            steps_max: 4,
            write: |key, element| Step::Append { key, element },
            read: |key| Step::Read { key },
            model: "list-append",
        }
    }

    pub fn on_registers() -> Transactions {
        Transactions {
            write: |key, value| Step::Write { key, value },
            read: |key| Step::ReadRegister { key },
            model: "rw-register",
            ..Transactions::on_lists()
        }
    }

    fn keys_from(&self, n: u64) -> i64 {
        (n / self.txns_per_generation) as i64 * self.active_keys
    }

    fn read_alone(&self, key: i64) -> Call {
        Call::Txn {
            ops: vec![(self.read)(key)],
        }
    }
}

impl Workload for Transactions {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let first = self.keys_from(n);
        let unique = n as i64 * self.steps_max as i64;
        let step = (0..self.active_keys, any::<bool>());
        let (write, read) = (self.write, self.read);
        vec(step, 1..=self.steps_max)
            .prop_map(move |steps| {
                let step = |(value, (key, is_read)): (i64, (i64, bool))| {
                    if is_read { read(first + key) } else { write(first + key, value) }
                };
                let ops = (unique..).zip(steps).map(step).collect();
                Call::Txn { ops }
            })
            .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        let ops = vec![(self.write)(0, 1), (self.read)(0)];
        vec![Call::Txn { ops }]
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        Some(self.read_alone(key.number()?))
    }

    fn probe(&self) -> Call {
        self.read_alone(0)
    }

    fn claim(&self) -> Claim {
        Claim::of(self.model)
    }
}
