//! Keeps the states that have failed in a run's directory, and tries them again for a replay.
//!
//! `nodes/NAME/states/N/data` has each node's files. Beside those of the first node are the history
//! up to the crash, and `state.json`.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::Recording;
use super::account::{Account, are_alike};
use super::found::Found;
use super::snapshot::{Restored, Snapshot, Start};
use super::story::{Crash, Story};
use super::trial::{Depth, Trials, Tried};
use crate::backend::build::Identity;
use crate::backend::bundle::changed_files;
use crate::faults::crash_states::StatesTried;
use crate::faults::fate::{self, FileStep};
use crate::host::disk::Image;
use crate::plan::manifest::Manifest;
use crate::runner::failures::FailedState;
use crate::runner::faults::FaultRecord;
use crate::topology::node::NodeId;
use crate::verdict::Symptom;
use crate::verdict::run_dir::{REQUESTS, RunDir, STATES, cannot_write};

const DATA: &str = "data";
const OPERATIONS: &str = "operations.txt";
const STATE: &str = "state.json";

#[derive(Serialize, Deserialize)]
struct Kept {
    /// Of the store that wrote the files. Those of a store that lacks a sync fail with any fix.
    build: Option<String>,
    version: Option<String>,
    symptoms: Vec<Symptom>,
    account: Account,
    depth: Depth,
    planned: u64,
    crashes: Vec<Crash>,
    faults: Vec<FaultRecord>,
    /// Older states are of a lone node, and lack these two.
    #[serde(default)]
    victim: usize,
    #[serde(default)]
    starts: Vec<Start>,
    #[serde(default)]
    operations: Vec<FileStep>,
    /// Each node's `{data}`. Older states lack it, and are taken to be where they were made.
    #[serde(default)]
    data_paths: Vec<String>,
}

fn folder(of: &Recording, run: &RunDir, node: NodeId, number: usize) -> PathBuf {
    let node = of.plan.setting.topology().name(node);
    run.nodes().join(node).join(STATES).join(number.to_string())
}

/// The data directory of the node that has this [`folder`].
fn data_path_beside(folder: &Path) -> Option<String> {
    let node = folder.ancestors().nth(2)?.canonicalize().ok()?;
    Some(node.join(DATA).display().to_string())
}

/// What `results.json` says of the states that [`save`] has kept.
pub fn in_results(of: &Recording, found: &[Found]) -> Vec<FailedState> {
    let here = RunDir::open(Path::new(""));
    let name = |node, number| folder(of, &here, node, number).display().to_string();
    let listed = |(number, it): (usize, &Found)| FailedState {
        symptoms: it.failure.symptoms.clone(),
        flaw: it.account.flaw.clone(),
        text: format!("{}\n{}", it.failure.summary, it.account.text),
        folder: Some(name(it.snapshot.victim, number)),
        other_folders: (of.cluster.all())
            .filter(|node| *node != it.snapshot.victim)
            .map(|node| name(node, number))
            .collect(),
        operations: it.operations.clone(),
    };
    (1..).zip(found).map(listed).collect()
}

pub fn save(of: &Recording, found: &[Found]) -> Result<(), String> {
    let build = found
        .first()
        .and_then(|_| Identity::of(&of.plan.setting).ok()?.public_text());
    for (number, it) in (1..).zip(found) {
        let dir = folder(of, &of.dir, NodeId(0), number);
        let kept = Kept {
            build: build.clone(),
            version: of.version.clone(),
            symptoms: it.failure.symptoms.clone(),
            account: it.account.clone(),
            depth: it.depth,
            planned: it.planned,
            crashes: it.story.crashes.clone(),
            faults: it.faults.clone(),
            victim: it.snapshot.victim.0,
            operations: it.operations.clone(),
            starts: it.snapshot.nodes.iter().map(|it| it.start).collect(),
            data_paths: of
                .cluster
                .all()
                .map(|it| of.cluster.data_path(it))
                .collect(),
        };
        let write = || -> io::Result<()> {
            for (node, own) in of.cluster.all().zip(&it.snapshot.nodes) {
                own.image
                    .save(&folder(of, &of.dir, node, number).join(DATA))?;
            }
            fs::write(RunDir::open(&dir).history(), it.story.lines())?;
            if !it.failure.requests.is_empty() {
                it.failure
                    .requests
                    .write(fs::File::create(dir.join(REQUESTS))?)?;
            }
            let lines = fate::table(&it.operations).into_iter().map(|it| it + "\n");
            let own = folder(of, &of.dir, it.snapshot.victim, number);
            fs::write(own.join(OPERATIONS), String::from_iter(lines))?;
            fs::write(dir.join(STATE), serde_json::to_vec(&kept)?)
        };
        write().map_err(|error| cannot_write(&dir, &error))?;
    }
    Ok(())
}

