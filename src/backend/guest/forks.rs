//! Keeps guests that have stopped partway through a plan, so that a run whose plan begins alike can
//! start as a copy of one. This is only a cache: a run that is forked has the history that it would
//! have had from a boot, and a run boots if anything goes wrong here.

use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Once, OnceLock};
use std::time::Duration;

use faultbench_checkers::history::sorting::sort_few;
use parking_lot::Mutex;

use super::exchange::{self, KERNEL_LOG};
use super::follow::{Followed, Follower};
use super::start::Start;
use super::steps::Script;
use super::{Fallible, text};
use crate::host::claim::Claim;
use crate::host::machine;
use crate::host::uml::{Guest, STEPS};
use crate::runner::stop::Stop;
use crate::verdict::run_dir::RunDir;

/// The most stopped guests. Each holds the memory that its nodes have used.
pub const CHECKPOINTS_MAX: usize = 8;
/// A run is compared with this many earlier ones, to see which beginning is worth keeping.
const RECENT_MAX: usize = 8;
/// A further checkpoint must save this much of the load, or this many steps.
const SAVED_TIME_MIN: Duration = Duration::from_millis(500);
const SAVED_STEPS_MIN: usize = 50;

pub struct Forks {
    /// The parent of the checkpoints' directories.
    dir: PathBuf,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// The last one was used last.
    checkpoints: Vec<Arc<Checkpoint>>,
    recent: VecDeque<(Start, Script)>,
    is_halving: bool,
}

struct Checkpoint {
    start: Start,
    script: Script,
    /// Set by the first run that needs it, while others wait. `None` if the guest did not get here.
    stopped: OnceLock<Option<Stopped>>,
    /// The checkpoint to fork this one from; taken when that is done.
    from: Mutex<Option<Arc<Checkpoint>>>,
}

struct Stopped {
    guest: Mutex<Guest>,
    dir: Claim,
}

impl Forks {
    pub fn in_dir(dir: &Path) -> Arc<Forks> {
        let (dir, known) = (dir.to_owned(), Mutex::default());
        Arc::new(Forks { dir, known })
    }

    /// Forks each run halfway through its steps, which tests the fork and saves nothing.
    pub(super) fn halfway(dir: &Path) -> Arc<Forks> {
        let forks = Forks::in_dir(dir);
        forks.known.lock().is_halving = true;
        forks
    }

    /// Starts a run as a copy. Returns `None`, and leaves `run` as it was, if it has to boot.
    pub(super) fn fork(
        &self,
        (start, script): (&Start, &Script),
        run: &RunDir,
        abandoned: &Stop,
    ) -> Option<Guest> {
        let checkpoint = self.known.lock().best(start, script)?;
        let guest = checkpoint.copy(&self.dir, run, &script.whole_text(), abandoned);
        if abandoned.is_requested() {
            // Another run may yet reach this checkpoint.
            let is_open = |it: &Arc<Checkpoint>| matches!(it.stopped.get(), Some(None));
            self.known.lock().checkpoints.retain(|it| !is_open(it));
        }
        guest
    }
}

impl Known {
    /// The checkpoint that has the most steps of this script. Adds one where the script parts from
    /// a recent one, because later scripts will probably do so too.
    fn best(&mut self, start: &Start, script: &Script) -> Option<Arc<Checkpoint>> {
        let alike = self.recent.iter().filter(|(other, _)| other == start);
        let shared = alike.map(|(_, other)| script.shared_with(other)).max();
        let shared = shared.unwrap_or(if self.is_halving { script.steps() / 2 } else { 0 });
        self.recent.truncate(RECENT_MAX - 1);
        self.recent.push_front((start.clone(), script.clone()));
        let fits = |it: &Checkpoint| {
            it.start == *start && script.shared_with(&it.script) == it.script.steps()
        };
        // The start of the cluster stays the most valuable checkpoint, so it is used last.
        let mut fitting = Vec::from_iter(self.checkpoints.extract_if(.., |it| fits(it)));
        sort_few(&mut fitting, |it| std::cmp::Reverse(it.script.steps()));
        let best = fitting.first().cloned();
        let steps = match best.as_ref().map(|it| it.script.steps()) {
            None => Some(if self.is_halving { shared } else { 0 }),
            Some(has) => {
                let time = script
                    .time_after(shared)
                    .saturating_sub(script.time_after(has));
                (time >= SAVED_TIME_MIN || shared >= has + SAVED_STEPS_MIN).then_some(shared)
            }
        };
        let has_memory = steps.is_none() || machine::has_spare_memory();
        let room = if has_memory { CHECKPOINTS_MAX - 1 } else { 0 };
        let new = steps.filter(|_| has_memory).map(|steps| {
            Arc::new(Checkpoint {
                start: start.clone(),
                script: script.beginning(steps),
                stopped: OnceLock::new(),
                from: Mutex::new(best.clone()),
            })
        });
        let spare = self.checkpoints.len().saturating_sub(room);
        self.checkpoints.drain(..spare);
        self.checkpoints.extend(fitting);
        self.checkpoints.extend(new.clone());
        let spare = self.checkpoints.len().saturating_sub(CHECKPOINTS_MAX);
        self.checkpoints.drain(..spare);
        new.or(best)
    }
}

impl Checkpoint {
    /// Forks the guest into the directory `to`, where it gets these steps.
    fn copy(&self, parent: &Path, to: &RunDir, steps: &str, abandoned: &Stop) -> Option<Guest> {
        let reach = || warned(self.reach(parent, abandoned)).flatten();
        let stopped = self.stopped.get_or_init(reach).as_ref()?;
        let (from, exchange) = (RunDir::open(stopped.dir.path()), exchange::dir(to));
        let fork = || -> Fallible<Guest> {
            from.copy(to.path())?;
            fs::write(exchange.join(STEPS), steps)?;
            let log = || {
                text(&to.path().join(KERNEL_LOG))
                    .lines()
                    .last()
                    .map(str::to_owned)
            };
            let failed = |error| format!("{error} ({})", log().unwrap_or_default());
            Ok(Guest::fork(&stopped.guest, &exchange).map_err(failed)?)
        };
        let guest = warned(fork());
        if guest.is_none() {
            for entry in fs::read_dir(from.path()).into_iter().flatten().flatten() {
                let copy = to.path().join(entry.file_name());
                let _ = fs::remove_dir_all(&copy).or_else(|_| fs::remove_file(&copy));
            }
        }
        guest
    }

    /// Runs a guest up to this checkpoint.
    fn reach(&self, parent: &Path, abandoned: &Stop) -> Fallible<Option<Stopped>> {
        fs::create_dir_all(parent)?;
        let dir = Claim::new_dir(parent, ".fork")?;
        let (run, steps) = (RunDir::open(dir.path()), self.script.text());
        let from = self.from.lock().take();
        let guest = from.and_then(|from| from.copy(parent, &run, &steps, abandoned));
        let guest = guest.map_or_else(|| self.start.boot(&run, &steps), Ok)?;
        let mut follower = Follower::new(guest, &run)?;
        Ok(match follower.follow(None, None, abandoned)? {
            Followed::Stopped => Some(Stopped {
                guest: Mutex::new(follower.guest),
                dir,
            }),
            _ => None,
        })
    }
}

/// Only the first failure is reported, because the others probably have the same cause.
fn warned<T>(result: Fallible<T>) -> Option<T> {
    static WARNED: Once = Once::new();
    let warn = |error: &_| {
        WARNED.call_once(|| errln!("faultbench: cannot fork a guest, so runs are slower: {error}"));
    };
    result.inspect_err(warn).ok()
}
