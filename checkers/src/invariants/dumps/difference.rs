//! Finds where two responses to one request differ.

use std::cell::Cell;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::{Map, Value as Json};

use super::ignored::{Ignore, Kind, Only, Scope, matches, with_ancestors};
use super::learned::Ignored;
use super::names::{ERROR, GROUP, names_field};
use super::recorded::{Group, Operation};
use super::responses::{Reads, are_same_refusal, is_refusal, status_of};
use super::texts;
use crate::formats::lexicon::names_lifetime;

#[derive(Debug, Clone)]
pub(super) struct Difference<'a> {
    /// The names of the fields that lead to it, each after a slash.
    pub path: String,
    pub kind: Kind,
    /// The field that only one side has. It is no part of the path, since it may be a random id.
    pub missing: Option<&'a str>,
    pub sides: [Option<&'a Json>; 2],
}

/// A request with a difference. Its first side is the expected one.
pub(super) type Found<'a> = (&'a str, Difference<'a>);

/// Compares the responses to one request.
struct Differ<'a> {
    group: &'a Group,
    ignored: &'a Ignored<'a>,
    declared: Vec<&'a Ignore>,
    name: &'a str,
    scope: Scope,
    has_ignored_order: Cell<bool>,
}

/// Leaves out the fields whose values have only changed places, if there are others. In rows with
/// random ids and a random order, only the ids then seem to vary.
fn without_moved(mut found: Vec<Difference<'_>>) -> Vec<Difference<'_>> {
    let mut balances = FxHashMap::default();
    for it in &found {
        for (side, sign) in it.sides.into_iter().zip([1, -1]) {
            *balances.entry((&it.path, it.missing, side)).or_insert(0) += sign;
        }
    }
    let changed = balances.into_iter().filter(|it| it.1 != 0);
    let changed = FxHashSet::from_iter(changed.map(|((path, ..), _)| path.clone()));
    found.retain(|it| changed.is_empty() || changed.contains(&it.path));
    found
}

impl<'a> Difference<'a> {
    fn of(path: &str, kind: Kind, sides: [&'a Json; 2]) -> Difference<'a> {
        Difference {
            path: path.to_owned(),
            kind,
            missing: None,
            sides: sides.map(Some),
        }
    }

    /// Whether only one side has a word that the group has written.
    pub fn has_word_of(&self, group: &Group) -> bool {
        let is_in_name = self
            .missing
            .is_some_and(|name| group.has_written_word(name));
        let mut sides = self.sides.into_iter().flatten();
        match self.kind {
            Kind::Order => false,
            Kind::Names => is_in_name,
            Kind::Structure | Kind::Value => {
                is_in_name
                    || sides.any(|side| group.has_word_in(side))
                    || self.have_own_words(group).contains(&true)
            }
        }
    }

    /// For each side, whether its texts contain a written word more often than those of the other.
    pub fn have_own_words(&self, group: &Group) -> [bool; 2] {
        let mut balances = FxHashMap::<&str, i64>::default();
        for (side, sign) in self.sides.into_iter().zip([1, -1]) {
            for word in side.into_iter().flat_map(|side| group.words_in(side)) {
                *balances.entry(word).or_default() += sign;
            }
        }
        [1, -1].map(|sign| {
            let mut words = balances.iter();
            words.any(|(word, balance)| balance * sign > 0 && group.has_written_word(word))
        })
    }
}

impl Ignored<'_> {
    /// The differences that count in two responses to one read.
    pub fn in_read<'v>(
        &self,
        group: &Group,
        read: &str,
        [one, other]: [&'v Json; 2],
        scope: Scope,
    ) -> Vec<Difference<'v>> {
        Differ::new(self, group, read, &[read], scope).all(one, other)
    }

    /// The differences that count, each with its read.
    pub fn in_dumps<'v>(
        &self,
        group: &Group,
        [one, other]: [&'v Reads; 2],
        scope: Scope,
    ) -> Vec<Found<'v>> {
        let mut found = Vec::new();
        for (at, (read, own)) in one.iter().enumerate() {
            let mut candidates = other.get(at).into_iter().chain(other);
            if let Some((_, same)) = candidates.find(|(name, _)| name == read)
                && !Arc::ptr_eq(own, same)
            {
                let all = self.in_read(group, read, [own, same], scope);
                found.extend(all.into_iter().map(|difference| (&**read, difference)));
            }
        }
        found
    }

    /// The differences that count, each with its request.
    pub fn in_responses<'v>(
        &self,
        group: &Group,
        operation: &'v Operation,
        [one, other]: [&'v Json; 2],
    ) -> Vec<Found<'v>> {
        let mut found = Vec::new();
        for (at, request) in operation.text.split('\n').enumerate() {
            if one[at] != other[at] {
                let all =
                    Differ::of_request(self, group, operation, request).all(&one[at], &other[at]);
                found.extend(all.into_iter().map(|difference| (request, difference)));
            }
        }
        found
    }

    /// The same text for two responses to a read that differ only in what is ignored.
    pub fn compared_text(&self, group: &Group, read: &str, response: &Json) -> String {
        let differ = Differ::new(self, group, read, &[read], Scope::Instances);
        differ
            .sort_key("", response, false)
            .replace(&group.name, GROUP)
    }

    pub fn is_random(&self, group: &Group, operation: &Operation) -> bool {
        let mut requests = operation.text.split('\n');
        requests.any(|request| Differ::of_request(self, group, operation, request).is_random())
    }
}

