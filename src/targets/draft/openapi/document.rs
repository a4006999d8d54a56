//! Reads an OpenAPI file, and the JSON schemas in it.

use std::cell::Cell;
use std::path::Path;

use serde_json::Value as Json;

use crate::targets::compose::yaml;
use crate::targets::draft::shapes::{Field, LEVELS_MAX, Shape, TEXT_CHARS_MAX, VALUES_MAX};
use crate::targets::grpc::schema::{contents, text_of};

/// A valid text for each format that a short word would not fit.
const FORMATS: [(&str, &str); 4] = [
    ("uuid", "00000000-0000-4000-8000-000000000001"),
    ("date", "2100-01-01"),
    ("date-time", "2100-01-01T00:00:00Z"),
    ("email", "a@example.invalid"),
];

/// A list of real numbers is usually a vector, and all of those must have one length.
const VECTOR_LENGTH: u64 = 3;
const LIST_LENGTH_MAX: u64 = 64;

pub struct Document {
    pub root: Json,
    /// The last reference that has led nowhere.
    broken_reference: Cell<Option<String>>,
}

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

/// The shape with the values of an example. A host or a file in it is never used.
fn like(shape: Shape, example: &Json) -> Shape {
    match (shape, example) {
        (shape, Json::String(text)) if text.contains("://") || text.starts_with('/') => shape,
        (Shape::Example(_, inner), _) => like(*inner, example),
        (shape @ (Shape::Text { .. } | Shape::Base64), Json::String(_) | Json::Number(_)) => {
            Shape::Example(
                crate::targets::json_calls::plain(example).into(),
                shape.into(),
            )
        }
        (shape @ Shape::Integer { .. }, Json::Number(_)) => {
            Shape::Example(example.clone(), shape.into())
        }
        (Shape::List { item, length_min }, Json::Array(items)) => Shape::List {
            item: items.first().into_iter().fold(*item, like).into(),
            // A vector has a fixed length.
            length_min: if items.len() > 1 && items.iter().all(Json::is_number) {
                items.len()
            } else {
                length_min
            },
        },
        (Shape::Object(mut groups), Json::Object(values)) => {
            for field in groups.iter_mut().flatten() {
                if let Some(value) = values.get(&field.name) {
                    field.shape = like(field.shape.clone(), value);
                }
            }
            Shape::Object(groups)
        }
        (Shape::Either(mut all), Json::Object(_)) => {
            all.splice(..0, of_example(example, LEVELS_MAX));
            Shape::Either(all)
        }
        (shape, _) => shape,
    }
}

/// The shape that an example has, for a value without a schema.
fn of_example(example: &Json, levels: usize) -> Option<Shape> {
    let levels = levels.checked_sub(1)?;
    match example {
        Json::Null => None,
        Json::String(_) => Some(like(Shape::TEXT, example)),
        Json::Array(items) => of_example(items.first()?, levels).map(Shape::list),
        Json::Object(values) => {
            let field = |(name, value): (&String, _)| {
                Some(vec![Field::required(name, of_example(value, levels)?)])
            };
            Some(Shape::Object(values.iter().filter_map(field).collect()))
        }
        Json::Bool(_) | Json::Number(_) => Some(Shape::Constants(vec![example.clone()])),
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
        let text = text_of(&bytes);
        let root: Result<Json, String> = serde_json::from_str(&text).or_else(|as_json| {
            let is_json = text.trim_start().starts_with(['{', '/']);
            yaml::parse(&text)
                .map(json)
                .map_err(|it| if is_json { format!("not valid JSON: {as_json}") } else { it })
        });
        let root = root.map_err(|problem| format!("{file}: {problem}"))?;
        if entries(&root["paths"]).next().is_none() {
            return Err(format!("{file} has no `paths`; expected OpenAPI 2 or 3"));
        }
        let broken_reference = Cell::default();
        Ok(Document {
            root,
            broken_reference,
        })
    }

    fn referred(&self, reference: &str) -> Option<&Json> {
        let pointer = percent_encoding::percent_decode_str(reference.strip_prefix('#')?);
        self.root.pointer(&pointer.decode_utf8_lossy())
    }

    pub fn take_broken_reference(&self) -> Option<String> {
        self.broken_reference.take()
    }

    /// Follows references.
    pub fn resolved<'a>(&'a self, json: &'a Json) -> &'a Json {
        let chain = std::iter::successors(Some(json), |it| self.referred(it["$ref"].as_str()?));
        let last = chain.take(LEVELS_MAX).last().unwrap_or(json);
        if let Some(reference) = last["$ref"].as_str() {
            self.broken_reference.set(Some(reference.to_owned()));
        }
        last
    }

    /// The shape of a parameter or a body. Leaves out the properties that only responses have.
    pub fn of_request(&self, owner: &Json) -> Option<Shape> {
        let shape = self
            .shapes("readOnly")
            .of(owner.get("schema").unwrap_or(owner))?;
        Some(self.with_example(owner, shape))
    }

    pub fn of_body(&self, media: &Json, is_json: bool) -> Option<Shape> {
        let is_untyped = entries(&media["schema"]).all(|(name, _)| name == "description");
        if is_json && is_untyped {
            return Some(self.with_example(media, Shape::document()));
        }
        self.of_request(media)
    }

    fn with_example(&self, owner: &Json, shape: Shape) -> Shape {
        let listed =
            entries(&owner["examples"]).map(|(_, example)| &self.resolved(example)["value"]);
        let mut examples = [&owner["example"], &owner["examples"][0]]
            .into_iter()
            .chain(listed);
        let example = examples.find(|example| !example.is_null());
        example
            .or(owner.get("default"))
            .into_iter()
            .fold(shape, like)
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
        shape.map(|shape| self.document.with_example(schema, shape))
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
        let says_more =
            |part: &&Json| entries(part).any(|(name, value)| name != "type" || value != "object");
        for part in items(&schema["allOf"]).filter(says_more) {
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
            ("array", _) => Shape::List {
                item: self.of(&schema["items"])?.into(),
                length_min: schema["minItems"]
                    .as_u64()
                    .unwrap_or(if schema["items"]["type"] == "number" { VECTOR_LENGTH } else { 1 })
                    .clamp(1, LIST_LENGTH_MAX) as usize,
            },
            ("object", _) => match &schema["additionalProperties"] {
                Json::Bool(false) => Shape::Object(Vec::new()),
                values if entries(values).next().is_some() => Shape::map(self.of(values)?),
                _ if schema.get("properties").is_some() => Shape::Object(Vec::new()),
                _ => Shape::document(),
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
