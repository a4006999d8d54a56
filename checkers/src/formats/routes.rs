//! Finds the key in the route of an HTTP request, which may also name a node and a function.

use super::lexicon::{Role, Usage};

/// What follows the host in a URL, unless that is empty.
pub(super) fn after_host(text: &str) -> Option<&str> {
    let (_, rest) = text.split_once("://")?;
    let route = &rest[rest.find(['/', '?'])?..];
    (route.len() > 1).then_some(route)
}

fn segments(route: &str) -> impl Iterator<Item = &str> {
    route.split('?').next().unwrap_or_default().split('/')
}

/// Whether a text is a URL, has a query, or names the function `f` of its call.
pub(super) fn is_route(text: &str, f: &str) -> bool {
    let names_function = || segments(text).any(|segment| segment.eq_ignore_ascii_case(f));
    after_host(text).is_some() || text.starts_with('/') && (text.contains('?') || names_function())
}

/// A parameter such as `key=a`, the first one after a function, or else the path without the first
/// name of a function.
pub(super) fn key_in(text: &str) -> String {
    let route = after_host(text).unwrap_or(text);
    let query = route.split_once('?').map_or("", |(_, query)| query);
    let mut parameters = query.split('&').filter_map(|part| part.split_once('='));
    let mut path = Vec::from_iter(segments(route));
    let function = path.iter().position(|segment| Usage::of(segment).is_some());
    // In `/kv/a/cas` a key precedes the function. In `/kv/lock` there is no room for both.
    let lacks_key = function.is_some_and(|at| at + 1 == path.len() && at <= 2);
    let named = (parameters.clone()).find(|(name, _)| Role::Key.fits(name));
    if let Some((_, key)) = named.or_else(|| parameters.next().filter(|_| lacks_key)) {
        return key.to_owned();
    }
    if let Some(at) = function.filter(|_| !lacks_key) {
        path.remove(at);
    }
    path.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_for_one_key_agree() {
        for (routes, key) in [
            (["http://n1:80/kv/a", "http://n2:81/kv/a?prev=3"], "/kv/a"),
            (["/kv/a", "/kv/a/cas"], "/kv/a"),
            (["/get/a", "/put/a"], "/a"),
            (["/get?key=a", "http://n1/put?value=3&key=a"], "a"),
            (["/kv/get?id=a", "/kv/put?id=a&value=3"], "a"),
            (["/kv/lock", "http://n1/kv/lock"], "/kv/lock"),
        ] {
            assert_eq!(routes.map(key_in), [key; 2]);
        }
    }
}
