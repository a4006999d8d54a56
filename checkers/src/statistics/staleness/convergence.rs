//! Checks whether replicas agree on each key once writes and faults have stopped.

use serde::{Deserialize, Serialize};

use super::{NEVER, Read, Write};
use crate::history::plural::counted;
use crate::history::sorting::sort_by_number;

/// The number of keys on which replicas did and did not converge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Convergence {
    /// Keys on which the last reads from all nodes agree.
    pub converged: u64,
    /// Keys on which the last reads from two nodes differ.
    pub diverged: u64,
    /// Keys that could not be tested. Either a write has an unknown outcome, or fewer than two
    /// nodes answered a read after the writes and faults had stopped.
    pub untested: u64,
    /// The longest time that a key took to converge after writes and faults stopped. `None` if no
    /// measurement is available.
    pub slowest_ns: Option<u64>,
}

#[derive(Default)]
pub(super) struct Counter(Convergence);

impl Counter {
    /// Adds a key. `reads` must be sorted by start. `healed` is the end of the last fault.
    pub fn add(&mut self, writes: &[Write], reads: &[Read], healed: Option<i64>) {
        let quiet = writes
            .iter()
            .map(|write| write.end)
            .max_by_key(|end| end.at);
        let after = |read: &&Read| {
            let calm = quiet.is_none_or(|quiet| quiet.at < read.begin.at);
            calm && healed.is_none_or(|healed| read.begin.time.is_some_and(|time| time > healed))
        };
        let mut last: Vec<&Read> = reads.iter().filter(after).collect();
        last.retain(|read| read.node.is_some());
        sort_by_number(&mut last, |read| read.end.at.into());
        let mut answers: Vec<&Read> = Vec::new();
        for read in last.iter().rev() {
            if answers.iter().all(|known| known.node != read.node) {
                answers.push(read);
            }
        }
        let open = writes.iter().any(|write| write.end.at == NEVER);
        if answers.len() < 2 || open {
            self.0.untested += 1;
            return;
        }
        let agreed = answers[0].value;
        if answers.iter().any(|read| read.value != agreed) {
            self.0.diverged += 1;
            return;
        }
        self.0.converged += 1;
        let since = quiet.and_then(|quiet| quiet.time).max(healed);
        let differing = last.iter().rposition(|read| read.value != agreed);
        let first = last.get(differing.map_or(0, |at| at + 1));
        let took = first.and_then(|read| Some(read.end.time?.saturating_sub(since?)));
        let took = took.and_then(|ns| u64::try_from(ns).ok());
        self.0.slowest_ns = self.0.slowest_ns.max(took);
    }

    pub fn finish(self) -> Convergence {
        self.0
    }
}

impl Convergence {
    pub fn text(&self) -> String {
        let mut text = format!("{} converged", counted(self.converged, "key"));
        if let Some(ns) = self.slowest_ns {
            let ms = ns as f64 / 1e6;
            text += &format!(" (within {ms:.1} ms after writes and faults stopped)");
        }
        text + &format!(", {} diverged, {} untested", self.diverged, self.untested)
    }
}
