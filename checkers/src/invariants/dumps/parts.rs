//! Finds the data within a text or a row that varies by itself, as in `418 (2 ms)`.
//!
//! Two values with the same separators have the same kind of token in each place. A place is judged
//! by its tokens in all groups.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::ignored::{Kind, with_ancestors};
use super::recorded::Group;
use super::samples::{Origins, Sample, is_beyond_chance, values_at};
use super::texts::{self, TOKENS_MAX};
use super::written::text_of;

/// With fewer samples, a place is judged together with those in lists of other lengths.
const EXACT_SAMPLES_MIN: usize = 12;
const MEMBERS_PERCENT_MIN: usize = 90;
/// A shorter text is not taken for encoded data.
const ENCODED_BYTES_MIN: usize = 12;
/// Two encoded texts are compared by their substrings of this length.
const SUBSTRING_BYTES: usize = 4;

#[derive(Default)]
struct Place {
    origins: Origins,
    compared: usize,
    /// How often the token was written, or a whole number, and no part of a time or a hash.
    as_data: usize,
    /// How often the reference instance had the token too, for the same group and for another.
    agreed: usize,
    agreed_by_chance: usize,
}

/// The separators that tell a place.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Pattern {
    /// All of them, and the number of the token.
    Exact(String, usize),
    /// Each of them once, and those around the token. It is the same for lists of any length.
    Around([String; 3]),
}

/// The places in the values of one field, by the column and the pattern.
#[derive(Default)]
pub(super) struct Parts {
    places: BTreeMap<(usize, Pattern), Place>,
    /// For each group, the longest tokens in which the store and the reference instance differ.
    rests: Vec<[String; 2]>,
    pub has_written_values: bool,
}

/// A text, or a row of scalars as one text.
struct Text<'v> {
    value: &'v Json,
    /// Its position in a list, counted from 1.
    column: usize,
    text: Cow<'v, str>,
}

impl Text<'_> {
    /// Its first tokens, each with its two patterns.
    fn placed(&self) -> Vec<(&str, [(usize, Pattern); 2])> {
        let separators = texts::separators(&self.text);
        let mut distinct = separators.clone();
        distinct.sort_unstable();
        distinct.dedup();
        let [exact, distinct] = [&separators, &distinct].map(|all| all.join("a"));
        let placed = texts::tokens(&self.text)
            .zip(separators.windows(2))
            .enumerate();
        let with_patterns = placed.map(|(at, (token, around))| {
            let around = Pattern::Around([&*distinct, around[0], around[1]].map(str::to_owned));
            (
                token,
                [Pattern::Exact(exact.clone(), at), around].map(|pattern| (self.column, pattern)),
            )
        });
        with_patterns.collect()
    }
}

fn texts_at<'v>(response: &'v Json, path: &str) -> Vec<Text<'v>> {
    let (mut found, mut column) = (Vec::new(), None);
    for (depth, value) in values_at(response, path) {
        let (column, text) = match value {
            Json::Array(items) => {
                column = Some(0);
                let columns = Vec::from_iter(items.iter().filter_map(text_of));
                (0, (columns.len() > 1).then(|| columns.join("\n").into()))
            }
            _ => {
                column = column.filter(|_| depth > 0).map(|column| column + 1);
                (column.unwrap_or(0), value.as_str().map(Cow::from))
            }
        };
        found.extend(text.map(|text| Text {
            value,
            column,
            text,
        }));
    }
    found
}

