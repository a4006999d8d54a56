//! What the runs of a campaign have shown of each assertion, and which runs reached the rare ones.

use std::collections::BTreeMap;

use faultbench_checkers::check::assertions::{Kind, Listed, Status};
use serde::{Serialize, Serializer};

/// A kind of run gets up to this many times its usual share.
const PREFERENCE_MAX: f64 = 4.0;
/// An assertion is rare if it has held in at most one of this many runs.
const RARE_ONE_IN: usize = 4;

#[derive(Debug, Clone, Serialize)]
pub struct Reached {
    #[serde(flatten)]
    pub assertion: Listed,
    /// The number of runs in which it passed or failed.
    pub runs: usize,
    /// The combinations of those runs, by position.
    #[serde(skip)]
    by: Vec<usize>,
}

#[derive(Debug, Default)]
pub struct Assertions {
    all: BTreeMap<(String, Kind), Reached>,
    runs: usize,
}

impl Assertions {
    /// Adds a run of the combination at this position.
    pub(super) fn add(&mut self, at: usize, listed: Vec<Listed>) {
        self.runs += 1;
        for assertion in listed {
            let (key, status) = (
                (assertion.message.clone(), assertion.kind),
                assertion.status,
            );
            let (runs, by) = (0, Vec::new());
            let new = Reached {
                assertion,
                runs,
                by,
            };
            let reached = self.all.entry(key).or_insert(new);
            reached.assertion.status = reached.assertion.status.max(status);
            if status >= Status::Passed {
                reached.runs += 1;
                reached.by.push(at);
            }
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Reached> {
        self.all.values()
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Whether some assertion should have been reached or true in a run, and never was.
    pub fn are_missed(&self) -> bool {
        self.iter().any(|it| it.assertion.is_missed())
    }

    /// By what to multiply the share of a kind of run, which `is_of_kind` knows by position. Each
    /// rare assertion adds up to one share, divided among the runs that reached it.
    pub(super) fn preference(&self, is_of_kind: impl Fn(usize) -> bool) -> f64 {
        let is_rare = |it: &&Reached| it.runs > 0 && it.runs * RARE_ONE_IN <= self.runs;
        let part = |it: &Reached| {
            it.by.iter().filter(|at| is_of_kind(**at)).count() as f64 / it.runs as f64
        };
        (1.0 + self.iter().filter(is_rare).map(part).sum::<f64>()).min(PREFERENCE_MAX)
    }
}

impl Serialize for Assertions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub fn sometimes(message: &str, has_held: bool) -> Listed {
        Listed {
            kind: Kind::Sometimes,
            message: message.to_owned(),
            location: String::new(),
            status: if has_held { Status::Passed } else { Status::NeverTrue },
        }
    }

    #[test]
    fn only_rare_assertions_make_a_kind_of_run_preferred() {
        let mut assertions = Assertions::default();
        for at in 0..8 {
            assert_eq!(assertions.are_missed(), (1..=5).contains(&at));
            assertions.add(
                at,
                vec![sometimes("usual", at != 1), sometimes("rare", at == 5)],
            );
        }
        assert_eq!(assertions.preference(|at| at < 4), 1.0);
        assert_eq!(assertions.preference(|at| at >= 4), 2.0);
    }
}
