//! Runs the embedded stores inside one process, with simulated time, network, disks and clocks.
//!
//! A simulation uses the same stores, plan, runner, clients, faults and checkers as a real run.
//! Only the `System` and `Testbed` are simulated. A plan therefore always produces the same run,
//! down to each message. Comparing [traces](Simulated::trace) verifies that two runs are identical.
//!
//! A fault that the simulation cannot inject is skipped, and the reason is recorded as evidence.

mod cluster;
pub mod judged;
pub mod pool;
mod testbed;
mod wires;

use std::sync::Arc;
use std::time::Duration;

use faultbench_stores::{StoreKind, store_named};

use crate::faults::testbed::Testbed;
use crate::plan::Plan;
use crate::report::progress::Silent;
use crate::runner::recorder::Recorder;
use crate::runner::stop::stop_pair;
use crate::runner::{self, RunContext, RunFacts, RunInputs};
use cluster::Cluster;

/// Fault families that need real processes, files or programs, and so cannot be simulated.
pub const CANNOT: &[&str] = &[
    "config-drift",
    "corrupt-file",
    "cpu",
    "disk",
    "grow",
    "memory",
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
    /// A digest of the history and all messages, including their routes and times. Identical runs
    /// have the same digest.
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

/// Checks that a plan's target and faults can be simulated.
pub fn check(plan: &Plan) -> Result<(), String> {
    store_of(&plan.setting.target)?;
    if plan.setting.virtual_time.is_some() {
        return Err(
            "a simulation is already deterministic; remove --virtual, or use `faultbench run`"
                .to_owned(),
        );
    }
    crate::targets::describe(&plan.setting.target)?.check_plan(plan)?;
    let mut families = plan.faults.iter().map(|planned| planned.fault.family());
    match families.find(|family| CANNOT.contains(family)) {
        Some(family) => Err(format!(
            "fault {family} cannot be simulated, because it needs real processes or files; use \
             `faultbench run`"
        )),
        None => Ok(()),
    }
}

/// Simulates a plan. Fails if [`check`] rejects the plan or the plan's options are invalid.
pub fn simulate(plan: Plan) -> Result<Simulated, String> {
    check(&plan)?;
    simulate_store(store_of(&plan.setting.target)?, plan)
}

/// Like [`simulate`], with a custom store. The plan's target supplies only the guarantees and
/// options.
pub fn simulate_store(store: &StoreKind, plan: Plan) -> Result<Simulated, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build();
    let runtime = runtime.map_err(|error| format!("cannot start the simulation: {error}"))?;
    runtime.block_on(run(store, plan))
}

async fn run(store: &StoreKind, plan: Plan) -> Result<Simulated, String> {
    let cluster = Arc::new(Cluster::new(store, &plan)?);
    let within = plan.setting.recovery_deadline();
    let ready = cluster.bring_up(within).await;
    let leader = if plan.setting.origin.is_some() && ready.is_ok() {
        cluster.leader().await
    } else {
        None
    };
    let plan = match leader {
        Some(leader) => plan.led_by(leader),
        None => plan,
    };
    // A simulation finishes too quickly to need interrupting.
    let (_stopper, stop) = stop_pair();
    let parts = RunInputs {
        system: Arc::clone(&cluster) as _,
        testbed: Some(Arc::clone(&cluster) as _),
        progress: Box::new(Silent),
    };
    let context = RunContext::new(plan, parts, Recorder::in_memory(), stop);
    let context = Arc::new(context.map_err(|error| error.to_string())?);
    let facts = match &ready {
        Ok(_) => runner::run(&context).await,
        Err(reason) => RunFacts {
            setup_failed: Some(reason.clone()),
            ..RunFacts::default()
        },
    };
    let history = context.recorder.take();
    Ok(Simulated {
        facts,
        crashes: cluster.crashes(),
        ready: ready.ok(),
        trace: cluster.trace(&history),
        history,
    })
}
