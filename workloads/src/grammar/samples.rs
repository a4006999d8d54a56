//! Draws operations that use one given alternative.

use super::expansion::{Choice, Expansion};
use super::generator::{Generator, seeded_by, with_all_rules};
use crate::call::grammar::{Group, Operation};

const DRAWS_MAX: usize = 5000;

impl Generator {
    /// Up to `count` operations with this alternative of a list such as `ops` or `rules.key`. Each
    /// comes with the position of its own alternative under `ops`.
    pub fn samples(&self, list: &str, alternative: usize, count: usize) -> Vec<(usize, Operation)> {
        let Some(rule) = self.rules.all.iter().position(|rule| rule.field == list) else {
            return Vec::new();
        };
        with_all_rules(&mut seeded_by(Group(alternative as u32)), |random| {
            let drawn = (0..DRAWS_MAX).filter_map(|_| {
                let drawn = Expansion::of(&self.rules, self.ops, random)?;
                let own = drawn.choices.first()?.alternative;
                let is_wanted =
                    drawn.choices.contains(&Choice { rule, alternative }) && !drawn.needs_clock;
                Some((own, is_wanted.then(|| self.allowed(drawn, Group::EMPTY))??))
            });
            drawn.take(count).collect()
        })
    }

    /// Up to `count` operations for each entry under `first`.
    pub fn samples_of_first(&self, count: usize) -> Vec<Vec<Operation>> {
        with_all_rules(&mut seeded_by(Group::EMPTY), |random| {
            let samples = |rule: &usize| {
                (0..count)
                    .filter_map(|_| self.operation(*rule, Group::EMPTY, random))
                    .collect()
            };
            self.first.iter().map(samples).collect()
        })
    }
}
