//! Tells whether routes may have a key that is neither their whole nor one of their parts.
//!
//! No reading has such a key, so no reading shows whether it would change the verdict.

use std::borrow::Cow;

use rustc_hash::{FxHashMap, FxHashSet};

use super::{
    Request, Route, Routes, decoded, have_two_spellings, is_node, needs_key, repeated, varying,
    words,
};
use crate::formats::lexicon::{Role, Usage};
use crate::formats::unused::names_key;

/// The evidence for such a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::formats) enum KeyEvidence {
    /// The functions have nothing in common that varies. If they encode their keys in different
    /// ways, a correct store seems broken.
    Weak,
    /// The functions have the same words in different parts, or in different spellings.
    Strong,
}

/// What the calls have in their arguments.
#[derive(Debug, Default)]
pub(in crate::formats) struct Sent {
    /// Whether any is an object, which may have the key.
    pub has_objects: bool,
    pub values: FxHashSet<String>,
}

type Texts<'r> = FxHashSet<&'r str>;

/// A part of one function's routes that varies, and that another function lacks or fills otherwise.
struct Unshared<'r> {
    f: &'r str,
    name: Cow<'r, str>,
    values: Texts<'r>,
}

impl Unshared<'_> {
    /// Whether its values are like `all` or `2`, which are no encodings of anything.
    fn looks_like_option(&self) -> bool {
        let is_word = |text: &str| text.bytes().all(|letter| letter.is_ascii_lowercase());
        self.values
            .iter()
            .all(|text| text.len() == 1 || is_word(text))
    }

    /// Whether it is hardly an option, even if the other functions have nothing like it.
    fn looks_like_key(&self) -> bool {
        let is_segment = self.name.parse::<usize>().is_ok();
        is_segment || Role::Key.fits(&self.name) || self.values.iter().all(|text| names_key(text))
    }
}

fn named_texts(route: Route<'_>) -> impl Iterator<Item = (Cow<'_, str>, &str)> {
    let segments = route.segments().enumerate();
    let segments = segments.map(|(position, text)| (position.to_string().into(), text));
    let parameters = route
        .possible_keys()
        .map(|(name, text)| (name.into(), text));
    segments
        .filter(|(_, text)| !is_node(text))
        .chain(parameters)
}

fn unshared<'r>(requests: &[Request<'r>], functions: &Texts<'r>) -> Vec<Unshared<'r>> {
    let mut parts = FxHashMap::<Cow<str>, FxHashMap<&str, Texts>>::default();
    for (f, route) in requests {
        for (name, text) in named_texts(*route) {
            parts
                .entry(name)
                .or_default()
                .entry(f)
                .or_default()
                .insert(text);
        }
    }
    let repeated = repeated(requests);
    // The ID of a request neither repeats nor has spaces.
    let is_no_id = |text: &&str| repeated.contains(text) || decoded(text).contains([' ', '+']);
    let may_be_keys = |values: &Texts| values.len() > 1 && values.iter().any(is_no_id);
    parts.retain(|_, by_function| by_function.values().any(may_be_keys));
    let mut unshared = Vec::new();
    for (name, by_function) in &parts {
        for (f, values) in by_function {
            let agrees = |f| {
                by_function
                    .get(f)
                    .is_some_and(|other| !other.is_disjoint(values))
            };
            if !functions.iter().all(agrees) {
                unshared.push(Unshared {
                    f,
                    name: name.clone(),
                    values: values.clone(),
                });
            }
        }
    }
    unshared
}

impl KeyEvidence {
    pub fn of(routes: &Routes, requests: &[Request], sent: &Sent) -> Option<KeyEvidence> {
        if have_two_spellings(requests) {
            return Some(KeyEvidence::Strong);
        }
        let counts =
            FxHashSet::from_iter(requests.iter().map(|own| routes.parts_of_key(*own).len()));
        let keys_of = |reads: bool| {
            let side = requests
                .iter()
                .filter(|(f, _)| (Usage::of(f) == Some(Usage::Reads)) == reads);
            FxHashSet::from_iter(side.map(|request| routes.key(*request)))
        };
        let is_whole_key = !counts.contains(&0)
            && routes.agree(requests)
            && !keys_of(true).is_disjoint(&keys_of(false));
        if is_whole_key && counts.iter().all(|count| *count == 1) {
            return None;
        }
        let mut words_of = FxHashMap::<&str, Texts>::default();
        for (f, route) in requests {
            words_of
                .entry(f)
                .or_default()
                .extend(route.texts().flat_map(words));
        }
        let mut unshared = unshared(requests, &words_of.keys().copied().collect());
        // A compare-and-set reads too, so it may share the options of reads.
        let is_write = |f: &&str| Usage::of(f) == Some(Usage::Writes);
        let has_writes = words_of.keys().any(is_write);
        words_of.retain(|f, _| needs_key(f) && !(has_writes && Usage::of(f) == Some(Usage::Swaps)));
        let varying = varying(requests, |(_, route)| route.texts().flat_map(words));
        let is_shared = |part: &Unshared| {
            let own = part.values.iter().flat_map(|text| words(text));
            let own = Texts::from_iter(own.filter(|word| varying.contains(word)));
            words_of.len() > 1 && words_of.values().all(|other| !other.is_disjoint(&own))
        };
        if unshared.iter().any(is_shared) {
            return Some(KeyEvidence::Strong);
        }
        unshared.retain(|part| {
            !part
                .values
                .iter()
                .all(|text| sent.values.contains(&*decoded(text)))
        });
        let may_have_key = |f: &&str| {
            let sends_key = sent.has_objects && Usage::of(f) != Some(Usage::Reads);
            sends_key || unshared.iter().any(|part| part.f == *f)
        };
        let is_in_all = words_of.keys().all(may_have_key)
            && (unshared.iter()).any(|part| sent.has_objects || !part.looks_like_option());
        let is_possible = is_in_all || unshared.iter().any(Unshared::looks_like_key);
        (is_possible && !is_whole_key).then_some(KeyEvidence::Weak)
    }
}
