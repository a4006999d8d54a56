//! Finds and opens recorded histories.

mod grouping;

use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use faultbench_checkers::formats::cobra;

use super::unoptimized::WarnIfLarge;
use crate::report::reading::Reading;
use crate::verdict::analysis::room::Guarded;
use crate::verdict::analysis::{AnalysisError, Input, Source};
use crate::verdict::run_dir::RunDir;
pub use grouping::{History, grouped};

/// History files in a Jepsen run directory, in order of preference.
const JEPSEN_HISTORIES: [&str; 4] = ["history.edn", "history.edn.gz", "history.txt", "jepsen.log"];
/// Files in a Jepsen run directory that cannot be read as histories.
const OTHERS: [&str; 3] = ["results.edn", "test.jepsen", "test.fressian"];
/// Extensions of files that may be histories.
const EXTENSIONS: [&str; 12] = [
    "edn", "json", "jsonl", "ndjson", "csv", "tsv", "txt", "log", "bincode", "plume", "gz", "zst",
];
/// Maximum directory depth to search.
const DEPTH_MAX: usize = 8;

/// Opens a history file, the history in the directory of a run, or standard input.
pub fn open(path: &Path, progress: Option<&Reading>) -> Result<Input, AnalysisError> {
    if path == Path::new("-") {
        return Ok(buffered(io::stdin(), path, progress));
    }
    if !path.is_dir() {
        return open_file(path, progress);
    }
    if let Some(history) = history_of_run(path) {
        return open_file(&history, progress);
    }
    let clients = etcd_clients(path);
    if !clients.is_empty() {
        return concatenate(clients.iter().map(|file| open_file(file, progress)));
    }
    let logs = cobra_logs(path);
    if logs.is_empty() {
        return Err(no_history(path));
    }
    let logs: Result<Vec<_>, _> = logs.iter().map(|log| open_file(log, progress)).collect();
    Ok(cobra::sessions(logs?))
}

/// Like [`open`], for a history that may have to be read again.
pub fn source<'a>(
    path: &'a Path,
    name: &'a str,
    progress: Option<&'a Reading>,
) -> Result<Source<'a>, AnalysisError> {
    if path != Path::new("-") && (path.is_file() || path.is_dir()) {
        return Ok(Source::new(name, move || open(path, progress)));
    }
    Ok(Source::of_stream(name, open(path, progress)?))
}

/// Finds all histories below a directory, sorted by name. If `path` is a file or the directory of a
/// single run, returns just `path`.
pub fn histories(path: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    if path.is_dir() && !is_run(path) {
        gather(path, DEPTH_MAX, &mut found);
    }
    if found.is_empty() { vec![path.to_owned()] } else { found }
}

fn gather(dir: &Path, depth: usize, found: &mut Vec<PathBuf>) {
    // Symlinks such as `latest` would produce duplicates.
    for entry in entries(dir).into_iter().filter(|entry| !entry.is_symlink()) {
        let ends = entry
            .extension()
            .is_some_and(|ending| EXTENSIONS.iter().any(|e| ending == *e));
        let is_other = OTHERS.iter().any(|other| entry.ends_with(other));
        if entry.is_file() && ends && !is_other || entry.is_dir() && is_run(&entry) {
            found.push(entry);
        } else if entry.is_dir() && depth > 0 && !holds_journals(&entry) {
            gather(&entry, depth - 1, found);
        }
    }
}

/// Whether `dir` is where a store keeps the journals of its gates and campaigns. The oldest
/// journals have no list of cases, and are known by the runs beside them.
fn holds_journals(dir: &Path) -> bool {
    let has = |dir: &Path, file| entries(dir).iter().any(|below| below.join(file).exists());
    let has_runs = |store| entries(store).iter().any(|runs| has(runs, "plan.json"));
    dir.ends_with("gate") && (has(dir, "cases.json") || dir.parent().is_some_and(has_runs))
}

/// The entries of a directory, sorted by name. Empty if the directory cannot be read.
fn entries(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut entries: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    entries.sort();
    entries
}

