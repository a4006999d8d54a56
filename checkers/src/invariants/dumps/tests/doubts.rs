//! Histories whose differences do not count, or which lack a comparison.

use super::*;

#[test]
fn a_refusal_that_also_comes_without_faults_must_not_have_met_a_good_operation() {
    for (error, expected) in [("stale version 7", "unknown"), ("not the leader", "valid")] {
        let mut history = written(json!(1), 1, json!([]));
        history.op(OpType::Fail, Json::Null);
        let index = history.0.len() as u64 - 1;
        history.0[index as usize].error = value(&json!(["unavailable", error]));
        history.op(OpType::Ok, json!("OK"));
        let replay = Replay {
            group: "g1".to_owned(),
            refusals: vec![(0, Some("stale version 3".to_owned())), (index, None)],
            ..Replay::default()
        };
        assert_eq!(
            history.event(REFERENCE, replay.into_value()).verdict(),
            expected
        );
    }
}

#[test]
fn no_difference_counts_if_ids_are_shared_or_lifetimes_ignore_the_clock() {
    let dumps = [json!(1), Json::Null]
        .map(|dump| (Position::default(), value(&json!({ READ: dump })).unwrap()));
    let replay = Replay {
        group: "g1".to_owned(),
        ..Replay::default()
    };
    for (replay, advice) in [
        (
            Replay {
                shared_read: Some("GET 7".to_owned()),
                ..replay.clone()
            },
            "`without`",
        ),
        (
            Replay {
                has_lifetime: true,
                dumps: dumps.into(),
                ..replay
            },
            "`clock-steps-ms`",
        ),
    ] {
        let mut history = written(json!(1), 1, json!([]));
        assert_eq!(history.dump(Json::Null).verdict(), CHANGED);
        let report = history.event(REFERENCE, replay.into_value()).report();
        assert!(report.unknown.unwrap().contains(advice));
    }
}

