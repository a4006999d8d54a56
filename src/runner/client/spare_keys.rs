//! Calls that are not part of a history, on keys that no workload uses.

use faultbench_workloads::Call;
use faultbench_workloads::key_value::{KeyValueCall, Payload, TTL_S_MAX};

/// Far above the keys of any load, and below those of the checks that follow it.
const FIRST_SPARE_KEY: i64 = 900_000_000;

/// The plain write and read of a workload, on keys that it does not use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SpareKeys {
    Numbers,
    Strings,
}

impl SpareKeys {
    /// `None` if a workload with these examples has no plain write.
    pub fn of(examples: &[Call]) -> Option<SpareKeys> {
        examples.iter().find_map(|call| match call.as_key_value() {
            Some(KeyValueCall::Write { .. }) => Some(SpareKeys::Strings),
            _ if matches!(call, Call::Write { .. }) => Some(SpareKeys::Numbers),
            _ => None,
        })
    }

    pub fn write(self, nth: usize, value: i64) -> Call {
        let key = FIRST_SPARE_KEY + nth as i64;
        match self {
            SpareKeys::Numbers => Call::Write { key, value },
            SpareKeys::Strings => {
                let (key, value) = (format!("spare-{key}"), Payload(value));
                KeyValueCall::Write { key, value }.into()
            }
        }
    }

    /// The workload's other updates of a key that has the value `old`, and of the two unwritten
    /// keys after it. Each comes with whether the store must decline it.
    pub fn other_updates(self, nth: usize, [wrong, old, new]: [i64; 3]) -> Vec<(Call, bool)> {
        let number = |nth: usize| FIRST_SPARE_KEY + nth as i64;
        let name = |nth: usize| format!("spare-{}", number(nth));
        if self == SpareKeys::Numbers {
            let cas = |nth, old| Call::Cas {
                key: number(nth),
                old,
                new,
            };
            return vec![
                (cas(nth, wrong), true),
                (cas(nth + 1, old), true),
                (cas(nth, old), false),
            ];
        }
        let (value, new) = (Payload(wrong), Payload(new));
        let cas = |nth, old| KeyValueCall::Cas {
            key: name(nth),
            old: Payload(old),
            new,
        };
        let create = |nth| KeyValueCall::PutIfAbsent {
            key: name(nth),
            value,
        };
        let (key, ttl_s) = (name(nth + 2), TTL_S_MAX);
        let calls = [
            (cas(nth, wrong), true),
            (cas(nth + 1, old), true),
            (create(nth), true),
            (create(nth + 1), false),
            (KeyValueCall::PutWithTtl { key, value, ttl_s }, false),
            (cas(nth, old), false),
            (KeyValueCall::Delete { key: name(nth) }, false),
        ];
        Vec::from(calls.map(|(call, must_fail)| (call.into(), must_fail)))
    }

    pub fn read(self, nth: usize) -> Call {
        let key = FIRST_SPARE_KEY + nth as i64;
        match self {
            SpareKeys::Numbers => Call::Read { key },
            SpareKeys::Strings => KeyValueCall::Read {
                key: format!("spare-{key}"),
            }
            .into(),
        }
    }
}
