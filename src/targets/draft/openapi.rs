//! Drafts a grammar from the operations of an OpenAPI file.

mod document;
mod endpoint;

use std::collections::BTreeMap;
use std::path::Path;

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::bodies::{Operation, Writer};
use super::guesses::{self, Purpose};
use super::shapes::{Keys, Shape};
use super::text::{Draft, Entry, rule_name};
use crate::targets::http_kv::{LOCATION, in_url};
use document::{Document, entries};
use endpoint::{Endpoint, pattern};

const METHODS: [&str; 5] = ["post", "put", "patch", "delete", "get"];
const NOT_IN_PATHS: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'{')
    .add(b'}')
    .add(b'\\')
    .add(b'<')
    .add(b'>')
    .add(b'`');

struct Api<'a> {
    endpoints: Vec<Endpoint<'a>>,
    /// The keys of the reads that have none in their paths.
    keys: Keys,
    /// For each [pattern] that ends in an id from the server, the name that remembers it.
    ids: BTreeMap<String, String>,
}

/// An id that the server chooses.
struct NewId {
    /// The pattern of the path that ends in it.
    of: String,
    pointer: String,
}

fn lacks(reference: &str) -> String {
    let advice = if reference.starts_with('#') {
        "correct that"
    } else {
        "bundle your files into one"
    };
    format!("these refer to {reference:?}, which is not in the file; {advice}")
}

pub fn of_openapi(file: &Path) -> Result<Draft, String> {
    let (document, mut draft) = (Document::read(file)?, Draft::for_probe());
    draft.client = "client.http = \"http://{ip}:{port}\"".to_owned();
    let mut endpoints = Vec::new();
    for (path, item) in entries(&document.root["paths"]).filter(|(path, _)| path.starts_with('/')) {
        let item = document.resolved(item);
        draft.ops.extend(
            item["$ref"]
                .as_str()
                .map(|reference| Entry::new(path).off(Some(lacks(reference)))),
        );
        endpoints.extend(
            METHODS
                .iter()
                .filter_map(|method| Endpoint::of(&document, method, path, item)),
        );
    }
    // A path comes before those below it, which need its ids.
    endpoints.sort_by_cached_key(|endpoint| pattern(endpoint.path));
    let mut keys = Keys::default();
    for read in endpoints
        .iter()
        .filter(|read| read.is_read() && !read.path.contains('{'))
    {
        let mut fields = read.in_query.clone();
        // Most such fields only filter a list.
        fields.retain(|group| {
            group
                .iter()
                .any(|field| field.is_required == Some(true) || guesses::noun(&field.name) == "key")
        });
        keys.add_read(&Shape::Object(fields));
        read.body.iter().for_each(|body| keys.add_read(body));
    }
    let mut api = Api {
        endpoints,
        keys,
        ids: BTreeMap::new(),
    };
    for at in 0..api.endpoints.len() {
        api.add(at, &mut draft);
    }
    Ok(draft)
}

/// The pointer to a field of this name, at the top of a response or within one of its fields.
fn pointer_to(response: &Shape, is_wanted: impl Fn(&str) -> bool) -> Option<String> {
    let own = |shape: &Shape| {
        Some(
            shape
                .fields()
                .find(|field| is_wanted(&field.name))?
                .name
                .clone(),
        )
    };
    let within = || {
        response
            .fields()
            .find_map(|outer| Some(format!("{}/{}", outer.name, own(&outer.shape)?)))
    };
    own(response)
        .or_else(within)
        .map(|path| format!("/body/{path}"))
}

