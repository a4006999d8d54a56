//! Serializable transactions on individually linearizable lists.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::check::Assume;
use crate::testing::recording::ints;

/// `(process, read length)`. A length of `None` makes the step an append instead of a read. If the
/// process has a pending call, the step only completes that call.
type Step = (i64, Option<u8>);

/// Transactions of one micro-operation on one list.
fn history(steps: &[Step]) -> Recording {
    let mut recording = Recording::default();
    let mut open: [Option<Value>; 3] = Default::default();
    let micro_op = |f: &str, value: Value| {
        Value::List(vec![Value::List(vec![Value::str(f), 1.into(), value])])
    };
    let mut appended = Vec::new();
    for (process, read) in steps {
        if let Some(answer) = open[*process as usize].take() {
            recording.ok(*process, "txn", answer);
            continue;
        }
        let (asked, answer) = match read {
            None => {
                appended.push(Value::Int(appended.len() as i64));
                let append = micro_op("append", appended.last().cloned().unwrap_or_default());
                (append.clone(), append)
            }
            Some(length) => {
                let seen = appended.iter().take(usize::from(*length)).cloned();
                (
                    micro_op("r", Value::Nil),
                    micro_op("r", Value::List(seen.collect())),
                )
            }
        };
        recording.invoke(*process, "txn", asked);
        open[*process as usize] = Some(answer);
    }
    recording
}

fn judged(recording: &Recording, claim: Model, linearizable_keys: bool) -> Validity {
    let params = Params {
        consistency: vec![claim],
        assume: Assume {
            linearizable_keys,
            ..Assume::default()
        },
        ..Params::default()
    };
    recording.judge("list-append", &params).validity
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, ..ProptestConfig::default() })]

    /// With a single list and single-operation transactions, assuming linearizable keys makes
    /// serializability equivalent to strict serializability.
    #[test]
    fn one_list_is_strictly_serializable(
        steps in vec((0i64..3, prop::option::of(0u8..5)), 2..16)
    ) {
        let recording = history(&steps);
        let strict = judged(&recording, Model::StrictSerializable, false);
        prop_assert_eq!(judged(&recording, Model::Serializable, true), strict, "{}", recording);
    }
}

/// Two lists can each be linearizable without being strictly serializable together.
#[test]
fn linearizability_is_checked_per_list() {
    let list =
        |f: &str, key: i64, value: Value| Value::List(vec![Value::str(f), key.into(), value]);
    let txn = |micro_op: Value| Value::List(vec![micro_op]);
    let judge = |found: [&[i64]; 2]| {
        let mut recording = Recording::default();
        recording.call(0, "txn", txn(list("append", 1, 7.into())));
        let keys = [1, 2];
        let asked = keys.map(|key| list("r", key, Value::Nil)).to_vec();
        let shown = keys
            .iter()
            .zip(found)
            .map(|(key, found)| list("r", *key, ints(found)));
        recording.invoke(1, "txn", Value::List(asked));
        recording.ok(1, "txn", Value::List(shown.collect()));
        recording.call(0, "txn", txn(list("append", 2, 8.into())));
        recording.call(0, "txn", txn(list("r", 1, ints(&[7]))));
        judged(&recording, Model::Serializable, true)
    };
    assert_eq!(judge([&[7], &[]]), Validity::Valid);
    assert_eq!(judge([&[], &[]]), Validity::Invalid);
}