fn tokens_of<'t>(texts: &'t [Text<'_>]) -> Vec<&'t str> {
    let tokens = texts.iter().flat_map(|text| texts::tokens(&text.text));
    tokens.collect()
}

fn shared_substrings(one: &str, other: &str) -> usize {
    let [one, other] = [one, other].map(|text| text.as_bytes().windows(SUBSTRING_BYTES));
    let other = BTreeSet::from_iter(other);
    one.filter(|substring| other.contains(substring)).count()
}

impl Place {
    fn follows_operations(&self) -> bool {
        let by_chance = self.agreed_by_chance as f64;
        let variance = by_chance * (1.0 - by_chance / self.compared.max(1) as f64);
        3 * self.agreed.max(self.origins.written) >= self.compared
            && is_beyond_chance(self.agreed, by_chance, 2.0 * variance)
    }

    fn holds_written_values(&self) -> bool {
        self.origins.are_written() && self.follows_operations()
    }
}

impl Parts {
    pub fn of(samples: &[Sample<'_>], path: &str) -> Parts {
        let mut parts = Parts::default();
        // The tokens that the reference instance has had in the latest sample, and its group.
        let (mut latest, mut group) = (BTreeSet::new(), "");
        for sample in samples {
            let own = texts_at(sample.own, path);
            let expected = sample.expected.map(|expected| texts_at(expected, path));
            let Some(expected) = expected.filter(|texts| !texts.is_empty()) else {
                continue;
            };
            let known = BTreeSet::from_iter(tokens_of(&expected).into_iter().map(str::to_owned));
            let earlier = std::mem::replace(&mut latest, known);
            if std::mem::replace(&mut group, &sample.group.name) != sample.group.name {
                parts.add_rests(group, [tokens_of(&own), tokens_of(&expected)]);
            }
            let placed = own.iter().take(TOKENS_MAX).flat_map(Text::placed);
            for (token, patterns) in placed.filter(|(token, _)| !token.contains(group)) {
                let is_written = sample.group.has_sent(token);
                let is_part = matches!(&patterns[1].1, Pattern::Around([_, before, after])
                    if before == ":" && token.len() == 2 || [":", ".", "-"].contains(&after.as_str()));
                let is_number = !is_part && token.parse::<u64>().is_ok();
                for pattern in patterns {
                    let place = parts.places.entry(pattern).or_default();
                    place.origins.add(*sample, token, is_written);
                    place.compared += 1;
                    place.as_data += usize::from(is_number || is_written);
                    place.agreed += usize::from(latest.contains(token));
                    place.agreed_by_chance += usize::from(earlier.contains(token));
                }
            }
        }
        // Among the members of a list, there may be a token of another kind.
        parts.places.retain(|(_, pattern), place| {
            matches!(pattern, Pattern::Exact(..))
                || 100 * place.origins.written >= MEMBERS_PERCENT_MIN * place.compared
        });
        parts.has_written_values = parts.places.values().any(Place::holds_written_values);
        parts
    }

    fn add_rests(&mut self, group: &str, tokens: [Vec<&str>; 2]) {
        let rests = [0, 1].map(|side| {
            let other = BTreeSet::from_iter(&tokens[1 - side]);
            let is_own =
                |token: &&&str| !other.contains(token) && token.contains(char::is_alphabetic);
            let own = Vec::from_iter(tokens[side].iter().filter(is_own).copied());
            // Several ids would tell the number of rows by their length.
            let is_single = tokens[side].len() <= TOKENS_MAX;
            let longest = own.into_iter().max_by_key(|token| token.len());
            longest
                .filter(|_| is_single)
                .unwrap_or_default()
                .replace(group, "")
        });
        if rests.iter().all(|rest| rest.len() >= ENCODED_BYTES_MIN) {
            self.rests.push(rests);
        }
    }

    /// Whether a place that is not compared exactly mostly follows the operations, but not always.
    pub fn has_unsteady_place(&self) -> bool {
        self.places.iter().any(|((_, pattern), place)| {
            matches!(pattern, Pattern::Exact(..))
                && 2 * place.as_data > place.compared
                && place.follows_operations()
                && place.agreed < place.compared
                && (!place.holds_written_values() || place.origins.may_run_down())
                && !place.origins.may_be_lifetimes()
        })
    }

    pub fn has_steady_place(&self) -> bool {
        self.places.values().any(Place::follows_operations)
    }

    /// Whether its texts are long enough to hold encoded data.
    pub fn has_long_tokens(&self) -> bool {
        !self.rests.is_empty()
    }

    /// Whether a token that varies is more like the reference instance's for the same group than
    /// for another, in its length or in its substrings.
    pub fn has_encoded_data(&self) -> bool {
        let leads = |lead: fn(&str, &str, &str) -> bool| {
            let count = |swaps: bool| {
                let triples = self.rests.windows(2).map(|pair| {
                    let [same, other] = [&pair[1][1], &pair[0][1]];
                    (
                        &pair[1][0],
                        if swaps { [other, same] } else { [same, other] },
                    )
                });
                triples
                    .filter(|(own, [one, other])| lead(own, one, other))
                    .count()
            };
            let [wins, losses] = [false, true].map(count);
            is_beyond_chance(wins, losses as f64, (wins + losses) as f64)
        };
        leads(|own, one, other| own.len().abs_diff(one.len()) < own.len().abs_diff(other.len()))
            || leads(|own, one, other| {
                shared_substrings(own, one) > shared_substrings(own, other) + 1
            })
    }

    /// The tokens of a text that the group has written, in the places that usually hold such.
    fn written_in<'t>(&self, group: &Group, text: &'t Text<'_>) -> Vec<(&'t str, &Place)> {
        let with_place = |(token, [exact, around]): (&'t str, [_; 2])| {
            let exact = self.places.get(&exact);
            let is_known = |place: &&Place| place.compared >= EXACT_SAMPLES_MIN;
            let place = exact.filter(is_known).or(self.places.get(&around))?;
            (place.holds_written_values() && group.has_sent(token)).then_some((token, place))
        };
        let placed = if self.has_written_values { text.placed() } else { Vec::new() };
        placed.into_iter().filter_map(with_place).collect()
    }

    /// Those tokens, and the written ones that are no numbers, wherever they are.
    fn members<'t>(&self, group: &Group, texts: &'t [Text<'_>]) -> Vec<&'t str> {
        let of_text = |text: &'t Text<'_>| {
            let placed = self.written_in(group, text);
            texts::tokens(&text.text).filter(move |token| {
                let is_name = token.contains(char::is_alphabetic) && !token.contains(&group.name);
                is_name && group.has_sent(token)
                    || placed.iter().any(|(own, _)| std::ptr::eq(*own, *token))
            })
        };
        texts.iter().flat_map(of_text).collect()
    }

    /// Where and how the written tokens at the path differ, whatever rows they are in.
    pub fn difference<'p, 'v>(
        &self,
        group: &Group,
        responses: [&'v Json; 2],
        path: &'p str,
    ) -> Option<(&'p str, Kind, [&'v Json; 2])> {
        let texts = responses.map(|response| texts_at(response, path));
        if texts[0].len() != texts[1].len() {
            return None;
        }
        let lacking = [0, 1].map(|side| {
            let others = BTreeSet::from_iter(tokens_of(&texts[1 - side]));
            let is_lacking = |(token, place): &(&str, &Place)| {
                let is_left = |other: &&str| group.may_be_left_of(other, token);
                !others.contains(token)
                    && (place.origins.stand_still() || !others.iter().any(is_left))
            };
            let mut own = texts[side].iter();
            own.position(|text| self.written_in(group, text).iter().any(is_lacking))
        });
        if let Some(first) = lacking[0].or(lacking[1]) {
            let sides = [0, 1].map(|side| texts[side][lacking[side].unwrap_or(first)].value);
            return Some((path, Kind::Value, sides));
        }
        let [mut own, mut others] = [0, 1].map(|side| self.members(group, &texts[side]));
        let differs = own != others;
        own.sort_unstable();
        others.sort_unstable();
        (differs && own == others).then(|| self.other_order(group, responses, path))?
    }

    /// The innermost list or text that has several written tokens of the path.
    fn other_order<'p, 'v>(
        &self,
        group: &Group,
        responses: [&'v Json; 2],
        path: &'p str,
    ) -> Option<(&'p str, Kind, [&'v Json; 2])> {
        Vec::from_iter(with_ancestors(path))
            .into_iter()
            .rev()
            .find_map(|above| {
                let holds_several = |value: &&Json| {
                    let texts = texts_at(value, &path[above.len()..]);
                    !value.is_object() && BTreeSet::from_iter(self.members(group, &texts)).len() > 1
                };
                let [one, other] = responses.map(|response| {
                    let values = values_at(response, above).into_iter();
                    values.map(|(_, value)| value).find(holds_several)
                });
                Some((above, Kind::Order, [one?, other?]))
            })
    }
}