impl Api<'_> {
    fn has_below(&self, above: &str, is_wanted: impl Fn(&Endpoint<'_>, &str) -> bool) -> bool {
        self.endpoints.iter().any(|endpoint| {
            pattern(endpoint.path)
                .strip_prefix(above)
                .is_some_and(|rest| is_wanted(endpoint, rest))
        })
    }

    /// Whether paths below this pattern have a parameter of their own.
    fn is_container(&self, above: &str) -> bool {
        self.has_below(above, |_, rest| rest.contains('{'))
    }

    /// The pattern of what the endpoint creates.
    fn created_by(&self, endpoint: &Endpoint<'_>) -> Option<String> {
        let own = pattern(endpoint.path);
        match endpoint.method {
            "post" | "put"
                if own.ends_with('}')
                    && !self.has_below(&own, |_, rest| rest.starts_with("/{")) =>
            {
                Some(own)
            }
            "post" => Some(own + "/{}").filter(|created| self.has_below(created, |_, _| true)),
            "put" => Some(own).filter(|own| own.ends_with('}')),
            _ => None,
        }
    }

    /// The patterns of the paths that end in a parameter of this name.
    fn ending_in<'s>(&'s self, name: &'s str) -> impl Iterator<Item = (&'s Endpoint<'s>, String)> {
        self.endpoints.iter().filter_map(move |endpoint| {
            let (before, _) = endpoint.path.split_once(&format!("{{{name}}}"))?;
            Some((endpoint, pattern(&format!("{before}{{}}"))))
        })
    }

    fn new_id(&self, endpoint: &Endpoint<'_>) -> Option<NewId> {
        let own = pattern(endpoint.path);
        let linked = endpoint
            .links
            .iter()
            .filter(|_| endpoint.method == "post")
            .find_map(|link| {
                let mut targets = self.ending_in(link.parameter);
                let (_, of) = targets
                    .find(|(target, _)| link.operation.is_none() || target.id == link.operation)?;
                (!own.starts_with(&of)).then(|| NewId {
                    of,
                    pointer: link.pointer.clone(),
                })
            });
        if linked.is_some() {
            return linked;
        }
        let of = self
            .created_by(endpoint)
            .filter(|created| *created != own)?;
        let is_id = |name: &str| name == "id" || self.ending_in(name).any(|(_, other)| other == of);
        let mut sent = endpoint.body.iter().flat_map(Shape::fields);
        if sent.any(|field| is_id(&field.name) && field.is_required != Some(false)) {
            return None;
        }
        let in_body = endpoint
            .response
            .as_ref()
            .and_then(|response| pointer_to(response, is_id));
        let pointer = in_body.or(endpoint.has_location.then(|| format!("/{LOCATION}")))?;
        Some(NewId { of, pointer })
    }

    fn add(&mut self, at: usize, draft: &mut Draft) {
        let endpoint = &self.endpoints[at];
        let (method, new_id, created) = (
            endpoint.method,
            self.new_id(endpoint),
            self.created_by(endpoint),
        );
        let is_update = created
            .as_ref()
            .is_some_and(|created| self.ids.contains_key(created));
        let operation = Operation {
            name: format!(
                "{} {}",
                method.to_uppercase(),
                endpoint.path.replace('{', ":").replace('}', "")
            ),
            obstacle: endpoint.obstacle.clone(),
            keys: if created.is_some() && !endpoint.path.ends_with('}') {
                self.keys.with_bare_names()
            } else {
                self.keys.clone()
            },
            is_read: endpoint.is_read(),
            is_first: new_id.is_none()
                && !is_update
                && created
                    .as_ref()
                    .is_some_and(|created| self.is_container(created)),
            is_rare: method == "delete",
            response: endpoint.response.clone(),
            write: &|writer| {
                let id = new_id.iter().filter_map(|id| id.pointer.rsplit('/').next());
                writer.keys.extend(id.map(str::to_owned));
                self.request(endpoint, writer)
            },
        };
        let added = operation.add_to(draft);
        draft.has_queued_writes |= added.is_ok() && endpoint.is_queued;
        match (added, new_id) {
            (Ok(entry), Some(NewId { of, pointer })) if !self.ids.contains_key(&of) => {
                let rule = draft.rule(&format!("create {}", endpoint.last_word()), vec![entry]);
                let name = rule_name(&format!("id from {rule}"));
                draft.first.push(Entry::new(format!("{{{rule}}}")));
                draft.ops.push(Entry::new(format!("{{{rule}}}")));
                if let Some(field) = pointer.rsplit('/').next() {
                    let ignored = Entry::default().with("request", "*").with("field", field);
                    draft.add_ignored(
                        ignored
                            .with("only", "reference")
                            .guessing("each server has its own ids"),
                    );
                }
                draft.remember.insert(name.clone(), (rule, pointer));
                if endpoint.in_path.is_empty() {
                    let path = format!("{}{}", endpoint.base, endpoint.path.trim_end_matches('/'));
                    let read =
                        format!("GET {}/{{group}}", utf8_percent_encode(&path, NOT_IN_PATHS));
                    let guess = "this finds nothing, but a dump needs one read without an id";
                    draft.dump.push(Entry::new(read).guessing(guess));
                }
                self.ids.insert(of, name);
            }
            (Ok(entry) | Err(entry), _) => draft.ops.push(entry),
        }
    }

    /// A parameter of the same name within the same container is the same id.
    fn id_for(&self, name: &str, above: &str) -> Option<&String> {
        let is_near = |of: &String| above.starts_with(of.trim_end_matches("{}"));
        let mut alike = self.ending_in(name).map(|(_, of)| of).filter(is_near);
        self.ids
            .get(above)
            .or_else(|| alike.find_map(|of| self.ids.get(&of)))
    }

    /// `above` is the pattern of the path up to and including the parameter.
    fn parameter(&self, name: &str, shape: &Shape, above: &str, writer: &mut Writer<'_>) -> String {
        let is_container = self.is_container(above);
        let is_created = || {
            self.endpoints
                .iter()
                .any(|other| self.created_by(other).as_deref() == Some(above))
        };
        let text = match (self.id_for(name, above), shape) {
            (Some(id), _) => format!("{{{id}}}"),
            (None, Shape::Example(example, _)) if is_container && !is_created() => {
                return in_url(example);
            }
            _ => {
                let purpose = if is_container { Purpose::Container } else { Purpose::Key };
                let text = writer.scalar(name, purpose, shape, in_url);
                if !shape.is_text() {
                    return text;
                }
                text
            }
        };
        if self.has_below(above, |other, _| other.is_read()) {
            writer.keys.insert(name.to_owned());
        }
        text
    }

    fn request(&self, endpoint: &Endpoint<'_>, writer: &mut Writer<'_>) -> String {
        let plain = |text| utf8_percent_encode(text, NOT_IN_PATHS).to_string();
        let (method, path) = (endpoint.method.to_uppercase(), endpoint.path);
        let (mut text, mut rest) = (format!("{method} {}", plain(&endpoint.base)), path);
        while let Some((before, after)) = rest.split_once('{')
            && let Some((name, after)) = after.split_once('}')
        {
            let field = endpoint.in_path.iter().find(|field| field.name == name);
            let shape = field.map_or(&Shape::TEXT, |field| &field.shape);
            text += &plain(before);
            text += &self.parameter(
                name,
                shape,
                &pattern(&path[..path.len() - after.len()]),
                writer,
            );
            rest = after;
        }
        text += &plain(rest);
        let name = format!("{method} {}", endpoint.last_word());
        let query = writer.fields(
            &format!("{name} query"),
            &endpoint.in_query,
            "&",
            |writer, field| {
                let value = writer.scalar(
                    &field.name,
                    writer.purpose(&field.name),
                    &field.shape,
                    in_url,
                );
                format!("{}={value}", in_url(&field.name.as_str().into()))
            },
        );
        text += &if query.is_empty() { query } else { format!("?{query}") };
        let stores = endpoint.method != "post" && endpoint.method != "delete"
            || self.created_by(endpoint).is_some()
            || guesses::stores(&endpoint.last_word());
        match &endpoint.body {
            Some(body @ (Shape::Object(_) | Shape::Either(_))) if stores => {
                text + " " + &writer.json_with_value(&name, body)
            }
            Some(body @ (Shape::Object(_) | Shape::Either(_))) => {
                text + " " + &writer.json(&name, body)
            }
            Some(body) if endpoint.is_json => text + " " + &writer.json("body", body),
            Some(body) => text + " " + &writer.scalar("body", Purpose::Value, body, in_url),
            None => text,
        }
    }
}
