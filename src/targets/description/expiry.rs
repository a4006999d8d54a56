//! How exactly a store's keys expire.

use std::time::Duration;

use faultbench_checkers::expiring::{AfterFaults, Tolerance};
use serde::Deserialize;

/// The `[expiry]` table, for the workload `key-value`.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Expiry {
    /// How long before the end of its lifetime a key may vanish. The default is 1 s.
    #[serde(deserialize_with = "crate::text::duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "crate::text::duration::Time"))]
    early: Option<Duration>,
    /// How long after the end of its lifetime a key may still be there. The default is 2 s.
    #[serde(deserialize_with = "crate::text::duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "crate::text::duration::Time"))]
    late: Option<Duration>,
    after_faults: Option<AfterFaults>,
}

impl Expiry {
    /// Takes what this table leaves out from another.
    pub(crate) fn or(self, other: Expiry) -> Expiry {
        Expiry {
            early: self.early.or(other.early),
            late: self.late.or(other.late),
            after_faults: self.after_faults.or(other.after_faults),
        }
    }

    pub fn tolerance(self) -> Tolerance {
        let usual = Tolerance::default();
        let ns = |time: Duration| time.as_nanos().try_into().unwrap_or(i64::MAX);
        Tolerance {
            early_ns: self.early.map(ns).or(usual.early_ns),
            late_ns: self.late.map_or(usual.late_ns, ns),
            after_faults: self.after_faults.unwrap_or(usual.after_faults),
        }
    }
}