impl<'a> Differ<'a> {
    fn of_request(
        ignored: &'a Ignored<'a>,
        group: &'a Group,
        operation: &'a Operation,
        request: &str,
    ) -> Differ<'a> {
        let [request, whole] =
            [request, &operation.text].map(|text| text.replace(&group.name, GROUP));
        Differ::new(
            ignored,
            group,
            &operation.name,
            &[&request, &whole],
            Scope::Instances,
        )
    }

    /// What was learned goes by the `name`, and a declared entry may match any of the `texts`.
    fn new(
        ignored: &'a Ignored<'a>,
        group: &'a Group,
        name: &'a str,
        texts: &[&str],
        scope: Scope,
    ) -> Differ<'a> {
        let applies = |it: &&Ignore| texts.iter().any(|text| it.is_for(text, scope));
        Differ {
            declared: ignored.declared.iter().filter(applies).collect(),
            ignored,
            group,
            name,
            scope,
            has_ignored_order: Cell::new(false),
        }
    }

    fn all<'v>(mut self, one: &'v Json, other: &'v Json) -> Vec<Difference<'v>> {
        let mut found = self.at("", one, other);
        if !found.is_empty() && self.has_ignored_order.get() && self.scope != Scope::Instances {
            // What varies between instances may follow from the order, as a checksum does.
            self.scope = Scope::Instances;
            found = self.at("", one, other);
        }
        if found.is_empty() && one != other {
            let both = [one, other];
            found.extend(self.in_parts(both).or_else(|| self.in_lifetimes(both)));
        }
        found
    }

    fn in_lifetimes<'v>(&self, responses: [&'v Json; 2]) -> Option<Difference<'v>> {
        let all = self.ignored.lifetimes.get(self.name).into_iter().flatten();
        let mut compared =
            all.filter(|own| !with_ancestors(&own.path).any(|path| self.is_skipped(path)));
        compared.find_map(|own| {
            let sides = own.difference(self.group, responses, self.scope == Scope::OneNode)?;
            Some(Difference::of(&own.path, Kind::Value, sides))
        })
    }

    /// A difference in the written data within the texts and rows that vary.
    fn in_parts<'v>(&self, responses: [&'v Json; 2]) -> Option<Difference<'v>> {
        self.ignored.parts(self.name).find_map(|(path, parts)| {
            let is_compared = self.varies(path, Kind::Value)
                && !with_ancestors(path).any(|path| self.is_skipped(path));
            let (place, kind, sides) =
                is_compared.then(|| parts.difference(self.group, responses, path))??;
            let is_unordered = with_ancestors(path).any(|path| self.varies(path, Kind::Order));
            (kind != Kind::Order || !is_unordered).then(|| Difference::of(place, kind, sides))
        })
    }

    /// Whether two lists have the same rows, apart from a field that counts them from 0 or 1.
    fn differ_only_in_positions(&self, path: &str, lists: [&[Json]; 2]) -> bool {
        let pointers = match lists[0].first().filter(|_| lists[0].len() > 1) {
            Some(Json::Object(fields)) => {
                Vec::from_iter(fields.keys().map(|name| format!("/{name}")))
            }
            Some(Json::Array(columns)) => {
                Vec::from_iter((0..columns.len()).map(|at| format!("/{at}")))
            }
            _ => return false,
        };
        let counts_from = |pointer: &str, first: usize| {
            let mut rows = lists.iter().flat_map(|rows| rows.iter().zip(first..));
            let mut positions = (first..).take(lists[0].len());
            rows.all(|(row, at)| row.pointer(pointer).is_some_and(|own| *own == at))
                && !positions.all(|at| self.group.has_sent(&at.to_string()))
        };
        let is_position = |pointer: &&String| counts_from(pointer, 0) || counts_from(pointer, 1);
        pointers.iter().find(is_position).is_some_and(|pointer| {
            let mut lists = lists.map(<[Json]>::to_vec);
            for position in lists
                .iter_mut()
                .flatten()
                .filter_map(|row| row.pointer_mut(pointer))
            {
                position.take();
            }
            let [one, other] = [0, 1].map(|side| self.sorted(path, &lists[side]));
            self.of_pairs(path, one, other).is_empty()
        })
    }

    /// Whether the response varies as a whole, and not only in a field such as an id.
    fn is_random(&self) -> bool {
        self.is_skipped("") || self.varies("", Kind::Value) || self.varies("", Kind::Structure)
    }

    fn is_skipped(&self, path: &str) -> bool {
        let mut unwritten = self.ignored.unwritten.iter();
        self.declared
            .iter()
            .any(|it| it.only != Some(Only::Order) && it.is_at(path))
            || unwritten.any(|(name, pattern)| *name == self.name && matches(pattern, path))
    }

    fn varies(&self, path: &str, kind: Kind) -> bool {
        kind == Kind::Order && self.declared.iter().any(|it| it.is_at(path))
            || self.ignored.varies(self.name, path, kind, self.scope)
    }

    /// What was learned never covers a word that the group has written. A refusal is the
    /// exception, since it is learned only where no data is at stake.
    fn counts(&self, found: &Difference<'_>) -> bool {
        // Texts that vary anyway may have the same parts by chance.
        let is_chance = found.kind == Kind::Order
            && found
                .sides
                .into_iter()
                .flatten()
                .all(|side| side.is_string() && !self.group.has_word_within(side))
            && self.varies(&found.path, Kind::Value);
        if !self.varies(&found.path, found.kind) {
            return !is_chance;
        }
        // No time turns a lifetime into a word such as `never`.
        let has_digits =
            |side: Option<&Json>| side?.as_str().map(|text| text.contains(char::is_numeric));
        if let [Some(one), Some(other)] = found.sides.map(has_digits)
            && one != other
            && names_lifetime(if names_field(&found.path) { &found.path } else { self.name })
        {
            return !self.ignored.is_choice(self.name);
        }
        self.has_ignored_order
            .set(self.has_ignored_order.get() || found.kind == Kind::Order);
        !self.ignored.is_choice(self.name)
            && !found.sides.into_iter().flatten().any(is_refusal)
            && found.has_word_of(self.group)
    }

    fn at<'v>(&self, path: &str, one: &'v Json, other: &'v Json) -> Vec<Difference<'v>> {
        if one == other || are_same_refusal(one, other) || self.is_skipped(path) {
            return Vec::new();
        }
        let kind = match (one, other) {
            _ if is_refusal(one) || is_refusal(other) => Kind::Structure,
            (Json::Object(a), Json::Object(b)) => return self.of_maps(path, a, b),
            (Json::Array(a), Json::Array(b)) if a.len() == b.len() => {
                let in_place = self.of_pairs(path, a.iter().collect(), b.iter().collect());
                if in_place.is_empty() {
                    return in_place;
                }
                let sorted = self.of_pairs(path, self.sorted(path, a), self.sorted(path, b));
                if !sorted.is_empty() && !self.differ_only_in_positions(path, [a, b]) {
                    let has_only_orders = sorted.iter().all(|found| found.kind == Kind::Order);
                    let is_unordered = has_only_orders || self.varies(path, Kind::Order);
                    return without_moved(if is_unordered { sorted } else { in_place });
                }
                Kind::Order
            }
            (Json::String(a), Json::String(b)) if texts::differ_only_in_order(a, b) => Kind::Order,
            // The reader of a history turns 1.0 into 1.
            (Json::Number(a), Json::Number(b))
                if a.is_f64() != b.is_f64() && a.as_f64() == b.as_f64() =>
            {
                return Vec::new();
            }
            (Json::Number(_), Json::Number(_))
            | (Json::String(_), Json::String(_))
            | (Json::Bool(_), Json::Bool(_)) => Kind::Value,
            _ => Kind::Structure,
        };
        let found = Difference::of(path, kind, [one, other]);
        Vec::from_iter(self.counts(&found).then_some(found))
    }

    fn of_pairs<'v>(
        &self,
        path: &str,
        one: Vec<&'v Json>,
        other: Vec<&'v Json>,
    ) -> Vec<Difference<'v>> {
        one.into_iter()
            .zip(other)
            .flat_map(|(a, b)| self.at(path, a, b))
            .collect()
    }

    fn of_maps<'v>(
        &self,
        path: &str,
        one: &'v Map<String, Json>,
        other: &'v Map<String, Json>,
    ) -> Vec<Difference<'v>> {
        let (mut found, mut unpaired) = (Vec::new(), Vec::new());
        // Both may have one of the ids, but for different things.
        if one.len() == other.len()
            && one.keys().any(|name| !other.contains_key(name))
            && self.varies(path, Kind::Names)
        {
            let below = format!("{path}/*");
            let [a, b] = [one, other].map(|fields| self.sorted(&below, fields.values()));
            let is_written = |name: &String| self.group.has_written_word(name);
            if self.of_pairs(&below, a, b).is_empty()
                && !one.keys().chain(other.keys()).any(is_written)
            {
                return found;
            }
        }
        for name in one
            .keys()
            .chain(other.keys().filter(|it| !one.contains_key(*it)))
        {
            let below = format!("{path}/{name}");
            match [one.get(name), other.get(name)] {
                [Some(a), Some(b)] => found.extend(self.at(&below, a, b)),
                sides => unpaired.extend((!self.is_skipped(&below)).then_some((name, sides))),
            }
        }
        let [a, b] = [0, 1].map(|side| Vec::from_iter(unpaired.iter().filter_map(|it| it.1[side])));
        let kind = if a.len() == b.len() { Kind::Names } else { Kind::Structure };
        let unpaired = unpaired.into_iter().map(|(name, sides)| Difference {
            path: path.to_owned(),
            kind,
            missing: Some(name),
            sides,
        });
        found.extend(unpaired.filter(|difference| self.counts(difference)));
        if kind == Kind::Names && self.varies(path, kind) {
            let below = format!("{path}/*");
            found.extend(without_moved(self.of_pairs(
                &below,
                self.sorted(&below, a),
                self.sorted(&below, b),
            )));
        }
        found
    }

    fn sorted<'v>(&self, path: &str, items: impl IntoIterator<Item = &'v Json>) -> Vec<&'v Json> {
        let mut items = Vec::from_iter(items);
        items.sort_by_cached_key(|it| {
            let keys = [true, false].map(|sorts_all| self.sort_key(path, it, sorts_all));
            (keys, it.to_string())
        });
        items
    }

    /// The same text for two values that differ only in what is ignored. With `sorts_all`, they may
    /// also differ in orders that are yet to be learned.
    fn sort_key(&self, path: &str, value: &Json, sorts_all: bool) -> String {
        match value {
            _ if is_refusal(value) => status_of(value).unwrap_or(ERROR).to_owned(),
            Json::Object(fields) => {
                let fields = fields
                    .iter()
                    .map(|(name, it)| (format!("{path}/{name}"), it));
                let kept = fields.filter(|(path, _)| !self.is_skipped(path));
                let any = self.varies(path, Kind::Names).then(|| format!("{path}/*"));
                let kept = kept.map(|(path, it)| (any.clone().unwrap_or(path), it));
                let mut keys =
                    Vec::from_iter(kept.map(|(path, it)| {
                        format!("{path}={}", self.sort_key(&path, it, sorts_all))
                    }));
                keys.sort_unstable();
                keys.join(",")
            }
            Json::Array(items) => {
                let mut keys =
                    Vec::from_iter(items.iter().map(|it| self.sort_key(path, it, sorts_all)));
                if sorts_all || self.varies(path, Kind::Order) {
                    keys.sort_unstable();
                }
                format!("[{}]", keys.join(","))
            }
            _ if !value.is_null()
                && self.varies(path, Kind::Value)
                && !self.group.has_word_in(value) =>
            {
                let words = self.group.words_in(value).into_iter();
                let mut words =
                    Vec::from_iter(words.filter(|word| self.group.has_written_word(word)));
                words.sort_unstable();
                words.join(",")
            }
            Json::String(text) if sorts_all || self.varies(path, Kind::Order) => {
                Json::from(texts::without_order(text)).to_string()
            }
            Json::Number(number) => number.to_string().trim_end_matches(".0").to_owned(),
            _ => value.to_string(),
        }
    }
}