#[test]
fn an_id_may_be_given_again_after_a_restart_only_if_it_was_freed() {
    let read = |history: &mut History, response: &Json| {
        let sent = json!({ COPY: null, SENT: { READ: "GET 7" } });
        history.call("n1", DUMP, sent, (OpType::Ok, json!({ READ: response })));
    };
    for (state, is_shared, expected) in [
        (json!({ ERROR: "404" }), true, "unknown"),
        (json!({ ERROR: "404" }), false, CHANGED),
        (json!(["own"]), true, CHANGED),
    ] {
        let mut history = History::new(Json::Null, json!([]));
        history.op(OpType::Ok, json!(7));
        read(&mut history, &state);
        history.event(
            "kill",
            value(&json!({ "event": "begin", "what": "kill" })).unwrap(),
        );
        let other = history.0.len();
        if is_shared {
            history.op(OpType::Ok, json!(7));
            read(&mut history, &json!([1, 2]));
        }
        history.0[other..]
            .iter_mut()
            .for_each(|op| op.key = Some(Value::str("g2")));
        read(&mut history, &json!([1, 2]));
        history.instances(6, &[json!(7)], &[(1, state)]);
        assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn a_group_may_get_its_own_freed_id_again() {
    let (gone, item) = (json!({ ERROR: "404" }), json!("item"));
    let dump = |older: &Json| json!({ "GET {id#0}": item, "GET {id#1}": older });
    // The reference instance gives the ids 7 and `second`.
    for (second, older, expected) in [
        (8, &gone, "unknown"),
        (8, &json!("old"), DIFFERS),
        (7, &gone, DIFFERS),
    ] {
        let mut history = History::new(Json::Null, json!([]));
        let sent = json!({ COPY: null, SENT: { "GET {id#0}": "GET 7", "GET {id#1}": "GET 7" } });
        history.op(OpType::Ok, json!(7)).op(OpType::Ok, json!(7));
        history.call("n1", DUMP, sent, (OpType::Ok, dump(&item)));
        let position = Position {
            operations: 2,
            clock_steps: 0,
        };
        let replay = Replay {
            group: "g1".to_owned(),
            responses: [7, second].map(|id| value(&json!([id])).unwrap()).into(),
            dumps: vec![(position, value(&dump(older)).unwrap())],
            ..Replay::default()
        };
        for _ in 0..INSTANCES_MIN {
            history.event(REFERENCE, replay.clone().into_value());
        }
        assert_eq!(history.verdict(), expected, "{second} {older}");
    }
}

#[test]
fn an_operation_of_unknown_outcome_may_have_got_a_freed_id() {
    for (shown, expected) in [("newer", "unknown"), ("older", CHANGED)] {
        let mut history = History::new(Json::Null, json!([]));
        let read = |history: &mut History, response: Json| {
            let sent = json!({ COPY: null, SENT: { READ: "GET 7" } });
            history.call("n1", DUMP, sent, (OpType::Ok, json!({ READ: response })));
        };
        history.call("n1", "ADD", json!("ADD older"), (OpType::Ok, json!([7])));
        read(&mut history, Json::Null);
        let other = history.0.len();
        history.call("n1", "ADD", json!("ADD newer"), (OpType::Info, Json::Null));
        for op in &mut history.0[other..] {
            op.key = Some(Value::str("g2"));
        }
        read(&mut history, json!(shown));
        history.instances(6, &[json!(7)], &[(1, Json::Null)]);
        assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn an_error_that_ends_once_the_store_serves_is_no_response() {
    let loading = json!({ ERROR: "400 loading" });
    for (comes_again, expected) in [(false, "unknown"), (true, CHANGED)] {
        let mut history = History::new(loading.clone(), json!([]));
        (0..8).fold(&mut history, |history, _| {
            history.op(OpType::Ok, loading.clone())
        });
        history.dump(loading.clone()).dump(json!(1));
        if comes_again {
            history.op(OpType::Ok, loading.clone());
        }
        assert_eq!(history.verdict(), expected);
    }
}

/// Each operation writes and returns a state, on which the second instance once disagrees.
fn verdict_with(
    request: impl Fn(usize) -> String,
    state: impl Fn(usize) -> Json,
    wrong: Json,
) -> &'static str {
    let mut history = History::new(Json::Null, json!([]));
    let mut states = Vec::from_iter((0..24).map(state));
    for (at, state) in states.iter().enumerate() {
        history.call(
            "n1",
            "PUT",
            json!(request(at)),
            (OpType::Ok, json!([state])),
        );
    }
    let own = states.clone();
    states[23] = wrong;
    history
        .dump(json!(1))
        .instances(1, &states, &[(24, json!(1))])
        .instances(12, &own, &[(24, json!(1))]);
    history.verdict()
}

#[test]
fn flags_fractions_and_the_order_of_writes_are_no_noise() {
    let flag = |at| json!({ "flag": at % 2 == 0 });
    assert_eq!(
        verdict_with(|at| flag(at).to_string(), flag, flag(0)),
        DIFFERS
    );
    assert_eq!(
        verdict_with(|_| "PUT".to_owned(), |_| flag(1), flag(0)),
        "valid"
    );
    let price = |_| json!({ "price": 32.5004 });
    assert_eq!(
        verdict_with(
            |_| "price=32.5".to_owned(),
            price,
            json!({ "price": 32.4996 })
        ),
        DIFFERS
    );
    let list = |at| json!([format!("one{at}"), format!("two{at}")]);
    assert_eq!(
        verdict_with(|at| list(at).to_string(), list, json!(["two23", "one23"])),
        "unknown"
    );
}

#[test]
fn an_unknown_outcome_may_change_between_two_rounds_of_final_dumps() {
    let mut history = History::new(Json::Null, json!([]));
    history.op(OpType::Ok, json!(0)).dump(json!(1));
    history.op(OpType::Info, Json::Null);
    for (state, how) in [(1, LOCAL), (1, RETRY), (2, LOCAL), (2, RETRY)] {
        history.on("n1", how, json!(state));
        history.on("n2", how, json!(state));
    }
    history.instances(6, &[json!(0), json!(0)], &[(1, json!(1)), (2, json!(2))]);
    assert_eq!(history.verdict(), "valid");
}

#[test]
fn a_time_among_the_columns_of_a_row_is_noise() {
    let row = |at| json!({ "row": [100 + at, 200 + at, 5000] });
    let later = json!({ "row": [123, 223, 5001] });
    assert_eq!(verdict_with(|_| "PUT".to_owned(), row, later), "valid");
}

#[test]
fn a_time_that_follows_from_a_written_lifetime_is_noise() {
    let expiry = |minute: usize| json!({ "expires": format!("16:{}:07", 10 + minute) });
    let mut history = History::new(Json::Null, json!([]));
    for minute in 0..24 {
        history.op(OpType::Ok, expiry(minute));
    }
    let later = |minute: usize| json!({ "expires": format!("16:{}:5{}", 10 + minute + minute / 23, minute % 9) });
    history.dump(json!(1));
    history.instances(1, &Vec::from_iter((0..24).map(later)), &[(24, json!(1))]);
    history.instances(6, &Vec::from_iter((0..24).map(expiry)), &[(24, json!(1))]);
    assert_eq!(history.verdict(), "valid");
}

#[test]
fn written_data_within_a_varying_text_is_no_noise() {
    // The first instance has other timings and suffixes, and the last request gets `last`.
    let verdict = |text: fn(usize, usize) -> String, last: usize| {
        let states =
            |salt: usize| Vec::from_iter((0..24).map(|at| json!({ "doc": text(at, salt + at) })));
        let mut own = states(100);
        own[23] = json!({ "doc": text(last, 7) });
        let mut history = History::new(Json::Null, json!([]));
        for (at, state) in own.iter().enumerate() {
            let request = json!(format!("PUT {} word{at}", 400 + at));
            history.call("n1", "PUT", request, (OpType::Ok, json!([state])));
        }
        history
            .dump(json!(1))
            .instances(1, &states(200), &[(24, json!(1))]);
        history
            .instances(12, &states(300), &[(24, json!(1))])
            .verdict()
    };
    let texts: [fn(usize, usize) -> String; 2] = [
        |at, salt| format!("{} (0.{salt} ms)", 400 + at),
        |at, salt| format!("word{at}-q{salt}"),
    ];
    for text in texts {
        assert_eq!([23, 5].map(|last| verdict(text, last)), ["valid", DIFFERS]);
    }
}

#[test]
fn a_choice_that_is_nearly_always_the_same_is_not_random() {
    // Every `period`th instance pops the other value, as the store has.
    for (period, expected) in [(2, "valid"), (12, "unknown")] {
        let mut history = History::new(Json::Null, json!([]));
        history.call(
            "n1",
            "PUT",
            json!("PUT one two six"),
            (OpType::Ok, json!([0])),
        );
        history
            .dump(json!(1))
            .op(OpType::Ok, json!("six"))
            .op(OpType::Ok, json!("two"));
        for instance in 1..=12 {
            let popped = if instance % period == 0 { "two" } else { "one" };
            history.instances(
                1,
                &[json!(0), json!("six"), json!(popped)],
                &[(1, json!(1))],
            );
        }
        assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn revisions_that_look_like_written_numbers_are_no_choice() {
    let mut history = History::new(Json::Null, json!([]));
    let responses = |first: u8| [first, first + 20, first + 40].map(|rev| json!({ "rev": rev }));
    for response in responses(1) {
        history.call(
            "n1",
            "PUT",
            json!("PUT g1 2 3"),
            (OpType::Ok, json!([response])),
        );
    }
    history.dump(json!("lost"));
    for (count, first) in [(1, 2), (5, 3)] {
        history.instances(count, &responses(first), &[(3, json!("kept"))]);
    }
    assert_eq!(history.verdict(), DIFFERS);
}

#[test]
fn the_order_of_lines_is_learned_although_their_revisions_vary() {
    for (on_others, expected) in [("b 8\na 7", "valid"), ("a 7\nb 8", CHANGED)] {
        let mut history = History::new(Json::Null, json!([]));
        history.call("n1", "PUT", json!("PUT a b"), (OpType::Ok, json!([0])));
        history.dump(json!("a 1\nb 2")).dump(json!("b 2\na 1"));
        history.instances(1, &[json!(0)], &[(1, json!("a 4\nb 5"))]);
        history.instances(12, &[json!(0)], &[(1, json!(on_others))]);
        assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn what_follows_from_ids_or_from_an_ignored_order_is_noise() {
    let verdict = |[own, later, first, other]: [Json; 4]| {
        let mut history = History::new(Json::Null, json!([]));
        history.call(
            "n1",
            "PUT",
            json!("PUT one two"),
            (OpType::Ok, json!(["OK"])),
        );
        history
            .dump(own)
            .dump(later)
            .instances(1, &[json!("OK")], &[(1, first)]);
        history
            .instances(12, &[json!("OK")], &[(1, other)])
            .verdict()
    };
    let by_id = |id: usize, last| json!({ id.to_string(): "one", (id + 1).to_string(): last });
    assert_eq!(verdict([1, 1, 2, 7].map(|id| by_id(id, "two"))), "valid");
    let changed = [(1, "one"), (1, "one"), (2, "two"), (7, "two")];
    assert_eq!(verdict(changed.map(|(id, last)| by_id(id, last))), DIFFERS);
    let listed = |all: [&str; 2], etag: i64| json!({ "all": all, "etag": etag });
    let [ab, ba] = [listed(["one", "two"], 71), listed(["two", "one"], 93)];
    assert_eq!(
        verdict([ab.clone(), ba.clone(), ab.clone(), ba.clone()]),
        "valid"
    );
    assert_eq!(
        verdict([ab.clone(), listed(["one", "two"], 5), ab, ba]),
        CHANGED
    );
}

#[test]
fn members_of_a_set_may_have_the_same_parts() {
    for pair in [
        ["-1", "1"],
        ["1.5", "5.1"],
        ["a-b", "a_b"],
        ["a=1,b=2", "a=2,b=1"],
    ] {
        let ignore = json!([{ "request": "*", "only": "order" }]);
        let mut history = written(json!(pair), 12, ignore);
        assert_eq!(history.dump(json!([pair[1], pair[0]])).verdict(), "valid");
    }
}

#[test]
fn unrelated_groups_tell_whether_the_operations_decide_a_flag() {
    let note = |flag: bool| json!({ "text": "abc", "flag": flag });
    let missing = |flag: bool| json!({ "text": null, "flag": flag });
    for ([before, after], others, expected) in [
        (
            [note(true), note(false)],
            [note(true), note(true)],
            "unknown",
        ),
        (
            [note(true), note(false)],
            [note(true), missing(false)],
            "unknown",
        ),
        (
            [note(true), note(false)],
            [note(true), note(false)],
            CHANGED,
        ),
        (
            [missing(true), missing(false)],
            [note(false), missing(false)],
            CHANGED,
        ),
    ] {
        let mut history = History::new(missing(false), json!([]));
        history
            .op(OpType::Ok, json!(0))
            .dump(before.clone())
            .dump(after);
        history.instances(6, &[json!(0)], &[(1, before)]);
        for other in others.iter().cycle().take(16) {
            let replay = Replay {
                group: "g9".to_owned(),
                operations: vec![("ADD".to_owned(), "ADD g9".to_owned())],
                responses: vec![value(&json!([0])).unwrap()],
                dumps: vec![(Position::default(), value(&json!({ READ: other })).unwrap())],
                ..Replay::default()
            };
            history.event(REFERENCE, replay.into_value());
        }
        assert_eq!(history.verdict(), expected, "{others:?}");
    }
}
