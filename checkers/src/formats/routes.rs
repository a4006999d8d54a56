//! Finds the key among the parts of the routes of HTTP requests.
//!
//! Each function may have its own way to spell a route, so the key is what varies among the calls
//! of one function.

mod hidden;
mod route;
mod streamed;

use rustc_hash::{FxHashMap, FxHashSet};

use super::lexicon::Usage;
pub(super) use hidden::{KeyEvidence, Sent};
pub(super) use route::{Route, value_of};
use route::{decoded, is_node, words};
pub(super) use streamed::Streamed;

/// The most parts of the routes in one field that are told apart.
pub(super) const PARTS_MAX: usize = 64;

/// The function of a call, and its route.
pub(super) type Request<'r> = (&'r str, Route<'r>);

/// The items that some calls of a function have, and others lack.
fn varying<'r, Item: Copy + Eq + std::hash::Hash, Items: Iterator<Item = Item>>(
    requests: &[Request<'r>],
    items: impl Fn(&Request<'r>) -> Items,
) -> FxHashSet<Item> {
    let mut calls = FxHashMap::<&str, usize>::default();
    let mut counts = FxHashMap::<(&str, Item), usize>::default();
    for request in requests {
        *calls.entry(request.0).or_default() += 1;
        for item in FxHashSet::from_iter(items(request)) {
            *counts.entry((request.0, item)).or_default() += 1;
        }
    }
    let partial = counts.into_iter().filter(|((f, _), n)| *n < calls[f]);
    partial.map(|((_, item), _)| item).collect()
}

/// The segments that vary. If the order of the others tells two paths apart, those vary too.
fn varying_segments<'r>(requests: &[Request<'r>]) -> FxHashSet<&'r str> {
    let mut segments = varying(requests, |(f, route)| route.segments_for(f));
    let mut firsts = FxHashMap::default();
    let is_merged = |(f, route): &Request<'r>| {
        let key = Vec::from_iter(route.segments_for(f).filter(|text| segments.contains(text)));
        let first: &Route = firsts.entry((*f, key)).or_insert(*route);
        first.segments_for(f).ne(route.segments_for(f))
    };
    if requests.iter().any(is_merged) {
        let placed = varying(requests, |(f, route)| route.segments_for(f).enumerate());
        segments.extend(placed.into_iter().map(|(_, text)| text));
    }
    segments
}

/// Whether a function works on one register, unlike one that lists keys or asks for a status.
fn needs_key(f: &str) -> bool {
    matches!(
        Usage::of(f),
        Some(Usage::Reads | Usage::Writes | Usage::Swaps)
    )
}

/// Whether each function of a register has this parameter, or one of its values in another place.
/// One that only some have is an option, such as the consistency of reads.
fn is_common(requests: &[Request], name: &str, values: &FxHashSet<&str>) -> bool {
    let mut by_function = FxHashMap::<&str, bool>::default();
    for (f, route) in requests {
        let has_key = by_function.entry(f).or_default();
        *has_key = *has_key
            || route.parameters().any(|(own, _)| own == name)
            || route.texts().any(|text| values.contains(text));
    }
    (by_function.into_iter()).all(|(f, has_key)| has_key || !needs_key(f))
}

/// The texts that several calls have. The ID of a request is none of them.
fn repeated<'r>(requests: &[Request<'r>]) -> FxHashSet<&'r str> {
    let mut seen = FxHashSet::default();
    let texts = (requests.iter()).flat_map(|(_, route)| FxHashSet::from_iter(route.texts()));
    texts.filter(|text| !seen.insert(*text)).collect()
}

/// Whether each function has a key in common with another, unless it has only one.
fn overlap<'r, Key: Eq + std::hash::Hash>(keys: impl Iterator<Item = (&'r str, Key)>) -> bool {
    let mut by_function = FxHashMap::<&str, FxHashSet<Key>>::default();
    for (f, key) in keys {
        by_function.entry(f).or_default().insert(key);
    }
    let is_shared = |f: &str, own: &FxHashSet<Key>| {
        (by_function.iter()).any(|(other, keys)| *other != f && !own.is_disjoint(keys))
    };
    let mut functions = by_function.iter();
    by_function.len() == 1 || functions.all(|(f, own)| own.len() == 1 || is_shared(f, own))
}

/// Whether the texts are routes, and not keys that only look like paths.
pub(super) fn are_routes(requests: &[Request]) -> bool {
    let mut by_function = FxHashMap::default();
    for (f, route) in requests {
        let is_like = |own: &str| Usage::of(own).is_some_and(|usage| Usage::of(f) == Some(usage));
        let names_function =
            (route.segments()).any(|own| own.eq_ignore_ascii_case(f) || is_like(own));
        *by_function.entry(f).or_insert(true) &= names_function;
    }
    requests.iter().any(|(_, route)| !route.is_bare)
        || by_function.into_values().any(|has_routes| has_routes)
}

