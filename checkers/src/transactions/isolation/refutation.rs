//! Evidence that every assignment of a polygraph's choices has a cycle.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::clauses::Literal;
use super::polygraph::WriterPair;
use crate::graph::topology::{GIVEN, Tagged};

#[derive(Debug, Clone, Default)]
pub(crate) struct Refutation {
    /// The forced write orders. Each may depend on earlier entries.
    pub forced: Vec<Forced>,
    /// The unavoidable cycle.
    pub cycle: Vec<Tagged>,
    /// The choices encountered, indexed by `tag / 2`.
    pub choices: Vec<WriterPair>,
    /// The number of conflicts during the search.
    pub conflicts: u64,
}

impl Refutation {
    /// `held` lists the forced literals in assignment order. `why` holds each choice's reason.
    pub fn new(
        held: &[Literal],
        why: &FxHashMap<u32, Why>,
        cycle: &[Tagged],
        choices: &[WriterPair],
    ) -> Refutation {
        let mut needed: Vec<Literal> = cycle.iter().map(|edge| edge.tag).collect();
        let mut used = BTreeSet::new();
        while let Some(tag) = needed.pop() {
            if tag == GIVEN || !used.insert(tag / 2) {
                continue;
            }
            if let Some(Why::Cycle(cycle)) = why.get(&(tag / 2)) {
                // Skip this choice's own edges. They belong to the rejected side of the choice.
                let others = cycle.iter().map(|edge| edge.tag);
                needed.extend(others.filter(|other| *other / 2 != tag / 2));
            }
        }
        let forced = held
            .iter()
            .filter(|literal| used.contains(&(**literal / 2)))
            .map(|literal| Forced {
                literal: *literal,
                why: why.get(&(literal / 2)).cloned().unwrap_or(Why::Cases),
            });
        Refutation {
            forced: forced.collect(),
            cycle: cycle.to_vec(),
            choices: choices.to_vec(),
            conflicts: 0,
        }
    }

    /// The choice that added the edge with this tag.
    pub fn choice(&self, tag: Literal) -> Option<WriterPair> {
        self.choices.get(tag as usize / 2).copied()
    }
}

/// An order of two writers that must hold, because the opposite order is impossible.
#[derive(Debug, Clone)]
pub(crate) struct Forced {
    pub literal: Literal,
    pub why: Why,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Why {
    /// The initial value precedes every write.
    Initial,
    /// The opposite order would create this cycle.
    Cycle(Vec<Tagged>),
    /// The opposite order fails for every assignment of the remaining choices.
    Cases,
}
