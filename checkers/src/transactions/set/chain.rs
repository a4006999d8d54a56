//! Stores the sets read from one key as chains of nested sets.
//!
//! A chain orders its elements so that every stored set is a prefix. For example, `[1 2 3]` stores
//! `{1}` and `{1 2 3}`. To store `{1 3}` as well, the chain is reordered to `[1 3 2]`. An element
//! never moves into or out of a prefix that is already stored.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use crate::transactions::branches::{Branch, Branches, Stored};
use crate::transactions::codes::{Code, Codes};
use crate::transactions::part::ValueRef;

/// A sequence of sets, each a subset of the next.
#[derive(Debug, Default)]
pub(crate) struct Chain {
    row: Vec<Code>,
    places: FxHashMap<Code, u32>,
    /// The sizes of the stored sets.
    pub sizes: BTreeSet<u32>,
}

impl Branch for Chain {
    #[inline]
    fn elements(&self) -> &[Code] {
        &self.row
    }

    /// If `set` is a subset or superset of each stored set, stores `set` and returns true. The
    /// elements of `set` must be unique.
    fn fit(&mut self, set: &[Code]) -> bool {
        let size = set.len() as u32;
        let mut places: Vec<u32> = set.iter().filter_map(|e| self.place(*e)).collect();
        if places.len() == self.row.len() {
            for element in set {
                let next = self.row.len() as u32;
                if *self.places.entry(*element).or_insert(next) == next {
                    self.row.push(*element);
                }
            }
        } else if places.len() < set.len() || !self.put_in_front(&mut places) {
            return false;
        }
        self.sizes.insert(size);
        true
    }

    fn store(sets: &mut Branches<Chain>, set: ValueRef, codes: &mut Codes) -> Option<Stored> {
        let mut elements = codes.elements(set);
        elements.sort_unstable();
        let repeated = elements.windows(2).find(|pair| pair[0] == pair[1]);
        let repeated = repeated.map(|pair| pair[0]);
        elements.dedup();
        Some(Stored::Collection(
            sets.store_elements(&elements)?,
            repeated,
        ))
    }

    fn brackets(elements: &mut [Code]) -> [&'static str; 2] {
        elements.sort_unstable();
        ["#{", "}"]
    }
}

impl Chain {
    pub fn place(&self, element: Code) -> Option<u32> {
        self.places.get(&element).copied()
    }

    /// Moves the elements at `places` to the front. Returns false if a stored set would change.
    fn put_in_front(&mut self, places: &mut Vec<u32>) -> bool {
        let size = places.len() as u32;
        let smaller = self
            .sizes
            .range(..=size)
            .next_back()
            .map_or(0, |size| *size);
        let larger = self.sizes.range(size..).next().copied();
        let larger = larger.unwrap_or(self.row.len() as u32);
        if places.iter().any(|place| *place >= larger) {
            return false;
        }
        places.retain(|place| *place >= smaller);
        if places.len() as u32 > size - smaller {
            return false;
        }
        // Swap the remaining elements into `smaller..size`.
        places.sort_unstable();
        for (to, from) in (smaller..).zip(places) {
            if *from != to {
                self.row.swap(*from as usize, to as usize);
                self.places.insert(self.row[*from as usize], *from);
                self.places.insert(self.row[to as usize], to);
            }
        }
        true
    }

    /// Returns the size of a stored set that is neither a subset nor a superset of `set`.
    pub fn contradicted(&self, set: &[Code]) -> Option<u32> {
        let mut places: Vec<u32> = set.iter().filter_map(|e| self.place(*e)).collect();
        places.sort_unstable();
        let missing = (0..).zip(&places).find(|(at, place)| at != *place);
        let missing = missing.map_or(places.len() as u32, |(at, _)| at);
        let last = if places.len() < set.len() {
            u32::MAX
        } else {
            places.last().copied().unwrap_or(0)
        };
        self.sizes
            .range(missing + 1..)
            .next()
            .copied()
            .filter(|size| *size <= last)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;
    use crate::transactions::Results;

    fn is_comparable(one: &BTreeSet<Code>, other: &BTreeSet<Code>) -> bool {
        one.is_subset(other) || other.is_subset(one)
    }

    proptest! {
        #[test]
        fn chain_accepts_exactly_comparable_sets_and_keeps_them_as_prefixes(
            sets in prop::collection::vec(prop::collection::btree_set(0u32..6, 0..6), 0..12),
        ) {
            let mut chain = Chain::default();
            let mut taken: Vec<BTreeSet<Code>> = Vec::new();
            for set in sets {
                let elements: Vec<Code> = set.iter().copied().collect();
                let fits = taken.iter().all(|other| is_comparable(&set, other));
                let against = chain.contradicted(&elements);
                prop_assert_eq!(against.is_none(), fits, "{:?} {:?}", chain, set);
                if let Some(size) = against {
                    let other = chain.row[..size as usize].iter().copied().collect();
                    prop_assert!(taken.contains(&other) && !is_comparable(&set, &other));
                }
                prop_assert_eq!(chain.fit(&elements), fits, "{:?} {:?}", chain, set);
                if fits {
                    taken.push(set);
                }
                for set in &taken {
                    let beginning = chain.row[..set.len()].iter().copied().collect();
                    prop_assert_eq!(set, &beginning);
                }
            }
        }
    }

    #[test]
    fn sets_round_trip_regardless_of_order_and_duplicates() {
        let mut codes = Codes::default();
        let mut sets = Branches::<Chain>::default();
        let mut store = |digits: &[u8]| {
            let Some(Stored::Collection(stored, repeated)) =
                sets.store(ValueRef::Digits(digits), &mut codes)
            else {
                panic!("expected a collection");
            };
            (stored, sets.elements(stored).to_vec(), repeated)
        };
        let (stored, elements, repeated) = store(b"7 3 7");
        assert_eq!((elements.len(), repeated), (2, Some(7)));
        let (same, _, repeated) = store(b"3 7");
        assert_eq!((same, repeated), (stored, None));
        assert_eq!(store(b"7").1, [7]);
        let (apart, elements, _) = store(b"3");
        assert_eq!((apart.branch, elements), (1, vec![3]));
    }
}
