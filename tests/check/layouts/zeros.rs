//! Leaving out zeros, as Go's `omitempty` does, never makes a correct history a violation. With a
//! map that says what was left out, every history keeps its verdict.

use faultbench_checkers::check::report::Validity;
use faultbench_checkers::formats::Map;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::history::Random;
use super::{decided, request, seeds, source};

/// Makes one call on the stored number, and returns its record.
type Step = fn(&mut i64, &mut Random) -> Value;

fn on_register(held: &mut i64, random: &mut Random) -> Value {
    let [kind, old, new] = [(); 3].map(|()| random.random_range(0..3));
    let record = match kind {
        0 => return json!({"op": "get", "result": held, "found": true}),
        1 => json!({"op": "put", "value": new}),
        _ => json!({"op": "cas", "old": old, "new": new, "swapped": old == *held}),
    };
    if record["swapped"] != false {
        *held = new;
    }
    record
}

fn on_counter(held: &mut i64, random: &mut Random) -> Value {
    let amount = random.random_range(0..3);
    let (f, sign) = match random.random_range(0..3) {
        0 => return json!({"op": "get", "result": held}),
        1 => ("incr", 1),
        _ => ("decr", -1),
    };
    *held += sign * amount;
    json!({"op": f, "value": amount, "result": held})
}

fn verdict(records: &[Value], omits: bool, map: &str) -> Result<Validity, String> {
    let fields = |record: &Value| {
        let all = record.as_object().unwrap().iter();
        let kept = all.filter(|(_, value)| !omits || **value != 0 && **value != false);
        Vec::from_iter(kept.map(|(name, value)| format!("{name:?}:{value}"))).join(",")
    };
    let fields = Vec::from_iter(records.iter().map(fields));
    let text = crate::calls(&Vec::from_iter(fields.iter().map(String::as_str)));
    let mut request = request(None, "")?;
    request.map = Map::of_failed_cas(true);
    request.map.add(&map.parse()?);
    Ok(decided(&source("drawn", &text), &request)?.report.validity)
}

/// The `opening` calls leave the number 2. `truth` is the map that describes the writer.
fn keeps_verdicts(opening: &[Value], step: Step, truth: &str) {
    let mut violations = 0;
    for seed in seeds(2) {
        let random = &mut Random::seed_from_u64(seed);
        let (mut records, mut held) = (opening.to_vec(), 2);
        let is_broken = random.random();
        for at in 0..random.random_range(2..8) {
            held -= i64::from(is_broken && at == 1);
            records.push(step(&mut held, random));
        }
        let shown = format!("seed {seed}: {}", json!(records));
        let right = verdict(&records, false, truth).expect(&shown);
        assert!(is_broken || right == Validity::Valid, "{shown}");
        assert_eq!(verdict(&records, true, truth), Ok(right), "{shown}");
        let is_accused = verdict(&records, true, "") == Ok(Validity::Invalid);
        assert!(is_broken || !is_accused, "{shown}");
        violations += usize::from(right == Validity::Invalid);
    }
    assert!(violations > 0);
}

#[test]
fn a_register_keeps_its_verdict_without_its_zeros() {
    let opening = [
        json!({"op": "get", "found": false}),
        json!({"op": "put", "value": 0}),
        json!({"op": "cas", "old": 0, "new": 2, "swapped": true}),
        json!({"op": "get", "result": 2, "found": true}),
    ];
    keeps_verdicts(&opening, on_register, "value:=zero,old:=zero");
}

#[test]
fn a_counter_keeps_its_verdict_without_its_zeros() {
    let opening = [json!({"op": "incr", "value": 2, "result": 2})];
    let truth = "value:=zero,result:=zero,f:incr=add-and-get,f:decr=subtract-and-get";
    keeps_verdicts(&opening, on_counter, truth);
}
