//! Expands a rule into text, either at random or in every possible way.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use proptest::prelude::*;
use proptest::test_runner::TestRng;

use super::rules::{OPERATION_BYTES_MAX, Rule, Rules};
use super::template::{Counts, Part, Use};
use crate::call::grammar::{REMEMBERED_MAX, Remembered, Source};
use crate::name::Name;

/// Below this many levels, an expansion takes the shortest way out.
const FREE_LEVELS_MAX: u32 = 16;
const PARTS_MAX: u32 = 100_000;

pub(super) trait Choices {
    fn alternative(&mut self, at: usize, rule: &Rule) -> usize;
    fn number(&mut self, range: &RangeInclusive<i64>) -> i64;
    fn count(&mut self, counts: &Counts) -> usize;
    fn takes_optional(&mut self) -> bool;
    fn letter(&mut self) -> char;
    fn unique(&mut self) -> u64;
}

/// An alternative of a rule, by their positions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Choice {
    pub rule: usize,
    pub alternative: usize,
}

#[derive(Default)]
pub(super) struct Expansion {
    /// An alternative comes before those within it.
    pub choices: Vec<Choice>,
    pub text: String,
    /// Of the alternatives that begin a request.
    pub names: Vec<Name>,
    pub needs_clock: bool,
    pub sources: Vec<Source>,
    /// Where the text has the last expansion of each rule.
    last: BTreeMap<usize, std::ops::Range<usize>>,
    parts: u32,
}

/// The lines that are not blank.
fn requests(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|it| !it.is_empty())
}

impl Expansion {
    /// `None` if the text has become too large.
    pub fn of(rules: &Rules, rule: usize, choices: &mut dyn Choices) -> Option<Expansion> {
        let mut expansion = Expansion::default();
        expansion.rule(rules, rule, 0, choices)?;
        expansion.text = Vec::from_iter(requests(&expansion.text)).join("\n");
        Some(expansion)
    }

    fn rule(
        &mut self,
        rules: &Rules,
        at: usize,
        level: u32,
        choices: &mut dyn Choices,
    ) -> Option<()> {
        let (rule, start) = (&rules.all[at], self.text.len());
        let alternative = match level < FREE_LEVELS_MAX {
            true => choices.alternative(at, rule),
            false => (0..rule.alternatives.len())
                .filter(|it| rule.alternatives[*it].weight > 0)
                .min_by_key(|it| rule.alternatives[*it].least)?,
        };
        self.choices.push(Choice {
            rule: at,
            alternative,
        });
        let alternative = &rule.alternatives[alternative];
        if start == 0 || self.text.ends_with('\n') {
            self.names.extend(alternative.name);
        }
        self.needs_clock |= rule.needs_clock;
        for Source { name, pointer } in &rule.sources {
            let earlier = requests(self.text.rsplit_once('\n').unwrap_or_default().0).count();
            self.sources.push(Source {
                name: name.clone(),
                pointer: format!("/{earlier}{pointer}"),
            });
        }
        for part in &alternative.parts {
            self.part(rules, part, level + 1, choices)?;
        }
        self.last.insert(at, start..self.text.len());
        self.parts += 1;
        (self.parts <= PARTS_MAX).then_some(())
    }

    fn part(
        &mut self,
        rules: &Rules,
        part: &Part,
        level: u32,
        choices: &mut dyn Choices,
    ) -> Option<()> {
        let is_free = level < FREE_LEVELS_MAX;
        match part {
            Part::Text(text) => self.text += text,
            Part::Number(range) => self.text += &choices.number(range).to_string(),
            Part::Unique => self.text += &choices.unique().to_string(),
            Part::Letters(lengths) => {
                let length =
                    Some(choices.count(lengths)).filter(|it| *it <= OPERATION_BYTES_MAX)?;
                self.text.extend((0..length).map(|_| choices.letter()));
            }
            Part::Remembered(name) => {
                self.text +=
                    &Remembered::placeholder(name, choices.count(&(0..=REMEMBERED_MAX - 1)));
            }
            Part::Rule(rule, Use::Same) if self.last.contains_key(rule) => {
                self.text.extend_from_within(self.last[rule].clone());
            }
            Part::Rule(_, Use::Optional) if !is_free || !choices.takes_optional() => {}
            Part::Rule(rule, Use::Repeated { counts, separator }) => {
                for n in 0..if is_free { choices.count(counts) } else { *counts.start() } {
                    self.text += if n > 0 { separator.as_str() } else { "" };
                    self.rule(rules, *rule, level, choices)?;
                }
            }
            Part::Rule(rule, _) => self.rule(rules, *rule, level, choices)?,
        }
        (self.text.len() <= OPERATION_BYTES_MAX).then_some(())
    }
}

