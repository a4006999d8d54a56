//! The failures of a run that its history does not show. `verdict::symptom` compares them.

use serde::{Deserialize, Serialize};

use crate::faults::crash_states::Flaw;
use crate::faults::fate::FileStep;

/// The backend fills this in, once the nodes have stopped.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Failures {
    /// The times of crashes and malformed replies, where they are known.
    pub shown: Vec<Shown>,
    /// Those of later crashes and of other crash states, which the verdict's first problem hides.
    pub further_symptoms: Vec<Symptom>,
    pub states: Vec<FailedState>,
}

/// One thing that a store did wrong, without what varies between runs: nodes, times and values.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Symptom {
    Anomaly {
        /// Without the suffix `-process` or `-realtime`.
        name: String,
        /// The assertion or test command that failed.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        subject: Option<String>,
    },
    Crash {
        /// The fixed words of the log line that says why.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    NoStart {
        /// The fixed words of the log line that says why.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    MalformedReply,
    NoRecovery,
    /// Maelstrom nodes missed a required availability, latency or message count.
    RequirementMissed,
    /// A library has answered with an error before any fault.
    Error {
        /// The fixed words of that error.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
    /// A violation without a finding, or a kind that a later version added.
    #[serde(other)]
    Other,
}

/// A symptom, and a time by which the run had certainly shown it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(crate) struct Shown {
    pub symptom: Symptom,
    /// On the history's clock.
    pub by_ns: i64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub(crate) struct FailedState {
    pub symptoms: Vec<Symptom>,
    /// Absent if it was not found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flaw: Option<Flaw>,
    /// What the store did wrong, what the crash had discarded, and what that means.
    pub text: String,
    /// Within the run's directory, the folder of the node that crashed. Its files are in `data`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
    /// The folders of the other nodes, whose files may hold the damage just as well.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_folders: Vec<String>,
    /// The last file operations before the crash, after earlier ones that did not survive it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<FileStep>,
}
