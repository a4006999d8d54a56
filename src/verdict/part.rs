//! One part of a verdict: its problems in words, and the cause of the first one as data.

use serde::{Deserialize, Serialize};

/// One part of a verdict. It passes if it has no problems.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Part {
    pub problems: Vec<String>,
    /// The kind of the first problem. Absent if the part passes, and in older results.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
}

/// The kind of a problem. Unlike the problem's message, it is stable across versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Cause {
    Crashed,
    /// The store sent a reply that does not fit its request.
    Malformed,
    /// A library has answered with an error before any fault.
    Erred,
    SetupFailed,
    NotRecovered,
    Unsettled,
    /// Maelstrom nodes missed a required availability, latency or message count.
    RequirementMissed,
    ClientBroken,
    CheckBroken,
    FaultNotHealed,
    NothingTested,
    Interrupted,
    TooFewReads,
    FunctionNeverSucceeded,
    /// The store accepted an update every time until a fault, and never after it.
    UpdatesDeclined,
    FaultNotObserved,
    OneSideNotCalled,
    NoFailover,
    /// A step of the plan has no outcome.
    Incomplete,
    /// This machine has run out of something, or has refused something that the nodes need.
    HostFailed,
    /// A read got a response that neither a rule of the target file nor a fault explains.
    Unexplained,
    #[serde(other)]
    Other,
}

impl Part {
    pub fn ok(&self) -> bool {
        self.problems.is_empty()
    }

    /// Appends problems that have the same cause.
    pub fn add(&mut self, cause: Cause, problems: impl IntoIterator<Item = String>) {
        self.problems.extend(problems);
        self.cause = self.cause.or((!self.ok()).then_some(cause));
    }
}
