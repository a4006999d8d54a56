//! The table `[responses]`: how a store words a success, a value, a missing key and a refusal. See
//! `docs/reference/built-in-clients.md`.

use std::fmt;
use std::marker::PhantomData;

use regex_lite::Regex;
use serde::de::value::{MapAccessDeserializer, MapDeserializer, SeqAccessDeserializer};
use serde::de::{Error, IntoDeserializer, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value as Json;

use super::grpc::StatusCode;

/// In each list, one matching rule is enough.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Responses {
    /// The node does not lead. A write's outcome is unknown, unless `unavailable` matches too.
    #[serde(deserialize_with = "one_or_list")]
    #[cfg_attr(feature = "schemas", schemars(with = "OneOrList<Rule>"))]
    pub not_leader: Vec<Rule>,
    /// A precondition was false.
    #[serde(deserialize_with = "one_or_list")]
    #[cfg_attr(feature = "schemas", schemars(with = "OneOrList<Rule>"))]
    pub declined: Vec<Rule>,
    /// There is no such key.
    #[serde(deserialize_with = "instead_of_default")]
    #[cfg_attr(feature = "schemas", schemars(with = "OneOrList<Rule>"))]
    pub missing: Vec<Rule>,
    /// The operation certainly had no effect.
    #[serde(deserialize_with = "instead_of_default")]
    #[cfg_attr(feature = "schemas", schemars(with = "OneOrList<Rule>"))]
    pub unavailable: Vec<Rule>,
    /// A read has failed, and a write's outcome is unknown.
    #[serde(deserialize_with = "one_or_list")]
    #[cfg_attr(feature = "schemas", schemars(with = "OneOrList<Rule>"))]
    pub error: Vec<Rule>,
    /// The operation has succeeded. Any other response is then an error.
    #[serde(deserialize_with = "one_or_list")]
    #[cfg_attr(feature = "schemas", schemars(with = "OneOrList<Rule>"))]
    pub ok: Vec<Rule>,
    /// Where the result is.
    #[serde(deserialize_with = "selectors")]
    #[cfg_attr(feature = "schemas", schemars(with = "OneOrList<PointerOr<Selector>>"))]
    pub value: Vec<Selector>,
}

/// A response matches if it meets every condition that is given.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Rule {
    /// The rule applies only to this function.
    pub f: Option<String>,
    /// An HTTP status, the name of a gRPC status, or a program's exit code.
    #[serde(deserialize_with = "statuses", serialize_with = "one_status_alone")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemas", schemars(with = "Option<OneOrList<Status>>"))]
    pub status: Option<Vec<Status>>,
    /// The JSON pointer to a field. By itself, it says that the field is set.
    pub field: Option<String>,
    /// The field's value. `false` also stands for null, 0, an empty value and an absent field.
    pub is: Option<Json>,
    /// A regular expression that is found in the field, or else in the whole response.
    #[cfg_attr(feature = "schemas", schemars(with = "Option<String>"))]
    pub text: Option<Pattern>,
    /// The whole response, in which "*" stands for any value or any part of a string.
    #[cfg_attr(feature = "schemas", schemars(with = "Option<String>"))]
    pub json: Option<Shape>,
    /// The member of a Protobuf enum that counts as unset.
    #[serde(skip)]
    pub unset_member: Option<String>,
}

/// The place of a result in a response.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Selector {
    /// The function whose result this is. The default is `read`.
    pub f: Option<String>,
    /// A JSON pointer.
    pub field: Option<String>,
    /// A regular expression whose first group is the result.
    #[cfg_attr(feature = "schemas", schemars(with = "Option<String>"))]
    pub text: Option<Pattern>,
    /// The result is in base64.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub base64: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected a number, or a gRPC status such as \"NOT_FOUND\""
)]
pub(crate) enum Status {
    Number(u16),
    Grpc(StatusCode),
}

#[derive(Debug, Clone)]
pub(crate) struct Pattern(pub Regex);

