//! A field that the reading does not use withholds a verdict that depends on it, and no other.

use faultbench_checkers::check::report::Validity;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use serde_json::{Value, json};

use super::layouts::history::{self, Call, History, Outcome, Random};
use super::layouts::{analysed, seeds};
use super::{calls, events, expect};

/// Names that say nothing about a field, and some that mislead.
const NAMES: [&str; 6] = ["zq", "tag2", "meta.zq", "debug.tag2", "extra.a.b", "Xyz"];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Shape {
    /// Jepsen's events, which are streamed.
    Jepsen,
    /// Events under other names.
    Events,
    Calls,
}

const SHAPES: [Shape; 3] = [Shape::Jepsen, Shape::Events, Shape::Calls];

/// A record, with its call and whether it ends that call.
struct Record<'h> {
    fields: Value,
    number: usize,
    call: &'h Call,
    is_end: bool,
}

impl Record<'_> {
    fn time(&self) -> i64 {
        if self.is_end { self.call.end } else { self.call.start }
    }

    fn set(&mut self, path: &str, value: Value) {
        let place = path.split('.');
        *place.fold(&mut self.fields, |object, name| &mut object[name]) = value;
    }

    fn take(&mut self, name: &str) -> Option<Value> {
        self.fields.as_object_mut()?.remove(name)
    }
}

fn records(history: &History, shape: Shape) -> Vec<Record<'_>> {
    let mut records = Vec::new();
    for (number, call) in history.calls.iter().enumerate() {
        let argument =
            if call.f == "cas" { json!([call.old, call.value]) } else { call.value.clone() };
        let answer = if call.reads() { call.result.clone() } else { argument.clone() };
        let outcome = if call.outcome == Outcome::Ok { "ok" } else { "info" };
        let mut add = |is_end, mut fields: Value| {
            if !call.key.is_null() {
                fields["key"] = call.key.clone();
            }
            records.push(Record {
                fields,
                number,
                call,
                is_end,
            });
        };
        if shape == Shape::Calls {
            let fields = json!({
                "client": call.client, "op": call.f, "value": answer, "status": outcome,
                "start": call.start, "end": call.end,
            });
            add(true, fields);
            continue;
        }
        let f = if shape == Shape::Jepsen { "f" } else { "op" };
        for (is_end, kind, value, time) in [
            (false, "invoke", argument, call.start),
            (true, outcome, answer, call.end),
        ] {
            add(
                is_end,
                json!({"type": kind, "process": call.client, f: call.f, "value": value, "time": time}),
            );
        }
    }
    records.sort_by_key(Record::time);
    records
}

/// If no read has a result, any field of the answers could be it.
fn lack_results(records: &[Record]) -> bool {
    records.iter().all(|record| record.call.result.is_null())
}

fn text(records: &[Record]) -> String {
    let lines = records.iter().map(|record| format!("{}\n", record.fields));
    lines.collect()
}

/// The verdict, or else why there is none.
fn verdict(records: &[Record], map: &str) -> Result<Validity, String> {
    // Only Jepsen's types say that a `cas` took place, and these files are streamed.
    let known = if records[0].fields.get("f").is_some() { "" } else { "cas:=ok" };
    let analysis = analysed(&text(records), None, &format!("{known},{map}"))?;
    Ok(analysis.report.validity)
}

/// Calls `law` with drawn histories in each shape, and with the verdict of each.
fn for_drawn_files(mut law: impl FnMut(&mut Random, Shape, Vec<Record>, Validity)) {
    for seed in seeds(2) {
        let mut random = Random::seed_from_u64(seed);
        let history = history::draw(&mut random, &[Outcome::Info]);
        for shape in SHAPES {
            let records = records(&history, shape);
            if let Ok(right) = verdict(&records, "") {
                law(&mut random, shape, records, right);
            }
        }
    }
}

