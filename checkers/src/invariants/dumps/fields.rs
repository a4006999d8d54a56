//! Judges a field by its values in all groups.
//!
//! A written word such as `qvh` is no coincidence. A small number may well be one, so it counts as
//! written data only in a field that usually holds such.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::recorded::{Group, Recorded};
use super::responses::Reads;
use super::texts;
use super::written::{LIFETIME_MIN, is_word, number, text_of};

/// The fields of a request are judged by about this many of its responses.
const SAMPLES_MAX: usize = 2000;
const WRITTEN_PERCENT_MIN: usize = 80;
const DISTINCT_VALUES_MIN: usize = 4;
/// The share for a field whose requests have given it the values by name.
const GIVEN_PERCENT_MIN: usize = 25;
/// A count is beyond chance by at least this much, and by so many standard deviations.
const BEYOND_CHANCE_MIN: f64 = 5.0;
const DEVIATIONS_MIN: f64 = 4.0;
const CONSTANT_SAMPLES_MIN: usize = 8;

/// The values that one field has had.
#[derive(Default)]
pub(super) struct Field<'a> {
    /// Each value, and whether its group has written it.
    values: Vec<(&'a Json, bool)>,
    /// For each place in a text of several items, the item and whether its group has written it.
    items: Vec<Vec<(&'a str, bool)>>,
    /// The store's value and that of the first reference instance.
    pairs: Vec<[&'a Json; 2]>,
    /// The number of values that a request has given to a field of this name.
    given: usize,
    /// For each list of several written words, when they were written.
    lists: Vec<Vec<(usize, usize)>>,
}

/// The fields in the responses to one request, by their paths.
#[derive(Default)]
pub(super) struct Fields<'a>(BTreeMap<String, Field<'a>>);

/// A response of the store, with its group and the response of the first reference instance.
type Sample<'a> = (&'a Group, &'a Json, Option<&'a Json>);

fn is_beyond_chance(count: usize, by_chance: f64, variance: f64) -> bool {
    count as f64 - by_chance >= BEYOND_CHANCE_MIN.max(DEVIATIONS_MIN * variance.sqrt())
}

impl Group {
    /// The responses to the read or the operation of this name.
    fn samples<'a>(&'a self, name: &'a str) -> impl Iterator<Item = Sample<'a>> {
        let instance = self.instances.first();
        let response = move |reads: &'a Reads| {
            let found = reads.iter().find(|(read, _)| **read == *name);
            found.map(|(_, response)| &**response)
        };
        let of_dump = self.dumps.last().and_then(move |dump| {
            let expected = instance.and_then(|instance| instance.dump_at(dump.position));
            Some((self, response(&dump.reads)?, expected.and_then(response)))
        });
        let operations = self.operations.iter().enumerate();
        let named = operations.filter(move |(_, operation)| operation.name == name);
        of_dump
            .into_iter()
            .chain(named.filter_map(move |(at, operation)| {
                let expected = instance.and_then(|instance| instance.responses.get(at));
                Some((
                    self,
                    &**operation.responses.as_ref()?,
                    expected.map(|json| &**json),
                ))
            }))
    }
}

impl Field<'_> {
    fn holds_written_values(&self) -> bool {
        let written = self.values.iter().filter(|(_, is_written)| *is_written);
        let texts = Vec::from_iter(written.filter_map(|(value, _)| text_of(value)));
        let distinct = BTreeSet::from_iter(&texts);
        let is_given = self.given > 0 && 100 * self.given >= GIVEN_PERCENT_MIN * self.values.len();
        is_given
            || 100 * texts.len() >= WRITTEN_PERCENT_MIN * self.values.len()
                && (distinct.len() >= DISTINCT_VALUES_MIN || texts.iter().any(|text| is_word(text)))
    }

    /// The places in its texts that usually hold written values, as the first in `418 (2 ms)` does.
    pub fn written_items(&self) -> Vec<usize> {
        let is_written = |place: &usize| {
            let all = &self.items[*place];
            let written = all.iter().filter(|(_, is_written)| *is_written);
            100 * written.clone().count() >= WRITTEN_PERCENT_MIN * all.len()
                && BTreeSet::from_iter(written).len() >= DISTINCT_VALUES_MIN
        };
        (0..self.items.len()).filter(is_written).collect()
    }

    /// Whether it has one value for all groups, as a boot id has.
    pub fn is_constant(&self) -> bool {
        self.pairs.len() >= CONSTANT_SAMPLES_MIN
            && self.pairs.windows(2).all(|pairs| pairs[0] == pairs[1])
    }

    /// Whether its lists have the order of the writes, or the reverse, more often than a set would.
    pub fn follows_writes(&self) -> bool {
        let chance = |list: &Vec<_>| {
            (1..=list.len())
                .map(|count| 1.0 / count as f64)
                .product::<f64>()
        };
        let ascending = self.lists.iter().filter(|list| list.is_sorted()).count();
        let descending = self
            .lists
            .iter()
            .filter(|list| list.iter().rev().is_sorted())
            .count();
        let chances = self.lists.iter().map(chance);
        let variance = chances.clone().map(|chance| chance * (1.0 - chance)).sum();
        is_beyond_chance(ascending.max(descending), chances.sum(), variance)
    }

    /// Its largest value is one that a client has written.
    fn may_be_lifetime(&self) -> bool {
        let numbers = self.values.iter();
        let numbers = numbers.filter_map(|(value, is_written)| Some((number(value)?, *is_written)));
        let largest = numbers
            .max_by(|one, other| one.partial_cmp(other).unwrap_or(std::cmp::Ordering::Equal));
        largest.is_some_and(|(value, is_written)| is_written && value >= LIFETIME_MIN)
    }

    /// Whether the operations decide its value, as they do that of a counter.
    pub fn follows_operations(&self) -> bool {
        let mut counts = BTreeMap::<String, [f64; 2]>::new();
        for pair in &self.pairs {
            for (side, value) in pair.iter().enumerate() {
                counts.entry(value.to_string()).or_default()[side] += 1.0;
            }
        }
        let total = self.pairs.len() as f64;
        let by_chance: f64 = counts
            .values()
            .map(|[own, other]| own * other / total)
            .sum();
        let agreements = self
            .pairs
            .iter()
            .filter(|[own, other]| own == other)
            .count();
        is_beyond_chance(agreements, by_chance, by_chance * (1.0 - by_chance / total))
            && !self.may_be_lifetime()
    }
}

