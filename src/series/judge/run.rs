//! A run, as the judge sees it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::conditions::Conditions;
use super::minimum::Minimum;
use crate::faults::crash_states::Flaw;
use crate::faults::effects::Milder;
use crate::faults::node_states::NodeStates;
use crate::verdict::symptom::Harm;
use crate::verdict::{Exit, Symptom};

#[derive(Debug, Clone)]
pub(crate) struct Run {
    /// Tells it from all other runs, in any shard.
    pub key: String,
    /// The tries of one run have this in common.
    pub attempt: String,
    pub tries_before: usize,
    pub purpose: Purpose,
    pub exit: Exit,
    pub facts: Facts,
    /// With their suffixes, which symptoms lack.
    pub anomalies: Vec<String>,
    pub counts: Minimum,
    /// What was chosen for it that a correct store may refuse, such as its number of nodes.
    pub choices: Vec<String>,
    pub has_one_node: bool,
    pub bugs: Vec<Bug>,
    /// Its smallest plan has been found.
    pub is_shrunk: bool,
}

/// What shrinking has shown of a symptom in a workload with a grammar. It changes no verdict.
#[derive(Debug, Clone)]
pub(crate) struct Bug {
    pub symptom: Symptom,
    /// The failures that have one cause have this in common.
    pub number: usize,
    pub harm: Harm,
    /// The size of the result, if this very run was shrunk.
    pub shrunk_lines: Option<usize>,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Purpose {
    Test,
    /// It only looks for events. Its faults prove nothing.
    Recording,
    /// Of the earlier finding at this position.
    Replay(usize),
    Contrast(Contrast),
    /// A regression case with its trigger at another event.
    Aim,
}

/// A failed run, repeated without some of its faults, or with all of them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Contrast {
    /// The key of the failed run.
    pub of: String,
    pub without: Vec<Removal>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Removal {
    pub fault: u32,
    /// What takes its place.
    pub leaves: Option<Milder>,
}

/// What happened in a run, whatever the policy. Journals store this.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Facts {
    /// All faults of the plan.
    pub faults: Vec<Fault>,
    /// The main one first.
    pub failures: Vec<Failure>,
    pub lack: Option<Lack>,
    #[serde(skip_serializing_if = "Conditions::is_empty")]
    pub conditions: Conditions,
    /// Its search of crash states has left out some that were asked for.
    pub ended_early: bool,
    /// The reason for that is the time limit of its gate or campaign.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ran_out_of_time: bool,
    /// Although the store was not live, enough was read after its faults to check the data.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub was_checked: bool,
    /// It has failed, but an interrupt has kept it from showing what else is wrong.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub was_interrupted: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Fault {
    pub id: u32,
    /// Its name in titles and in known findings.
    pub word: String,
    /// In `--nemesis` syntax: the word, the fault in full, and the faults that it includes.
    pub names: Vec<String>,
    /// What can take its place in a contrast run, the harshest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub milder: Vec<Milder>,
    /// The fault with its trigger, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aimed: Option<String>,
    pub reach: Reach,
    /// It was injected, but nothing shows that it has touched the store.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub had_no_effect: bool,
    /// A rerun aims the fault by this.
    #[serde(skip_serializing_if = "NodeStates::is_empty")]
    pub before: NodeStates,
    /// How often it put acknowledged writes at risk. Each crash state counts once.
    pub tests: u64,
    /// The position of its class in the policy.
    #[serde(skip)]
    pub class: usize,
    /// Differs from `class` for a power cut that did no more than a kill.
    #[serde(skip)]
    pub planned_class: usize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Reach {
    #[default]
    Skipped,
    Injected,
    Observed,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Failure {
    /// `None` if the harness has failed, or if the run is suspect.
    pub symptom: Option<Symptom>,
    /// The faults that had begun when it showed.
    pub after: BTreeSet<u32>,
    /// Of a crash state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flaw: Option<Flaw>,
}

/// Why a run may have said too little.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Lack {
    /// Too few calls came at the right time or place.
    Calls,
    /// A fault was not observed, or ended before the store had noticed it.
    Fault,
    /// The store was live, but a shrunk plan left the checker nothing to decide on.
    Data,
    /// The same, because a node has refused its damaged files, as it may.
    Refusal,
    /// The machine was too busy for the store's deadlines.
    Overload,
    /// The cluster never served.
    Start,
    Harness,
}

impl Fault {
    /// Whether this is its word, or that word with a mode.
    pub(super) fn is_called(&self, name: &str) -> bool {
        let rest = name.strip_prefix(&self.word);
        rest.is_some_and(|it| it.is_empty() || it.starts_with(':'))
    }

