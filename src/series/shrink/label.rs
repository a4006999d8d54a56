//! How the output of `shrink` names a failure. Failures are compared by their symptoms instead.

use faultbench_checkers::Op;
use faultbench_checkers::check::report::{Report, Validity};
use faultbench_checkers::history::events::{Phase, Timeline};
use serde::Serialize;

use crate::verdict::explanation::Explanation;

/// Explains a run's first liveness problem. Returns `None` if there is none, or if the cluster
/// failed before the load began.
pub fn liveness_failure(problems: &[String], history: &[Op]) -> Option<Explanation> {
    let problem = problems.first()?;
    let mut timeline = Timeline::default();
    for op in history {
        timeline.push(op);
    }
    let has_load = timeline
        .phases()
        .iter()
        .any(|(phase, _)| *phase == Phase::Load);
    has_load.then(|| not_live(problem))
}

pub(super) fn not_live(problem: &str) -> Explanation {
    Explanation {
        anomaly: Violation::not_live().anomaly,
        title: "Not live".to_owned(),
        text: problem.to_owned(),
        ..Explanation::default()
    }
}

/// The field `violation` of `shrink --json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Violation {
    /// For example, `linearizable`.
    pub checker: String,
    /// For example, `lost`.
    pub anomaly: String,
    /// The assertion or test command that failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
}

impl Violation {
    /// A node crashed, or the store did not recover.
    pub fn not_live() -> Violation {
        Violation {
            checker: "liveness".to_owned(),
            anomaly: "not-live".to_owned(),
            subject: None,
        }
    }

    /// The report's first violation, if any.
    pub fn of(report: &Report) -> Option<Violation> {
        let finding = report.findings.first();
        let finding = finding.filter(|_| report.validity == Validity::Invalid)?;
        Some(Violation {
            checker: report.checker.to_owned(),
            anomaly: finding.anomaly.to_owned(),
            subject: finding.subject().map(str::to_owned),
        })
    }
}
