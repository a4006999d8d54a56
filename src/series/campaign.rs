//! A campaign searches a target for bugs, knowing only its target file.
//!
//! Its runs come from four strategies: [single faults](Matrix), sequences of faults (`swarm`),
//! [crash points](CrashPoints) and [crash states](CrashStates). `space` holds what they can choose
//! from, `classes` is its fault model, and `search` divides the time. [`Tolerance`] is the answer
//! for each class. Every run is a [`RunSpec`]: the user's options over a strategy's choices.

mod assertions;
mod classes;
mod crash_points;
mod crash_states;
mod exercised;
pub(crate) mod findings;
mod matrix;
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
use crate::series::record::Record;
use crate::series::spec::{RunSpec, Schedule};
use crate::text::names;
use crate::verdict::Exit;
pub use assertions::{Assertions, Reached};
use classes::ClassId;
pub use crash_points::{CrashPoint, CrashPoints};
pub use crash_states::CrashStates;
pub use exercised::Exercised;
pub use findings::{Finding, Findings};
pub use matrix::Matrix;
pub use planning::{Selection, usual_jobs};
pub use resume::Earlier;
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
}

/// One combination, with its runs so far.
#[derive(Serialize, Deserialize)]
pub struct Combination {
    pub strategy: Strategy,
    /// The target options that the campaign chose, as `NAME=VALUE` separated by spaces.
    pub setting: Option<String>,
    pub workload: String,
    pub fault: String,
    /// For crash points, the nodes' activity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub during: Option<String>,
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
    pub tolerance: Tolerance,
    pub findings: Findings,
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

    /// The setting or the workload that a control is for.
    pub fn weakness(&self) -> &str {
        self.setting.as_ref().unwrap_or(&self.workload)
    }

    /// Whether the search made this combination for one run.
    pub fn is_drawn(&self) -> bool {
        matches!(
            self.strategy,
            Strategy::Swarm | Strategy::CrashPoints | Strategy::CrashStates
        )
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
        runs.filter(|run| run.is_finding())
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
        let broken = single.filter(|it| it.runs.iter().any(|run| run.exit() == Exit::Safety));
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
        let points = &self.crash_points;
        let strategies = self.only.iter().filter_map(|strategy| match strategy {
            Strategy::CrashPoints if points.tried() == 0 => Some("crash points"),
            // Alone, this strategy promises to try each point.
            Strategy::CrashPoints => (self.only.len() == 1
                && points.lacks_promised(&self.tolerance))
            .then_some("some crash points"),
            Strategy::CrashStates => {
                (self.crash_states.states.tried == 0).then_some("crash states")
            }
            _ if tested.clone().any(|it| it.strategy == *strategy) => None,
            Strategy::Swarm => Some("the swarm"),
            Strategy::Single | Strategy::Control => Some("single faults"),
        });
        let has_met_a_fault = |run: &Record| is_decided(run) && run.faults_observed > 0;
        let faults = (!self.runs().any(has_met_a_fault)).then_some("faults");
        let named = asked.filter(|name| !is_tested(*name));
        let assertions = self.assertions.are_missed().then_some("some assertions");
        Vec::from_iter(named.chain(strategies).chain(faults).chain(assertions))
    }

    /// Notes what is missing after the search has ended.
    pub fn conclude(&mut self, ending: Ending) {
        if ending == Ending::Interrupted {
            self.is_interrupted = true;
            let note = "Stopped: interrupted. Continue with --resume.";
            self.notes.insert(note.to_owned());
        }
        if let Some(untested) = names::joined(&self.untested()) {
            let advice = match ending {
                Ending::TimeIsUp => " Raise --time-limit, or continue with --resume.",
                _ => "",
            };
            self.notes
                .insert(format!("Not tested: {untested}.{advice}"));
        }
    }

    /// The runs that served no call even in a second try, although others of their size did. An
    /// older version may lack a setting that promises more.
    fn failed_starts(&self) -> impl Iterator<Item = &Record> {
        let has_served = |it: &Combination| it.runs.iter().any(|run| run.ok_ops > 0);
        let served = self.counted().filter(move |it| has_served(it));
        let sizes = BTreeSet::from_iter(served.map(|it| it.case.spec.nodes));
        let failed = self.counted().filter(move |it| {
            it.runs.len() > 1
                && !has_served(it)
                && sizes.contains(&it.case.spec.nodes)
                && !self.tolerance.has_unusable_setting(it)
        });
        failed.flat_map(|it| &it.runs)
    }

