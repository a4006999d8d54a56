//! Collects the field names of all user-facing documents. For input, it reads the names that an
//! "unknown field" error lists as expected. For output, it reads sample documents.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use faultbench::gate::file;
use faultbench::plan::Plan;
use faultbench::targets::description::Description;
use faultbench_stores::protocol::{MicroOp, Op};
use faultbench_workloads::WORKLOADS;
use serde_json::{Value, json};

use super::root;

/// Objects whose keys are data, or vary with the findings.
const OPEN_ENDED: [&str; 3] = ["details", "figures", "statistics"];

pub fn all(found: &mut BTreeSet<String>) {
    target_files(found);
    gate_files(found);
    plans(found);
    protocols(found);
    results(found);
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

fn target_files(found: &mut BTreeSet<String>) {
    for (place, text) in [
        ("target-file", "quux = 1"),
        ("target-file clients =", "clients = 'quux'"),
        ("target-file client =", "client = { quux = 1 }"),
        (
            "target-file client.postgres",
            "client = { postgres = { quux = 1 } }",
        ),
        (
            "target-file client.mysql",
            "client = { mysql = { quux = 1 } }",
        ),
        ("target-file options.NAME", "[options.reads]\nquux = 1"),
        ("target-file tls", "[tls]\nquux = 1"),
        ("target-file login", "[login]\nquux = 1"),
        ("target-file hook", "[[hook]]\nquux = 1"),
        ("target-file hook.when =", "[[hook]]\nwhen = 'quux'"),
        ("target-file hook.on =", "[[hook]]\non = 'quux'"),
        ("target-file process", "[[process]]\nquux = 1"),
        ("target-file process.start =", "[[process]]\nstart = 'quux'"),
        (
            "target-file process.ready",
            "[[process]]\nready = { quux = 1 }",
        ),
        (
            "target-file process.setup",
            "[[process]]\nsetup = [{ quux = 1 }]",
        ),
    ] {
        let error = Description::parse(text, "mine", PathBuf::new()).expect_err(text);
        expected(place, error, found);
    }
}

/// The fields of a case that are not `faultbench run` options.
const CASE_FIELDS: [(&str, &str); 6] = [
    ("name", "'mine'"),
    ("seeds", "'1-3'"),
    ("expect", "'lost'"),
    ("at-least", "1"),
    ("minimum", "{ ok = 1 }"),
    ("about", "'why'"),
];

fn gate_files(found: &mut BTreeSet<String>) {
    for (place, text) in [
        ("gate-file", "quux = 1"),
        ("gate-file on", "[on]\nquux = 1"),
        ("gate-file case.minimum", "[[case]]\nminimum = { quux = 1 }"),
    ] {
        expected(place, file::parse(text).expect_err(text), found);
    }
    for (name, value) in CASE_FIELDS {
        let text = format!("[[case]]\nexpect = 'lost'\n{name} = {value}");
        let text = text.replacen("expect = 'lost'\nexpect", "expect", 1);
        let gate = file::parse(&text).expect("a case may have it");
        let is_option = gate.cases[0].option(name).is_some();
        found.extend((!is_option).then(|| format!("gate-file case {name}")));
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

fn results(found: &mut BTreeSet<String>) {
    let schema = fs::read(root().join("docs/reference/results.schema.json")).expect("the schema");
    let schema: Value = serde_json::from_slice(&schema).expect("a schema is JSON");
    described(&schema, &schema, "results", found);
}

/// The properties that a schema describes.
fn described(schema: &Value, whole: &Value, place: &str, found: &mut BTreeSet<String>) {
    if let Some(pointer) = schema["$ref"].as_str() {
        let named = whole.pointer(pointer.trim_start_matches('#'));
        described(named.expect("the schema has it"), whole, place, found);
    }
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        let place = format!("{place} {name}");
        described(property, whole, &place, found);
        found.insert(place);
    }
    for choice in schema["oneOf"].as_array().into_iter().flatten() {
        described(choice, whole, place, found);
    }
    if schema["items"].is_object() {
        described(&schema["items"], whole, place, found);
    }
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
