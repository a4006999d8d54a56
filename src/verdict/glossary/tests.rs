//! Tests that the glossary is complete and that the checkers agree with its examples.

use std::collections::BTreeSet;

use faultbench_checkers::check::Params;
use faultbench_checkers::check::budget::Budget;
use faultbench_checkers::check::report::Validity;
use faultbench_checkers::consistency::{ANOMALIES, MODELS, ruled_out};
use faultbench_checkers::formats::{self, ReadOptions};
use faultbench_checkers::registry::model_named;

use super::*;

/// Splits a step such as `read x=1` into its function and an EDN `key value` string.
fn step(text: &str) -> (&str, String) {
    let (f, rest) = text.split_once(' ').unwrap();
    let appended = || rest.split_once(" to ").map(|(value, key)| (key, value));
    let (key, value) = rest.split_once('=').or_else(appended).unwrap();
    let value = if value == "0" { "nil" } else { value };
    (f, format!(":{key} {value}"))
}

/// Converts an example to an EDN history. Returns `None` if the example is written in prose.
fn history(entry: &Entry, transactions: bool) -> Option<String> {
    let mut history = String::new();
    let mut open: Vec<(u8, String)> = Vec::new();
    let lines = entry.example().filter(|line| !line.starts_with('('));
    for operation in lines.flat_map(|line| line.split("; ")) {
        let (client, steps) = operation.split_once(": ")?;
        let process = client.bytes().last()?;
        let finished = open.extract_if(.., |(p, _)| *p == process || client.starts_with("then"));
        history.extend(finished.map(|(_, completion)| completion));
        let outcome = if steps.ends_with("abort") { "fail" } else { "ok" };
        let mut steps = steps.trim_end_matches(", abort").split(", ").map(step);
        let call = if transactions {
            let steps = steps
                .map(|(f, rest)| format!("[:{} {rest}]", if f == "append" { f } else { &f[..1] }));
            format!(":txn :value [{}]", steps.collect::<String>())
        } else {
            let (f, rest) = steps.next()?;
            format!(":{f} :value [{rest}]")
        };
        let event = |kind| format!("{{:process {process} :type :{kind} :f {call}}}\n");
        history += &event("invoke");
        open.push((process, event(outcome)));
    }
    history.extend(open.into_iter().map(|(_, completion)| completion));
    Some(history)
}

fn check(entry: &Entry, model: Model) -> Option<Validity> {
    let history = history(entry, model.is_transactional())?;
    let checker = match (model.is_transactional(), history.contains("append")) {
        (true, true) => "list-append",
        (true, false) => "rw-register",
        (false, _) => "register",
    };
    let mut check = model_named(checker).unwrap().checker(&Params {
        consistency: vec![model],
        independent: Some(!model.is_transactional()),
        ..Params::default()
    });
    let input = Box::new(std::io::Cursor::new(history));
    for op in formats::open(input, entry.name, ReadOptions::default()).unwrap() {
        check.push(&op.unwrap()).unwrap();
    }
    Some(check.finish(&Budget::unlimited()).validity)
}

#[test]
fn every_anomaly_has_one_short_definition_and_a_three_line_example() {
    let mut names = BTreeSet::new();
    for entry in anomalies() {
        assert!(names.insert(entry.name), "{} is defined twice", entry.name);
        assert_eq!(entry.example().count(), 3, "{}", entry.name);
        assert!(entry.definition.split(". ").count() <= 2, "{}", entry.name);
    }
    for kind in ANOMALIES {
        assert!(names.contains(kind.name), "{} is not defined", kind.name);
    }
}

#[test]
fn the_implications_are_those_of_the_checkers() {
    for kind in MODELS {
        let weaker: Vec<&str> = kind.weaker.iter().map(|model| model.name()).collect();
        let listed = model_row(kind.model)[3].trim_matches('–');
        assert_eq!(listed, weaker.join(", "), "{}", kind.name);
    }
}

#[test]
fn every_example_violates_the_models_that_forbid_it() {
    let mut cases: Vec<(Entry, Model)> = MODELS.iter().map(|k| (model(k.model), k.model)).collect();
    // Read committed forbids these two anomalies only if the history has no timestamps.
    let is_general = |name| !["noncommitted", "unseen-own-write"].contains(&name);
    for kind in ANOMALIES.iter().filter(|kind| is_general(kind.name)) {
        let models = ruled_out([kind.anomaly].into_iter().collect()).weakest();
        let entry = anomaly(kind.name).unwrap();
        cases.extend(models.into_iter().map(|model| (entry, model)));
    }
    let mut rejected = 0;
    let mut accepted = Vec::new();
    for (entry, model) in cases {
        match check(&entry, model) {
            Some(Validity::Invalid) => rejected += 1,
            Some(Validity::Unknown) if !model.kind().complete => {}
            Some(validity) => accepted.push((entry.name, model.name(), validity)),
            None => {}
        }
    }
    assert_eq!(accepted, []);
    assert!(rejected >= 90, "only {rejected} examples were rejected");
}
