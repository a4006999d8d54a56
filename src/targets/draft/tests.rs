//! Every draft is a valid grammar, whose requests are well formed and keep to their group.

use std::path::PathBuf;

use faultbench_workloads::grammar::{Generator, Grammar, Trial};
use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::*;
use crate::targets::grpc::{messages, schema::Schema};
use crate::targets::http::parse_request;

const PROTO: &str = r#"syntax = "proto3";
service ClusterStore {
  rpc CreateBucket(Bucket) returns (Reply);
  rpc Put(stream Write) returns (Reply);
  rpc Scan(Range) returns (stream Reply);
  rpc ScanFrom(Start) returns (Reply);
  rpc Shutdown(Bucket) returns (Reply);
  rpc Clear(Reply) returns (Reply);
}
service AdminService { rpc Drop(Bucket) returns (Reply); }
message Bucket { string name = 1; }
message Write {
  enum Mode { FAST = 0; SAFE = 1; }
  bytes key = 1;
  oneof group { bytes value = 2; double amount = 3; }
  map<int32, string> tags = 4;
  repeated Write then = 5;
  optional Mode mode = 6;
  uint32 ttl_ms = 7;
  string callback_url = 8;
  map<bool, string> values = 9;
}
message Range { string start_key = 1; string end_key = 2; uint32 limit = 3; string bucket = 4; }
message Start { string start = 1; }
message Reply { int32 leader_id = 1; }"#;

const OPENAPI: &str = "
servers: [{ url: 'https://store.invalid/v1/' }]
paths:
  /shutdown/{node}: { post: {} }
  /notes:
    get: {}
    post:
      requestBody: &note { content: { application/json: { schema: { $ref: '#/Note' } } } }
      responses: { 201: *note }
  /notes/{noteId}: { get: {}, put: { requestBody: *note } }
Note:
  required: [text]
  properties: { id: { type: integer, readOnly: true }, text: {}, parent: { $ref: '#/Note' } }
";

fn saved(name: &str, text: &str) -> (tempfile::TempDir, [PathBuf; 1]) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join(name);
    std::fs::write(&path, text).unwrap();
    (dir, [path])
}

/// Also returns requests in which each alternative occurs.
fn grammar(draft: &Draft) -> (Grammar, Vec<String>) {
    let file: toml::Table = draft.text("api").parse().unwrap();
    let grammar = file["workload"]["api"]["grammar"]
        .clone()
        .try_into()
        .unwrap();
    let trial = Trial::of(Generator::of(&grammar, None).unwrap());
    (
        grammar,
        trial
            .calls()
            .filter_map(|it| Some(it.value().as_name()?.to_owned()))
            .collect(),
    )
}

#[test]
fn services_become_requests_that_fit_them() {
    let (_dir, files) = saved("a.proto", PROTO);
    let (draft, schema) = (of_proto(&files).unwrap(), Schema::read(&files).unwrap());
    let (grammar, requests) = grammar(&draft);
    assert_eq!(grammar.ops.len(), 3, "{}", draft.text("api"));
    assert!(draft.text("api").contains("# \"ClusterStore/Shutdown"));
    assert_eq!(
        grammar.first[0].text(),
        r#"ClusterStore/CreateBucket {"name": "{group}a"}"#
    );
    let scan = r#"ClusterStore/Scan {"start_key": "{group}a", "end_key": "{group}z", "limit": 100, "bucket": "{group}a"}"#;
    assert_eq!(grammar.dump, [scan]);
    let options = &grammar.off.as_ref().unwrap()["put-option"];
    assert!(options.iter().any(|option| option.text().contains("mode")));
    assert!(requests.iter().all(|request| !request.contains("mode")));
    for request in requests {
        let (method, body) = request.split_once(' ').unwrap();
        messages::encode(&schema.method(method).unwrap(), body, &[]).unwrap();
        assert!(
            body.contains("\"g00") && !body.contains("ttl_") && !body.contains("_url"),
            "{body}"
        );
    }
}

#[test]
fn an_id_from_the_server_is_remembered() {
    let (_dir, [file]) = saved("a.yaml", OPENAPI);
    let (grammar, requests) = grammar(&of_openapi(&file).unwrap());
    assert_eq!(grammar.remember["id-from-create-notes"].pointer, "/body/id");
    assert_eq!(grammar.dump[1], "GET /v1/notes/{id-from-create-notes}");
    assert!(
        requests
            .iter()
            .all(|it| it.starts_with("POST /v1/notes {") || it.contains("{id-"))
    );
    let (_dir, [file]) = saved("a.yaml", &OPENAPI.replace("#/Note", "note.yaml"));
    assert!(
        of_openapi(&file)
            .unwrap()
            .text("api")
            .contains("refer to \"note.yaml\"")
    );
}

