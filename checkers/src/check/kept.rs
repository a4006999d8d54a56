//! Counts all findings but stores only a few, since a broken store can produce millions.

use std::collections::BTreeMap;

use super::report::Report;

/// Counts items by kind and keeps the first `EACH` of each kind.
#[derive(Debug)]
pub(crate) struct Kept<K, T, const EACH: usize = { Report::FINDINGS_MAX }> {
    counts: BTreeMap<K, u64>,
    first: Vec<(K, T)>,
}

impl<K, T, const EACH: usize> Default for Kept<K, T, EACH> {
    fn default() -> Self {
        Kept {
            counts: BTreeMap::new(),
            first: Vec::new(),
        }
    }
}

impl<K: Ord + Copy, T, const EACH: usize> Kept<K, T, EACH> {
    /// Counts an item. Calls `make` only if the item will be kept.
    pub fn add(&mut self, kind: K, make: impl FnOnce() -> T) {
        if self.count_one(kind) <= EACH as u64 {
            self.first.push((kind, make()));
        }
    }

    /// Apart from `add`, which is compiled once for each caller.
    #[inline(never)]
    fn count_one(&mut self, kind: K) -> u64 {
        let count = self.counts.entry(kind).or_default();
        *count += 1;
        *count
    }

    /// Counts items without keeping any.
    pub fn count(&mut self, kind: K, more: u64) {
        *self.counts.entry(kind).or_default() += more;
    }

    pub fn counts(&self) -> impl Iterator<Item = (K, u64)> {
        self.counts.iter().map(|(kind, count)| (*kind, *count))
    }

    pub fn count_of(&self, kind: K) -> u64 {
        self.counts.get(&kind).copied().unwrap_or(0)
    }

    /// The kept items, in insertion order.
    pub fn first(&self) -> &[(K, T)] {
        &self.first
    }

    pub fn into_first(self) -> impl Iterator<Item = T> {
        self.first.into_iter().map(|(_, found)| found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_are_counted_and_the_first_kept() {
        let mut kept: Kept<char, u32, 2> = Kept::default();
        for (number, kind) in (0..).zip("abaacb".chars()) {
            kept.add(kind, || number);
        }
        kept.count('c', 5);
        assert_eq!(
            kept.counts().collect::<Vec<_>>(),
            [('a', 3), ('b', 2), ('c', 6)]
        );
        assert_eq!(kept.count_of('d'), 0);
        assert_eq!(kept.into_first().collect::<Vec<_>>(), [0, 1, 2, 4, 5]);
    }
}
