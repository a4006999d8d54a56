//! What a response says, and when a difference in it may be ignored.

use super::*;

fn kill(history: &mut History) -> &mut History {
    let begin = value(&json!({ "event": "begin", "what": "kill" })).unwrap();
    history.event("kill", begin)
}

#[test]
fn two_errors_are_the_same_unless_their_statuses_differ() {
    for (before, after, expected) in [
        ("423 held since 7", "423 held since 9", "valid"),
        ("409 in use", "404 unknown", CHANGED),
        ("PERMISSION_DENIED: own", "NOT_FOUND: own", CHANGED),
        ("17 is taken", "no such row", "valid"),
    ] {
        let mut history = written(json!({ ERROR: before }), 1, json!([]));
        assert_eq!(history.dump(json!({ ERROR: after })).verdict(), expected);
    }
}

#[test]
fn a_latency_in_one_request_does_not_hide_a_field_of_another() {
    for (later, expected) in [(45, "valid"), (0, CHANGED)] {
        let took = |ms: usize| json!({ "elapsed": ms });
        let mut history = History::new(Json::Null, json!([]));
        history.op(OpType::Ok, took(1)).dump(took(45));
        history.dump(took(later));
        for instance in 0..INSTANCES_MIN {
            history.instances(1, &[took(instance)], &[(1, took(45)), (1, took(45))]);
        }
        assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn a_read_that_is_ignored_as_a_whole_gives_no_verdict() {
    let alone: fn(u8) -> Json = |count| json!(count);
    let in_body = |count| json!({ "status": 200, "body": count });
    for form in [alone, in_body] {
        let mut history = History::new(json!({ ERROR: "404" }), json!([]));
        history.op(OpType::Ok, json!(0)).dump(form(3)).dump(form(6));
        history.instances(6, &[json!(0)], &[(1, form(3)), (1, form(6))]);
        let why = history.report().unknown.unwrap();
        assert!(why.contains("shows nothing else"), "{why}");
    }
}

#[test]
fn an_accepted_operation_counts_only_once_a_dump_has_shown_it() {
    let status = |code: u16| json!({ "status": code });
    for (usual, is_shown, expected) in [
        (status(201), true, "valid"),
        (status(202), false, "valid"),
        (status(202), true, CHANGED),
        (json!({ ERROR: "409" }), false, DIFFERS),
    ] {
        let mut history = History::new(Json::Null, json!([]));
        history.op(OpType::Ok, status(200)).dump(json!([1]));
        history.op(OpType::Ok, status(202));
        if is_shown {
            history.dump(json!([1, 2]));
        }
        kill(&mut history).dump(json!([1])).event(
            "kill",
            value(&json!({ "event": "end", "what": "kill" })).unwrap(),
        );
        let dumps = [(1, json!([1])), (2, json!([1, 2]))];
        history.instances(6, &[status(200), usual.clone()], &dumps);
        assert_eq!(history.verdict(), expected, "{usual} {is_shown}");
    }
}

#[test]
fn what_an_instance_also_does_after_a_while_is_no_finding() {
    let state = |rows: &[u8], level: u8| json!({ "rows": rows, "level": level });
    let (whole, part, lower) = (state(&[1], 2), state(&[], 2), state(&[1], 1));
    for (own, [soon, late], expected) in [
        (&Json::Null, [&whole, &whole], CHANGED),
        (&Json::Null, [&Json::Null, &Json::Null], "unknown"),
        (&part, [&whole, &part], "unknown"),
        (&part, [&part, &part], CHANGED),
        (&lower, [&whole, &lower], "unknown"),
        (&part, [&whole, &lower], CHANGED),
    ] {
        let position = Position {
            operations: 1,
            clock_steps: 0,
        };
        let dump = |state| (position, value(&json!({ READ: state })).unwrap());
        let replay = Replay {
            group: "g1".to_owned(),
            responses: vec![value(&json!(["OK"])).unwrap()],
            dumps: [&whole, soon, late].map(dump).into(),
            has_lifetime: true,
            ..Replay::default()
        };
        let mut history = written(whole.clone(), 6, json!([]));
        history.dump(own.clone());
        let verdict = history.event(REFERENCE, replay.into_value()).verdict();
        assert_eq!(verdict, expected, "{own} {soon} {late}");
    }
}