/// Adds the states of the replayed run that fail as they did there.
pub async fn try_again(
    of: &Recording,
    like: &Story,
    trials: &mut Trials<'_>,
    found: &mut Vec<Found>,
    tally: &mut StatesTried,
) -> Result<(), String> {
    let Some(run) = of.replayed.as_deref().map(RunDir::open) else {
        return Ok(());
    };
    let planned = trials.planned;
    for number in 1.. {
        let dirs = Vec::from_iter(of.cluster.all().map(|it| folder(of, &run, it, number)));
        let Some(dir) = dirs.first().filter(|it| it.exists()) else {
            break;
        };
        match try_one(of, &dirs, like, trials).await {
            Ok(again) => found.push(again),
            Err(why) => tally
                .warnings
                .push(format!("the kept state {} {why}", dir.display())),
        }
    }
    trials.planned = planned;
    tally.distinct = found.len() as u64;
    tally.tried = tally.distinct;
    tally.failed = tally.distinct;
    tally.ended_early = !found.is_empty();
    tally.warnings.extend(found.first().map(|_| {
        "these are the files that the earlier run has kept. To test a fix that faultbench cannot \
         see, such as a new library, pass --afresh"
            .to_owned()
    }));
    Ok(())
}

/// `dirs` has the state's folder for each node.
async fn try_one(
    of: &Recording,
    dirs: &[PathBuf],
    like: &Story,
    trials: &mut Trials<'_>,
) -> Result<Found, String> {
    let unreadable = |error: &dyn std::fmt::Display| format!("cannot be read: {error}");
    let dir = &dirs[0];
    let text = fs::read(dir.join(STATE)).map_err(|it| unreadable(&it))?;
    let kept: Kept = serde_json::from_slice(&text).map_err(|it| unreadable(&it))?;
    let setting = &of.plan.setting;
    let manifest = of
        .replayed
        .as_deref()
        .and_then(|it| Manifest::read(it).ok()?);
    let overwritten = manifest.iter().flat_map(|it| &it.overwritten);
    let mut overwritten = overwritten.filter_map(|it| Some(of.replayed.as_ref()?.join(it)));
    if overwritten.any(|it| dirs.iter().any(|dir| it.starts_with(dir.join(DATA)))) {
        return Err("was left out, since a secret in its files was overwritten".to_owned());
    }
    let is_same = match manifest {
        Some(then) => changed_files(&then, setting).is_empty(),
        None => kept
            .build
            .as_ref()
            .zip(Identity::of(setting).ok())
            .is_some_and(|(then, now)| now.matches(then)),
    };
    if !is_same || kept.version != of.version {
        return Err("was left out, since another build of the store has written it".to_owned());
    }
    if kept.victim >= dirs.len() || kept.starts.len().max(1) != dirs.len() {
        return Err("was left out, since it has another number of nodes".to_owned());
    }
    let restored = |(node, dir): (usize, &PathBuf)| {
        let mut image = Image::read(&dir.join(DATA)).map_err(|it| unreadable(&it))?;
        let old = kept.data_paths.get(node).cloned();
        if let Some(old) = old.or_else(|| data_path_beside(dir)) {
            of.cluster.relocate(NodeId(node), &mut image, &old);
        }
        Ok(Restored {
            image,
            start: kept.starts.get(node).copied().unwrap_or_default(),
        })
    };
    let nodes: Result<_, String> = dirs.iter().enumerate().map(restored).collect();
    let snapshot = Snapshot {
        victim: NodeId(kept.victim),
        nodes: nodes?,
    };
    let ops = RunDir::open(dir)
        .read_history()
        .map_err(|it| unreadable(&it))?;
    let story = Story::of_kept(ops, kept.crashes, like);
    trials.planned = kept.planned;
    match trials.examine(&snapshot, &story, kept.depth).await? {
        Tried::Failed(failure) if are_alike(&failure.symptoms, &kept.symptoms) => Ok(Found {
            failure: *failure,
            snapshot,
            account: kept.account,
            story,
            depth: kept.depth,
            planned: kept.planned,
            faults: kept.faults,
            operations: kept.operations,
        }),
        _ => Err("no longer fails as it did".to_owned()),
    }
}
