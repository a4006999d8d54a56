//! Small histories of one group, with and without what varies by itself.

mod doubts;
mod responses;

use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::*;
use crate::history::json::value;
use crate::{OpType, Process, Value};

const READ: &str = "GET {group}";

/// A history with the one group `g1`.
#[derive(Default)]
struct History(Vec<Op>);

impl History {
    fn new(empty: Json, ignore: Json) -> History {
        let mut history = History::default();
        history.event(GRAMMAR, value(&json!({ "ignore": ignore })).unwrap());
        history.dump(empty);
        history
    }

    fn event(&mut self, f: &'static str, value: Value) -> &mut Self {
        let process = Process::Named(if f == "kill" { "nemesis" } else { "harness" }.into());
        self.0.push(Op {
            process,
            f: f.into(),
            kind: OpType::Info,
            value,
            ..Op::default()
        });
        self
    }

    fn call(
        &mut self,
        node: &'static str,
        f: &'static str,
        sent: Json,
        end: (OpType, Json),
    ) -> &mut Self {
        for (kind, json) in [(OpType::Invoke, sent), end] {
            let (key, node, value) = (
                Some(Value::str("g1")),
                Some(node.into()),
                value(&json).unwrap(),
            );
            self.0.push(Op {
                kind,
                f: f.into(),
                key,
                node,
                value,
                ..Op::default()
            });
        }
        self
    }

    fn op(&mut self, kind: OpType, response: Json) -> &mut Self {
        self.call("n1", "ADD", json!("ADD g1"), (kind, json!([response])))
    }

    fn dump(&mut self, response: Json) -> &mut Self {
        self.call(
            "n1",
            DUMP,
            Json::Null,
            (OpType::Ok, json!({ READ: response })),
        )
    }

    fn on(&mut self, node: &'static str, how: &str, response: Json) -> &mut Self {
        self.call(
            node,
            DUMP,
            json!(how),
            (OpType::Ok, json!({ READ: response })),
        )
    }

    /// Each dump has the number of operations before it.
    fn instances(
        &mut self,
        count: usize,
        responses: &[Json],
        dumps: &[(usize, Json)],
    ) -> &mut Self {
        let dumps = dumps.iter().map(|(operations, it)| {
            (
                Position {
                    operations: *operations,
                    clock_steps: 0,
                },
                value(&json!({ READ: it })).unwrap(),
            )
        });
        let replay = Replay {
            group: "g1".to_owned(),
            responses: responses
                .iter()
                .map(|it| value(&json!([it])).unwrap())
                .collect(),
            dumps: dumps.collect(),
            ..Replay::default()
        };
        (0..count).fold(self, |it, _| {
            it.event(REFERENCE, replay.clone().into_value())
        })
    }

    fn report(&self) -> Report {
        let mut checker = Box::<Dumps>::default();
        for (index, op) in (0..).zip(&self.0) {
            let op = Op {
                index,
                ..op.clone()
            };
            match op.process.client() {
                Some(process) => checker.take(CallId { number: 0, process }, &op).unwrap(),
                None => checker.event(&op),
            }
        }
        checker.finish(&Budget::unlimited())
    }

    fn verdict(&self) -> &'static str {
        let report = self.report();
        report
            .findings
            .first()
            .map_or(report.validity.name(), |it| it.anomaly)
    }
}

/// One operation and its dump, on which this many reference instances agree.
fn written(state: Json, instances: usize, ignore: Json) -> History {
    let mut history = History::new(Json::Null, ignore);
    history
        .op(OpType::Ok, json!("OK"))
        .dump(state.clone())
        .instances(instances, &[json!("OK")], &[(1, state)]);
    history
}

