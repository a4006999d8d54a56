//! What grammars draw, and which ones are refused.

use std::collections::{BTreeMap, BTreeSet};

use faultbench_checkers::history::json;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Value as Json, json};

use super::*;

fn generator(mut fields: Json) -> Result<Generator, GrammarError> {
    for (field, default) in [("ops", "SET {group} 1"), ("dump", "GET {group}")] {
        fields
            .as_object_mut()
            .unwrap()
            .entry(field)
            .or_insert(json!([default]));
    }
    Generator::of(&serde_json::from_value(fields).unwrap(), None)
}

/// The operations of several runs.
fn operations(fields: Json) -> Vec<Vec<Operation>> {
    let (loads, mut runner) = (
        generator(fields).unwrap().load(400, 2),
        TestRunner::deterministic(),
    );
    let run = |_| {
        let load = loads
            .new_tree(&mut runner)
            .unwrap()
            .current()
            .unwrap()
            .into_iter();
        load.filter_map(|(_, it)| if let GrammarCall::Op(it) = it { Some(it) } else { None })
            .collect()
    };
    (0..12).map(run).collect()
}

#[test]
fn what_a_burst_changes_is_dumped_after_its_clock_step_and_again_before_the_next_change() {
    let generator = generator(json!({ "clock-steps-ms": [11] })).unwrap();
    let (mut runner, mut clock_steps) = (TestRunner::deterministic(), 0);
    for (size, clients) in [(1, 1), (7, 2), (200, 8), (900, 3)] {
        let bursts = Vec::from_iter((0..4).map(|at| at * size..(at + 1) * size));
        let loads = generator.load_with_bursts(4 * size, clients, bursts);
        let load = loads.new_tree(&mut runner).unwrap().current().unwrap();
        assert_eq!(load.len() as u64, 4 * size);
        let (mut before_fault, mut owners) = (BTreeSet::new(), BTreeMap::new());
        for burst in load.chunks(size as usize) {
            let (mut changed, mut undumped) = (BTreeSet::new(), BTreeSet::new());
            for (client, call) in burst {
                match call {
                    GrammarCall::Op(operation) => {
                        assert!(before_fault.is_empty());
                        changed.insert(operation.group);
                        undumped.insert(operation.group);
                    }
                    GrammarCall::Dump(dump) => {
                        before_fault.remove(&dump.group);
                        undumped.remove(&dump.group);
                    }
                    _ => {
                        clock_steps += 1;
                        undumped.clone_from(&changed);
                    }
                }
                assert_eq!(owners.entry(call.group()).or_insert(client), &client);
            }
            assert!(undumped.is_empty() && (size < 100 || !changed.is_empty()));
            before_fault = changed;
        }
    }
    assert!(clock_steps > 0);
}