#[test]
fn a_harmless_field_changes_no_verdict() {
    type Kind = fn(&Record, Shape) -> Option<Value>;
    let kinds: [(&str, Kind); 7] = [
        ("request IDs", |record, _| {
            Some(json!(format!("r-{:x}", record.number * 7919 + 4096)))
        }),
        ("numbered requests", |record, _| {
            Some(json!(record.number + 100))
        }),
        ("latencies", |record, _| {
            record
                .is_end
                .then(|| json!(record.call.end - record.call.start))
        }),
        ("latencies with fractions", |record, _| {
            record
                .is_end
                .then(|| json!(0.25 + record.number as f64 % 3.0))
        }),
        ("nodes", |record, _| {
            Some(json!(format!("n{}", record.number % 3 + 1)))
        }),
        ("nodes that answered", |record, _| {
            record
                .is_end
                .then(|| json!(format!("10.0.0.{}:2379", record.number % 2)))
        }),
        ("a constant", |_, _| Some(json!("blue"))),
    ];
    let mut verdicts = Vec::new();
    for_drawn_files(|random, shape, mut records, right| {
        // A few calls cannot show that their IDs never repeat.
        let are_few = records.iter().all(|record| record.number < 4);
        if are_few || lack_results(&records) {
            return;
        }
        let (what, kind) = kinds.choose(random).unwrap();
        let name = NAMES.choose(random).unwrap();
        for record in &mut records {
            if let Some(value) = kind(record, shape) {
                record.set(name, value);
            }
        }
        assert_eq!(
            verdict(&records, ""),
            Ok(right),
            "with {what}:\n{}",
            text(&records)
        );
        verdicts.push(right);
    });
    assert!(verdicts.contains(&Validity::Valid) && verdicts.contains(&Validity::Invalid));
}

/// Asserts that the file gets the right verdict, or none but an option that leads to it. Returns
/// whether the verdict was withheld.
fn is_withheld(records: &[Record], right: Validity, option: &str) -> bool {
    let file = text(records);
    match verdict(records, "") {
        Ok(found) => assert_eq!(found, right, "{file}"),
        Err(reason) => {
            assert!(
                reason.contains(&format!("--map '{option}")),
                "{reason}\n{file}"
            );
            return true;
        }
    }
    false
}

#[test]
fn a_key_under_any_name_decides_no_verdict() {
    let mut withheld = Vec::new();
    for_drawn_files(|random, _, mut records, right| {
        let name = NAMES[random.random_range(0..2)];
        let has_keys = !records[0].call.key.is_null();
        let confused = |record: &Record| ["a", "b"][record.number / 2 % 2];
        let changes_key = |one: &Record| {
            let mut own = records
                .iter()
                .filter(|other| other.call.client == one.call.client);
            own.any(|other| confused(other) != confused(one))
        };
        // A value that each client keeps may just as well be its session.
        let is_hiding_a_violation =
            !has_keys && right == Validity::Valid && records.iter().any(changes_key);
        for record in &mut records {
            // A store that confuses its keys behaves like one object.
            let confused = is_hiding_a_violation.then(|| json!(confused(record)));
            if let Some(key) = record.take("key").or(confused) {
                record.set(name, key);
            }
        }
        let option = format!("key={name}");
        if let Ok(right) = verdict(&records, &option)
            && is_withheld(&records, right, &option)
        {
            withheld.push(right);
        }
    });
    assert!(withheld.contains(&Validity::Valid) && withheld.contains(&Validity::Invalid));
}

#[test]
fn a_clock_under_any_name_decides_no_verdict() {
    let mut withheld = Vec::new();
    for_drawn_files(|random, shape, mut records, right| {
        if shape == Shape::Calls || lack_results(&records) {
            return;
        }
        let names = [&NAMES[..], &["seq", "elapsed", "index"]].concat();
        let (name, form) = (names.choose(random).unwrap(), random.random_range(0..4));
        let form = if *name == "index" { 0 } else { form };
        records.sort_by_key(|record| record.call.client);
        for record in &mut records {
            let time = record.time();
            record.take("time");
            match form {
                1 => record.set(name, json!([time / 1000, time % 1000 * 1_000_000])),
                2 if record.is_end => record.set("zz", json!(time)),
                _ => record.set(name, json!(time)),
            }
            if form == 3 {
                record.set("time", json!(0));
            }
        }
        let option =
            if form == 2 { format!("start={name},end=zz") } else { format!("time={name}") };
        assert_eq!(
            verdict(&records, &format!("{option},order=time")),
            Ok(right),
            "{}",
            text(&records)
        );
        if is_withheld(&records, right, &option) {
            withheld.push(right);
        }
    });
    assert!(withheld.contains(&Validity::Valid));
}

