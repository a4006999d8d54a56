//! Divides the rest of a campaign's time among its findings, to shrink one run of each.

use std::collections::BTreeSet;
use std::panic::resume_unwind;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use faultbench_checkers::history::sorting::sort_few;

use crate::series::campaign::{Campaign, cores};
use crate::series::shrink::of_run::ShrinkError;
use crate::text::shell::typed_path;
use crate::verdict::run_dir::RunDir;

/// Shrinking does not watch how busy the machine is, and so starts fewer runs than the search.
const RUNS_PER_CORE: usize = 4;
/// The number of findings that are shrunk at once.
const FINDINGS_PER_CORE: usize = 2;

/// What one finding may use.
#[derive(Clone, Copy)]
pub struct Turn {
    pub within: Duration,
    /// Its number of runs at once, if it shares the machine with other findings.
    pub shared_jobs: Option<usize>,
}

pub struct Shrinker<'a> {
    pub until: Instant,
    /// Whether to shrink several findings at once, which pays if runs mostly wait.
    pub side_by_side: bool,
    /// Told the number of findings, if they are going to share the machine.
    pub announce: &'a dyn Fn(usize),
    /// Shrinks the run in a directory.
    pub shrink: &'a (dyn Fn(&Path, Turn) -> Result<(), ShrinkError> + Sync),
}

impl Shrinker<'_> {
    /// Notes in the campaign why a finding could not be shrunk.
    pub fn carry_out(&self, campaign: &mut Campaign) {
        let dirs = unshrunk(campaign);
        let at_once = if self.side_by_side { FINDINGS_PER_CORE * cores() } else { 1 };
        let sharing = dirs.len().min(at_once);
        let shared_jobs = (sharing > 1).then(|| RUNS_PER_CORE * cores() / sharing + 1);
        if shared_jobs.is_some() {
            (self.announce)(dirs.len());
        }
        for (done, some) in dirs.chunks(at_once).enumerate() {
            let left = self.until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return;
            }
            // The larger runs, which come later, are less likely to shrink in time.
            let is_last = (done + 1) * at_once >= dirs.len();
            let within = if is_last { left } else { left * 3 / 4 };
            let turn = Turn {
                within,
                shared_jobs,
            };
            let shrink = self.shrink;
            let note = move |dir: &String| {
                let error = shrink(Path::new(dir), turn).err()?;
                Some(format!("faultbench shrink {}: {error}", typed_path(dir)))
            };
            thread::scope(|scope| {
                for thread in Vec::from_iter(some.iter().map(|dir| scope.spawn(move || note(dir))))
                {
                    let note = thread.join().unwrap_or_else(|panic| resume_unwind(panic));
                    campaign.notes.extend(note);
                }
            });
        }
    }
}

/// For each symptom that counts, the directory of its best run, the smallest first.
fn unshrunk(campaign: &Campaign) -> Vec<String> {
    let mut symptoms = BTreeSet::new();
    let mut findings = campaign.findings.distinct();
    findings.retain(|it| it.counts() && it.runs[0].is_main && symptoms.insert(&it.symptom));
    let mut best = Vec::from_iter(findings.into_iter().map(|it| &it.runs[0]));
    sort_few(&mut best, |run| run.calls);
    let mut dirs = Vec::from_iter(best.into_iter().filter_map(|run| run.dir.clone()));
    dirs.retain(|dir| !RunDir::open(Path::new(dir)).smallest().exists());
    dirs
}
