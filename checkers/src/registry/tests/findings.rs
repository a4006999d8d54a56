//! Tests the exact wording of common findings.

use crate::check::Params;
use crate::consistency::Model;
use crate::testing::recording::Recording;
use crate::{OpType, Process, Value};

struct Case {
    checker: &'static str,
    claims: &'static [Model],
    /// The process, function and JSON result of each operation. Operation `i` completes at index
    /// `2i + 1`. A `!` before the function name marks a failed operation.
    history: &'static [(i64, &'static str, &'static str)],
    title: &'static str,
    summary: &'static str,
    wrong: &'static [u64],
}

const CASES: &[Case] = &[
    Case {
        checker: "register",
        claims: &[],
        history: &[(0, "write", "1"), (1, "write", "2"), (2, "read", "1")],
        title: "Stale read",
        summary: "process 2 read 1, though 2 had replaced that value 1 ms before the read began",
        wrong: &[5],
    },
    Case {
        checker: "set",
        claims: &[],
        history: &[(0, "add", "1"), (0, "add", "2"), (1, "read", "[2]")],
        title: "Lost write",
        summary: "the store acknowledged element 1 and then lost it. Every read that began at 0.004 s \
             or later lacks the element",
        wrong: &[5],
    },
    Case {
        checker: "register",
        claims: &[],
        history: &[(0, "!write", "1"), (1, "read", "1")],
        title: "Dirty read",
        summary: "process 1 read 1, though the write of 1 by process 0 was reported as failed",
        wrong: &[3],
    },
    Case {
        checker: "rw-register",
        claims: &[Model::SnapshotIsolation],
        history: &[
            (0, "txn", r#"[["r",7,null], ["w",7,1]]"#),
            (1, "txn", r#"[["r",7,null], ["w",7,2]]"#),
        ],
        title: "Lost update",
        summary: "T1 and T2 both read key 7 = nil and then wrote it. Both committed, so \
                  one of them acted on an outdated value",
        wrong: &[1, 3],
    },
    Case {
        checker: "list-append",
        claims: &[Model::Serializable],
        history: &[
            (0, "txn", r#"[["r",7,[]], ["append",8,1]]"#),
            (1, "txn", r#"[["r",8,[]], ["append",7,2]]"#),
        ],
        title: "Write skew",
        summary: "T1 read key 7 = [] and missed T2's append of 2. T2 read key 8 = [] and missed \
                  T1's append of 1. Had they run one at a time, the second would have seen the \
                  first one's write",
        wrong: &[1, 3],
    },
    Case {
        checker: "list-append",
        claims: &[Model::StrictSerializable],
        history: &[
            (0, "txn", r#"[["append",4,7]]"#),
            (1, "txn", r#"[["r",4,[]]]"#),
        ],
        title: "Stale read",
        summary: "T2 read key 4 = [] and missed T1's append of 7, though T1 finished 1 ms before \
                  T2 began",
        wrong: &[3],
    },
    Case {
        checker: "rw-register",
        claims: &[Model::SnapshotIsolation],
        history: &[
            (0, "txn", r#"[["w",7,1]]"#),
            (1, "txn", r#"[["w",8,2]]"#),
            (2, "txn", r#"[["r",7,1], ["r",8,null]]"#),
            (3, "txn", r#"[["r",7,null], ["r",8,2]]"#),
        ],
        title: "Long fork",
        summary: "two readers disagree on which of the writers T1 and T2 committed first: reader \
                  T3 saw T1 but did not see T2, while reader T4 saw T2 but did not see T1",
        wrong: &[5, 7],
    },
    Case {
        checker: "list-append",
        claims: &[Model::SnapshotIsolation],
        history: &[
            (0, "txn", r#"[["append",7,1]]"#),
            (1, "txn", r#"[["append",8,2]]"#),
            (2, "txn", r#"[["r",7,[1]], ["r",8,[]]]"#),
            (3, "txn", r#"[["r",7,[]], ["append",8,3]]"#),
            (4, "txn", r#"[["r",8,[2,3]]]"#),
        ],
        title: "Long fork",
        summary: "two readers disagree on which of the writers T1 and T2 committed first: reader \
                  T3 saw T1 but did not see T2, while reader T4 wrote after T2 but did not see T1",
        wrong: &[5, 7],
    },
    Case {
        checker: "leader-per-term",
        claims: &[],
        history: &[(0, "inspect", r#"["n1",4]"#), (1, "inspect", r#"["n2",4]"#)],
        title: "Split brain",
        summary: "n1 and n2 were both reported as the leader of term 4. A term must have at most \
                  one leader",
        wrong: &[1, 3],
    },
    Case {
        checker: "lock-safety",
        claims: &[],
        history: &[(0, "acquire", "null"), (1, "acquire", "null")],
        title: "Second lock holder",
        summary: "process 1 acquired the lock while process 0 still held it",
        wrong: &[3],
    },
    Case {
        checker: "mutex",
        claims: &[],
        history: &[(0, "acquire", "null"), (1, "acquire", "null")],
        title: "Second lock holder",
        summary: "process 1 acquired the lock while process 0 still held it",
        wrong: &[3],
    },
    Case {
        checker: "bank",
        claims: &[],
        history: &[(0, "read", "[40,40]"), (1, "read", "[35,40]")],
        title: "Wrong total",
        summary: "process 1 read all accounts and saw a total of 75 instead of 80",
        wrong: &[3],
    },
    Case {
        checker: "register",
        claims: &[Model::ReadYourWrites],
        history: &[(0, "write", "1"), (0, "write", "2"), (0, "read", "1")],
        title: "Own write not read",
        summary: "process 0 read 1 from the register, though it had already replaced that value \
                  with 2 itself",
        wrong: &[5],
    },
    Case {
        checker: "register",
        claims: &[Model::CausalConvergence],
        history: &[
            (0, "write", "1"),
            (1, "write", "2"),
            (0, "read", "2"),
            (1, "read", "1"),
        ],
        title: "Disagreement on the last write",
        summary: "process 0 wrote 1 and then read 2 from the register, but process 1 wrote 2 and \
                  then read 1 from the register. The two writes were seen in opposite orders",
        wrong: &[5, 7],
    },
];

fn value(json: &serde_json::Value) -> Value {
    match json {
        serde_json::Value::Array(items) => Value::List(items.iter().map(value).collect()),
        serde_json::Value::String(text) => Value::str(text),
        other => other.as_i64().map_or(Value::Nil, Value::Int),
    }
}

#[test]
fn findings_have_a_title_a_summary_and_wrong_operations() {
    for case in CASES {
        let mut recording = Recording::default();
        for &(process, f, result) in case.history {
            let result = value(&serde_json::from_str(result).expect("JSON"));
            let (f, end) = f
                .strip_prefix('!')
                .map_or((f, OpType::Ok), |f| (f, OpType::Fail));
            recording.invoke(process, f, result.clone());
            recording.event(Process::Client(process), end, f, result);
        }
        let params = Params {
            consistency: case.claims.to_vec(),
            ..Params::default()
        };
        let report = recording
            .try_check(case.checker, &params)
            .expect("a readable history");
        let finding = report.findings.first().expect(case.title);
        assert_eq!(
            (finding.title(), &*finding.summary, &*finding.wrong()),
            (Some(case.title), case.summary, case.wrong)
        );
        for (number, index) in (1..).zip((1..recording.ops.len() as u64).step_by(2)) {
            let label = Some(format!("T{number}")).filter(|label| case.summary.contains(label));
            assert_eq!(finding.label(index), label.as_deref(), "{}", case.title);
        }
    }
}
