//! Checks that each reply echoes its request, as in Maelstrom's first workload.

use rustc_hash::FxHashMap;
use serde_json::json;

use crate::check::budget::Budget;
use crate::check::kept::Kept;
use crate::check::report::{Finding, Report};
use crate::check::words::{self, Moment};
use crate::check::{Checker, OpError};
use crate::history::CallId;
use crate::{Op, OpType, Value};

pub const FUNCTIONS: &[&str] = &["echo"];

const ALTERED: &str = "altered-echo";

/// A successful `echo` returns the sent value, either bare or in the `echo` field of a message.
#[derive(Default)]
pub struct Echo {
    /// The value and start of each pending call, keyed by call number.
    sent: FxHashMap<usize, (Value, Moment)>,
    answered: u64,
    altered: Kept<&'static str, Finding>,
}

impl Checker for Echo {
    fn take(&mut self, call: CallId, op: &Op) -> Result<(), OpError> {
        if op.kind == OpType::Invoke {
            let sent = (op.value.clone(), Moment::of(op));
            self.sent.insert(call.number, sent);
            return Ok(());
        }
        let Some((sent, begin)) = self.sent.remove(&call.number) else {
            return Ok(());
        };
        if op.kind != OpType::Ok {
            return Ok(());
        }
        self.answered += 1;
        let answer = op.value.get("echo").unwrap_or(&op.value);
        if *answer != sent {
            self.altered.add(ALTERED, || {
                let end = Moment::of(op);
                let summary = format!("process {} sent {sent} but got {answer} back", call.process);
                let details = json!({ "sent": words::json(&sent), "answer": words::json(answer) });
                Finding::new(ALTERED, summary, &[begin, end], details).with_title("Wrong echo")
            });
        }
        Ok(())
    }

    fn finish(self: Box<Self>, _budget: &Budget) -> Report {
        let mut report = Report::new("echo", "replies that echo their requests");
        report.figure("answered", self.answered);
        report.figure("altered", self.altered.count_of(ALTERED));
        report.add_violations(self.altered.into_first());
        report
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::report::Validity;
    use crate::testing::recording::{Recording, anomalies};

    #[test]
    fn replies_may_be_bare_or_wrapped() {
        let mut recording = Recording::default();
        recording.call(0, "echo", Value::str("a"));
        let message = |echo: &str| Value::Map(vec![(Value::keyword("echo"), Value::str(echo))]);
        recording.invoke(0, "echo", Value::str("b"));
        recording.ok(0, "echo", message("b"));
        assert_eq!(recording.check("echo").validity, Validity::Valid);
        recording.invoke(0, "echo", Value::str("c"));
        recording.ok(0, "echo", message("d"));
        assert_eq!(anomalies(&recording.check("echo")), [ALTERED]);
    }
}
