//! Assertions in the system's own code, which a run records in its history.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::report::{Finding, Report};
use crate::history::events::HARNESS;
use crate::history::json;
use crate::history::op::OpError;
use crate::{Op, Process};

/// The `f` field of the events that hold an [`Assertion`].
pub const EVENT: &str = "assertion";
/// The `f` field of the events that hold a [`Notice`].
pub const NOTICE: &str = "notice";
pub const FAILED: &str = "failed-assertion";

const FIGURE: &str = "assertions";
const NOTICES_MAX: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Always,
    AlwaysOrUnreachable,
    Sometimes,
    Reachable,
    Unreachable,
}

/// One evaluation of an assertion, or its entry in a program's catalog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assertion {
    pub kind: Kind,
    pub message: String,
    /// `None` in a catalog.
    pub condition: Option<bool>,
    pub node: String,
    /// As in `src/log.rs:12`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub location: String,
    /// JSON text, because its numbers need not fit a history's.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub details: String,
}

/// Something that the user should know about a run's assertions or test commands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notice {
    pub text: String,
    /// A failed assertion may be missing from the history.
    pub is_loss: bool,
}

/// What is known of an assertion. Of two statuses, the later one holds for both together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    NeverReached,
    /// A `sometimes` whose condition was always false.
    NeverTrue,
    Passed,
    Failed,
}

/// An assertion with its status, as [`Report::assertions`] lists it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    pub kind: Kind,
    pub message: String,
    pub location: String,
    pub status: Status,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Always => "always",
            Kind::AlwaysOrUnreachable => "always-or-unreachable",
            Kind::Sometimes => "sometimes",
            Kind::Reachable => "reachable",
            Kind::Unreachable => "unreachable",
        }
    }
}

impl Status {
    pub fn name(self) -> &'static str {
        match self {
            Status::NeverReached => "never reached",
            Status::NeverTrue => "never true",
            Status::Passed => "passed",
            Status::Failed => "failed",
        }
    }
}

impl Assertion {
    pub fn status(&self) -> Status {
        match (self.kind, self.condition) {
            (_, None) => Status::NeverReached,
            (Kind::Unreachable, _) => Status::Failed,
            (Kind::Reachable, _) | (_, Some(true)) => Status::Passed,
            (Kind::Sometimes, Some(false)) => Status::NeverTrue,
            (Kind::Always | Kind::AlwaysOrUnreachable, Some(false)) => Status::Failed,
        }
    }

    fn finding(&self, time: Option<i64>) -> Finding {
        let what = if self.kind == Kind::Unreachable { "was reached" } else { "was false" };
        let (kind, message) = (self.kind.name(), printable(&self.message));
        let mut summary = format!("the assertion \"{message}\" ({kind}) {what}");
        for (lead, text) in [(" at", &self.location), (", with", &self.details)] {
            if !text.is_empty() {
                summary += &format!("{lead} {}", printable(text));
            }
        }
        let details = json!({
            "title": format!("Failed assertion on {}", printable(&self.node)),
            "assertion": self.message,
            "node": self.node,
            "location": self.location,
            "details": self.details,
        });
        Finding {
            anomaly: FAILED,
            summary,
            ops: Vec::new(),
            time,
            details,
        }
    }
}

impl Listed {
    /// Whether the runs should have reached the assertion, or made it true, and have not.
    pub fn is_missed(&self) -> bool {
        self.status < Status::Passed
            && !matches!(self.kind, Kind::AlwaysOrUnreachable | Kind::Unreachable)
    }
}

/// Escapes the characters that a terminal would act on.
pub(crate) fn printable(text: &str) -> String {
    let escaped = |c: char| match c {
        '"' | '\'' | '\\' => c.to_string(),
        _ => c.escape_debug().to_string(),
    };
    text.chars().map(escaped).collect()
}

#[derive(Default)]
pub(super) struct Assertions {
    listed: BTreeMap<(String, Kind), Listed>,
    /// The first failure of each assertion.
    failures: Vec<Finding>,
    notices: Vec<String>,
    loss: Option<String>,
}

impl Assertions {
    pub fn event(&mut self, op: &Op) -> Result<(), OpError> {
        if !matches!(&op.process, Process::Named(name) if name == HARNESS) {
            return Ok(());
        }
        let value = || json::of(&op.value);
        let wrong = |error: serde_json::Error| {
            let problem = format!("the `{}` event is malformed: {error}", op.f);
            OpError::new(op, problem, "the value that faultbench records")
        };
        match &*op.f {
            EVENT => self.assertion(serde_json::from_value(value()).map_err(wrong)?, op.time),
            NOTICE => self.notice(serde_json::from_value(value()).map_err(wrong)?),
            _ => {}
        }
        Ok(())
    }

