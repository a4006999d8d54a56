//! A campaign is a gate derived from a target file: settings × workloads × faults, ordered so that
//! the first minutes cover the combinations that most often reveal a bug.

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use faultbench_workloads::workload_named;
use serde::Serialize;

use crate::backend::RunError;
use crate::series::gate::expect::{Expectation, Minimum};
use crate::series::gate::file::Case;
use crate::series::gate::seeds::Seeds;
use crate::series::journal::Records;
use crate::series::record::Record;
use crate::series::{Deadline, Ending, Job, Next, Ran, Series, Source};
use crate::targets::description::Description;
use crate::verdict::Exit;

/// These workloads run first. They reveal lost writes, stale reads and broken isolation.
const FIRST_WORKLOADS: [&str; 6] = ["set", "register", "list-append", "queue", "watch", "bank"];

/// The request rate. It is low enough that a cluster and its client programs can share a few cores.
const RATE_PER_S: u32 = 40;

/// After the first finding, this share of the time limit is reserved for shrinking.
const SHRINKING_SHARE: f64 = 0.35;

/// A campaign stops if no operation has succeeded in this many runs. One slow start is not enough.
const FAILED_STARTS_MAX: usize = 3;

/// The combinations to test. Each list starts with its most promising entry.
pub struct Matrix {
    /// Each entry overrides one target option, as `NAME=VALUE`. `None` keeps the defaults.
    pub settings: Vec<Option<String>>,
    pub workloads: Vec<String>,
    pub faults: Vec<String>,
    pub rate_per_s: Option<u32>,
    notices: Duration,
}

/// One combination, with its runs so far.
#[derive(Serialize)]
pub struct Combination {
    pub setting: Option<String>,
    pub workload: String,
    pub fault: String,
    #[serde(skip)]
    pub case: Case,
    pub runs: Vec<Record>,
}

#[derive(Serialize)]
pub struct Campaign {
    pub target: String,
    pub combinations: Vec<Combination>,
    /// Why combinations were left out, and why plans could not be shrunk.
    pub notes: BTreeSet<String>,
    #[serde(rename = "interrupted")]
    pub is_interrupted: bool,
    /// The workloads and faults that the user named. Each must be run at least once.
    #[serde(skip)]
    pub asked: Vec<String>,
}

impl Matrix {
    /// The full matrix. The options in `fixed` do not vary.
    pub fn of(target: &Description, fixed: &[&str]) -> Matrix {
        let mut settings = vec![None];
        for (name, option) in &target.options {
            if !fixed.contains(&name.as_str()) {
                let others = option
                    .choices
                    .iter()
                    .filter(|choice| **choice != option.default);
                settings.extend(others.map(|choice| Some(format!("{name}={choice}"))));
            }
        }
        let mut workloads = target.workloads.clone();
        workloads.sort_by_key(|name| {
            FIRST_WORKLOADS
                .iter()
                .position(|first| first == name)
                .unwrap_or(usize::MAX)
        });
        let victim = if target.is_leaderless() { "one" } else { "leader" };
        let mut faults = ["partition", "pause", "kill"]
            .map(|family| format!("{family}:{victim}"))
            .to_vec();
        faults.push("kill:all".to_owned());
        faults.extend(target.fault.keys().cloned());
        Matrix {
            settings,
            workloads,
            faults,
            rate_per_s: None,
            notices: target.notices.unwrap_or_default(),
        }
    }

