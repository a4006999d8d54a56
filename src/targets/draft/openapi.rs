//! Drafts a grammar from the operations of an OpenAPI file.

mod document;

use std::collections::BTreeMap;
use std::path::Path;

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::Value as Json;

use super::bodies::{Field, Operation, Shape, Writer};
use super::guesses::{self, Purpose, purpose};
use super::text::{Draft, Entry, rule_name};
use crate::targets::http_kv::in_url;
use document::{Document, entries, items};

const METHODS: [&str; 5] = ["post", "put", "patch", "delete", "get"];
const NOT_IN_PATHS: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'{')
    .add(b'}')
    .add(b'\\')
    .add(b'<')
    .add(b'>')
    .add(b'`');

struct Endpoint<'a> {
    method: &'static str,
    path: &'a str,
    in_path: Vec<Field>,
    in_query: Vec<Vec<Field>>,
    body: Option<Shape>,
    is_json: bool,
    needs_header: bool,
    response: Option<Shape>,
}

struct Api<'a> {
    base: &'a str,
    endpoints: Vec<Endpoint<'a>>,
    /// The name under which the ids below a path are remembered.
    ids: BTreeMap<&'a str, String>,
}

pub fn of_openapi(file: &Path) -> Result<Draft, String> {
    let (document, mut draft) = (Document::read(file)?, Draft::default());
    draft.client = "client.http = \"http://{ip}:{port}\"".to_owned();
    let paths = entries(&document.0["paths"]).filter(|it| it.0.starts_with('/'));
    let endpoints = paths.flat_map(|(path, item)| {
        METHODS.map(|it| Endpoint::of(&document, it, path, document.resolved(item)))
    });
    let mut api = Api {
        base: base_path(&document.0),
        endpoints: endpoints.flatten().collect(),
        ids: BTreeMap::new(),
    };
    // A path comes before those below it, which need its ids.
    api.endpoints.sort_by_key(|it| it.path);
    for at in 0..api.endpoints.len() {
        api.add(at, &mut draft);
    }
    Ok(draft)
}

/// The host of a server's URL is never used.
fn base_path(root: &Json) -> &str {
    let url = root["basePath"]
        .as_str()
        .or(root["servers"][0]["url"].as_str())
        .unwrap_or_default();
    let rest = url.split_once("//").map_or(url, |it| it.1);
    rest.find('/')
        .map_or("", |at| rest[at..].trim_end_matches('/'))
}

/// The schema of a body, and whether that is JSON.
fn content(body: &Json) -> Option<(&Json, bool)> {
    let json = entries(&body["content"]).find(|it| it.0.contains("json"));
    let any = json.or(entries(&body["content"]).next());
    any.map(|it| (&it.1["schema"], json.is_some()))
        .or(body.get("schema").map(|it| (it, true)))
}

impl<'a> Endpoint<'a> {
    fn of(
        document: &Document,
        method: &'static str,
        path: &'a str,
        item: &Json,
    ) -> Option<Endpoint<'a>> {
        let own = item.get(method)?;
        let all = items(&own["parameters"]).chain(items(&item["parameters"]));
        let all = Vec::from_iter(all.map(|it| document.resolved(it)));
        let within = |place: &'static str| all.iter().copied().filter(move |it| it["in"] == place);
        let field = |it: &Json| {
            Some(Field {
                name: it["name"].as_str()?.to_owned(),
                shape: document.of_request(it.get("schema").unwrap_or(it))?,
                is_required: Some(it["required"] == true),
            })
        };
        let body = content(
            within("body")
                .next()
                .unwrap_or(document.resolved(&own["requestBody"])),
        );
        let success = entries(&own["responses"]).find(|it| it.0.starts_with('2'));
        Some(Endpoint {
            method,
            path,
            in_path: within("path").filter_map(field).collect(),
            in_query: within("query")
                .filter_map(field)
                .map(|it| vec![it])
                .collect(),
            body: body.and_then(|it| document.of_request(it.0)),
            is_json: body.is_none_or(|it| it.1),
            needs_header: within("header").any(|it| it["required"] == true),
            response: success
                .and_then(|it| document.of_response(content(document.resolved(it.1))?.0)),
        })
    }

    /// The path without its parameters.
    fn words(&self) -> String {
        Vec::from_iter(self.path.split('/').filter(|it| !it.contains('{'))).join("/")
    }
}

