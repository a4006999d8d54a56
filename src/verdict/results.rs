//! `results.json`: the machine-readable results of a run.
//!
//! `docs/reference/results.schema.json` is generated from these types. A new field needs a serde
//! default, so that the files of released versions still open.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use faultbench_checkers::check::report::Report;
use faultbench_checkers::statistics::Statistics;
use serde::de::Error as _;
use serde::{Deserialize, Serialize};

use crate::faults::crash_states::{self, Flaw, StatesTried};
use crate::faults::trigger::{FileChange, FileCount, RequestCount};
use crate::plan::Setting;
use crate::runner::disks::{FileClass, Reaction};
use crate::runner::failures::FailedState;
use crate::runner::faults::FaultRecord;
use crate::runner::steps::Steps;
use crate::text::file::replace;
use crate::text::names::Name;
use crate::text::secret::echoes;
use crate::verdict::explanation::Explanation;
use crate::verdict::logs::line::UnusualLine;
use crate::verdict::symptom::{Shown, stored};
use crate::verdict::{Exit, Symptom, Verdict};

pub const RESULTS_VERSION: u32 = 1;

/// The verdict of a run, and its evidence.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Results {
    pub version: u32,
    /// The version of faultbench that wrote these results.
    #[serde(deserialize_with = "crate::text::names::deserialize")]
    pub faultbench: Name,
    /// The commit, target platform and features of the faultbench binary.
    #[serde(default, deserialize_with = "crate::text::names::deserialize")]
    pub build: Name,
    /// When the run began, RFC 3339 in UTC.
    pub started: String,
    /// The wall time at which the history's clock was zero, RFC 3339 in UTC. In virtual time, this
    /// is the guest's wall time. Absent for simulations and Maelstrom nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zero: Option<String>,
    /// The address of each node by its name, and that of the clients under `clients`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub addresses: BTreeMap<String, String>,
    pub setting: Setting,
    pub verdict: Verdict,
    /// What the store did wrong, the main thing first. Equal symptoms mean the same failure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub symptoms: Vec<Symptom>,
    /// For some of the symptoms, a time by which they had shown. No later fault is their cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) shown: Vec<Shown>,
    /// One for each way in which crash states have failed, beginning with that of the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) failed_states: Vec<FailedState>,
    /// When the node was first down in the sequel, on the history's clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restarted_ns: Option<i64>,
    /// Whether that restart was a kill, because the node did not shut down on SIGTERM.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) restart_was_unclean: bool,
    /// Whether the run has ended by killing all nodes of a cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_killed_all: bool,
    /// When the first update after the setup was acknowledged, on the history's clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) first_update_ns: Option<i64>,
    /// The CPU time of faultbench and the nodes until the history was recorded. Absent for
    /// simulations and in virtual time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cpu_ms: Option<u64>,
    /// The verdict in one sentence.
    pub sentence: String,
    /// The checker's answer; `None` if there was nothing to check.
    pub report: Option<Report>,
    /// The report's findings with their nodes, faults and operations.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explanations: Vec<Explanation>,
    /// The unusual log lines of a liveness failure. Those of a finding are in its explanation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unusual_lines: Vec<UnusualLine>,
    pub statistics: Option<Statistics>,
    /// The traffic between Maelstrom nodes; `None` in other runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<Messages>,
    pub warnings: Vec<String>,
    /// In a replay, how the store differs from that of the original run. These are warnings too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) differences: Vec<String>,
    pub faults: Vec<FaultRecord>,
    /// What the nodes did with their files. Empty unless a fault waited for a file operation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub file_operations: Vec<FileCount>,
    /// By class of files. Absent unless the plan asks for it and has virtual disks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) changed_files: Option<BTreeMap<String, FileChange>>,
    /// The requests on the links on which a fault waited for one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<RequestCount>,
    /// The files that the nodes had written and kept at the end. Empty unless a fault waited for an
    /// operation on `*`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub file_classes: BTreeSet<FileClass>,
    /// What became of the crash states, if the run had that fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_states: Option<StatesTried>,
    /// How nodes reacted to I/O errors and to damaged files.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub disk_reactions: BTreeSet<Reaction>,
    /// Whether the run was stopped early.
    pub interrupted: bool,
    /// Each step of the run, with its outcome. Absent in older results.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) steps: Option<Steps>,
    /// The transport between nodes: `tun`, `packet-socket`, `kernel`, `loopback`, `simulated` or
    /// `hosts`.
    pub network: String,
    /// The host's kernel, architecture, cores and memory.
    #[serde(default)]
    pub machine: String,
    /// The version reported by the target, if queried.
    pub target_version: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub virtual_time: Option<VirtualRun>,
    pub times_ms: Times,
    /// Where the run is stored.
    pub dir: String,
}

