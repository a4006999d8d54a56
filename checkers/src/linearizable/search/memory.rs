//! The set of visited configurations.
//!
//! Configuration A *dominates* B if they differ only in that B has used extra indefinite
//! operations. A can do everything B can, because unused operations stay available and are
//! optional. Equal indefinite operations form a *kind*. If there are few kinds, the set counts the
//! used operations of each kind and treats dominated configurations as visited. This avoids
//! visiting every combination of counts, which matters if there are hundreds of indefinite writes.

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

/// The maximum number of distinct indefinite operations for which `Counts` is used. With more,
/// whole configurations are hashed to save memory.
const KINDS_MAX: usize = 64;

/// Marks the end of a linked list in `Counts`.
const NONE: u32 = u32::MAX;

pub(crate) enum Visited {
    /// Hashes of whole configurations.
    Hashes(FxHashSet<u128>),
    Counts(Counts),
}

/// Maps a configuration's hash to a linked list of visits. Each visit records how many indefinite
/// operations of each kind the search had used at that point.
pub(crate) struct Counts {
    first: FxHashMap<u128, u32>,
    /// Holds `kinds` consecutive counts per list entry.
    counts: Vec<u32>,
    next: Vec<u32>,
    kinds: usize,
}

impl Visited {
    /// `kinds` is the number of distinct indefinite operations.
    pub fn new(kinds: usize) -> Visited {
        if kinds == 0 || kinds > KINDS_MAX {
            return Visited::Hashes(FxHashSet::with_hasher(FxBuildHasher));
        }
        Visited::Counts(Counts {
            first: FxHashMap::default(),
            counts: Vec::new(),
            next: Vec::new(),
            kinds,
        })
    }

    /// Whether the caller must leave indefinite operations out of the hash.
    pub fn counts_kinds(&self) -> bool {
        matches!(self, Visited::Counts(_))
    }

    /// Adds a configuration. Returns false if it is already present or dominated. `used` yields the
    /// usage count of each kind.
    pub fn insert(&mut self, hash: u128, used: impl Iterator<Item = u32> + Clone) -> bool {
        match self {
            Visited::Hashes(hashes) => hashes.insert(hash),
            Visited::Counts(counts) => counts.insert(hash, used),
        }
    }

    pub fn len(&self) -> usize {
        match self {
            Visited::Hashes(hashes) => hashes.len(),
            Visited::Counts(counts) => counts.next.len(),
        }
    }

    /// Memory use after one more insertion.
    pub fn bytes(&self) -> usize {
        match self {
            Visited::Hashes(hashes) => table_bytes::<u128>(hashes.len(), hashes.capacity()),
            Visited::Counts(counts) => {
                let table = table_bytes::<(u128, u32)>(counts.first.len(), counts.first.capacity());
                let lists = list_bytes(&counts.counts, counts.kinds) + list_bytes(&counts.next, 1);
                table + lists
            }
        }
    }
}

/// Peak memory of a hash table during the next insertion. During a resize, the old table coexists
/// with a new table of twice the size.
pub(crate) fn table_bytes<T>(len: usize, capacity: usize) -> usize {
    let grown = if len == capacity { 3 * capacity } else { capacity };
    grown * (size_of::<T>() + 1) * 8 / 7
}

/// Peak memory of a vector while `more` entries are pushed.
pub(crate) fn list_bytes<T>(list: &Vec<T>, more: usize) -> usize {
    let grows = list.len() + more > list.capacity();
    let places = if grows { 3 * list.capacity() } else { list.capacity() };
    places * size_of::<T>()
}

impl Counts {
    fn insert(&mut self, hash: u128, used: impl Iterator<Item = u32> + Clone) -> bool {
        let first = self.first.entry(hash).or_insert(NONE);
        let mut at = *first;
        while at != NONE {
            let from = at as usize * self.kinds;
            let old = &mut self.counts[from..from + self.kinds];
            if old.iter().zip(used.clone()).all(|(old, used)| *old <= used) {
                return false;
            }
            if old.iter().zip(used.clone()).all(|(old, used)| used <= *old) {
                old.iter_mut().zip(used).for_each(|(old, used)| *old = used);
                return true;
            }
            at = self.next[at as usize];
        }
        self.next.push(*first);
        *first = self.next.len() as u32 - 1;
        self.counts.extend(used);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dominated_configurations_count_as_visited() {
        let mut memory = Visited::new(2);
        let mut insert = |hash, used: [u32; 2]| memory.insert(hash, used.into_iter());
        assert!(insert(7, [1, 2]));
        assert!(!insert(7, [1, 2]));
        assert!(!insert(7, [3, 2]));
        assert!(insert(8, [3, 2]));
        assert!(insert(7, [0, 5]));
        assert!(insert(7, [0, 4]));
        assert!(!insert(7, [0, 5]));
        assert!(insert(7, [1, 1]));
        assert_eq!(memory.len(), 3);
    }
}
