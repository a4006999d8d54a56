//! Finds the operations that a store or its client lacks, and says what to write in the target
//! file. A verdict cannot tell these from an outage, because both miss the same deadlines.

use std::collections::BTreeMap;
use std::time::Duration;

use faultbench_checkers::{Op, OpType};
use faultbench_workloads::Call;
use serde::Serialize;

use crate::targets::description::{ClientKind, Description};
use crate::text::shell::excerpt;

/// How servers and clients say that they lack an operation, in lower case.
const REFUSALS: [&str; 12] = [
    "unknown command",
    "unknown op",
    "unknown function",
    "unknown method",
    "unsupported",
    "not support",
    "unimplemented",
    "not implemented",
    "notimplemented",
    "has no operation",
    "404 not found",
    "405 method not allowed",
];

/// A function that has never succeeded.
#[derive(Debug, Serialize)]
pub(crate) struct Missing {
    pub f: String,
    /// False if only the success of other functions suggests that the store lacks this one.
    #[serde(rename = "certain")]
    pub is_certain: bool,
    /// `None` if the target file keeps it from being sent.
    pub error: Option<String>,
    pub advice: String,
}

impl Missing {
    pub fn problem(&self) -> String {
        let f = &self.f;
        match self.error.as_deref().map(excerpt) {
            None => format!("the target file gives no way to send `{f}`"),
            Some(error) if self.is_certain => format!("`{f}` was refused with {error}"),
            Some(_) => format!("`{f}` failed every time, while other operations succeeded"),
        }
    }

    /// Whether a problem of the verdict would only repeat this.
    pub fn explains(&self, problem: &str) -> bool {
        let has_error = self.error.as_ref().is_some_and(|it| problem.ends_with(it));
        self.is_certain && (has_error || problem.contains(&format!("`{}`", self.f)))
    }
}

/// What became of the operations of one function.
#[derive(Default)]
struct Tries {
    has_succeeded: bool,
    /// Another function has succeeded since this one first failed.
    was_overtaken: bool,
    /// The last error that was no timeout, unless an earlier one was a refusal.
    error: Option<String>,
}

pub(super) struct Subject<'a> {
    pub target: &'a Description,
    pub workload: &'a str,
    pub examples: &'a [Call],
    pub op_timeout: Duration,
}

fn is_refusal(error: &str) -> bool {
    let error = error.to_lowercase();
    REFUSALS.iter().any(|it| error.contains(it))
}

