//! Holds the virtual disk against real ext4 and XFS with their default options.
//!
//! A random `program` runs on both. The real file system's `device` is an image file whose writes
//! and flushes are recorded, so its power can be cut at any point. `explanation` then looks for the
//! model's choices that leave the same files.

mod device;
mod direct;
mod explanation;
mod full;
mod program;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Instant;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{Conduct, Disk, Image, Rules, Trace};
use device::{Device, FileSystem};
use explanation::{Explanation, RULES, explain};
use program::Program;

const CUTS_PER_PROGRAM: usize = 12;
const ALL: &str = "all";
const UNEXPLAINED: &str = "not allowed by the model";
const BESIDE_RANGE: &str = "`msync` has left out a page beside its range";
/// Its manual rules that out under `auto_da_alloc`.
const BROKEN_PROMISE: &str = "ext4 has lost data of a file that replaced another";

/// Cargo's own test threads share one set of mounts, so each test takes its own.
fn is_possible() -> bool {
    let own = nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNS).is_ok();
    let has = |tool| std::process::Command::new(tool).arg("-V").output().is_ok();
    let is_asked = std::env::var_os("FAULTBENCH_REAL_PROGRAMS").is_some();
    if !is_asked {
        errln!("SKIPPED: FAULTBENCH_REAL_PROGRAMS is not set");
        return false;
    }
    assert!(
        own && has("mkfs.ext4") && has("mkfs.xfs"),
        "this test needs root, mkfs.ext4 and mkfs.xfs"
    );
    device::run("mount", &["--make-rprivate".as_ref(), "/".as_ref()]);
    true
}

/// `FAULTBENCH_REAL_PROGRAMS` is their number, or a range.
fn seeds() -> std::ops::Range<u64> {
    let asked = std::env::var("FAULTBENCH_REAL_PROGRAMS").unwrap();
    let (first, end) = asked.split_once("..").unwrap_or(("0", &asked));
    first.parse().unwrap()..end.parse().unwrap()
}

fn virtual_disk(top: &Path) -> Disk {
    fs::create_dir(top.join("mount")).unwrap();
    Disk::mount_with(&top.join("mount"), &top.join("backing"), Rules::default()).unwrap()
}

/// A program's changes as the model hears them.
struct Heard {
    trace: Trace,
    /// For each number of finished calls, that of the changes.
    points: Vec<usize>,
}

fn hear(program: &Program) -> Heard {
    let top = tempfile::tempdir().unwrap();
    let disk = virtual_disk(top.path());
    disk.begin_trace().unwrap();
    let dir = top.path().join("mount");
    program.prepare(&dir);
    disk.sync_all().unwrap();
    let ran = program.run(&dir, None);
    let trace = disk.take_trace().unwrap();
    let points = ran
        .ends
        .iter()
        .map(|end| trace.steps.partition_point(|it| it.at < *end))
        .collect();
    Heard { trace, points }
}

impl Heard {
    /// The crash has come after this many calls, and perhaps within the next.
    fn explain(
        &self,
        finished: usize,
        left: &Image,
        rules: Rules,
        by: FileSystem,
    ) -> Option<Explanation> {
        let mut replay = self.trace.replay(Conduct {
            rules,
            ..Conduct::default()
        });
        let last = self.points[(finished + 1).min(self.points.len() - 1)];
        (self.points[finished]..=last).find_map(|point| {
            while replay.done < point {
                replay.step();
            }
            explain(&replay, left, by)
        })
    }
}

/// The number of cuts for each row of the table.
type Tally = BTreeMap<&'static str, usize>;

fn compare(seed: u64, draw: fn(&mut ChaCha8Rng) -> Program, device: &Device, tally: &mut Tally) {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let program = draw(rng);
    let heard = hear(&program);
    let with_longer_syncs = program.with_longer_syncs().as_ref().map(hear);
    let recording = device.record(&program);
    for _ in 0..CUTS_PER_PROGRAM {
        let cut = recording.cut(rng.random());
        let is_finished = |end: &&Instant| cut.until.is_none_or(|it| **end < it);
        let finished = recording.ends[1..].iter().filter(is_finished).count();
        let left = device.recover(&cut.image);
        *tally.entry(ALL).or_default() += 1;
        let [usual, strict] = [false, true].map(|is_strict| {
            heard.explain(
                finished,
                &left,
                Rules {
                    is_strict,
                    is_first: false,
                },
                device.kind,
            )
        });
        let mut rules = match (&usual, &strict) {
            (Some(usual), Some(_)) => usual.rules.clone(),
            (None, Some(strict)) if device.kind == FileSystem::Ext4 && strict.has_renamed_loss => {
                [BROKEN_PROMISE].into()
            }
            _ => [UNEXPLAINED].into(),
        };
        if usual.is_none() || strict.is_none() {
            let files = explanation::in_words(&left);
            let kind = device.kind;
            outln!("{kind:?}, seed {seed}, after {finished} calls of\n{program}left {files}");
            outln!("{rules:?}; strict-power allows it: {}\n", strict.is_some());
        }
        let needs_ranges = with_longer_syncs.as_ref().is_some_and(|it| {
            let explained = it.explain(finished, &left, Rules::default(), device.kind);
            usual.is_some() && explained.is_none()
        });
        rules.extend(needs_ranges.then_some(BESIDE_RANGE));
        for rule in rules {
            *tally.entry(rule).or_default() += 1;
        }
    }
}

/// Prints the table. The model must allow every cut, and some cut must need each of the `rules`.
fn compare_all(draw: fn(&mut ChaCha8Rng) -> Program, rules: &[&'static str]) {
    if !is_possible() {
        return;
    }
    let [ext4, xfs] = FileSystem::ALL.map(|kind| {
        let device = Device::new(kind);
        let mut tally = Tally::default();
        seeds().for_each(|seed| compare(seed, draw, &device, &mut tally));
        tally
    });
    let counts = |row: &str| [&ext4, &xfs].map(|it| it.get(row).copied().unwrap_or(0));
    outln!("| Cuts | ext4 | XFS |\n|---|--:|--:|");
    for row in [ALL, UNEXPLAINED, BROKEN_PROMISE].iter().chain(rules) {
        outln!("| {row} | {} | {} |", counts(row)[0], counts(row)[1]);
    }
    assert_eq!(counts(UNEXPLAINED), [0, 0]);
    let without_witness = rules.iter().find(|it| counts(it) == [0, 0]);
    assert_eq!(without_witness, None);
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn the_model_allows_what_real_file_systems_leave_and_each_rule_has_a_witness() {
    compare_all(Program::draw, &RULES);
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn msync_syncs_only_its_range_as_on_real_file_systems() {
    compare_all(Program::draw_mapped, &[BESIDE_RANGE]);
}
