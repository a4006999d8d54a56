//! Finds the key in the route of an HTTP request, which may also name a node and a function.

use rustc_hash::{FxHashMap, FxHashSet};

use super::lexicon::{self, Role, Usage};

/// What follows the host in a URL, unless that is empty.
pub(super) fn after_host(text: &str) -> Option<&str> {
    let (_, rest) = text.split_once("://")?;
    let route = &rest[rest.find(['/', '?'])?..];
    (route.len() > 1).then_some(route)
}

fn segments(route: &str) -> impl Iterator<Item = &str> {
    let path = route.split('?').next().unwrap_or_default();
    path.split('/').filter(|segment| !segment.is_empty())
}

fn parameters(route: &str) -> impl Iterator<Item = (&str, &str)> {
    let query = route.split_once('?').map_or("", |(_, query)| query);
    query.split('&').filter_map(|part| part.split_once('='))
}

fn parameter<'r>(route: &'r str, name: &str) -> Option<&'r str> {
    parameters(route).find_map(|(own, value)| (own == name).then_some(value))
}

/// Whether a text is a URL, has a query, or names the function `f` of its call.
fn is_route(text: &str, f: &str) -> bool {
    let names_function = || segments(text).any(|segment| segment.eq_ignore_ascii_case(f));
    after_host(text).is_some() || text.starts_with('/') && (text.contains('?') || names_function())
}

/// A parameter such as `key=a`, or else the path without its function.
fn path_in(text: &str, f: &str) -> String {
    let route = after_host(text).unwrap_or(text);
    if let Some((_, key)) = parameters(route).find(|(name, _)| Role::Key.fits(name)) {
        return format!("/{}", key.trim_start_matches('/'));
    }
    let mut path = Vec::from_iter(segments(route));
    let function = (path.iter()).position(|segment| segment.eq_ignore_ascii_case(f));
    if let Some(at) = function {
        path.remove(at);
    }
    format!("/{}", path.join("/"))
}

/// What varies in a route if it has a key. A function may have another name there than in the log.
pub(super) fn possible_key(route: &str, f: &str) -> String {
    let path = path_in(route, f);
    let parts = segments(&path).filter(|segment| Usage::of(segment).is_none());
    format!("/{}", Vec::from_iter(parts).join("/"))
}

fn last_segment(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// The parameter that every call has, and whose values repeat as keys do.
fn shared_parameter(calls: &[(&str, &str)]) -> Option<String> {
    let is_key = |name: &&str| {
        let values = calls.iter().map(|(_, text)| parameter(text, name));
        let values = values.collect::<Option<FxHashSet<&str>>>();
        !Role::Value.fits(name)
            && !lexicon::is_incidental(name)
            && values.is_some_and(|values| (2..calls.len()).contains(&values.len()))
    };
    let mut names = parameters(calls.first()?.1).map(|(name, _)| name);
    names.find(is_key).map(str::to_owned)
}

/// Whether all paths of `f` end with a word of its own after the key, as in `/kv/a/update`.
fn has_suffix(f: &str, paths: &FxHashMap<&str, FxHashSet<String>>) -> bool {
    let others = paths.iter().filter(|(other, _)| **other != f);
    let mut others = others.flat_map(|(_, all)| all);
    let parts = paths[f].iter().filter_map(|path| path.rsplit_once('/'));
    let (parents, words): (Vec<&str>, FxHashSet<&str>) = parts.unzip();
    words.len() == 1
        && (parents.len() > 1 || others.clone().any(|path| parents.contains(&&**path)))
        && !others.any(|path| segments(path).any(|segment| words.contains(segment)))
}

/// How the routes in one field name their keys.
#[derive(Debug, Default)]
pub(super) struct Routes {
    /// The parameter with the key, if no function has several paths.
    parameter: Option<String>,
    with_suffix: Vec<String>,
    /// Otherwise the last segment is enough, so each function may have its own prefix.
    are_nested: bool,
}

impl Routes {
    /// Takes the function and the text of each call. All calls of some function must have a route.
    pub fn of(calls: &[(&str, &str)]) -> Option<Routes> {
        let mut by_function = FxHashMap::default();
        for (f, text) in calls {
            *by_function.entry(f).or_insert(true) &= is_route(text, f);
        }
        by_function.into_values().find(|are_routes| *are_routes)?;
        let mut paths = FxHashMap::<&str, FxHashSet<String>>::default();
        for (f, text) in calls {
            paths.entry(f).or_default().insert(path_in(text, f));
        }
        let are_fixed = paths.values().all(|own| own.len() == 1);
        let with_suffix = paths.keys().filter(|f| has_suffix(f, &paths));
        let mut routes = Routes {
            parameter: are_fixed.then(|| shared_parameter(calls)).flatten(),
            with_suffix: with_suffix.map(|f| (*f).to_owned()).collect(),
            are_nested: false,
        };
        routes.are_nested = paths.iter().any(|(f, own)| {
            let keys = own.iter().map(|path| last_segment(routes.trimmed(path, f)));
            FxHashSet::from_iter(keys).len() < own.len()
        });
        Some(routes)
    }

    fn trimmed<'p>(&self, path: &'p str, f: &str) -> &'p str {
        let has_suffix = self.with_suffix.iter().any(|own| own == f);
        let parts = path.rsplit_once('/').filter(|_| has_suffix);
        parts.map_or(path, |(parent, _)| parent)
    }

    pub fn key(&self, text: &str, f: &str) -> String {
        if let Some(key) = (self.parameter.as_ref()).and_then(|name| parameter(text, name)) {
            return key.to_owned();
        }
        let whole = path_in(text, f);
        let path = self.trimmed(&whole, f);
        let is_flat = !self.are_nested && path.len() > 1;
        if is_flat { last_segment(path) } else { path }.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys<const N: usize>(calls: [(&str, &str); N]) -> Option<[String; N]> {
        let routes = Routes::of(&calls)?;
        Some(calls.map(|(f, text)| routes.key(text, f)))
    }

    #[test]
    fn routes_for_one_key_agree() {
        for [get, cas] in [
            ["http://n1:80/kv/a", "http://n2:81/kv/a?prev=3"],
            ["/kv/a", "/kv/a/cas"],
            ["/v1/kv/a", "/v1/cas/a"],
            ["/get/a", "/cas?old=1&key=a"],
            ["http://n1/kv/a", "http://n1/kv/a/replace"],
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
    }

    #[test]
    fn nested_keys_stay_apart() {
        let [x, y] = ["http://n1/x/a", "http://n1/y/a"];
        let calls = [("put", x), ("get", x), ("get", y)];
        assert_eq!(keys(calls).unwrap(), ["/x/a", "/x/a", "/y/a"]);
        assert_eq!(keys([("set", "/set/a"), ("set", "/lock/a")]), None);
    }
}
