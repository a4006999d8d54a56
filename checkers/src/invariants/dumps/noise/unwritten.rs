//! Finds the fields that have changed in the run, but show nothing that clients have done.
//!
//! A fault may well change a flag such as `cached`, the term of an election, or a shard that each
//! process draws anew. A store that loses its own records looks the same, so neither verdict is
//! safe.

use std::collections::BTreeSet;

use serde_json::{Map, Value as Json};

use super::Noise;
use crate::dumps::fields::{CONSTANT_SAMPLES_MIN, GROUPS_WANTED};
use crate::dumps::ignored::{Kind, Scope};
use crate::dumps::is_certain;
use crate::dumps::mismatch::Mismatch;
use crate::dumps::recorded::{Group, Recorded};
use crate::dumps::responses::{is_refusal, response_to};
use crate::dumps::samples::{is_usual, values_at};
use crate::dumps::states::is_filled;
use crate::dumps::written::{number, text_of};
use crate::formats::lexicon::names_duration;

/// A field is no id if this many groups have the value of another.
const REPEATS_MIN: usize = 3;
/// The length of the seconds since 1970.
const TIME_BYTES_MIN: usize = 10;

/// The values of a field in each group. `None` stands for a map that lacks the field.
type OfGroups<'v> = Vec<Vec<Option<&'v Json>>>;

/// A field in the responses to the requests of one name.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Place<'a> {
    request: &'a str,
    /// The path of its maps, with `*` for each key or id.
    above: String,
    name: String,
}

impl<'a> Place<'a> {
    /// `None` unless two scalars differ in a field that no request of the group has named.
    fn of(mismatch: &Mismatch<'a>) -> Option<Place<'a>> {
        let (group, difference) = (mismatch.group, &mismatch.difference);
        let (above, name) = match difference.missing {
            Some(name) => (&*difference.path, name),
            None => difference.path.rsplit_once('/')?,
        };
        let is_of_store = |name: &str| !name.contains(char::is_numeric) && !group.has_sent(name);
        let mut sides = difference.sides.into_iter().flatten();
        let is_plain = sides.all(|side| !side.is_array() && !side.is_object())
            && matches!(difference.kind, Kind::Value | Kind::Structure);
        let names = above.split('/').skip(1);
        let names = names.flat_map(|own| ["/", if is_of_store(own) { own } else { "*" }]);
        (is_plain && is_of_store(name) && !difference.has_word_of(group)).then(|| Place {
            request: mismatch.signature().1,
            above: names.collect(),
            name: name.to_owned(),
        })
    }

    fn maps<'v>(&self, responses: impl Iterator<Item = &'v Json>) -> Vec<&'v Map<String, Json>> {
        let found = responses.flat_map(|response| values_at(response, &self.above));
        let served = found.filter(|(_, map)| !is_refusal(map));
        served.filter_map(|(_, map)| map.as_object()).collect()
    }

    /// Its maps there. If `is_any`, these are the maps with the field in any response.
    fn on_first_instance<'v>(&self, group: &'v Group, is_any: bool) -> Vec<&'v Map<String, Json>> {
        let own = group
            .first_responses()
            .filter(|(request, _)| is_any || *request == self.request);
        let mut maps = self.maps(own.map(|(_, response)| response));
        maps.retain(|map| !is_any || map.contains_key(&self.name));
        maps
    }

    /// The response for a missing key may lack the field, or have another value in it. That says
    /// nothing about the field, so it is left out if enough groups have data.
    fn on_first_instances<'v>(&self, recorded: &'v Recorded, is_any: bool) -> OfGroups<'v> {
        let groups = recorded.groups.values().chain(&recorded.unrelated);
        let mut all = Vec::from_iter(groups.map(|group| self.on_first_instance(group, is_any)));
        let reads = recorded.empty.iter().take(1).flat_map(|dump| &dump.reads);
        let empty = self.maps(reads.map(|(_, response)| &**response));
        let has_data = |map: &&Map<String, Json>| {
            empty.iter().all(|other| {
                let mut filled = map.iter().filter(|(_, value)| is_filled(value));
                filled
                    .any(|(name, _)| *name != self.name && !other.get(name).is_some_and(is_filled))
            })
        };
        let with_data = all.iter().filter(|maps| maps.iter().any(has_data));
        if with_data.count() >= CONSTANT_SAMPLES_MIN {
            for maps in &mut all {
                maps.retain(|map| {
                    let is_alike =
                        |other: &&Map<_, _>| other.get(&self.name) == map.get(&self.name);
                    has_data(map) || !empty.iter().any(is_alike)
                });
            }
        }
        all.retain(|maps| !maps.is_empty());
        let values =
            |maps: Vec<&'v Map<_, _>>| maps.iter().map(|map| map.get(&self.name)).collect();
        all.into_iter().map(values).collect()
    }

    fn is_in_store(&self, group: &Group, value: Option<&Json>) -> bool {
        let operations = group.operations.iter();
        let named = operations.filter(|operation| operation.name == self.request);
        let dumps = group.dumps.iter();
        let read = dumps.filter_map(|dump| response_to(&dump.reads, self.request));
        let maps = self.maps(named.filter_map(|own| own.responses.as_deref()).chain(read));
        maps.iter().any(|map| map.get(&self.name) == value)
    }
}

