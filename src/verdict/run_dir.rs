//! The run directory, which holds all files of a run.
//!
//! `STORE/<target>-<workload>/<UTC time>-<seed>/` holds `plan.json`, `history.jsonl` (appended
//! live), `results.json`, `report.html` and `run.log`. Each node's logs and data are in
//! `nodes/<name>/`. By default, the data is deleted if the run passes. `STORE/latest` points to the
//! newest run.

pub mod listing;

use std::fs::{self, File, TryLockError};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use faultbench_checkers::Op;
use faultbench_checkers::formats::{self, Format, OpReader, ReadOptions};
use faultbench_checkers::history::sorting::sort_few;

use crate::plan::Setting;
use crate::text::secret::stored;

#[derive(Debug, Clone)]
pub struct RunDir {
    path: PathBuf,
}

/// Has the run's directory, for a test command.
#[cfg(can_run)]
pub(crate) const RUN_VARIABLE: &str = "FAULTBENCH_RUN_DIR";

/// The file name of the minimized plan.
pub const SMALLEST: &str = "smallest.json";

/// In a node's directory, this one has a folder for each crash state that has failed.
pub(crate) const STATES: &str = "states";

/// In a library's directory, this one has a folder for each start of the driver.
pub(crate) const STARTS: &str = "starts";
/// The wall time of such a start.
#[cfg(can_run)]
pub(crate) const BEGAN: &str = "time";
/// What the driver was sent after such a start, or on a crash state.
#[cfg(can_run)]
pub(crate) const REQUESTS: &str = "requests.jsonl";

/// The file names of the messages between Maelstrom nodes, in a run and in its minimized plan.
pub const MESSAGES: &str = "messages.jsonl";
pub const SMALLEST_MESSAGES: &str = "smallest-messages.jsonl";

/// Maximum number of runs with the same seed that can start within one second.
const SAME_NAME_MAX: u32 = 1000;

impl RunDir {
    /// Creates a new directory below `store` and points `latest` to it.
    pub fn create(store: &Path, setting: &Setting, now: SystemTime) -> io::Result<RunDir> {
        let family = store.join(format!("{}-{}", setting.target_name(), setting.workload));
        let time: String = humantime::format_rfc3339_seconds(now)
            .to_string()
            .replace(['-', ':'], "");
        let path = create_unique(&family, &format!("{time}-{}", setting.seed))?;
        // The path must be absolute, because nodes use it from their own working directories.
        let path = fs::canonicalize(path)?;
        point_latest(store, &path)?;
        Ok(RunDir { path })
    }

    /// Points the store's `latest` link to this run.
    pub fn make_latest(&self, store: &Path) -> io::Result<()> {
        point_latest(store, &self.path)
    }

    /// Opens an existing run, given its directory or a file in it.
    pub fn open(path: &Path) -> RunDir {
        let path = if path.is_file() {
            path.parent().unwrap_or(Path::new(".")).to_owned()
        } else {
            path.to_owned()
        };
        RunDir { path }
    }

