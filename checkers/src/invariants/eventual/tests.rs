//! Tests the checker on short histories.

use proptest::prelude::*;

use super::*;
use crate::Process;
use crate::check::Params;
use crate::check::report::Validity;
use crate::registry::model_named;

/// Each word is a call on the key before its colon, and ends before the next begins: `w` writes,
/// `i` writes with an unknown outcome, `f` fails to write, `r` reads, and `R` is a final read. A
/// call without a number has nil.
fn check(calls: &str) -> Report {
    let mut check = model_named(NAME).unwrap().checker(&Params::default());
    for (process, word) in (0..).zip(calls.split_whitespace()) {
        let (key, call) = word.split_once(':').unwrap_or(("x", word));
        let (letter, value) = call.split_at(1);
        let is_read = letter.eq_ignore_ascii_case("r");
        let end = match letter {
            "i" => OpType::Info,
            "f" => OpType::Fail,
            _ => OpType::Ok,
        };
        for (index, kind) in (2 * process as u64..).zip([OpType::Invoke, end]) {
            let value = value.parse().map_or(Value::Nil, Value::Int);
            let op = Op {
                index,
                kind,
                process: Process::Client(process),
                f: if is_read { "read" } else { "write" }.into(),
                key: Some(Value::str(key)),
                value: if is_read && kind == OpType::Invoke { Value::Nil } else { value },
                is_final: letter == "R",
                ..Op::default()
            };
            check.push(&op).unwrap();
        }
    }
    check.finish(&Budget::unlimited())
}

#[test]
fn each_history_gets_its_verdict() {
    for (calls, expected) in [
        ("w1 r w2 r1 r2 r1 R2 R2", "valid"),
        ("y:w3 i1 w2 r1 R1 R1 y:R3", "valid"),
        // The write may take effect between the final reads.
        ("w1 i2 r1 R1 R2", "valid"),
        ("w1 i2 r1 R1 R1 r2 R2 R2", "valid"),
        // The final updates are not read.
        ("w1 R1 y:w2", "valid"),
        ("w1 R R", "lost-write"),
        ("w1 w2 r2 R1 R1", "lost-write"),
        ("w1 R w2 R2", "lost-write"),
        ("w1 R1 y:w2 R1 y:R", "lost-write"),
        ("w1 R1 R", DISAGREE),
        ("w1 i2 r2 R1 R2", DISAGREE),
        ("w1 r7 R1", "garbage-read"),
        ("r1 w1 R1", "garbage-read"),
        ("w1 y:r1 R1", "garbage-read"),
        ("w1 f2 r2 R1", "aborted-read"),
        ("w1 r1", "unknown"),
        ("i1 R1", "unknown"),
        ("y:w2 w1 R1", "unknown"),
    ] {
        let report = check(calls);
        let first = report.findings.first();
        let found = first.map_or(report.validity.name(), |finding| finding.anomaly);
        assert_eq!(found, expected, "{calls}");
    }
}

proptest! {
    /// The final value is right if some choice of when the unknown writes took effect leaves it.
    #[test]
    fn the_final_value_is_that_of_a_write_that_can_be_the_last(
        letters in proptest::collection::vec(proptest::sample::select(&["w", "i", "f"][..]), 1..6),
        last in 0..6usize,
    ) {
        let writes = (0..).zip(&letters).map(|(value, letter)| format!("{letter}{value} "));
        let report = check(&format!("y:w9 {} y:R9 R{last}", String::from_iter(writes)));
        let can_be_last = match letters.get(last) {
            Some(&"i") => true,
            Some(&"w") => !letters[last + 1..].contains(&"w"),
            _ => false,
        };
        prop_assert_eq!(report.validity, if can_be_last { Validity::Valid } else { Validity::Invalid });
    }
}
