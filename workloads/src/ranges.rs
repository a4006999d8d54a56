//! Transactions that write, read and delete rows, and scan ranges of keys.
//!
//! A scan also observes which keys are absent, so it can show phantoms: rows that a concurrent
//! transaction inserts into the scanned range. An absence proves most while nobody has deleted the
//! key, so the workload moves on to fresh keys often.

use faultbench_checkers::check::steps::Key;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::{Call, Step};
use crate::workload::{Claim, Workload};

/// The number of keys in use at a time.
const ACTIVE_KEYS: i64 = 12;

/// The active keys are replaced after this many transactions.
const TXNS_PER_GENERATION: u64 = 24;

/// The maximum number of steps per transaction.
const STEPS_MAX: i64 = 4;

/// Each scan at the end of a run covers so many keys.
const KEYS_PER_FINAL_SCAN: i64 = 8 * ACTIVE_KEYS;

#[derive(Debug, Clone, Copy)]
pub struct Ranges;

fn first_key(n: u64) -> i64 {
    (n / TXNS_PER_GENERATION) as i64 * ACTIVE_KEYS
}

fn scan(from: i64, keys: i64) -> Call {
    let to = from + keys;
    Call::Txn {
        ops: vec![Step::Scan { from, to }],
    }
}

impl Workload for Ranges {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let first = first_key(n);
        let step = move |(value, (kind, one, other)): (i64, (u8, i64, i64))| {
            let key = first + one;
            match kind {
                0..4 => Step::Scan {
                    from: first + one.min(other) / 2,
                    to: first + (one.max(other) + ACTIVE_KEYS) / 2 + 1,
                },
                4..8 => Step::Write { key, value },
                8 => Step::ReadRegister { key },
                _ => Step::Delete { key },
            }
        };
        let unique = n as i64 * STEPS_MAX + 1;
        vec(
            (0..10u8, 0..ACTIVE_KEYS, 0..ACTIVE_KEYS),
            1..=STEPS_MAX as usize,
        )
        .prop_map(move |steps| Call::Txn {
            ops: (unique..).zip(steps).map(step).collect(),
        })
        .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        let ops = vec![
            Step::Write { key: 0, value: 1 },
            Step::Write { key: 1, value: 2 },
            Step::Delete { key: 1 },
            Step::ReadRegister { key: 0 },
            Step::Scan { from: 0, to: 2 },
        ];
        vec![Call::Txn { ops }]
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        let key = key.number()?;
        Some(scan(key - key % KEYS_PER_FINAL_SCAN, KEYS_PER_FINAL_SCAN))
    }

    /// Deletes a third of the oldest keys for good, and overwrites another third.
    fn revision(&self, n: u64) -> Vec<Call> {
        let update = |key: i64| {
            let value = n as i64 * STEPS_MAX + 1 + key / 3;
            let ops = vec![
                Step::Delete { key },
                Step::Write {
                    key: key + 1,
                    value,
                },
            ];
            Call::Txn { ops }
        };
        (0..2 * ACTIVE_KEYS).step_by(3).map(update).collect()
    }

    fn probe(&self) -> Call {
        scan(0, ACTIVE_KEYS)
    }

    fn claim(&self) -> Claim {
        Claim::of("rw-range")
    }
}
