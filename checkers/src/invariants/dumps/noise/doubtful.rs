//! Finds what was learned as noise although data may be at stake.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::Noise;
use crate::dumps::choices::Choices;
use crate::dumps::doubts::Doubt;
use crate::dumps::fields::{CONSTANT_SAMPLES_MIN, Field};
use crate::dumps::ignored::{Kind, Scope};
use crate::dumps::instance::Position;
use crate::dumps::names::{GROUP, last_name, names_field};
use crate::dumps::orders::Orders;
use crate::dumps::recorded::Group;
use crate::dumps::responses::{response_to, shows_nothing};
use crate::dumps::samples::{DISTINCT_VALUES_MIN, Variation, values_at};
use crate::dumps::states::{States, Varied, is_filled};
use crate::dumps::texts;
use crate::dumps::written::number;
use crate::formats::lexicon::{names_duration, names_lifetime};

/// Further instances get this many groups for each order or choice.
const UNCLEAR_GROUPS_MAX: usize = 12;
/// More such fields are the keys of a map.
const STATEFUL_FIELDS_MAX: usize = 32;
/// The seconds since 1970 are more than this.
const TIME_MIN: f64 = 1e9;

impl<'a> Noise<'a> {
    /// Each learned order, with its request and its path.
    fn orders(&self) -> impl Iterator<Item = (&'a str, String, Orders<'a>)> {
        let entries = self.ignored.entries().into_iter();
        let orders = entries.filter(|(.., kind)| *kind == Kind::Order);
        orders.map(|(name, path, _)| {
            let orders = Orders::of(self.recorded, name, &path);
            (name, path, orders)
        })
    }

    fn choices(&self) -> impl Iterator<Item = (&'a str, Choices<'a>)> {
        let all = self.choices.iter();
        all.map(|(name, path)| (*name, Choices::of(self.recorded, name, path)))
    }

    /// The paths of the fields whose values, or whose presence, were taken for noise.
    pub fn varying_fields(&self) -> impl Iterator<Item = String> {
        let entries = self.ignored.entries().into_iter();
        let values = entries.filter_map(|(_, path, kind)| (kind == Kind::Value).then_some(path));
        values.chain(self.states.keys().map(Varied::path))
    }

    fn states(&self) -> impl Iterator<Item = (&'a str, String, States<'a>)> {
        let all = self.states.iter().filter(|(field, name)| {
            let path = field.path();
            !self.ignored.is_choice(name)
                && !self.ignored.has_lifetime(&path)
                && !self.only_grows(&path)
        });
        let first = all.take(STATEFUL_FIELDS_MAX);
        first.map(|(field, name)| (*name, field.path(), States::of(self.recorded, field)))
    }

    /// The groups in which more instances would tell why an order, a choice or a state varies, each
    /// with the position up to which they are needed.
    pub fn unclear_groups(&self) -> Vec<(&'a Group, Position)> {
        let mut found = Vec::new();
        for (.., mut orders) in self.orders() {
            orders
                .lengths
                .retain(|(_, group)| group.unknown().is_none());
            orders.lengths.sort_by_key(|(length, _)| Reverse(*length));
            if orders.variation() == Variation::Unclear {
                let longest = orders.lengths.into_iter().take(UNCLEAR_GROUPS_MAX);
                found.extend(
                    longest.filter_map(|(_, group)| Some((group, group.dumps.last()?.position))),
                );
            }
        }
        for (_, mut choices) in self.choices() {
            choices.places.sort_by_key(|(operations, _)| *operations);
            if choices.variation() == Variation::Unclear {
                for (operations, group) in choices.places.into_iter().take(UNCLEAR_GROUPS_MAX) {
                    let clock_steps = group.operations[operations - 1].clock_steps;
                    found.push((
                        group,
                        Position {
                            operations,
                            clock_steps,
                        },
                    ));
                }
            }
        }
        found.extend(self.states().flat_map(|(.., states)| states.variation().1));
        found
    }

    /// A value, an order or a choice that was learned, although data may be at stake.
    pub fn doubtful(&mut self) -> Option<(&'a str, String, Doubt)> {
        let mut entries = self.ignored.entries().into_iter();
        let of_value = entries.find_map(|(name, path, kind)| {
            let doubt = match kind {
                Kind::Value => self.about_value(name, &path)?,
                Kind::Structure if self.recorded.is_read(name) => {
                    let within = self.fields(name).within(&path);
                    let mut following = within.filter(|(_, field)| field.follows_operations());
                    following.next().map(|_| Doubt::FollowsOperations)?
                }
                _ => return None,
            };
            // It is enough to ignore the field that comes and goes.
            let mut fields = self.states.keys().filter(|_| kind == Kind::Structure);
            let missing = fields.find_map(|field| field.missing_from(&path));
            Some((name, missing.unwrap_or(path), doubt))
        });
        let of_order = || {
            let (name, path, _) = self
                .orders()
                .find(|(.., orders)| orders.variation() == Variation::Rare)?;
            Some((name, path, Doubt::OrderFollowsOperations))
        };
        let of_choice = || {
            let (name, _) = self
                .choices()
                .find(|(_, choices)| choices.variation() == Variation::Rare)?;
            Some((name, String::new(), Doubt::FollowsOperations))
        };
        let of_state = || {
            let mut all = self.states();
            let (name, path, _) =
                all.find(|(.., states)| states.variation().0 == Variation::Rare)?;
            Some((name, path, Doubt::FollowsOperations))
        };
        let of_lifetime = || {
            self.ignored.lifetimes.iter().find_map(|(read, all)| {
                let renewed = all.iter().find(|own| own.is_renewed(self.recorded, read))?;
                Some((*read, renewed.path.clone(), Doubt::IsRenewed))
            })
        };
        let of_whole_read = || {
            let mut entries = self.ignored.entries().into_iter();
            let (read, path, _) = entries.find(|(read, path, _)| self.is_whole_read(read, path))?;
            Some((read, path, Doubt::IsWholeRead))
        };
        of_value
            .or_else(of_order)
            .or_else(of_choice)
            .or_else(of_state)
            .or_else(of_lifetime)
            .or_else(of_whole_read)
    }

