//! Starts the nodes and records a history. Falls back to real time if fast-forwarding fails.

use std::fs;
use std::sync::Arc;
use std::time::Instant;

use faultbench_workloads::maelstrom::Kind;

use super::client::Clients;
use super::cluster::Cluster;
use super::options::{Options, Output};
use super::router::{Abort, Router};
use super::{cannot_write, final_reads};
use crate::backend::outcome::FinishedRun;
use crate::plan::Plan;
use crate::report::progress;
use crate::runner::recorder::Recorder;
use crate::runner::stop::{Stopper, stop_pair};
use crate::runner::{self, RunContext, RunFacts, RunInputs};
use crate::topology::node::NodeId;
use crate::verdict::results::{Messages, Times};
use crate::verdict::run_dir::RunDir;

/// Everything recorded about a run except its history.
pub struct Session {
    pub run: FinishedRun,
    /// Only the message counts and run times are filled in. `measures` adds the rest after the
    /// history is checked.
    pub messages: Messages,
    pub warnings: Vec<String>,
}

pub fn run(
    plan: &Plan,
    options: &Options,
    dir: &RunDir,
    output: Output,
) -> Result<Session, String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .start_paused(true)
        .build();
    let runtime = runtime.map_err(|error| format!("cannot start the runtime: {error}"))?;
    let (mut session, abort) = runtime.block_on(attempt(plan, options, dir, output))?;
    // Drop the runtime now, because its remaining tasks would keep the nodes alive.
    drop(runtime);
    match abort {
        None => {}
        Some(Abort::Node(problem)) => session.run.crashes.push(problem),
        Some(Abort::Harness(problem)) => session.run.harness.push(problem),
        Some(Abort::NeedsRealTime(reason)) => {
            if output.shows_progress {
                errln!("starting over in real time: {reason}");
            }
            // The directory is missing if no node was started.
            let _ = fs::remove_dir_all(dir.nodes());
            fs::remove_file(dir.history()).map_err(|error| cannot_write(&dir.history(), &error))?;
            let mut options = options.clone();
            options.real_time = true;
            session = run(plan, &options, dir, output)?;
            session.warnings.push(format!(
                "the run used real time instead of fast-forwarding: {reason}"
            ));
        }
    }
    Ok(session)
}

async fn attempt(
    plan: &Plan,
    options: &Options,
    dir: &RunDir,
    output: Output,
) -> Result<(Session, Option<Abort>), String> {
    let (begun, exercise) = (Instant::now(), options.exercise(&plan.setting)?);
    let (kind, unwritable) = (exercise.kind, |error| cannot_write(&dir.history(), &error));
    let router = Router::new(&plan.setting, kind, options, dir, output);
    let cluster = Arc::new(Cluster::new(router));
    let inputs = RunInputs {
        system: Arc::new(Clients {
            cluster: Arc::clone(&cluster),
            kind,
            count: 0.into(),
        }),
        testbed: Some(Arc::clone(&cluster) as _),
        progress: if output.shows_progress {
            progress::bar_on_terminal()
        } else {
            Box::new(progress::Silent)
        },
    };
    let (stopper, stop) = stop_pair();
    let recorder = Recorder::create(&dir.history()).map_err(unwritable)?;
    let mut context =
        RunContext::new(plan.clone(), inputs, recorder, stop).map_err(|error| error.to_string())?;
    context.workload = Box::new(exercise);
    let (context, mut ready) = (Arc::new(context), None);
    NodeId::all(plan.setting.nodes).for_each(|node| cluster.router().start(node));
    let phases = async {
        cluster.until_ready().await;
        ready = Some(cluster.start.elapsed());
        runner::run(&context).await
    };
    let (facts, abort) = tokio::select! {
        biased;
        abort = cluster.drive() => (RunFacts::default(), Some(abort)),
        facts = phases => (facts, None),
        abort = interrupts(stopper) => (RunFacts::default(), Some(abort)),
    };
    context.recorder.close().map_err(unwritable)?;
    if abort.is_none() {
        final_reads::mark(dir, kind)?;
    }
    let times = Times::of(&facts, ready, begun);
    Ok((finish(&cluster, facts, times, kind, begun), abort))
}

fn finish(
    cluster: &Cluster,
    mut facts: RunFacts,
    times: Times,
    kind: Kind,
    begun: Instant,
) -> Session {
    let mut router = cluster.router();
    let mut warnings: Vec<String> = router.warnings.values().cloned().collect();
    warnings.extend(forgive_outage(&mut facts, kind));
    let mut harness = Vec::from_iter(facts.heal_failure.clone());
    harness.extend(router.journal.flush().err());
    let network = "simulated".to_owned();
    let run = FinishedRun {
        times,
        harness,
        facts,
        crashes: Vec::new(),
        network,
        target_version: None,
    };
    let messages = Messages {
        all: router.journal.all,
        between_servers: router.journal.between_servers,
        virtual_time: router.time.is_some(),
        node_time_ms: cluster.start.elapsed().as_millis() as u64,
        real_time_ms: begun.elapsed().as_millis() as u64,
        ..Messages::default()
    };
    Session {
        run,
        messages,
        warnings,
    }
}

/// A node that fails to recover causes at most a warning, because Maelstrom lets a follower refuse
/// all requests. Only the final reads, if the workload has any, must be answered.
fn forgive_outage(facts: &mut RunFacts, kind: Kind) -> Option<String> {
    let mut recovery = std::mem::take(&mut facts.recovery).into_iter();
    let (node, why) = recovery.find_map(|(node, served)| Some((node, served.err()?)))?;
    (!kind.converges()).then(|| {
        format!(
            "{node} did not serve requests after the load ended: {}",
            why.reason()
        )
    })
}

/// The first Ctrl-C ends the load, and the second abandons the run.
async fn interrupts(stopper: Stopper) -> Abort {
    /// One Ctrl-C can arrive as several signals.
    const DEBOUNCE: std::time::Duration = std::time::Duration::from_millis(300);
    let mut first = None;
    while tokio::signal::ctrl_c().await.is_ok() {
        stopper.request();
        if first.get_or_insert_with(Instant::now).elapsed() > DEBOUNCE {
            return Abort::Harness("the run was interrupted twice".to_owned());
        }
    }
    std::future::pending().await
}
