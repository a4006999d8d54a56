//! Minimizes a failing plan.
//!
//! In a plan, times are absolute and each call carries its own value, so events can be removed
//! independently. The search first finds the shortest failing prefix. It then removes faults,
//! calls, transaction steps and nodes by delta debugging (Zeller & Hildebrandt, *Simplifying and
//! isolating failure-inducing input*, IEEE TSE 2002). Finally, it shortens and weakens the
//! remaining faults. One removal can enable another, so these passes repeat until nothing changes.
//!
//! A [`Trial`] runs each candidate and decides whether it fails. A workload with a grammar first
//! gets the faster search in `groups`.

#[cfg(can_run)]
pub(crate) mod ahead;
pub mod example;
mod groups;
pub mod label;
#[cfg(can_run)]
pub(crate) mod of_grammar;
#[cfg(can_run)]
pub mod of_run;
pub mod recorded;
#[cfg(can_run)]
pub mod search;

use std::collections::HashSet;

use faultbench_checkers::check::shrink::least;

pub use crate::compat::shrink::*;
use crate::plan::{Plan, edit};

/// Limits on the gap between events, tried in order. 200 ms is enough for a call to finish. 1500 ms
/// is enough for nodes to detect a fault. `u64::MAX` keeps the original gaps.
const GAPS_MS: [u64; 3] = [200, 1500, u64::MAX];

/// Runs candidate plans.
pub trait Trial {
    /// Returns whether the plan reproduces the failure, or `None` to stop the search.
    fn still_fails(&mut self, plan: &Plan) -> Option<bool>;
}

impl<F: FnMut(&Plan) -> Option<bool>> Trial for F {
    fn still_fails(&mut self, plan: &Plan) -> Option<bool> {
        self(plan)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Smallest {
    /// The smallest plan that was seen to fail.
    pub plan: Plan,
    /// True if no call, fault or node can be removed; false if the search stopped early.
    pub is_least: bool,
}

/// Shrinks the first failing plan in `starts`. Returns `None` if no plan fails before `trial` stops
/// the search.
///
/// The last plan in `starts` is the original. The earlier plans are guesses at a smaller plan, for
/// example just the calls that a finding cites. A correct guess skips most of the search.
pub fn smallest(starts: &[Plan], trial: &mut dyn Trial) -> Option<Smallest> {
    let mut starts = starts.iter();
    let start = loop {
        let start = starts.next()?;
        if trial.still_fails(start)? {
            break start;
        }
    };
    Some(minimized(start, trial))
}

/// Shrinks a plan that is known to fail.
fn minimized(start: &Plan, trial: &mut dyn Trial) -> Smallest {
    let mut search = Search::of(start, trial);
    let ended = search.minimize();
    Smallest {
        plan: search.best,
        is_least: ended.is_some(),
    }
}

/// Search state. Each step returns `None` once the trial stops the search.
struct Search<'a> {
    /// The smallest failing plan found so far.
    best: Plan,
    /// Hashes of the plans that passed. The search does not retry these plans.
    rejected: HashSet<String>,
    trial: &'a mut dyn Trial,
}

impl<'a> Search<'a> {
    fn of(start: &Plan, trial: &'a mut dyn Trial) -> Search<'a> {
        Search {
            best: start.clone(),
            rejected: HashSet::new(),
            trial,
        }
    }

    fn minimize(&mut self) -> Option<()> {
        if edit::is_only_hit(&self.best) {
            self.fewer_faults()?;
            self.fewer_calls()?;
            self.fewer_steps()?;
            self.simpler_cluster()?;
            if edit::is_only_hit(&self.best) {
                return Some(());
            }
        }
        if self.best.faults.iter().any(|fault| fault.when.is_some()) {
            // The search starts from a whole run, in which most faults are bystanders.
            self.fewer_faults()?;
        } else {
            self.adopt(edit::with_room(&self.best))?;
        }
        self.without_idling()?;
        self.shortest_prefix()?;
        loop {
            let before = self.best.clone();
            self.fewer_faults()?;
            self.without_idling()?;
            self.fewer_calls()?;
            self.without_idling()?;
            self.fewer_steps()?;
            self.simpler_cluster()?;
            self.shorter_and_milder()?;
            if self.best == before {
                return Some(());
            }
        }
    }

    /// Adopts the candidate if it still fails, and returns whether it was adopted.
    fn adopt(&mut self, candidate: Plan) -> Option<bool> {
        if candidate == self.best {
            return Some(false);
        }
        let hash = candidate.hash();
        if self.rejected.contains(&hash) {
            return Some(false);
        }
        let fails = self.trial.still_fails(&candidate)?;
        if fails {
            self.best = candidate;
        } else {
            self.rejected.insert(hash);
        }
        Some(fails)
    }

    /// Removes idle time, which speeds up later trials.
    fn without_idling(&mut self) -> Option<()> {
        for gap_ms in GAPS_MS {
            if self.adopt(edit::without_idling(&self.best, gap_ms))? {
                break;
            }
        }
        Some(())
    }

    /// Bisects for the shortest failing prefix.
    fn shortest_prefix(&mut self) -> Option<()> {
        let whole = self.best.clone();
        let (mut fine, mut fails) = (0, whole.ops.len());
        while fails - fine > 1 {
            let middle = fine + (fails - fine) / 2;
            if self.adopt(edit::beginning(&whole, middle))? {
                fails = middle;
            } else {
                fine = middle;
            }
        }
        Some(())
    }

    /// Tries removing all items at once, then falls back to delta debugging.
    fn fewer<T: Clone>(&mut self, all: Vec<T>, with: impl Fn(&Plan, &[T]) -> Plan) -> Option<()> {
        let whole = self.best.clone();
        if all.is_empty() || self.adopt(with(&whole, &[]))? {
            return Some(());
        }
        let mut kept = all;
        least(&mut kept, &mut |kept| self.adopt(with(&whole, kept)))
    }

    fn fewer_faults(&mut self) -> Option<()> {
        self.fewer(self.best.faults.clone(), edit::with_faults)
    }

    fn fewer_calls(&mut self) -> Option<()> {
        self.fewer(self.best.ops.clone(), edit::with_ops)
    }

    /// Removes individual steps from transactions.
    fn fewer_steps(&mut self) -> Option<()> {
        self.fewer(edit::steps(&self.best), edit::with_steps)
    }

    /// Removes nodes that receive no calls, starting with the last, and then the slow network.
    fn simpler_cluster(&mut self) -> Option<()> {
        for node in self.best.setting.topology().nodes().rev() {
            if let Some(candidate) = edit::without_node(&self.best, node) {
                self.adopt(candidate)?;
            }
        }
        self.adopt(edit::on_a_good_network(&self.best))?;
        Some(())
    }

    fn shorter_and_milder(&mut self) -> Option<()> {
        for n in 0..self.best.faults.len() {
            self.repeat_while_failing(|plan| edit::with_shorter_fault(plan, n))?;
            self.repeat_while_failing(|plan| edit::with_milder_fault(plan, n))?;
            for which in 0..2 {
                self.repeat_while_failing(|plan| edit::with_simpler_trigger(plan, n, which))?;
            }
        }
        Some(())
    }

    fn repeat_while_failing(&mut self, next: impl Fn(&Plan) -> Option<Plan>) -> Option<()> {
        while let Some(candidate) = next(&self.best) {
            if !self.adopt(candidate)? {
                break;
            }
        }
        Some(())
    }
}

#[cfg(test)]
mod tests;