fn is_run(dir: &Path) -> bool {
    history_of_run(dir).is_some() || !etcd_clients(dir).is_empty() || !cobra_logs(dir).is_empty()
}

/// The preferred history file in a faultbench or Jepsen run directory.
fn history_of_run(dir: &Path) -> Option<PathBuf> {
    let ours = RunDir::open(dir).history();
    let jepsens = JEPSEN_HISTORIES.iter().map(|name| dir.join(name));
    std::iter::once(ours)
        .chain(jepsens)
        .find(|history| history.exists())
}

fn no_history(dir: &Path) -> AnalysisError {
    let other = OTHERS.iter().find(|name| dir.join(name).exists());
    let why = match other {
        Some(other) => format!(
            "the directory has no history, only {other}: Jepsen writes history.edn when a run \
             ends; to recreate it, use `lein run analyze`"
        ),
        None => format!(
            "the directory has no history; expected one of history.jsonl, {}",
            JEPSEN_HISTORIES.join(", ")
        ),
    };
    AnalysisError::Open {
        path: dir.display().to_string(),
        error: io::Error::new(io::ErrorKind::NotFound, why),
    }
}

/// Lists the client files of an etcd robustness test. Request files come before watch files.
fn etcd_clients(dir: &Path) -> Vec<PathBuf> {
    let clients = entries(dir);
    let named = |name| clients.iter().map(move |client| client.join(name));
    let files = named("operations.json").chain(named("watch.json"));
    files.filter(|file| file.is_file()).collect()
}

fn concatenate(
    files: impl Iterator<Item = Result<Input, AnalysisError>>,
) -> Result<Input, AnalysisError> {
    let empty: Input = Box::new(io::empty());
    files.into_iter().try_fold(empty, |before, file| {
        // A file may lack its final newline.
        let joined: Input = Box::new(before.chain(&b"\n"[..]).chain(file?));
        Ok(joined)
    })
}

/// Cobra's binary logs in a directory, sorted by name. Text logs are ignored.
fn cobra_logs(dir: &Path) -> Vec<PathBuf> {
    let mut logs = entries(dir);
    logs.retain(|path| path.extension().is_some_and(|ending| ending == "log"));
    logs.retain(|path| {
        let mut head = [0; 2];
        let read = File::open(path).and_then(|mut file| file.read_exact(&mut head));
        read.is_ok() && cobra::begins(head)
    });
    logs
}

fn open_file(path: &Path, progress: Option<&Reading>) -> Result<Input, AnalysisError> {
    match File::open(path) {
        Ok(file) => Ok(buffered(file, path, progress)),
        Err(error) => Err(AnalysisError::Open {
            path: path.display().to_string(),
            error,
        }),
    }
}

fn buffered(input: impl Read + Send + 'static, path: &Path, progress: Option<&Reading>) -> Input {
    let input = Guarded::new(WarnIfLarge::new(input));
    match progress {
        Some(progress) => {
            let watched = progress.watch(input, &path.display().to_string());
            Box::new(BufReader::new(watched))
        }
        None => Box::new(BufReader::new(input)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_best_history_of_a_run_is_opened() {
        let dir = tempfile::tempdir().unwrap();
        let read = || {
            let mut text = String::new();
            let opened = open(dir.path(), None);
            opened.map(|mut input| input.read_to_string(&mut text).map(|_| text))
        };
        assert!(read().is_err());
        for name in ["jepsen.log", "history.txt", "history.edn"] {
            fs::write(dir.path().join(name), name).unwrap();
            assert_eq!(read().ok().unwrap().unwrap(), name);
        }
    }

    #[test]
    fn all_runs_below_a_directory_are_found_and_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let write = |path: &str| {
            let path = dir.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "{}").unwrap();
        };
        for path in [
            "b/2/history.edn",
            "b/2/jepsen.log",
            "b/2/results.edn",
            "a.edn",
            "notes.md",
        ] {
            write(path);
        }
        let found = histories(dir.path());
        assert_eq!(found, ["a.edn", "b/2"].map(|name| dir.path().join(name)));
        let one = dir.path().join("b/2");
        assert_eq!(histories(&one), [one]);
    }
}
