//! Tests which runs a gate executes, keeps and shrinks.

use std::cell::RefCell;

use super::*;
use crate::plan::Plan;
use crate::series::gate::file;
use crate::series::gate::journal::{Folder, Reader};
use crate::series::run::tests::{kept, plan, series};

struct Bench {
    store: tempfile::TempDir,
    /// The seeds of the runs that finished.
    ran: Vec<u64>,
    shrunk: Vec<u64>,
    until: Option<Instant>,
}

impl Bench {
    fn new() -> Bench {
        Bench {
            store: tempfile::tempdir().unwrap(),
            ran: Vec::new(),
            shrunk: Vec::new(),
            until: None,
        }
    }

    /// Simulates seeds 1 to 3. A `None` in `exits` is an interrupt just before that run.
    fn gate(&mut self, anomalies: &[&str], exits: [Option<Exit>; 3], resume: bool) -> Summary {
        let exit = |seed| exits.get(seed as usize - 1).copied().unwrap_or(VALID);
        self.seeds("1-3", anomalies, &exit, resume)
    }

    fn seeds(
        &mut self,
        seeds: &str,
        anomalies: &[&str],
        exit: &dyn Fn(u64) -> Option<Exit>,
        resume: bool,
    ) -> Summary {
        let mut cases = file::parse(&format!("[[case]]\nseeds = '{seeds}'"))
            .unwrap()
            .cases;
        cases[0].expectation.anomalies = anomalies.iter().map(ToString::to_string).collect();
        let folder = Folder::of(self.store.path(), "test");
        folder.prepare(&cases, None, resume).unwrap();
        let (mut series, user) = series(self.store.path(), 1);
        series.journal(folder.journal(None).unwrap(), Reader::all(&folder).unwrap());
        let (mut ran, shrunk) = (Vec::new(), RefCell::new(Vec::new()));
        let gate = GateRun {
            job: &|case, seed| {
                let has_bug = exit(seed) == WRONG;
                Job::drawn(case.run_id(seed), move |seed| Ok(plan(seed, has_bug)))
            },
            shrink: &mut |run, _| {
                let plan = Plan::load(&RunDir::open(run).plan()).unwrap();
                shrunk.borrow_mut().push(plan.setting.seed);
            },
            watch: &mut |event| {
                if let GateEvent::Run { run, again } = event {
                    ran.extend((!again).then_some(run.record.seed));
                    if exit(run.record.seed + 1).is_none() {
                        user.request();
                    }
                }
            },
            records: Reader::all(&folder).unwrap(),
            until: self.until,
            keep: false,
        };
        let summary = gate.carry_out(&mut series, &cases).unwrap();
        (self.ran, self.shrunk) = (ran, shrunk.into_inner());
        summary
    }
}

const VALID: Option<Exit> = Some(Exit::Valid);
const WRONG: Option<Exit> = Some(Exit::Safety);

#[test]
fn only_unexpected_runs_are_kept() {
    let mut bench = Bench::new();
    let summary = bench.gate(&[], [VALID, WRONG, VALID], false);
    assert_eq!(summary.exit(), Exit::Safety);
    assert_eq!(kept(bench.store.path()), [2]);
    let runs = summary.cases[0].runs.iter();
    let named = runs.map(|run| run.record.dir.is_some());
    assert_eq!(named.collect::<Vec<_>>(), [false, true, false]);
}

#[test]
fn runs_without_their_anomaly_are_kept() {
    let mut bench = Bench::new();
    let summary = bench.gate(&["wrong-total"], [WRONG, VALID, WRONG], false);
    assert_eq!(summary.exit(), Exit::Coverage);
    assert_eq!(kept(bench.store.path()), [2]);
    let summary = bench.gate(&["wrong-total"], [WRONG; 3], false);
    assert_eq!(summary.exit(), Exit::Valid);
}

#[test]
fn stopped_gate_resumes() {
    let mut bench = Bench::new();
    let summary = bench.gate(&[], [VALID, None, VALID], false);
    assert_eq!(bench.ran, [1]);
    assert_eq!(summary.exit(), Exit::Coverage);
    let summary = bench.gate(&[], [VALID; 3], true);
    assert_eq!(bench.ran, [2, 3]);
    assert_eq!(summary.exit(), Exit::Valid);
    assert_eq!(summary.ended(), 3);
    bench.gate(&[], [VALID; 3], false);
    assert_eq!(bench.ran, [1, 2, 3]);
}

#[test]
fn no_run_starts_after_the_deadline() {
    let mut bench = Bench::new();
    bench.until = Some(Instant::now());
    let summary = bench.gate(&[], [VALID; 3], false);
    assert_eq!(bench.ran, [0; 0]);
    assert_eq!(summary.exit(), Exit::Coverage);
    assert_eq!(
        summary.headline(),
        "gate: 0 runs, nothing unexpected so far; stopped with 3 left"
    );
}

#[test]
fn spare_time_shrinks_each_new_violation_once() {
    let mut bench = Bench::new();
    bench.gate(&[], [VALID, WRONG, WRONG], false);
    assert_eq!(bench.shrunk, [0; 0], "shrinking requires a time limit");
    bench.until = Some(Instant::now() + Duration::from_secs(3600));
    bench.gate(&[], [VALID, WRONG, WRONG], false);
    assert_eq!(bench.shrunk, [2]);
}

#[test]
fn open_ended_gate_runs_until_interrupted_and_keeps_few_runs() {
    let mut bench = Bench::new();
    let exit = |seed| match seed {
        21 => None,
        even if even % 2 == 0 => WRONG,
        _ => VALID,
    };
    let summary = bench.seeds("11-", &[], &exit, false);
    assert_eq!(bench.ran, (11..=20).collect::<Vec<_>>());
    assert_eq!(kept(bench.store.path()), [12, 14, 16]);
    assert_eq!(summary.ended(), 10);
    assert_eq!(summary.exit(), Exit::Safety);
}
