//! A cluster that keeps running after its run has failed, for commands and for more faults.

use std::sync::Arc;

use parking_lot::Mutex;

use super::cluster::Cluster;
use super::control;
pub use super::control::{Asked, Reply, Socket};
use super::echoes::{self, Reach};
use crate::faults::testbed::Testbed;
use crate::plan::Plan;
use crate::runner::demands::Open;
use crate::runner::recorder::Recorder;
use crate::runner::stop::Stop;
use crate::runner::{RunContext, RunInputs, Silent};
use crate::verdict::run_dir::RunDir;

/// Holds the cluster of the latest run. Clones share it, and the last one stops it.
#[derive(Clone, Default)]
pub struct Keeper(Arc<Mutex<Option<Kept>>>);

/// A cluster that is still running. Dropping this stops it.
pub struct Kept {
    cluster: Arc<Cluster>,
    pub dir: RunDir,
    /// Lacks its calls.
    plan: Plan,
}

impl Keeper {
    /// The cluster's run will not stop it.
    pub(super) fn keep(&self, cluster: &Arc<Cluster>, dir: &RunDir, plan: &Plan) {
        cluster.keep_running();
        *self.0.lock() = Some(Kept {
            cluster: Arc::clone(cluster),
            dir: dir.clone(),
            plan: Plan {
                setting: plan.setting.clone(),
                faults: plan.faults.clone(),
                ops: Vec::new(),
            },
        });
    }

    pub fn take(&self) -> Option<Kept> {
        self.0.lock().take()
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.cluster.stop() {
            tracing::warn!("the stop command failed: {error}");
        }
        echoes::overwrite(&self.dir, Reach::RecordsAndData);
    }
}

impl Kept {
    pub fn listen(&self) -> Result<Socket, String> {
        Socket::of(&self.dir)
    }

    /// The name of each node, and whether it has a process.
    pub fn nodes(&self) -> Vec<(String, bool)> {
        let topology = self.cluster.topology();
        let is_up = |node| self.cluster.pids(node).is_ok_and(|pids| !pids.is_empty());
        Vec::from_iter(
            topology
                .nodes()
                .map(|node| (topology.name(node), is_up(node))),
        )
    }

    /// Answers requests until a stop is requested. Then ends their commands and faults.
    pub fn serve(&self, socket: &Socket, stop: &Stop) {
        let served = self.serve_with_faults(socket, stop);
        if let Err(why) = served {
            errln!("faultbench: this cluster takes no faults: {why}");
            control::serve(&self.cluster, socket, stop);
        }
    }

    /// The run is judged, so these faults are not added to its history.
    fn serve_with_faults(&self, socket: &Socket, stop: &Stop) -> Result<(), String> {
        let runtime = self.cluster.runtime()?;
        let inputs = RunInputs {
            system: Arc::clone(&self.cluster) as _,
            testbed: Some(Arc::clone(&self.cluster) as _),
            progress: Box::new(Silent),
        };
        let context = RunContext::new(
            self.plan.clone(),
            inputs,
            Recorder::in_memory(),
            stop.clone(),
        );
        let context = Arc::new(context.map_err(|error| error.to_string())?);
        let open = runtime.block_on(async { Open::at(&context) });
        let stopped = stop.clone();
        let closed = runtime.spawn(async move {
            stopped.requested().await;
            if let Some(open) = open {
                open.close().await;
            }
        });
        control::serve(&self.cluster, socket, stop);
        let closed = runtime.block_on(closed);
        runtime.shutdown_background();
        closed.map_err(|error| error.to_string())
    }
}
