//! Checks the events of a run that are in memory, for nothing but the verdict.

use std::time::Instant;

use faultbench_checkers::Op;
use faultbench_checkers::check::budget::Budget;
use faultbench_checkers::check::report::Validity;

use super::{Cores, Request};

impl Request {
    /// The request must be [of a run](Request::of_run).
    pub fn validity<'a>(&self, ops: impl Iterator<Item = &'a Op>) -> Result<Validity, String> {
        let start = Instant::now();
        let model = self.asked.model.ok_or("the history has no model")?;
        let (mut check, failure) = self.check(model, &self.params)?;
        for op in ops {
            check
                .push(op)
                .map_err(|error| format!("cannot check the history: {error}"))?;
        }
        let report = check.finish(&Budget {
            wall: self.budget.wall,
            steps: u64::MAX,
            bytes: self.budget.bytes,
            clock: &|| start.elapsed(),
            workers: &Cores {
                count: 1,
                request: self,
                is_shown: false,
                found: Default::default(),
            },
        });
        failure.get().cloned().map_or(Ok(report.validity), Err)
    }
}
