//! A wrong refusal is found, and a register that declines rightly is never accused.

use proptest::collection::vec;
use proptest::prelude::*;

use crate::check::Params;
use crate::check::budget::Budget;
use crate::check::report::Validity;
use crate::registry::model_named;
use crate::testing::recording::Recording;
use crate::{OpType, Value};

fn is_accused(recording: &Recording) -> bool {
    let mut check = model_named("cas-register")
        .unwrap()
        .checker(&Params::default());
    check.judge_refusals();
    for op in &recording.ops {
        check.push(op).unwrap();
    }
    check.finish(&Budget::unlimited()).validity == Validity::Invalid
}

fn cas(old: i64, new: i64) -> Value {
    Value::List(vec![old.into(), new.into()])
}

fn decline(recording: &mut Recording, process: i64, f: &'static str, value: Value, reason: &str) {
    let end = recording.ok(process, f, value);
    end.kind = OpType::Fail;
    end.error = Some(Value::List(vec![
        Value::keyword("declined"),
        Value::str(reason),
    ]));
}

#[test]
fn only_the_usual_words_of_a_compare_and_set_say_that_the_value_differed() {
    for (reason, is_given_to_a_write, expected) in [
        ("it holds 10, not 1", false, true),
        ("it holds 10, not 1", true, false),
        ("a conflict", false, false),
    ] {
        let recording = &mut Recording::default();
        recording.call(0, "write", 1);
        for (old, reason) in [
            (7, "it holds 1, not 7"),
            (8, "it holds 1, not 8"),
            (1, reason),
        ] {
            recording.invoke(0, "cas", cas(old, 2));
            decline(recording, 0, "cas", cas(old, 2), reason);
        }
        if is_given_to_a_write {
            recording.invoke(0, "write", 3);
            decline(recording, 0, "write", 3.into(), reason);
        }
        assert_eq!(is_accused(recording), expected, "{reason}");
    }
}

#[test]
fn a_write_with_an_unknown_outcome_excuses_a_refusal_unless_the_value_is_read_again() {
    for is_read_again in [false, true] {
        let recording = &mut Recording::default();
        recording.call(0, "write", 1);
        recording.invoke(1, "write", 5);
        recording.info(1, "write", 5);
        recording.invoke(0, "cas", cas(1, 2));
        decline(recording, 0, "cas", cas(1, 2), "no");
        if is_read_again {
            recording.invoke(0, "read", Value::Nil);
            recording.ok(0, "read", 1);
        }
        assert_eq!(is_accused(recording), is_read_again);
    }
}

proptest! {
    /// Each call is invoked, applied and answered in three turns of its client.
    #[test]
    fn a_linearizable_register_passes(turns in vec((0..3usize, 0..3u8, 0..4i64, 0..4i64), 0..90)) {
        let recording = &mut Recording::default();
        let mut register = None;
        let mut clients = [(); 3].map(|()| (0, "", Value::Nil, true));
        for (client, kind, old, new) in turns {
            let (stage, f, value, is_ok) = &mut clients[client];
            match (*stage % 3, &*f) {
                (0, _) => {
                    (*f, *value) = match kind {
                        0 => ("read", Value::Nil),
                        1 => ("write", (1 + new).into()),
                        _ => ("cas", cas(1 + old, 1 + new)),
                    };
                    *is_ok = true;
                    recording.invoke(client as i64, f, value.clone());
                }
                (1, &"read") => *value = register.map_or(Value::Nil, Value::Int),
                (1, &"write") => register = value.as_int(),
                (1, _) => {
                    let pair = value.as_items().unwrap();
                    *is_ok = register == pair[0].as_int();
                    if *is_ok {
                        register = pair[1].as_int();
                    }
                }
                _ if *is_ok => _ = recording.ok(client as i64, f, value.clone()),
                _ => decline(recording, client as i64, f, value.clone(), "no"),
            }
            *stage += 1;
        }
        prop_assert!(!is_accused(recording));
    }
}
