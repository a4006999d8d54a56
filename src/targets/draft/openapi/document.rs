//! Reads an OpenAPI file, and the JSON schemas in it.

use std::path::Path;

use serde_json::Value as Json;

use crate::targets::compose::yaml;
use crate::targets::draft::bodies::{Field, LEVELS_MAX, Shape, TEXT_CHARS_MAX, VALUES_MAX};
use crate::targets::grpc::schema::contents;

/// A valid text for each format that a short word would not fit.
const FORMATS: [(&str, &str); 4] = [
    ("uuid", "00000000-0000-4000-8000-000000000001"),
    ("date", "2100-01-01"),
    ("date-time", "2100-01-01T00:00:00Z"),
    ("email", "a@example.invalid"),
];

pub struct Document(pub Json);

fn json(node: yaml::Node) -> Json {
    match node.value {
        yaml::Value::Null => Json::Null,
        yaml::Value::Text(text) => match text.parse() {
            Ok(scalar @ (Json::Bool(_) | Json::Number(_))) => scalar,
            _ => text.into(),
        },
        yaml::Value::List(items) => items.into_iter().map(json).collect(),
        yaml::Value::Map(entries) => entries
            .into_iter()
            .map(|it| (it.key, json(it.node)))
            .collect(),
    }
}

pub fn items(json: &Json) -> impl Iterator<Item = &Json> {
    json.as_array().into_iter().flatten()
}

pub fn entries(json: &Json) -> impl Iterator<Item = (&String, &Json)> {
    json.as_object().into_iter().flatten()
}

impl Document {
    pub fn read(path: &Path) -> Result<Document, String> {
        let (bytes, file) = (contents(path)?, path.display());
        let text = String::from_utf8_lossy(&bytes);
        let root = serde_json::from_str(&text).or_else(|as_json| {
            let is_json = text.trim_start().starts_with('{');
            yaml::parse(&text)
                .map(json)
                .map_err(|it| if is_json { format!("not valid JSON: {as_json}") } else { it })
        });
        let document = Document(root.map_err(|problem| format!("{file}: {problem}"))?);
        if entries(&document.0["paths"]).next().is_none() {
            return Err(format!("{file} has no `paths`; expected OpenAPI 2 or 3"));
        }
        match document.broken_reference(&document.0) {
            Some(it) => Err(format!(
                "{file} refers to {it:?}, which is not in that file; bundle your files into one"
            )),
            None => Ok(document),
        }
    }

    fn referred(&self, reference: &str) -> Option<&Json> {
        let pointer = percent_encoding::percent_decode_str(reference.strip_prefix('#')?);
        self.0.pointer(&pointer.decode_utf8_lossy())
    }

    fn broken_reference<'a>(&self, json: &'a Json) -> Option<&'a str> {
        let own = json["$ref"]
            .as_str()
            .filter(|it| self.referred(it).is_none());
        let fields =
            entries(json).filter(|it| !it.0.starts_with("example") && !it.0.starts_with("x-"));
        let mut inner = items(json).chain(fields.map(|it| it.1));
        own.or_else(|| inner.find_map(|it| self.broken_reference(it)))
    }

    /// Follows references.
    pub fn resolved<'a>(&'a self, json: &'a Json) -> &'a Json {
        let chain = std::iter::successors(Some(json), |it| self.referred(it["$ref"].as_str()?));
        chain.take(LEVELS_MAX).last().unwrap_or(json)
    }

    /// Leaves out the properties that only responses have.
    pub fn of_request(&self, schema: &Json) -> Option<Shape> {
        self.shapes("readOnly").of(schema)
    }

    pub fn of_response(&self, schema: &Json) -> Option<Shape> {
        self.shapes("writeOnly").of(schema)
    }

    fn shapes(&self, unless: &'static str) -> Shapes<'_> {
        Shapes {
            document: self,
            unless,
            enclosing: Vec::new(),
            values: 0,
        }
    }
}

struct Shapes<'a> {
    document: &'a Document,
    /// The flag of the properties to leave out.
    unless: &'static str,
    enclosing: Vec<&'a Json>,
    values: usize,
}

