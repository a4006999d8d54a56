//! Judges a field by its values in all groups.
//!
//! A written word such as `qvh` is no coincidence. A small number may well be one, so it counts as
//! written data only in a field that usually holds such.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::names::last_name;
use super::samples::{Origins, Sample, is_beyond_chance};
use super::written::{number, text_of};

/// The share for a field whose requests have given it the values by name.
const GIVEN_PERCENT_MIN: usize = 25;
pub(super) const CONSTANT_SAMPLES_MIN: usize = 8;
/// If fewer groups have a field that differs, a reference instance gets unrelated ones.
pub(super) const GROUPS_WANTED: usize = 3 * CONSTANT_SAMPLES_MIN;

/// The values that one field has had.
#[derive(Default)]
pub(super) struct Field<'a> {
    pub origins: Origins,
    /// The columns of a row share its path, and one may be a time among written numbers.
    pub has_columns: bool,
    /// The store's value and that of the first reference instance.
    pairs: Vec<[&'a Json; 2]>,
    /// The same of two unrelated groups. One process has made both, so they agree more by chance.
    unrelated_pairs: Vec<[&'a Json; 2]>,
    /// The number of values that a request has given to a field of this name.
    given: usize,
}

/// The fields in the responses to one request, by their paths.
#[derive(Default)]
pub(super) struct Fields<'a>(BTreeMap<String, Field<'a>>);

impl<'a> Field<'a> {
    fn add(&mut self, name: &str, sample: Sample<'a>) {
        let (group, own) = (sample.group, sample.own);
        let text = text_of(own).unwrap_or_default();
        (self.origins).add(sample, &text, group.has_written_items(own));
        self.given += usize::from(!name.is_empty() && group.has_given(name, own));
        // Zero and negative numbers often stand for "none", on which any two stores agree.
        // A written word is compared in any case, and a link is judged by its parts.
        let is_link = text.contains(&group.name) && text.contains('/');
        if number(own).is_none_or(|value| value > 0.0) && !group.has_word_in(own) && !is_link {
            let pairs =
                if sample.is_unrelated { &mut self.unrelated_pairs } else { &mut self.pairs };
            pairs.extend(sample.expected.map(|expected| [own, expected]));
        }
    }

    pub fn holds_written_values(&self) -> bool {
        self.given > 0 && 100 * self.given >= GIVEN_PERCENT_MIN * self.origins.count
            || self.origins.are_written()
    }

    /// Whether the reference instance has one value for all of many groups, as with a boot id.
    pub fn is_constant(&self) -> bool {
        let is_alike =
            |pairs: &[[&Json; 2]]| pairs.iter().all(|[_, expected]| *expected == pairs[0][1]);
        self.pairs.len() + self.unrelated_pairs.len() >= CONSTANT_SAMPLES_MIN
            && is_alike(&self.pairs)
            && is_alike(&self.unrelated_pairs)
    }

    /// Whether the operations decide its value, as they do that of a counter.
    pub fn follows_operations(&self) -> bool {
        Field::follow_operations([self].into_iter())
    }

    /// The same for one field in the responses to several requests, which is more evidence.
    pub fn follow_operations<'f>(all: impl Iterator<Item = &'f Field<'f>>) -> bool {
        let (mut agreements, mut by_chance, mut variance) = (0, 0.0, 0.0);
        let fields = all.filter(|field| !field.origins.may_be_lifetimes());
        let all_pairs = fields.flat_map(|field| [&field.pairs, &field.unrelated_pairs]);
        for pairs in all_pairs.filter(|pairs| !pairs.is_empty()) {
            let expected = agreements_by_chance(pairs);
            agreements += pairs.iter().filter(|[own, other]| own == other).count();
            by_chance += expected;
            variance += expected * (1.0 - expected / pairs.len() as f64);
        }
        is_beyond_chance(agreements, by_chance, variance)
    }
}

fn agreements_by_chance(pairs: &[[&Json; 2]]) -> f64 {
    let mut counts = BTreeMap::<String, [f64; 2]>::new();
    for pair in pairs {
        for (side, value) in pair.iter().enumerate() {
            counts.entry(value.to_string()).or_default()[side] += 1.0;
        }
    }
    let products = counts.values().map(|[own, other]| own * other);
    products.sum::<f64>() / pairs.len() as f64
}

impl<'a> Fields<'a> {
    pub fn of(samples: &[Sample<'a>]) -> Fields<'a> {
        let mut fields = Fields::default();
        for sample in samples {
            fields.add("", *sample, false);
        }
        fields
    }

    fn add(&mut self, path: &str, sample: Sample<'a>, is_column: bool) {
        let Sample {
            group,
            own,
            expected,
            ..
        } = sample;
        match own {
            Json::Object(fields) => {
                for (name, own) in fields {
                    let expected = expected.and_then(|map| map.get(name));
                    let below = Sample {
                        own,
                        expected,
                        ..sample
                    };
                    self.add(&format!("{path}/{name}"), below, false);
                    // The rows of a map from ids share one path. Nested ids would double the paths.
                    if name.contains(char::is_numeric)
                        && !path.contains('*')
                        && !group.has_sent(name)
                    {
                        self.add(
                            &format!("{path}/*"),
                            Sample {
                                expected: None,
                                ..below
                            },
                            false,
                        );
                    }
                }
            }
            Json::Array(items) => {
                for (at, own) in items.iter().enumerate() {
                    let is_column = items.len() > 1 && !own.is_object() && !own.is_array();
                    let expected = expected
                        .and_then(|list| list.get(at))
                        .filter(|_| !is_column);
                    self.add(
                        path,
                        Sample {
                            own,
                            expected,
                            ..sample
                        },
                        is_column,
                    );
                }
            }
            _ if text_of(own).is_none() && !own.is_boolean() => {}
            _ => {
                let field = self.0.entry(path.to_owned()).or_default();
                field.has_columns |= is_column;
                field.add(last_name(path), sample);
            }
        }
    }

    pub fn get(&self, path: &str) -> Option<&Field<'a>> {
        self.0.get(path)
    }

    /// This field and those within it, with their paths.
    pub fn within(&self, path: &str) -> impl Iterator<Item = (&str, &Field<'a>)> {
        let all = self.0.iter().map(|(own, field)| (own.as_str(), field));
        all.filter(move |(own, _)| {
            let rest = own.strip_prefix(path);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        })
    }
}