    fn about_value(&mut self, name: &'a str, path: &str) -> Option<Doubt> {
        let only_grows = self.grows.get(&(name, path.to_owned())) == Some(&true);
        let follows = self
            .fields(name)
            .get(path)
            .is_some_and(Field::follows_operations);
        let follows = (follows || self.follows_in_all_requests(path))
            && !(path.contains('/') && self.ignored.has_lifetime(path));
        let (_, parts) = self.ignored.parts(name).find(|(own, _)| *own == path)?;
        if !only_grows && (follows || parts.has_unsteady_place()) {
            return Some(Doubt::FollowsOperations);
        }
        let is_encoded = self.recorded.is_read(name)
            && (parts.has_encoded_data() || parts.has_long_tokens() && !self.shows_values());
        is_encoded.then_some(Doubt::IsEncoded)
    }

    /// Whether it does so in all requests, as an age or a count of reads does.
    fn only_grows(&self, path: &str) -> bool {
        let changing = self.grows.iter().filter(|((_, own), _)| own == path);
        changing.map(|(_, only_grows)| *only_grows).min() == Some(true)
    }

    /// A short run has too few responses to each single request.
    fn follows_in_all_requests(&mut self, path: &str) -> bool {
        if self.only_grows(path) || !names_field(path) {
            return false;
        }
        let mut names = self.recorded.names_of_requests();
        names.retain(|name| (self.ignored).varies(name, path, Kind::Value, Scope::Instances));
        for name in &names {
            self.fields(name);
        }
        // Where it holds written values, it is compared.
        let fields = names.iter().filter_map(|name| self.fields[name].get(path));
        Field::follow_operations(fields.filter(|field| !field.holds_written_values()))
    }

    /// Whether a value that changes by itself is all that the read shows of a group's data.
    fn is_whole_read(&self, read: &str, path: &str) -> bool {
        let (ignored, recorded) = (&self.ignored, self.recorded);
        let mut parts = ignored.parts(read);
        if !recorded.is_read(read)
            || !ignored.varies(read, path, Kind::Value, Scope::OneNode)
            || ignored.lifetimes.contains_key(read)
            || names_lifetime(if names_field(path) { path } else { read })
            || parts.any(|(_, parts)| parts.has_written_values || parts.has_steady_place())
        {
            return false;
        }
        let (mut forms, mut is_count) = (BTreeSet::new(), true);
        for group in recorded.groups.values() {
            let responses = (group.dumps.iter()).filter_map(|dump| response_to(&dump.reads, read));
            for response in responses.filter(|response| !shows_nothing(response)) {
                forms.insert(ignored.compared_text(group, read, response));
                if forms.len() > 1 || group.has_word_within(response) {
                    return false;
                }
                is_count &= (values_at(response, path).iter())
                    .all(|(_, value)| number(value).is_some_and(|own| own < TIME_MIN));
            }
        }
        // The other fields may be alike in all groups by chance. A time, a latency or a revision
        // beside them is no data.
        let empty = recorded.empty.first();
        let empty = empty.and_then(|dump| response_to(&dump.reads, read));
        let mut in_empty = empty.into_iter().flat_map(|own| values_at(own, path));
        !names_field(path)
            || is_count
                && recorded.groups.len() >= CONSTANT_SAMPLES_MIN
                && !names_duration(last_name(path))
                && !in_empty.any(|(_, value)| is_filled(value))
    }

    /// Whether the compared parts of the dumps show more than which data exists, if there is more.
    fn shows_values(&self) -> bool {
        let (mut requests, mut responses) = (BTreeSet::new(), BTreeMap::<&str, BTreeSet<_>>::new());
        for group in self.recorded.groups.values() {
            let texts = group.operations.iter().map(|operation| &operation.text);
            let texts = texts.filter(|text| texts::tokens(text).all(|token| group.has_sent(token)));
            requests.extend(texts.map(|text| text.replace(&group.name, GROUP)));
            for (read, response) in group.dumps.last().into_iter().flat_map(|dump| &dump.reads) {
                let forms = responses.entry(read).or_default();
                forms.insert(self.ignored.compared_text(group, read, response));
                if forms.len() >= DISTINCT_VALUES_MIN
                    || self
                        .ignored
                        .parts(read)
                        .any(|(_, parts)| parts.has_steady_place())
                {
                    return true;
                }
            }
        }
        let groups = self.recorded.groups.len();
        groups < CONSTANT_SAMPLES_MIN || requests.len() < groups
    }
}