    /// All combinations, most promising first. `common` holds the arguments that all runs share.
    pub fn combinations(&self, common: &[String], seeds: &[u64]) -> Vec<Combination> {
        let mut ranked = Vec::new();
        for (f, fault) in self.faults.iter().enumerate() {
            for (w, workload) in self.workloads.iter().enumerate() {
                for setting in &self.settings {
                    let mut args = common.to_vec();
                    args.extend(setting.iter().map(|setting| format!("--with={setting}")));
                    args.extend(self.args(workload, fault));
                    let label = setting.as_deref().unwrap_or("defaults");
                    let case = Case {
                        name: format!("{label}, {workload}, {fault}"),
                        args,
                        seeds: Seeds::These(seeds.to_vec()),
                        expectation: Expectation {
                            anomalies: Vec::new(),
                            shown_min: 0,
                            minimum: Minimum::default(),
                            fixed_in: None,
                        },
                        is_part: false,
                        about: String::new(),
                    };
                    let combination = Combination {
                        setting: setting.clone(),
                        workload: workload.clone(),
                        fault: fault.clone(),
                        case,
                        runs: Vec::new(),
                    };
                    // Lower ranks run first. The fault's index counts double, so the campaign tries
                    // new workloads and settings sooner than new faults.
                    ranked.push((2 * f + w + usize::from(setting.is_some()), combination));
                }
            }
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked
            .into_iter()
            .map(|(_, combination)| combination)
            .collect()
    }

    /// Each run has one fault, which lasts long enough for the target to detect it. The load
    /// continues afterwards, because many bugs appear when a node rejoins.
    fn args(&self, workload: &str, fault: &str) -> [String; 4] {
        let notices_s = self.notices.as_millis().div_ceil(1000);
        let (before_s, after_s) = (2, notices_s.clamp(2, 12));
        let fault_s = notices_s + notices_s.clamp(3, 6);
        let usual = workload_named(workload).map_or(RATE_PER_S, |kind| (kind.build)().rate_per_s());
        [
            format!("--workload={workload}"),
            format!("--schedule={fault} at {before_s}s for {fault_s}s"),
            format!("--time-limit={}s", before_s + fault_s + after_s),
            format!(
                "--rate={}",
                self.rate_per_s.unwrap_or(usual.min(RATE_PER_S))
            ),
        ]
    }
}

impl Campaign {
    pub fn runs(&self) -> impl Iterator<Item = &Record> {
        self.combinations
            .iter()
            .flat_map(|combination| &combination.runs)
    }

    /// Whether `next` can be skipped because of earlier results. After a violation with a
    /// non-default setting, all combinations with that setting are skipped. After a violation with
    /// the defaults, only the affected workload is skipped.
    pub fn is_settled(&self, next: &Combination) -> bool {
        let mut same_setting = self
            .combinations
            .iter()
            .filter(|other| other.setting == next.setting);
        next.runs.iter().any(Record::is_finding)
            || same_setting.any(|other| {
                let is_same_workload = other.workload == next.workload;
                other.runs.iter().any(|run| match run.exit() {
                    Exit::Safety => is_same_workload || next.setting.is_some(),
                    _ => is_same_workload && run.ok_ops == 0,
                })
            })
    }

    /// For each kind of finding, the first run that showed it.
    pub fn findings(&self) -> Vec<&Record> {
        let mut kinds = BTreeSet::new();
        self.runs()
            .filter(|run| run.is_finding() && kinds.insert(run.anomalies.first().cloned()))
            .collect()
    }

    /// The workloads and faults that the user named, but that no run has tested.
    pub fn untested(&self) -> Vec<&str> {
        let tested = self.combinations.iter().filter(|it| !it.runs.is_empty());
        let is_tested = |name| {
            tested
                .clone()
                .any(|it| it.workload == name || it.fault == name)
        };
        let asked = self.asked.iter().map(String::as_str);
        asked.filter(|name| !is_tested(*name)).collect()
    }

    /// The worst verdict. A campaign never passes if it was interrupted, has no runs, or has left
    /// out something that the user named.
    pub fn exit(&self) -> Exit {
        let is_cut_short = self.is_interrupted || !self.untested().is_empty();
        self.runs()
            .map(Record::exit)
            .chain(is_cut_short.then_some(Exit::Coverage))
            .reduce(Exit::worse)
            .unwrap_or(Exit::Coverage)
    }
}

/// Runs a campaign's combinations while time remains.
pub struct Exploration<'a> {
    pub campaign: &'a mut Campaign,
    /// The run of a case with one seed.
    pub job: &'a dyn Fn(&Case, u64) -> Job,
    /// Called after each run.
    pub watch: &'a mut dyn FnMut(&Campaign, &Record) -> Result<(), String>,
    pub started: Instant,
    pub time_limit: Duration,
    /// Whether to leave time for shrinking the findings.
    pub shrinks: bool,
}

struct Exploring<'a> {
    of: Exploration<'a>,
    /// Each seed with the position of each combination.
    runs: Box<dyn Iterator<Item = (u64, usize)> + 'a>,
    /// The combinations of the runs in progress.
    started: VecDeque<usize>,
}

