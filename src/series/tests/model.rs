//! A model of a store. It answers a plan at once, from hidden bugs and from its luck.
//!
//! What one fault includes of another is written out here, so that the judge is not its own oracle.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use faultbench_checkers::check::report::Validity;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::json;

use crate::backend::Options;
use crate::backend::lifecycle::{Judged, Running};
use crate::faults::crash_states::StatesTried;
use crate::faults::evidence::Evidence;
use crate::faults::trigger::{FileCount, LOAD, Operation};
use crate::plan::Plan;
use crate::plan::schedule::PlannedFault;
use crate::runner::faults::FaultRecord;
use crate::runner::stop::stop_pair;
use crate::seed::Seed;
use crate::series::known::Known;
use crate::series::record::Record;
use crate::series::{Job, Ran, run};
use crate::topology::node::NodeId;
use crate::verdict::results::Results;
use crate::verdict::symptom::Shown;
use crate::verdict::{Cause, Exit, Symptom};

/// Every store promises to survive these.
pub const USUAL_FAULTS: [&str; 4] = ["kill", "partition", "pause", "clock"];
pub const HARSH_FAULTS: [&str; 4] = ["power", "strict-power", "disk:full", "corrupt-file"];
/// Of the runs with one seed, at most this many have bad luck.
const UNLUCKY_RUNS_MAX: usize = 2;

#[derive(Debug, Clone, PartialEq)]
pub struct Bug {
    pub needs: Vec<&'static str>,
    pub symptom: Symptom,
    /// The probability that it shows in a run with its faults.
    pub odds: f64,
    /// It shows as soon as its faults have come, and not only in the final reads.
    pub is_prompt: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum BadLuck {
    FewCalls,
    Overload,
    /// The machine is overloaded only after the load, in which bugs can show.
    LateOverload,
    SkippedFault,
}

pub struct Store {
    pub bugs: Vec<Bug>,
    /// The share of runs with bad luck.
    bad_luck: f64,
    /// A node that misses more calls gets a snapshot.
    pub log_calls: u64,
    /// The result of each search of crash states.
    pub crash_states: StatesTried,
    state: RefCell<State>,
}

struct State {
    rng: ChaCha8Rng,
    unlucky_seeds: Vec<u64>,
    /// For each run, its start time and the positions of the bugs that showed.
    log: Vec<Logged>,
}

struct Logged {
    started: String,
    bugs: Vec<usize>,
}

pub fn symptom() -> impl Strategy<Value = Symptom> {
    let reason = Some("index is missing".to_owned());
    select(vec![
        Symptom::anomaly("lost", None),
        Symptom::anomaly("lost", None),
        Symptom::anomaly("unexpected", None),
        Symptom::Crash { reason },
    ])
}

pub fn bug() -> impl Strategy<Value = Bug> {
    let faults = || [USUAL_FAULTS, HARSH_FAULTS].concat();
    let needs = prop_oneof![1 => Just(vec![]), 8 => subsequence(faults(), 1), 3 => subsequence(faults(), 2)];
    (
        needs,
        symptom(),
        select(vec![1.0, 1.0, 1.0, 0.3]),
        any::<bool>(),
    )
        .prop_map(|(needs, symptom, odds, is_prompt)| Bug {
            needs,
            symptom,
            odds,
            is_prompt,
        })
}

/// A file that lists these bugs.
pub fn known(bugs: &[Bug]) -> Known {
    let entry = |it: &Bug| {
        format!(
            "[[known]]\nsymptoms = ['{}']\nfaults = {:?}\nwhy = 'x'\n",
            it.symptom, it.needs
        )
    };
    Known::parse(&String::from_iter(bugs.iter().map(entry))).unwrap()
}

fn includes(fault: &str, milder: &str) -> bool {
    let is = |it: &&str| fault.starts_with(it);
    match milder {
        "kill" => [
            "kill",
            "power",
            "strict-power",
            "crash-states",
            "corrupt-file",
            "lose-disk",
        ]
        .iter()
        .any(is),
        "power" => {
            ["power", "strict-power", "crash-states"].iter().any(is) && !is(&"crash-states:kills")
        }
        "strict-power" => ["strict-power", "crash-states:strict"].iter().any(is),
        _ => is(&milder),
    }
}

impl Bug {
    pub fn is_certain(&self) -> bool {
        self.odds == 1.0
    }

    pub fn is_listed_in(&self, known: &[Bug]) -> bool {
        let needs = |fault: &&str| self.needs.iter().any(|it| includes(it, fault));
        known
            .iter()
            .any(|it| it.symptom == self.symptom && it.needs.iter().all(needs))
    }