    /// Finds a run by its path, or by a path relative to `store`, such as `latest`.
    pub fn named(name: &Path, store: &Path) -> RunDir {
        let in_store = store.join(name);
        let path = if name.exists() || !in_store.exists() { name } else { &in_store };
        RunDir::open(path)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn plan(&self) -> PathBuf {
        self.path.join("plan.json")
    }

    pub fn history(&self) -> PathBuf {
        self.path.join("history.jsonl")
    }

    /// The run's own history, if that of a failed crash state has taken its place.
    pub fn recording(&self) -> PathBuf {
        self.path.join("recording.jsonl")
    }

    pub fn results(&self) -> PathBuf {
        self.path.join("results.json")
    }

    pub fn read_history(&self) -> Result<Vec<Op>, String> {
        let ops: Result<Vec<Op>, _> = self.history_reader()?.collect();
        ops.map_err(|error| error.to_string())
    }

    pub fn history_reader(&self) -> Result<OpReader, String> {
        let path = self.history();
        let source = path.display().to_string();
        let file = File::open(&path);
        let file = file.map_err(|error| format!("{source}: cannot open it: {error}"))?;
        read_events(BufReader::new(file), &source)
    }

    /// The minimized plan written by `shrink`.
    pub fn smallest(&self) -> PathBuf {
        self.path.join(SMALLEST)
    }

    /// The same for the symptom at this position in the run's results.
    pub(crate) fn smallest_of(&self, symptom: usize) -> PathBuf {
        match symptom {
            0 => self.smallest(),
            _ => self
                .path
                .join(format!("smallest-symptom-{}.json", symptom + 1)),
        }
    }

    /// The nodes of a reference instance while it runs, and their logs if it has failed.
    #[cfg(can_run)]
    pub(crate) fn reference(&self) -> PathBuf {
        self.path.join("reference")
    }

    /// The store for the runs that `shrink` tries.
    pub fn scratch(&self) -> PathBuf {
        self.path.join("shrinking")
    }

    pub fn page(&self) -> PathBuf {
        self.path.join("report.html")
    }

    /// The text for an issue tracker, which a failing run has.
    pub(crate) fn issue(&self) -> PathBuf {
        self.path.join("issue.md")
    }

    pub fn packets(&self) -> PathBuf {
        self.path.join("packets.pcapng")
    }

    pub fn log(&self) -> PathBuf {
        self.path.join("run.log")
    }

    pub fn nodes(&self) -> PathBuf {
        self.path.join("nodes")
    }

    /// The folders of the [`STARTS`] that are kept, in order and relative to the run.
    #[cfg(can_run)]
    pub(crate) fn starts(&self) -> Vec<PathBuf> {
        let nodes = fs::read_dir(self.nodes()).into_iter().flatten().flatten();
        let starts = nodes.flat_map(|it| {
            fs::read_dir(it.path().join(STARTS))
                .into_iter()
                .flatten()
                .flatten()
        });
        let relative =
            starts.filter_map(|it| Some(it.path().strip_prefix(&self.path).ok()?.to_owned()));
        let mut starts = Vec::from_iter(relative);
        sort_few(&mut starts, |it| (it.as_os_str().len(), it.clone()));
        starts
    }

    /// Whether the run was made in this place, and so by its user.
    pub(crate) fn is_in_own_place(&self) -> bool {
        let Ok(here) = self.path.canonicalize() else {
            return false;
        };
        #[derive(serde::Deserialize)]
        struct Stored {
            dir: PathBuf,
        }
        let stored = fs::read(self.results())
            .ok()
            .and_then(|it| serde_json::from_slice::<Stored>(&it).ok());
        // A run that was cut short has no results, but its log begins with its place.
        let logged = || {
            let first = BufReader::new(File::open(self.log()).ok()?)
                .lines()
                .next()?
                .ok()?;
            Some(first.ends_with(&format!("={}", here.display())))
        };
        stored.map_or_else(|| logged() == Some(true), |it| it.dir == here)
    }

    /// Marks the run as active until the returned file is closed.
    pub fn hold(&self) -> io::Result<File> {
        let plan = File::open(self.plan())?;
        plan.lock()?;
        Ok(plan)
    }

    /// Whether the run is [held](RunDir::hold).
    pub fn is_going_on(&self) -> bool {
        let plan = File::open(self.plan());
        plan.is_ok_and(|plan| matches!(plan.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    /// Removes the nodes' data and keeps their logs.
    pub fn remove_data(&self) -> io::Result<()> {
        for node in fs::read_dir(self.nodes())? {
            let node = node?.path();
            // A virtual disk that was not unmounted in order has left its files in `disk`.
            for data in ["data", "disk", "container", STATES, STARTS].map(|name| node.join(name)) {
                if data.exists() {
                    fs::remove_dir_all(data)?;
                }
            }
        }
        Ok(())
    }

    /// Removes the history, the page and all files of the nodes. The plan and the results stay.
    pub fn remove_records(&self) -> io::Result<()> {
        for file in [self.history(), self.recording(), self.page()]
            .iter()
            .filter(|it| it.exists())
        {
            fs::remove_file(file)?;
        }
        fs::remove_dir_all(self.nodes())
    }

    pub fn copy(&self, to: &Path) -> io::Result<()> {
        copy_dir(&self.path, to)
    }

    /// Removes the run. If the store's `latest` link points to this run, removes the link too.
    pub fn remove(&self, store: &Path) -> io::Result<()> {
        let latest = store.join("latest");
        if fs::canonicalize(&latest).is_ok_and(|run| run == self.path) {
            match fs::remove_file(latest) {
                // A concurrent run has already removed the link.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed?,
            }
        }
        stored::forget(store, &self.path);
        fs::remove_dir_all(&self.path)?;
        // Remove the parent directory too, if it is empty.
        let _ = self.path.parent().map(fs::remove_dir);
        Ok(())
    }
}

/// Reads a history that a run has recorded. Errors name `source`.
pub(crate) fn read_events(
    input: impl BufRead + Send + 'static,
    source: &str,
) -> Result<OpReader, String> {
    let options = ReadOptions {
        format: Format::from_name("json-lines"),
        ..ReadOptions::default()
    };
    formats::open(Box::new(input), source, options).map_err(|error| error.to_string())
}

#[cfg(can_run)]
pub(crate) fn cannot_write(path: &Path, error: &io::Error) -> String {
    format!("cannot write {}: {error}", path.display())
}

/// Copies files, directories and symlinks. Skips the sockets and pipes that nodes left behind.
fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (path, copy) = (entry.path(), to.join(entry.file_name()));
        let kind = entry.file_type()?;
        if kind.is_dir() {
            copy_dir(&path, &copy)?;
        } else if kind.is_symlink() {
            #[cfg(unix)]
            std::os::unix::fs::symlink(fs::read_link(&path)?, &copy)?;
        } else if kind.is_file() {
            fs::copy(&path, &copy)?;
        }
    }
    Ok(())
}

/// Creates a run directory, adding a numeric suffix if the name is taken.
fn create_unique(family: &Path, name: &str) -> io::Result<PathBuf> {
    let mut n = 1;
    loop {
        let path = match n {
            1 => family.join(name),
            _ => family.join(format!("{name}-{n}")),
        };
        // Recreate the parent on each attempt, because a concurrent `remove` may delete it.
        let made = fs::create_dir_all(family).and_then(|()| fs::create_dir(&path));
        match made {
            Err(error) if n < SAME_NAME_MAX && is_race(&error) => n += 1,
            made => return made.map(|()| path),
        }
    }
}

fn is_race(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::AlreadyExists | io::ErrorKind::NotFound
    )
}

/// Replaces the `latest` link atomically, so that the link always points to a run.
fn point_latest(store: &Path, run: &Path) -> io::Result<()> {
    // Create the temporary link inside the run directory, where its name cannot collide.
    let fresh = run.join("latest");
    #[cfg(unix)]
    std::os::unix::fs::symlink(
        run.strip_prefix(store.canonicalize()?).unwrap_or(run),
        &fresh,
    )?;
    #[cfg(not(unix))]
    fs::write(&fresh, run.display().to_string())?;
    fs::rename(fresh, store.join("latest"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::setting;

    #[test]
    fn runs_in_the_same_second_get_separate_directories() {
        let store = tempfile::tempdir().unwrap();
        let setting = setting();
        let now = SystemTime::UNIX_EPOCH;
        let first = RunDir::create(store.path(), &setting, now).unwrap();
        let second = RunDir::create(store.path(), &setting, now).unwrap();
        assert_ne!(first.path(), second.path());
        assert!(first.path().ends_with("raft-bank/19700101T000000Z-7"));
        let latest = fs::canonicalize(store.path().join("latest")).unwrap();
        assert_eq!(latest, second.path());
    }

    #[test]
    fn runs_that_start_together_do_not_disturb_each_other() {
        let store = tempfile::tempdir().unwrap();
        let start_and_remove = || {
            for _ in 0..100 {
                let run = RunDir::create(store.path(), &setting(), SystemTime::now()).unwrap();
                run.remove(store.path()).unwrap();
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(start_and_remove);
            }
        });
    }

    #[test]
    fn a_removed_run_leaves_no_link_to_it() {
        let store = tempfile::tempdir().unwrap();
        let store = store.path();
        let (first, second) = {
            let now = SystemTime::UNIX_EPOCH;
            let create = || RunDir::create(store, &setting(), now).unwrap();
            (create(), create())
        };
        first.remove(store).unwrap();
        assert_eq!(
            fs::canonicalize(store.join("latest")).unwrap(),
            second.path()
        );
        second.remove(store).unwrap();
        assert_eq!(fs::read_dir(store).unwrap().count(), 0);
    }

    #[test]
    fn removing_data_keeps_logs() {
        let store = tempfile::tempdir().unwrap();
        let run = RunDir::open(store.path());
        let node = run.nodes().join("n1");
        fs::create_dir_all(node.join("data")).unwrap();
        fs::write(node.join("stderr.log"), "x").unwrap();
        run.remove_data().unwrap();
        assert!(!node.join("data").exists() && node.join("stderr.log").exists());
    }
}
