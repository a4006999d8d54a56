//! Sorts by integer keys, sharing the compiled sort code between element types.
//!
//! A generic sort is compiled once per element type, and those copies would make up an eighth of
//! the compiled code. This module instead packs each key and its index into one integer and sorts
//! the integers, which is also faster.

use std::cmp::Ordering;

/// A stable sort by an integer key.
pub(crate) fn sort_by_number<T>(items: &mut [T], number: impl Fn(&T) -> u64) {
    let keys = items.iter().map(|item| number(item).into()).collect();
    arrange(items, order_of_keys(keys));
}

/// A stable sort by up to three integers, the most significant first.
pub(crate) fn sort_by_numbers<T, const N: usize>(
    items: &mut [T],
    numbers: impl Fn(&T) -> [u32; N],
) {
    const { assert!(N <= 3) };
    let join = |key: u128, number: &u32| key << 32 | u128::from(*number);
    let keys = items.iter().map(|item| numbers(item).iter().fold(0, join));
    arrange(items, order_of_keys(keys.collect()));
}

/// A stable sort by any key, for short lists. It is slower than the standard library's sort.
pub fn sort_few<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    let keys: Vec<K> = items.iter().map(key).collect();
    arrange(items, order_by(keys.len(), &|a, b| keys[a].cmp(&keys[b])));
}

/// The indices of `keys` in sorted order. Each key must fit in 96 bits.
#[inline(never)]
fn order_of_keys(mut keys: Vec<u128>) -> Vec<u32> {
    for (key, at) in keys.iter_mut().zip(0u32..) {
        *key = *key << 32 | u128::from(at);
    }
    keys.sort_unstable();
    keys.into_iter().map(|joined| joined as u32).collect()
}

#[inline(never)]
fn order_by(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<u32> {
    let mut order: Vec<u32> = (0..count as u32).collect();
    order.sort_by(|a, b| compare(*a as usize, *b as usize));
    order
}

/// Moves the item at `places[i]` to `i`.
fn arrange<T>(items: &mut [T], mut places: Vec<u32>) {
    for at in 0..items.len() {
        // An earlier swap may have moved the item that belongs here, so find its current position.
        let mut from = places[at];
        while (from as usize) < at {
            from = places[from as usize];
        }
        places[at] = from;
        items.swap(at, from as usize);
    }
}

pub(crate) fn sort_pairs(pairs: &mut [(u32, u32)]) {
    let mut joined: Vec<u64> = pairs
        .iter()
        .map(|(a, b)| u64::from(*a) << 32 | u64::from(*b))
        .collect();
    joined.sort_unstable();
    for (pair, joined) in pairs.iter_mut().zip(joined) {
        *pair = ((joined >> 32) as u32, joined as u32);
    }
}

/// Sorts ids by `number`, breaking ties by id.
pub(crate) fn sort_ids(ids: &mut [u32], number: impl Fn(u32) -> u32) {
    let mut pairs: Vec<(u32, u32)> = ids.iter().map(|id| (number(*id), *id)).collect();
    sort_pairs(&mut pairs);
    for (id, (_, sorted)) in ids.iter_mut().zip(pairs) {
        *id = sorted;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn sorts_match_the_standard_library(numbers in prop::collection::vec(0u32..20, 0..40)) {
            let ids: Vec<u32> = (0..numbers.len() as u32).rev().collect();
            let number = |id: &u32| numbers[*id as usize];
            let (mut stable, mut expected) = (ids.clone(), ids.clone());
            sort_by_number(&mut stable, |id| number(id).into());
            expected.sort_by_key(number);
            prop_assert_eq!(&stable, &expected);
            let mut few = ids.clone();
            sort_few(&mut few, number);
            prop_assert_eq!(few, expected);
            let key = |id: &u32| [!number(id), id % 2, u32::MAX - id % 3];
            let (mut sorted, mut expected) = (ids.clone(), ids.clone());
            sort_by_numbers(&mut sorted, key);
            expected.sort_by_key(key);
            prop_assert_eq!(sorted, expected);
            let (mut sorted, mut expected) = (ids.clone(), ids.clone());
            sort_ids(&mut sorted, |id| number(&id));
            expected.sort_by_key(|id| (number(id), *id));
            prop_assert_eq!(sorted, expected);
            let mut pairs: Vec<(u32, u32)> = ids.iter().map(|id| (number(id), *id)).collect();
            let mut expected = pairs.clone();
            sort_pairs(&mut pairs);
            expected.sort_unstable();
            prop_assert_eq!(pairs, expected);
        }
    }
}