    /// When it can first show, if it has had its faults.
    fn due_ns(&self, plan: &Plan, records: &[FaultRecord]) -> Option<i64> {
        let first = |needed: &&str| {
            let all = plan.faults.iter().zip(records);
            let own = all.filter(|(it, _)| includes(&it.fault.action.to_string(), needed));
            own.filter_map(|(_, record)| record.begin_ns).min()
        };
        self.needs
            .iter()
            .map(first)
            .try_fold(0, |last, ns| Some(last.max(ns?)))
    }
}

/// The results of a real, valid simulation.
static VALID: LazyLock<Results> = LazyLock::new(|| {
    let plan = run::tests::plan(1, false);
    let judged = Running::new(plan, None, &Options::default(), &stop_pair().1).execute();
    let mut results = judged.unwrap().results;
    results.report = None;
    results.first_update_ns = Some(0);
    results
});

fn record(planned: &PlannedFault, plan: &Plan, is_skipped: bool) -> FaultRecord {
    let is_wide = planned.fault.to_string().ends_with("all");
    let nodes = Vec::from_iter((0..if is_wide { plan.setting.nodes } else { 1 }).map(NodeId));
    let ns = |ms: u64| (!is_skipped).then_some(ms * 1_000_000);
    let evidence = match is_skipped {
        true => Evidence::Skipped {
            reason: String::new(),
        },
        false => Evidence::installed(String::new()),
    };
    let record = json!({
        "id": planned.id, "family": planned.fault.family(), "plan": planned.fault.to_string(),
        "what": "", "nodes": nodes,
        "begin_ns": ns(planned.start_ms), "end_ns": ns(planned.end_ms), "evidence": evidence,
        "when": planned.when.as_ref().map(ToString::to_string),
    });
    serde_json::from_value(record).unwrap()
}

impl Store {
    pub fn new(bugs: Vec<Bug>, bad_luck: f64, seed: u64) -> Store {
        let state = State {
            rng: Seed(seed).stream("model", 0),
            unlucky_seeds: Vec::new(),
            log: Vec::new(),
        };
        Store {
            bugs,
            bad_luck,
            log_calls: 10,
            crash_states: StatesTried {
                tried: 8,
                took_ms: 15_000,
                ..StatesTried::default()
            },
            state: RefCell::new(state),
        }
    }

    /// Runs a job with its follow-ups. The record has the time that a real run would take.
    pub fn run(&self, job: Job) -> Ran {
        let mut ran = run::carry_out(job, Path::new(""), &|plan| Ok(self.answer(plan)));
        ran.record.seconds = ran
            .fresh()
            .map_or(0.0, |it| it.plan.setting.time_limit().as_secs_f64());
        ran
    }

    /// The bugs that have shown in these runs, or in any.
    pub fn shown(&self, runs: Option<&[Record]>) -> Vec<&Bug> {
        let state = self.state.borrow();
        let is_meant =
            |it: &&Logged| runs.is_none_or(|runs| runs.iter().any(|run| run.started == it.started));
        let shown = BTreeSet::from_iter(state.log.iter().filter(is_meant).flat_map(|it| &it.bugs));
        shown.into_iter().map(|at| &self.bugs[*at]).collect()
    }

    fn luck(&self, seed: u64) -> Option<BadLuck> {
        let state = &mut *self.state.borrow_mut();
        let before = state.unlucky_seeds.iter().filter(|it| **it == seed).count();
        (before < UNLUCKY_RUNS_MAX && state.rng.random_bool(self.bad_luck)).then(|| {
            state.unlucky_seeds.push(seed);
            let all = [
                BadLuck::FewCalls,
                BadLuck::Overload,
                BadLuck::LateOverload,
                BadLuck::SkippedFault,
            ];
            all[state.rng.random_range(0..all.len())]
        })
    }

    fn file_operations(&self, plan: &Plan) -> Vec<FileCount> {
        let sync = |during: &str, files: &str| FileCount {
            during: during.to_owned(),
            role: None,
            operation: Operation::Sync,
            files: files.to_owned(),
            count: 3,
            after_rare: None,
        };
        let mut absences = plan.faults.iter().filter(|it| it.fault.family() == "hold");
        let gets_snapshot = absences.any(|it| {
            let mut bursts = plan.setting.bursts.iter();
            bursts.any(|burst| {
                (it.start_ms..it.end_ms).contains(&burst.at_ms) && burst.calls > self.log_calls
            })
        });
        let snapshot = gets_snapshot.then(|| sync("hold", "./received"));
        [sync(LOAD, "./log")].into_iter().chain(snapshot).collect()
    }

