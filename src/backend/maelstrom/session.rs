//! Starts the nodes and records a history. Falls back to real time if fast-forwarding fails.

use std::fs;
use std::sync::Arc;
use std::time::Instant;

use super::cluster::Cluster;
use super::options::Options;
use super::router::{Abort, Router};
use crate::backend::drive::{drive, no_runtime};
use crate::backend::lifecycle::Running;
use crate::backend::outcome::FinishedRun;
use crate::verdict::results::Messages;
use crate::verdict::run_dir::{RunDir, cannot_write};

/// Everything recorded about a run except its history.
pub struct Session {
    pub run: FinishedRun,
    /// Only the message counts and run times are filled in. `measures` adds the rest after the
    /// history is checked.
    pub messages: Messages,
    pub warnings: Vec<String>,
}

pub fn run(running: &Running<'_>, options: &Options, dir: &RunDir) -> Result<Session, String> {
    let (mut session, abort) = attempt(running, options, dir)?;
    match abort {
        None => {}
        Some(Abort::Node { problem, output }) => {
            session.run.crashes.push(problem);
            session.run.failure_output = output;
        }
        Some(Abort::Harness(problem)) => session.run.harness.push(problem),
        Some(Abort::NeedsRealTime(reason)) => {
            tracing::warn!("starting over in real time: {reason}");
            // The directory is missing if no node was started.
            let _ = fs::remove_dir_all(dir.nodes());
            fs::remove_file(dir.history()).map_err(|error| cannot_write(&dir.history(), &error))?;
            let mut options = options.clone();
            options.real_time = true;
            session = run(running, &options, dir)?;
            session.warnings.push(format!(
                "the run used real time instead of fast-forwarding: {reason}"
            ));
        }
    }
    Ok(session)
}

fn attempt(
    running: &Running<'_>,
    options: &Options,
    dir: &RunDir,
) -> Result<(Session, Option<Abort>), String> {
    let (plan, how, stop) = (running.plan.clone(), running.options, running.stop);
    let (begun, exercise) = (Instant::now(), options.exercise(&plan.setting)?);
    // Dropping the runtime ends its tasks, which would otherwise keep the nodes alive.
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().start_paused(true).build();
    let runtime = runtime.map_err(no_runtime)?;
    let (kind, _clock) = (exercise.kind, runtime.enter());
    let router = Router::new(&plan.setting, kind, options, dir, how.messages);
    let cluster = Cluster::new(router, exercise, plan.setting.seed);
    let nodes = Arc::clone(&cluster);
    let (mut run, _) = drive(&runtime, nodes, plan, Some(&dir.history()), how, stop)?;
    let mut router = cluster.router();
    let abort = cluster.abort.get().cloned();
    let warnings = router.warnings.values().cloned().collect();
    run.harness.extend(router.journal.flush().err());
    let messages = Messages {
        all: router.journal.all,
        between_servers: router.journal.between_servers,
        virtual_time: router.time.is_some(),
        node_time_ms: cluster.start.elapsed().as_millis() as u64,
        real_time_ms: begun.elapsed().as_millis() as u64,
        ..Messages::default()
    };
    let session = Session {
        run,
        messages,
        warnings,
    };
    Ok((session, abort))
}