impl<'a> Shapes<'a> {
    fn of(&mut self, schema: &'a Json) -> Option<Shape> {
        let schema = self.document.resolved(schema);
        self.values += 1;
        let is_recursive = self.enclosing.iter().any(|it| std::ptr::eq(*it, schema));
        let is_beyond = self.enclosing.len() == LEVELS_MAX || self.values > VALUES_MAX;
        if is_recursive || is_beyond || schema[self.unless] == true {
            return None;
        }
        self.enclosing.push(schema);
        let shape = self.combined(schema);
        self.enclosing.pop();
        shape
    }

    fn combined(&mut self, schema: &'a Json) -> Option<Shape> {
        let is_null =
            |it: &Json| it["type"] == "null" || it["nullable"] == true && entries(it).count() == 1;
        let either = Vec::from_iter(items(&schema["oneOf"]).chain(items(&schema["anyOf"])));
        if !either.is_empty() && schema["properties"].is_null() {
            let mut all = Vec::from_iter(
                either
                    .iter()
                    .filter(|it| !is_null(it))
                    .filter_map(|it| self.of(it)),
            );
            return if all.len() > 1 { Some(Shape::Either(all)) } else { all.pop() };
        }
        let mut groups = self.properties(schema);
        for part in items(&schema["allOf"]) {
            match self.of(part)? {
                Shape::Object(more) => groups.extend(more),
                other if groups.is_empty() => return Some(other),
                _ => {}
            }
        }
        if groups.is_empty() { self.plain(schema) } else { Some(Shape::Object(groups)) }
    }

    fn properties(&mut self, schema: &'a Json) -> Vec<Vec<Field>> {
        let field = |(name, property): (&String, &'a Json)| {
            let is_optional = property["nullable"] == true
                || property.get("default").or(property.get("anyOf")).is_some();
            let is_required = schema
                .get("required")
                .map(|all| items(all).any(|it| it == name));
            Some(vec![Field {
                name: name.clone(),
                shape: self.of(property)?,
                is_required: is_required.or(is_optional.then_some(false)),
            }])
        };
        let groups = Vec::from_iter(entries(&schema["properties"]).filter_map(field));
        // A gRPC gateway describes a `oneof` of messages like this.
        let is_choice =
            |it: &Field| it.is_required.is_none() && matches!(it.shape, Shape::Object(_));
        if groups.len() > 1 && groups.iter().flatten().all(is_choice) {
            vec![groups.concat()]
        } else {
            groups
        }
    }

    fn plain(&mut self, schema: &'a Json) -> Option<Shape> {
        let kind = items(&schema["type"])
            .find(|it| *it != "null")
            .unwrap_or(&schema["type"]);
        let constants = items(&schema["enum"])
            .chain(schema.get("const"))
            .filter_map(|it| match it {
                Json::Bool(_) | Json::Number(_) if kind == "string" => Some(it.to_string().into()),
                Json::Null | Json::Array(_) | Json::Object(_) => None,
                _ => Some(it.clone()),
            });
        let format = schema["format"].as_str().unwrap_or_default();
        let example = FORMATS
            .iter()
            .find(|it| it.0 == format)
            .map(|it| it.1.into());
        let constants = Vec::from_iter(constants.chain(example));
        let number = |name: &str| schema[name].as_f64().map(|it| it as i64);
        Some(match (kind.as_str().unwrap_or_default(), format) {
            _ if !constants.is_empty() => Shape::Constants(constants),
            ("integer" | "number", _) | (_, "int64" | "uint64") => Shape::Integer {
                least: number("minimum")
                    .or(number("exclusiveMinimum").map(|it| it.saturating_add(1)))
                    .unwrap_or(0),
                most: number("maximum").unwrap_or(i64::MAX),
            },
            ("boolean", _) => Shape::Boolean,
            ("array", _) => Shape::List(self.of(&schema["items"])?.into()),
            ("object", _) => match schema
                .get("additionalProperties")
                .filter(|it| **it != false)
            {
                Some(value) => Shape::map(self.of(value)?),
                None => Shape::Object(Vec::new()),
            },
            (_, "byte") => Shape::Base64,
            _ => {
                let length_max = number("maxLength")
                    .unwrap_or(i64::MAX)
                    .clamp(0, TEXT_CHARS_MAX);
                let length_min = number("minLength").unwrap_or(0).clamp(0, length_max);
                Shape::Text {
                    length_min,
                    length_max,
                }
            }
        })
    }
}
