//! `results.json`: the machine-readable results of a run.
//!
//! A test checks the format against `docs/reference/results.schema.json`.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::path::Path;

use faultbench_checkers::check::report::Report;
use faultbench_checkers::statistics::Statistics;
use serde::{Deserialize, Serialize};

use crate::plan::Setting;
use crate::runner::faults::FaultRecord;
use crate::verdict::Verdict;
use crate::verdict::explanation::Explanation;

pub const RESULTS_VERSION: u32 = 1;

#[derive(Serialize)]
pub struct Results {
    pub version: u32,
    /// The version of faultbench that wrote these results.
    pub faultbench: &'static str,
    /// The commit, target platform and features of the faultbench binary.
    pub build: &'static str,
    /// When the run began, RFC 3339 in UTC.
    pub started: String,
    pub setting: Setting,
    pub verdict: Verdict,
    /// The verdict in one sentence.
    pub sentence: String,
    /// The checker's answer; `None` if there was nothing to check.
    pub report: Option<Report>,
    /// The report's findings with their nodes, faults and operations.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub explanations: Vec<Explanation>,
    pub statistics: Option<Statistics>,
    /// The traffic between Maelstrom nodes; `None` in other runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<Messages>,
    pub warnings: Vec<String>,
    pub faults: Vec<FaultRecord>,
    /// Whether the load phase was stopped early.
    pub interrupted: bool,
    /// The transport between nodes: `tun`, `packet-socket`, `kernel`, `loopback` or `simulated`.
    pub network: String,
    /// The host's kernel, architecture, cores and memory.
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
#[derive(Debug, Clone, Default, Serialize)]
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

impl Results {
    pub fn write(&self, path: &Path) -> io::Result<()> {
        let mut text = serde_json::to_vec_pretty(self)?;
        text.push(b'\n');
        std::fs::write(path, text)
    }
}