    /// The worst finding, harness failure or failed start. Otherwise a campaign passes if it was
    /// not interrupted, has left nothing [`Self::untested`], and has a verdict for most attempts.
    pub fn exit(&self) -> Exit {
        let undecided = self.counted().flat_map(|combination| {
            // A run that was repeated with its seed is one attempt.
            let decided = combination.runs.iter().filter(|run| is_decided(run));
            let runs = combination.runs.iter();
            runs.filter(move |run| decided.clone().all(|other| other.seed != run.seed))
        });
        let runs = self.counted().flat_map(|it| &it.runs);
        let decided = runs.clone().filter(|run| is_decided(run)).count();
        let is_thin = undecided.clone().count() >= decided || !self.untested().is_empty();
        let failed = runs.filter(|run| run.is_finding() || run.exit() == Exit::Harness);
        let exits = failed
            .chain(self.failed_starts())
            .chain(undecided.filter(|_| is_thin))
            .map(Record::exit);
        let worst = exits.fold(Exit::Valid, Exit::worse);
        match self.is_interrupted || is_thin && worst == Exit::Valid {
            true => worst.worse(Exit::Coverage),
            false => worst,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::record::tests::record;

    /// A campaign in which each of the first combinations has runs with these verdicts.
    fn campaign(exits: &[&[Exit]]) -> Campaign {
        let mut combinations = Space::of_built_in("raft").singles(&[1]);
        for (combination, exits) in combinations.iter_mut().zip(exits) {
            combination.runs = exits.iter().map(|exit| record(*exit, &[])).collect();
        }
        Campaign {
            combinations,
            ..Campaign::default()
        }
    }

    #[test]
    fn a_fault_that_was_named_must_be_run() {
        let mut campaign = campaign(&[&[Exit::Valid]]);
        campaign.asked.push("partition:leader".to_owned());
        assert_eq!(campaign.exit(), Exit::Valid);
        campaign.asked.push("kill:all".to_owned());
        assert_eq!(campaign.exit(), Exit::Coverage);
    }

    #[test]
    fn an_assertion_must_hold_in_some_run() {
        let mut campaign = campaign(&[&[Exit::Valid]]);
        for (has_held, expected) in [(false, Exit::Coverage), (true, Exit::Valid)] {
            let listed = vec![assertions::tests::sometimes("m", has_held)];
            campaign.assertions.add(0, listed);
            assert_eq!(campaign.exit(), expected);
        }
    }

    #[test]
    fn runs_without_faults_are_not_enough() {
        let mut campaign = campaign(&[&[Exit::Valid]]);
        campaign.combinations[0].runs[0].faults_observed = 0;
        assert_eq!(campaign.exit(), Exit::Coverage);
    }

    #[test]
    fn a_strategy_that_was_named_must_be_run() {
        let mut campaign = campaign(&[&[Exit::Valid]]);
        for (strategy, expected) in [
            (Strategy::Single, Exit::Valid),
            (Strategy::Swarm, Exit::Coverage),
            (Strategy::CrashPoints, Exit::Coverage),
        ] {
            campaign.only = vec![strategy];
            assert_eq!(campaign.exit(), expected, "{strategy:?}");
        }
    }

    #[test]
    fn a_cluster_that_twice_fails_to_start_spoils_a_pass() {
        use Exit::*;
        let mut campaign = campaign(&[&[Valid], &[Valid], &[Valid], &[Unknown, Unknown]]);
        assert_eq!(campaign.exit(), Valid);
        for run in &mut campaign.combinations[3].runs {
            run.ok_ops = 0;
        }
        assert_eq!(campaign.exit(), Unknown);
        // A store may be unable to serve with some number of nodes.
        campaign.combinations[3].case.spec.nodes = Some(1);
        assert_eq!(campaign.exit(), Valid);
    }

    #[test]
    fn most_attempts_need_a_verdict() {
        use Exit::*;
        for (exits, expected) in [
            (&[][..], Coverage),
            (&[&[Coverage, Valid][..]], Valid),
            (&[&[Valid], &[Valid], &[Unknown]], Valid),
            (&[&[Valid], &[Unknown]], Unknown),
            (&[&[Valid], &[Valid], &[Harness]], Harness),
            (&[&[Valid], &[Valid], &[Liveness]], Liveness),
        ] {
            assert_eq!(campaign(exits).exit(), expected, "{exits:?}");
        }
    }

    #[test]
    fn a_control_neither_accuses_nor_clears_the_target() {
        let mut campaign = campaign(&[&[Exit::Safety], &[Exit::Valid]]);
        campaign.combinations[0].strategy = Strategy::Control;
        assert_eq!(campaign.exit(), Exit::Valid);
        campaign.combinations[1].strategy = Strategy::Control;
        assert_eq!(campaign.exit(), Exit::Coverage);
    }

    #[test]
    fn only_promised_faults_set_the_exit_code() {
        let mut campaign = campaign(&[&[Exit::Safety], &[Exit::Valid]]);
        assert_eq!(campaign.exit(), Exit::Safety);
        campaign.combinations[0].is_promised = false;
        assert_eq!(
            (campaign.exit(), campaign.excused().count()),
            (Exit::Valid, 1)
        );
    }

    #[test]
    fn an_interrupt_spoils_a_pass_but_not_a_violation() {
        let interrupted = |first: Exit| Campaign {
            is_interrupted: true,
            ..campaign(&[&[first]])
        };
        assert_eq!(interrupted(Exit::Valid).exit(), Exit::Coverage);
        assert_eq!(interrupted(Exit::Safety).exit(), Exit::Safety);
    }
}
