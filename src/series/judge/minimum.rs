//! The counts of a run's activity.

use serde::{Deserialize, Serialize};

use crate::text::typed::whole;

/// The minimum activity required of a run. The thresholds are counts rather than rates, so that a
/// gate also passes on a slow machine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Minimum {
    /// Operations that succeeded.
    #[serde(default, deserialize_with = "whole")]
    pub ok: u64,
    /// Faults that were observed.
    #[serde(default, deserialize_with = "whole")]
    pub faults: u64,
    /// Leader changes.
    #[serde(default, deserialize_with = "whole")]
    pub failovers: u64,
    /// Operations that started during a fault and were served.
    #[serde(default, deserialize_with = "whole", alias = "served_under_faults")]
    pub served_under_faults: u64,
}

/// A count that is too low.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shortfall {
    pub field: &'static str,
    pub what: &'static str,
    pub happened: u64,
    pub least: u64,
}

impl Minimum {
    pub(super) fn missed_by(&self, counts: &Minimum) -> Option<Shortfall> {
        let of = |field, what, count: fn(&Minimum) -> u64| Shortfall {
            field,
            what,
            happened: count(counts),
            least: count(self),
        };
        let all = [
            of("ok", "operations succeeded", |it| it.ok),
            of("faults", "faults were observed", |it| it.faults),
            of("failovers", "failovers occurred", |it| it.failovers),
            of(
                "served-under-faults",
                "operations were served under faults",
                |it| it.served_under_faults,
            ),
        ];
        all.into_iter().find(|it| it.happened < it.least)
    }
}
