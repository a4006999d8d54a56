//! A field that the reading does not use withholds a verdict that depends on it, and no other.

use faultbench_checkers::check::report::Validity;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::layouts::history::{self, Call, History, Outcome, Random};
use super::layouts::{analysed, seeds};
use super::{events, expect};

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

/// Three clients take turns to write and to read one key. `value` gives each call its field `zq`.
fn with_field(value: impl Fn(usize, &str) -> Value) -> String {
    let call = |number: usize| {
        let (f, field) = [("put", "value"), ("get", "result")][number % 2];
        let call = json!({
            "client": number % 3, "op": f, "key": "k", field: number / 2 + 1,
            "start": 10 * number, "end": 10 * number + 5, "zq": value(number, f),
        });
        format!("{call}\n")
    };
    (0..24).map(call).collect()
}

#[test]
fn only_words_beside_a_key_may_be_a_part_of_it() {
    let harmless: [fn(usize, &str) -> Value; 4] = [
        |number, _| json!(format!("db-{}", number % 5)),
        |number, _| json!(number % 5),
        |_, f| json!(f.to_uppercase()),
        |_, f| json!(format!("{f} done")),
    ];
    for value in harmless {
        expect(&[], &with_field(value), 0, "valid");
    }
    let tenants = with_field(|number, _| json!(["acme", "acme", "globex"][number % 3]));
    expect(&[], &tenants, 2, "violation with --map 'key=key,key=zq'");
}

/// Two clients write and read two objects in turn. The field `name` tells these apart, and each
/// read finds the last write of the same object, or else of any.
fn with_objects(name: &str, objects: [&str; 2], are_apart: bool) -> String {
    let call = |number: usize| {
        let (round, object) = (number / 4, number % 2);
        let (f, field, value) = match number % 4 {
            0 | 1 => ("put", "value", 2 * round + object + 1),
            _ => (
                "get",
                "result",
                2 * round + if are_apart { object + 1 } else { 2 },
            ),
        };
        let call = json!({
            "client": number % 3, "op": f, name: objects[object], field: value,
            "start": 10 * number, "end": 10 * number + 5,
        });
        format!("{call}\n")
    };
    (0..24).map(call).collect()
}

#[test]
fn the_values_of_a_field_can_outweigh_its_name() {
    for name in ["node", "host", "region", "session", "endpoint"] {
        let option = format!("with --map 'key={name}'");
        for keys in [["/cfg/a", "/cfg/b"], ["k1", "k2"]] {
            expect(
                &[],
                &with_objects(name, keys, true),
                2,
                &format!("valid {option}"),
            );
            expect(
                &[],
                &with_objects(name, keys, false),
                2,
                &format!("violation {option}"),
            );
        }
        let words = ["east", "west"];
        expect(
            &[],
            &with_objects(name, words, true),
            2,
            &format!("valid {option}"),
        );
        expect(&[], &with_objects(name, words, false), 0, "valid");
        expect(&[], &with_objects(name, ["n1", "n2"], true), 1, "VIOLATION");
    }
    for (name, exit, said) in [("region", 2, "key=region"), ("node", 1, "VIOLATION")] {
        let history = with_objects(name, ["1", "2"], true)
            .replace("\"1\"", "1")
            .replace("\"2\"", "2");
        expect(
            &[],
            &String::from_iter(history.split_inclusive('\n').take(4)),
            exit,
            said,
        );
    }
    let as_node = ["--map", "node=node"];
    expect(
        &as_node,
        &with_objects("node", ["k1", "k2"], true),
        1,
        "VIOLATION",
    );
    expect(
        &[],
        &with_objects("served_by", ["db-1", "db-2"], false),
        0,
        "valid",
    );
}

#[test]
fn the_node_of_jepsens_events_may_be_their_key() {
    let calls = [
        (0, "write", r#"1,"node":"/a""#, r#"1,"node":"/a""#),
        (0, "write", r#"2,"node":"/b""#, r#"2,"node":"/b""#),
        (1, "read", r#"null,"node":"/a""#, r#"1,"node":"/a""#),
    ];
    expect(&[], &events(&calls), 2, "valid with --map 'key=node'");
}