impl<'a> Exploration<'a> {
    /// Skips the `earlier` runs in which the target served.
    pub fn carry_out(
        self,
        series: &mut Series,
        seeds: &'a [u64],
        earlier: &Records,
    ) -> Result<Ending, RunError> {
        for combination in &mut self.campaign.combinations {
            let runs = earlier.of(&combination.case).into_iter();
            let usable = runs.filter(|run| run.harness.is_empty() && run.ok_ops > 0);
            combination.runs = usable.cloned().collect();
        }
        let count = self.campaign.combinations.len();
        let runs = seeds
            .iter()
            .flat_map(move |&seed| (0..count).map(move |at| (seed, at)));
        series.run(&mut Exploring {
            of: self,
            runs: Box::new(runs),
            started: VecDeque::new(),
        })
    }
}

impl Source for Exploring<'_> {
    fn next(&mut self) -> Option<Job> {
        let campaign = &*self.of.campaign;
        let (seed, at) = self.runs.find(|(seed, at)| {
            let next = &campaign.combinations[*at];
            !campaign.is_settled(next) && next.runs.iter().all(|run| run.seed != *seed)
        })?;
        self.started.push_back(at);
        Some((self.of.job)(&campaign.combinations[at].case, seed))
    }

    fn take(&mut self, ran: Ran) -> Next {
        let at = self.started.pop_front().expect("each run was started");
        if ran.is_interrupted() {
            return Ok(ControlFlow::Continue(()));
        }
        let campaign = &mut *self.of.campaign;
        campaign.combinations[at].runs.push(ran.record.clone());
        (self.of.watch)(campaign, &ran.record)?;
        // The first runs double as a smoke test, so no separate probe is needed.
        let is_broken =
            !ran.record.harness.is_empty() || campaign.runs().count() >= FAILED_STARTS_MAX;
        if !is_broken || campaign.runs().any(|run| run.ok_ops > 0) {
            return Ok(ControlFlow::Continue(()));
        }
        let note = "Stopped: no operation succeeded. Try `faultbench probe`.";
        campaign.notes.insert(note.to_owned());
        Ok(ControlFlow::Break(()))
    }

    /// Assumes that the next run takes as long as the longest so far.
    fn deadline(&self) -> Deadline {
        let shrinks = self.of.shrinks && !self.of.campaign.findings().is_empty();
        let share = if shrinks { 1.0 - SHRINKING_SHARE } else { 1.0 };
        let longest = self
            .of
            .campaign
            .runs()
            .map(|run| run.seconds)
            .fold(0.0, f64::max);
        let seconds = share * self.of.time_limit.as_secs_f64() - longest;
        Deadline::ToStart(self.of.started + Duration::from_secs_f64(seconds.max(0.0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::series::record::tests::record;

    #[test]
    fn a_fault_that_was_named_must_be_run() {
        let target = crate::targets::describe("raft").unwrap();
        let mut campaign = Campaign {
            target: target.name.clone(),
            combinations: Matrix::of(&target, &[]).combinations(&[], &[1]),
            notes: BTreeSet::new(),
            is_interrupted: false,
            asked: vec!["partition:leader".to_owned()],
        };
        campaign.combinations[0].runs.push(record(Exit::Valid, &[]));
        assert_eq!(campaign.exit(), Exit::Valid);
        campaign.asked.push("kill:all".to_owned());
        assert_eq!(campaign.exit(), Exit::Coverage);
    }

    #[test]
    fn all_custom_faults_are_included() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/extending/redis.toml");
        let faults = Matrix::of(&crate::targets::describe(path).unwrap(), &[]).faults;
        assert!(faults.contains(&"stray-write".to_owned()), "{faults:?}");
    }

    #[test]
    fn an_interrupt_spoils_a_pass_but_not_a_violation() {
        let target = crate::targets::describe("raft").unwrap();
        let exit = |first: Exit, is_interrupted| {
            let mut combinations = Matrix::of(&target, &[]).combinations(&[], &[1]);
            combinations[0].runs.push(record(first, &[]));
            let campaign = Campaign {
                target: target.name.clone(),
                combinations,
                notes: BTreeSet::new(),
                is_interrupted,
                asked: Vec::new(),
            };
            campaign.exit()
        };
        assert_eq!(exit(Exit::Valid, false), Exit::Valid);
        assert_eq!(exit(Exit::Valid, true), Exit::Coverage);
        assert_eq!(exit(Exit::Safety, true), Exit::Safety);
    }
}
