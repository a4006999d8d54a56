//! Durations of faults and load. The defaults depend on the target.

use std::time::Duration;

use super::RunSpec;
use crate::plan::Setting;
use crate::targets::description::Description;
use crate::verdict::failover;

pub(super) struct Times {
    pub fault: Duration,
    pub calm: Duration,
    pub load: Duration,
}

/// The default durations. They suit stores that detect a failed node within about a second.
const USUAL: Times = Times {
    fault: Duration::from_secs(3),
    calm: Duration::from_millis(1500),
    load: Duration::from_secs(30),
};

const USUAL_DETECTION_MS: u64 = 1_000;
const RANDOM_FAULT_MARGIN: u64 = 3;

impl RunSpec {
    /// The time that the target needs to detect a failure. Zero, the default, stands for a store
    /// that is quick enough for the usual durations.
    pub fn notices_of(&self, target: &Description) -> Duration {
        self.notices.or(target.notices).unwrap_or_default()
    }

    /// The time after which the other nodes have noticed a fault and acted on it.
    pub fn failover_ms(&self, target: &Description) -> u64 {
        match self.notices_of(target).as_millis() as u64 {
            0 => USUAL.calm.as_millis() as u64,
            notices_ms => failover::noticed_ms(notices_ms),
        }
    }

    /// In a fault of this length, the store should fail over. Random faults get a wide margin,
    /// since a gate can try them again at a greater length.
    pub(crate) fn ample_fault_ms(&self, target: &Description) -> u64 {
        let is_declared = !self.notices_of(target).is_zero();
        let failover_ms = if is_declared { self.failover_ms(target) } else { USUAL_DETECTION_MS };
        failover_ms * if self.nemesis.is_empty() { 1 } else { RANDOM_FAULT_MARGIN }
    }

    /// The options with `factor` times the load of `setting`, and random faults that much longer.
    #[must_use]
    pub fn extended(&self, setting: &Setting, factor: u32) -> RunSpec {
        let mut longer = self.clone();
        longer.time_limit = Some(setting.time_limit() * factor);
        if let Some(target) = self.description().ok().filter(|_| !self.nemesis.is_empty()) {
            let times = self.times(self.notices_of(&target), self.nemesis.len());
            longer.fault_duration = Some(times.fault * factor);
        }
        longer.spelled()
    }

    /// Chooses the durations of the faults, the gaps and the load. `in_turn` is the number of fault
    /// kinds, which are injected one after another. `notices` is the time that the target needs to
    /// detect a failure; a shorter fault would go unnoticed.
    pub(super) fn times(&self, notices: Duration, in_turn: usize) -> Times {
        // The longest time needed to run each kind of fault once. The factor 1.4 allows for
        // durations up to 40% above their mean.
        let all = |fault: Duration, calm: Duration| {
            (fault + calm).mul_f64(1.4) * in_turn.try_into().unwrap_or(u32::MAX)
        };
        let (mut fault, mut calm) = (USUAL.fault.max(2 * notices), USUAL.calm.max(notices));
        if self.time_limit.is_some_and(|load| load < all(fault, calm)) {
            // Shorten the faults so that more kinds fit within the time limit.
            (fault, calm) = (USUAL.fault, USUAL.calm);
        }
        let fault = self.fault_duration.unwrap_or(fault);
        let calm = self.fault_gap.unwrap_or(calm);
        let load = if notices.is_zero() { USUAL.load } else { USUAL.load.max(all(fault, calm)) };
        Times {
            fault,
            calm,
            load: self.time_limit.unwrap_or(load),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_outlast_failure_detection() {
        let given = &RunSpec::default();
        let seconds = |options: &RunSpec, notices: u64, in_turn| {
            let times = options.times(Duration::from_secs(notices), in_turn);
            [times.fault, times.calm, times.load].map(|time| time.as_secs_f64())
        };
        assert_eq!(seconds(given, 0, 6), [3.0, 1.5, 30.0]);
        assert_eq!(seconds(given, 1, 1), [3.0, 1.5, 30.0]);
        assert_eq!(seconds(given, 10, 2), [20.0, 10.0, 84.0]);
        let chosen = &RunSpec {
            fault_duration: Some(Duration::from_secs(4)),
            time_limit: Some(Duration::from_secs(9)),
            ..RunSpec::default()
        };
        assert_eq!(seconds(chosen, 10, 2), [4.0, 1.5, 9.0]);
        assert_eq!(seconds(chosen, 2, 1), [4.0, 2.0, 9.0]);
    }
}
