//! Tests that runs with too little activity are reported as not covered.

use faultbench_checkers::history::Pairing;
use faultbench_checkers::statistics::Collector;
use faultbench_checkers::{Op, OpType, Process, Value};

use super::*;
use crate::plan::Setting;
use crate::plan::tests::setting;
use crate::runner::RunFacts;
use crate::topology::node::NodeId;
use crate::verdict::tests::fault_between;

const MS: i64 = 1_000_000;

/// A history with an event each millisecond.
#[derive(Default)]
struct History {
    ops: Vec<Op>,
    is_fault_brief: bool,
}

impl History {
    fn event(&mut self, process: Process, kind: OpType, f: &'static str, value: Value) -> &mut Op {
        let index = self.ops.len() as u64;
        self.ops.push(Op {
            index,
            time: Some(index as i64 * MS),
            kind,
            process,
            f: f.into(),
            value,
            ..Op::default()
        });
        self.ops.last_mut().expect("it was just added")
    }

    /// Adds `count` calls to a node, each from a new process and completing with `end`.
    fn calls(&mut self, count: u64, node: usize, f: &'static str, end: OpType) {
        for _ in 0..count {
            let process = Process::Client(self.ops.len() as i64);
            let value = Value::Int(self.ops.len() as i64);
            for kind in [OpType::Invoke, end] {
                let op = self.event(process.clone(), kind, f, value.clone());
                op.node = Some(NodeId(node).to_string().into());
            }
        }
    }

    fn fault(&mut self, event: &str) {
        let entry = |name: &str, value| (Value::str(name), value);
        let value = vec![
            entry("fault", Value::Int(1)),
            entry("event", Value::str(event)),
        ];
        self.event(
            Process::NEMESIS,
            OpType::Info,
            "partition",
            Value::Map(value),
        );
    }

    fn statistics(&self) -> Statistics {
        let mut collector = Collector::new().observing(&["read", "write"]);
        let mut pairing = Pairing::default();
        for op in &self.ops {
            let paired = pairing.place(op).expect("an event that fits");
            pairing.take(op, paired);
            collector.push(op, paired);
        }
        collector.finish()
    }

    /// The coverage problems of this history, given one fault that isolated node `cut_off`.
    fn problems(&self, cut_off: usize) -> Vec<String> {
        let mut fault = fault_between(0, 1);
        fault.brief = self.is_fault_brief;
        fault.minority_side = vec![NodeId(cut_off)];
        let facts = RunFacts {
            faults: vec![fault],
            ..RunFacts::default()
        };
        part(&VerdictInputs {
            ok_ops: 1,
            facts: Some(&facts),
            statistics: Some(&self.statistics()),
            setting: Some(&Setting {
                nemesis: vec!["partition".parse().unwrap()],
                ..setting()
            }),
            ..VerdictInputs::default()
        })
        .problems
    }
}

/// A write, then a partition during which clients read from two nodes.
fn partitioned(reads: [u64; 2], end: OpType) -> History {
    let mut history = History::default();
    history.calls(1, 0, "write", OpType::Ok);
    history.calls(OBSERVATIONS_MIN, 0, "read", OpType::Ok);
    history.fault("begin");
    history.calls(reads[0], 0, "read", end);
    history.calls(reads[1], 1, "read", OpType::Info);
    history.fault("end");
    history.calls(OBSERVATIONS_AFTER_FAULT_MIN, 0, "read", OpType::Ok);
    history
}

#[test]
fn a_run_that_served_on_both_sides_is_covered() {
    assert_eq!(partitioned([5, 5], OpType::Ok).problems(1), [""; 0]);
}

#[test]
fn reads_before_any_update_do_not_count() {
    let mut history = History::default();
    history.calls(100, 0, "read", OpType::Ok);
    let problems = history.problems(1);
    assert!(
        problems[0].contains("only 0 values were read after an update"),
        "{problems:?}"
    );
}

#[test]
fn partition_needs_calls_on_both_sides() {
    for (reads, cut_off) in [([5, 0], 1), ([0, 5], 0)] {
        let problems = partitioned(reads, OpType::Ok).problems(cut_off);
        assert!(problems[0].contains("one side"), "{problems:?}");
    }
}

#[test]
fn fault_that_ends_before_failover_is_not_covered() {
    let problems = partitioned([5, 5], OpType::Info).problems(1);
    assert!(
        problems[0].contains("none of the 10 operations was served"),
        "{problems:?}"
    );
}

#[test]
fn a_brief_fault_needs_no_failover() {
    let mut history = partitioned([5, 5], OpType::Info);
    history.is_fault_brief = true;
    assert_eq!(history.problems(1), [""; 0]);
}

#[test]
fn explicit_call_lists_have_no_minimum() {
    let mut history = History::default();
    history.calls(1, 0, "write", OpType::Ok);
    history.calls(1, 0, "read", OpType::Ok);
    let written = Setting {
        time_limit_ms: crate::plan::TIME_MS_MAX,
        nemesis: Vec::new(),
        ..setting()
    };
    let problems = part(&VerdictInputs {
        ok_ops: 2,
        facts: Some(&RunFacts::default()),
        statistics: Some(&history.statistics()),
        setting: Some(&written),
        ..VerdictInputs::default()
    })
    .problems;
    assert_eq!(problems, [""; 0]);
}

#[test]
fn faults_without_effect_are_reported() {
    let mut history = History::default();
    history.fault("begin");
    history.calls(3, 0, "read", OpType::Ok);
    history.fault("end");
    assert!(unfelt(&history.statistics()).is_some_and(|warning| warning.contains("no fault")));
    history.fault("begin");
    history.calls(200, 0, "read", OpType::Info);
    history.calls(1, 0, "read", OpType::Ok);
    assert_eq!(unfelt(&history.statistics()), None);
    assert_eq!(unfelt(&History::default().statistics()), None);
}

#[test]
fn a_function_that_never_succeeds_is_not_covered() {
    let mut history = partitioned([5, 5], OpType::Ok);
    history.calls(1, 0, "cas", OpType::Info);
    assert_eq!(
        history.problems(1),
        ["the only `cas` operation did not succeed; the history has the errors"]
    );
}

#[test]
fn reads_must_show_an_update() {
    for (value, returned) in [(Value::Nil, "nothing"), (Value::Int(7), "the same data")] {
        let mut history = partitioned([5, 5], OpType::Ok);
        let reads = history.ops.iter_mut().filter(|op| op.f == "read");
        reads.for_each(|op| op.value = value.clone());
        let problems = history.problems(1);
        assert!(problems[0].contains(returned), "{problems:?}");
    }
}

#[test]
fn a_requested_kind_of_fault_must_be_in_the_plan() {
    let facts = RunFacts {
        faults: vec![fault_between(0, 1)],
        ..RunFacts::default()
    };
    let setting = Setting {
        nemesis: ["partition", "kill:all"]
            .map(|it| it.parse().unwrap())
            .into(),
        ..setting()
    };
    let mut part = Part::default();
    asked::faults(&mut part, Some(&setting), &facts);
    assert_eq!(part.problems, ["the plan has no fault of kind kill:all"]);
}
