//! Decides where to branch next, from the outcomes so far.
//!
//! One branch that passes proves that the failure could still be avoided at its time. Branches that
//! fail only suggest the opposite, so the end of the interval gets more of them. If one of those
//! passes after all, the search goes on from there.

use std::collections::BTreeMap;

/// While bisecting, a time counts as too late after this many failures. In the end, each time has
/// so many branches, so that there are odds to plot.
const SUGGESTING: u32 = 3;
/// The number of failures that confirm the end of the interval.
const CONFIRMING: u32 = 8;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Outcomes {
    pub failed: u32,
    pub passed: u32,
    /// The branches that had no verdict, served too few calls, or failed in another way.
    pub undecided: u32,
}

impl Outcomes {
    pub fn runs(&self) -> u32 {
        self.failed + self.passed + self.undecided
    }
}

/// Times are in milliseconds from the start of the load.
pub struct Bisection {
    pub outcomes: BTreeMap<u64, Outcomes>,
    precision_ms: u64,
    /// When the load ended, and when the failure had happened for certain.
    load_end_ms: u64,
    end_ms: u64,
}

/// Where to branch, and how often.
#[derive(Debug, PartialEq, Eq)]
pub struct Probe {
    pub at_ms: u64,
    pub runs: u32,
    /// Whether a branch that passes makes the others needless.
    pub ends_at_a_pass: bool,
}

impl Bisection {
    pub fn new(load_end_ms: u64, end_ms: u64, precision_ms: u64) -> Bisection {
        Bisection {
            outcomes: BTreeMap::new(),
            precision_ms: precision_ms.max(1),
            load_end_ms,
            end_ms,
        }
    }

    /// The last time at which the failure was avoided, if any, and the first time after that at
    /// which it never was.
    pub fn interval(&self) -> (Option<u64>, u64) {
        let mut all = self.outcomes.iter();
        let avoided = all.clone().rfind(|it| it.1.passed > 0).map(|it| *it.0);
        let later = all.find(|it| Some(*it.0) > avoided && it.1.failed >= SUGGESTING);
        (avoided, later.map_or(self.end_ms, |it| *it.0))
    }

    /// Not so if a branch avoided the failure even at the time when the run had shown it.
    pub fn has_found_the_moment(&self) -> bool {
        let (from, to) = self.interval();
        self.is_precise() && from < Some(to)
    }

    fn is_precise(&self) -> bool {
        match self.interval() {
            (Some(from), to) => to.saturating_sub(from) <= self.precision_ms,
            (None, to) => to == 0,
        }
    }

    /// `None` once nothing is left to learn.
    pub fn next(&self) -> Option<Probe> {
        let (avoided, to) = self.interval();
        let seen = |at_ms| self.outcomes.get(&at_ms).copied().unwrap_or_default();
        let until_failed = |at_ms, failures: u32| {
            let (runs, seen) = (failures.saturating_sub(seen(at_ms).failed), seen(at_ms));
            (runs > 0 && seen.undecided < failures && seen.passed == 0).then_some(Probe {
                at_ms,
                runs,
                ends_at_a_pass: true,
            })
        };
        let from = avoided.unwrap_or(0);
        let halving = if self.is_precise() {
            Vec::new()
        } else if avoided.is_none() && to <= self.precision_ms {
            vec![0]
        } else {
            // Recovery can take long, and the cause is rarely there. The quarters take the place of
            // a middle that stays undecided.
            let load_end = Some(self.load_end_ms).filter(|it| (from + 1..to).contains(it));
            let parts = [2, 1, 3].map(|quarters| from + (to - from) * quarters / 4);
            load_end.into_iter().chain(parts).collect()
        };
        let halving = halving
            .into_iter()
            .find_map(|at| until_failed(at, SUGGESTING));
        let thin = self.outcomes.iter().rfind(|it| it.1.runs() < SUGGESTING);
        let plotting = thin.map(|(at_ms, seen)| Probe {
            at_ms: *at_ms,
            runs: SUGGESTING - seen.runs(),
            ends_at_a_pass: false,
        });
        halving
            .or_else(|| until_failed(to, CONFIRMING))
            .or(plotting)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `fails` gets the time and the number of a branch.
    fn search(fails: impl Fn(u64, u32) -> Option<bool>) -> (Bisection, u32) {
        let (mut bisection, mut runs) = (Bisection::new(10_000, 70_000, 100), 0);
        while let Some(probe) = bisection.next() {
            let seen = bisection.outcomes.entry(probe.at_ms).or_default();
            for _ in 0..probe.runs {
                runs += 1;
                match fails(probe.at_ms, seen.runs()) {
                    Some(true) => seen.failed += 1,
                    None => seen.undecided += 1,
                    Some(false) => seen.passed += 1,
                }
                if seen.passed > 0 && probe.ends_at_a_pass {
                    break;
                }
            }
        }
        (bisection, runs)
    }

    #[test]
    fn any_moment_is_found_within_the_default_budget() {
        for moment in (1..70_000).step_by(97) {
            let (found, runs) = search(|at, _| Some(at >= moment));
            let (from, to) = found.interval();
            assert!(from.unwrap() < moment && moment <= to, "{moment}");
            assert!(
                found.has_found_the_moment() && runs < 50,
                "{moment}: {runs} runs"
            );
        }
    }

    #[test]
    fn a_late_pass_moves_the_interval() {
        let (found, _) = search(|at, number| Some(at >= 6_000 || at >= 4_000 && number < 5));
        let (from, to) = found.interval();
        assert!(from < Some(6_000) && (6_000..6_100).contains(&to), "{to}");
    }

    #[test]
    fn a_failure_that_nothing_avoids_is_there_from_the_start() {
        assert_eq!(search(|_, _| Some(true)).0.interval(), (None, 0));
    }

    #[test]
    fn a_failure_that_every_branch_avoids_has_no_moment() {
        assert!(!search(|_, _| Some(false)).0.has_found_the_moment());
        assert!(search(|_, _| Some(true)).0.has_found_the_moment());
    }

    #[test]
    fn branches_without_a_verdict_narrow_nothing() {
        let (found, _) = search(|_, _| None);
        assert_eq!(
            (found.interval(), found.is_precise()),
            ((None, 70_000), false)
        );
    }
}
