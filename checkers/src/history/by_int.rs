//! A map with integer keys, such as process IDs or values.

use rustc_hash::FxHashMap;

/// Keys in `0..DENSE` are stored in an array. Nearly all keys are in this range, because process
/// IDs start at 0 and most values are small.
const DENSE: i64 = 1 << 16;

/// The item at index `at`. Grows the vector if it is too short.
#[inline]
pub(crate) fn slot<T: Default>(items: &mut Vec<T>, at: usize) -> &mut T {
    if items.len() <= at {
        items.resize_with(at + 1, T::default);
    }
    &mut items[at]
}

/// Missing keys map to `T::default()`.
#[derive(Debug, Clone, Default)]
pub(crate) struct ByInt<T> {
    dense: Vec<T>,
    sparse: FxHashMap<i64, T>,
}

impl<T: Copy + Default> ByInt<T> {
    #[inline]
    pub fn get(&self, int: i64) -> T {
        let found =
            if is_dense(int) { self.dense.get(int as usize) } else { self.sparse.get(&int) };
        found.copied().unwrap_or_default()
    }

    /// Stores `value` and returns the previous value.
    #[inline]
    pub fn replace(&mut self, int: i64, value: T) -> T {
        let known = if is_dense(int) {
            let slot = int as usize;
            if slot >= self.dense.len() {
                self.dense.resize(slot + 1, T::default());
            }
            &mut self.dense[slot]
        } else {
            self.sparse.entry(int).or_default()
        };
        std::mem::replace(known, value)
    }
}

fn is_dense(int: i64) -> bool {
    (0..DENSE).contains(&int)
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
