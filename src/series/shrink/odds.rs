//! Decides in as few runs as possible whether a plan reproduces a violation reliably.
//!
//! Real processes are nondeterministic, so one run proves little. After each run, Wald's test
//! (*Sequential Tests of Statistical Hypotheses*, 1945) compares two hypotheses: the plan's
//! reproduction rate is either [`OFTEN`] or [`SELDOM`].

/// The reproduction rate of a plan that should be kept.
pub const OFTEN: f64 = 0.95;
/// The reproduction rate of a plan that should be dropped.
pub const SELDOM: f64 = 0.5;
/// The probability that the test picks the wrong hypothesis.
pub const ERROR: f64 = 0.1;

/// The state of the test for one plan.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Odds {
    /// The log-likelihood ratio between the two reproduction rates, [`OFTEN`] and [`SELDOM`].
    log_ratio: f64,
}

impl Odds {
    pub fn note(&mut self, is_shown: bool) {
        self.log_ratio += if is_shown {
            (OFTEN / SELDOM).ln()
        } else {
            ((1.0 - OFTEN) / (1.0 - SELDOM)).ln()
        };
    }

    /// Whether to keep the plan, or `None` if more runs are needed.
    pub fn answer(self) -> Option<bool> {
        (self.log_ratio.abs() >= bound()).then_some(self.log_ratio > 0.0)
    }

    /// The number of further runs needed, assuming that each run reproduces the violation.
    pub fn runs_left(self) -> usize {
        let left = (bound() - self.log_ratio) / (OFTEN / SELDOM).ln();
        left.ceil().max(0.0) as usize
    }
}

fn bound() -> f64 {
    ((1.0 - ERROR) / ERROR).ln()
}

#[cfg(test)]
mod tests {
    use rand::{Rng, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    #[test]
    fn four_hits_accept_and_one_miss_rejects() {
        let mut odds = Odds::default();
        assert_eq!(odds.runs_left(), 4);
        for _ in 0..4 {
            assert_eq!(odds.answer(), None);
            odds.note(true);
        }
        assert_eq!((odds.answer(), odds.runs_left()), (Some(true), 0));
        let mut odds = Odds::default();
        odds.note(false);
        assert_eq!(odds.answer(), Some(false));
    }

    /// The test allows slack, because Wald's bounds are approximate: one run can overshoot them.
    #[test]
    fn error_rate_is_within_bounds() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut kept = |share: f64| {
            let tests = (0..10_000).filter(|_| {
                let mut odds = Odds::default();
                loop {
                    odds.note(rng.random_bool(share));
                    if let Some(answer) = odds.answer() {
                        return answer;
                    }
                }
            });
            tests.count() as f64 / 10_000.0
        };
        let (wrong, right) = (kept(SELDOM), kept(OFTEN));
        assert!(wrong <= ERROR + 0.01, "{wrong}");
        assert!(right >= 1.0 - ERROR - 0.01, "{right}");
    }
}
