//! Shrinking: from a plan that fails to the smallest found that still does.
//!
//! Times are absolute and every call has its own value, so what is left out changes nothing of the
//! rest: a smaller plan is the same run with less in it. First the shortest beginning that still
//! fails is looked for, then faults are left out, then calls in chunks, large ones first (delta
//! debugging: Zeller & Hildebrandt, *Simplifying and isolating failure-inducing input*, IEEE TSE
//! 2002), then the steps of transactions and the nodes. What remains is made shorter and milder.
//! All of it is done again until nothing changes, since what one thing needed may have gone after
//! it.
//!
//! Nothing here knows how a plan is tried, nor what it means to fail: that is a [`Trial`].

pub mod example;
pub mod odds;
#[cfg(target_os = "linux")]
pub mod of_run;
pub mod recorded;
#[cfg(target_os = "linux")]
pub mod reruns;
#[cfg(target_os = "linux")]
mod simulations;
pub mod smaller;
pub mod violation;

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hasher};

use faultbench_checkers::check::shrink::least;

use crate::node::NodeId;
use crate::plan::Plan;

/// Gaps to try between events, in this order: long enough for a call, long enough for nodes to
/// notice a fault, and unchanged.
const GAPS_MS: [u64; 3] = [200, 1500, u64::MAX];

/// Tries plans.
pub trait Trial {
    /// Whether this plan fails in the way that is looked for; `None` to end the search with what
    /// was found by then.
    fn still_fails(&mut self, plan: &Plan) -> Option<bool>;
}

impl<F: FnMut(&Plan) -> Option<bool>> Trial for F {
    fn still_fails(&mut self, plan: &Plan) -> Option<bool> {
        self(plan)
    }
}

/// What a search came to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Smallest {
    /// The smallest plan that failed when it was tried.
    pub plan: Plan,
    /// No call, fault or node can be left out; else the search was ended before that was known.
    pub is_least: bool,
}

/// Shrinks the first of these plans that fails; `None` if none did before the trial ended it.
///
/// The last one is the plan that something was found with. Those before it are guesses, such as the
/// calls alone that a checker named: one that is right saves most of the search.
pub fn smallest(starts: &[Plan], trial: &mut dyn Trial) -> Option<Smallest> {
    let mut starts = starts.iter();
    let start = loop {
        let start = starts.next()?;
        if trial.still_fails(start)? {
            break start;
        }
    };
    let mut search = Search {
        best: start.clone(),
        rejected: HashSet::new(),
        trial,
    };
    let ended = search.reach_the_least();
    Some(Smallest {
        plan: search.best,
        is_least: ended.is_some(),
    })
}

/// A search under way. Its steps return `None` once the trial ended it.
struct Search<'a> {
    /// The smallest plan that failed so far.
    best: Plan,
    /// Hashes of plans that did not fail, so that none is tried again.
    rejected: HashSet<u64>,
    trial: &'a mut dyn Trial,
}

impl Search<'_> {
    fn reach_the_least(&mut self) -> Option<()> {
        self.takes(smaller::with_room(&self.best))?;
        self.without_idling()?;
        self.shortest_beginning()?;
        loop {
            let before = self.best.clone();
            self.fewer_faults()?;
            self.without_idling()?;
            self.fewer_calls()?;
            self.without_idling()?;
            self.fewer_steps()?;
            self.fewer_nodes()?;
            self.shorter_and_milder()?;
            if self.best == before {
                return Some(());
            }
        }
    }

    /// Goes on with a candidate if it still fails, and tells whether it does.
    fn takes(&mut self, candidate: Plan) -> Option<bool> {
        if candidate == self.best {
            return Some(false);
        }
        let hash = hash(&candidate);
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

    /// Cuts the time in which nothing happens: whatever is tried next takes less of it.
    fn without_idling(&mut self) -> Option<()> {
        for gap_ms in GAPS_MS {
            if self.takes(smaller::without_idling(&self.best, gap_ms))? {
                break;
            }
        }
        Some(())
    }

    /// Bisects for the fewest calls from the beginning, with the faults that had begun by then.
    fn shortest_beginning(&mut self) -> Option<()> {
        let whole = self.best.clone();
        let (mut fine, mut fails) = (0, whole.ops.len());
        while fails - fine > 1 {
            let middle = fine + (fails - fine) / 2;
            match self.takes(smaller::beginning(&whole, middle))? {
                true => fails = middle,
                false => fine = middle,
            }
        }
        Some(())
    }

    /// Leaves out all there is of something at once, else as much as can go.
    fn fewer<T: Clone>(&mut self, all: Vec<T>, with: impl Fn(&Plan, &[T]) -> Plan) -> Option<()> {
        let whole = self.best.clone();
        if all.is_empty() || self.takes(with(&whole, &[]))? {
            return Some(());
        }
        let mut kept = all;
        least(&mut kept, &mut |kept| self.takes(with(&whole, kept)))
    }

    fn fewer_faults(&mut self) -> Option<()> {
        self.fewer(self.best.faults.clone(), smaller::with_faults)
    }

    fn fewer_calls(&mut self) -> Option<()> {
        self.fewer(self.best.ops.clone(), smaller::with_ops)
    }

    /// Leaves out steps of transactions, on all keys alike.
    fn fewer_steps(&mut self) -> Option<()> {
        self.fewer(smaller::steps(&self.best), smaller::with_steps)
    }

    /// Leaves out nodes that no call is made to, the last ones first.
    fn fewer_nodes(&mut self) -> Option<()> {
        for node in (0..self.best.setting.nodes).rev() {
            if let Some(candidate) = smaller::without_node(&self.best, NodeId(node)) {
                self.takes(candidate)?;
            }
        }
        Some(())
    }

    fn shorter_and_milder(&mut self) -> Option<()> {
        self.takes(smaller::on_a_good_network(&self.best))?;
        for n in 0..self.best.faults.len() {
            self.as_often_as_it_fails(|plan| smaller::with_shorter_fault(plan, n))?;
            self.as_often_as_it_fails(|plan| smaller::with_milder_fault(plan, n))?;
        }
        Some(())
    }

    fn as_often_as_it_fails(&mut self, next: impl Fn(&Plan) -> Option<Plan>) -> Option<()> {
        while let Some(candidate) = next(&self.best) {
            if !self.takes(candidate)? {
                break;
            }
        }
        Some(())
    }
}

fn hash(plan: &Plan) -> u64 {
    let mut bytes = Vec::new();
    let written = plan.write(&mut bytes);
    written.expect("memory takes all that is written to it");
    let mut hasher = DefaultHasher::new();
    hasher.write(&bytes);
    hasher.finish()
}

#[cfg(test)]
mod tests;