#[test]
fn each_part_of_openapi_reaches_the_requests() {
    let file = "\u{feff}
servers: [{ url: 'http://store.invalid/{edition}', variables: { edition: { default: v2 } } }]
paths:
  /about: { get: { responses: { 200: { $ref: '#/Nowhere' } } } }
  /boxes: { post: { responses: { 201: { headers: { location: {} } } } } }
  /boxes/{box}: { get: {} }
  /carts:
    post:
      responses: { 202: { links: { a: { parameters: { cart: '$response.body#/made/number' } } } } }
  /shop/{cart}: { get: {} }
  /files/{name}:
    servers: [{ url: /raw }]
    parameters: [{ in: query, name: form, required: true, schema: { enum: [long] } }]
    get: { parameters: [{ in: query, name: form, required: true, example: short }] }
    put: { requestBody: { content: { application/json: { example: { size: 3 } } } } }
";
    let (_dir, [file]) = saved("a.yaml", file);
    let (grammar, requests) = grammar(&of_openapi(&file).unwrap());
    let pointers = Vec::from_iter(grammar.remember.values().map(|source| &source.pointer));
    assert_eq!(pointers, ["/location", "/body/made/number"]);
    for read in [
        "GET /v2/shop/{id-from-create-carts}",
        "GET /raw/files/{key}?form=short",
    ] {
        assert!(
            grammar.dump.iter().any(|own| own == read),
            "{:?}",
            grammar.dump
        );
    }
    assert!(
        requests
            .iter()
            .any(|request| request.ends_with(r#"?form=long {"size": 3}"#))
    );
    assert!(grammar.settle_ms.is_some());
}

#[test]
fn an_operation_is_off_if_it_needs_what_a_grammar_cannot_send() {
    let object = "{ in: body, schema: { properties: { value: {} } } }";
    for (operation, is_on) in [
        (
            "parameters: [{ in: formData, name: text, required: true }]",
            false,
        ),
        (
            "parameters: [{ in: cookie, name: visit, required: true }]",
            false,
        ),
        (
            "parameters: [{ in: header, name: Tenant, required: true }]",
            false,
        ),
        (
            "parameters: [{ in: header, name: Accept, required: true }]",
            true,
        ),
        (
            &format!("consumes: [text/xml], parameters: [{object}]"),
            false,
        ),
        (&format!("consumes: ['*/*'], parameters: [{object}]"), true),
    ] {
        let file =
            format!("paths: {{ '/pages/{{title}}': {{ get: {{}}, put: {{ {operation} }} }} }}");
        let (_dir, [file]) = saved("a.yaml", &file);
        let text = of_openapi(&file).unwrap().text("api");
        assert!(text.contains("PUT /pages/"), "{text}");
        assert_eq!(text.contains("need a form or a header"), !is_on, "{text}");
    }
}

fn name() -> impl Strategy<Value = String> {
    let parts = [
        "key", "group", "ttl", "{a}", "{1..2}", "\\", "\"", "'''", "\n", "#", " ", "é", "7",
    ];
    prop::collection::vec(prop::sample::select(parts.to_vec()), 0..3).prop_map(|it| it.concat())
}

fn schema() -> impl Strategy<Value = Json> {
    let leaf = prop_oneof![
        any::<[i64; 2]>()
            .prop_map(|[a, b]| json!({ "type": "integer", "minimum": a, "maximum": b })),
        any::<i8>().prop_map(|it| json!({ "type": "string", "maxLength": it })),
        (name(), name()).prop_map(|it| json!({ "enum": it })),
        Just(json!({ "$ref": "#/Body" })),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        let fields = prop::collection::btree_map(name(), inner.clone(), 0..4);
        prop_oneof![
            inner
                .clone()
                .prop_map(|it| json!({ "type": "array", "items": it })),
            (inner.clone(), inner).prop_map(|it| json!({ "oneOf": it })),
            (fields, name()).prop_map(|it| json!({ "properties": it.0, "required": [it.1] })),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn the_texts_of_a_description_stay_text(body in schema(), query in schema(), name in name()) {
        let parameters = json!([
            { "in": "body", "schema": { "$ref": "#/Body" } },
            { "in": "query", "name": name, "schema": query },
        ]);
        let item = json!({ "get": {}, "put": { "parameters": parameters } });
        let document = json!({ "paths": { format!("/{{k}}/{name}"): item }, "Body": body });
        let (_dir, [file]) = saved("a.json", &document.to_string());
        for request in grammar(&of_openapi(&file).unwrap()).1 {
            let (_, path, body) = parse_request(&request).unwrap();
            prop_assert!(path.starts_with("/g00") && !request.contains('\n'), "{}", request);
            prop_assert!(body.is_empty() || body.parse::<Json>().is_ok(), "{}", request);
        }
    }
}
