//! What a history keeps, and what the store owes, when a crash cuts it.

use faultbench_workloads::workload_named;

use super::*;
use crate::host::disk::Shape;

/// One event in each nanosecond: an update of the setup, a read, and two updates that overlap.
fn recorded() -> Story {
    let phase = |it| event(Process::Named(HARNESS.into()), "phase", phase_event(it));
    let begin = |element| invocation(element, &Call::Broadcast { element });
    let end = |element| completion(element, &Call::Broadcast { element }, Outcome::Ok(None));
    let read = completion(
        0,
        &Call::ReadSet,
        Outcome::Ok(Some(Value::List(Vec::new()))),
    );
    let ops = [
        begin(0),
        end(0),
        phase(Phase::Load),
        invocation(0, &Call::ReadSet),
        read,
        begin(1),
        begin(2),
        end(2),
        end(1),
        phase(Phase::Heal),
    ];
    let ops = (0..).zip(ops).map(|(ns, op)| Op {
        time: Some(ns),
        ..op
    });
    Story::of_run(ops.collect(), Instant::now(), 1, &[], Topology::of(1))
}

fn cut(story: &Story, ns: i64) -> Story {
    let mut recipe = Recipe::example("log", Shape::All);
    recipe.at = story.at(ns);
    story.cut(
        NodeId(0),
        &recipe,
        &Losses {
            all: Vec::new(),
            left_by: None,
        },
    )
}

fn count(story: &Story, kind: OpType) -> usize {
    story
        .ops()
        .filter(|it| it.kind == kind && it.process.client().is_some())
        .count()
}

#[test]
fn a_crash_at_any_moment_keeps_the_past_and_leaves_open_operations_unknown() {
    let run = recorded();
    for (ns, open) in (0..).zip([0, 1, 0, 0, 1, 0, 1, 2, 1, 0, 0]) {
        let story = cut(&run, ns);
        assert!(
            story
                .ops()
                .take(ns as usize)
                .eq(run.ops().take(ns as usize))
        );
        assert_eq!(count(&story, OpType::Info), open, "at {ns}");
        assert_eq!(
            count(&story, OpType::Invoke),
            count(&story, OpType::Ok) + open
        );
        assert!(
            story
                .ops()
                .zip(0..)
                .all(|(op, index)| op.index == index && op.time <= Some(ns))
        );
        assert!(
            story
                .ops()
                .all(|it| it.process.client() < Some(story.free_process()))
        );
    }
}

#[test]
fn only_what_was_acknowledged_before_the_crash_is_owed() {
    let planned = [1, 2].map(|element| PlannedOp {
        at_us: 0,
        by: None,
        call: Call::Broadcast { element },
    });
    for (ns, issued, owed) in [
        (6, 2, &[][..]),
        (7, 3, &[]),
        (8, 3, &[(0, 2)]),
        (9, 3, &[(0, 1), (0, 2)]),
    ] {
        let story = cut(&recorded(), ns);
        assert_eq!(
            (story.issued(), &story.published(&planned)[..]),
            (issued, owed)
        );
    }
}

#[test]
fn crashes_begin_after_the_first_update_of_the_load() {
    let (run, workload) = (recorded(), (workload_named("broadcast").unwrap().build)());
    assert_eq!(run.load(), Some(run.at(2)..run.at(9)));
    assert_eq!(run.first_update(&*workload), Some(run.at(8)));
    assert_eq!(
        run.acknowledgments(&*workload),
        [1, 7, 8].map(|it| run.at(it))
    );
    assert_eq!(cut(&run, 7).first_update(&*workload), None);
}

#[test]
fn a_second_crash_cuts_the_recovery_and_brings_back_nothing_of_the_run() {
    let mut first = cut(&recorded(), 8);
    let call = Call::Broadcast { element: 3 };
    first.push(invocation(first.free_process(), &call), 20);
    first.push(
        completion(first.free_process(), &call, Outcome::Ok(None)),
        30,
    );
    let second = cut(&first, 25);
    assert_eq!(
        Vec::from_iter(second.crashes.iter().map(|it| it.at_ns)),
        [8, 25]
    );
    assert_eq!(
        [OpType::Ok, OpType::Info].map(|it| count(&second, it)),
        [3, 2]
    );
    assert_eq!(second.issued(), 3);
}
