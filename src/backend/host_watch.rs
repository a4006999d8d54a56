//! Finds out whether this machine has failed the nodes of a run. The evidence comes from the
//! kernel. What a store prints is never enough, and no injected fault leaves such evidence.
//!
//! The host's disk counts as full if the run's directory has less room than `FULL`, within the
//! user's quota. If the store complains about space and has no virtual disk, `LOW` is the limit.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use super::outcome::FinishedRun;
use crate::host::shortage::{self, LimitEvents, Room};
use crate::plan::Plan;
use crate::verdict::run_dir::RunDir;

/// With less than this, any write may have failed.
const FULL: Room = Room {
    bytes: 256 << 10,
    inodes: 4,
};
/// A reservation that fails takes no space. With less than this, the store's complaint is believed.
const LOW: Room = Room {
    bytes: 1 << 30,
    inodes: 1000,
};
const LOG_END_BYTES: u64 = 64 << 10;
const NO_SPACE: [&str; 9] = [
    "no space left",
    "enospc",
    "disk is full",
    "disk quota exceeded",
    "edquot",
    "disk full",
    "errno 28",
    "errno=28",
    "error 28",
];

pub(crate) fn names_lack_of_space(text: &str) -> bool {
    let text = text.to_lowercase();
    NO_SPACE.iter().any(|it| text.contains(it))
}

pub(super) struct HostWatch {
    before: LimitEvents,
}

impl HostWatch {
    pub fn begin() -> HostWatch {
        // Those belong to an earlier run.
        drop(shortage::take_refusals());
        HostWatch {
            before: LimitEvents::so_far(),
        }
    }

    /// What the host has denied the run, and the remedy.
    pub fn failure(self, run: &FinishedRun, plan: &Plan, dir: &RunDir) -> Option<String> {
        let is_intact = run.crashes.is_empty()
            && run.facts.client_broken.is_none()
            && run.facts.steps.problems().next().is_none();
        let refusals = shortage::take_refusals();
        let refused = refusals
            .to_harness
            .or(refusals.to_node.filter(|_| !is_intact));
        refused
            .map(|it| it.to_string())
            .or_else(|| self.limit().filter(|_| !is_intact))
            .or_else(|| below_virtual_disks(run))
            .or_else(|| space(run, plan, dir))
    }

    /// Other programs share the limits, so these explain nothing unless something has broken down.
    fn limit(&self) -> Option<String> {
        let now = LimitEvents::so_far();
        let failure = if now.oom_kills > self.before.oom_kills {
            "the host ran out of memory, and its kernel killed a process. Raise the container's \
             memory limit, or lower --jobs or --nodes"
        } else if now.refused_forks > self.before.refused_forks {
            "the host refused a new process or thread. Raise the container's pids limit, or lower \
             --jobs or --nodes"
        } else {
            return None;
        };
        Some(failure.to_owned())
    }
}

fn below_virtual_disks(run: &FinishedRun) -> Option<String> {
    let call = run
        .facts
        .disks
        .defects
        .iter()
        .find_map(|(_, it)| it.exhausted.as_ref())?;
    Some(format!(
        "the host failed below a virtual disk, in {call}. Free some space or pass another --results-dir, \
         and check the limits on memory and open files"
    ))
}

fn space(run: &FinishedRun, plan: &Plan, dir: &RunDir) -> Option<String> {
    // A virtual disk sees the host's errors itself, and may have injected others.
    let has_complained = !plan.needs().disks && complains_of_space(run, dir);
    let left = if has_complained { LOW } else { FULL }.lacking_in(dir.path())?;
    Some(format!(
        "the host's disk is too full: {left} in {}. Free some space, or pass another --results-dir",
        dir.path().display()
    ))
}

fn complains_of_space(run: &FinishedRun, dir: &RunDir) -> bool {
    let entries = |dir| {
        fs::read_dir(dir)
            .into_iter()
            .flatten()
            .flatten()
            .map(|it| it.path())
    };
    let files = entries(dir.nodes()).flat_map(entries);
    let logs = files.filter(|it| it.extension().is_some_and(|it| it == "log") && it.is_file());
    let problems = run
        .facts
        .steps
        .problems()
        .map(|it| &it.text)
        .chain(&run.crashes);
    let mut texts = problems.cloned().chain(logs.flat_map(|it| end_of(&it)));
    texts.any(|it| names_lack_of_space(&it))
}

fn end_of(log: &Path) -> io::Result<String> {
    let (mut file, mut end) = (File::open(log)?, Vec::new());
    file.seek(SeekFrom::Start(
        file.metadata()?.len().saturating_sub(LOG_END_BYTES),
    ))?;
    file.take(LOG_END_BYTES).read_to_end(&mut end)?;
    Ok(String::from_utf8_lossy(&end).into_owned())
}
