//! Checks the events of a run that are in memory, for the verdict and its anomalies.

use std::time::Instant;

use faultbench_checkers::Op;
use faultbench_checkers::check::budget::Budget;
use faultbench_checkers::check::report::{Report, Validity};

use super::{Cores, Request};

impl Request {
    /// The request must be [of a run](Request::of_run).
    pub fn validity<'a>(&self, ops: impl Iterator<Item = &'a Op>) -> Result<Validity, String> {
        Ok(self.report(ops)?.validity)
    }

    /// Like [`Self::validity`]. The findings have no examples.
    pub(crate) fn report<'a>(&self, ops: impl Iterator<Item = &'a Op>) -> Result<Report, String> {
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
        failure.get().cloned().map_or(Ok(report), Err)
    }
}
