//! Tests which runs a gate executes, keeps and shrinks.

use std::cell::RefCell;

use super::*;
use crate::plan::Plan;
use crate::series::gate::file;
use crate::series::gate::journal::{Folder, Reader};
use crate::series::known::Known;
use crate::series::run::tests::{kept, plan, series};
use crate::verdict::Exit;

struct Bench {
    store: tempfile::TempDir,
    /// The seeds of the runs that finished.
    ran: Vec<u64>,
    shrunk: Vec<u64>,
    until: Option<Instant>,
    until_fails: bool,
    is_regression: bool,
}

impl Bench {
    fn new() -> Bench {
        Bench {
            store: tempfile::tempdir().unwrap(),
            ran: Vec::new(),
            shrunk: Vec::new(),
            until: None,
            until_fails: false,
            is_regression: false,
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
        cases[0].expectation.regression = self.is_regression;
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
            until_fails: self.until_fails,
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
fn a_gate_can_stop_at_its_first_unexpected_result() {
    let mut bench = Bench::new();
    bench.until_fails = true;
    assert_eq!(
        bench.gate(&[], [VALID, WRONG, VALID], false).exit(),
        Exit::Safety
    );
    assert_eq!(bench.ran, [1, 2]);
    assert_eq!(
        bench.gate(&["wrong-total"], [WRONG; 3], false).exit(),
        Exit::Valid
    );
    assert_eq!(bench.ran, [1, 2, 3]);
}

#[test]
fn a_regression_case_is_complete_at_its_first_failure() {
    let mut bench = Bench::new();
    bench.is_regression = true;
    for (resume, ran) in [(false, &[1, 2][..]), (true, &[])] {
        let summary = bench.gate(&[], [VALID, WRONG, VALID], resume);
        assert_eq!((summary.exit(), summary.complete()), (Exit::Safety, true));
        assert_eq!(bench.ran, ran);
    }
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
#[ignore = "slow: run with `-- --ignored`"]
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

/// Simulates a case with these lines.
fn simulated(lines: &str, known: &str) -> Summary {
    let mut cases = file::parse(&format!("[[case]]\nnodes = 3\n{lines}"))
        .unwrap()
        .cases;
    cases[0].spec.simulated = true;
    cases[0].expectation.known = Known::parse(known).unwrap();
    let store = tempfile::tempdir().unwrap();
    let gate = GateRun {
        job: &Case::job,
        shrink: &mut |_, _| {},
        watch: &mut |_| {},
        records: Records::default(),
        until: None,
        keep: false,
        until_fails: false,
    };
    let (mut series, _user) = series(store.path(), 1);
    gate.carry_out(&mut series, &cases).unwrap()
}

#[test]
fn a_run_that_is_too_short_is_extended_twice_at_most() {
    let short = simulated("workload = 'register'\nrate = 12\ntime-limit = '1s'", "");
    assert_eq!(
        short.headline(),
        "gate: 1 run, all as expected; 1 tried again"
    );
    let hopeless = simulated("workload = 'register'\nrate = 2\ntime-limit = '1s'", "");
    assert_eq!(hopeless.exit(), Exit::Coverage);
    let record = &hopeless.cases[0].runs[0].record;
    assert_eq!(record.retried.as_ref().unwrap().reasons.len(), 2);
    assert!(record.command().contains("--time-limit=4s"), "{record:?}");
}

#[test]
fn a_known_finding_does_not_cover_for_the_other_faults_of_its_run() {
    let case = "workload = 'unique-ids'\nbug = 'lost-on-restart'\nrate = 20\ntime-limit = '5s'\n\
                schedule = 'kill:all at 1s for 100ms; pause:n1 at 4s for 100ms'";
    for (fault, expected) in [("kill", Exit::Valid), ("pause", Exit::Safety)] {
        let known =
            format!("[[known]]\nsymptoms = ['duplicated']\nfaults = ['{fault}']\nwhy = 'x'");
        assert_eq!(simulated(case, &known).exit(), expected, "{fault}");
    }
    assert_eq!(simulated(case, "").cases[0].runs[0].record.retried, None);
}

#[test]
fn a_resume_makes_the_contrast_run_that_a_new_known_finding_needs() {
    let case = "[[case]]\nnodes = 3\nworkload = 'unique-ids'\nbug = 'lost-on-restart'\nrate = 20\n\
                time-limit = '5s'\nschedule = 'kill:all at 1s for 100ms'";
    let mut cases = file::parse(case).unwrap().cases;
    cases[0].spec.simulated = true;
    let store = tempfile::tempdir().unwrap();
    let folder = Folder::of(store.path(), "test");
    let journalled = |cases: &[Case]| Summary::of(cases, &Reader::all(&folder).unwrap()).exit();
    let resume = |cases: &[Case]| {
        folder.prepare(cases, None, true).unwrap();
        let (mut series, _user) = series(store.path(), 1);
        series.journal(folder.journal(None).unwrap(), Reader::all(&folder).unwrap());
        let gate = GateRun {
            job: &Case::job,
            shrink: &mut |_, _| {},
            watch: &mut |_| {},
            records: Reader::all(&folder).unwrap(),
            until: None,
            keep: false,
            until_fails: false,
        };
        gate.carry_out(&mut series, cases).unwrap().exit()
    };
    assert_eq!(resume(&cases), Exit::Safety);
    let known = "[[known]]\nsymptoms = ['duplicated']\nfaults = ['kill']\nwhy = 'x'";
    cases[0].expectation.known = Known::parse(known).unwrap();
    assert_eq!(journalled(&cases), Exit::Coverage);
    assert_eq!(
        [resume(&cases), resume(&cases), journalled(&cases)],
        [Exit::Valid; 3]
    );
    assert_eq!(Reader::new(&folder).new_records().unwrap().len(), 2);
}
