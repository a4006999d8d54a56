//! A map with integer keys, such as process IDs or values.

use rustc_hash::FxHashMap;

/// Keys in `0..DENSE` are stored in an array. Nearly all keys are in this range, because process
/// IDs start at 0 and most values are small.
const DENSE: i64 = 1 << 16;

/// The item at index `at`. Grows the vector if it is too short.
#[inline(always)]
pub(crate) fn slot<T: Default>(items: &mut Vec<T>, at: usize) -> &mut T {
    if at < items.len() { &mut items[at] } else { new_slot(items, at) }
}

#[cold]
#[inline(never)]
fn new_slot<T: Default>(items: &mut Vec<T>, at: usize) -> &mut T {
    items.resize_with(at + 1, T::default);
    &mut items[at]
}

/// Missing keys map to `T::default()`.
#[derive(Debug, Clone, Default)]
pub(crate) struct ByInt<T> {
    dense: Vec<T>,
    sparse: FxHashMap<i64, T>,
}

impl<T: Copy + Default> ByInt<T> {
    #[inline(always)]
    pub fn get(&self, int: i64) -> T {
        let found = self.dense.get(place(int)).or_else(|| self.get_sparse(int));
        found.copied().unwrap_or_default()
    }

    #[inline(never)]
    fn get_sparse(&self, int: i64) -> Option<&T> {
        self.sparse.get(&int)
    }

    /// Stores `value` and returns the previous value.
    #[inline(always)]
    pub fn replace(&mut self, int: i64, value: T) -> T {
        let is_known = place(int) < self.dense.len();
        let known = if is_known { &mut self.dense[place(int)] } else { self.entry(int) };
        std::mem::replace(known, value)
    }

    #[inline(never)]
    fn entry(&mut self, int: i64) -> &mut T {
        match int {
            0..DENSE => slot(&mut self.dense, place(int)),
            _ => self.sparse.entry(int).or_default(),
        }
    }
}

/// The index of a key in the array. That of a negative key is beyond its end.
#[inline(always)]
fn place(int: i64) -> usize {
    usize::try_from(int.cast_unsigned()).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_large_and_negative_integers_are_distinct() {
        let mut table = ByInt::default();
        let ints = [0, 7, DENSE, DENSE + 3, -1, i64::MIN];
        for (value, int) in (1..).zip(ints) {
            assert_eq!(table.get(int), 0);
            assert_eq!(table.replace(int, value), 0);
        }
        for (value, int) in (1..).zip(ints) {
            assert_eq!(table.get(int), value);
        }
        assert_eq!(table.get(6), 0);
    }
}