/// A JSON document, which the target file has as a string because TOML has no null.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Shape(pub Json);

impl Responses {
    /// The lists of rules, with their names in the target file.
    pub fn lists(&self) -> [(&'static str, &Vec<Rule>); 6] {
        [
            ("not-leader", &self.not_leader),
            ("declined", &self.declined),
            ("missing", &self.missing),
            ("unavailable", &self.unavailable),
            ("error", &self.error),
            ("ok", &self.ok),
        ]
    }

    pub fn extend(&mut self, more: Responses) {
        self.not_leader.extend(more.not_leader);
        self.declined.extend(more.declined);
        self.missing.extend(more.missing);
        self.unavailable.extend(more.unavailable);
        self.error.extend(more.error);
        self.ok.extend(more.ok);
        self.value.extend(more.value);
    }

    /// `check_function` fails for a function that the target does not have.
    pub(super) fn check(
        &self,
        check_function: impl Fn(&str) -> Result<(), String>,
    ) -> Result<(), String> {
        let check = |name: &str, f: &Option<String>, own: Result<(), String>| {
            let checked = f.as_deref().map_or(Ok(()), &check_function).and(own);
            checked.map_err(|problem| format!("`responses.{name}`: {problem}"))
        };
        for (name, rules) in self.lists() {
            for rule in rules {
                check(name, &rule.f, rule.check())?;
            }
        }
        let mut selectors = self.value.iter();
        selectors.try_for_each(|selector| check("value", &selector.f, selector.check()))
    }
}

impl Rule {
    fn check(&self) -> Result<(), String> {
        if self.is.is_some() && self.field.is_none() {
            return Err("`is` needs a `field`, as in { field = \"/err\", is = \"NoKey\" }".into());
        }
        let reads_body = self.field.is_some() || self.text.is_some() || self.json.is_some();
        if self.status.is_none() && !reads_body {
            return Err("a rule needs a `status`, `field`, `text` or `json`".into());
        }
        check_pointer(self.field.as_deref())
    }
}

impl Selector {
    fn check(&self) -> Result<(), String> {
        // The whole match counts as a group.
        if self
            .text
            .as_ref()
            .is_some_and(|text| text.0.captures_len() < 2)
        {
            return Err("`text` needs a group around the value, as in '^VALUE (.*)$'".into());
        }
        check_pointer(self.field.as_deref())
    }
}

fn check_pointer(pointer: Option<&str>) -> Result<(), String> {
    match pointer {
        Some(pointer) if !pointer.is_empty() && !pointer.starts_with('/') => Err(format!(
            "the field {pointer:?} must start with a slash, as in /node/value"
        )),
        _ => Ok(()),
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Pattern) -> bool {
        self.0.as_str() == other.0.as_str()
    }
}

impl<'de> Deserialize<'de> for Pattern {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Pattern, D::Error> {
        let regex = Regex::new(&String::deserialize(from)?);
        let wrong = |error| D::Error::custom(format!("expected a regular expression: {error}"));
        regex.map(Pattern).map_err(wrong)
    }
}

impl Serialize for Pattern {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.0.as_str())
    }
}

impl<'de> Deserialize<'de> for Shape {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Shape, D::Error> {
        let document = serde_json::from_str(&String::deserialize(from)?);
        let wrong = |error| D::Error::custom(format!("expected JSON in a string: {error}"));
        document.map(Shape).map_err(wrong)
    }
}

impl Serialize for Shape {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(&self.0)
    }
}

#[cfg(feature = "schemas")]
#[derive(schemars::JsonSchema)]
#[schemars(untagged, rename = "OneOrList{T}")]
#[expect(dead_code, reason = "it only describes what `one_or_list` accepts")]
enum OneOrList<T> {
    One(T),
    List(Vec<T>),
}

#[cfg(feature = "schemas")]
#[derive(schemars::JsonSchema)]
#[schemars(untagged, rename = "PointerOr{T}")]
#[expect(dead_code, reason = "it only describes what `selectors` accepts")]
enum PointerOr<T> {
    Pointer(String),
    Table(T),
}

