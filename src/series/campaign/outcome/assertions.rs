//! What the runs of a campaign have shown of each assertion, and which runs reached the rare ones.

use std::collections::BTreeMap;

use faultbench_checkers::check::assertions::{Kind, Listed, Status};
use serde::{Serialize, Serializer};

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
    pub(crate) fn add(&mut self, at: usize, listed: Vec<Listed>) {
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

    /// Divides one unit for each rare assertion among the combinations that reached it.
    pub(crate) fn rewards(&self) -> BTreeMap<usize, f64> {
        let mut rewards = BTreeMap::new();
        for rare in self.iter().filter(|it| it.runs * RARE_ONE_IN <= self.runs) {
            for at in &rare.by {
                *rewards.entry(*at).or_default() += 1.0 / rare.runs as f64;
            }
        }
        rewards
    }
}

impl Serialize for Assertions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

#[cfg(test)]
pub(crate) mod tests {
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
    fn only_rare_assertions_reward_a_run() {
        let mut assertions = Assertions::default();
        for at in 0..8 {
            assert_eq!(assertions.are_missed(), (1..=5).contains(&at));
            assertions.add(
                at,
                vec![sometimes("usual", at != 1), sometimes("rare", at == 5)],
            );
        }
        assert_eq!(assertions.rewards(), [(5, 1.0)].into());
    }
}