#[test]
fn a_difference_that_could_be_chance_needs_enough_instances() {
    for (later, needed) in [(json!([1]), 0), (json!([1, 3]), 6), (json!([2, 1]), 12)] {
        for instances in 0..14 {
            let expected = if instances < needed { "unknown" } else { CHANGED };
            assert_eq!(
                written(json!([1, 2]), instances, json!([]))
                    .dump(later.clone())
                    .verdict(),
                expected
            );
        }
    }
}

#[test]
fn data_may_change_only_with_an_operation_or_a_step_of_the_clock() {
    let history = || written(json!(1), 6, json!([]));
    assert_eq!(
        history()
            .event(CLOCK_STEP, 5.into())
            .dump(Json::Null)
            .verdict(),
        "valid"
    );
    assert_eq!(
        history()
            .op(OpType::Fail, Json::Null)
            .dump(json!(2))
            .verdict(),
        CHANGED
    );
    let done = (OpType::Ok, json!(["OK"]));
    assert_eq!(
        history()
            .call("n1", ADMIN, json!("COMPACT"), done)
            .dump(json!(2))
            .verdict(),
        CHANGED
    );
    let vanishes = [(1, json!(1)), (1, Json::Null)];
    assert_eq!(
        history()
            .dump(Json::Null)
            .instances(1, &[json!("OK")], &vanishes)
            .verdict(),
        CHANGED
    );
}

#[test]
fn a_replica_may_catch_up_but_a_retry_forgives_no_other_node() {
    let mut history = written(json!(1), 1, json!([]));
    assert_eq!(
        history
            .on("n2", LOCAL, Json::Null)
            .on("n1", LOCAL, json!(1))
            .verdict(),
        REPLICAS_DIFFER
    );
    assert_eq!(history.on("n3", RETRY, json!(1)).verdict(), REPLICAS_DIFFER);
    assert_eq!(history.on("n2", RETRY, json!(1)).verdict(), "valid");
}

#[test]
fn a_read_with_a_remembered_value_can_show_a_change() {
    for (second, why) in [(1, "no operation has changed"), (2, "no dump was compared")] {
        let mut history = History::new(Json::Null, json!([]));
        for value in [1, second] {
            let dump = (OpType::Ok, json!({ READ: null, "GET {id#0}": value }));
            history
                .op(OpType::Ok, Json::Null)
                .call("n1", DUMP, Json::Null, dump);
        }
        assert!(history.report().unknown.unwrap().contains(why), "{why}");
    }
}

#[test]
fn a_pass_needs_a_changed_dump_before_a_fault_and_a_reference() {
    let mut late = History::new(Json::Null, json!([]));
    late.event(
        "kill",
        value(&json!({ "event": "end", "what": "kill n1" })).unwrap(),
    );
    late.0.extend(written(json!(1), 1, json!([])).0);
    for (history, why) in [
        (
            written(Json::Null, 1, json!([])),
            "no operation has changed",
        ),
        (
            written(json!(1), 1, json!([{ "request": "*" }])),
            "no operation has changed",
        ),
        (written(json!(1), 0, json!([])), "no dump was compared"),
        (
            written(
                json!(1),
                1,
                json!([{ "request": "*", "only": "reference" }]),
            ),
            "between reference instances",
        ),
        (late, "before the last fault"),
    ] {
        let report = history.report();
        assert!(
            report.shows_nothing && report.unknown.unwrap().contains(why),
            "{why}"
        );
    }
}

#[test]
fn crash_states_never_come_too_early() {
    let mut history = History::default();
    history.event(
        "kill",
        value(&json!({ "event": "end", "what": "n1" })).unwrap(),
    );
    history.0[0].f = "crash-states".into();
    history.0.extend(written(json!(1), 1, json!([])).0);
    assert_eq!(history.verdict(), "valid");
}

