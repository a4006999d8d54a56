//! Summarizes the runs in a store for the index page.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use faultbench_checkers::statistics::Statistics;
use serde::Serialize;

use super::RunDir;
use crate::plan::Setting;
use crate::targets::version::number;
use crate::verdict::results::{ReadError, Results};

/// The summary of one run.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Entry {
    /// The run directory relative to the store, such as `raft-bank/20260101T120000Z-7`.
    pub path: String,
    pub state: State,
    /// RFC 3339; empty if not recorded.
    pub started: String,
    /// The target, with its planted bug and options.
    pub system: String,
    /// The target's version number; empty if unknown.
    pub version: String,
    pub workload: String,
    pub nemesis: String,
    pub nodes: usize,
    pub seed: u64,
    /// The verdict in one sentence, or the reason why the run has no verdict.
    pub sentence: String,
    /// The anomalies found, most significant first.
    pub anomalies: Vec<String>,
    pub figures: Figures,
    pub has_page: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    /// The run finished with this exit code.
    Ended(u8),
    GoingOn,
    /// The run was killed before it was checked.
    BrokenOff,
    /// This version of faultbench cannot parse the run's results.
    Unreadable,
}

/// Statistics for comparing runs. A field is `None` if it was not measured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct Figures {
    pub calls: Option<u64>,
    pub served_percent: Option<f64>,
    /// The highest p99 latency of any function.
    pub p99_ms: Option<f64>,
    /// The longest time without service under any fault.
    pub outage_ms: Option<f64>,
    pub recovery_ms: Option<u64>,
    pub faults: Option<usize>,
}

/// All runs in a store, newest first.
pub fn runs(store: &Path) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for family in subdirs(store)? {
        for run in subdirs(&store.join(&family))? {
            let dir = RunDir::open(&store.join(&family).join(&run));
            if dir.plan().is_file() {
                entries.push(Entry::of(&dir, format!("{family}/{run}")));
            }
        }
    }
    // Run names start with a timestamp.
    let name = |entry: &Entry| entry.path.split_once('/').map(|(_, run)| run.to_owned());
    entries.sort_by_cached_key(|entry| std::cmp::Reverse((name(entry), entry.path.clone())));
    Ok(entries)
}

/// Lists subdirectories. Skips symlinks, because `latest` would be a duplicate.
fn subdirs(path: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            names.extend(entry.file_name().into_string());
        }
    }
    Ok(names)
}

impl Entry {
    fn of(dir: &RunDir, path: String) -> Entry {
        let mut entry = match Results::read(&dir.results()) {
            Ok(results) => Entry::ended(results),
            Err(ReadError::Open { .. }) => Entry::not_ended(dir),
            Err(error) => Entry::without_results(State::Unreadable, error.to_string()),
        };
        entry.path = path;
        entry.has_page = dir.page().is_file();
        entry
    }

    fn ended(results: Results) -> Entry {
        let anomalies = results.anomalies();
        let version = results.target_version;
        Entry {
            started: results.started,
            version: version.map_or_else(String::new, |version| number(&version).to_owned()),
            anomalies,
            figures: Figures {
                recovery_ms: results.times_ms.recovery,
                faults: Some(results.faults.len()),
                ..results
                    .statistics
                    .map_or_else(Figures::default, Figures::of)
            },
            ..Entry::without_results(State::Ended(results.verdict.exit_code), results.sentence)
                .with(&results.setting)
        }
    }

    /// Builds the entry for a run without results. Such a run is still active or was killed.
    fn not_ended(dir: &RunDir) -> Entry {
        let (state, why) = if dir.is_going_on() {
            (State::GoingOn, "still running")
        } else {
            (State::BrokenOff, "stopped before it was checked")
        };
        let entry = Entry::without_results(state, why.to_owned());
        match setting(dir) {
            Some(setting) => entry.with(&setting),
            None => entry,
        }
    }

    fn without_results(state: State, sentence: String) -> Entry {
        Entry {
            path: String::new(),
            state,
            started: String::new(),
            system: String::new(),
            version: String::new(),
            workload: String::new(),
            nemesis: String::new(),
            nodes: 0,
            seed: 0,
            sentence,
            anomalies: Vec::new(),
            figures: Figures::default(),
            has_page: false,
        }
    }

    fn with(self, setting: &Setting) -> Entry {
        let name = setting.target_name();
        let options = setting
            .options
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        let changes: Vec<String> = setting.bug.iter().cloned().chain(options).collect();
        Entry {
            system: match &changes[..] {
                [] => name.to_owned(),
                changes => format!("{name} with {}", changes.join(" ")),
            },
            workload: setting.workload.clone(),
            nemesis: fault_kinds(setting),
            nodes: setting.nodes,
            seed: setting.seed,
            ..self
        }
    }
}

/// Names each kind of fault once, however often a schedule repeats it.
pub(crate) fn fault_kinds(setting: &Setting) -> String {
    let mut kinds = Vec::from_iter(setting.nemesis.iter().map(ToString::to_string));
    let mut named = BTreeSet::new();
    kinds.retain(|kind| named.insert(kind.clone()));
    if kinds.is_empty() { "none".to_owned() } else { kinds.join(", ") }
}

impl Figures {
    fn of(statistics: Statistics) -> Figures {
        let served = statistics.overall.availability;
        let functions = statistics.overall.functions.iter();
        let p99 = functions.filter_map(|function| function.latency);
        let outages = statistics.outages.iter().filter_map(|outages| outages.all);
        let longest = outages.map(|outage| outage.ns()).max();
        let ms = |ns: u64| ns as f64 / 1e6;
        Figures {
            calls: Some(served.invoked),
            served_percent: (served.invoked > 0).then(|| 100.0 * served.share()),
            p99_ms: p99.map(|latency| latency.p99).max().map(ms),
            outage_ms: longest.map(ms),
            ..Figures::default()
        }
    }
}

/// Reads the setting at the start of a run's plan file, and skips the rest of the file.
pub fn setting(dir: &RunDir) -> Option<Setting> {
    let plan = BufReader::new(File::open(dir.plan()).ok()?);
    // The setting's contents are indented, so the first line that starts with `}` ends the setting.
    let lines = plan.lines().map_while(Result::ok);
    let text: String = lines.take_while(|line| !line.starts_with('}')).collect();
    let setting = text.strip_prefix("{\"setting\": ")?.to_owned() + "}";
    let mut values = serde_json::Deserializer::from_slice(setting.as_bytes()).into_iter();
    values.next()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;
    use crate::plan::tests::setting;
    use std::time::SystemTime;

    #[test]
    fn runs_are_listed_in_every_state() {
        let store = tempfile::tempdir().unwrap();
        let store = store.path();
        let run = RunDir::create(store, &setting(), SystemTime::UNIX_EPOCH).unwrap();
        assert_eq!(runs(store).unwrap(), [], "a run needs a plan");
        let plan = Plan {
            setting: setting(),
            faults: Vec::new(),
            ops: Vec::new(),
        };
        plan.write(File::create(run.plan()).unwrap()).unwrap();
        let only = || runs(store).unwrap().remove(0);
        let held = run.hold().unwrap();
        assert_eq!(only().state, State::GoingOn);
        assert_eq!(only().path, "raft-bank/19700101T000000Z-7");
        assert_eq!((only().system.as_str(), only().seed), ("raft", 7));
        drop(held);
        assert_eq!(only().state, State::BrokenOff);
        fs::write(run.results(), "{}").unwrap();
        assert_eq!(only().state, State::Unreadable);
    }
}
