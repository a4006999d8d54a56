//! How shrinking compared failures before there were symptoms.

use std::fmt;

use faultbench_checkers::check::report::{Finding, Report, Validity};

use crate::series::shrink::label::Violation;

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
