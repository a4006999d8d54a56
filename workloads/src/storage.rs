//! Batches, deletes, scans, maintenance and reopening, for a storage engine behind a driver.

use std::time::Duration;

use proptest::collection::btree_map;
use proptest::prelude::*;

use crate::call::Call;
pub use crate::call::storage::{StorageCall, Write};
use crate::workload::{Claim, NUMBERS_PER_REVISION, Pace, Paces, Workload};

/// Half of the writes go to the hot keys. The others stay long enough to reach the engine's oldest
/// files.
const KEYS: i64 = 64;
const HOT_KEYS: i64 = 8;
const WRITES_PER_BATCH_MAX: usize = 8;
/// Every other stretch of calls, and so the first, has no maintenance and no reopening. These empty
/// the logs and buffers, and sync what the engine has forgotten.
const CALLS_PER_STRETCH: u64 = 80;
/// No call of the load writes a value this large.
const FINAL_VALUE_MIN: i64 = 1_000_000_000;
const REVISED_VALUE_MIN: i64 = 2 * FINAL_VALUE_MIN;

#[derive(Debug, Clone, Copy)]
pub struct Storage {
    /// Whether batches are durable only after a flush.
    pub is_buffered: bool,
}

fn key() -> impl Strategy<Value = i64> {
    prop_oneof![(0..HOT_KEYS).prop_map(|it| it * (KEYS / HOT_KEYS)), 0..KEYS]
}

fn batch(n: u64, writes_max: usize) -> impl Strategy<Value = StorageCall> {
    let first = n as i64 * WRITES_PER_BATCH_MAX as i64 + 1;
    btree_map(key(), proptest::bool::weighted(0.8), 1..=writes_max).prop_map(move |keys| {
        let write = |(value, (key, is_set)): (i64, (i64, bool))| Write {
            key,
            value: is_set.then_some(value),
        };
        StorageCall::Batch((first..).zip(keys).map(write).collect())
    })
}

impl Workload for Storage {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let flush = if self.is_buffered {
            Just(StorageCall::Flush).boxed()
        } else {
            batch(n, 1).boxed()
        };
        let unless_calm = |call: StorageCall| match (n / CALLS_PER_STRETCH).is_multiple_of(2) {
            true => batch(n, 1).boxed(),
            false => Just(call).boxed(),
        };
        let scan = |(from, keys): (i64, i64)| StorageCall::Scan {
            from,
            to: from + keys,
        };
        let calls = prop_oneof![
            37 => batch(n, 1),
            22 => batch(n, WRITES_PER_BATCH_MAX),
            8 => flush,
            12 => key().prop_map(StorageCall::Get),
            13 => (0..KEYS, 1..KEYS / 2).prop_map(scan),
            4 => unless_calm(StorageCall::Maintain),
            4 => unless_calm(StorageCall::Reopen),
        ];
        calls.prop_map(Call::from).boxed()
    }

    fn examples(&self) -> Vec<Call> {
        let others = [StorageCall::Get(0).into(), self.probe()];
        self.final_updates(0).into_iter().chain(others).collect()
    }

    fn final_updates(&self, n: u64) -> Vec<Call> {
        let write = |nth: i64| {
            let number = 3 * n as i64 + nth;
            Write {
                key: number % KEYS,
                value: (nth < 2).then_some(FINAL_VALUE_MIN + number),
            }
        };
        let batch = StorageCall::Batch((0..3).map(write).collect());
        let flush = self.is_buffered.then_some(StorageCall::Flush);
        [batch]
            .into_iter()
            .chain(flush)
            .chain([StorageCall::Maintain, StorageCall::Reopen])
            .map(Call::from)
            .collect()
    }

    fn other_reads(&self) -> Vec<Call> {
        let part = |from| StorageCall::Scan {
            from,
            to: from + KEYS / 4,
        };
        let others = (0..KEYS)
            .map(StorageCall::Get)
            .chain([1, KEYS / 2 + 1].map(part));
        others.map(Call::from).collect()
    }

    /// Of each eight keys, it overwrites one, deletes one for good, and has one come and go. The
    /// others must outlast that.
    fn revision(&self, n: u64) -> Vec<Call> {
        let round = (n / NUMBERS_PER_REVISION) as i64;
        let batch = |first: i64| {
            let sets = |nth: i64| {
                (0..KEYS)
                    .step_by(8)
                    .filter(move |it| it % 16 == first)
                    .map(move |it| it + nth)
            };
            let write = |key, is_set: bool| Write {
                key,
                value: is_set.then_some(REVISED_VALUE_MIN + round * KEYS + key),
            };
            let writes = (sets(0).map(|key| write(key, true)))
                .chain(sets(1 + round % 2).map(|key| write(key, false)))
                .chain(sets(3).map(|key| write(key, round % 2 == 0)));
            StorageCall::Batch(writes.collect())
        };
        let flush = self.is_buffered.then_some(StorageCall::Flush);
        [0, 8]
            .map(batch)
            .into_iter()
            .chain(flush)
            .map(Call::from)
            .collect()
    }

    fn probe(&self) -> Call {
        StorageCall::Scan { from: 0, to: KEYS }.into()
    }

    fn claim(&self) -> Claim {
        Claim::of(if self.is_buffered { "buffered-storage" } else { "storage" })
    }

    fn needs_library(&self) -> bool {
        true
    }

    fn rate_per_s(&self) -> u32 {
        100
    }

    fn clients(&self, _: usize) -> usize {
        1
    }

    /// A call may have to wait for a recovery or a compaction.
    fn op_timeout(&self) -> Duration {
        Duration::from_secs(10)
    }

    fn paces(&self, _: usize) -> Option<Paces> {
        let pace = |rate_per_s| Pace {
            rate_per_s,
            clients: 1,
        };
        Some(Paces {
            light: pace(20),
            usual: pace(50),
            heavy: pace(200),
        })
    }
}
