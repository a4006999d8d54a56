//! Compares the lifetimes that count down in real time. Two dumps may differ in one, but only by
//! the time that has passed.
//!
//! A reference instance repeats a dump after more than a second, which shows the lifetime's unit.

use serde_json::Value as Json;

use super::recorded::{Dump, Group, Recorded};
use super::responses::{Reads, response_to};
use super::samples::{is_usual, values_at};
use super::texts::{self, TOKENS_MAX};
use super::written::{LIFETIME_MIN, number};
use crate::formats::lexicon::names_lifetime;
use crate::formats::seconds_in;

/// A store may round a lifetime, or its deadline, by this many seconds.
pub(super) const ROUNDING_SECONDS: f64 = 1.0;
/// The pauses of a reference instance take at most so many times as long as that between two dumps.
const PACE_DROPS: f64 = 4.0;
/// A few instances show only a part of the range of a random lifetime.
const JITTER_FACTOR: f64 = 3.0;
/// Each unit of time has this many of the next smaller one.
const UNIT_FACTOR: f64 = 1000.0;

/// A field that has only ever fallen on reference instances, from numbers that clients wrote.
#[derive(Clone)]
pub(super) struct Lifetime {
    pub path: String,
    /// The most that it has fallen between two dumps, which is at least what a second takes.
    drop_max: f64,
    /// The most that it has differed between two instances, as through their pace.
    spread_max: f64,
    /// The largest share of it that no pace explains. A store may lengthen lifetimes at random.
    jitter_max: f64,
}

/// A number, or a length of time such as `49m3s`.
fn as_whole(value: &Json) -> Option<f64> {
    number(value).or_else(|| seconds_in(value.as_str().filter(|text| !text.is_empty())?))
}

/// The numbers at a path, also within texts, in ascending order. Each has the value that holds it.
fn numbers<'v>(response: &'v Json, path: &str) -> Vec<(f64, &'v Json)> {
    let mut found = Vec::new();
    for (_, value) in values_at(response, path) {
        if let Some(whole) = as_whole(value) {
            found.push((whole, value));
        } else if let Some(text) = value.as_str() {
            let tokens = texts::tokens(text).take(TOKENS_MAX);
            let parts = tokens.filter_map(|token| token.parse::<u64>().ok());
            found.extend(parts.map(|part| (part as f64, value)));
        }
    }
    found.sort_by(|(one, _), (other, _)| one.total_cmp(other));
    found
}

/// The numbers in the same places of two responses.
fn pairs_in(responses: [Option<&Json>; 2], path: &str) -> Vec<[f64; 2]> {
    let [one, other] = responses.map(|own| own.map_or_else(Vec::new, |own| numbers(own, path)));
    let all = one.iter().zip(&other).filter(|_| one.len() == other.len());
    all.map(|((first, _), (second, _))| [*first, *second])
        .collect()
}

fn pairs(dumps: [&Reads; 2], read: &str, path: &str) -> Vec<[f64; 2]> {
    pairs_in(dumps.map(|reads| response_to(reads, read)), path)
}

/// The distance between two numbers, unless it is too large for time alone.
fn small_distance([one, other]: [f64; 2]) -> f64 {
    if 2.0 * one.min(other) >= one.max(other) { (one - other).abs() } else { 0.0 }
}

pub(super) fn seconds_between(earlier_ns: Option<i64>, later_ns: Option<i64>) -> Option<f64> {
    Some(later_ns?.saturating_sub(earlier_ns?) as f64 / 1e9)
}

