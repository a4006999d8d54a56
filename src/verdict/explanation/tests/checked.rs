//! Explains what real checkers find. The law of their findings is tested with them.

use faultbench_checkers::check::Params;
use faultbench_checkers::check::budget::Budget;
use faultbench_checkers::registry::model_named;

use super::*;

/// A function with its argument and its result.
type Call<'a> = [&'a str; 3];

/// The write goes to n1 at 1 s, and the read to n3 at 20 s. Fault `n` begins at `10 + n` seconds.
fn lost(model: &str, write: Call, read: Call, faults: &[FaultRecord]) -> Explanation {
    let mut text = String::new();
    for (at_s, node, [f, argument, result]) in [(1, 1, write), (20, 3, read)] {
        for (at_s, kind, value) in [(at_s, "invoke", argument), (at_s + 1, "ok", result)] {
            let who = format!(":time {} :process {node} :node \"n{node}\"", at_s * SECOND);
            text += &format!("{{{who} :type :{kind} :f :{f} :value {value}}}\n");
        }
    }
    let history = formats::open(Box::new(Cursor::new(text)), "", ReadOptions::default());
    let history = Vec::from_iter(history.unwrap().map(Result::unwrap));
    let mut check = model_named(model).unwrap().checker(&Params::default());
    for op in &history {
        check.push(op).unwrap();
    }
    let mut statistics = Collector::new().finish();
    statistics
        .windows
        .extend(faults.iter().map(|it| FaultWindow {
            fault: it.id.into(),
            family: it.family.into(),
            what: String::new(),
            begin: i64::from(10 + it.id) * SECOND,
            end: Some(i64::from(11 + it.id) * SECOND),
        }));
    let context = Context {
        words: &Words::default(),
        statistics: &statistics,
        faults,
        topology: Topology::default(),
        restarted_ns: None,
        clients_choose_nodes: false,
    };
    let findings = check.finish(&Budget::unlimited()).findings;
    context
        .explain(&findings, history.into_iter())
        .into_iter()
        .next()
        .expect(model)
}

const ADD: Call = ["add", "1", "1"];
const EMPTY: Call = ["read", "nil", "[]"];
const ZERO: Call = ["read", "nil", "0"];
const APPEND: Call = ["txn", "[[:append 99 1]]", "[[:append 99 1]]"];

#[test]
fn a_loss_names_the_reading_node_and_every_fault_since_the_write() {
    let (enqueue, drain) = (["enqueue", "1", "1"], ["drain", "nil", "[]"]);
    for (model, write, read) in [
        ("total-queue", enqueue, drain),
        ("queue", enqueue, drain),
        ("set", ADD, EMPTY),
        ("counter", ADD, ZERO),
        ("counter-bounds", ADD, ZERO),
        ("payments", ["pay", "1", "1"], ZERO),
        ("register", ["write", "1", "1"], ["read", "nil", "nil"]),
        (
            "storage",
            ["batch", "[[1 2]]", "[[1 2]]"],
            ["scan", "[0 9]", "[]"],
        ),
        ("bank", ["read", "nil", "[4 4]"], ["read", "nil", "[4 3]"]),
    ] {
        let faults = [record(1, "power"), record(10, "delay"), record(20, "pause")];
        let Explanation { title, text, .. } = lost(model, write, read, &faults);
        assert!(title.ends_with(" on n3"), "{model}: {title}");
        let named = faults.map(|it| text.contains(it.family));
        assert_eq!(named, [true, true, false], "{model}: {text}");
    }
}

#[test]
fn a_power_cut_that_discarded_nothing_does_not_explain_a_loss() {
    let stop = |id, family, node| FaultRecord {
        stopped: vec![NodeId(node)],
        lost_nothing: id == 1,
        ..record(id, family)
    };
    let faults = [stop(1, "power", 0), stop(2, "kill", 1), stop(3, "kill", 2)];
    for (count, expected) in [
        (1, "did no more than a kill"),
        (2, "first bad read: kill (12.00"),
        (3, "first bad read: kill (13.00"),
    ] {
        let text = lost("set", ADD, EMPTY, &faults[..count]).text;
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn a_shortened_transaction_keeps_its_wrong_step() {
    let others = String::from_iter((0..20).map(|key| format!("[:r {key} nil] ")));
    let steps = format!("[{others}[:r 99 [7]]]");
    let mut shown = lost("list-append", APPEND, ["txn", &steps, &steps], &[]).operations;
    assert_eq!(shown.pop().unwrap().steps[0].0, "read key 99");
}

#[test]
fn a_note_repeats_the_wrong_row_of_a_scan() {
    let scan = |rows| ["scan", r#"["a" "z"]"#, rows];
    for (rows, note) in [
        ("[]", r#"lacks key "k""#),
        (r#"[["k" 7]]"#, r#"has 7 in key "k""#),
    ] {
        let write = [r#"write :key "k""#, "1", "1"];
        let mut shown = lost("expiring-kv", write, scan(rows), &[]).operations;
        assert_eq!(shown.pop().unwrap().notes[0].1, note);
    }
}
