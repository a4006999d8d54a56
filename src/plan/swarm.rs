//! A random fault mix for each run, following *Groce et al., Swarm Testing* (ISSTA 2012). Using a
//! few kinds of faults per run finds more bugs than using every kind in every run.

use rand::RngExt;
use rand::seq::SliceRandom;

use crate::faults::FAMILIES;
use crate::faults::request::Request;
use crate::seed::Seed;

/// The maximum number of fault families per run, so that each family gets enough time.
const FAMILIES_MAX: usize = 5;

/// Picks from the built-in families and the `custom` faults. Skips the families in `excluded`.
pub fn draw(custom: &[Request], excluded: &[&str], seed: Seed) -> Vec<Request> {
    let mut rng = seed.stream("swarm", 0);
    let bearable = FAMILIES.iter().filter(|family| family.bearable);
    let built_in = bearable.map(|family| Request::of(family));
    let mut able: Vec<Request> = built_in.chain(custom.iter().cloned()).collect();
    able.retain(|request| !excluded.contains(&request.family()));
    able.shuffle(&mut rng);
    able.truncate(rng.random_range(1..=FAMILIES_MAX));
    able
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn mixes_vary_and_cover_all_families() {
        let drawn = |seed| -> BTreeSet<String> {
            let requests = draw(&[], &["clock"], Seed(seed));
            requests.iter().map(ToString::to_string).collect()
        };
        assert_eq!(drawn(1), drawn(1));
        let all: BTreeSet<String> = (0..100).flat_map(drawn).collect();
        let able = FAMILIES.iter().filter(|family| family.bearable);
        assert_eq!(all.len(), able.count() - 1, "{all:?}");
        assert!((0..100).all(|seed| (1..=FAMILIES_MAX).contains(&drawn(seed).len())));
    }
}