impl Lifetime {
    /// `None` unless the field in the response to this read is a lifetime.
    pub fn of(recorded: &Recorded, read: &str, path: String) -> Option<Lifetime> {
        let is_named = names_lifetime(read) || names_lifetime(&path);
        let (mut drop_max, mut drops, mut written) = (0.0_f64, 0, 0);
        let mut of_instances = Vec::new();
        for group in recorded.groups.values() {
            for instance in &group.instances {
                let repeated = instance.repeated_dumps();
                for [earlier, later] in repeated.flat_map(|both| pairs(both.into(), read, &path)) {
                    if later > earlier {
                        return None;
                    } else if later < earlier {
                        drop_max = drop_max.max(small_distance([earlier, later]));
                        drops += 1;
                        written += usize::from(
                            is_named
                                || earlier >= LIFETIME_MIN && group.has_little_more_than(earlier),
                        );
                    }
                }
                for (position, reads) in &instance.dumps {
                    let first = group.instances[0].dump_at(*position).into_iter();
                    of_instances.extend(first.flat_map(|first| pairs([first, reads], read, &path)));
                }
                // The response to an operation may have the same field.
                let responses = group.instances[0].responses.iter().zip(&instance.responses);
                for (first, own) in responses.filter(|_| names_lifetime(&path)) {
                    of_instances.extend(pairs_in([Some(first), Some(own)], &path));
                }
            }
        }
        let spreads = of_instances.iter().map(|pair| small_distance(*pair));
        let jitter =
            |pair: &[f64; 2]| (small_distance(*pair) - PACE_DROPS * drop_max) / pair[0].max(1.0);
        (drop_max > 0.0 && is_usual(written, drops)).then(|| Lifetime {
            path,
            drop_max,
            spread_max: spreads.fold(0.0, f64::max),
            jitter_max: of_instances.iter().map(jitter).fold(0.0, f64::max),
        })
    }

    /// The values in which two responses differ by more than the group's age explains. The numbers
    /// beside a lifetime may be ids, so a row or a text is compared only on one node.
    pub fn difference<'v>(
        &self,
        group: &Group,
        responses: [&'v Json; 2],
        is_one_node: bool,
    ) -> Option<[&'v Json; 2]> {
        let age = seconds_between(group.begin_ns, group.dumps.last()?.end.time)?;
        let allowed = (age + 2.0 * ROUNDING_SECONDS) * self.drop_max + 2.0 * self.spread_max;
        let [expected, found] = responses.map(|response| numbers(response, &self.path));
        let is_alone =
            |all: &[(f64, &Json)]| matches!(all, [(_, value)] if as_whole(value).is_some());
        let are_alone = is_alone(&expected) && is_alone(&found);
        let jitter = if is_one_node { 0.0 } else { JITTER_FACTOR * self.jitter_max };
        let is_lost = |(own, _): &(f64, &Json)| {
            let allowed = allowed + jitter * own;
            (are_alone || is_one_node && group.has_little_more_than(*own))
                && found.iter().all(|(other, _)| (own - other).abs() > allowed)
        };
        let at = expected.iter().position(is_lost)?;
        let is_new = |(_, value): &&(f64, &Json)| expected.iter().all(|(_, own)| own != value);
        let (_, other) = found.iter().find(is_new).or(found.first())?;
        Some([expected[at].1, other])
    }

    /// Whether it has once lost less time than has passed across a fault.
    pub fn is_renewed(&self, recorded: &Recorded, read: &str) -> bool {
        let per_second = UNIT_FACTOR.powf((self.drop_max.log10() / UNIT_FACTOR.log10()).floor());
        let resolution = (1.0 / per_second).min(1.0);
        let is_renewed = |earlier: &Dump, later: &Dump| {
            let passed = seconds_between(earlier.end.time, later.begin_ns).unwrap_or_default();
            let is_too_long = |[before, after]: [f64; 2]| {
                let lost = (before - after) / per_second;
                before >= LIFETIME_MIN && passed - lost > ROUNDING_SECONDS + resolution
            };
            earlier.restarts < later.restarts
                && matches!(pairs([&earlier.reads, &later.reads], read, &self.path)[..],
                    [only] if is_too_long(only))
        };
        recorded.groups.values().any(|group| {
            let answered = group.operations.len() - usize::from(group.unknown().is_some());
            let all = group.dumps.chunk_by(|a, b| a.position == b.position);
            let mut settled = all.filter(|dumps| dumps[0].position.operations <= answered);
            settled.any(|dumps| {
                let mut own = dumps.iter().filter(|later| later.node == dumps[0].node);
                own.any(|later| is_renewed(&dumps[0], later))
            })
        })
    }
}
