//! The search on models of stores whose bugs need a few operations and a kill.

use std::collections::BTreeMap;

use faultbench_workloads::Call;
use faultbench_workloads::grammar::{GrammarCall, Operation, Source};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use super::candidates::Step;
use super::*;
use crate::plan::edit;
use crate::plan::tests::{draw, setting};
use crate::topology::node::NodeId;

const SECOND_NS: i64 = 1_000_000_000;
const OPERATIONS: i64 = 40;
/// The second fault of the plan.
const KILL: u32 = 2;

#[derive(Debug, Clone, Copy)]
enum Bug {
    Difference,
    Crash,
    FailedRestart,
}

fn step(second: i64, text: &str) -> Step {
    let operation = Operation {
        name: "OP",
        text: text.to_owned(),
        ..Operation::default()
    };
    Step {
        at_ns: second * SECOND_NS,
        call: GrammarCall::Op(operation),
    }
}

/// Operation N comes at N seconds, and fault N just before operation 10 N.
fn start() -> Start {
    let base = draw(crate::plan::Setting {
        rate_per_s: 1,
        options: [("log-size".to_owned(), "1kb".to_owned())].into(),
        ..setting()
    })
    .unwrap();
    let events = base.faults.iter().map(|it| {
        let ns = i64::from(it.id) * 10 * SECOND_NS;
        Event::Fault(it.clone(), ns - 2..ns - 1)
    });
    Start {
        setup: Setup {
            events: events.collect(),
            base: edit::with_ops(&base, &[]),
            node: NodeId(0),
            gap_ms: 0,
            end_ns: OPERATIONS * SECOND_NS,
        },
        suspects: vec![vec![step(1, "innocent")]],
        others: vec![
            (0..OPERATIONS)
                .map(|it| step(it, &it.to_string()))
                .collect(),
        ],
        names: BTreeSet::new(),
        admin: Vec::new(),
        stress: vec!["log-size".to_owned()],
    }
}

/// A group fails once it has had the needed operations, each on its own side of the kill.
fn run(plan: &Plan, needed: &[i64], bug: Bug) -> Seen {
    let Some(kill) = plan.faults.iter().find(|it| it.id == KILL) else {
        return Seen::default();
    };
    let (mut counts, mut failed) = (BTreeMap::new(), Vec::new());
    for op in &plan.ops {
        if let Call::Grammar { call } = &op.call
            && let GrammarCall::Op(it) = &**call
            && let count = counts.entry(it.group).or_insert(0)
            && let Some(next) = needed
                .get(*count)
                .filter(|next| next.to_string() == it.text)
        {
            assert_eq!(*next < 20, op.at_us < kill.start_ms * 1000);
            assert_eq!(*next >= 20, op.at_us > kill.end_ms * 1000);
            *count += 1;
            failed.extend((*count == needed.len()).then_some(it.group));
        }
    }
    Seen {
        has_symptom: !failed.is_empty(),
        unanswered: failed
            .first()
            .copied()
            .filter(|_| matches!(bug, Bug::Crash)),
        failed: if matches!(bug, Bug::Difference) { failed } else { Vec::new() },
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn only_what_the_bug_needs_is_left(
        needed in subsequence(Vec::from_iter(0..OPERATIONS), 1..5),
        bug in select(vec![Bug::Difference, Bug::Crash, Bug::FailedRestart]),
    ) {
        let mut smallest = None;
        let is_least = shrink(&start(), &mut |plan, is_alone| {
            let seen = run(plan, &needed, bug);
            if is_alone && seen.has_symptom {
                smallest = Some(plan.clone());
            }
            Some(seen)
        });
        let smallest = smallest.unwrap();
        prop_assert_eq!(is_least, Some(true));
        prop_assert_eq!((edit::operations(&smallest), smallest.faults.len()), (needed.len(), 1));
        prop_assert!(smallest.setting.options.is_empty());
        let mut file = Vec::new();
        smallest.write(&mut file).unwrap();
        prop_assert_eq!(Plan::read(&file[..]).unwrap(), smallest);
    }
}

#[test]
fn a_group_that_fails_only_among_others_is_not_the_result() {
    let (mut smallest, mut runs) = (None, [0, 0]);
    for (at, needed_among_others) in [&[3, 25][..], &[3]].into_iter().enumerate() {
        shrink(&start(), &mut |plan, is_alone| {
            runs[at] += 1;
            let seen = run(
                plan,
                if is_alone { &[3, 25] } else { needed_among_others },
                Bug::Difference,
            );
            if is_alone && seen.has_symptom {
                smallest = Some(edit::operations(plan));
            }
            Some(seen)
        });
        assert!(smallest < Some(OPERATIONS as usize / 2), "{smallest:?}");
    }
    assert!(runs[0] < runs[1], "{runs:?}");
}

#[test]
fn an_admin_action_stands_in_for_a_compaction_that_other_groups_set_off() {
    let mut start = start();
    let admin = |text: &str| GrammarCall::Admin(step(0, text).operation().unwrap().clone());
    start.admin = vec![admin("compact"), admin("other")];
    start.suspects = std::mem::take(&mut start.others);
    start.setup.events.truncate(KILL as usize);
    let mut smallest = None;
    let is_least = shrink(&start, &mut |plan, is_alone| {
        let compacts = plan.ops.iter().any(|op| {
            matches!(&op.call, Call::Grammar { call }
                if matches!(&**call, GrammarCall::Admin(it) if it.text == "compact"))
        });
        let seen = if compacts { run(plan, &[3], Bug::Difference) } else { Seen::default() };
        if is_alone && seen.has_symptom {
            smallest = Some((edit::operations(plan), plan.faults.len()));
        }
        Some(seen)
    });
    assert_eq!((is_least, smallest), (Some(true), Some((2, 1))));
}

#[test]
fn a_failure_that_no_group_repeats_is_left_to_the_usual_search() {
    assert_eq!(shrink(&start(), &mut |_, _| Some(Seen::default())), None);
}

#[test]
fn a_transaction_stays_atomic_and_keeps_what_it_remembers() {
    let mut whole = step(
        0,
        &format!("BEGIN\nA {{group}} {}é\nB {{group}}\nEND", "x".repeat(99)),
    );
    if let GrammarCall::Op(it) = &mut whole.call {
        it.remember.push(Source {
            name: "id".to_owned(),
            pointer: "/2/2".to_owned(),
        });
    }
    let all = smaller(&[whole], &BTreeSet::new(), &["B"].into());
    let all = Vec::from_iter(all.iter().flatten().filter_map(Step::operation));
    assert_eq!((all[0].name, &*all[0].text), ("B", "B {group}"));
    assert!(all.iter().any(|it| it.text.contains(" xxxé\n")));
    for it in all {
        let lines = Vec::from_iter(it.text.lines());
        assert!(
            matches!(lines[..], [_] | ["BEGIN", _, .., "END"]),
            "{lines:?}"
        );
        let line = lines.iter().position(|it| it.starts_with("B "));
        let pointer = it.remember.first().map(|it| it.pointer.clone());
        assert_eq!(pointer, line.map(|at| format!("/{at}/2")));
    }
}

#[test]
fn a_request_is_taken_out_of_the_script_that_calls_it() {
    let names = ["READ", "READ FROM", "READ ALL FROM"].into();
    let all = smaller(
        &[step(0, "CALL script READ 1 FROM {group}")],
        &BTreeSet::new(),
        &names,
    );
    let inner = all.iter().flatten().find_map(Step::operation).unwrap();
    assert_eq!(
        (inner.name, &*inner.text),
        ("READ FROM", "READ 1 FROM {group}")
    );
}
