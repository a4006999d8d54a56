//! Splits the route of an HTTP request into its parts.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

use crate::formats::lexicon::Role;
use crate::formats::unused::{is_incidental, is_socket_address, names_node};
use crate::history::Value;

/// The name of a parameter that has none, as in `/kv?a`.
const NAMELESS: &str = "query";

#[derive(Debug, Clone, Copy)]
pub(in crate::formats) struct Route<'r> {
    pub text: &'r str,
    method: &'r str,
    host: &'r str,
    pub(super) path: &'r str,
    query: &'r str,
    /// Whether the text is only a path or a query, which may also be a key as it stands.
    pub is_bare: bool,
}

impl<'r> Route<'r> {
    /// Takes a path, a URL with more than a host, a query, or a line such as `GET /kv/a HTTP/1.1`.
    pub fn of(text: &'r str) -> Option<Route<'r>> {
        let has_parameters =
            |route: &Route| !route.query.is_empty() && (route.query != text || text.contains('&'));
        let route = Route::absolute(text).or_else(|| Route::relative(text).filter(has_parameters));
        route.filter(|_| !is_socket_address(text))
    }

    /// The same in a field that has routes, where `kv/a` and `key=a` are routes too.
    pub fn among_others(text: &'r str) -> Option<Route<'r>> {
        Route::absolute(text).or_else(|| Route::relative(text))
    }

    fn relative(text: &'r str) -> Option<Route<'r>> {
        let is_name = |name: &str| name.starts_with(char::is_alphabetic) && !name.contains('/');
        let is_query = |query: &str| {
            (query.split_once('='))
                .is_some_and(|(name, rest)| is_name(name) && rest.starts_with(|first| first != '='))
        };
        let (address, query) = match text.split_once('?') {
            Some((address, query)) => is_query(query).then_some((address, query))?,
            None if is_query(text) => ("", text),
            None => text.contains('/').then_some((text, ""))?,
        };
        let with_host = address
            .split_once('/')
            .filter(|(host, _)| host.contains('.'));
        let (host, path) = with_host.unwrap_or(("", address));
        (!text.contains(' ') && !text.contains("://") && text != "/").then_some(Route {
            text,
            method: "",
            host,
            path,
            query,
            is_bare: !text.contains(['?', '%']),
        })
    }

    fn absolute(text: &'r str) -> Option<Route<'r>> {
        let is_method = |word: &str| word.bytes().all(|letter| letter.is_ascii_uppercase());
        let line = text.split_once(' ').filter(|(word, _)| is_method(word));
        let target = line.map_or(Some(text), |(_, rest)| rest.split(' ').next())?;
        let after_scheme = target.split_once("://").map(|(_, rest)| rest);
        let address = after_scheme.unwrap_or(target);
        let (host, route) = address.split_at(address.find(['/', '?'])?);
        let has_port = (host.rsplit_once(':')).is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        let is_route = after_scheme.is_some() || host.is_empty() || has_port;
        let (path, query) = route.split_once('?').unwrap_or((route, ""));
        (is_route && route.len() > 1).then_some(Route {
            text,
            method: line.map_or("", |(method, _)| method),
            host,
            path,
            query,
            is_bare: path == text && !path.contains('%'),
        })
    }

    /// The route without its last segment.
    pub(super) fn parent(self) -> Option<Route<'r>> {
        let (path, _) = self.path.rsplit_once('/')?;
        Some(Route { path, ..self })
    }

    pub fn has_method(self) -> bool {
        !self.method.is_empty()
    }

    pub(super) fn segments(self) -> impl Iterator<Item = &'r str> {
        self.path.split('/').filter(|segment| !segment.is_empty())
    }

    pub(super) fn parameters(self) -> impl Iterator<Item = (&'r str, &'r str)> {
        let parts = self.query.split('&').filter(|part| !part.is_empty());
        let mut name = Some(NAMELESS);
        // Only the first without a name can be a key. The others are flags, such as `stale`.
        parts.map(move |part| {
            let nameless = || name.take().map_or((part, "true"), |name| (name, part));
            part.split_once('=').unwrap_or_else(nameless)
        })
    }

    /// All parts, under their names in a map. The name of a segment is its position.
    pub fn parts(self) -> impl Iterator<Item = (Cow<'r, str>, &'r str)> {
        let segments = self.segments().enumerate();
        let segments = segments.map(|(position, text)| (position.to_string().into(), text));
        segments.chain(self.named_parts().map(|(name, text)| (name.into(), text)))
    }

    pub(super) fn named_parts(self) -> impl Iterator<Item = (&'r str, &'r str)> {
        let others = [("host", self.host), ("method", self.method)].into_iter();
        let others = others.filter(move |(name, text)| {
            !text.is_empty() && self.parameters().all(|(own, _)| own != *name)
        });
        self.parameters().chain(others)
    }

    /// The segments without the one that names the function `f`.
    pub(super) fn segments_for(self, f: &str) -> impl Iterator<Item = &'r str> {
        let function = self.segments().position(|own| own.eq_ignore_ascii_case(f));
        let segments = self.segments().enumerate();
        segments.filter_map(move |(at, text)| (Some(at) != function).then_some(text))
    }

    pub(super) fn named_key(self) -> Option<&'r str> {
        let (_, key) = self.parameters().find(|(name, _)| Role::Key.fits(name))?;
        Some(key.trim_start_matches('/'))
    }

