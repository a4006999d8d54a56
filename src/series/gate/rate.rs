//! How often a plan fails, and how many seeds its case therefore needs.

use serde::Serialize;

/// The share of gates in which a case may miss its bug.
pub const MISSED_MAX: f64 = 0.05;
/// So many seeds share the events at which a trigger is aimed again.
pub(super) const REPEATS_MIN: usize = 3;
pub const REPEATS_MAX: usize = 30;
/// The probability that a plan fails less often than [`Rate::least`].
const DOUBT: f64 = 0.05;

/// How often a plan has shown its symptom.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct Rate {
    pub shown: u32,
    pub runs: u32,
}

impl Rate {
    /// The lower confidence limit of Clopper and Pearson, rounded down to thousandths.
    fn least(self) -> f64 {
        let at_least_as_often = |p: f64| {
            let ways = |k: u32| {
                (0..k)
                    .map(|i| f64::from(self.runs - i) / f64::from(i + 1))
                    .product::<f64>()
            };
            let exactly =
                |k: u32| ways(k) * p.powf(k.into()) * (1.0 - p).powf((self.runs - k).into());
            (self.shown..=self.runs).map(exactly).sum::<f64>()
        };
        let mut rates = (0..1000).map(|it| f64::from(it) / 1000.0);
        rates
            .rfind(|p| at_least_as_often(*p) <= DOUBT)
            .unwrap_or(0.0)
    }

    /// The share of gates in which this many runs would all pass despite the bug, at worst.
    pub fn missed(self, repeats: usize) -> f64 {
        (1.0 - self.least()).powf(repeats as f64)
    }

    /// `None` if no number up to `REPEATS_MAX` is enough.
    pub fn repeats(self) -> Option<usize> {
        (REPEATS_MIN..=REPEATS_MAX).find(|it| self.missed(*it) < MISSED_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
