//! A campaign searches a target for bugs, knowing only its target file.
//!
//! `cases` has what it can try, `scheduler` runs what the `ledger` picks, and `outcome` says what
//! the runs mean. `planning` sets them up from the user's options.
//!
//! Every run is a [`RunSpec`]: the user's options over a generator's choices.

mod cases;
mod ledger;
pub(crate) mod outcome;
mod planning;
mod scheduler;

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

pub use crate::backend::build::build_of;
pub use crate::compat::campaign_findings::*;
use crate::series::gate::file::Case;
use crate::series::gate::shard::Shard;
use crate::series::judge::{self, Judgement, Standing};
pub use crate::series::judge::{Answer, Status};
use crate::series::known::{Known, Tally};
use crate::series::record::Record;
use crate::series::spec::{RunSpec, Schedule};
use crate::verdict::Exit;
use cases::classes::ClassId;
pub(crate) use cases::crash_points::Phase;
pub(crate) use cases::crash_points::shown_name;
pub use cases::crash_points::{CrashPoint, CrashPoints};
pub use cases::crash_states::CrashStates;
pub use cases::matrix::Matrix;
pub use cases::space::Space;
pub use outcome::assertions::{Assertions, Reached};
pub use outcome::exercised::Exercised;
pub use outcome::findings::{Finding, Findings};
pub(crate) use outcome::findings::{Group, Sighting};
pub use outcome::memory::{Memory, Recalled};
pub use outcome::tolerance::{Row, Tolerance};
use outcome::{findings, memory};
pub use planning::{Selection, usual_jobs};
pub use scheduler::Exploration;
pub use scheduler::resume::{Earlier, Worker};
pub use scheduler::shrinking::{Searching, Shrinker, Turn};

/// Where a combination comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strategy {
    Single,
    Swarm,
    CrashPoints,
    /// A single fault under a weak setting or workload. Its result is not held against the target.
    Control,
    CrashStates,
    /// A finding of an earlier campaign.
    Replay,
    /// Crash points whose events are requests.
    Requests,
    /// A failed run without some of its faults.
    Contrast,
}

impl Strategy {
    pub fn has_points(self) -> bool {
        matches!(self, Strategy::CrashPoints | Strategy::Requests)
    }
}

impl fmt::Display for Strategy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// One combination, with its runs so far.
#[derive(Clone, Serialize, Deserialize)]
pub struct Combination {
    pub strategy: Strategy,
    /// The target options that the campaign chose, as `NAME=VALUE` separated by spaces.
    pub setting: Option<String>,
    pub workload: String,
    pub fault: String,
    /// For crash points, the nodes' activity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub during: Option<String>,
    /// For a replay, the position of the earlier finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replays: Option<usize>,
    /// The decisions that led to it. Older journals lack them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    picked: Vec<String>,
    /// Why it was picked.
    #[serde(skip)]
    pub(crate) reason: String,
    /// Whether the store promises to survive all faults that its runs have had.
    #[serde(rename = "promised", skip_deserializing)]
    pub is_promised: bool,
    /// The classes of those faults.
    #[serde(skip)]
    classes: BTreeSet<ClassId>,
    #[serde(skip, default = "no_case")]
    pub case: Case,
    pub runs: Vec<Record>,
}

#[derive(Default, Serialize)]
pub struct Campaign {
    pub target: String,
    /// The command that repeats it, with placeholders for secrets.
    pub(crate) command: String,
    /// The target options that the user has set, as `NAME=VALUE`.
    pub(crate) settings: Vec<String>,
    pub tolerance: Tolerance,
    pub findings: Findings,
    pub(crate) untested: outcome::untested::Untested,
    /// The findings of earlier campaigns.
    pub earlier: Vec<Recalled>,
    #[serde(rename = "known")]
    pub tallies: Vec<Tally>,
    /// Why the search ended.
    pub stopped: Option<String>,
    /// The totals after each run.
    pub progress: Vec<Progress>,
    pub exercised: Exercised,
    #[serde(skip_serializing_if = "Assertions::is_empty")]
    pub assertions: Assertions,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) phases: Vec<Phase>,
    pub crash_points: CrashPoints,
    pub crash_states: CrashStates,
    pub combinations: Vec<Combination>,
    /// Why combinations were left out, and why plans could not be shrunk.
    pub notes: BTreeSet<String>,
    #[serde(rename = "interrupted")]
    pub is_interrupted: bool,
    /// The workloads and faults that the user named. Each must have a run with a verdict.
    #[serde(skip)]
    pub asked: Vec<String>,
    /// The strategies that the user named. Each must have a run with a verdict.
    #[serde(skip)]
    pub only: Vec<Strategy>,
    #[serde(skip)]
    pub skips_single_faults: bool,
    /// The user has named the faults, so the other classes are of no interest.
    #[serde(skip)]
    pub has_named_faults: bool,
    #[serde(skip)]
    pub known: Known,
    #[serde(skip)]
    pub memory: Memory,
    #[serde(skip)]
    pub shard: Shard,
    /// The shards that should have reported runs, and have not.
    #[serde(skip)]
    pub silent_shards: Vec<Shard>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    interrupted_shards: Vec<Shard>,
    /// Its runs are those of shards.
    #[serde(skip)]
    is_merged: bool,
    /// The search has given up, or stopped at a finding.
    #[serde(skip)]
    has_ended_early: bool,
    /// The classes of each promise that the user has named. One of them must be tested.
    #[serde(skip)]
    named_promises: Vec<Vec<usize>>,
    /// The faults that it tries first, and without which it is no pass.
    #[serde(skip)]
    required: Vec<&'static str>,
    #[serde(skip)]
    unfinished: Vec<scheduler::unfinished::Unfinished>,
    /// The earlier findings that it does not replay, and passes on as they are.
    #[serde(skip)]
    carried: Vec<memory::Remembered>,
    /// Each run but the controls, for the judge and for the report.
    #[serde(skip)]
    evidence: Vec<judge::Run>,
    #[serde(skip)]
    accounts: Vec<findings::Account>,
    #[serde(skip)]
    judgement: Judgement,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub struct Progress {
    pub after_s: f64,
    pub runs: usize,
    pub crash_points: usize,
    pub log_messages: usize,
}

