//! The differences that do not count: those that were learned, beside the declared ones.

use std::collections::{BTreeMap, BTreeSet};

use super::ignored::{Ignore, Kind, Scope};
use super::lifetimes::Lifetime;
use super::parts::Parts;

#[derive(Default)]
pub(super) struct Ignored<'a> {
    pub declared: &'a [Ignore],
    /// Each has the name of a request, and a path.
    learned: BTreeSet<(&'a str, String, Kind, Scope)>,
    /// The names of the operations that pick among written values at random.
    choices: BTreeSet<&'a str>,
    /// By name and path, the parts of the texts and rows that vary.
    parts: BTreeMap<&'a str, BTreeMap<String, Parts>>,
    /// By the name of a request.
    pub lifetimes: BTreeMap<&'a str, Vec<Lifetime>>,
    /// The fields that have changed but show nothing written, each with its request. In their
    /// paths, `*` is any name.
    pub unwritten: BTreeSet<(&'a str, String)>,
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

    pub fn learn_parts(
        &mut self,
        name: &'a str,
        path: &str,
        new: impl FnOnce() -> Parts,
    ) -> &Parts {
        let paths = self.parts.entry(name).or_default();
        paths.entry(path.to_owned()).or_insert_with(new)
    }

    /// By their paths. A choice has no parts that could be compared.
    pub fn parts(&self, name: &str) -> impl Iterator<Item = (&String, &Parts)> {
        let paths = self.parts.get(name).filter(|_| !self.is_choice(name));
        paths.into_iter().flatten()
    }

    /// Whether a read has shown a lifetime at this path.
    pub fn has_lifetime(&self, path: &str) -> bool {
        let mut all = self.lifetimes.values().flatten();
        all.any(|lifetime| lifetime.path == path)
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

    /// Each field comes once before any comes again, since a warning shows only the first entries.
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
        let all = BTreeMap::from_iter(self.learned.iter().map(|own| (text(own), &own.1)));
        let mut seen = BTreeSet::new();
        let (first, others): (Vec<_>, _) =
            all.into_iter().partition(|(_, path)| seen.insert(*path));
        first
            .into_iter()
            .chain(others)
            .map(|(text, _)| text)
            .collect()
    }
}
