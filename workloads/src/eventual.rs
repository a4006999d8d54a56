//! Plain writes and reads for a store whose reads may lag. They take the place of the calls of
//! `register`, `last-write` and `key-value`.
//!
//! Only the final reads can show a loss, and an overwrite would hide it. So two keys in three are
//! written once, and all are read at the end. The third gets writes that contend, which the
//! replicas must put into the same order.

use faultbench_checkers::eventual;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::key_value::{self, KEY_START, KeyValueCall, Payload};
use crate::workload::{Claim, Workload};

const CALLS_PER_GROUP: u64 = 8;
const KEYS_PER_GROUP: u64 = 3;
/// A call goes back by at most so many groups of keys.
const GROUPS_BACK_MAX: u64 = 16;
/// No load reaches this key.
const FRESH_KEY_MIN: u64 = 1_000_000_000;

#[derive(Debug, Clone, Copy)]
pub struct Eventual {
    has_strings: bool,
}

impl Eventual {
    /// `None` unless it can stand in for the built-in workload of this name.
    pub fn instead_of(workload: &str) -> Option<Eventual> {
        match workload {
            "register" | "last-write" => Some(Eventual { has_strings: false }),
            key_value::NAME => Some(Eventual { has_strings: true }),
            _ => None,
        }
    }

    fn read(self, key: u64) -> Call {
        if self.has_strings {
            let key = format!("{KEY_START}{key}");
            return KeyValueCall::Read { key }.into();
        }
        Call::Read { key: key as i64 }
    }

    /// The write of call `n`.
    fn write(self, key: u64, n: u64) -> Call {
        let value = n as i64 + 1;
        if self.has_strings {
            let (key, value) = (format!("{KEY_START}{key}"), Payload(value));
            return KeyValueCall::Write { key, value }.into();
        }
        let key = key as i64;
        Call::Write { key, value }
    }
}

impl Workload for Eventual {
    fn call(&self, n: u64) -> BoxedStrategy<Call> {
        let (calls, group) = (*self, n / CALLS_PER_GROUP);
        let key = |group: u64, nth: u64| group * KEYS_PER_GROUP + nth;
        let recent = group.saturating_sub(GROUPS_BACK_MAX)..=group;
        match n % CALLS_PER_GROUP {
            0 => Just(calls.write(key(group, 0), n)).boxed(),
            2 | 3 => Just(calls.write(key(group, 2), n)).boxed(),
            5 => Just(calls.write(key(group, 1), n)).boxed(),
            7 => (recent.prop_map(move |group| calls.write(key(group, 2), n))).boxed(),
            _ => (recent, 0..KEYS_PER_GROUP)
                .prop_map(move |(group, nth)| calls.read(key(group, nth)))
                .boxed(),
        }
    }

    fn examples(&self) -> Vec<Call> {
        vec![self.write(0, 0), self.probe()]
    }

    fn final_reads(&self, issued: u64) -> Vec<Call> {
        let keys = 0..(issued / CALLS_PER_GROUP + 1) * KEYS_PER_GROUP;
        keys.map(|key| self.read(key)).collect()
    }

    fn all_reads(&self, issued: u64) -> Vec<Call> {
        self.final_reads(issued)
    }

    fn converges(&self) -> bool {
        true
    }

    fn final_updates(&self, n: u64) -> Vec<Call> {
        vec![self.write(FRESH_KEY_MIN + n, n)]
    }

    fn probe(&self) -> Call {
        self.read(0)
    }

    fn claim(&self) -> Claim {
        Claim::of(eventual::NAME)
    }

    /// Each key costs a final read on every node.
    fn rate_per_s(&self) -> u32 {
        100
    }
}

#[cfg(test)]
mod tests {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;

    use super::*;

    #[test]
    fn every_key_is_read_at_the_end_and_no_four_writes_in_a_row_are_all_overwritten() {
        for name in ["register", key_value::NAME] {
            let (workload, runner) = (
                Eventual::instead_of(name).unwrap(),
                &mut TestRunner::deterministic(),
            );
            let calls = (0..403).map(|n| workload.call(n).new_tree(runner).unwrap().current());
            let writes =
                Vec::from_iter(calls.filter(|call| !call.is_read()).map(|call| call.key()));
            let read = Vec::from_iter(workload.final_reads(403).iter().map(Call::key));
            assert!(writes.iter().all(|key| read.contains(key)));
            let is_alone = |key| writes.iter().filter(|other| *other == key).count() == 1;
            assert!(writes.windows(4).all(|keys| keys.iter().any(is_alone)));
        }
    }
}
