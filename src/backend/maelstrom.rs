//! Runs nodes written for Jepsen's Maelstrom, which exchange JSON messages over stdin and stdout.
//!
//! These runs use the same plan, runner, faults, checkers and report as any other run. This module
//! supplies the `System` and the `Testbed`: one thread routes all messages through a simulated
//! network. The runner and the network use Tokio's paused clock. The nodes have their own clock,
//! which either skips idle time or follows real time. `cluster` keeps the two clocks in step.

mod client;
mod cluster;
mod exact;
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

use std::time::Duration;

use faultbench_workloads::Workload;
pub use faultbench_workloads::maelstrom::TARGET;
use proptest::strategy::{Strategy, ValueTree};
use rand::RngExt;

use super::lifecycle::{Recorded, Running};
use super::{Backend, RunError};
pub use crate::compat::maelstrom::*;
use crate::faults::request::Request;
use crate::host::sandbox::ProcessTracking;
use crate::plan::{Plan, PlannedOp, Setting, Timing};
use crate::seed::Seed;
use crate::text::names;
use crate::verdict::results::Results;
use options::Options;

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

pub struct Maelstrom;

impl Backend for Maelstrom {
    fn name(&self) -> &'static str {
        "Maelstrom"
    }

    fn takes(&self, setting: &Setting) -> bool {
        setting.is_maelstrom()
    }

    fn refusal(&self, family: &str) -> Option<String> {
        names::find(family, FAMILIES).is_none().then(|| {
            let known = FAMILIES.join(", ");
            format!("there is no nemesis {family:?} for Maelstrom nodes; choose from {known}")
        })
    }

    fn check(&self, plan: &Plan) -> Result<(), RunError> {
        if plan.setting.virtual_time.is_some() {
            let problem =
                "Maelstrom nodes cannot run in virtual time; omit --virtual and its options";
            return Err(RunError::Refused(problem.to_owned()));
        }
        let program = Options::of(&plan.setting).and_then(|options| options.program());
        program.map(drop).map_err(RunError::Refused)
    }

    /// The nodes use no real network, so the sandbox needs no namespaces.
    fn sandbox(&self, _: &mut super::Options) -> Result<Option<ProcessTracking>, RunError> {
        Ok(Some(ProcessTracking::Mark))
    }

    fn record(&self, run: &mut Running<'_>) -> Result<Recorded, RunError> {
        let options = Options::of(&run.plan.setting).map_err(RunError::Refused)?;
        let kind = options
            .exercise(&run.plan.setting)
            .map_err(RunError::Refused)?
            .kind;
        let dir = run.dir().map_err(RunError::Harness)?;
        let session = session::run(run, &options, &dir).map_err(RunError::Harness)?;
        let amend = move |results: &mut Results| {
            measures::apply(results, session.messages, &options, kind);
            results.warnings.extend(session.warnings);
            Ok(())
        };
        Ok(Recorded {
            amend: Box::new(amend),
            ..session.run.into()
        })
    }
}

/// Parses a `--nemesis` entry. Fails unless its family is one of [`FAMILIES`].
pub fn nemesis(text: &str) -> Result<Request, String> {
    let family = text.split([':', '=', ' ']).next().unwrap_or_default();
    Maelstrom.refusal(family).map_or_else(|| text.parse(), Err)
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