    fn assertion(&mut self, assertion: Assertion, time: Option<i64>) {
        let (status, key) = (
            assertion.status(),
            (assertion.message.clone(), assertion.kind),
        );
        let listed = self.listed.entry(key).or_insert_with(|| Listed {
            kind: assertion.kind,
            message: printable(&assertion.message),
            location: printable(&assertion.location),
            status: Status::NeverReached,
        });
        let is_first_failure = status == Status::Failed && listed.status != Status::Failed;
        if is_first_failure && self.failures.len() < Report::FINDINGS_MAX {
            self.failures.push(assertion.finding(time));
        }
        listed.status = listed.status.max(status);
    }

    fn notice(&mut self, notice: Notice) {
        let text = printable(&notice.text);
        if notice.is_loss {
            self.loss.get_or_insert_with(|| text.clone());
        }
        if self.notices.len() < NOTICES_MAX {
            self.notices.push(text);
        }
    }

    pub fn were_evaluated(&self) -> bool {
        (self.listed.values()).any(|it| it.status != Status::NeverReached)
    }

    pub fn conclude(self, report: &mut Report) {
        if !self.failures.is_empty() {
            report.add_failures("passing its assertions", self.failures);
        }
        if let Some(loss) = self.loss {
            report.doubt(loss);
            report.figure(UNREAD_FIGURE, json!(true));
        }
        let notices = self.notices.into_iter();
        let unsaid = notices.filter(|text| report.unknown.as_ref() != Some(text));
        report.warnings.extend(Vec::from_iter(unsaid));
        if !self.listed.is_empty() {
            report.figure(FIGURE, json!(Vec::from_iter(self.listed.into_values())));
        }
    }
}

const UNREAD_FIGURE: &str = "assertions_unread";

impl Report {
    /// Whether a message was lost that may have been a failed assertion.
    pub fn has_unread_assertions(&self) -> bool {
        self.figures.contains_key(UNREAD_FIGURE)
    }

    /// Every assertion that the history declares or evaluates, in the order of their messages.
    pub fn assertions(&self) -> Vec<Listed> {
        let listed = self.figures.get(FIGURE).map(Deserialize::deserialize);
        listed.and_then(Result::ok).unwrap_or_default()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::OpType;
    use crate::check::report::Validity;

    pub(crate) fn event(f: &'static str, value: &serde_json::Value) -> Op {
        Op {
            kind: OpType::Info,
            process: Process::Named(HARNESS.into()),
            f: f.into(),
            value: json::value(value).unwrap(),
            ..Op::default()
        }
    }

    pub(crate) fn assertion(kind: &str, message: &str, condition: Option<bool>) -> Op {
        let value = json!({
            "kind": kind, "message": message, "condition": condition,
            "node": "n2", "location": "a.go:7", "details": "{\"k\":1}",
        });
        event(EVENT, &value)
    }

    fn report(events: &[Op]) -> Report {
        let (mut assertions, mut report) = (Assertions::default(), Report::new("set", "a set"));
        events.iter().for_each(|op| assertions.event(op).unwrap());
        assertions.conclude(&mut report);
        report
    }

    #[test]
    fn each_kind_of_assertion_has_its_rule() {
        use Status::*;
        let (yes, no) = (Some(true), Some(false));
        for (kind, conditions, status, is_missed) in [
            ("always", &[None][..], NeverReached, true),
            ("always", &[yes, None], Passed, false),
            ("always", &[yes, no, yes], Failed, false),
            ("always-or-unreachable", &[None], NeverReached, false),
            ("always-or-unreachable", &[no], Failed, false),
            ("sometimes", &[None, no], NeverTrue, true),
            ("sometimes", &[yes, no], Passed, false),
            ("reachable", &[None], NeverReached, true),
            ("reachable", &[yes], Passed, false),
            ("unreachable", &[None], NeverReached, false),
            ("unreachable", &[no], Failed, false),
        ] {
            let events = conditions.iter().map(|it| assertion(kind, "m", *it));
            let report = report(&Vec::from_iter(events));
            let listed = &report.assertions()[0];
            assert_eq!((listed.status, listed.is_missed()), (status, is_missed));
            assert_eq!(report.validity == Validity::Invalid, status == Failed);
        }
    }

    #[test]
    fn a_failed_assertion_is_reported_once_and_as_text() {
        let failed = assertion("always", "red \u{1b}[31m", Some(false));
        let findings = report(&[failed.clone(), failed]).findings;
        assert_eq!(
            Vec::from_iter(findings.iter().map(|it| &it.summary)),
            [r#"the assertion "red \u{1b}[31m" (always) was false at a.go:7, with {"k":1}"#]
        );
    }

    #[test]
    fn a_lost_assertion_spoils_a_pass_but_not_a_violation() {
        let loss = event(NOTICE, &json!({ "text": "too long", "is_loss": true }));
        let alone = report(std::slice::from_ref(&loss));
        assert_eq!(alone.unknown.as_deref(), Some("too long"));
        let both = report(&[assertion("always", "m", Some(false)), loss]);
        assert_eq!(both.validity, Validity::Invalid);
        assert_eq!(both.warnings, ["too long"]);
        let malformed = event(EVENT, &json!({ "kind": "always" }));
        assert!(Assertions::default().event(&malformed).is_err());
    }
}
