//! Takes a response apart into what stays the same from call to call, and what does not.

use std::sync::LazyLock;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use regex_lite::{Regex, escape};
use serde_json::Value as Json;

use super::words::{CODE, ERROR, REFUSAL, SUCCESS, VARYING};
use crate::targets::description::responses::{Pattern, Rule, Selector, Shape};
use crate::targets::json_calls::{is_set, plain};
use crate::targets::reading::matching::{ANY, KEY, pointer_segment};
use crate::targets::reading::response::Response;
use crate::targets::survey::Sample;

/// A sample that has a response.
#[derive(Clone, Copy)]
pub(super) struct Heard<'a> {
    pub sample: &'a Sample,
    pub response: &'a Response,
}

/// A part of a JSON response, at any depth.
pub(super) struct Field<'a> {
    pub pointer: String,
    pub name: &'a str,
    pub value: &'a Json,
}

/// The source is built from escaped text, so only its size can be wrong.
pub(super) fn pattern(source: &str) -> Option<Pattern> {
    Regex::new(source).ok().map(Pattern)
}

pub(super) fn has_digit(text: &str) -> bool {
    text.contains(|letter: char| letter.is_ascii_digit())
}

/// Splits a text into the words that have a digit, such as ids and times, and what is between them.
fn pieces(text: &str) -> impl Iterator<Item = &str> {
    static WORD: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"[\w-]*\d[\w-]*|[\w-]+|[^\w-]+").expect("the pattern is valid")
    });
    WORD.find_iter(text).map(|piece| piece.as_str())
}

/// A regular expression for the text, with any key, value and numbers in the place of its own. A
/// status code at its start stays.
fn with_any_numbers(text: &str, sample: &Sample) -> String {
    let code = pieces(text).next().filter(|first| first.len() <= 3);
    let rest = &text[code.map_or(0, str::len)..];
    let piece = |piece: &str| if has_digit(piece) { r"[\w-]+".into() } else { literal(piece) };
    let part = |part: &str| String::from_iter(pieces(part).map(piece));
    let (key, value) = (sample.key(), sample.value());
    let with_any_key = |text: &str| Vec::from_iter(text.split(&key).map(part)).join(r"\S+?");
    let parts = if value.is_empty() { vec![rest] } else { rest.split(&value).collect() };
    literal(code.unwrap_or_default())
        + &Vec::from_iter(parts.into_iter().map(with_any_key)).join(r"\S*")
}

pub(super) fn literal(text: &str) -> String {
    let escaped = escape(text).replace(r"\-", "-");
    escaped.replace('\r', r"\r").replace('\n', r"\n")
}

impl<'a> Heard<'a> {
    pub fn of(sample: &'a Sample) -> Option<Heard<'a>> {
        let response = sample.response.as_ref()?;
        Some(Heard { sample, response })
    }

    pub fn is_read(self) -> bool {
        self.sample.call.is_read()
    }

    pub fn matches(self, rule: &Rule) -> bool {
        rule.applies_to(self.sample.call.f()) && rule.matches(&self.sample.call, self.response)
    }

    /// The document, if it has fields.
    pub fn record(self) -> Option<&'a Json> {
        let document = self.response.document.as_ref()?;
        Some(document).filter(|document| document.is_object() || document.is_array())
    }