impl<'a> Fields<'a> {
    pub fn of(recorded: &'a Recorded, name: &'a str) -> Fields<'a> {
        let mut fields = Fields::default();
        let groups = recorded.groups.values();
        let samples = Vec::from_iter(groups.flat_map(|group| group.samples(name)));
        for sample in samples.iter().step_by(samples.len() / SAMPLES_MAX + 1) {
            fields.add("", *sample);
        }
        // Each reference instance draws the order of a set anew.
        let groups = recorded.groups.values().take(SAMPLES_MAX);
        for (group, instance) in groups.flat_map(|group| {
            group
                .instances
                .iter()
                .skip(1)
                .map(move |instance| (group, instance))
        }) {
            let reads = instance
                .dumps
                .last()
                .into_iter()
                .flat_map(|(_, reads)| reads);
            for (_, response) in reads.filter(|(read, _)| **read == *name) {
                let mut own = Fields::default();
                own.add("", (group, response, None));
                for (path, field) in own.0 {
                    fields.0.entry(path).or_default().lists.extend(field.lists);
                }
            }
        }
        fields
    }

    fn add(&mut self, path: &str, (group, own, expected): Sample<'a>) {
        match own {
            Json::Object(fields) => {
                for (name, field) in fields {
                    let expected = expected.and_then(|map| map.get(name));
                    self.add(&format!("{path}/{name}"), (group, field, expected));
                }
            }
            Json::Array(items) => {
                let times =
                    Option::<Vec<_>>::from_iter(items.iter().map(|item| group.written_at(item)));
                self.add_list(path, times.unwrap_or_default());
                for (at, item) in items.iter().enumerate() {
                    // The columns of a row share its path, and one may be a time among counts.
                    let is_column = items.len() > 1 && !item.is_object() && !item.is_array();
                    let expected = expected
                        .and_then(|list| list.get(at))
                        .filter(|_| !is_column);
                    self.add(path, (group, item, expected));
                }
            }
            _ if text_of(own).is_none() && !own.is_boolean() => {}
            _ => {
                self.add_list(path, group.words_written_at(own));
                let field = self.0.entry(path.to_owned()).or_default();
                let written = group.has_written_items(own);
                field
                    .values
                    .extend(written.iter().map(|is_written| (own, *is_written)));
                if written.len() > 1 {
                    field
                        .items
                        .resize_with(written.len().max(field.items.len()), Vec::new);
                    let items = texts::items(own.as_str().unwrap_or_default()).into_iter();
                    for (place, item) in field.items.iter_mut().zip(items.zip(written)) {
                        place.push(item);
                    }
                }
                let name = path.rsplit('/').next().unwrap_or_default();
                field.given += usize::from(!name.is_empty() && group.has_given(name, own));
                // Zero and negative numbers often stand for "none", on which any two stores agree.
                // A written word is compared in any case.
                if number(own).is_none_or(|value| value > 0.0) && !group.has_word_in(own) {
                    field.pairs.extend(expected.map(|expected| [own, expected]));
                }
            }
        }
    }

    fn add_list(&mut self, path: &str, times: Vec<(usize, usize)>) {
        if times.len() > 1 && BTreeSet::from_iter(&times).len() == times.len() {
            self.0.entry(path.to_owned()).or_default().lists.push(times);
        }
    }

    pub fn get(&self, path: &str) -> Option<&Field<'a>> {
        self.0.get(path)
    }

    /// Whether this field, or one within it, holds written values.
    pub fn has_written_values_in(&self, path: &str) -> bool {
        self.0.iter().any(|(own, field)| {
            let rest = own.strip_prefix(path);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
                && field.holds_written_values()
        })
    }
}