/// Identifies a run in virtual time.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct VirtualRun {
    /// The SHA-256 of the kernel.
    pub kernel: String,
    pub kernel_seed: u64,
    /// The SHA-256 of `history.jsonl`.
    pub history: String,
    /// The programs that the kernel interrupted because they ran too long without a system call.
    pub preempted: BTreeSet<String>,
    /// Whether a second run gave the same history; `None` without `--twice`.
    pub repeatable: Option<bool>,
    /// Whether the run began as a copy of another guest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forked: bool,
    /// With `--twice`, whether a forked run gave the history of one that booted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fork_repeats: Option<bool>,
}

impl fmt::Display for VirtualRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "virtual time, kernel seed {}, history {:.12}",
            self.kernel_seed, self.history
        )?;
        match self.repeatable {
            Some(true) => f.write_str(", identical in a second run"),
            Some(false) => f.write_str(", not repeatable"),
            None => Ok(()),
        }
    }
}

/// The measurements that Maelstrom's exercises ask for.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Messages {
    /// All messages, including those to and from clients.
    pub all: u64,
    /// Messages between nodes, or between a node and a service.
    pub between_servers: u64,
    /// `between_servers` divided by the number of client operations.
    pub per_op: f64,
    /// If true, a latency is the time from an element's acknowledgment until all reads return the
    /// element. If false, the latencies are the response times of the slowest kind of operation.
    pub is_stable_latency: bool,
    pub latency_median_ms: Option<u64>,
    pub latency_max_ms: Option<u64>,
    /// Whether the nodes ran on the fast-forwarded clock.
    pub virtual_time: bool,
    /// The length of the run on the nodes' clock and on the host's clock.
    pub node_time_ms: u64,
    pub real_time_ms: u64,
}

/// The durations of a run's stages, in milliseconds.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
pub struct Times {
    /// From the start of faultbench to the first operation.
    pub first_op: Option<u64>,
    /// From node startup until all nodes agreed on the leader.
    pub ready: Option<u64>,
    pub load: u64,
    /// The time until all nodes recovered from the last fault. `None` if a node never recovered.
    pub recovery: Option<u64>,
    pub analysis: u64,
}

/// Why the results of a run cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("cannot read {}: {source}; a run has results only after it was checked", path.display())]
    Open { path: PathBuf, source: io::Error },
    #[error("{}: {source}; expected the results.json of a run", path.display())]
    Malformed {
        path: PathBuf,
        source: serde_json::Error,
    },
    #[error(
        "{}: the results have format version {version}, but this faultbench reads only up to \
         {RESULTS_VERSION}; upgrade faultbench", path.display()
    )]
    Newer { path: PathBuf, version: u32 },
}

/// The field that determines how the rest of a file is read.
#[derive(Deserialize)]
struct Head {
    version: u32,
}

impl Results {
    /// Tells of the first step that is missing, was interrupted or has failed.
    pub(crate) fn why_incomplete(&self) -> Option<String> {
        match &self.steps {
            Some(steps) => steps.why_incomplete(),
            None => self
                .interrupted
                .then(|| "the run was interrupted".to_owned()),
        }
    }

    /// That of the crash state that the verdict is of.
    pub(crate) fn flaw(&self) -> Option<&Flaw> {
        self.failed_states.first()?.flaw.as_ref()
    }

    /// Whether its symptom `own` repeats another run's failure. The words in which a store refuses
    /// a file depend on which bytes were lost, so the flaw says more.
    pub(crate) fn repeats(&self, own: &Symptom, other: &Symptom, flaw: Option<&Flaw>) -> bool {
        let has_flaw = |it: &FailedState| it.flaw.as_ref() == flaw && it.symptoms.contains(own);
        own.has_same_cause(other)
            || own.is_of_liveness()
                && other.is_of_liveness()
                && flaw.is_some_and(|it| *it != Flaw::Kill)
                && self.failed_states.iter().any(has_flaw)
    }

    /// Reads a `results.json` of this or any earlier version. Fields that the file predates are
    /// empty or zero, except for the symptoms, which are worked out.
    pub fn read(path: &Path) -> Result<Results, ReadError> {
        match std::fs::read(path) {
            Ok(text) => Results::parse(&text, path),
            Err(source) => Err(ReadError::Open {
                path: path.to_owned(),
                source,
            }),
        }
    }

