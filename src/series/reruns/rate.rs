//! Counts the failures of a plan, and decides in as few runs as possible whether it is reliable.
//!
//! Real processes are nondeterministic, so one run proves little. After each run, Wald's test
//! (*Sequential Tests of Statistical Hypotheses*, 1945) compares two hypotheses: the plan fails
//! either [`OFTEN`] or [`SELDOM`].
//!
//! So four failures in a row accept a plan, and a pass in its first run rejects it. Each later pass
//! takes about four more failures to make up for.

use serde::{Deserialize, Serialize};

/// The share of its runs in which a reliable plan fails.
pub const OFTEN: f64 = 0.95;
/// The same for a plan that should be dropped.
pub const SELDOM: f64 = 0.5;
/// The probability that the test picks the wrong hypothesis.
pub const ERROR: f64 = 0.1;
/// The share of gates in which a case may miss its bug, and of measurements that overrate a plan.
pub const MISSED_MAX: f64 = 0.05;
/// So many seeds share the events at which a trigger is aimed again.
pub(crate) const REPEATS_MIN: usize = 3;
pub const REPEATS_MAX: usize = 30;
/// The runs that measure the rate of a plan which sometimes passes.
pub(crate) const MEASURED_RUNS: usize = 20;

/// How often a plan has shown its symptom.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    pub shown: usize,
    pub runs: usize,
}

impl Rate {
    pub(crate) fn note(&mut self, is_shown: bool) {
        self.runs += 1;
        self.shown += usize::from(is_shown);
    }

    pub(crate) fn passes(self) -> usize {
        self.runs - self.shown
    }

    /// The log-likelihood ratio of the two hypotheses.
    fn evidence(self) -> f64 {
        self.shown as f64 * (OFTEN / SELDOM).ln()
            + self.passes() as f64 * ((1.0 - OFTEN) / (1.0 - SELDOM)).ln()
    }

    pub(crate) fn is_reliable(self) -> bool {
        self.evidence() >= bound()
    }

    pub(crate) fn is_unreliable(self) -> bool {
        self.evidence() <= -bound()
    }

    /// The further failures that would make the plan reliable.
    pub(crate) fn failures_lacking(self) -> usize {
        ((bound() - self.evidence()) / (OFTEN / SELDOM).ln()).ceil() as usize
    }

    /// The fewest further runs after which the test can accept the plan; 0 once it has ended.
    pub(crate) fn runs_to_decide(self) -> usize {
        if self.is_unreliable() { 0 } else { self.failures_lacking() }
    }

    /// How often the plan probably fails, in thousandths, if `more` runs should pass.
    pub(crate) fn estimate(self, more: usize) -> usize {
        (1000 * self.shown + 500) / (self.runs + more + 1)
    }

    /// The lower confidence limit of Clopper and Pearson, rounded down to thousandths.
    fn least(self) -> f64 {
        let at_least_as_often = |p: f64| {
            let ways = |k| (0..k).map(|i| (self.runs - i) as f64 / (i + 1) as f64);
            let exactly = |k: usize| {
                ways(k).product::<f64>() * p.powf(k as f64) * (1.0 - p).powf((self.runs - k) as f64)
            };
            (self.shown..=self.runs).map(exactly).sum::<f64>()
        };
        let mut rates = (0..1000).map(|it| f64::from(it) / 1000.0);
        rates
            .rfind(|p| at_least_as_often(*p) <= MISSED_MAX)
            .unwrap_or(0.0)
    }

    /// The share of gates in which this many runs would all pass despite the bug, at worst.
    pub fn missed(self, repeats: usize) -> f64 {
        (1.0 - self.least()).powf(repeats as f64)
    }

    /// The seeds that a regression case needs. `None` if `REPEATS_MAX` are not enough.
    pub fn repeats(self) -> Option<usize> {
        let passing = 1.0 - self.least();
        (REPEATS_MIN..=REPEATS_MAX).find(|it| passing.powf(*it as f64) < MISSED_MAX)
    }
}

fn bound() -> f64 {
    ((1.0 - ERROR) / ERROR).ln()
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    #[test]
    fn four_failures_accept_and_one_pass_rejects() {
        let of = |shown, runs| Rate { shown, runs };
        let left = [0, 1, 2, 3, 4, 5].map(|it| of(it, it).runs_to_decide());
        assert_eq!(left, [4, 3, 2, 1, 0, 0]);
        assert!(of(4, 4).is_reliable() && !of(3, 3).is_reliable());
        assert!(of(0, 1).is_unreliable() && !of(1, 2).is_unreliable());
    }

    /// The test allows slack, because Wald's bounds are approximate: one run can overshoot them.
    #[test]
    fn error_rate_is_within_bounds() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut kept = |share: f64| {
            let tests = (0..10_000).filter(|_| {
                let mut rate = Rate::default();
                while rate.runs_to_decide() > 0 {
                    rate.note(rng.random_bool(share));
                }
                rate.is_reliable()
            });
            tests.count() as f64 / 10_000.0
        };
        let (wrong, right) = (kept(SELDOM), kept(OFTEN));
        assert!(wrong <= ERROR + 0.01, "{wrong}");
        assert!(right >= 1.0 - ERROR - 0.01, "{right}");
    }

    #[test]
    fn the_limits_are_those_of_the_tables() {
        let of = |shown| Rate { shown, runs: 20 };
        assert_eq!(
            [20, 10, 1, 0].map(|it| of(it).least()),
            [0.86, 0.301, 0.002, 0.0]
        );
        assert_eq!(
            [20, 10, 4].map(|it| of(it).repeats()),
            [Some(3), Some(9), None]
        );
    }
}