/// An untagged enum would lose the detailed errors.
struct Listing<T> {
    /// The field that a bare string stands for.
    bare_field: Option<&'static str>,
    expected: &'static str,
    items: PhantomData<T>,
}

fn listed<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
    bare_field: Option<&'static str>,
    expected: &'static str,
) -> Result<Vec<T>, D::Error> {
    from.deserialize_any(Listing {
        bare_field,
        expected,
        items: PhantomData,
    })
}

fn one_or_list<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Rule>, D::Error> {
    let expected =
        "a rule such as { status = 503 } or { text = '^NOT_LEADER' }, or a list of rules";
    listed(from, None, expected)
}

/// An empty list becomes a rule that matches nothing, so that it too replaces the default.
fn instead_of_default<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Rule>, D::Error> {
    let mut rules = one_or_list(from)?;
    if rules.is_empty() {
        rules.push(Rule {
            status: Some(Vec::new()),
            ..Rule::default()
        });
    }
    Ok(rules)
}

fn selectors<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Selector>, D::Error> {
    let expected = "a JSON pointer such as \"/value\", or a table such as { text = '^VALUE (.*)' }";
    listed(from, Some("field"), expected)
}

fn statuses<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Vec<Status>>, D::Error> {
    let read = |status: Json| Status::deserialize(status).map_err(D::Error::custom);
    match Json::deserialize(from)? {
        Json::Array(statuses) => statuses.into_iter().map(read).collect(),
        status => read(status).map(|status| vec![status]),
    }
    .map(Some)
}

fn one_status_alone<S: Serializer>(all: &Option<Vec<Status>>, to: S) -> Result<S::Ok, S::Error> {
    match all.as_deref() {
        Some([status]) => status.serialize(to),
        _ => all.serialize(to),
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Listing<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.expected)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Vec<T>, E> {
        let Some(field) = self.bare_field else {
            return Err(E::invalid_type(serde::de::Unexpected::Str(text), &self));
        };
        let entry = (field, Json::from(text).into_deserializer());
        let item = T::deserialize(MapDeserializer::new([entry].into_iter()));
        item.map(|item| vec![item]).map_err(E::custom)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Vec<T>, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map)).map(|item| vec![item])
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Vec<T>, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(items))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Responses, String> {
        let responses: Responses = toml::from_str(text).map_err(|error| error.to_string())?;
        let is_known = |f: &str| if f == "read" { Ok(()) } else { Err(format!("no {f}")) };
        responses.check(is_known).map(|()| responses)
    }

    #[test]
    fn one_item_is_short_for_a_list() {
        for (short, long) in [
            ("ok.status = 200", "ok = [{ status = [200] }]"),
            ("ok.status = 'ABORTED'", "ok = [{ status = ['ABORTED'] }]"),
            ("value = '/v'", "value = [{ field = '/v' }]"),
        ] {
            assert_eq!(read(short).unwrap(), read(long).unwrap());
        }
    }

    #[test]
    fn a_mistake_is_named_with_what_was_expected() {
        for (text, expected) in [
            ("missing = 404", "a rule such as"),
            ("missing = 'NOT_FOUND'", "a rule such as"),
            ("missing = {}", "`responses.missing`: a rule needs"),
            ("missing.is = 1", "needs a `field`"),
            ("missing.field = 'err'", "must start with a slash"),
            ("missing.status = 'GONE'", "a gRPC status such as"),
            ("missing.text = '('", "a regular expression"),
            ("missing.json = '{'", "JSON in a string"),
            ("missing.statsu = 1", "expected one of `f`, `status`"),
            ("missing = { f = 'raed', status = 1 }", "no raed"),
            ("value.text = 'VALUE .*'", "needs a group"),
        ] {
            let problem = read(text).unwrap_err();
            assert!(problem.contains(expected), "{text}: {problem}");
        }
    }
}
