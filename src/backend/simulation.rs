//! Runs the embedded stores inside one process, with simulated time, network, disks and clocks.
//!
//! A simulation uses the same stores, plan, runner, clients, faults and checkers as a real run.
//! Only the `System` and `Testbed` are simulated. A plan therefore always produces the same run,
//! down to each message. Comparing [traces](Judged::trace) verifies that two runs are identical.

mod cluster;
mod testbed;
mod wires;

use std::sync::Arc;
use std::time::Duration;

use faultbench_stores::{StoreKind, store_named};

use super::drive::{drive, no_runtime};
use super::lifecycle::{Judged, Recorded, Running};
use super::{Backend, Options, Parallelism, RunError, Twice};
use crate::plan::{Plan, Setting};
use crate::runner::RunFacts;
use crate::runner::stop::{Stop, stop_pair};
use crate::verdict::Exit;
use crate::verdict::analysis::Limits;
use crate::verdict::results::Results;
use cluster::Cluster;

/// Fault families that need real processes, files or programs, and so cannot be simulated.
pub const CANNOT: &[&str] = &[
    "config-drift",
    "corrupt-file",
    "cpu",
    "crash-states",
    "disk",
    "grow",
    "memory",
    "request",
    "shrink",
    "tamper",
    "upgrade",
];

/// The result of a simulated run.
pub struct Simulated {
    pub facts: RunFacts,
    /// Descriptions of node crashes.
    pub crashes: Vec<String>,
    /// The cluster's startup time, in simulated time; `None` if startup failed.
    pub ready: Option<Duration>,
    /// The history, in the same format as a real run's history file.
    pub history: Vec<u8>,
    /// See [`Judged::trace`].
    pub trace: u64,
}

/// Looks up a target's embedded store. Fails for external targets, which cannot be simulated.
pub fn store_of(target: &str) -> Result<&'static StoreKind, String> {
    store_named(target).ok_or_else(|| {
        let known: Vec<_> = faultbench_stores::STORES.iter().map(|s| s.name).collect();
        format!(
            "target {target} runs external programs and cannot be simulated; use `faultbench \
             run`, or simulate one of {}",
            known.join(", ")
        )
    })
}

pub struct Simulation;

impl Backend for Simulation {
    fn name(&self) -> &'static str {
        "simulation"
    }

    fn takes(&self, setting: &Setting) -> bool {
        setting.simulated
    }

    fn refusal(&self, family: &str) -> Option<String> {
        CANNOT.contains(&family).then(|| {
            format!(
                "fault {family} cannot be simulated, because it needs real processes or files; \
                 use `faultbench run`"
            )
        })
    }

    fn repeats(&self) -> bool {
        true
    }

    fn parallelism(&self) -> Parallelism {
        Parallelism::Threads
    }

    fn check(&self, plan: &Plan) -> Result<(), RunError> {
        store_of(&plan.setting.target).map_err(RunError::Refused)?;
        if plan.setting.virtual_time.is_some() {
            let problem =
                "a simulation is already deterministic; remove --virtual, or use `faultbench run`";
            return Err(RunError::Refused(problem.to_owned()));
        }
        let target = crate::targets::describe(&plan.setting.target).map_err(RunError::Refused)?;
        target.check_plan(plan).map_err(RunError::Refused)
    }

    fn record(&self, run: &mut Running<'_>) -> Result<Recorded, RunError> {
        let store = store_of(&run.plan.setting.target).map_err(RunError::Refused)?;
        let recorded = record(store, run.plan.clone(), run.stop)?;
        let (plan, twice, trace) = (run.plan.clone(), run.options.twice, recorded.trace);
        let stop = run.stop.clone();
        let confirm = move |results: &mut Results| {
            let fails = matches!(results.verdict.exit(), Exit::Safety | Exit::Liveness);
            if twice == Twice::Never || twice == Twice::IfFailing && !fails {
                return Ok(());
            }
            if record(store, plan, &stop)?.trace == trace || stop.is_requested() {
                return Ok(());
            }
            Err(RunError::Harness(format!(
                "seed {} gave a different run when simulated again: the store depends on \
                 something outside the simulation, such as HashMap order or the host's clock",
                results.setting.seed
            )))
        };
        Ok(Recorded {
            amend: Box::new(confirm),
            ..recorded
        })
    }
}

fn record(store: &StoreKind, plan: Plan, stop: &Stop) -> Result<Recorded, RunError> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build();
    let runtime = runtime.map_err(no_runtime).map_err(RunError::Harness)?;
    let cluster = runtime.block_on(async { Cluster::new(store, &plan) });
    let cluster = Arc::new(cluster.map_err(RunError::Refused)?);
    let nodes = Arc::clone(&cluster);
    let (run, history) =
        drive(&runtime, nodes, plan, None, &Options::default(), stop).map_err(RunError::Harness)?;
    Ok(Recorded {
        trace: cluster.trace(&history),
        history,
        ..run.into()
    })
}

/// Checks that a plan's target and faults can be simulated.
pub fn check(plan: &Plan) -> Result<(), String> {
    let mut plan = Plan {
        setting: plan.setting.clone(),
        faults: plan.faults.clone(),
        ops: Vec::new(),
    };
    plan.setting.simulated = true;
    let checked = super::check(&plan);
    checked.map(drop).map_err(|error| error.to_string())
}

/// Simulates a plan without checking its history. Fails if [`check`] rejects the plan or the plan's
/// options are invalid.
pub fn simulate(plan: Plan) -> Result<Simulated, String> {
    check(&plan)?;
    simulate_store(store_of(&plan.setting.target)?, plan)
}

/// Like [`simulate`], with a custom store. The plan's target supplies only the guarantees and
/// options.
pub fn simulate_store(store: &StoreKind, plan: Plan) -> Result<Simulated, String> {
    let recorded = record(store, plan, &stop_pair().1).map_err(|error| error.to_string())?;
    Ok(Simulated {
        ready: recorded.run.times.ready.map(Duration::from_millis),
        facts: recorded.run.facts,
        crashes: recorded.run.crashes,
        history: recorded.history,
        trace: recorded.trace,
    })
}

impl Judged {
    /// Simulates a plan and checks its history.
    pub fn of(plan: Plan, limits: Limits) -> Result<Judged, String> {
        check(&plan)?;
        Judged::of_store(store_of(&plan.setting.target)?, plan, limits)
    }

    /// Like [`Judged::of`], with a custom store. The plan's target supplies only the guarantees and
    /// options.
    pub fn of_store(store: &StoreKind, mut plan: Plan, limits: Limits) -> Result<Judged, String> {
        plan.setting.simulated = true;
        let options = Options {
            limits,
            ..Options::default()
        };
        let (_, stop) = stop_pair();
        let run = Running::new(plan.clone(), None, &options, &stop);
        let judged = record(store, plan, &stop).and_then(|recorded| run.judge(recorded));
        judged.map_err(|error| error.to_string())
    }
}
