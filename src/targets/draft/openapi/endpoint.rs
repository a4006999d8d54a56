//! One operation of an OpenAPI file.

use serde_json::Value as Json;

use super::document::{Document, entries, items};
use crate::targets::draft::guesses;
use crate::targets::draft::shapes::{Field, Shape};
use crate::targets::http_kv::LOCATION;

/// OpenAPI says that a parameter with one of these names is ignored.
const OWN_HEADERS: [&str; 3] = ["accept", "content-type", "authorization"];

pub struct Endpoint<'a> {
    pub method: &'static str,
    pub id: Option<&'a str>,
    /// The path of its server. The host is never used.
    pub base: String,
    pub path: &'a str,
    pub in_path: Vec<Field>,
    pub in_query: Vec<Vec<Field>>,
    pub body: Option<Shape>,
    pub is_json: bool,
    /// Why no request can be written for it.
    pub obstacle: Option<String>,
    pub response: Option<Shape>,
    pub is_queued: bool,
    pub has_location: bool,
    pub links: Vec<Link<'a>>,
}

/// A value in the response that another operation takes as a parameter.
pub struct Link<'a> {
    pub operation: Option<&'a str>,
    pub parameter: &'a str,
    /// It leads into the response as the client records that.
    pub pointer: String,
}

/// The path with `{}` for each parameter, whose name may differ from one path to the next.
pub fn pattern(path: &str) -> String {
    let mut parts = path.trim_end_matches('/').split('{');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |all, part| {
        all + "{}" + part.split_once('}').map_or(part, |(_, rest)| rest)
    })
}

/// The innermost of these levels that names a server decides.
fn base_path(levels: [&Json; 3]) -> String {
    let server = levels
        .iter()
        .map(|level| &level["servers"][0])
        .find(|server| !server.is_null());
    let url = server.map_or(&levels[2]["basePath"], |server| &server["url"]);
    let mut url = url.as_str().unwrap_or_default().to_owned();
    for (name, variable) in server
        .into_iter()
        .flat_map(|server| entries(&server["variables"]))
    {
        let default = variable.get("default").unwrap_or(&variable["enum"][0]);
        url = url.replace(
            &format!("{{{name}}}"),
            &crate::targets::json_calls::plain(default),
        );
    }
    let rest = url.split_once("//").map_or(&*url, |(_, rest)| rest);
    rest.find('/')
        .map_or("", |at| rest[at..].trim_end_matches('/'))
        .to_owned()
}

/// The part with the schema of a body, and whether that is JSON.
fn content(body: &Json) -> Option<(&Json, bool)> {
    let json = entries(&body["content"]).find(|(kind, _)| kind.contains("json"));
    let any = json.or(entries(&body["content"]).next());
    any.map(|(_, media)| (media, json.is_some()))
        .or(body.get("schema").map(|_| (body, true)))
}

/// Whether a request is incomplete without this parameter, which a grammar cannot send.
fn is_beyond_grammars(parameter: &Json) -> bool {
    let name = parameter["name"].as_str().unwrap_or_default();
    parameter["required"] == true
        && match parameter["in"].as_str() {
            Some("header") => !OWN_HEADERS.contains(&&*name.to_lowercase()),
            place => matches!(place, Some("formData" | "cookie")),
        }
}

/// Whether a Swagger operation with these media types takes JSON.
fn consumes_json(types: &Json) -> bool {
    let mut types = items(types).filter_map(Json::as_str).peekable();
    types.peek().is_none() || types.any(|name| name.contains("json") || name.contains('*'))
}

/// By default, the fields of an object are parameters of their own.
fn in_query(field: Field, parameter: &Json) -> Vec<Vec<Field>> {
    let Shape::Object(groups) = &field.shape else {
        return vec![vec![field]];
    };
    let exploded = |inner: &Field| Field {
        name: if parameter["style"] == "deepObject" {
            format!("{}[{}]", field.name, inner.name)
        } else {
            inner.name.clone()
        },
        shape: inner.shape.clone(),
        is_required: Some(field.is_required == Some(true) && inner.is_required == Some(true)),
    };
    groups
        .iter()
        .map(|group| group.iter().map(exploded).collect())
        .collect()
}