    fn answer(&self, plan: Plan) -> Judged {
        let luck = self.luck(plan.setting.seed);
        let state = &mut *self.state.borrow_mut();
        let mut results = VALID.clone();
        let started = SystemTime::UNIX_EPOCH + Duration::from_secs(state.log.len() as u64);
        results.started = humantime::format_rfc3339_millis(started).to_string();
        results.setting = plan.setting.clone();
        let bursts = plan.setting.bursts.iter().map(|it| it.calls).sum::<u64>();
        let paced = plan.setting.time_limit_ms * u64::from(plan.setting.rate_per_s) / 1_000;
        let functions = results
            .statistics
            .iter_mut()
            .flat_map(|it| &mut it.overall.functions);
        functions
            .take(usize::from(bursts > 0))
            .for_each(|it| it.ok = paced + bursts);
        let skipped = state.rng.random_range(0..plan.faults.len().max(1));
        for (at, planned) in plan.faults.iter().enumerate() {
            let is_skipped = luck == Some(BadLuck::SkippedFault) && at == skipped;
            results.faults.push(record(planned, &plan, is_skipped));
            if planned.fault.action.crash_states().is_some() && !is_skipped {
                results.crash_states = Some(self.crash_states.clone());
            }
        }
        if plan.faults.iter().any(|it| it.when.is_some()) {
            results.file_operations = self.file_operations(&plan);
        }
        let mut bugs = Vec::new();
        let is_blind = matches!(luck, Some(BadLuck::FewCalls | BadLuck::Overload));
        for (at, bug) in self.bugs.iter().enumerate().filter(|_| !is_blind) {
            let due_ns = bug.due_ns(&plan, &results.faults);
            if let Some(ns) = due_ns.filter(|_| state.rng.random_bool(bug.odds)) {
                bugs.push(at);
                results.symptoms.push(bug.symptom.clone());
                results.shown.extend(
                    bug.is_prompt
                        .then(|| Shown::noticed(bug.symptom.clone(), ns, &[])),
                );
            }
        }
        results.symptoms.sort();
        results.symptoms.dedup();
        give_verdict(&mut results, luck);
        state.log.push(Logged {
            started: results.started.clone(),
            bugs,
        });
        Judged {
            plan,
            results,
            history: Vec::new(),
            trace: 0,
        }
    }
}

fn give_verdict(results: &mut Results, luck: Option<BadLuck>) {
    let verdict = &mut results.verdict;
    let observed = results.faults.iter().filter(|it| it.observed()).count();
    let lacks_fault = observed < results.faults.len() && (observed == 0 || !results.setting.mixed);
    let problem = || ["a problem".to_owned()];
    let is_starved = matches!(luck, Some(BadLuck::Overload | BadLuck::LateOverload))
        && !results.symptoms.iter().any(Symptom::is_of_liveness);
    verdict.overload = is_starved.then(|| "the machine was overloaded".to_owned());
    let exit = match (results.symptoms.first(), luck) {
        (Some(main), _) if main.is_of_liveness() => {
            verdict.liveness.add(Cause::Crashed, problem());
            Exit::Liveness
        }
        (Some(_), _) => {
            verdict.safety = Validity::Invalid;
            Exit::Safety
        }
        (None, Some(BadLuck::FewCalls)) => {
            let functions = results
                .statistics
                .iter_mut()
                .flat_map(|it| &mut it.overall.functions);
            functions.for_each(|it| it.ok = 1);
            verdict.coverage.add(Cause::TooFewReads, problem());
            Exit::Coverage
        }
        _ if is_starved => Exit::Unknown,
        _ if lacks_fault => {
            verdict.coverage.add(Cause::FaultNotObserved, problem());
            Exit::Coverage
        }
        _ => Exit::Valid,
    };
    verdict.exit_code = exit.code();
}

/// A record as a journal gives it back.
pub fn journalled(record: &Record) -> Record {
    serde_json::from_slice(&serde_json::to_vec(record).unwrap()).unwrap()
}

/// `cases` is for the quick tests. `FAULTBENCH_MODEL_CASES` sets another number.
pub fn config(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases: std::env::var("FAULTBENCH_MODEL_CASES").map_or(cases, |it| it.parse().unwrap()),
        max_shrink_iters: 60,
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// Writes the model's target file, and returns its path.
pub fn target(dir: &Path, nodes: usize) -> String {
    let file = dir.join("model.toml");
    let text = format!(
        "nodes = {nodes}\nport = 1\nworkloads = ['set']\nclient = 'resp'\nnotices = '100ms'\n\
         [[process]]\ncommand = ['true']\nready.tcp = '{{ip}}:1'"
    );
    std::fs::write(&file, text).unwrap();
    file.display().to_string()
}