/// The weights of the alternatives, of which a random part is 0 (Groce et al., *Swarm testing*).
#[derive(Clone, Default)]
pub(super) struct Swarm {
    /// By rule. A rule's weights are drawn when it is first used.
    weights: BTreeMap<usize, Vec<u32>>,
    dropped_percent: u32,
}

impl Swarm {
    pub fn dropping(dropped_percent: u32) -> Swarm {
        Swarm {
            weights: BTreeMap::new(),
            dropped_percent,
        }
    }

    /// Draws all weights now, so that they do not depend on the length of the load.
    pub fn for_all(mut self, rules: &Rules, rng: &mut TestRng) -> Swarm {
        for (at, rule) in rules.all.iter().enumerate() {
            self.weights(at, &rule.weights(), rng);
        }
        self
    }

    fn weights(&mut self, rule: usize, all: &[u32], rng: &mut TestRng) -> &mut Vec<u32> {
        self.weights.entry(rule).or_insert_with(|| {
            let kept = |it: &u32| if rng.random_ratio(self.dropped_percent, 100) { 0 } else { *it };
            let kept = Vec::from_iter(all.iter().map(kept));
            if kept.iter().any(|it| *it > 0) { kept } else { all.to_vec() }
        })
    }
}

pub(super) struct Random<'a> {
    pub rng: &'a mut TestRng,
    pub of_run: &'a mut Swarm,
    pub of_group: &'a mut Swarm,
    pub last_unique: &'a mut u64,
}

impl Choices for Random<'_> {
    fn alternative(&mut self, at: usize, rule: &Rule) -> usize {
        let of_run = self.of_run.weights(at, &rule.weights(), self.rng);
        let weights = self.of_group.weights(at, of_run, self.rng);
        let mut left = self
            .rng
            .random_range(0..weights.iter().copied().map(i64::from).sum::<i64>());
        let chosen = weights.iter().position(|it| {
            left -= i64::from(*it);
            left < 0
        });
        let chosen = chosen.expect("the number is below the sum of the weights");
        if rule.is_per_group {
            weights.fill(0);
            weights[chosen] = 1;
        }
        chosen
    }

    fn number(&mut self, range: &RangeInclusive<i64>) -> i64 {
        let edges = [*range.start(), *range.end(), -1, 0, 1];
        let edge = edges.get(self.rng.random_range(0..3 * edges.len()));
        let edge = edge.copied().filter(|it| range.contains(it));
        edge.unwrap_or_else(|| self.rng.random_range(range.clone()))
    }

    fn count(&mut self, counts: &Counts) -> usize {
        let (least, most) = (*counts.start(), *counts.end());
        let most = if self.rng.random_ratio(1, 8) {
            most
        } else {
            most.min(least.saturating_add(2))
        };
        self.rng.random_range(least..=most)
    }

    fn takes_optional(&mut self) -> bool {
        self.rng.random_ratio(1, 3)
    }

    fn letter(&mut self) -> char {
        self.rng.random_range(b'a'..=b'z').into()
    }

    fn unique(&mut self) -> u64 {
        *self.last_unique += 1;
        *self.last_unique
    }
}

/// Makes every sequence of choices in turn.
#[derive(Default)]
pub(super) struct Exhaustive {
    /// Each choice of this sequence, and the last that it could be.
    made: Vec<(u64, u64)>,
    next: usize,
}

impl Exhaustive {
    fn up_to(&mut self, last: u64) -> u64 {
        if self.next == self.made.len() {
            self.made.push((0, last));
        }
        self.next += 1;
        self.made[self.next - 1].0
    }

    /// Returns false after the last sequence.
    pub fn advance(&mut self) -> bool {
        self.next = 0;
        while self.made.pop_if(|(made, last)| made == last).is_some() {}
        self.made.last_mut().map(|(made, _)| *made += 1).is_some()
    }
}

impl Choices for Exhaustive {
    fn alternative(&mut self, _: usize, rule: &Rule) -> usize {
        self.count(&(0..=rule.alternatives.len() - 1))
    }

    fn number(&mut self, range: &RangeInclusive<i64>) -> i64 {
        range
            .start()
            .wrapping_add_unsigned(self.up_to(range.end().abs_diff(*range.start())))
    }

    fn count(&mut self, counts: &Counts) -> usize {
        counts.start() + self.up_to((counts.end() - counts.start()) as u64) as usize
    }

    fn takes_optional(&mut self) -> bool {
        self.up_to(1) == 1
    }

    fn letter(&mut self) -> char {
        'a'
    }

    fn unique(&mut self) -> u64 {
        0
    }
}
