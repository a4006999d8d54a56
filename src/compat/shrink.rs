//! The earlier modules of shrinking, and how it compared failures before there were symptoms.

use std::fmt;

use faultbench_checkers::check::report::{Finding, Report, Validity};

use crate::series::shrink::label::Violation;

#[cfg(can_run)]
pub use super::reruns;

pub mod reliable {
    pub use crate::series::reruns::reliable::Variation;
}

pub mod odds {
    use crate::series::reruns::Rate;
    pub use crate::series::reruns::rate::{ERROR, OFTEN, SELDOM};

    /// The state of Wald's test for one plan.
    #[derive(Debug, Clone, Copy, Default, PartialEq)]
    pub struct Odds(Rate);

    impl Odds {
        pub fn note(&mut self, is_shown: bool) {
            self.0.note(is_shown);
        }

        /// Whether to keep the plan, or `None` if more runs are needed.
        pub fn answer(self) -> Option<bool> {
            if self.0.runs_to_decide() == 0 { Some(self.0.is_reliable()) } else { None }
        }

        pub fn runs_left(self) -> usize {
            self.0.failures_lacking()
        }
    }
}

/// What a shrunk plan was for. Shrinking no longer depends on that.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Goal {
    Example,
    RegressionCase,
}

pub mod violation {
    pub use crate::series::shrink::label::*;
}

impl Violation {
    #[deprecated = "compare `Symptom`s"]
    pub fn is(&self, finding: &Finding) -> bool {
        finding.anomaly == self.anomaly && finding.subject() == self.subject.as_deref()
    }

    #[deprecated = "compare `Symptom`s"]
    #[expect(deprecated)]
    pub fn is_in(&self, report: &Report) -> bool {
        report.validity == Validity::Invalid
            && self.checker == report.checker
            && report.findings.iter().any(|finding| self.is(finding))
    }

    #[deprecated = "compare `Symptom`s"]
    pub fn is_among<'a>(
        &self,
        checker: &str,
        mut anomalies: impl Iterator<Item = &'a str>,
    ) -> bool {
        self.checker == checker && anomalies.any(|anomaly| anomaly == self.anomaly)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.anomaly)
    }
}