/// Whether paths that differ by function may still be routes to the same keys.
pub(super) fn keep_functions_apart(requests: &[Request]) -> bool {
    !overlap(requests.iter().map(|(f, route)| (*f, route.text)))
}

/// Whether no read has the path of an update, so that the paths cannot be the keys.
pub(super) fn keep_reads_apart(requests: &[Request]) -> bool {
    let kind = |f| if Usage::of(f) == Some(Usage::Reads) { "read" } else { "update" };
    !overlap(requests.iter().map(|(f, route)| (kind(f), route.text)))
}

/// Whether two functions have parts that differ only in words that never vary, as `a.json` and `a`
/// do. In a short history, such a part need not repeat.
fn have_two_spellings(requests: &[Request]) -> bool {
    let varying = varying(requests, |(_, route)| route.texts().flat_map(words));
    let mut spellings = FxHashMap::<_, FxHashMap<&str, &str>>::default();
    for (f, route) in requests {
        for text in route.texts() {
            let core = Vec::from_iter(words(text).filter(|word| varying.contains(word)));
            // If one function has both spellings, they are different keys.
            if !core.is_empty()
                && *spellings.entry(core).or_default().entry(f).or_insert(text) != text
            {
                return false;
            }
        }
    }
    (spellings.values()).any(|by_function| FxHashSet::from_iter(by_function.values()).len() > 1)
}

/// What varies in the routes of one field.
#[derive(Debug, Default)]
pub(super) struct Routes {
    segments: FxHashSet<String>,
    /// The names of the parameters that could be the key, and all their values.
    parameters: FxHashSet<String>,
    values: FxHashSet<String>,
    /// The paths, if nothing varies.
    paths: FxHashSet<String>,
}

impl Routes {
    pub fn of(requests: &[Request]) -> Routes {
        let segments = varying_segments(requests);
        let repeated = repeated(requests);
        let keys_among = |calls: &[Request]| {
            let mut by_name = FxHashMap::<&str, FxHashSet<&str>>::default();
            for (name, text) in varying(calls, |(_, route)| route.possible_keys()) {
                by_name.entry(name).or_default().insert(text);
            }
            by_name.retain(|_, values| {
                values
                    .iter()
                    .any(|text| repeated.contains(text) && Usage::of(text).is_none())
            });
            let mut names = Vec::from_iter(by_name.keys().copied());
            names.sort_unstable();
            names.truncate(PARTS_MAX);
            names.retain(|name| is_common(requests, name, &by_name[name]));
            let values = names.iter().flat_map(|name| &by_name[name]);
            Routes {
                paths: FxHashSet::default(),
                segments: segments.iter().map(|text| (*text).to_owned()).collect(),
                values: values.map(|text| (*text).to_owned()).collect(),
                parameters: names.iter().map(|name| (*name).to_owned()).collect(),
            }
        };
        let routes = keys_among(requests);
        if !routes.is_constant() {
            return routes;
        }
        // In a short history, each function may have only one key.
        let as_one = Vec::from_iter(requests.iter().map(|(_, route)| ("", *route)));
        let paths = FxHashSet::from_iter(requests.iter().map(|(_, route)| route.path));
        Routes {
            paths: paths.into_iter().map(str::to_owned).collect(),
            ..keys_among(&as_one)
        }
    }

    fn is_constant(&self) -> bool {
        self.segments.is_empty() && self.parameters.is_empty()
    }

    /// Whether any segment varies.
    pub fn has_segments(&self) -> bool {
        !self.segments.is_empty()
    }

    /// Whether only segments such as `n1` vary.
    pub fn has_only_nodes(&self) -> bool {
        !self.segments.is_empty() && self.segments.iter().all(|segment| is_node(segment))
    }

    /// Whether the key of a request is its only segment that varies.
    pub fn has_key_in_segment(&self, (f, route): Request) -> bool {
        let varying = route
            .segments_for(f)
            .filter(|text| self.segments.contains(*text));
        route.named_key().is_none() && varying.count() == 1
    }

    /// Whether parameters vary, and no segment does.
    pub fn has_only_parameters(&self) -> bool {
        self.segments.is_empty() && !self.parameters.is_empty()
    }