#[test]
fn a_random_response_ends_the_comparison_with_the_reference_only() {
    let mut history = History::new(Json::Null, json!([]));
    history
        .op(OpType::Ok, json!(0))
        .dump(json!(0))
        .op(OpType::Ok, json!(1))
        .dump(json!(1));
    let mut replayed = |count, n: u8| {
        history
            .instances(
                count,
                &[json!(0), json!(n)],
                &[(1, json!(0)), (2, json!(n))],
            )
            .verdict()
    };
    assert_eq!([replayed(6, 2), replayed(1, 3)], [DIFFERS, "valid"]);
    assert_eq!(
        history.report().figures["varying"],
        json!(["`ADD` between instances"])
    );
    assert_eq!(history.dump(json!(2)).verdict(), CHANGED);
}

#[test]
fn a_choice_among_written_values_is_random_but_a_new_id_is_not() {
    for (returned, expected) in [(["a", "b", "c"], "valid"), (["x", "y", "z"], DIFFERS)] {
        let [own, first, others] = returned.map(|it| json!({ "key": it }));
        let mut history = History::new(Json::Null, json!([]));
        history
            .call("n1", "PUT", json!("PUT g1 a b c"), (OpType::Ok, json!([0])))
            .dump(json!(0));
        history.op(OpType::Ok, own).dump(json!(1));
        let dumps = [(1, json!(0)), (2, json!(2))];
        history
            .instances(1, &[json!(0), first], &dumps)
            .instances(5, &[json!(0), others], &dumps);
        assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn a_node_whose_copy_was_never_read_is_named() {
    let mut history = written(json!(1), 1, json!([]));
    history
        .on("n1", LOCAL, json!(1))
        .call("n2", DUMP, json!(LOCAL), (OpType::Fail, Json::Null));
    assert_eq!(history.report().figures["unread_nodes"], json!(["n2"]));
    for (error, unread) in [("no copy", &["n2"][..]), (LEFT_TO_LEADER, &["n1", "n2"])] {
        history.call("n1", DUMP, json!(LOCAL), (OpType::Fail, Json::Null));
        history.0.last_mut().unwrap().error = value(&json!(["declined", error]));
        assert_eq!(history.report().figures["unread_nodes"], json!(unread));
    }
}

#[test]
fn rows_under_random_ids_are_still_compared() {
    let rows = |instance: usize, values: &[u8]| {
        Json::from_iter(values.iter().enumerate().map(|(at, it)| {
            let id = format!("{instance}-{}", (at + instance) % 2);
            (id.clone(), json!({ "id": id, "n": it }))
        }))
    };
    for (values, expected) in [(&[1, 2][..], "valid"), (&[1, 3], DIFFERS), (&[1], DIFFERS)] {
        let mut history = History::new(json!({}), json!([]));
        history.op(OpType::Ok, json!(0)).dump(rows(0, values));
        for instance in 1..=6 {
            history.instances(1, &[json!(0)], &[(1, rows(instance, &[1, 2]))]);
        }
        assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn what_was_always_refused_is_named() {
    let mut history = History::new(json!({ ERROR: "a" }), json!([]));
    let report = history.op(OpType::Ok, json!([1, { ERROR: "b" }])).report();
    assert_eq!(
        report.figures["never_succeeded"],
        json!(["`ADD`", "`GET {group}`"])
    );
}

fn response() -> impl Strategy<Value = Json> {
    let leaf = prop_oneof![
        Just(Json::Null),
        (0..3).prop_map(Json::from),
        Just(json!("x"))
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        let name = proptest::sample::select(&["a", "b", "c/d"][..]);
        prop_oneof![
            proptest::collection::vec(inner.clone(), 0..3).prop_map(Json::from),
            proptest::collection::vec((name, inner), 0..3).prop_map(Json::from_iter),
        ]
    })
}

/// The state of a set whose ids are its instance's own, whose order depends on the process, and
/// which tells the time.
fn set(size: usize, instance: usize, process: usize, time: usize) -> Json {
    let mut rows =
        Vec::from_iter((0..size).map(|it| json!({ "n": it, "id": 100 * instance + it })));
    rows.rotate_left(process % size.max(1));
    json!({ "rows": rows, "time": time })
}

proptest! {
    #[test]
    fn any_difference_is_found_and_the_printed_entries_end_it(before in response(), after in response()) {
        let mut ignore = Vec::new();
        let state = |it: &Json| json!({ "state": it });
        while let Some(found) = written(state(&before), 12, json!(ignore)).dump(state(&after)).report().findings.first() {
            let entry = found.details["ignore"].as_str().unwrap().to_owned();
            let quoted = |entry: String, key| entry.replace(&format!("{key} ="), &format!("\"{key}\":"));
            let entry: Json = serde_json::from_str(&["request", "field", "only"].iter().fold(entry, quoted)).unwrap();
            prop_assert!(!ignore.contains(&entry), "{entry} has not helped");
            ignore.push(entry);
        }
        prop_assert_eq!(ignore.is_empty(), before == after);
    }

    #[test]
    fn only_the_data_decides_among_ids_orders_and_times(
        added in 1..5_usize, found in 0..7_usize, is_interrupted: bool, keeps_ids: bool, process in 0..5_usize,
    ) {
        let mut history = History::new(set(0, 0, 0, 0), json!([]));
        (0..added).fold(&mut history, |it, id| it.op(OpType::Ok, json!({ "id": id }))).dump(set(added, 0, 0, 1));
        if is_interrupted {
            history.op(OpType::Info, Json::Null);
        }
        history.dump(set(found, if keeps_ids { 0 } else { 99 }, process, 2));
        for instance in 1..=12 {
            let responses = Vec::from_iter((0..=added).map(|it| json!({ "id": 100 * instance + it })));
            let dumps = [(added, 3), (added, 4), (added + 1, 5)].map(|(size, time)| (size, set(size, instance, instance, time)));
            history.instances(1, &responses, &dumps);
        }
        let expected = match is_interrupted {
            true if found == added || found == added + 1 => "valid",
            true => PARTIAL,
            false if found == added && keeps_ids => "valid",
            false => CHANGED,
        };
        prop_assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn a_subject_has_only_the_names_that_the_store_has_chosen() {
    for (name, subject) in [
        ("lag", "GET @ readers/lag"),
        ("ADD", "GET @ readers"),
        ("a7", "GET @ readers"),
    ] {
        let mut history = History::new(Json::Null, json!([]));
        history
            .op(OpType::Ok, json!(1))
            .dump(json!({ "readers": { name: [1] } }))
            .dump(json!({ "readers": { name: [] } }));
        assert_eq!(history.report().findings[0].subject(), Some(subject));
    }
}

#[test]
fn after_an_unknown_outcome_the_nodes_must_agree_once_they_were_waited_for() {
    for (how, other, expected) in [
        (RETRY, 1, REPLICAS_DIFFER),
        (RETRY, 2, "valid"),
        (LOCAL, 1, "valid"),
    ] {
        let mut history = History::new(Json::Null, json!([]));
        history
            .op(OpType::Ok, json!(0))
            .dump(json!(1))
            .op(OpType::Info, Json::Null);
        history.on("n1", how, json!(2)).on("n2", how, json!(other));
        history.instances(6, &[json!(0), json!(0)], &[(1, json!(1)), (2, json!(2))]);
        assert_eq!(history.verdict(), expected);
    }
}

#[test]
fn a_finding_has_a_read_as_it_was_sent() {
    let mut history = History::new(Json::Null, json!([]));
    history.op(OpType::Ok, json!(7));
    for found in [json!(1), Json::Null] {
        let sent = json!({ COPY: null, SENT: { "GET {id#0}": "GET 7" } });
        history.call(
            "n1",
            DUMP,
            sent,
            (OpType::Ok, json!({ "GET {id#0}": found })),
        );
    }
    assert_eq!(history.report().findings[0].details["request"], "GET 7");
}