#[test]
fn an_error_under_any_name_decides_no_verdict() {
    let mut withheld = Vec::new();
    for_drawn_files(|random, shape, mut records, _| {
        let name = [&NAMES[..], &["meta.error"]].concat();
        let name = name.choose(random).unwrap();
        let error = [json!("disk on fire"), json!("nope"), json!(true)];
        let error = error.choose(random).unwrap();
        let is_refused = random.random_bool(0.5);
        let updates = records
            .iter()
            .filter(|record| record.is_end && !record.call.reads());
        let updates = Vec::from_iter(updates.map(|record| record.number));
        let chosen = *updates.choose(random).unwrap();
        let outcome = if shape == Shape::Calls { "status" } else { "type" };
        let is_chosen = |record: &Record| record.is_end && record.number == chosen;
        let at = records.iter().position(is_chosen).unwrap();
        let succeeds = |record: &&Record| record.is_end && record.call.outcome == Outcome::Ok;
        let successes = records.iter().filter(succeeds);
        let alike = successes.filter(|record| record.call.f == records[at].call.f);
        // A flag that is true in each success of a function may just as well confirm it.
        if !succeeds(&&records[at]) || error.is_boolean() && alike.count() == 1 {
            return;
        }
        records[at].set(outcome, json!(if is_refused { "fail" } else { "info" }));
        let Ok(right) = verdict(&records, "") else {
            return;
        };
        records[at].set(outcome, json!("ok"));
        records[at].set(name, error.clone());
        // A field that is named as an error has its meaning in the manual.
        let has_usual_meaning = *name == "meta.error" && shape != Shape::Jepsen;
        if !has_usual_meaning && is_withheld(&records, right, &format!("error={name}")) {
            withheld.push(right);
        }
    });
    assert!(withheld.contains(&Validity::Invalid));
}

