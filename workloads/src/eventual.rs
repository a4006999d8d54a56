//! Plain writes, deletes and reads for a store whose reads may lag. They take the place of the
//! calls of `register`, `last-write` and `key-value`.
//!
//! Only the final reads can show a loss, and an overwrite would hide it. So two keys in three are
//! written once, and all are read at the end. The third gets writes that contend, which the
//! replicas must put into the same order. In `key-value`, one key in six is deleted for good.

use faultbench_checkers::check::steps::Key;
use faultbench_checkers::eventual;
use proptest::prelude::*;
use proptest::strategy::BoxedStrategy;

use crate::call::Call;
use crate::key_value::{self, KEY_START, KeyValueCall, KeyValues, Payload};
use crate::workload::{Claim, Workload};

const CALLS_PER_GROUP: u64 = 8;
const KEYS_PER_GROUP: u64 = 3;
/// A call goes back by at most so many groups of keys.
const GROUPS_BACK_MAX: u64 = 16;
/// A key is deleted so many groups after its write, which most replicas then have.
const DELETE_GROUPS_BACK: u64 = 4;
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

fn delete(key: u64) -> Call {
    let key = format!("{KEY_START}{key}");
    KeyValueCall::Delete { key }.into()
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
            6 if self.has_strings && group >= DELETE_GROUPS_BACK && group.is_multiple_of(2) => {
                Just(delete(key(group - DELETE_GROUPS_BACK, 1))).boxed()
            }
            _ => (recent, 0..KEYS_PER_GROUP)
                .prop_map(move |(group, nth)| calls.read(key(group, nth)))
                .boxed(),
        }
    }

    fn examples(&self) -> Vec<Call> {
        let mut calls = vec![self.write(0, 0), self.probe()];
        if self.has_strings {
            calls.extend([self.write(1, 1), delete(1)]);
        }
        calls
    }

    fn read_of(&self, key: &Key) -> Option<Call> {
        if self.has_strings {
            KeyValues.read_of(key)
        } else {
            Some(Call::Read { key: key.number()? })
        }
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
    fn no_five_updates_in_a_row_are_all_overwritten() {
        for name in ["register", key_value::NAME] {
            let (workload, runner) = (
                Eventual::instead_of(name).unwrap(),
                &mut TestRunner::deterministic(),
            );
            let calls = (0..403).map(|n| workload.call(n).new_tree(runner).unwrap().current());
            let writes =
                Vec::from_iter(calls.filter(|call| !call.is_read()).map(|call| call.key()));
            let is_last = |at: usize| !writes[at + 1..].contains(&writes[at]);
            assert!((5..writes.len()).all(|end| (end - 5..end).any(is_last)));
        }
    }
}
