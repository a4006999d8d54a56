//! The types of requests and responses, whichever description they come from.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::guesses::{Purpose, noun, purpose};

/// A source leaves out what is nested more deeply, or comes after so many values of one request.
pub const LEVELS_MAX: usize = 8;
pub const VALUES_MAX: usize = 2000;
pub const TEXT_CHARS_MAX: i64 = 2000;

/// The type of a JSON value.
#[derive(Debug, Clone)]
pub enum Shape {
    Text {
        length_min: i64,
        length_max: i64,
    },
    Base64,
    Integer {
        least: i64,
        most: i64,
    },
    Boolean,
    Constants(Vec<Json>),
    /// The description's own example or default for a text or a number.
    Example(Json, Box<Shape>),
    List {
        item: Box<Shape>,
        length_min: usize,
    },
    /// Each group of fields gives at most one of them.
    Object(Vec<Vec<Field>>),
    Either(Vec<Shape>),
}

#[derive(Debug, Clone)]
pub struct Field {
    pub name: String,
    pub shape: Shape,
    /// `None` if the description does not say.
    pub is_required: Option<bool>,
}

/// The [nouns](noun) of the fields by which an API's reads address data.
#[derive(Default, Clone)]
pub struct Keys(BTreeSet<String>);

impl Field {
    pub fn required(name: &str, shape: Shape) -> Field {
        Field {
            name: name.to_owned(),
            shape,
            is_required: Some(true),
        }
    }
}

impl Shape {
    pub const TEXT: Shape = Shape::Text {
        length_min: 0,
        length_max: TEXT_CHARS_MAX,
    };

    pub fn list(item: Shape) -> Shape {
        Shape::List {
            item: item.into(),
            length_min: 1,
        }
    }

    /// A map with one of two keys, which fit both strings and numbers.
    pub fn map(value: Shape) -> Shape {
        Shape::Object(vec![
            ["1", "2"]
                .map(|name| Field::required(name, value.clone()))
                .into(),
        ])
    }

    /// An object that may have any fields. Some stores need an id in it.
    pub fn document() -> Shape {
        let [id, value] = ["id", "value"].map(|name| vec![Field::required(name, Shape::TEXT)]);
        Shape::Either(vec![
            Shape::Object(vec![id, value.clone()]),
            Shape::Object(vec![value]),
        ])
    }

    pub fn fields(&self) -> impl Iterator<Item = &Field> {
        let groups = if let Shape::Object(groups) = self { &groups[..] } else { &[] };
        groups.iter().flatten()
    }

    pub fn is_text(&self) -> bool {
        match self {
            Shape::Text { .. } | Shape::Base64 => true,
            Shape::List { item: inner, .. } | Shape::Example(_, inner) => inner.is_text(),
            _ => false,
        }
    }

    /// Its fields with texts, at any depth. With `is_strict`, none that is optional or within one.
    pub fn texts(&self, is_strict: bool) -> Vec<&Field> {
        match self {
            Shape::List { item, .. } => item.texts(is_strict),
            Shape::Either(all) => all
                .iter()
                .flat_map(|shape| shape.texts(is_strict))
                .collect(),
            _ => {
                let fields = self
                    .fields()
                    .filter(|field| !is_strict || field.is_required != Some(false));
                let within = fields.flat_map(|field| {
                    if field.shape.is_text() { vec![field] } else { field.shape.texts(is_strict) }
                });
                within.collect()
            }
        }
    }
}

impl Keys {
    /// A read without any field that is named like a key is addressed by its first text.
    pub fn add_read(&mut self, request: &Shape) {
        let is_key =
            |field: &&Field| matches!(purpose(&field.name), Purpose::Key | Purpose::Container);
        let is_range =
            |field: &&Field| matches!(purpose(&field.name), Purpose::Prefix | Purpose::RangeStart);
        let usual = request.texts(true);
        let mut keys = Vec::from_iter(usual.iter().copied().filter(is_key));
        if keys.is_empty() && !usual.iter().any(is_range) {
            let named = request.texts(false).into_iter().find(is_key);
            let first = usual
                .first()
                .copied()
                .filter(|field| purpose(&field.name) == Purpose::Other);
            keys.extend(named.or(first));
        }
        if !keys.is_empty() || usual.iter().any(is_range) {
            self.0.extend(keys.iter().map(|field| noun(&field.name)));
            self.0.insert("key".to_owned());
        }
    }

    /// The same keys and a bare `name` or `id`, as an operation has it whose own name says of what.
    pub fn with_bare_names(&self) -> Keys {
        Keys(
            self.0
                .iter()
                .cloned()
                .chain(["name", "id", "uid"].map(String::from))
                .collect(),
        )
    }

    pub fn has(&self, field: &str) -> bool {
        self.0.contains(&noun(field))
    }
}
