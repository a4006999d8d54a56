//! Generates the JSON schemas in `docs/reference` from the types that read and write the files.

#[path = "../run/schema.rs"]
mod validator;

use std::fs;

use faultbench::series::gate::file;
use faultbench::targets::description::Description;
use faultbench::verdict::results::Results;
use schemars::Schema;
use schemars::generate::{SchemaGenerator, SchemaSettings};
use schemars::transform::RecursiveTransform;
use serde_json::{Map, Value, json};

use super::{none, root};

pub fn results() -> Value {
    let generator = SchemaSettings::draft2020_12()
        .for_serialize()
        .into_generator();
    titled(
        generator.into_root_schema_for::<Results>(),
        "faultbench results",
    )
}

pub fn target_file() -> Value {
    let mut schema = titled(
        for_toml().into_root_schema_for::<Description>(),
        "faultbench target file",
    );
    // Editors must go on accepting the alias.
    let fields = &mut schema["properties"];
    fields["notices"] = fields["failover-time"].clone();
    fields["notices"]["description"] = json!("The older name of `failover-time`.");
    schema
}

/// Adds the options of a run, which a gate passes on as command-line arguments.
pub fn gate_file() -> Value {
    let mut options = Map::new();
    let command = faultbench::cli::command();
    let args = |name| command.find_subcommand(name).unwrap().get_arguments();
    let saved_plan = args("run").filter(|arg| arg.get_long() == Some("plan"));
    for arg in args("plan").chain(saved_plan) {
        if let (Some(name), Some(help)) = (arg.get_long(), arg.get_help())
            && !arg.is_global_set()
            && name != "seed"
        {
            options.insert(name.to_owned(), json!({ "description": help.to_string() }));
        }
    }
    let older = json!({ "description": "The older name of `post-recovery-check`." });
    options.insert("sequel".to_owned(), older);
    let mut schema = titled(file::schema(for_toml()), "faultbench gate file");
    schema["properties"]["run"] = json!({
        "description": "Options of `faultbench run` for every case. A list gives one case per value.",
        "type": "object",
        "properties": options,
    });
    let case = schema["definitions"]["Case"]["properties"].as_object_mut();
    case.unwrap().extend(options);
    schema
}

fn titled(mut schema: Schema, title: &str) -> Value {
    schema.insert("title".to_owned(), title.into());
    schema.to_value()
}

/// TOML editors understand draft 7. They must not offer `null`, which TOML lacks.
fn for_toml() -> SchemaGenerator {
    let without_null = RecursiveTransform(|schema: &mut Schema| {
        if schema.get("default").is_some_and(Value::is_null) {
            schema.remove("default");
        }
        for keyword in ["type", "anyOf"] {
            if let Some(Value::Array(choices)) = schema.get_mut(keyword) {
                choices.retain(|choice| choice != "null" && choice["type"] != "null");
            }
        }
    });
    SchemaSettings::draft07()
        .with_transform(without_null)
        .into_generator()
}

#[test]
fn schemas_are_up_to_date() {
    let overwrite = std::env::var("DOCS").is_ok_and(|mode| mode == "overwrite");
    let mut stale = Vec::new();
    for (name, schema) in [
        ("results", results()),
        ("target-file", target_file()),
        ("gate-file", gate_file()),
    ] {
        let path = format!("docs/reference/{name}.schema.json");
        let text = format!("{schema:#}\n");
        if fs::read_to_string(root().join(&path)).is_ok_and(|saved| saved == text) {
            continue;
        } else if overwrite {
            fs::write(root().join(&path), text).expect(name);
        } else {
            stale.push(path);
        }
    }
    none(
        "run `DOCS=overwrite cargo test --test tidy` to update",
        stale,
    );
}

/// Validates each TOML file in `folders`, and returns how many there are.
fn validate(folders: &[&str], schema: &Value) -> usize {
    let entries = folders
        .iter()
        .flat_map(|it| fs::read_dir(root().join(it)).expect(it));
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|ending| ending == "toml"));
    for path in &files {
        let document: Value = toml::from_str(&fs::read_to_string(path).unwrap()).unwrap();
        validator::compare(&path.to_string_lossy(), &document, schema, schema).unwrap();
    }
    files.len()
}

#[test]
fn the_schemas_accept_the_projects_own_files() {
    let targets = [
        "src/targets/files",
        "src/targets/ready",
        "fixtures/extending",
    ];
    assert!(validate(&targets, &target_file()) > 20);
    assert!(validate(&["fixtures/gates", "src/series/gate"], &gate_file()) > 2);
}

#[test]
fn the_schemas_reject_mistakes() {
    let target = "nodes = 3\nclient = 'resp'\n";
    for (schema, text) in [
        (target_file(), format!("{target}prot = 1")),
        (
            target_file(),
            format!("{target}[[process]]\ncommand = ['a']\nstart = 'late'"),
        ),
        (gate_file(), "[[case]]\nminimum = { okay = 1 }".to_owned()),
    ] {
        let document: Value = toml::from_str(&text).unwrap();
        validator::compare("", &document, &schema, &schema).expect_err(&text);
    }
}
