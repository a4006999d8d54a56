//! A campaign searches a target for bugs, knowing only its target file.
//!
//! Its runs come from five strategies: [single faults](Matrix), sequences of faults (`swarm`),
//! [crash points](CrashPoints) in files and in requests, and [crash states](CrashStates). `space`
//! holds what they can choose from, `classes` is its fault model, and `search` divides the time.
//! [`Tolerance`] is the answer for each class.
//!
//! Every run is a [`RunSpec`]: the user's options over a strategy's choices.

mod assertions;
mod build;
mod classes;
mod crash_points;
mod crash_states;
mod exercised;
pub(crate) mod findings;
mod matrix;
mod memory;
mod obstacles;
mod planning;
mod pruning;
mod repeats;
mod resume;
mod search;
mod shrinking;
mod space;
mod swarm;
mod tolerance;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

pub use crate::compat::campaign_findings::*;
use crate::series::Ending;
use crate::series::gate::file::Case;
use crate::series::gate::shard::Shard;
use crate::series::known::{Known, Tally};
use crate::series::record::Record;
use crate::series::spec::{RunSpec, Schedule};
use crate::text::names;
use crate::verdict::Exit;
pub use assertions::{Assertions, Reached};
pub use build::build_of;
use classes::ClassId;
pub use crash_points::{CrashPoint, CrashPoints};
pub use crash_states::CrashStates;
pub use exercised::Exercised;
pub use findings::{Finding, Findings, Status};
pub use matrix::Matrix;
pub use memory::{Memory, Recalled};
pub use planning::{Selection, usual_jobs};
pub use resume::{Earlier, Worker};
pub use search::Exploration;
pub use shrinking::{Shrinker, Turn};
pub use space::Space;
pub use tolerance::{Answer, Row, Tolerance};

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
}

impl Strategy {
    pub fn has_points(self) -> bool {
        matches!(self, Strategy::CrashPoints | Strategy::Requests)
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
    /// Whether the store promises to survive all faults that its runs have had.
    #[serde(rename = "promised", skip_deserializing)]
    pub is_promised: bool,
    /// The classes of those faults.
    #[serde(skip)]
    classes: BTreeSet<ClassId>,
    /// The faults of its last run.
    #[serde(skip)]
    struck: Vec<findings::Struck>,
    #[serde(skip, default = "no_case")]
    pub case: Case,
    pub runs: Vec<Record>,
}

#[derive(Default, Serialize)]
pub struct Campaign {
    pub target: String,
    pub tolerance: Tolerance,
    pub findings: Findings,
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

    /// The runs that have failed under a fault that is not promised.
    pub fn excused(&self) -> impl Iterator<Item = &Record> {
        let runs = self
            .tests()
            .filter(|it| !it.is_promised)
            .flat_map(|it| &it.runs);
        runs.filter(|run| run.is_finding() && !run.should_have_started)
    }

    fn tests(&self) -> impl Iterator<Item = &Combination> + Clone {
        let all = self.combinations.iter();
        all.filter(|it| it.strategy != Strategy::Control)
    }

    /// The combinations that set the exit code.
    fn counted(&self) -> impl Iterator<Item = &Combination> + Clone {
        self.tests().filter(|it| it.is_promised)
    }

    /// Whether a control with the same weak setting or workload as this one has failed.
    pub fn is_exposed(&self, control: &Combination) -> bool {
        self.combinations.iter().any(|it| {
            it.strategy == Strategy::Control
                && it.weakness() == control.weakness()
                && it.runs.iter().any(Record::is_finding)
        })
    }

    /// How much more a kind of run deserves for the rare assertions that it has reached.
    fn preference(&self, is_of_kind: impl Fn(&Combination) -> bool) -> f64 {
        (self.assertions).preference(|at| is_of_kind(&self.combinations[at]))
    }

    /// The safe settings that have caused a violation under a single fault, and are dropped.
    pub fn broken_settings(&self) -> BTreeSet<&str> {
        let single = self.counted().filter(|it| !it.is_drawn());
        let breaks = |run: &Record| run.exit() == Exit::Safety && !self.known.accepts(run);
        let broken = single.filter(|it| it.runs.iter().any(breaks));
        broken.filter_map(|it| it.setting.as_deref()).collect()
    }

    /// Whether a single fault can be skipped because of earlier results.
    pub fn is_settled(&self, next: &Combination) -> bool {
        if next.strategy == Strategy::Control {
            return self.is_exposed(next);
        }
        let is_broken = |setting: &str| self.broken_settings().contains(setting);
        next.runs.iter().any(Record::is_finding)
            || self.tolerance.has_unusable_setting(next)
            || next.setting.as_deref().is_some_and(is_broken)
    }

