//! `void=` means the same in every form of a history: the results of an update say nothing, but a
//! false among other results is still a refusal.

use faultbench_checkers::check::report::Validity;
use serde_json::{Value, json};

use super::layouts::analysed;
use super::{calls, events, expect};

/// A function, its argument and its result.
pub type Call = (&'static str, Value, Value);

/// The calls as events without a key, as events with `[key value]`, and as whole operations.
pub fn forms(history: &[Call]) -> [String; 3] {
    let as_events = |spell: fn(&Value) -> String| {
        let spelled = history
            .iter()
            .map(|(f, argument, result)| (*f, spell(argument), spell(result)));
        let spelled = Vec::from_iter(spelled);
        let all = spelled
            .iter()
            .map(|(f, argument, result)| (0, *f, &**argument, &**result));
        events(&Vec::from_iter(all))
    };
    let fields = Vec::from_iter(history.iter().map(|(f, argument, result)| {
        format!(r#""op":"{f}","key":"k","value":{argument},"result":{result}"#)
    }));
    [
        as_events(Value::to_string),
        as_events(|value| json!(["k", value]).to_string()),
        calls(&Vec::from_iter(fields.iter().map(String::as_str))),
    ]
}

#[track_caller]
fn assert_verdict(history: &[Call], map: &str, right: Validity) {
    for text in forms(history) {
        for map in [map.to_owned(), format!("{map},layout=whole")] {
            let verdict = analysed(&text, None, &map).map(|found| found.report.validity);
            assert_eq!(verdict, Ok(right), "{map}\n{text}");
        }
    }
}

/// Updates that add 2, 4 and 8 with these results, and a read of the total.
fn additions(f: &'static str, results: [Value; 3], total: i64) -> Vec<Call> {
    let updates = [2, 4, 8].into_iter().zip(results);
    let updates = updates.map(|(amount, result)| (f, json!(amount), result));
    Vec::from_iter(updates.chain([("read", Value::Null, json!(total))]))
}

#[test]
fn void_results_are_no_totals_and_no_flags() {
    for f in ["add", "incr"] {
        for results in [
            [json!(71), json!(72), json!(73)],
            [json!("a7"), json!("b3"), json!("c9")],
            [json!(false), json!(false), json!(false)],
            [json!(false), json!(true), json!(false)],
        ] {
            for (total, right) in [(14, Validity::Valid), (10, Validity::Invalid)] {
                let history = additions(f, results.clone(), total);
                assert_verdict(&history, &format!("void={f}"), right);
            }
        }
    }
}

#[test]
fn a_false_among_void_results_is_a_refusal_wherever_it_stands() {
    for (refused, amount) in [2, 4, 8].into_iter().enumerate() {
        for mut results in [
            [71, 72, 73].map(Value::from),
            ["a7", "b3", "c9"].map(Value::from),
        ] {
            results[refused] = json!(false);
            for (total, right) in [(14 - amount, Validity::Valid), (0, Validity::Invalid)] {
                assert_verdict(&additions("add", results.clone(), total), "void=add", right);
            }
        }
    }
}

#[test]
fn a_queue_and_a_swap_may_refuse_beside_void_results() {
    for (taken, right) in [(5, Validity::Valid), (4, Validity::Invalid)] {
        let queue = [
            ("enqueue", json!(4), json!(false)),
            ("enqueue", json!(5), json!("a7")),
            ("dequeue", Value::Null, json!(taken)),
        ];
        assert_verdict(&queue, "void=enqueue", right);
        let register = [
            ("write", json!(3), json!(3)),
            ("cas", json!([3, 5]), json!("a7")),
            ("cas", json!([3, 4]), json!(false)),
            ("read", Value::Null, json!(taken)),
        ];
        assert_verdict(&register, "void=cas", right);
    }
}

#[test]
fn an_entry_for_false_overrules_void() {
    let results = [json!(true), json!(false), json!(true)];
    for (total, right) in [(10, Validity::Valid), (14, Validity::Invalid)] {
        let history = additions("add", results.clone(), total);
        assert_verdict(&history, "void=add,add:false=fail", right);
    }
}

#[test]
fn numbers_that_fit_no_sum_need_not_be_totals() {
    for f in ["add", "incr"] {
        for (answers, total, exit, says) in [
            ([71, 72, 73], 14, 2, "valid with --map 'void="),
            ([71, 72, 73], 10, 1, "VIOLATION"),
            ([2, 6, 13], 14, 1, "answer the new total; use --map 'void="),
        ] {
            for text in forms(&additions(f, answers.map(Value::from), total)) {
                expect(&[], &text, exit, says);
            }
        }
    }
}

#[test]
fn a_swap_that_is_always_refused_stays_so() {
    for (read, right) in [(3, Validity::Valid), (4, Validity::Invalid)] {
        let register = [
            ("write", json!(3), json!(3)),
            ("cas", json!([9, 4]), json!(false)),
            ("read", Value::Null, json!(read)),
        ];
        assert_verdict(&register, "void=cas", right);
    }
}

#[test]
fn a_void_pair_is_no_version() {
    let put = |value| ("put", json!(value), json!([1, value]));
    for (read, right) in [(3, Validity::Valid), (2, Validity::Invalid)] {
        let history = [put(2), put(3), ("get", Value::Null, json!(read))];
        assert_verdict(&history, "void=put", right);
    }
}
