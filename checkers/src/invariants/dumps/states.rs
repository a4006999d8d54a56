//! Tells a flag that is set at random from one that the operations set, and that a bug clears.
//!
//! Only a few groups may have it set, so agreement in all the others shows nothing. What counts is
//! how many instances show the same rare state in the same place.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::difference::Difference;
use super::ignored::Kind;
use super::instance::Position;
use super::names::names_field;
use super::recorded::{Group, Recorded};
use super::responses::{is_refusal, response_to};
use super::samples::{Variation, values_at};
use crate::formats::lexicon::names_duration;

/// Agreement that is less likely than this is no chance.
const CHANCE_MAX: f64 = 0.01;
/// So many comparisons would have shown that a state follows the operations.
const COMPARISONS_MIN: usize = 8;
/// A field with more different words holds no state.
const STATES_MAX: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State<'a> {
    /// False, 0, empty or missing.
    Blank,
    Word(&'a str),
    Filled,
}

impl State<'_> {
    fn of(value: Option<&Json>) -> State<'_> {
        match value {
            Some(Json::String(text)) if !text.is_empty() && !text.contains(char::is_numeric) => {
                State::Word(text)
            }
            Some(value) if is_filled(value) => State::Filled,
            _ => State::Blank,
        }
    }
}

pub(super) fn is_filled(value: &Json) -> bool {
    match value {
        Json::Null => false,
        Json::Bool(flag) => *flag,
        Json::Number(number) => number.as_f64() != Some(0.0),
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(fields) => !fields.is_empty(),
    }
}

/// A field whose state has varied.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Varied {
    /// The path of its maps.
    above: String,
    name: String,
    may_be_missing: bool,
}

/// One map in one response, with its state in the store and on each instance that has it.
struct Place<'a> {
    request: &'a str,
    position: Position,
    states: Vec<State<'a>>,
}

impl Place<'_> {
    fn count(&self, state: State<'_>) -> usize {
        self.states.iter().filter(|own| **own == state).count()
    }
}

/// The places of one field.
pub(super) struct States<'a>(Vec<(&'a Group, Vec<Place<'a>>)>);

impl Varied {
    /// `None` unless the sides have different states, in a field that the store has named.
    pub fn of(group: &Group, difference: &Difference<'_>) -> Option<Varied> {
        let (above, name) = match difference.missing {
            Some(name) => (&*difference.path, name),
            None => difference.path.rsplit_once('/')?,
        };
        let [one, other] = difference.sides.map(State::of);
        let is_of_store = !name.contains(char::is_numeric) && !group.has_sent(name);
        let field = Varied {
            above: above.to_owned(),
            name: name.to_owned(),
            may_be_missing: difference.missing.is_some(),
        };
        let has_state = matches!(difference.kind, Kind::Value | Kind::Structure)
            && names_field(&field.path())
            && !names_duration(name);
        (has_state && is_of_store && one != other).then_some(field)
    }

    pub fn path(&self) -> String {
        format!("{}/{}", self.above, self.name)
    }

    /// Its path, if it is sometimes missing from the maps at `above`.
    pub fn missing_from(&self, above: &str) -> Option<String> {
        (self.may_be_missing && self.above == above).then(|| self.path())
    }

    fn places<'a>(&self, group: &'a Group) -> Vec<Place<'a>> {
        // A follower would show the very bug that is in question.
        let instances = (group.instances.iter()).filter(|own| own.of_other_nodes.is_empty());
        let mut places = Vec::new();
        let mut add = |request: &'a str, position, responses: Vec<&'a Json>| {
            let mut of_maps = BTreeMap::<usize, Vec<State<'a>>>::new();
            for response in responses {
                let maps = values_at(response, &self.above).into_iter();
                let maps = maps.filter(|(_, map)| map.is_object() && !is_refusal(map));
                for (number, (_, map)) in maps.enumerate() {
                    let value = map.get(&self.name);
                    if value.is_some() || self.may_be_missing {
                        of_maps.entry(number).or_default().push(State::of(value));
                    }
                }
            }
            places.extend(of_maps.into_values().map(|states| Place {
                request,
                position,
                states,
            }));
        };
        for (at, operation) in group.operations.iter().enumerate() {
            let responses = instances
                .clone()
                .filter_map(|instance| instance.responses.get(at));
            let responses = responses.chain(&operation.responses).map(|own| &**own);
            let position = Position {
                operations: at + 1,
                clock_steps: operation.clock_steps,
            };
            add(&operation.name, position, responses.collect());
        }
        for same in group.dumps.chunk_by(|a, b| a.position == b.position) {
            let (position, own) = (same[0].position, &same[0].reads);
            for (read, _) in own {
                let dumps = instances.clone().filter_map(|own| own.dump_at(position));
                let responses = dumps.chain([own]).filter_map(|own| response_to(own, read));
                add(read, position, responses.collect());
            }
        }
        places
    }
}

