//! Allows for the startup time of external client programs.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Extra time for a client's first call. On a busy machine, starting an interpreter can take longer
/// than the operation timeout.
///
/// The allowance is calibrated before any fault starts. It is set to twice the latency of the
/// slowest first call. It also doubles whenever a client's first call times out.
#[derive(Debug, Default)]
pub struct StartAllowance {
    milliseconds: AtomicU64,
}

/// The allowance is at least `LEAST_MS` after a timeout, and never more than `MOST_MS`.
const LEAST_MS: u64 = 1_000;
const MOST_MS: u64 = 8_000;

impl StartAllowance {
    pub fn get(&self) -> Duration {
        Duration::from_millis(self.milliseconds.load(Ordering::Relaxed))
    }

    /// Records the latency of a client's first call.
    pub fn learn(&self, took: Duration) {
        let twice = u64::try_from(2 * took.as_millis()).unwrap_or(MOST_MS);
        self.milliseconds
            .fetch_max(twice.min(MOST_MS), Ordering::Relaxed);
    }

    /// Increases the allowance after a client's first call timed out.
    pub fn raise(&self) {
        let longer = |before: u64| Some((before * 2).clamp(LEAST_MS, MOST_MS));
        let _ = self
            .milliseconds
            .try_update(Ordering::Relaxed, Ordering::Relaxed, longer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grows_with_every_late_start_up_to_a_limit() {
        let allowance = StartAllowance::default();
        allowance.learn(Duration::from_millis(60));
        allowance.learn(Duration::from_millis(40));
        let mut seen = vec![allowance.get()];
        for _ in 0..5 {
            allowance.raise();
            seen.push(allowance.get());
        }
        let expected = [120, 1_000, 2_000, 4_000, 8_000, 8_000];
        assert_eq!(seen, expected.map(Duration::from_millis));
    }
}
