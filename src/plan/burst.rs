//! Calls that are all due at one moment. The schedule waits for them, so a fault that spans a burst
//! spans its calls on a machine of any speed.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{OPS_MAX, PlanError, Setting, in_range};
use crate::text::duration;

/// The `f` of the history's event at the end of a burst.
pub(crate) const EVENT: &str = "burst";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Burst {
    pub at_ms: u64,
    pub calls: u64,
}

impl FromStr for Burst {
    type Err = String;

    fn from_str(text: &str) -> Result<Burst, String> {
        let expected = || "expected a number of operations and a time, such as 5000@2s".to_owned();
        let (calls, at) = text.split_once('@').ok_or_else(expected)?;
        let at = duration::parse(at.trim()).map_err(|error| error.to_string())?;
        Ok(Burst {
            at_ms: at.as_millis().try_into().unwrap_or(u64::MAX),
            calls: calls.trim().parse().map_err(|_| expected())?,
        })
    }
}

impl fmt::Display for Burst {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = duration::exact(Duration::from_millis(self.at_ms));
        write!(f, "{}@{at}", self.calls)
    }
}

impl Burst {
    /// As [`Script::squeezed`](super::script::Script::squeezed) does for faults.
    #[cfg(can_run)]
    pub(crate) fn squeezed(self, planned_ms: u64, load_ms: u64) -> Burst {
        Burst {
            at_ms: self.at_ms * load_ms.min(planned_ms) / planned_ms.max(1),
            ..self
        }
    }
}

impl Setting {
    pub(super) fn check_bursts(&self) -> Result<(), PlanError> {
        let mut earliest_ms = 0;
        for burst in &self.bursts {
            in_range(
                "the number of operations of a --burst",
                burst.calls,
                1,
                OPS_MAX,
            )?;
            if !(earliest_ms..self.time_limit_ms).contains(&burst.at_ms) {
                return Err(PlanError::Options(format!(
                    "--burst {burst} must come after the burst before it, and before --time-limit"
                )));
            }
            earliest_ms = burst.at_ms + 1;
        }
        Ok(())
    }

    /// For each burst, the positions of its calls in the load.
    pub(super) fn burst_positions(&self) -> Vec<Range<u64>> {
        let (mut in_bursts, mut positions) = (0, Vec::new());
        for burst in &self.bursts {
            let first = in_bursts + burst.at_ms * u64::from(self.rate_per_s) / 1000;
            positions.push(first..first + burst.calls);
            in_bursts += burst.calls;
        }
        positions
    }

    /// When the `n`th call of the load is due.
    pub(super) fn due_us(&self, mut n: u64) -> u64 {
        let rate = u64::from(self.rate_per_s);
        for burst in &self.bursts {
            let before = burst.at_ms * rate / 1000;
            if n < before {
                break;
            } else if n < before + burst.calls {
                return burst.at_ms * 1000;
            }
            n -= burst.calls;
        }
        let paced_us = n * 1_000_000 / rate;
        // A call that follows a burst is not due before it.
        let passed = self.bursts.iter().rfind(|it| it.at_ms * rate / 1000 <= n);
        paced_us.max(passed.map_or(0, |it| it.at_ms * 1000 + 1))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn mistakes_are_refused() {
        assert!("5000".parse::<Burst>().unwrap_err().contains("5000@2s"));
        for list in ["0@1s", "5@2s,5@1s", "5@1s,5@1s", "5@1h"] {
            let mut setting = crate::plan::tests::setting();
            setting.bursts = list.split(',').map(|it| it.parse().unwrap()).collect();
            assert!(setting.check_bursts().is_err(), "{list}");
        }
    }

    proptest! {
        #[test]
        fn calls_stay_in_order_and_each_burst_has_its_own(
            rate in 1..300u32,
            bursts in prop::collection::btree_map(0..2_000u64, 1..50u64, 0..4),
        ) {
            let mut setting = crate::plan::tests::setting();
            setting.rate_per_s = rate;
            setting.time_limit_ms = 2_000;
            let bursts = bursts.into_iter().map(|(at_ms, calls)| Burst { at_ms, calls });
            setting.bursts = bursts.collect();
            let times = Vec::from_iter((0..setting.ops()).map(|it| setting.due_us(it)));
            prop_assert!(times.is_sorted() && times.iter().all(|it| *it < 2_000_000));
            for burst in &setting.bursts {
                prop_assert_eq!(burst.to_string().parse(), Ok(*burst));
                let own = times.iter().filter(|it| **it == burst.at_ms * 1000);
                prop_assert_eq!(own.count() as u64, burst.calls);
            }
        }
    }
}