fn no_case() -> Case {
    Case::new(String::new(), RunSpec::default(), &[0])
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Whether the run passed or has a finding.
pub fn is_decided(run: &Record) -> bool {
    run.exit() == Exit::Valid || run.is_finding()
}

impl Combination {
    fn of(strategy: Strategy, fault: String, case: Case) -> Combination {
        Combination {
            strategy,
            setting: None,
            workload: case.spec.workload.clone().unwrap_or_default(),
            fault,
            during: None,
            replays: None,
            picked: Vec::new(),
            reason: String::new(),
            is_promised: true,
            classes: BTreeSet::new(),
            case,
            runs: Vec::new(),
        }
    }

    fn has_family(&self, family: &str) -> bool {
        let Some(Schedule::Entries(script)) = &self.case.spec.schedule else {
            return false;
        };
        script
            .entries
            .iter()
            .any(|it| it.request.family() == family)
    }

    fn records_requests(&self) -> bool {
        self.strategy == Strategy::Requests && self.during.is_none()
    }

    /// The setting or the workload that a control is for.
    pub fn weakness(&self) -> &str {
        self.setting.as_ref().unwrap_or(&self.workload)
    }

    /// Whether the search made this combination for one run.
    pub fn is_drawn(&self) -> bool {
        !matches!(self.strategy, Strategy::Single | Strategy::Control)
    }
}

impl Campaign {
    /// All runs but the controls.
    pub fn runs(&self) -> impl Iterator<Item = &Record> + Clone {
        self.tests().flat_map(|combination| &combination.runs)
    }

    fn tests(&self) -> impl Iterator<Item = &Combination> + Clone {
        let all = self.combinations.iter();
        all.filter(|it| it.strategy != Strategy::Control)
    }

    /// Whether a control with the same weak setting or workload as this one has failed.
    pub fn is_exposed(&self, control: &Combination) -> bool {
        self.combinations.iter().any(|it| {
            it.strategy == Strategy::Control
                && it.weakness() == control.weakness()
                && it.runs.iter().any(Record::is_finding)
        })
    }

    /// The safe settings that have caused a violation under a single fault, and are dropped.
    pub fn broken_settings(&self) -> BTreeSet<&str> {
        let single = self.tests().filter(|it| !it.is_drawn());
        let breaks = |run: &Record| {
            run.exit() == Exit::Safety && self.standing_of(run) == Some(Standing::Counts)
        };
        let broken = single.filter(|it| it.runs.iter().any(breaks));
        broken.filter_map(|it| it.setting.as_deref()).collect()
    }

    /// Whether the user has named the faults, and each has run with all its seeds or is settled.
    pub(crate) fn has_run_all_named_faults(&self) -> bool {
        let is_done = |it: &Combination| {
            let has_run = |seed| it.runs.iter().any(|run| run.seed == seed);
            it.case.seeds.iter().all(has_run) || self.is_settled(it)
        };
        self.has_named_faults && self.combinations.iter().all(is_done)
    }

    /// Whether a single fault can be skipped because of earlier results.
    pub fn is_settled(&self, next: &Combination) -> bool {
        if next.strategy == Strategy::Control {
            return self.is_exposed(next);
        }
        let is_broken = |setting: &str| self.broken_settings().contains(setting);
        // With another seed, a grammar can show other bugs.
        let has_grammar = self.exercised.grammars.contains_key(&next.workload);
        !has_grammar && next.runs.iter().any(Record::is_finding)
            || self.tolerance.has_unusable_setting(next)
            || next.setting.as_deref().is_some_and(is_broken)
    }
}

#[cfg(test)]
mod tests;
