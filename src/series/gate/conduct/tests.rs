//! Tests which runs a gate executes, keeps and shrinks.

use std::cell::RefCell;
use std::fs;
use std::path::PathBuf;

use super::*;
use crate::series::gate::file;
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::record::tests::record;

struct Bench {
    folder: tempfile::TempDir,
    ran: Vec<u64>,
    shrunk: Vec<PathBuf>,
    until: Option<Instant>,
}

impl Bench {
    fn new() -> Bench {
        Bench {
            folder: tempfile::tempdir().unwrap(),
            ran: Vec::new(),
            shrunk: Vec::new(),
            until: None,
        }
    }

    fn dir(&self, seed: u64) -> PathBuf {
        self.folder.path().join(format!("family/{seed}"))
    }

    fn kept(&self, seeds: impl Iterator<Item = u64>) -> Vec<u64> {
        seeds.filter(|seed| self.dir(*seed).exists()).collect()
    }

    /// Runs a gate with fake runs for seeds 1 to 3. A `None` in `exits` simulates an interrupt.
    fn gate(&mut self, anomalies: &[&str], exits: [Option<Exit>; 3], resume: bool) -> Summary {
        let exit = |seed| exits[seed as usize - 1];
        self.seeds("1-3", anomalies, &exit, resume)
    }

    fn seeds(
        &mut self,
        seeds: &str,
        anomalies: &[&str],
        exit: &dyn Fn(u64) -> Option<Exit>,
        resume: bool,
    ) -> Summary {
        let gate = format!("[[case]]\nworkload = 'set'\nseeds = '{seeds}'");
        let mut cases = file::parse(&gate).unwrap().cases;
        cases[0].expectation.anomalies = anomalies.iter().map(ToString::to_string).collect();
        let store = self.folder.path().to_owned();
        let folder = Folder::of(&store, "test");
        folder.prepare(&cases, None, resume).unwrap();
        let (ran, shrunk) = (RefCell::default(), RefCell::default());
        let dir = |seed| self.dir(seed);
        let summary = GateRun {
            run: &mut |case, seed| {
                RefCell::<Vec<u64>>::borrow_mut(&ran).push(seed);
                let exit = exit(seed);
                fs::create_dir_all(dir(seed)).unwrap();
                let mut record = record(exit.unwrap_or(Exit::Valid), &["lost"]);
                record.case.clone_from(&case.name);
                record.args.clone_from(&case.args);
                record.seed = seed;
                record.dir = Some(dir(seed).display().to_string());
                Ran {
                    record,
                    interrupted: exit.is_none(),
                }
            },
            shrink: &mut |run, _| RefCell::<Vec<PathBuf>>::borrow_mut(&shrunk).push(run.to_owned()),
            watch: &mut |_| {},
            journal: folder.journal(None).unwrap(),
            records: Reader::all(&folder).unwrap(),
            until: self.until,
            store: &store,
            keep: false,
        }
        .carry_out(&cases)
        .unwrap();
        self.ran = ran.into_inner();
        self.shrunk = shrunk.into_inner();
        summary
    }
}

const VALID: Option<Exit> = Some(Exit::Valid);
const LOST: Option<Exit> = Some(Exit::Safety);

#[test]
fn only_unexpected_runs_are_kept() {
    let mut bench = Bench::new();
    let summary = bench.gate(&[], [VALID, LOST, VALID], false);
    assert_eq!(summary.exit(), Exit::Safety);
    assert_eq!(bench.kept(1..=3), [2]);
    let runs = summary.cases[0].runs.iter();
    let named = runs.map(|run| run.record.dir.is_some());
    assert_eq!(named.collect::<Vec<_>>(), [false, true, false]);
}

#[test]
fn runs_without_their_anomaly_are_kept() {
    let mut bench = Bench::new();
    let summary = bench.gate(&["lost"], [LOST, VALID, LOST], false);
    assert_eq!(summary.exit(), Exit::Coverage);
    assert_eq!(bench.kept(1..=3), [2]);
    let summary = bench.gate(&["lost"], [LOST; 3], false);
    assert_eq!(summary.exit(), Exit::Valid);
}

#[test]
fn stopped_gate_resumes() {
    let mut bench = Bench::new();
    let summary = bench.gate(&[], [VALID, None, VALID], false);
    assert_eq!(bench.ran, [1, 2]);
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
    bench.gate(&[], [VALID, LOST, LOST], false);
    assert_eq!(
        bench.shrunk,
        [""; 0].map(PathBuf::from),
        "shrinking requires a time limit"
    );
    bench.until = Some(Instant::now() + Duration::from_secs(3600));
    bench.gate(&[], [VALID, LOST, LOST], false);
    assert_eq!(bench.shrunk, [bench.dir(2)]);
}

#[test]
fn open_ended_gate_runs_until_interrupted_and_keeps_few_runs() {
    let mut bench = Bench::new();
    let exit = |seed| match seed {
        100 => None,
        even if even % 2 == 0 => LOST,
        _ => VALID,
    };
    let summary = bench.seeds("11-", &[], &exit, false);
    assert_eq!(bench.ran, (11..=100).collect::<Vec<_>>());
    assert_eq!(bench.kept(11..=99), [12, 14, 16]);
    assert_eq!(summary.ended(), 89);
    assert_eq!(summary.exit(), Exit::Safety);
}
