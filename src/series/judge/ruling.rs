//! What the judge says of single failures, and of missing evidence.

use serde::Serialize;

use super::conditions::Conditions;
use super::minimum::Shortfall;
use super::run::{Contrast, Failure, Fault, Lack, Removal};
use crate::verdict::Exit;

/// One failure of one run.
#[derive(Debug, Clone)]
pub(crate) struct Sighting {
    pub run: usize,
    pub failure: Failure,
    /// The exit code that it causes if it counts.
    pub severity: Exit,
    pub standing: Standing,
    /// The fault that it is blamed on; `None` if it needs none.
    pub cause: Option<Fault>,
    /// A run without the cause did not show it.
    pub is_confirmed: bool,
    /// It has its standing and its cause from a run with fewer faults.
    pub is_explained: bool,
    /// What its reruns leave out: a list for each fault that may be its cause.
    pub removals: Vec<Vec<Removal>>,
    /// The contrast runs that would say more.
    pub needs: Vec<Need>,
}

/// What the reruns of one plan say about the cause of an expected failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) struct Odds {
    pub failed_with_fault: usize,
    pub passed_with_fault: usize,
    pub passed_without_fault: usize,
}

/// The worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    Counts,
    /// A fault may excuse it, but no run without that fault has an answer.
    Open,
    /// By the entry at this position.
    Known(usize),
    Unpromised,
    Expected,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Gap {
    NoVerdict {
        run: usize,
        exit: Exit,
    },
    TooLittle(Shortfall),
    /// A gate's run had a known finding, and no run had this fault, or served at all.
    Preempted(Option<String>),
    /// A known failure has ended each run with some faults before its data was read.
    Unchecked,
    /// In a gate, the outage at this position has not shown again with its known cause.
    Unrepeated(usize),
    /// The finding at this position is wrong data, and reruns have not confirmed its excuse.
    Unconfirmed(usize),
    /// No run with a verdict has had this fault, which every search needs.
    NeverInjected(&'static str),
    /// No run of a regression case had its faults.
    Unaimed,
    /// The run of a regression case has lacked these.
    Unmet(Conditions),
    /// The user has named the promise of this class.
    Untested(usize),
    /// No run under a fault has a verdict.
    NoFault,
    /// The earlier finding at this position.
    NotReplayed(usize),
    Incomplete,
}

/// A run to make. Once it has been made, the judge never asks for an equal one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Need {
    Contrast {
        /// The failure counts anyway, and the run would only make its cause more certain.
        is_optional: bool,
        run: usize,
        contrast: Contrast,
        tries_before: usize,
    },
    /// Runs of a regression case with its trigger at other events.
    Aims {
        run: usize,
    },
    Retry {
        run: usize,
        lack: Lack,
    },
    Replay {
        earlier: usize,
        tries_before: usize,
    },
}

impl Sighting {
    pub fn exit(&self) -> Exit {
        match self.standing {
            Standing::Counts => self.severity,
            Standing::Open => Exit::Coverage,
            Standing::Known(_) | Standing::Unpromised | Standing::Expected => Exit::Valid,
        }
    }

    /// The class of its cause.
    pub fn class(&self) -> usize {
        self.cause.as_ref().map_or(0, |it| it.class)
    }

    pub fn word(&self) -> Option<&str> {
        self.cause.as_ref().map(|it| it.word.as_str())
    }
}

impl Gap {
    pub fn exit(&self) -> Exit {
        match self {
            Gap::NoVerdict { exit, .. } => *exit,
            Gap::Unconfirmed(_) => Exit::Unknown,
            _ => Exit::Coverage,
        }
    }
}