    /// Whether it did no more than a kill.
    pub fn is_kill(&self) -> bool {
        self.word == Milder::Kill.word()
    }

    pub fn kills(&self) -> bool {
        self.includes(Milder::Kill.word())
    }

    pub fn includes(&self, word: &str) -> bool {
        self.names.iter().any(|it| it == word)
    }
}

impl Failure {
    pub(super) fn is_like(&self, other: &Failure) -> bool {
        let is_alike = match (&self.symptom, &other.symptom) {
            (Some(own), Some(other)) => own.has_same_cause(other),
            (own, other) => own == other,
        };
        is_alike && other.may_have(self.flaw.as_ref())
    }

    /// Whether only a read of the data can show it.
    pub(super) fn is_in_the_data(&self) -> bool {
        self.symptom.as_ref().is_some_and(|it| !it.is_of_liveness())
    }

    /// Two flaws are two bugs, whatever their symptoms.
    pub(super) fn may_have(&self, flaw: Option<&Flaw>) -> bool {
        self.flaw
            .as_ref()
            .zip(flaw)
            .is_none_or(|(own, other)| own == other)
    }

    /// Whether the same crash has passed when every write survived.
    pub(super) fn needs_a_loss(&self) -> bool {
        self.flaw.as_ref().is_some_and(|it| *it != Flaw::Kill)
    }
}

impl Run {
    /// The key of the first run that had its plan.
    pub(super) fn plan(&self) -> &str {
        match &self.purpose {
            Purpose::Contrast(it) if it.without.is_empty() => &it.of,
            _ => &self.key,
        }
    }

    /// How often its faults put acknowledged writes at risk.
    pub(super) fn tests(&self) -> u64 {
        self.facts.faults.iter().map(|it| it.tests).sum()
    }

    /// Whether a crash, an outage or an interrupt has kept its data from being read.
    pub(super) fn was_left_unread(&self) -> bool {
        let mut symptoms = self.facts.failures.iter().flat_map(|it| &it.symptom);
        self.facts.was_interrupted
            || symptoms.any(Symptom::is_of_liveness) && !self.facts.was_checked
    }

    /// The faults that may have caused one of its failures.
    pub fn suspects(&self, failure: &Failure) -> Vec<&Fault> {
        let faults = self.facts.faults.iter();
        faults.filter(|it| failure.after.contains(&it.id)).collect()
    }

    pub(super) fn has_served(&self) -> bool {
        self.counts.ok > 0
    }

    pub(super) fn has_verdict(&self) -> bool {
        matches!(self.exit, Exit::Valid | Exit::Safety | Exit::Liveness)
            && self.facts.lack.is_none()
    }

    /// Whether its history was checked and was right, but too little happened for a verdict.
    pub(super) fn is_thin(&self) -> bool {
        matches!(
            self.facts.lack,
            Some(Lack::Calls | Lack::Fault | Lack::Data | Lack::Refusal)
        ) && self.has_served()
    }

    /// Whether it had this fault of another run of its plan. Without a trigger, a like one will do.
    pub(super) fn has_had(&self, fault: &Fault, reach: Reach) -> bool {
        let mut reached = self.facts.faults.iter().filter(|it| it.reach >= reach);
        reached.any(|it| it.id == fault.id || fault.aimed.is_none() && it.includes(&fault.word))
    }

    pub(super) fn has_missed_a_trigger(&self) -> bool {
        let mut faults = self.facts.faults.iter();
        faults.any(|it| it.aimed.is_some() && it.reach == Reach::Skipped)
    }
}