impl Subject<'_> {
    pub fn missing(&self, history: &[Op]) -> Vec<Missing> {
        let mut target = self.target.clone();
        target.client.choose(self.workload);
        let unsent = self
            .examples
            .iter()
            .filter(|it| !it.is_optional() && !target.supports(it));
        let mut errors: BTreeMap<&str, _> = unsent.map(|it| (it.f(), None)).collect();
        for (f, tries) in self.tries(history) {
            if !tries.has_succeeded
                && (tries.was_overtaken || tries.error.as_deref().is_some_and(is_refusal))
            {
                errors.insert(f, tries.error);
            }
        }
        let mut unsupported = Vec::from_iter(target.unsupported.iter().map(String::as_str));
        unsupported.extend(errors.keys().filter(|f| self.is_optional(f)));
        let missing = |(f, error): (&str, Option<String>)| Missing {
            f: f.to_owned(),
            is_certain: error.as_deref().is_none_or(is_refusal),
            error,
            advice: self.advice(f, &unsupported),
        };
        errors.into_iter().map(missing).collect()
    }

    fn tries<'h>(&self, history: &'h [Op]) -> BTreeMap<&'h str, Tries> {
        let mut all = BTreeMap::<&str, Tries>::new();
        let mut began_ns = BTreeMap::new();
        for op in history {
            let Some(process) = op.process.client() else {
                continue;
            };
            let time_ns = op.time.unwrap_or_default();
            let took_ns = time_ns.abs_diff(began_ns.insert(process, time_ns).unwrap_or(time_ns));
            let own = all.entry(&op.f).or_default();
            if op.kind == OpType::Ok {
                own.has_succeeded = true;
                all.values_mut()
                    .for_each(|it| it.was_overtaken |= it.error.is_some());
            } else if let Some(error) = super::reason(op)
                && !own.error.as_deref().is_some_and(is_refusal)
                && (is_refusal(&error) || Duration::from_nanos(took_ns) < self.op_timeout)
            {
                own.error = Some(error);
            }
        }
        all
    }

    fn is_optional(&self, f: &str) -> bool {
        self.examples
            .iter()
            .any(|it| it.f() == f && it.is_optional())
    }

    /// `unsupported` is the list that the target file should have.
    fn advice(&self, f: &str, unsupported: &[&str]) -> String {
        let workload = self.workload;
        if self.target.has_grammar(self.workload) {
            return format!(
                "Correct `{f}` in [workload.{}.grammar], or remove it there.",
                self.workload
            );
        }
        let without_it = if self.is_optional(f) {
            let list = toml::Value::from(unsupported.to_vec());
            format!("write `unsupported = {list}` at the top of the target file")
        } else if self.target.workload.contains_key(workload) {
            format!("remove it from [workload.{workload}] in the target file")
        } else {
            format!("remove {workload:?} from `workloads` in the target file")
        };
        let with_it = match &self.target.client {
            _ if self.target.unsupported.iter().any(|it| it == f) => {
                "remove it from `unsupported`".to_owned()
            }
            ClientKind::Http(_) => format!(
                "check the client's `url`, and set `method`, `path`, `body` or `pointer` in \
                 [client.http.ops.{f}]. `faultbench logs` shows what the nodes printed"
            ),
            ClientKind::Grpc(_) => {
                format!("set `method`, `body` and `pointer` in [client.grpc.ops.{f}]")
            }
            ClientKind::Text(_) => format!("set `ops.{f}` in [client.text], and check `responses`"),
            ClientKind::Command(_) => "make the client program handle it".to_owned(),
            ClientKind::Stdio => "make the driver handle it".to_owned(),
            _ => "send it from a client program, which `faultbench new client` writes".to_owned(),
        };
        format!("If the store has no `{f}`, {without_it}. Otherwise, {with_it}.")
    }
}

#[cfg(test)]
mod tests {
    use faultbench_checkers::{Process, Value};

    use super::*;

    /// A `cas` that fails after `took_ms`, and then a function that succeeds.
    fn missing(error: &str, took_ms: i64, next: &'static str) -> Vec<Missing> {
        let op = |kind, f: &'static str, time_ms: i64| Op {
            kind,
            process: Process::Client(0),
            f: f.into(),
            time: Some(time_ms * 1_000_000),
            error: (kind == OpType::Fail).then(|| Value::str(error)),
            ..Op::default()
        };
        let mut target = crate::targets::describe("raft").unwrap();
        target.unsupported = vec!["delete".to_owned()];
        let subject = Subject {
            target: &target,
            workload: "register",
            examples: &[Call::Cas {
                key: 0,
                old: 1,
                new: 2,
            }],
            op_timeout: Duration::from_secs(1),
        };
        subject.missing(&[
            op(OpType::Invoke, "cas", 0),
            op(OpType::Fail, "cas", took_ms),
            op(OpType::Invoke, next, took_ms),
            op(OpType::Ok, next, took_ms),
        ])
    }

    #[test]
    fn a_refusal_is_told_from_another_error_and_from_a_timeout() {
        for (error, took_ms, next, expected) in [
            ("Unknown command: EVAL", 5, "read", Some(true)),
            ("501 Not Implemented", 1_500, "read", Some(true)),
            ("500 Internal Server Error", 5, "read", Some(false)),
            ("timed out", 1_000, "read", None),
            ("404 Not Found", 5, "cas", None),
        ] {
            let found = missing(error, took_ms, next);
            assert_eq!(found.first().map(|it| it.is_certain), expected, "{error}");
        }
    }

    #[test]
    fn the_advice_keeps_what_the_file_already_lists() {
        let advice = &missing("unknown command", 5, "read")[0].advice;
        assert!(
            advice.contains(r#"`unsupported = ["delete", "cas"]`"#),
            "{advice}"
        );
    }
}