fn links<'a>(document: &'a Document, response: &'a Json) -> Vec<Link<'a>> {
    let mut found = Vec::new();
    for link in entries(&response["links"]).map(|(_, link)| document.resolved(link)) {
        for (parameter, source) in entries(&link["parameters"]) {
            let source = source.as_str().unwrap_or_default();
            let pointer = match source.strip_prefix("$response.body#") {
                Some(pointer) => format!("/body{pointer}"),
                None if source.eq_ignore_ascii_case("$response.header.location") => {
                    format!("/{LOCATION}")
                }
                None => continue,
            };
            let parameter = parameter.strip_prefix("path.").unwrap_or(parameter);
            found.push(Link {
                operation: link["operationId"].as_str(),
                parameter,
                pointer,
            });
        }
    }
    found
}

/// A parameter of the operation replaces that of its path.
fn parameters<'a>(document: &'a Document, own: &'a Json, item: &'a Json) -> Vec<&'a Json> {
    let mut parameters = Vec::<&Json>::new();
    for parameter in items(&own["parameters"]).chain(items(&item["parameters"])) {
        let parameter = document.resolved(parameter);
        let is_same = |other: &&Json| {
            ["name", "in"]
                .iter()
                .all(|key| other[key] == parameter[key])
        };
        parameters.extend((!parameters.iter().any(is_same)).then_some(parameter));
    }
    parameters
}

impl<'a> Endpoint<'a> {
    pub fn of(
        document: &'a Document,
        method: &'static str,
        path: &'a str,
        item: &'a Json,
    ) -> Option<Endpoint<'a>> {
        let own = item.get(method)?;
        document.take_broken_reference();
        let parameters = parameters(document, own, item);
        let within = |place: &'static str| {
            parameters
                .iter()
                .copied()
                .filter(move |one| one["in"] == place)
        };
        let field = |parameter: &Json| {
            Some(Field {
                name: parameter["name"].as_str()?.to_owned(),
                shape: document.of_request(parameter)?,
                is_required: Some(parameter["required"] == true),
            })
        };
        let body = content(
            within("body")
                .next()
                .unwrap_or(document.resolved(&own["requestBody"])),
        );
        let consumes = own.get("consumes").unwrap_or(&document.root["consumes"]);
        let is_json = body.is_none_or(|(_, is_json)| is_json && consumes_json(consumes));
        let body = body.and_then(|(media, _)| document.of_body(media, is_json));
        let in_path = within("path").filter_map(field).collect();
        let in_query = within("query")
            .filter_map(|one| Some(in_query(field(one)?, one)))
            .flatten()
            .collect();
        let needs_more = parameters.iter().copied().any(is_beyond_grammars);
        let obstacle = match document.take_broken_reference() {
            Some(reference) => Some(super::lacks(&reference)),
            None if needs_more || !is_json && matches!(body, Some(Shape::Object(_))) => {
                Some("these need a form or a header".to_owned())
            }
            None => path
                .split('/')
                .any(guesses::is_dangerous)
                .then(|| guesses::IS_DANGEROUS.to_owned()),
        };
        let success = entries(&own["responses"]).find(|(status, _)| status.starts_with('2'));
        let response = success.map_or(&Json::Null, |(_, response)| document.resolved(response));
        Some(Endpoint {
            method,
            id: own["operationId"].as_str(),
            base: base_path([own, item, &document.root]),
            path,
            in_path,
            in_query,
            body,
            is_json,
            obstacle,
            response: content(response)
                .and_then(|(media, _)| document.of_response(&media["schema"])),
            is_queued: success.is_some_and(|(status, _)| status == "202"),
            has_location: entries(&response["headers"])
                .any(|(name, _)| name.eq_ignore_ascii_case(LOCATION)),
            links: links(document, response),
        })
    }

    /// The path without its parameters.
    pub fn words(&self) -> String {
        Vec::from_iter(
            self.path
                .split('/')
                .filter(|segment| !segment.contains('{')),
        )
        .join("/")
    }

    pub fn last_word(&self) -> String {
        self.words()
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .to_owned()
    }

    pub fn is_read(&self) -> bool {
        self.method == "get" || self.method == "post" && guesses::is_read(&self.last_word())
    }
}
