//! Builds test histories event by event.

use crate::check::budget::Budget;
pub(crate) use crate::check::budget::NoShrinking;
use crate::check::report::{Finding, Report};
use crate::check::{OpError, Params};
use crate::formats::{self, ReadOptions};
use crate::history::{Paired, Pairing};
use crate::registry::model_named;
use crate::{Op, OpType, Process, Value};

/// A history under construction. Event `i` has index `i` and time `i` milliseconds.
#[derive(Debug, Clone, Default)]
pub(crate) struct Recording {
    pub ops: Vec<Op>,
}

/// Prints one event per line, for test failure messages.
impl std::fmt::Display for Recording {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.ops.iter().try_for_each(|op| {
            let Op {
                kind,
                process,
                f: name,
                value,
                ..
            } = op;
            write!(f, "\n{process:?} {kind:?} {name} {value}")
        })
    }
}

impl Recording {
    /// Reads a history in any format.
    pub fn parse(text: &str) -> Recording {
        let input = Box::new(std::io::Cursor::new(text.as_bytes().to_vec()));
        let reader = formats::open(input, "history", ReadOptions::default());
        let ops = reader.and_then(Iterator::collect);
        Recording {
            ops: ops.expect("a readable history"),
        }
    }

    pub fn event(
        &mut self,
        process: Process,
        kind: OpType,
        f: &'static str,
        value: impl Into<Value>,
    ) -> &mut Op {
        let index = self.ops.len() as u64;
        self.ops.push(Op {
            index,
            time: Some(index as i64 * 1_000_000),
            kind,
            process,
            f: f.into(),
            value: value.into(),
            key: None,
            node: None,
            error: None,
            is_final: false,
        });
        let last = self.ops.len() - 1;
        &mut self.ops[last]
    }

    pub fn invoke(&mut self, process: i64, f: &'static str, value: impl Into<Value>) -> &mut Op {
        self.event(Process::Client(process), OpType::Invoke, f, value)
    }

    pub fn ok(&mut self, process: i64, f: &'static str, value: impl Into<Value>) -> &mut Op {
        self.event(Process::Client(process), OpType::Ok, f, value)
    }

    pub fn fail(&mut self, process: i64, f: &'static str, value: impl Into<Value>) -> &mut Op {
        self.event(Process::Client(process), OpType::Fail, f, value)
    }

    pub fn info(&mut self, process: i64, f: &'static str, value: impl Into<Value>) -> &mut Op {
        self.event(Process::Client(process), OpType::Info, f, value)
    }

    /// Records an invocation immediately followed by its `ok`.
    pub fn call(&mut self, process: i64, f: &'static str, value: impl Into<Value> + Clone) {
        self.invoke(
            process,
            f,
            if f == "read" { Value::Nil } else { value.clone().into() },
        );
        self.ok(process, f, value);
    }

    pub fn phase(&mut self, name: &str) {
        let value = Value::Map(vec![(Value::keyword("phase"), Value::str(name))]);
        self.event(
            Process::Named("harness".into()),
            OpType::Info,
            "phase",
            value,
        );
    }

    /// Calls `show` with every event and its pairing.
    pub fn paired(&self, mut show: impl FnMut(&Op, Paired)) {
        let mut pairing = Pairing::default();
        for op in &self.ops {
            let paired = pairing.place(op).expect("a well-formed history");
            pairing.take(op, paired);
            show(op, paired);
        }
    }

    pub fn try_check(&self, model: &str, params: &Params) -> Result<Report, OpError> {
        self.check_within(model, params, &Budget::unlimited())
    }

    /// Checks the history but skips shrinking, because shrinking costs more than the check.
    pub fn judge(&self, model: &str, params: &Params) -> Report {
        let budget = Budget {
            workers: &NoShrinking,
            ..Budget::unlimited()
        };
        let judged = self.check_within(model, params, &budget);
        judged.expect("a readable history")
    }

    pub fn check_within(
        &self,
        model: &str,
        params: &Params,
        budget: &Budget,
    ) -> Result<Report, OpError> {
        let kind = model_named(model).expect("a registered model");
        let mut checker = kind.checker(params);
        for op in &self.ops {
            checker.push(op)?;
        }
        Ok(checker.finish(budget))
    }

    pub fn check(&self, model: &str) -> Report {
        self.try_check(model, &Params::default())
            .expect("a readable history")
    }
}

pub(crate) fn anomalies(report: &Report) -> Vec<&'static str> {
    report
        .findings
        .iter()
        .map(|finding| finding.anomaly)
        .collect()
}

/// The events of a finding's shrunk example, and whether the example is known to be minimal.
pub(crate) fn minimal(finding: &Finding) -> Option<(Vec<u64>, bool)> {
    let minimal = finding.details.get("minimal")?;
    let ops = minimal["ops"].as_array()?.iter();
    let ops = ops.map(|op| op.as_u64()).collect::<Option<Vec<u64>>>()?;
    Some((ops, minimal["is_least"].as_bool()?))
}

pub(crate) fn ints(items: &[i64]) -> Value {
    Value::List(items.iter().map(|n| Value::Int(*n)).collect())
}

/// The number of seeds to test per store: `FAULTBENCH_PLANTED_SEEDS` if set, otherwise `usual`.
pub(crate) fn planted_seeds(usual: u64) -> u64 {
    let asked = std::env::var("FAULTBENCH_PLANTED_SEEDS").ok();
    asked.and_then(|asked| asked.parse().ok()).unwrap_or(usual)
}
