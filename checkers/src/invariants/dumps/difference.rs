//! Finds where two responses to one request differ.

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::{Map, Value as Json};

use super::ignored::{Ignore, Ignored, Kind, Only, Scope};
use super::names::ERROR;
use crate::Value;
use crate::history::json;

#[derive(Debug, Clone)]
pub(super) struct Difference<'a> {
    /// The names of the fields that lead to it, each after a slash.
    pub path: String,
    pub kind: Kind,
    /// The field that only one side has. It is no part of the path, since it may be a random id.
    pub missing: Option<&'a str>,
    pub sides: [Option<&'a Json>; 2],
}

/// Compares the responses to one request.
pub(super) struct Differ<'a> {
    ignored: &'a Ignored<'a>,
    declared: Vec<&'a Ignore>,
    name: &'a str,
    scope: Scope,
}

pub(super) fn is_refusal(response: &Json) -> bool {
    response
        .as_object()
        .is_some_and(|it| it.len() == 1 && it.contains_key(ERROR))
}

/// Whether two nodes' dumps are the same, apart from the declared differences.
pub fn nodes_agree(declared: &[Ignore], one: &Value, other: &Value) -> bool {
    let (ignored, one, other) = (Ignored::of(declared), json::of(one), json::of(other));
    one.as_object().into_iter().flatten().all(|(read, own)| {
        *own == other[read]
            || Differ::new(&ignored, read, &[read], Scope::Nodes)
                .all(own, &other[read])
                .is_empty()
    })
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

impl<'a> Differ<'a> {
    /// What was learned goes by the `name`, and a declared entry may match any of the `texts`.
    pub fn new(
        ignored: &'a Ignored<'a>,
        name: &'a str,
        texts: &[&str],
        scope: Scope,
    ) -> Differ<'a> {
        let applies = |it: &&Ignore| texts.iter().any(|text| it.is_for(text, scope));
        Differ {
            declared: ignored.declared.iter().filter(applies).collect(),
            ignored,
            name,
            scope,
        }
    }

    pub fn all<'v>(&self, one: &'v Json, other: &'v Json) -> Vec<Difference<'v>> {
        self.at("", one, other)
    }

    /// Whether the response varies as a whole, and not only in a field such as an id.
    pub fn is_random(&self) -> bool {
        self.is_skipped("") || self.varies("", Kind::Value) || self.varies("", Kind::Structure)
    }

    fn is_skipped(&self, path: &str) -> bool {
        self.declared
            .iter()
            .any(|it| it.only != Some(Only::Order) && it.is_at(path))
    }

    fn varies(&self, path: &str, kind: Kind) -> bool {
        kind == Kind::Order && self.declared.iter().any(|it| it.is_at(path))
            || self.ignored.varies(self.name, path, kind, self.scope)
    }

    fn at<'v>(&self, path: &str, one: &'v Json, other: &'v Json) -> Vec<Difference<'v>> {
        if one == other || is_refusal(one) && is_refusal(other) || self.is_skipped(path) {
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
                if !sorted.is_empty() {
                    return without_moved(if self.varies(path, Kind::Order) {
                        sorted
                    } else {
                        in_place
                    });
                }
                Kind::Order
            }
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
        let found = Difference {
            path: path.to_owned(),
            kind,
            missing: None,
            sides: [Some(one), Some(other)],
        };
        Vec::from_iter((!self.varies(path, kind)).then_some(found))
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
        if !self.varies(path, kind) {
            found.extend(unpaired.into_iter().map(|(name, sides)| Difference {
                path: path.to_owned(),
                kind,
                missing: Some(name),
                sides,
            }));
        } else if kind == Kind::Names {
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
        items.sort_by_cached_key(|it| self.sort_key(path, it));
        items
    }

    /// The same text for two values that differ only in what is ignored.
    fn sort_key(&self, path: &str, value: &Json) -> String {
        match value {
            _ if is_refusal(value) => ERROR.to_owned(),
            Json::Object(fields) => {
                let fields = fields
                    .iter()
                    .map(|(name, it)| (format!("{path}/{name}"), it));
                let kept = fields.filter(|(path, _)| !self.is_skipped(path));
                let any = self.varies(path, Kind::Names).then(|| format!("{path}/*"));
                let kept = kept.map(|(path, it)| (any.clone().unwrap_or(path), it));
                let mut keys = Vec::from_iter(
                    kept.map(|(path, it)| format!("{path}={}", self.sort_key(&path, it))),
                );
                keys.sort_unstable();
                keys.join(",")
            }
            Json::Array(items) => {
                let mut keys = Vec::from_iter(items.iter().map(|it| self.sort_key(path, it)));
                if self.varies(path, Kind::Order) {
                    keys.sort_unstable();
                }
                format!("[{}]", keys.join(","))
            }
            _ if !value.is_null() && self.varies(path, Kind::Value) => String::new(),
            Json::Number(number) => number.to_string().trim_end_matches(".0").to_owned(),
            _ => value.to_string(),
        }
    }
}
