//! Runs short simulations through a series.

use std::fs::{self, File};
use std::ops::ControlFlow;
use std::path::Path;

use super::*;
use crate::plan::edit;
use crate::series::spec::RunSpec;
use crate::verdict::Exit;

/// A simulation of a fraction of a second, which is valid unless it has a bug.
pub fn plan(seed: u64, has_bug: bool) -> Plan {
    let spec = RunSpec {
        bug: has_bug.then(|| "split-transfer".to_owned()),
        nodes: Some(3),
        time_limit: Some(Duration::from_millis(900)),
        simulated: true,
        ..RunSpec::default()
    };
    spec.plan(seed).unwrap()
}

pub fn series(store: &Path, workers: usize) -> (Series, Stopper) {
    let options = Options {
        store: store.to_owned(),
        ..Options::default()
    };
    let (stopper, stop) = stop_pair();
    (Series::stopped_by(stop, options, Some(workers)), stopper)
}

/// The seeds of the runs in the store.
pub fn kept(store: &Path) -> Vec<u64> {
    let dirs = fs::read_dir(store.join("raft-bank")).into_iter().flatten();
    let plans = dirs.map(|dir| Plan::load(&RunDir::open(&dir.unwrap().path()).plan()).unwrap());
    let mut seeds: Vec<u64> = plans.map(|plan| plan.setting.seed).collect();
    seeds.sort_unstable();
    seeds
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn the_number_of_workers_changes_neither_results_nor_kept_runs() {
    for workers in [1, 3] {
        let store = tempfile::tempdir().unwrap();
        let jobs = (1..20).map(|seed| plan(seed, seed % 2 == 0).into());
        let mut seen = Vec::new();
        let take = |judged: Judged| {
            seen.push((judged.plan.setting.seed, judged.results.verdict.exit_code));
            Ok(if seen.len() < 6 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        };
        let ending = series(store.path(), workers)
            .0
            .each(jobs, Keep::Failures(2), take);
        assert_eq!(ending.unwrap(), Ending::Finished);
        assert_eq!(seen, [(1, 0), (2, 1), (3, 0), (4, 1), (5, 0), (6, 1)]);
        assert_eq!(kept(store.path()), [2, 4]);
    }
}

/// Two runs. The first cannot begin until the result of the second has been taken.
struct Overtaking {
    jobs: Vec<Job>,
    release: Option<Sender<()>>,
    seen: Vec<u64>,
}

impl Source for Overtaking {
    fn next(&mut self) -> Option<Job> {
        self.jobs.pop()
    }

    fn take(&mut self, ran: Ran) -> Next {
        self.seen.push(ran.record.seed);
        self.release = None;
        Ok(ControlFlow::Continue(()))
    }

    fn needs_order(&self) -> bool {
        false
    }
}

#[test]
fn a_slow_run_holds_up_no_result_unless_order_is_needed() {
    let store = tempfile::tempdir().unwrap();
    let (release, released) = mpsc::channel();
    let slow = Job::drawn(RunId::of_seed(1), move |seed| {
        let _ = released.recv_timeout(Duration::from_secs(300));
        Ok(plan(seed, false))
    });
    let mut source = Overtaking {
        jobs: vec![plan(2, false).into(), slow],
        release: Some(release),
        seen: Vec::new(),
    };
    series(store.path(), 2).0.run(&mut source).unwrap();
    assert_eq!(source.seen, [2, 1]);
}

#[test]
fn an_interrupted_series_never_passes() {
    let store = tempfile::tempdir().unwrap();
    let (mut series, user) = series(store.path(), 1);
    let mut seen = 0;
    let take = |_| {
        seen += 1;
        user.request();
        Ok(ControlFlow::Continue(()))
    };
    let ending = series.each((1..5).map(|seed| plan(seed, false).into()), Keep::All, take);
    assert_eq!(
        (ending.unwrap().exit(Exit::Valid), seen),
        (Exit::Coverage, 1)
    );
}

#[test]
fn edited_plans_of_one_seed_are_journalled_and_resumed() {
    let store = tempfile::tempdir().unwrap();
    let file = store.path().join("journal.jsonl");
    let whole = plan(1, false);
    let run = |lengths: &[usize]| {
        let mut earlier = Records::default();
        for line in fs::read_to_string(&file).unwrap_or_default().lines() {
            earlier.add(serde_json::from_str(line).unwrap());
        }
        let (mut series, _user) = series(store.path(), 2);
        let journal = File::options().append(true).create(true).open(&file);
        series.journal(Journal(journal.unwrap()), earlier);
        let jobs = lengths
            .iter()
            .map(|calls| edit::beginning(&whole, *calls).into());
        let mut ran = Vec::new();
        let take = |judged: Judged| {
            ran.push(judged.plan.ops.len());
            Ok(ControlFlow::Continue(()))
        };
        series.each(jobs, Keep::Failures(0), take).unwrap();
        ran
    };
    assert_eq!(run(&[10, 20]), [10, 20]);
    assert_eq!(run(&[10, 15, 20, 25]), [15, 25]);
}

/// One simulation that lasts much longer than a test's patience.
struct Endless {
    job: Option<Job>,
    verdicts: Vec<Exit>,
    end: Option<Instant>,
}

impl Source for Endless {
    fn next(&mut self) -> Option<Job> {
        self.end.get_or_insert_with(Instant::now);
        self.job.take()
    }

    fn take(&mut self, ran: Ran) -> Next {
        self.verdicts.push(ran.record.exit());
        Ok(ControlFlow::Continue(()))
    }

    fn deadline(&self) -> Deadline {
        self.end.map_or(Deadline::None, |end| Deadline::ToFinish {
            searches: end,
            runs: end,
        })
    }
}

#[test]
fn a_deadline_ends_a_run_in_progress_without_a_pass() {
    let store = tempfile::tempdir().unwrap();
    let spec = RunSpec {
        time_limit: Some(Duration::from_secs(3600)),
        rate: Some(1),
        simulated: true,
        ..RunSpec::default()
    };
    let mut source = Endless {
        job: Some(spec.plan(1).unwrap().into()),
        verdicts: Vec::new(),
        end: None,
    };
    let ending = series(store.path(), 1).0.run(&mut source).unwrap();
    assert_eq!(ending, Ending::TimeIsUp);
    assert!(!source.verdicts.contains(&Exit::Valid));
}