    /// Outer fields come before those within them.
    pub fn fields(self) -> Vec<Field<'a>> {
        let key = self.sample.key();
        let mut fields = Vec::from_iter(self.record().map(|value| Field {
            pointer: String::new(),
            name: "",
            value,
        }));
        let mut at = 0;
        while let Some(outer) = fields.get(at) {
            let inner = |segment: String, name, value| Field {
                pointer: format!("{}/{segment}", outer.pointer),
                name,
                value,
            };
            let inner: Vec<_> = match outer.value {
                Json::Object(all) => (all.iter())
                    .map(|(name, value)| {
                        inner(pointer_segment(name).replace(&key, KEY), name, value)
                    })
                    .collect(),
                Json::Array(all) => (all.iter().enumerate())
                    .map(|(index, value)| inner(index.to_string(), outer.name, value))
                    .collect(),
                _ => Vec::new(),
            };
            fields.extend(inner);
            at += 1;
        }
        fields.into_iter().skip(1).collect()
    }

    /// A rule for this response and no other, whatever the key and the node. `value` is the
    /// pointer to a read's value, which stays as it is.
    pub fn exact_rule(self, value: Option<&str>) -> Rule {
        let key = self.sample.key();
        let mut rule = Rule::default();
        if !self.response.has_good_status() {
            rule.status = self.response.status().map(|status| vec![status]);
        }
        match self.record() {
            Some(record) => {
                let mut shape = shape_of(record, "", self.sample);
                let pointer = value.map(|pointer| pointer.replace(KEY, &pointer_segment(&key)));
                if let Some(own) = pointer.and_then(|pointer| record.pointer(&pointer))
                    && let Some(place) = value.and_then(|pointer| shape.pointer_mut(pointer))
                    && !plain(own).contains(&key)
                {
                    place.clone_from(own);
                }
                rule.json = Some(Shape(shape));
            }
            // A bare number may be the mark itself, such as -1.
            None if self.response.text.contains(char::is_alphabetic)
                || self.response.text.len() > 3 =>
            {
                let text = with_any_numbers(&self.response.text, self.sample);
                rule.text = pattern(&format!("^{text}$"));
            }
            None => rule.text = pattern(&format!("^{}$", literal(&self.response.text))),
        }
        rule
    }

    /// Rules for the parts by which this response says that all went well.
    pub fn success_marks(self) -> Vec<Rule> {
        let mark = |field: Field<'_>| {
            let is = match field.value {
                Json::String(text) if SUCCESS.are_in(text) => Some(field.value.clone()),
                Json::Number(_) if CODE.are_in(field.name) && is_code(field.value) => {
                    Some(field.value.clone())
                }
                Json::Bool(true) if CODE.are_in(field.name) => None,
                value if SUCCESS.are_in(field.name) && is_set(value) => None,
                _ => return None,
            };
            Some(Rule {
                field: Some(field.pointer),
                is,
                ..Rule::default()
            })
        };
        if self.record().is_some() {
            return self.fields().into_iter().filter_map(mark).collect();
        }
        let first_word = self.response.text.split_whitespace().next();
        if !first_word.is_some_and(|word| SUCCESS.are_in(word)) {
            return Vec::new();
        }
        Vec::from_iter(self.first_word_rule())
    }

    /// Rules for its fields that would hold an error, if there were one.
    pub fn unset_errors(self) -> Vec<Rule> {
        let fields = self.fields().into_iter();
        let unset = fields.filter(|field| ERROR.are_in(field.name) && !is_set(field.value));
        let rule = |field: Field<'_>| Rule {
            field: Some(field.pointer),
            is: Some(false.into()),
            ..Rule::default()
        };
        unset.map(rule).collect()
    }

    pub fn first_word_rule(self) -> Option<Rule> {
        let word = self.response.text.split_whitespace().next()?;
        if has_digit(word) && word.len() > 3 {
            return None;
        }
        // By itself, such a number could be a value.
        let is_code = has_digit(word) && word != self.response.text;
        let end = if is_code { r"\s" } else { r"(\s|$)" };
        Some(Rule {
            text: pattern(&format!("^{}{end}", literal(word))),
            ..Rule::default()
        })
    }

    /// Where this read's response has the value.
    pub fn selector(self, value: &str) -> Option<Selector> {
        let is_leaf = |field: &Field<'_>| !field.value.is_object() && !field.value.is_array();
        let leaves = self.fields().into_iter().filter(is_leaf);
        let mut places = Vec::from_iter(leaves.map(|leaf| (Some(leaf.pointer), plain(leaf.value))));
        if places.is_empty() {
            places.push((None, self.response.text.as_str().into()));
        }
        let spellings = [
            (value.to_owned(), false),
            (BASE64_STANDARD.encode(value), true),
        ];
        // A field that is the value itself comes before a message that quotes it.
        let found = places.iter().flat_map(|(field, text)| {
            spellings.iter().filter_map(move |(spelling, base64)| {
                Some((field, text.split_once(spelling)?, *base64))
            })
        });
        let (field, (before, after), base64) =
            found.min_by_key(|(_, (before, after), _)| before.len() + after.len())?;
        // `key-value` itself removes the quotes that a store has kept from a JSON body.
        let is_quoted =
            self.sample.call.as_key_value().is_some() && (before, after) == ("\"", "\"");
        let is_whole_field =
            field.is_some() && (is_quoted || before.is_empty() && after.is_empty());
        // An empty value takes the white space before it away with it.
        let gap = if before.ends_with(' ') { "(?: |$)" } else { "" };
        let [before, after] =
            [before.trim_end_matches(' '), after].map(|text| with_any_numbers(text, self.sample));
        Some(Selector {
            f: None,
            field: field.clone(),
            text: if is_whole_field {
                None
            } else {
                pattern(&format!("^{before}{gap}(.*){after}$"))
            },
            base64,
        })
    }
}

/// The keys and values of a survey are far larger than any code.
fn is_code(number: &Json) -> bool {
    number.as_i64().is_some_and(|number| number.abs() < 100_000)
}

fn shape_of(value: &Json, name: &str, sample: &Sample) -> Json {
    let (key, written) = (&sample.key(), sample.value());
    let tells_outcome = REFUSAL.are_in(name) || ERROR.are_in(name);
    match value {
        _ if VARYING.are_in(name) && !tells_outcome => ANY.into(),
        Json::Object(fields) => {
            let field = |(name, value): (&String, &Json)| {
                (name.replace(key, KEY), shape_of(value, name, sample))
            };
            Json::Object(fields.iter().map(field).collect())
        }
        Json::Array(items) => items
            .iter()
            .map(|item| shape_of(item, name, sample))
            .collect(),
        Json::String(text) => {
            let text = if written.is_empty() { text } else { &text.replace(&written, ANY) };
            let text = text.replace(key, KEY);
            let pieces = pieces(&text).map(|piece| if has_digit(piece) { ANY } else { piece });
            let text = String::from_iter(pieces);
            let has_only_signs = text.contains(ANY) && !text.contains(char::is_alphabetic);
            if has_only_signs { ANY.into() } else { text.into() }
        }
        Json::Number(_) if CODE.are_in(name) && is_code(value) => value.clone(),
        Json::Number(_) => ANY.into(),
        Json::Bool(_) | Json::Null => value.clone(),
    }
}