    /// The segments and the values of parameters that could be keys.
    pub(super) fn texts(self) -> impl Iterator<Item = &'r str> {
        let values = self.possible_keys().map(|(_, text)| text);
        self.segments().chain(values).filter(|text| !is_node(text))
    }

    /// The parameters that are neither flags, arguments nor circumstances.
    pub(super) fn possible_keys(self) -> impl Iterator<Item = (&'r str, &'r str)> {
        const ARGUMENTS: [Role; 3] = [Role::Value, Role::Old, Role::New];
        self.parameters().filter(|(name, text)| {
            flag(text).is_none()
                && !(ARGUMENTS.iter().any(|role| role.fits(name))
                    || is_incidental(name)
                    || is_node(text))
        })
    }
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|sign: char| !sign.is_alphanumeric())
}

/// Escapes that are no UTF-8 stay, so that different keys stay different.
pub(super) fn decoded(text: &str) -> Cow<'_, str> {
    (percent_decode_str(text).decode_utf8()).unwrap_or(text.into())
}

pub(super) fn is_node(text: &str) -> bool {
    names_node(&Value::str(text))
}

/// The value of a part, which has no type in a route.
pub(in crate::formats) fn value_of(text: &str) -> Value {
    let number = text.parse().ok();
    let number = number.filter(|number: &i64| number.to_string() == text);
    let typed = number
        .map(Value::Int)
        .or_else(|| flag(text).map(Value::Bool));
    typed.unwrap_or_else(|| Value::str(&decoded(text)))
}

fn flag(text: &str) -> Option<bool> {
    let spelled = |truth: &bool| text.eq_ignore_ascii_case(if *truth { "true" } else { "false" });
    [false, true].into_iter().find(spelled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_texts_are_no_routes() {
        for text in [
            "",
            "/",
            "http://n1:80",
            "http://n1/",
            "a/b",
            "a=b",
            "YQ==",
            "why?",
            "see /a",
            "is a=b?",
        ] {
            assert!(Route::of(text).is_none(), "{text}");
        }
    }

    #[test]
    fn a_route_needs_neither_a_scheme_nor_a_slash() {
        for (text, parts) in [
            ("kv/a?v=1", "0=kv 1=a v=1"),
            ("put?key=a", "0=put key=a"),
            ("kv.example/a?v=1", "0=a v=1 host=kv.example"),
            ("key=a&v=1", "key=a v=1"),
        ] {
            let found = Route::of(text)
                .unwrap()
                .parts()
                .map(|(name, text)| format!("{name}={text}"));
            assert_eq!(Vec::from_iter(found).join(" "), parts);
        }
    }
}
