//! Change streams: every watcher sees a register's writes and deletes once and in the same order.

use faultbench_checkers::Value;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::{Call, Past};
use crate::workload::{Claim, Workload};

/// With so few keys at a time, most deletes find a value.
const KEYS: i64 = 2;
/// The keys change after this many operations, which bounds what a new client has to catch up on.
/// Even at full speed, a stream then lasts longer than a fault.
const OPS_PER_GENERATION: u64 = 500_000;

/// Writes, deletes and watches a few registers. Operation `n` writes the value `n`.
#[derive(Debug, Clone)]
pub struct Watches;

/// A part of a named stream, as recorded in a history. The store has accepted the watch `stream`
/// from the revision `from` on, and has sent `offset` events before these.
pub fn part(stream: i64, from: i64, offset: usize, events: Vec<Value>) -> Value {
    let fields = [
        ("stream", Value::Int(stream)),
        ("from", Value::Int(from)),
        ("offset", Value::Int(offset as i64)),
        ("events", Value::List(events)),
    ];
    Value::Map(
        fields
            .map(|(name, value)| (Value::keyword(name), value))
            .into(),
    )
}

/// The first of the keys that operation `n` may use.
fn first_key(n: u64) -> i64 {
    (n / OPS_PER_GENERATION) as i64 * KEYS
}

impl Workload for Watches {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let (keys, value) = (|| first_key(n)..first_key(n) + KEYS, n as i64);
        let past = prop_oneof![
            1 => Just(Past::Write),
            1 => Just(Past::Delete),
            2 => Just(Past::Compaction),
        ];
        prop_oneof![
            22 => keys().prop_map(move |key| Call::Put { key, value }),
            11 => keys().prop_map(|key| Call::Delete { key }),
            9 => keys().prop_map(|key| Call::Watch { key }),
            5 => (keys(), past).prop_map(|(key, to)| Call::Rewind { key, to }),
            3 => Just(Call::Revision),
        ]
        .boxed()
    }

    fn examples(&self) -> Vec<Call> {
        let (key, to) = (0, Past::Write);
        vec![
            self.probe(),
            Call::Put { key, value: 1 },
            self.probe(),
            Call::Delete { key },
            Call::Rewind { key, to },
            Call::Revision,
        ]
    }

    fn final_reads(&self, issued: u64) -> Vec<Call> {
        let keys = 0..first_key(issued.saturating_sub(1)) + KEYS;
        let watches = keys.map(|key| Call::Watch { key });
        watches.chain([Call::Revision]).collect()
    }

    fn probe(&self) -> Call {
        Call::Watch { key: 0 }
    }

    fn claim(&self) -> Claim {
        Claim::of("watch")
    }

    fn rate_per_s(&self) -> u32 {
        100
    }
}