/// An upper bound for the probability of so many hits, by Chernoff.
fn chance_of(hits: usize, tries: usize, expected: f64) -> f64 {
    let (hits, tries) = (hits as f64, tries as f64);
    let term =
        |count: f64, expected: f64| if count > 0.0 { count * (count / expected).ln() } else { 0.0 };
    if hits <= expected {
        return 1.0;
    }
    (-term(hits, expected) - term(tries - hits, tries - expected)).exp()
}

impl<'a> States<'a> {
    pub fn of(recorded: &'a Recorded, field: &Varied) -> States<'a> {
        let groups = recorded.groups.values();
        States(groups.map(|group| (group, field.places(group))).collect())
    }

    /// For each group that shows the state, the place in which the other groups have it least
    /// often, and how often that is.
    fn rarest(&self, state: State<'a>) -> Vec<(&'a Group, &Place<'a>, f64)> {
        let shares = |places: &[Place<'a>]| {
            let mut shares = BTreeMap::<&str, [f64; 2]>::new();
            for place in places {
                let [having, all] = shares.entry(place.request).or_default();
                *having += place.count(state) as f64;
                *all += place.states.len() as f64;
            }
            let shares = shares.into_iter();
            BTreeMap::from_iter(shares.map(|(request, [having, all])| (request, having / all)))
        };
        let of_groups = Vec::from_iter(self.0.iter().map(|(_, places)| shares(places)));
        let mut totals = BTreeMap::<&str, [f64; 2]>::new();
        for (request, share) in of_groups.iter().flatten() {
            let [sum, groups] = totals.entry(request).or_default();
            (*sum, *groups) = (*sum + share, *groups + 1.0);
        }
        let mut found = Vec::new();
        for ((group, places), own) in self.0.iter().zip(&of_groups) {
            // The group itself counts as one that has the state half of the time.
            let rate =
                |request: &str| (totals[request][0] - own[request] + 0.5) / totals[request][1];
            let showing = places.iter().filter(|place| place.count(state) > 0);
            let rated = showing.map(|place| (*group, place, rate(place.request)));
            found.extend(rated.min_by(|one, other| one.2.total_cmp(&other.2)));
        }
        found
    }

    /// Why the field varies. If that is unclear, more instances should get these groups.
    pub fn variation(&self) -> (Variation, Vec<(&'a Group, Position)>) {
        let places = self.0.iter().flat_map(|(_, places)| places);
        let mut states = Vec::from_iter(places.flat_map(|place| place.states.iter().copied()));
        states.sort_unstable();
        states.dedup();
        let mut needed = Vec::new();
        for state in states
            .iter()
            .copied()
            .filter(|_| states.len() <= STATES_MAX)
        {
            let rarest = self.rarest(state);
            let (mut hits, mut tries, mut expected, mut is_on_instance) = (0, 0, 0.0, false);
            for (_, place, rate) in &rarest {
                let others = place.states.len() - 1;
                (hits, tries) = (hits + place.count(state) - 1, tries + others);
                expected += rate * others as f64;
                is_on_instance |= others > 0 && place.states[0] == state;
            }
            if chance_of(hits, tries, expected) < CHANCE_MAX {
                return (Variation::Rare, Vec::new());
            }
            if is_on_instance && tries < COMPARISONS_MIN && 2.0 * expected <= tries as f64 {
                needed.extend(
                    rarest
                        .iter()
                        .map(|(group, place, _)| (*group, place.position)),
                );
            }
        }
        let variation = if needed.is_empty() { Variation::Random } else { Variation::Unclear };
        (variation, needed)
    }
}
