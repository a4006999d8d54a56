//! Sorts by integer keys, sharing the compiled sort code between element types.
//!
//! A generic sort is compiled once per element type, and those copies would make up an eighth of
//! the compiled code. This module instead packs each key and its index into one integer and sorts
//! the integers, which is also faster.

/// A stable sort by an integer key.
pub(crate) fn sort_by_number<T>(items: &mut [T], number: impl Fn(&T) -> u64) {
    let numbered = (0u32..).zip(items.iter().map(number));
    let joined = numbered.map(|(at, number)| u128::from(number) << 32 | u128::from(at));
    let mut joined: Vec<u128> = joined.collect();
    joined.sort_unstable();
    let mut places: Vec<u32> = joined.into_iter().map(|joined| joined as u32).collect();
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
            prop_assert_eq!(stable, expected);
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
