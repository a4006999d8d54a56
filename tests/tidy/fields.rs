//! Collects the field names of all user-facing documents, from their schemas if they have one. For
//! other input, it reads the names that an "unknown field" error lists as expected. For other
//! output, it reads sample documents.

use std::collections::BTreeSet;
use std::process::Command;

use faultbench::plan::Plan;
use faultbench::series::gate::file;
use faultbench_stores::protocol::{MicroOp, Op};
use faultbench_workloads::WORKLOADS;
use serde_json::{Value, json};

use super::{root, schemas};

/// Objects whose keys are data, or vary with the findings.
const OPEN_ENDED: [&str; 3] = ["details", "figures", "statistics"];

pub fn all(found: &mut BTreeSet<String>) {
    files(found);
    plans(found);
    protocols(found);
    printed(found);
}

/// Adds to `found` the names that follow the word "expected" in `error`.
fn expected(place: &str, error: impl ToString, found: &mut BTreeSet<String>) {
    let error = error.to_string();
    let (_, names) = error.rsplit_once("expected ").expect("a list of names");
    // Skip any suggested command after the names.
    let names = names.split('`').skip(1).step_by(2);
    let names: Vec<&str> = names.filter(|name| !name.contains(' ')).collect();
    assert!(!names.is_empty(), "{place}: {error}");
    found.extend(names.iter().map(|name| format!("{place} {name}")));
}

/// The fields and values of results, target files and gate files.
fn files(found: &mut BTreeSet<String>) {
    let results = schemas::results();
    described(&results, &results, &[], &mut |path, name, is_value| {
        if !is_value && !path.iter().any(|above| OPEN_ENDED.contains(above)) {
            found.insert([&["results"], path, &[name]].concat().join(" "));
        }
    });
    for (file, schema) in [
        ("target-file", schemas::target_file()),
        ("gate-file", file::schema(Default::default()).to_value()),
    ] {
        described(&schema, &schema, &[], &mut |path, name, is_value| {
            let sign = if is_value || path == ["client"] { "=" } else { "" };
            let words = [file, &path.join("."), sign, name];
            found.insert(
                Vec::from_iter(words.into_iter().filter(|word| !word.is_empty())).join(" "),
            );
        });
    }
    // Schemas do not list aliases.
    file::parse("[[case]]\nminimum = { served_under_faults = 1 }").expect("an alias");
    found.insert("gate-file case.minimum served_under_faults".to_owned());
}

/// Visits each field name and each enumerated value in a schema, with the fields above it.
fn described(
    schema: &Value,
    whole: &Value,
    path: &[&str],
    visit: &mut dyn FnMut(&[&str], &str, bool),
) {
    // A role's `node` tables have the type of the role, but cannot be nested.
    if path.iter().filter(|step| **step == "node").count() > 1 {
        return;
    }
    let list = |keyword| schema[keyword].as_array().into_iter().flatten();
    let named = schema["$ref"]
        .as_str()
        .and_then(|it| whole.pointer(&it[1..]));
    let choices = ["oneOf", "anyOf", "allOf"].into_iter().flat_map(list);
    for inner in choices.chain(named).chain(schema.get("items")) {
        described(inner, whole, path, visit);
    }
    for value in list("enum")
        .chain(schema.get("const"))
        .filter_map(Value::as_str)
    {
        visit(path, value, true);
    }
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        visit(path, name, false);
        described(property, whole, &[path, &[name]].concat(), visit);
    }
    if let Some(entry) = schema.get("additionalProperties") {
        described(entry, whole, &[path, &["NAME"]].concat(), visit);
    }
}

fn plans(found: &mut BTreeSet<String>) {
    let refused = |text: &str| Plan::read(text.as_bytes()).expect_err(text);
    let version = r#""setting": {"version": 2"#;
    expected(
        "plan",
        refused(&format!(r#"{{"quux": 1, {version}}}}}"#)),
        found,
    );
    expected(
        "plan setting",
        refused(&format!(r#"{{{version}, "quux": 1}}}}"#)),
        found,
    );
    let args = [
        "--workload=bank",
        "--nemesis=kill",
        "--rate=9",
        "--time-limit=9s",
    ];
    let plan = faultbench::cli::simulated_plan(&args, 1).expect("it can be planned");
    let fault = serde_json::to_value(&plan.faults[0]).expect("a fault is plain data");
    paths(&fault, "plan fault", found);
    for kind in WORKLOADS {
        let workload = (kind.build)();
        for call in [
            workload.setup(),
            workload.examples(),
            workload.final_reads(1),
        ]
        .concat()
        {
            let op = serde_json::to_value(&call).expect("a call is plain data");
            let f = op["f"].as_str().expect("every call has a name");
            paths(&op, &format!("plan op {f}"), found);
            // The function name in the external client protocol.
            found.insert(format!("client-call {} {}", kind.name, call.f()));
        }
    }
}

fn protocols(found: &mut BTreeSet<String>) {
    let unknown = json!({ "f": "quux" });
    let op = serde_json::from_value::<Op>(unknown.clone()).expect_err("an unknown name");
    expected("store-protocol op", op, found);
    let step = serde_json::from_value::<MicroOp>(unknown).expect_err("an unknown name");
    expected("store-protocol step", step, found);
}

/// The `--json` fields of the commands that start no nodes.
fn printed(found: &mut BTreeSet<String>) {
    let store = tempfile::tempdir().expect("a directory");
    let store = store.path().to_str().expect("a plain name").to_owned();
    for args in [
        "check fixtures/histories/raft-split-transfer.jsonl --model=bank --init=80 --json",
        "list --json",
        &format!("gate merge fixtures/released/20efb29/store --json --store {store}"),
    ] {
        let command = args.split(" --").next().unwrap_or(args);
        let command = command.split(' ').filter(|word| !word.contains('/'));
        let place = format!("json {}", command.collect::<Vec<_>>().join(" "));
        let mut program = Command::new(env!("CARGO_BIN_EXE_faultbench"));
        let output = program.args(args.split(' ')).current_dir(root()).output();
        let output = output.expect("faultbench can be started");
        let printed: Value = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|error| panic!("{args}: {error}: {output:?}"));
        paths(&printed, &place, found);
    }
}

/// Collects a document's field paths recursively.
fn paths(value: &Value, place: &str, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                let place = format!("{place} {name}");
                if !OPEN_ENDED.contains(&name.as_str()) {
                    paths(value, &place, found);
                }
                found.insert(place);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| paths(item, place, found)),
        _ => {}
    }
}
