//! The results of a target's `[[check]]` commands, which a run records in its history.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::budget::Budget;
use super::checker::Checker;
use super::report::{Finding, Report};
use crate::Op;
use crate::history::op::OpError;
use crate::history::{CallId, json};

/// The `f` field of the events that record these results.
pub const EVENT: &str = "check";

/// The result of one check command, stored as the value of a `check` event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandCheck {
    pub name: String,
    pub result: CommandResult,
    /// The nodes on which the check failed, such as "n1 n3".
    pub nodes: String,
    /// A sentence that quotes the command's output.
    pub text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommandResult {
    Passed,
    Violated,
    Disagreed,
    Unknown,
}

/// Maps each check's name to its latest result and time. A failure is never overwritten.
#[derive(Default)]
pub(super) struct CommandChecks(BTreeMap<String, (CommandCheck, Option<i64>)>);

impl CommandChecks {
    pub fn event(&mut self, op: &Op) {
        if op.f == EVENT
            && let Ok(check) = serde_json::from_value::<CommandCheck>(json::of(&op.value))
            && self
                .0
                .get(&check.name)
                .is_none_or(|(earlier, _)| earlier.anomaly().is_none())
        {
            self.0.insert(check.name.clone(), (check, op.time));
        }
    }

    pub fn conclude(self, report: &mut Report, has_assertions: bool) {
        if report.checker == NO_MODEL && self.0.is_empty() && !has_assertions {
            report.doubt("the workload has no model, and no `[[check]]` command ran");
        }
        let mut passed = Vec::new();
        for (name, (check, time)) in self.0 {
            let summary = format!("the check {name:?} {}", check.text);
            match check.anomaly() {
                Some((anomaly, title)) => {
                    let finding = Finding {
                        anomaly,
                        summary,
                        ops: Vec::new(),
                        time,
                        details: serde_json::json!({ "check": name, "title": title }),
                    };
                    report.add_failures(&format!("passing the check {name:?}"), vec![finding]);
                }
                None if check.result == CommandResult::Unknown => report.doubt(summary),
                None => passed.push(name),
            }
        }
        if !passed.is_empty() {
            report.figure("checks_passed", passed);
        }
    }
}

impl CommandCheck {
    /// The anomaly's name and the finding's title, if the check failed.
    fn anomaly(&self) -> Option<(&'static str, String)> {
        match self.result {
            CommandResult::Violated => {
                Some(("failed-check", format!("Failed check on {}", self.nodes)))
            }
            CommandResult::Disagreed => Some(("nodes-disagree", "Nodes disagree".to_owned())),
            CommandResult::Passed | CommandResult::Unknown => None,
        }
    }
}

impl Report {
    /// Adds findings that do not come from the model. `promise` is what they break.
    pub(super) fn add_failures(&mut self, promise: &str, findings: Vec<Finding>) {
        // The report must not list any model as satisfied once something else has failed.
        if self.findings.is_empty() {
            promise.clone_into(&mut self.promise);
            self.claims.clear();
            self.figures.remove("strongest_standing");
        }
        self.add_violations(findings);
        (self.unknown, self.shows_nothing) = (None, false);
    }

    /// Whether the first finding comes from a `[[check]]` command instead of the model.
    pub fn failed_a_command(&self) -> bool {
        self.findings
            .first()
            .is_some_and(|finding| finding.details["check"].is_string())
    }
}

const NO_MODEL: &str = "checks";

/// A no-op checker for workloads whose verdict comes only from `[[check]]` commands.
pub(crate) struct NoModel;

impl Checker for NoModel {
    fn take(&mut self, _: CallId, _: &Op) -> Result<(), OpError> {
        Ok(())
    }

    fn finish(self: Box<Self>, _: &Budget) -> Report {
        Report::new(NO_MODEL, "passing its checks")
    }
}