    /// Like [`Results::read`], for the output of `--json`. Errors name `origin` as its source.
    pub fn parse(text: &[u8], origin: &Path) -> Result<Results, ReadError> {
        let path = || origin.to_owned();
        let malformed = |source| ReadError::Malformed {
            path: path(),
            source,
        };
        let Head { version } = serde_json::from_slice(text).map_err(malformed)?;
        if version > RESULTS_VERSION {
            return Err(ReadError::Newer {
                path: path(),
                version,
            });
        }
        let mut results: Results = serde_json::from_slice(text).map_err(malformed)?;
        if results.symptoms.is_empty() {
            results.symptoms =
                stored::of_results(&results.setting, &results.verdict, results.report.as_ref());
        }
        // Earlier versions stored the values of secrets.
        let stored = results.setting.given_text();
        crate::targets::secrets::hide(&mut results.setting);
        if results.setting.given_text() != stored {
            results.mask_secrets().map_err(malformed)?;
        }
        let code = results.verdict.exit_code;
        let unknown = || serde_json::Error::custom(format!("there is no exit code {code}"));
        Exit::from_code(code)
            .map(|_| results)
            .ok_or_else(|| malformed(unknown()))
    }

    /// Masks the known secrets in all that the store and its clients have said.
    pub(crate) fn mask_secrets(&mut self) -> serde_json::Result<()> {
        if echoes::longest_bytes() == 0 {
            return Ok(());
        }
        let mut all = serde_json::to_value(&*self)?;
        let fields = all.as_object_mut().into_iter().flatten();
        // These have paths, which must stay usable.
        let said = fields.filter(|(name, _)| !["setting", "dir"].contains(&name.as_str()));
        if said.map(|(_, it)| echoes::mask_json(it)).max() == Some(true) {
            *self = serde_json::from_slice(&serde_json::to_vec(&all)?)?;
        }
        Ok(())
    }

    /// A time on the history's clock by which the run had certainly shown the symptom. A fault
    /// with a later `begin_ns` is not its cause. An anomaly has one only if a fault follows it.
    pub(crate) fn shown_ns(&self, symptom: &Symptom) -> Option<i64> {
        let shown = self.shown.iter().filter(|it| it.symptom == *symptom);
        shown.map(|it| it.by_ns).min()
    }

    /// Whether this power cut or failing crash state certainly did no more than a kill does.
    pub(crate) fn was_only_a_kill(&self, fault: &FaultRecord) -> bool {
        if fault.family == crash_states::FAMILY.name {
            self.crash_states
                .as_ref()
                .is_some_and(|it| it.fails_without_loss)
        } else {
            fault.lost_nothing
        }
    }

    /// Whether all nodes are killed at its end. Older results tell that only by their plan.
    pub(crate) fn restarts_by_killing_all(&self) -> bool {
        self.has_killed_all
            || self.setting.ends_by_killing_all()
            || super::disks::records_a_cluster(&self.setting, &self.faults)
    }

    /// The distinct anomalies found, most significant first.
    pub fn anomalies(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let findings = self.report.iter().flat_map(|report| &report.findings);
        let names = findings.map(|finding| finding.anomaly);
        names
            .filter(|name| seen.insert(*name))
            .map(str::to_owned)
            .collect()
    }

    pub fn write(&self, path: &Path) -> io::Result<()> {
        let mut text = serde_json::to_vec_pretty(self)?;
        text.push(b'\n');
        replace(path, text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_in_other_words_is_repeated_only_with_its_flaw() {
        let run = "fixtures/released/d1323bae/store/engine-storage/20261229T074809Z-1";
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(run);
        let mut results = Results::read(&path.join("results.json")).unwrap();
        let [own, other] = ["bad checksum", "short record"].map(|it| Symptom::Crash {
            reason: Some(it.to_owned()),
        });
        results.failed_states[0].symptoms = vec![own.clone()];
        let unsynced = |file: &str| Flaw::Unsynced(file.to_owned());
        assert!(results.repeats(&own, &other, Some(&unsynced("./log"))));
        assert!(!results.repeats(&own, &other, Some(&unsynced("./index"))));
        assert!(!results.repeats(&own, &other, None));
        let loss = Symptom::anomaly("lost-write", None);
        assert!(!results.repeats(&own, &loss, Some(&unsynced("./log"))));
        results.failed_states[0].flaw = Some(Flaw::Kill);
        assert!(!results.repeats(&own, &other, Some(&Flaw::Kill)));
    }
}