    /// The parts that make the key: a parameter such as `key=a`, or else the segments that vary, or
    /// else the parameters that do. A function with only one route may have a key of the others.
    pub fn parts_of_key<'r>(&self, (f, route): Request<'r>) -> Vec<&'r str> {
        if let Some(key) = route.named_key() {
            return vec![key];
        }
        let segments = route.segments_for(f);
        let mut parts = Vec::from_iter(segments.filter(|text| self.segments.contains(*text)));
        if parts.is_empty() {
            let parameters = route.parameters();
            let keys = parameters.filter(|(name, _)| self.parameters.contains(*name));
            parts.extend(keys.map(|(_, text)| text));
        }
        if parts.is_empty() {
            let is_key = |text: &&str| self.segments.contains(*text) || self.values.contains(*text);
            parts.extend(route.texts().filter(is_key));
        }
        parts
    }

    pub fn key(&self, (f, route): Request) -> String {
        match self.parts_of_key((f, route)).as_slice() {
            [] => {
                // A function may add a word to the path of the others, as in `/kv/a/update`.
                let parent = route
                    .parent()
                    .filter(|parent| self.paths.contains(parent.path));
                let segments = parent.unwrap_or(route).segments_for(f);
                let last = segments.filter(|text| Usage::of(text).is_none()).last();
                decoded(last.unwrap_or("/")).into_owned()
            }
            [key] => decoded(key).into_owned(),
            nested => format!("/{}", decoded(&nested.join("/"))),
        }
    }

    /// Whether all functions spell their keys alike, and no route has a choice of parameters.
    pub fn agree(&self, requests: &[Request]) -> bool {
        let mut fixed = FxHashSet::default();
        for request @ (f, route) in requests {
            let parts = self.parts_of_key(*request).len();
            if parts > 1 && !(route.segments_for(f)).any(|text| self.segments.contains(text)) {
                return false;
            }
            fixed.extend((parts == 0).then(|| self.key(*request)));
        }
        (self.is_constant() || fixed.len() <= 1)
            && (fixed.is_empty() && !self.has_only_parameters() || !have_two_spellings(requests))
            && overlap(requests.iter().map(|own| (own.0, self.key(*own))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys<const N: usize>(calls: [(&str, &str); N]) -> Option<[String; N]> {
        let requests = calls.map(|(f, text)| (f, Route::of(text).unwrap()));
        let routes = Routes::of(&requests);
        (routes.agree(&requests)).then(|| requests.map(|request| routes.key(request)))
    }

    #[test]
    fn routes_for_one_key_agree() {
        for [get, cas] in [
            ["http://n1:80/kv/a", "http://n2:81/kv/a?prev=3"],
            ["/kv/a", "/kv/a/cas"],
            ["/v1/kv/a", "/v1/cas/a"],
            ["/api/kv/a", "/api/kv/a/replace"],
            ["/get/a", "/cas?old=1&key=a"],
            ["GET /kv/a HTTP/1.1", "n1:80/kv/a/update"],
        ] {
            assert_eq!(keys([("get", get), ("cas", cas)]).unwrap(), ["a", "a"]);
        }
    }

    #[test]
    fn a_parameter_is_the_key_only_if_it_repeats() {
        let calls = ["/kv?n=1&id=a", "/kv?n=2&id=b", "/kv?n=3&id=a"].map(|text| ("get", text));
        assert_eq!(keys(calls).unwrap(), ["a", "b", "a"]);
        let calls = [("get", "/kv?n=1"), ("put", "/kv?n=2")];
        assert_eq!(keys(calls).unwrap(), ["kv", "kv"]);
        let calls = ["/kv?n=1&id=a", "/kv?n=2&id=b", "/kv?n=2&id=a"].map(|text| ("get", text));
        assert_eq!(keys(calls), None);
    }

    #[test]
    fn nested_keys_stay_apart() {
        let [x, y, z] = ["http://n1/x/a", "http://n1/y/a", "http://n1/x/b"];
        let calls = [("put", x), ("put", z), ("get", x), ("get", y)];
        assert_eq!(keys(calls).unwrap(), ["/x/a", "/x/b", "/x/a", "/y/a"]);
        let paths = ["/set/a", "/lock/a"].map(|text| ("set", Route::of(text).unwrap()));
        assert!(!are_routes(&paths) && !keep_functions_apart(&paths));
    }

    #[test]
    fn an_option_of_one_function_is_no_key() {
        let [one, all] = ["/kv?id=a&level=one", "/kv?id=b&level=all"];
        let calls = [
            ("put", "/kv?id=a"),
            ("get", one),
            ("get", all),
            ("get", one),
        ];
        assert_eq!(keys(calls).unwrap(), ["a", "a", "b", "a"]);
    }

    proptest::proptest! {
        #[test]
        fn different_paths_of_a_function_have_different_keys(
            paths in proptest::collection::hash_set("(/[ab1]){1,3}", 1..5)
        ) {
            let requests = Vec::from_iter(paths.iter().map(|path| ("get", Route::of(path).unwrap())));
            let routes = Routes::of(&requests);
            let keys = FxHashSet::from_iter(requests.iter().map(|request| routes.key(*request)));
            proptest::prop_assert!(keys.len() == paths.len() || !routes.agree(&requests));
        }
    }
}