impl Api<'_> {
    /// Whether paths below this one have a parameter of their own.
    fn is_container(&self, path: &str) -> bool {
        self.endpoints.iter().any(|it| {
            it.path
                .strip_prefix(path)
                .is_some_and(|rest| rest.contains('{'))
        })
    }

    /// The path of what a POST to this endpoint creates, and the name of its last parameter.
    fn created_by(&self, endpoint: &Endpoint<'_>) -> Option<(&str, &str)> {
        let own = endpoint.path.trim_end_matches('/');
        self.endpoints
            .iter()
            .filter(|_| endpoint.method == "post")
            .find_map(|it| {
                let (name, _) = it
                    .path
                    .strip_prefix(own)?
                    .strip_prefix("/{")?
                    .split_once('}')?;
                Some((&it.path[..own.len() + name.len() + "/{}".len()], name))
            })
    }

    /// The field of the response that has an id which the request has not chosen.
    fn new_id(&self, endpoint: &Endpoint<'_>) -> Option<String> {
        let (_, parameter) = self.created_by(endpoint)?;
        let id_in = |shape: &Option<Shape>| {
            let mut names = shape
                .iter()
                .flat_map(Shape::fields)
                .map(|it| it.name.clone());
            names.find(|it| it == parameter || it == "id")
        };
        id_in(&endpoint.response).filter(|_| id_in(&endpoint.body).is_none())
    }

    fn add(&mut self, at: usize, draft: &mut Draft) {
        let endpoint = &self.endpoints[at];
        let (method, words, new_id) = (endpoint.method, endpoint.words(), self.new_id(endpoint));
        let is_put = method == "put" && endpoint.path.ends_with('}');
        let created = self
            .created_by(endpoint)
            .map(|it| it.0)
            .or(is_put.then_some(endpoint.path));
        let is_form = !endpoint.is_json && matches!(endpoint.body, Some(Shape::Object(_)));
        let lack = (endpoint.needs_header || is_form).then_some("these need a form or a header");
        let last_word = words.rsplit('/').next().unwrap_or_default();
        let operation = Operation {
            name: format!(
                "{} {}",
                method.to_uppercase(),
                endpoint.path.replace('{', ":").replace('}', "")
            ),
            danger: guesses::danger(&words).or(lack),
            is_read: method == "get" || method == "post" && guesses::is_read(last_word),
            is_first: new_id.is_none() && created.is_some_and(|it| self.is_container(it)),
            is_rare: method == "delete",
            response: endpoint.response.clone(),
            write: &|writer| {
                writer.keys.extend(new_id.clone());
                self.request(endpoint, writer)
            },
        };
        match (operation.add_to(draft), new_id) {
            (Ok(entry), Some(id)) => {
                let rule = draft.rule(&format!("create {words}"), vec![entry]);
                let name = rule_name(&format!("id from {rule}"));
                draft.first.push(Entry::new(format!("{{{rule}}}")));
                draft.ops.push(Entry::new(format!("{{{rule}}}")));
                draft
                    .remember
                    .insert(name.clone(), (rule, format!("/body/{id}")));
                let ignored = Entry::default().with("request", "*").with("field", id);
                draft.add_ignored(
                    ignored
                        .with("only", "reference")
                        .guessing("each server has its own ids"),
                );
                let path = endpoint.path.trim_end_matches('/');
                if endpoint.in_path.is_empty() {
                    let path = format!("{}{path}", self.base);
                    let read =
                        format!("GET {}/{{group}}", utf8_percent_encode(&path, NOT_IN_PATHS));
                    let guess = "this finds nothing, but a dump needs one read without an id";
                    draft.dump.push(Entry::new(read).guessing(guess));
                }
                self.ids.insert(path, name);
            }
            (Ok(entry) | Err(entry), _) => draft.ops.push(entry),
        }
    }

    fn request(&self, endpoint: &Endpoint<'_>, writer: &mut Writer<'_>) -> String {
        let plain = |it| utf8_percent_encode(it, NOT_IN_PATHS).to_string();
        let (method, path) = (endpoint.method.to_uppercase(), endpoint.path);
        let (mut text, mut rest) = (format!("{method} {}", plain(self.base)), path);
        while let Some((before, after)) = rest.split_once('{')
            && let Some((name, after)) = after.split_once('}')
        {
            let above = &path[..path.len() - rest.len() + before.len()];
            let field = endpoint.in_path.iter().find(|it| it.name == name);
            let is_container = self.is_container(&path[..path.len() - after.len()]);
            let purpose = if is_container { Purpose::Container } else { Purpose::Key };
            text += &plain(before);
            text += &match self.ids.get(above.trim_end_matches('/')) {
                Some(id) => {
                    writer.keys.insert(name.to_owned());
                    format!("{{{id}}}")
                }
                None => writer.scalar(
                    name,
                    purpose,
                    field.map_or(&Shape::TEXT, |it| &it.shape),
                    in_url,
                ),
            };
            rest = after;
        }
        text += &plain(rest);
        let name = format!(
            "{method} {}",
            endpoint.words().rsplit('/').next().unwrap_or_default()
        );
        let query = writer.fields(
            &format!("{name} query"),
            &endpoint.in_query,
            "&",
            |writer, it| {
                let value = writer.scalar(&it.name, purpose(&it.name), &it.shape, in_url);
                format!("{}={value}", in_url(&it.name.as_str().into()))
            },
        );
        text += &if query.is_empty() { query } else { format!("?{query}") };
        match &endpoint.body {
            Some(body @ (Shape::Object(_) | Shape::Either(_))) => {
                text + " " + &writer.json(&name, body)
            }
            Some(body) if endpoint.is_json => text + " " + &writer.json("body", body),
            Some(body) => text + " " + &writer.scalar("body", Purpose::Value, body, in_url),
            None => text,
        }
    }
}
