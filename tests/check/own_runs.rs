//! `check` on the runs and stores that faultbench wrote.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::{check, events};

/// Writes a run of the register workload, whose setting is changed by `changes`.
fn run_in(dir: &Path, changes: Value, history: &str) -> String {
    let mut setting = json!({
        "version": 2, "seed": 1, "target": "raft", "nodes": 3, "workload": "register",
        "nemesis": [], "concurrency": 2, "rate_per_s": 10, "time_limit_ms": 300,
        "op_timeout_ms": 1000, "recovery_deadline_ms": 1000,
    });
    for (name, value) in changes.as_object().unwrap() {
        setting[name] = value.clone();
    }
    let plan = format!("{{\n\"setting\": {setting:#},\n\"faults\": [\n],\n\"ops\": [\n]\n}}\n");
    fs::create_dir_all(dir).unwrap();
    fs::write(dir.join("plan.json"), plan).unwrap();
    fs::write(dir.join("history.jsonl"), history).unwrap();
    dir.to_str().unwrap().to_owned()
}

fn stale_read() -> String {
    events(&[
        (0, "write", "1", "1"),
        (0, "write", "2", "2"),
        (1, "read", "null", "1"),
    ])
}

#[test]
fn a_run_is_judged_by_its_plan_unless_options_override_it() {
    let store = tempfile::tempdir().unwrap();
    let weak = json!({"consistency": ["read-your-writes"]});
    let run = run_in(&store.path().join("raft-register/1"), weak, &stale_read());
    for path in [
        &run,
        &format!("{run}/history.jsonl"),
        &format!("{run}/../.."),
    ] {
        let (exit, text) = check(&[path], "");
        assert!(exit == 0 && text.contains("read-your-writes"), "{text}");
    }
    assert_eq!(check(&[&run, "--consistency", "linearizable"], "").0, 1);
}

#[test]
fn a_maelstrom_run_keeps_its_model_and_assumptions() {
    let dir = tempfile::tempdir().unwrap();
    let counter = json!({"target": "maelstrom", "workload": "g-counter"});
    let lagging = [
        (0, "add", "2", "2"),
        (1, "read", "null", "0"),
        (1, "read", "null", "2"),
    ];
    let history = events(&lagging).replace(r#""time":5000000"#, r#""final?":true"#);
    let run = run_in(dir.path(), counter, &history);
    let (exit, text) = check(&[&run], "");
    assert!(exit == 0 && !text.contains("read as"), "{text}");

    let registers = json!({
        "target": "maelstrom", "workload": "txn-rw-register", "consistency": ["read-committed"],
    });
    let history = events(&[
        (0, "txn", r#"[["w",1,1]]"#, r#"[["w",1,1]]"#),
        (1, "txn", r#"[["r",1,null]]"#, r#"[["r",1,null]]"#),
        (1, "txn", r#"[["r",1,null]]"#, r#"[["r",1,1]]"#),
    ]);
    let (exit, text) = check(&[&run_in(dir.path(), registers, &history), "--json"], "");
    assert!(exit == 0 && text.contains("wfr-keys"), "{text}");
}

#[test]
fn an_unreadable_plan_needs_a_model() {
    let dir = tempfile::tempdir().unwrap();
    let run = run_in(dir.path(), json!({"workload": "gone"}), &stale_read());
    let (exit, text) = check(&[&run], "");
    assert!(exit == 254 && text.contains("pass --model"), "{text}");
    assert_eq!(check(&[&run, "--model", "register"], "").0, 1);
}

#[test]
fn the_journals_of_gates_are_no_histories() {
    for version in ["a7f9e23", "20efb29", "b2d7c7a"] {
        let root = env!("CARGO_MANIFEST_DIR");
        let (_, text) = check(&[&format!("{root}/fixtures/released/{version}/store")], "");
        assert!(
            text.contains("raft-bank") && !text.contains("/gate/"),
            "{text}"
        );
    }
}

/// The model's child inherits the standard error, so `check` returns only once the child is gone.
/// A child that survives leaves a mark first.
#[cfg(unix)]
#[test]
fn a_run_keeps_its_model_program_whose_children_end_with_the_check() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    let (model, mark) = (dir.path().join("strict.sh"), dir.path().join("survived"));
    let script = format!(
        "#!/bin/sh\n(sleep 60; touch {mark:?}) </dev/null &\n\
         while read -r op; do echo '{{\"refuse\": true}}'; done\n"
    );
    fs::write(&model, script).unwrap();
    fs::set_permissions(&model, fs::Permissions::from_mode(0o755)).unwrap();
    let history = events(&[(0, "write", "1", "1"), (1, "read", "null", "1")]);
    let run = run_in(dir.path(), json!({"model": model}), &history);
    // Without results, only the log shows that the run was made here.
    assert_eq!(check(&[&run], "").0, 254);
    let place = dir.path().canonicalize().unwrap();
    let begins = format!("run begins seed=1 dir={}\n", place.display());
    fs::write(place.join("run.log"), begins).unwrap();
    let (exit, text) = check(&[&run], "");
    assert!(exit == 1 && text.contains("strict"), "{text}");
    assert!(!mark.exists());
}

#[test]
fn only_a_custom_workload_leaves_room_for_guesses() {
    let dir = tempfile::tempdir().unwrap();
    let history = events(&[(0, "write", "4", "4"), (1, "read", "null", r#""4""#)]);
    assert_eq!(check(&[&run_in(dir.path(), json!({}), &history)], "").0, 1);
    let reads = json!([{"f": "read"}]);
    let own = json!({"model": "register", "ops": reads, "final-reads": reads});
    let custom = json!({"workload": "own", "custom_workload": own, "model": "register"});
    let (exit, text) = check(&[&run_in(dir.path(), custom, &history)], "");
    assert!(exit == 0 && text.contains("read as"), "{text}");
}
