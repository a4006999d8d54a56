//! The differences that do not count, whether they were declared or learned.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

/// A difference that does no harm. In both patterns, `*` matches any text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Ignore {
    pub request: String,
    /// The end of a path of field names. The default is the whole response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<Only>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Only {
    Order,
    Reference,
    Replicas,
}

/// Where two responses come from. What may vary in one scope may vary in all later ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    OneNode,
    Nodes,
    Instances,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Something is missing, or has another type.
    Structure,
    /// Two maps have equally many fields, but with other names.
    Names,
    /// Two numbers, texts or booleans differ.
    Value,
    Order,
}

#[derive(Default)]
pub(super) struct Ignored<'a> {
    pub declared: &'a [Ignore],
    /// Each has the name of a request, and a path.
    learned: BTreeSet<(&'a str, String, Kind, Scope)>,
    /// The names of the operations that pick among written values at random.
    choices: BTreeSet<&'a str>,
    /// By name and path, the places in a varying text whose items are written values.
    written_items: BTreeMap<&'a str, BTreeMap<String, Vec<usize>>>,
}

pub(super) fn matches(pattern: &str, text: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let (middle, last) = others.rsplit_once('*').unwrap_or(("", others));
    let rest = text
        .strip_prefix(first)
        .and_then(|it| it.strip_suffix(last));
    rest.and_then(|it| {
        middle
            .split('*')
            .try_fold(it, |rest, part| Some(rest.split_once(part)?.1))
    })
    .is_some()
}

impl Ignore {
    pub(super) fn is_for(&self, request: &str, scope: Scope) -> bool {
        let least = match self.only {
            None | Some(Only::Order) => Scope::OneNode,
            Some(Only::Replicas) => Scope::Nodes,
            Some(Only::Reference) => Scope::Instances,
        };
        scope >= least && matches(&self.request, request)
    }

    /// A path has a slash before each name.
    pub(super) fn is_at(&self, path: &str) -> bool {
        let mut ends = path.match_indices('/').map(|(at, _)| &path[at + 1..]);
        self.field
            .as_ref()
            .map_or(path.is_empty(), |field| ends.any(|it| matches(field, it)))
    }
}

/// As an entry of a target file.
impl fmt::Display for Ignore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{ request = {}", json!(self.request))?;
        self.field
            .iter()
            .try_for_each(|it| write!(f, ", field = {}", json!(it)))?;
        self.only
            .iter()
            .try_for_each(|it| write!(f, ", only = {}", json!(it)))?;
        f.write_str(" }")
    }
}

impl<'a> Ignored<'a> {
    pub fn of(declared: &'a [Ignore]) -> Ignored<'a> {
        Ignored {
            declared,
            ..Ignored::default()
        }
    }

    pub fn learn(&mut self, name: &'a str, path: String, kind: Kind, scope: Scope) {
        self.learned.insert((name, path, kind, scope));
    }

    pub fn learn_choice(&mut self, name: &'a str) {
        self.choices.insert(name);
        self.learn(name, String::new(), Kind::Value, Scope::Instances);
    }

    pub fn keep_items(&mut self, name: &'a str, path: &str, places: Vec<usize>) {
        self.written_items
            .entry(name)
            .or_default()
            .insert(path.to_owned(), places);
    }

    pub fn written_items(&self, name: &str, path: &str) -> &[usize] {
        let places = self
            .written_items
            .get(name)
            .and_then(|paths| paths.get(path));
        places.map_or(&[], Vec::as_slice)
    }

    pub fn is_choice(&self, name: &str) -> bool {
        self.choices.contains(name)
    }

    /// What varies, unless by choice, with its request and its path.
    pub fn entries(&self) -> Vec<(&'a str, String, Kind)> {
        let all = self
            .learned
            .iter()
            .filter(|(name, ..)| !self.is_choice(name));
        all.map(|(name, path, kind, _)| (*name, path.clone(), *kind))
            .collect()
    }

    pub fn varies(&self, name: &str, path: &str, kind: Kind, scope: Scope) -> bool {
        let key = |scope| (name, path.to_owned(), kind, scope);
        self.learned
            .range(key(Scope::OneNode)..=key(scope))
            .next()
            .is_some()
    }

    pub fn learned(&self) -> Vec<String> {
        let text = |(name, path, kind, scope): &(&str, String, Kind, Scope)| {
            let order = match kind {
                Kind::Order => "the order of ",
                Kind::Names => "the field names of ",
                Kind::Value => "",
                Kind::Structure => "the presence or size of ",
            };
            let field = path
                .strip_prefix('/')
                .map(|it| format!("{it} in "))
                .unwrap_or_default();
            let scope = match scope {
                Scope::OneNode => "",
                Scope::Nodes => " between nodes",
                Scope::Instances => " between instances",
            };
            format!("{order}{field}`{name}`{scope}")
        };
        BTreeSet::from_iter(self.learned.iter().map(text))
            .into_iter()
            .collect()
    }
}