/// Whether both sides are like the values that the groups share on a reference instance. An id is
/// never shared, and a time of the run lies before those.
fn is_drawn(sides: [Option<&Json>; 2], of_groups: &OfGroups<'_>) -> bool {
    let last = of_groups.iter().filter_map(|values| *values.last()?);
    let last = Vec::from_iter(last);
    let filled = last.iter().filter(|value| number(value) != Some(0.0));
    let texts = Vec::from_iter(filled.filter_map(|value| text_of(value)));
    let rank = |value: &Json| (number(value), text_of(value));
    let is_among_them = |side: Option<&Json>| {
        side.is_some_and(|side| {
            last.iter().any(|value| rank(value) <= rank(side))
                && last.iter().any(|value| rank(value) >= rank(side))
        })
    };
    sides.iter().all(|side| side.is_some_and(Json::is_boolean))
        || BTreeSet::from_iter(&texts).len() + REPEATS_MIN <= texts.len()
            && sides.into_iter().all(is_among_them)
}

/// Whether it is mostly false or 0, as a rare flag or a coarse measurement is, but no id or time.
fn is_mostly_blank(of_groups: &OfGroups<'_>) -> bool {
    let values = of_groups.iter().flatten();
    let blanks = values.clone().filter(|value| !value.is_some_and(is_filled));
    is_usual(blanks.count(), values.count())
}

/// Whether it mostly has one value, as a coarse measurement does.
fn is_mostly_alike(of_groups: &OfGroups<'_>) -> bool {
    let mut values = Vec::from_iter(of_groups.iter().flatten().map(|own| own.and_then(text_of)));
    values.sort_unstable();
    let mut alike = values.chunk_by(PartialEq::eq);
    alike.any(|same| is_usual(same.len(), values.len()))
}

impl<'a> Noise<'a> {
    /// Leaves such fields out of the comparisons. Returns whether the mismatches had one.
    pub fn learn_unwritten(&mut self, found: &[Mismatch<'a>]) -> bool {
        let mut placed =
            Vec::from_iter(found.iter().filter_map(|own| Some((Place::of(own)?, own))));
        placed.sort_by(|(one, _), (other, _)| one.cmp(other));
        let mut has_learned = false;
        for same in placed.chunk_by(|(one, _), (other, _)| one == other) {
            let (place, mismatches) = (&same[0].0, Vec::from_iter(same.iter().map(|own| own.1)));
            // Further instances may still show that it varies by itself.
            if mismatches.iter().any(|own| is_certain(own)) && self.is_unwritten(place, &mismatches)
            {
                let path = format!("{}/{}", place.above, place.name);
                has_learned |= self.ignored.unwritten.insert((place.request, path));
            }
        }
        has_learned
    }

    /// Whether unrelated groups could show that the field which differs is such a one.
    pub fn lacks_groups(&self, mismatch: &Mismatch<'a>) -> bool {
        Place::of(mismatch).is_some_and(|place| {
            place.on_first_instances(self.recorded, false).len() < GROUPS_WANTED
        })
    }

    fn is_unwritten(&self, place: &Place<'a>, mismatches: &[&Mismatch<'a>]) -> bool {
        let mut all = [false, true]
            .into_iter()
            .map(|is_any| place.on_first_instances(self.recorded, is_any));
        let Some(of_groups) = all.find(|all| all.len() >= CONSTANT_SAMPLES_MIN) else {
            return false;
        };
        let usual = of_groups[0][0];
        if of_groups.iter().flatten().any(|value| *value != usual) {
            let path = &mismatches[0].difference.path;
            let ignored = &self.ignored;
            let mut entries = ignored.entries().into_iter();
            let varies_anywhere = entries.any(|(_, own, kind)| own == *path && kind == Kind::Value);
            let may_be_latency = names_duration(&place.name) && is_mostly_alike(&of_groups);
            return !ignored.has_lifetime(path)
                && (varies_anywhere && (is_mostly_blank(&of_groups) || may_be_latency)
                    || ignored.varies(place.request, path, Kind::Value, Scope::Instances)
                        && (mismatches.iter())
                            .any(|own| is_drawn(own.difference.sides, &of_groups)));
        }
        let mut groups = self.recorded.groups.values();
        // A single digit is in many requests by chance.
        let distinctive = usual.filter(|value| text_of(value).is_some_and(|text| text.len() > 1));
        let is_always_sent = distinctive.is_some_and(|value| {
            let mut having = groups.clone().chain(&self.recorded.unrelated);
            having
                .all(|own| own.has_written(value) || place.on_first_instance(own, false).is_empty())
        });
        // A fast instance may give all groups one time, and another build may show a bug that the
        // store has in every response.
        let may_be_time = usual
            .and_then(text_of)
            .is_some_and(|text| text.len() >= TIME_BYTES_MIN);
        !is_always_sent
            && (!may_be_time && !self.recorded.has_other_build
                || groups.any(|group| place.is_in_store(group, usual)))
    }
}
