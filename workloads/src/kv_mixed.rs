//! Reads and writes registers in the proportions of a standard benchmark.
//!
//! Based on YCSB (Cooper et al., *Benchmarking Cloud Serving Systems with YCSB*, SoCC 2010).
//! Workloads A to F run in turn, for one second each at the default rate. Keys follow Zipf's law:
//! the probability of choosing the `r`-th key is proportional to `1/r`. A range scan becomes
//! individual reads, and a read-modify-write becomes a compare-and-set.

use std::ops::Range;
use std::sync::Arc;

use faultbench_checkers::check::steps::Key;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::workload::{Claim, Workload};

/// The YCSB mixes and their key distribution.
#[derive(Debug, Clone)]
pub struct Mixes {
    /// The cumulative weights of the keys.
    sums: Arc<[u64]>,
}

/// The number of initial keys.
const KEYS: i64 = 50;
const CALLS_PER_MIX: u64 = 400;
/// Mixes D and E insert one new key per this many calls.
const CALLS_PER_INSERT: u64 = 20;
/// The first key's weight. Weights are integers, so that results are the same on every machine.
const WEIGHT: u64 = 1 << 20;

impl Default for Mixes {
    fn default() -> Mixes {
        let weights = (1..=KEYS as u64).map(|rank| WEIGHT / rank);
        let sum = |sum: &mut u64, weight| {
            *sum += weight;
            Some(*sum)
        };
        Mixes {
            sums: weights.scan(0, sum).collect(),
        }
    }
}

impl Mixes {
    /// Generates a 0-based, Zipf-distributed rank.
    fn rank(&self) -> impl Strategy<Value = i64> + use<> {
        let sums = Arc::clone(&self.sums);
        let points: Range<u64> = 0..sums[sums.len() - 1];
        points.prop_map(move |point| sums.partition_point(|sum| *sum <= point) as i64)
    }

    fn read(&self) -> BoxedStrategy<Call> {
        self.rank().prop_map(|key| Call::Read { key }).boxed()
    }

    fn update(&self, n: u64) -> BoxedStrategy<Call> {
        let value = n as i64;
        let write = move |key| Call::Write { key, value };
        self.rank().prop_map(write).boxed()
    }
}

/// The most recently inserted key.
fn newest(n: u64) -> i64 {
    KEYS + (n / CALLS_PER_INSERT) as i64
}

fn insert(n: u64) -> BoxedStrategy<Call> {
    let value = n as i64;
    Just(Call::Write {
        key: newest(n),
        value,
    })
    .boxed()
}

/// Alternates between writes and compare-and-sets on key 0. Each CAS expects the preceding value.
fn modify(n: u64) -> BoxedStrategy<Call> {
    let (key, value) = (0, n as i64);
    let call = match n % 2 {
        0 => Call::Write { key, value },
        _ => Call::Cas {
            key,
            old: value - 1,
            new: value,
        },
    };
    Just(call).boxed()
}

impl Workload for Mixes {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let is_insert = n.is_multiple_of(CALLS_PER_INSERT);
        match n / CALLS_PER_MIX % 6 {
            // A: update heavy.
            0 => prop_oneof![1 => self.read(), 1 => self.update(n)].boxed(),
            // B: read mostly.
            1 => prop_oneof![19 => self.read(), 1 => self.update(n)].boxed(),
            // C: read only.
            2 => self.read(),
            // D: read latest, favoring the newest keys.
            3 if !is_insert => {
                let latest = move |rank| Call::Read {
                    key: newest(n) - rank,
                };
                self.rank().prop_map(latest).boxed()
            }
            // E: range scans, as reads of consecutive keys.
            4 if !is_insert => Just(Call::Read {
                key: n as i64 % KEYS,
            })
            .boxed(),
            3 | 4 => insert(n),
            // F: read-modify-write.
            _ => prop_oneof![1 => self.read(), 1 => modify(n)].boxed(),
        }
    }

    fn examples(&self) -> Vec<Call> {
        crate::register::Registers::default().examples()
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        Some(Call::Read { key: key.number()? })
    }

    fn probe(&self) -> Call {
        Call::Read { key: 0 }
    }

    fn claim(&self) -> Claim {
        Claim::of("cas-register")
    }
}

#[cfg(test)]
mod tests {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;

    use super::*;

    #[test]
    fn few_keys_are_read_most_and_all_are_read() {
        let (mixes, mut runner) = (Mixes::default(), TestRunner::deterministic());
        let mut reads = [0u32; KEYS as usize];
        for _ in 0..20_000 {
            let rank = mixes.rank().new_tree(&mut runner).unwrap().current();
            reads[rank as usize] += 1;
        }
        // With 50 keys, the first two keys have probabilities of 22 % and 11 %.
        assert!((4000..5000).contains(&reads[0]), "{reads:?}");
        assert!((1900..2600).contains(&reads[1]), "{reads:?}");
        assert!(reads.iter().all(|count| *count > 0), "{reads:?}");
    }
}
