//! Runs nodes written for Jepsen's Maelstrom, which exchange JSON messages over stdin and stdout.
//!
//! These runs use the same plan, runner, faults, checkers and report as any other run. This module
//! supplies the `System` and the `Testbed`: one thread routes all messages through a simulated
//! network. The runner and the network use Tokio's paused clock. The nodes have their own clock,
//! which either skips idle time or follows real time. `cluster` keeps the two clocks in step.

mod client;
mod cluster;
mod final_reads;
mod journal;
mod measures;
mod network;
pub mod options;
mod program;
mod protocol;
mod router;
mod services;
mod session;
mod testbed;
pub mod topology;

use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::time::{Duration, SystemTime};

use faultbench_workloads::Workload;
pub use faultbench_workloads::maelstrom::TARGET;
use proptest::strategy::{Strategy, ValueTree};
use rand::Rng;
use serde::Deserialize;

use crate::backend::outcome::{self, Recording};
use crate::common::log::RunLog;
use crate::common::names;
use crate::common::seed::Seed;
use crate::faults::request::Request;
use crate::plan::file::PLAN_BYTES_MAX;
use crate::plan::{Plan, PlannedOp, Setting, Timing};
use crate::report::html::{messages, survey::Survey};
use crate::verdict::analysis::Limits;
use crate::verdict::results::Results;
use crate::verdict::run_dir::{MESSAGES, RunDir, SMALLEST_MESSAGES, cannot_write};
use options::{Options, Output};

/// The fault families that Maelstrom nodes support.
pub const FAMILIES: [&str; 7] = [
    "partition",
    "kill",
    "pause",
    "delay",
    "loss",
    "duplicate",
    "reorder",
];

/// The share of calls that start at the same instant as the previous call. With fast-forwarding, a
/// call may take no time at all, so calls with different start times might never overlap.
const SIMULTANEOUS_SHARE: f64 = 0.25;

/// How long the nodes get to converge before the final reads, as in Maelstrom.
pub const RECOVERY: Duration = Duration::from_secs(10);

/// Parses a `--nemesis` entry. Fails unless its family is one of [`FAMILIES`].
pub fn nemesis(text: &str) -> Result<Request, String> {
    let family = text.split([':', '=', ' ']).next().unwrap_or_default();
    match names::find(family, FAMILIES) {
        Some(_) => text.parse(),
        None => Err(format!(
            "there is no nemesis {family:?} for Maelstrom nodes; choose from {}",
            FAMILIES.join(", ")
        )),
    }
}

pub fn plan(setting: Setting, timing: &Timing) -> Result<Plan, String> {
    let workload = Options::of(&setting)?.exercise(&setting)?;
    let mut plan =
        Plan::outline(setting, timing).map_err(|error| measures::reworded(&error.to_string()))?;
    let (seed, rate) = (Seed(plan.setting.seed), u64::from(plan.setting.rate_per_s));
    let (mut rng, mut at_us) = (seed.stream("stagger", 0), 0);
    for n in 0..rate * plan.setting.time_limit_ms / 1000 {
        if !rng.random_bool(SIMULTANEOUS_SHARE) {
            at_us = (n * 1_000_000 + rng.random_range(0..1_000_000)) / rate;
        }
        let tree = workload.call(n).new_tree(&mut seed.runner("op", n));
        let call = tree.map_err(|reason| reason.to_string())?.current();
        plan.ops.push(PlannedOp {
            at_us,
            by: None,
            call,
        });
    }
    Ok(plan)
}

/// Returns whether a plan file is for Maelstrom nodes. If so, numbers the nodes from `n0`, as
/// Maelstrom does. Call this function before loading the plan.
pub fn adopt_names(plan: &Path) -> bool {
    #[derive(Deserialize)]
    struct Head {
        setting: serde_json::Value,
    }
    // Inspect only regular files, because a plan in a pipe can be read only once.
    let file = plan.is_file().then(|| File::open(plan).ok()).flatten();
    let text = file.and_then(|file| io::read_to_string(file.take(PLAN_BYTES_MAX)).ok());
    let head = text.and_then(|text| serde_json::from_str(&text).ok());
    let is_maelstrom = head.is_some_and(|head: Head| head.setting["target"] == TARGET);
    if is_maelstrom {
        crate::topology::node::number_from_zero();
    }
    is_maelstrom
}

/// Runs a plan, checks its history and saves the run. An error means that the harness failed.
pub fn run(
    plan: &Plan,
    store: &Path,
    limits: Limits,
    log: &RunLog,
    output: Output,
) -> Result<Results, String> {
    let (started, options) = (SystemTime::now(), Options::of(&plan.setting)?);
    let kind = options.exercise(&plan.setting)?.kind;
    let dir = outcome::begin(store, plan, started)?;
    let _held = dir.hold();
    log.switch_to(&dir.log())
        .map_err(|error| cannot_write(&dir.log(), &error))?;
    let session = session::run(plan, &options, &dir, output)?;
    let source = dir.history().display().to_string();
    let file =
        File::open(dir.history()).map_err(|error| format!("cannot read {source}: {error}"))?;
    let history = Recording {
        input: Box::new(BufReader::new(file)),
        source,
    };
    let mut survey = Survey::default();
    let (ran, setting) = (session.run, plan.setting.clone());
    let mut results = ran.judge(setting, started, history, limits, &mut survey);
    measures::apply(&mut results, session.messages, &options, kind);
    results.warnings.extend(session.warnings);
    let results = outcome::keep(&dir, results, survey)?;
    messages::add(&dir, &results).map_err(|error| error.to_string())?;
    Ok(results)
}

/// Reruns a shrunk plan and adds the messages from that rerun to the report of the original `run`.
/// Also returns the messages as text.
pub fn show_smallest(plan: &Plan, run: &Path) -> Result<String, String> {
    let store = run.join("shrinking");
    let (limits, log) = (Limits::default(), RunLog::default());
    let results = self::run(plan, &store, limits, &log, Output::default())?;
    let kept = run.join(SMALLEST_MESSAGES);
    let moved = fs::rename(Path::new(&results.dir).join(MESSAGES), &kept);
    moved
        .and_then(|()| fs::remove_dir_all(&store))
        .map_err(|error| cannot_write(&kept, &error))?;
    messages::add_smallest(&RunDir::open(run), &results).map_err(|error| error.to_string())
}
