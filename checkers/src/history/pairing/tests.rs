//! Tests pairing on small histories and against a naive implementation.

use proptest::prelude::*;

use super::*;
use crate::history::Value;

fn op(index: u64, process: Process, kind: OpType, f: &'static str) -> Op {
    Op {
        index,
        time: Some(index as i64 * 10),
        kind,
        process,
        f: f.into(),
        value: Value::Nil,
        key: None,
        node: None,
        error: None,
        is_final: false,
    }
}

fn client(index: u64, process: i64, kind: OpType, f: &'static str) -> Op {
    op(index, Process::Client(process), kind, f)
}

fn call(number: usize, process: i64) -> CallId {
    CallId { number, process }
}

fn push(pairing: &mut Pairing, op: &Op) -> Result<Paired, OpError> {
    let paired = pairing.place(op)?;
    pairing.take(op, paired);
    Ok(paired)
}

#[test]
fn pairs_interleaved_calls() {
    let mut pairing = Pairing::default();
    let expected = [
        (
            client(0, 7, OpType::Invoke, "read"),
            Paired::Invoked(call(0, 7)),
        ),
        (
            client(1, 3, OpType::Invoke, "write"),
            Paired::Invoked(call(1, 3)),
        ),
        (
            op(2, Process::NEMESIS, OpType::Info, "partition"),
            Paired::Event,
        ),
        (
            client(3, 7, OpType::Ok, "read"),
            Paired::Completed(call(0, 7)),
        ),
        (
            client(4, 7, OpType::Invoke, "cas"),
            Paired::Invoked(call(2, 7)),
        ),
        (client(5, 8, OpType::Ok, "txn"), Paired::Alone(call(3, 8))),
        (
            client(6, 8, OpType::Invoke, "txn"),
            Paired::Invoked(call(4, 8)),
        ),
    ];
    for (op, paired) in expected {
        assert_eq!(push(&mut pairing, &op), Ok(paired));
    }
    assert_eq!(pairing.warnings(), &Warnings::default());
}

#[test]
fn names_each_contradiction() {
    let mut pairing = Pairing::default();
    push(&mut pairing, &client(1, 1, OpType::Invoke, "read")).unwrap();
    let second = pairing.place(&client(2, 1, OpType::Invoke, "write"));
    assert_eq!(
        second.unwrap_err().to_string(),
        "operation 2: process 1 invokes `write` while its operation 1 is still pending; expected \
         that operation to complete first; is its completion missing?"
    );
    let other = pairing.place(&client(3, 1, OpType::Ok, "write"));
    assert_eq!(
        other.unwrap_err().to_string(),
        "operation 3: process 1 completes `write`; expected it to complete the `read` that it \
         invoked in operation 1; are operations missing between the two?"
    );
    let done = push(&mut pairing, &client(4, 1, OpType::Ok, "read"));
    assert_eq!(done, Ok(Paired::Completed(call(0, 1))));
}

#[test]
fn warns_of_reuse_and_of_order_and_keeps_only_the_first() {
    let mut pairing = Pairing::default();
    for call in 0..10 {
        push(&mut pairing, &client(2 * call, 1, OpType::Invoke, "read")).unwrap();
        push(&mut pairing, &client(2 * call + 1, 1, OpType::Info, "read")).unwrap();
    }
    let mut early = client(5, 2, OpType::Invoke, "read");
    early.time = Some(3);
    push(&mut pairing, &early).unwrap();
    let warnings = pairing.warnings();
    assert_eq!(
        (warnings.processes_reused, warnings.times_backwards),
        (9, 1)
    );
    assert_eq!(warnings.indices_backwards, 1);
    let shown: Vec<String> = warnings.first.iter().map(ToString::to_string).collect();
    assert_eq!(shown.len() as u64, Warnings::KEPT_MAX + 2);
    assert_eq!(
        shown[0],
        "operation 2: process 1 is reused after operation 1, whose outcome is unknown; that \
         operation may still take effect at any time"
    );
    assert_eq!(
        shown[4],
        "operation 5 is listed after operation 19; using file order"
    );
    assert_eq!(
        shown[5],
        "operation 5: time goes back from 190 ns to 3 ns; using file order"
    );
}

fn any_kind() -> impl Strategy<Value = OpType> {
    proptest::sample::select(OpType::NAMES.map(|(kind, _)| kind).to_vec())
}

proptest! {
    /// The reference implementation searches backward through the accepted events.
    #[test]
    fn agrees_with_a_search_backwards(
        steps in prop::collection::vec((0..3i64, any_kind(), 0..2usize), 0..60),
    ) {
        let mut pairing = Pairing::default();
        let mut taken: Vec<Op> = Vec::new();
        let mut calls: Vec<u64> = Vec::new();
        for (index, (process, kind, f)) in steps.into_iter().enumerate() {
            let next = client(index as u64, process, kind, ["read", "write"][f]);
            let last = taken.iter().rev().find(|op| op.process == next.process);
            let open = last.filter(|op| op.kind == OpType::Invoke);
            // An event either completes a pending call or starts a new call.
            let new = call(calls.len(), process);
            let expected = match (open, kind) {
                (None, OpType::Invoke) => Some(Paired::Invoked(new)),
                (None, _) => Some(Paired::Alone(new)),
                (Some(open), kind) if kind.is_completion() && open.f == next.f => {
                    let number = calls.iter().position(|first| *first == open.index);
                    number.map(|number| Paired::Completed(call(number, process)))
                }
                _ => None,
            };
            if matches!(expected, Some(Paired::Invoked(_) | Paired::Alone(_))) {
                calls.push(next.index);
            }
            prop_assert_eq!(push(&mut pairing, &next).ok(), expected);
            if expected.is_some() {
                taken.push(next);
            }
        }
    }
}