#[test]
fn an_error_beside_the_type_ok_decides_no_verdict() {
    let history = |read| {
        let calls = [
            (0, "write", "3", "3"),
            (0, "write", "4", r#"4,"error":"no quorum""#),
            (1, "read", "null", read),
        ];
        events(&calls)
    };
    for whole in ["", "layout=whole"] {
        expect(
            &["--map", whole],
            &history("3"),
            2,
            "valid with --map 'error:no quorum=info'",
        );
        expect(
            &["--map", whole],
            &history("4"),
            2,
            "violation with --map 'error:no quorum=fail'",
        );
    }
    expect(
        &["--map", "error:no quorum=ok"],
        &history("3"),
        1,
        "Stale read",
    );
    expect(&["--map", "error:no quorum=ok"], &history("4"), 0, "valid");
}

/// A put, and then two deletes with these answers.
fn deleted(answers: [&str; 2]) -> String {
    let [first, second] = answers.map(|answer| format!(r#""op":"del","key":"k",{answer}"#));
    let put = r#""op":"put","key":"k","value":"v","out":{"success":true}"#;
    calls(&[
        put,
        r#""op":"get","key":"k","out":{"value":"v"}"#,
        &first,
        &second,
    ])
}

#[test]
fn the_answer_of_a_delete_is_judged_in_any_form() {
    for (yes, no, option) in [
        (
            r#""out":{"success":true}"#,
            r#""out":{"success":false}"#,
            "del:false=absent",
        ),
        (
            r#""out":{"was_there":true}"#,
            r#""out":{"was_there":false}"#,
            "applied=out.was_there",
        ),
        (
            r#""out":{"rows":1}"#,
            r#""out":{"rows":0}"#,
            "applied=out.rows",
        ),
        (r#""result":1"#, r#""result":0"#, "flag=del"),
    ] {
        expect(&[], &deleted([yes, no]), 0, "valid");
        let wrong = deleted([no, yes]);
        expect(&[], &wrong, 2, &format!("violation with --map '{option}'"));
        expect(&["--map", option], &wrong, 1, "VIOLATION");
    }
    let never = r#""out":{"deleted":false}"#;
    expect(&[], &deleted([never, never]), 1, "VIOLATION");
    let twice = [
        (0, "put", "5", "5"),
        (0, "delete", "null", "1"),
        (1, "delete", "null", "1"),
        (0, "get", "null", "null"),
    ];
    expect(
        &[],
        &events(&twice),
        2,
        "violation with --map 'flag=delete'",
    );
    expect(&["--map", "void=delete"], &events(&twice), 0, "valid");
}

#[test]
fn a_delete_that_can_say_not_found_has_found_its_key() {
    let history = |second: &str| {
        let statuses = ["ok", second, "not_found"]
            .map(|status| format!(r#""op":"delete","status":"{status}""#));
        let put = r#""op":"put","value":2,"status":"ok""#;
        calls(&[
            put,
            &statuses[0],
            &statuses[1],
            &statuses[2],
            r#""op":"get","status":"not_found""#,
        ])
    };
    expect(&[], &history("not_found"), 0, "valid");
    expect(&[], &history("ok"), 1, "VIOLATION");
}

#[test]
fn a_swap_that_found_another_value_is_a_violation() {
    let history = |previous: i64| {
        let swap =
            format!(r#""op":"cas","old":4,"new":5,"out":{{"swapped":true,"before":{previous}}}"#);
        calls(&[
            r#""op":"write","value":4"#,
            &swap,
            r#""op":"read","out":{"value":5}"#,
        ])
    };
    let known = ["--map", "result=out.before,current=cas"];
    expect(&[], &history(4), 0, "valid");
    expect(&known, &history(4), 0, "valid");
    expect(
        &[],
        &history(9),
        2,
        "--map 'result=out.before' --map 'current=cas'",
    );
    expect(&known, &history(9), 1, "although it found 9");
}

#[test]
fn an_object_around_a_result_accuses_no_store() {
    let history = |found: &str| {
        events(&[
            (0, "enq", "4", "4"),
            (0, "enq", "5", "5"),
            (1, "deq", "null", found),
        ])
    };
    expect(
        &[],
        &history(r#"{"head":4}"#),
        2,
        "valid with --map 'value=value.head'",
    );
    expect(
        &["--map", "value=value.head"],
        &history(r#"{"head":4}"#),
        0,
        "valid",
    );
    expect(&[], &history(r#"{"head":5}"#), 1, "VIOLATION");
}

#[test]
fn null_in_place_of_the_usual_answer_accuses_no_store() {
    let history = |[usual, last]: [&str; 2]| {
        let write = |value, answer| format!(r#""op":"write","value":{value},"result":{answer}"#);
        calls(&[
            &write(4, usual),
            &write(6, last),
            r#""op":"read","result":4"#,
        ])
    };
    for usual in ["4", r#""OK""#, "{}"] {
        expect(
            &[],
            &history([usual, "null"]),
            2,
            "valid with --map 'write:=info'",
        );
        expect(
            &["--map", "write:=ok"],
            &history([usual, "null"]),
            1,
            "Stale read",
        );
    }
    expect(&[], &history(["null", "null"]), 1, "Stale read");
    let read = |answers: [&str; 2]| {
        let [first, last] = answers.map(|answer| format!(r#""op":"read","out":{answer}"#));
        calls(&[
            &first,
            r#""op":"write","value":4"#,
            r#""op":"read","out":{"value":4}"#,
            &last,
        ])
    };
    expect(
        &[],
        &read([r#"{"found":false}"#, "null"]),
        2,
        "valid with --map 'read:=info'",
    );
    expect(&[], &read(["null", "null"]), 1, "VIOLATION");
}