    /// What no run has tested, of what the user named, of faults as such, and of assertions.
    pub fn untested(&self) -> Vec<&str> {
        let tested = self.tests().filter(|it| it.runs.iter().any(is_decided));
        let is_tested = |name| {
            tested
                .clone()
                .any(|it| it.workload == name || it.fault == name)
        };
        let asked = self.asked.iter().map(String::as_str);
        // Alone, these strategies promise to try each point.
        let is_exhaustive = self.only.iter().all(|it| it.has_points());
        let missing = |strategy, all, some| {
            let points = self.crash_points.of(strategy);
            let some = (is_exhaustive && points.lacks_promised(&self.tolerance)).then_some(some);
            if points.tried() == 0 { Some(all) } else { some }
        };
        let strategies = self.only.iter().filter_map(|strategy| match strategy {
            Strategy::CrashPoints => missing(*strategy, "crash points", "some crash points"),
            Strategy::Requests => missing(*strategy, "requests", "some requests"),
            Strategy::CrashStates => {
                (self.crash_states.states.tried == 0).then_some("crash states")
            }
            _ if tested.clone().any(|it| it.strategy == *strategy) => None,
            Strategy::Swarm => Some("the swarm"),
            _ => Some("single faults"),
        });
        let has_met_a_fault = |run: &Record| is_decided(run) && run.faults_observed > 0;
        let faults = (!self.runs().any(has_met_a_fault)).then_some("faults");
        let named = asked.filter(|name| !is_tested(*name));
        let assertions = self.assertions.are_missed().then_some("some assertions");
        let mut earlier = self.earlier.iter().enumerate();
        let earlier =
            earlier.any(|(at, it)| self.shard.has(at) && it.status == Status::NotReplayed);
        let others = [
            faults,
            assertions,
            earlier.then_some("some earlier findings"),
            (!self.silent_shards.is_empty()).then_some("the work of some shards"),
        ];
        Vec::from_iter(named.chain(strategies).chain(others.into_iter().flatten()))
    }

    /// Notes what is missing after the search has ended.
    pub fn conclude(&mut self, ending: Ending) {
        self.is_interrupted |= ending == Ending::Interrupted;
        let why = match ending {
            Ending::Interrupted => "interrupted. Continue with --resume.",
            Ending::TimeIsUp => "another run would not have ended within --time-limit.",
            Ending::Finished => "all that was asked for is done.",
        };
        let why = self.stopped.get_or_insert_with(|| why.to_owned());
        self.notes.insert(format!("Stopped: {why}"));
        self.findings
            .0
            .iter_mut()
            .for_each(Finding::learn_from_smallest);
        if let Some(untested) = names::joined(&self.untested()) {
            let advice = match ending {
                Ending::TimeIsUp => " Raise --time-limit, or continue with --resume.",
                _ => "",
            };
            self.notes
                .insert(format!("Not tested: {untested}.{advice}"));
        }
    }

    /// The runs that exited or served no call even in a second try, although others of their size
    /// served. An older version may lack a setting that promises more.
    fn failed_starts(&self) -> impl Iterator<Item = &Record> {
        let has_served = |it: &Combination| it.runs.iter().any(|run| run.ok_ops > 0);
        let served = self.counted().filter(move |it| has_served(it));
        let sizes = BTreeSet::from_iter(served.map(|it| it.case.spec.nodes));
        let failed = self.counted().filter(move |it| {
            (it.runs.len() > 1 || it.runs.iter().any(Record::has_exited_at_start))
                && !has_served(it)
                && sizes.contains(&it.case.spec.nodes)
                && !self.tolerance.has_unusable_setting(it)
        });
        failed.flat_map(|it| &it.runs)
    }

    /// The worst new finding, harness failure, failed start or suspect run. Otherwise a
    /// campaign passes if it was not interrupted, has left nothing [`Self::untested`], and has a
    /// verdict for most attempts.
    pub fn exit(&self) -> Exit {
        // After a fix, the faults of a replay may find nothing to act on. So may a recording.
        let searched = self
            .counted()
            .filter(|it| it.strategy != Strategy::Replay && !it.records_requests());
        let undecided = searched.flat_map(|combination| {
            // A run that was repeated with its seed is one attempt.
            let decided = combination.runs.iter().filter(|run| is_decided(run));
            let runs = combination.runs.iter();
            runs.filter(move |run| decided.clone().all(|other| other.seed != run.seed))
        });
        let runs = self.counted().flat_map(|it| &it.runs);
        let decided = runs.clone().filter(|run| is_decided(run)).count();
        let is_thin = undecided.clone().count() >= decided || !self.untested().is_empty();
        let failed =
            runs.filter(|run| run.is_finding() || run.suspect || run.exit() == Exit::Harness);
        let exits = failed
            .chain(self.runs().filter(|run| run.should_have_started))
            .chain(self.failed_starts())
            .chain(undecided.filter(|_| is_thin))
            .filter(|run| !self.known.accepts(run))
            .map(Record::exit);
        let worst = exits.fold(Exit::Valid, Exit::worse);
        match self.is_interrupted || is_thin && worst == Exit::Valid {
            true => worst.worse(Exit::Coverage),
            false => worst,
        }
    }
}

#[cfg(test)]
mod tests;
