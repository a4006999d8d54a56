//! Finds the key in the route of an HTTP request, which may also name a node and a function.

use rustc_hash::FxHashMap;

use super::lexicon::{Role, Usage};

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

/// Whether a text is a URL, has a query, or names the function `f` of its call.
fn is_route(text: &str, f: &str) -> bool {
    let names_function = || segments(text).any(|segment| segment.eq_ignore_ascii_case(f));
    after_host(text).is_some() || text.starts_with('/') && (text.contains('?') || names_function())
}

/// A parameter such as `key=a`, the first one after a function, or else the path without its
/// function.
fn path_in(text: &str, f: &str) -> String {
    let route = after_host(text).unwrap_or(text);
    let query = route.split_once('?').map_or("", |(_, query)| query);
    let mut parameters = query.split('&').filter_map(|part| part.split_once('='));
    let mut path = Vec::from_iter(segments(route));
    let function = (path.iter()).position(|segment| segment.eq_ignore_ascii_case(f));
    let ends_with_function = path.last().is_some_and(|last| Usage::of(last).is_some());
    // In `/kv/a/cas?old=1`, the key is in the path.
    let lacks_key = ends_with_function && path.len() <= 2;
    let named = (parameters.clone()).find(|(name, _)| Role::Key.fits(name));
    if let Some((_, key)) = named.or_else(|| parameters.next().filter(|_| lacks_key)) {
        return format!("/{}", key.trim_start_matches('/'));
    }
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

/// How the routes in one field name their keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Routes {
    /// The last segment is enough, so each function may have its own prefix.
    Flat,
    Nested,
}

impl Routes {
    /// Takes the function and the text of each call. All calls of some function must have a route.
    pub fn of<'t>(calls: impl Iterator<Item = (&'t str, &'t str)> + Clone) -> Option<Routes> {
        let mut by_function = FxHashMap::default();
        for (f, text) in calls.clone() {
            *by_function.entry(f).or_insert(true) &= is_route(text, f);
        }
        by_function.into_values().find(|are_routes| *are_routes)?;
        let mut paths = FxHashMap::default();
        for (f, text) in calls {
            let path = path_in(text, f);
            let known = paths.entry((f, last_segment(&path).to_owned()));
            if *known.or_insert_with(|| path.clone()) != path {
                return Some(Routes::Nested);
            }
        }
        Some(Routes::Flat)
    }

    pub fn key(self, text: &str, f: &str) -> String {
        let path = path_in(text, f);
        match self {
            Routes::Flat if path.len() > 1 => last_segment(&path).to_owned(),
            _ => path,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys<const N: usize>(calls: [(&str, &str); N]) -> Option<[String; N]> {
        let routes = Routes::of(calls.into_iter())?;
        Some(calls.map(|(f, text)| routes.key(text, f)))
    }

    #[test]
    fn routes_for_one_key_agree() {
        for [get, cas] in [
            ["http://n1:80/kv/a", "http://n2:81/kv/a?prev=3"],
            ["/kv/a", "/kv/a/cas"],
            ["/v1/kv/a", "/v1/cas/a"],
            ["/get/a", "/cas?old=1&key=a"],
            ["/kv/get?id=a", "/kv/cas?id=a&value=3"],
        ] {
            assert_eq!(keys([("get", get), ("cas", cas)]).unwrap(), ["a", "a"]);
        }
    }

    #[test]
    fn nested_keys_stay_apart() {
        let calls = [("get", "http://n1/x/a"), ("get", "http://n1/y/a")];
        assert_eq!(keys(calls).unwrap(), ["/x/a", "/y/a"]);
        assert_eq!(keys([("set", "/set/a"), ("set", "/lock/a")]), None);
    }
}
