//! Calls that are not part of a history, on keys that no workload uses.

use faultbench_workloads::Call;
use faultbench_workloads::key_value::{KeyValueCall, Payload};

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