#[test]
fn each_placeholder_gives_the_same_texts_in_operations_and_in_dumps() {
    for (text, expected) in [
        ("x {a}", "x 1|x 2"),
        ("x {a?}", "x|x 1|x 2"),
        ("{a}-{a=}", "1-1|2-2"),
        ("{a*1..2,}", "1|2|1,1|1,2|2,1|2,2"),
        ("{a*2}", "1 1|1 2|2 1|2 2"),
        ("{a*2.}", "1.1|1.2|2.1|2.2"),
        ("{-1..1}", "-1|0|1"),
        (r#"{"é":{a},"b":{}}"#, r#"{"é":1,"b":{}}|{"é":2,"b":{}}"#),
        (r"\{a} {1,2} {{group}}", "{a} {1,2} {{group}}"),
    ] {
        let fields = json!({ "ops": [text], "dump": [text], "rules": { "a": ["1", "2"] } });
        let expected = BTreeSet::from_iter(expected.split('|'));
        let drawn = operations(fields.clone()).concat();
        assert_eq!(
            BTreeSet::from_iter(drawn.iter().map(|it| &*it.text)),
            expected
        );
        let dump = generator(fields)
            .unwrap()
            .dump(Group(1), &Remembered::default());
        assert_eq!(
            BTreeSet::from_iter(dump.reads.iter().map(|it| it.0)),
            expected
        );
    }
}

#[test]
fn a_wrong_grammar_names_its_entry() {
    for (fields, keys, entry, problem) in [
        (
            json!({ "ops": ["a", "{b}"] }),
            "ops",
            Some(1),
            "no rule `b`",
        ),
        (json!({ "ops": [] }), "ops", None, "at least one"),
        (json!({ "dump": [] }), "dump", None, "at least one"),
        (
            json!({ "ops": ["{9..1}"] }),
            "ops",
            Some(0),
            "the lower one first",
        ),
        (
            json!({ "first": ["a", "{letters:2000000}"] }),
            "first",
            Some(1),
            "1048576",
        ),
        (
            json!({ "dump": ["a", "{1..40} {1..40}"] }),
            "dump",
            Some(1),
            "1000 reads",
        ),
        (
            json!({ "rules": { "a": ["1", "{b}"], "b": ["({b})"] } }),
            "rules.b",
            Some(0),
            "does not end",
        ),
        (
            json!({ "rules": { "a": ["1", "{a*}"] } }),
            "rules.a",
            Some(1),
            "{NAME*1..3}",
        ),
        (
            json!({ "rules": { "group": ["1"] } }),
            "rules.group",
            None,
            "taken",
        ),
        (
            json!({ "per-group": ["a"] }),
            "per-group",
            Some(0),
            "no rule `a`",
        ),
    ] {
        let error = generator(fields).err().unwrap();
        assert_eq!((&*error.keys.join("."), error.entry), (keys, entry));
        assert!(error.problem.contains(problem), "{error}");
    }
}

#[test]
fn runs_drop_alternatives_and_groups_keep_their_choice() {
    let runs = operations(json!({
        "ops": ["AA {kind}", "BB {kind}", "read {kind}", "DD {kind}", "EE {kind}{soon}"],
        "rules": { "kind": ["1", "2"], "soon": [""] },
        "per-group": ["kind"], "without": ["DD"], "needs-clock": ["soon"],
    }));
    let names = |run: &[Operation]| BTreeSet::from_iter(run.iter().map(|it| it.name));
    assert_eq!(names(&runs.concat()), ["AA", "BB", "READ"].into());
    assert!(runs.iter().all(|it| names(it).len() == 3));
    let dropping =
        |run: &[Operation]| Vec::from_iter(run.iter().filter(|it| it.group.0 % 4 != 1).cloned());
    assert!(runs.iter().any(|it| names(&dropping(it)).len() < 3));
    for run in &runs {
        let mut kinds = BTreeMap::new();
        for it in run {
            let kind = it.text.chars().last();
            assert_eq!(*kinds.entry(it.group).or_insert(kind), kind);
        }
    }
}

#[test]
fn a_skipped_operation_is_not_sent_in_a_script_but_an_argument_with_its_name_is() {
    let runs = operations(json!({
        "ops": ["{command}", "EVAL script {command}"],
        "rules": { "command": ["GET 1", "BITS 1 {step}"], "step": ["GET 2"] },
        "without": ["GET"],
    }));
    let texts = BTreeSet::from_iter(runs.iter().flatten().map(|it| it.text.as_str()));
    assert_eq!(texts, ["BITS 1 GET 2", "EVAL script BITS 1 GET 2"].into());
}

#[test]
fn an_operation_and_a_dump_use_an_earlier_response() {
    let fields = json!({
        "ops": ["BEGIN\n{create}", "DELETE {id}"],
        "dump": ["LIST {group}", "GET {id}"],
        "rules": { "create": ["CREATE"] },
        "remember": { "id": { "from": "create", "pointer": "/id" } },
    });
    let (generator, drawn) = (
        generator(fields.clone()).unwrap(),
        operations(fields).concat(),
    );
    let named = |name| drawn.iter().find(|it| it.name == name).unwrap();
    let mut remembered = generator.remembered();
    assert_eq!(remembered.fill(named("DELETE")), None);
    remembered.note(
        named("BEGIN"),
        &json::value(&json!([{ "id": 1 }, { "id": 7 }])).unwrap(),
    );
    assert_eq!(remembered.fill(named("DELETE")).unwrap().sent, "DELETE 7");
    let dump = GrammarCall::Dump(generator.dump(Group(3), &remembered));
    assert_eq!(dump.requests(), ["LIST g000003", "GET 7"]);
}

fn text() -> impl Strategy<Value = String> {
    let pieces = "{a}|{b}|{a?}|{b=}|{b*0..2,}|{|}|x|é|\n|\\|{0..9}|{letters:3}|{unique}|*|..";
    let pieces = proptest::sample::select(Vec::from_iter(pieces.split('|')));
    proptest::collection::vec(pieces, 0..3).prop_map(|it| it.concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn any_grammar_is_refused_or_gives_each_group_to_one_client(a in [text(), text()], b in [text(), text()]) {
        let Ok(generator) = generator(json!({ "ops": ["{a}"], "rules": { "a": a, "b": b } })) else {
            return Ok(());
        };
        let load = generator.load(12, 2).new_tree(&mut TestRunner::deterministic()).unwrap();
        let mut clients = BTreeMap::new();
        for (client, call) in load.current().unwrap() {
            prop_assert_eq!(*clients.entry(call.group()).or_insert(client), client);
            prop_assert_eq!(&serde_json::from_value::<GrammarCall>(json!(call)).unwrap(), &call);
            if let GrammarCall::Op(it) = call {
                prop_assert!(it.text.len() <= 1 << 20 && it.text.split('\n').all(|it| !it.is_empty()));
            }
        }
    }
}

#[test]
fn a_trial_blames_only_the_alternatives_that_make_their_requests_fail() {
    use faultbench_checkers::{Op, OpType, Process, Value};
    let trial = Trial::of(
        generator(json!({
            "ops": [{ "text": "SET {group} {flag?}", "weight": 200 }, "{other}", "SKIP {inner}"],
            "rules": { "flag": ["NX", "BAD"], "other": ["BAD {inner}"], "inner": ["a", "b"] },
            "without": ["SKIP"],
        }))
        .unwrap(),
    );
    let history = trial.calls().filter(|it| !it.is_read()).flat_map(|call| {
        let is_bad = call.value().as_name().unwrap().contains("BAD");
        let responses = Value::List(vec![if is_bad { refusal("syntax") } else { Value::Nil }]);
        [(OpType::Invoke, call.value()), (OpType::Ok, responses)].map(|(kind, value)| Op {
            process: Process::Client(0),
            f: call.f().into(),
            key: call.key(),
            kind,
            value,
            ..Op::default()
        })
    });
    let failed = trial.failed_rules(&Vec::from_iter(history)).unwrap();
    let failed = Vec::from_iter(failed.iter().map(|it| [&*it.rule, &*it.text, &*it.error]));
    assert_eq!(
        failed,
        [
            ["rules.flag", "BAD", "syntax"],
            ["rules.other", "BAD {inner}", "syntax"]
        ]
    );
    assert_eq!(trial.failed_rules(&[]), None);
}
