//! Starts a cluster only to see how its nodes respond. It leaves no run behind.

use std::sync::Arc;
use std::time::SystemTime;

use super::{Local, check_surroundings, network};
use crate::backend::cluster::advice::{self, Advice};
use crate::backend::cluster::on_demand::runtime_in_hub;
use crate::backend::cluster::{Cluster, view};
use crate::backend::drive::Deployment;
use crate::backend::images::{self, Images};
use crate::backend::{Backend, Options, build};
use crate::plan::{Plan, Setting};
use crate::runner::client::spare_keys::SpareKeys;
use crate::runner::stop::Stop;
use crate::targets;
use crate::targets::survey::Samples;
use crate::verdict::run_dir::{RunDir, cannot_write};

pub(crate) struct Surveyed {
    /// Empty if the cluster has not started. A run then says why.
    pub samples: Samples,
    pub advice: Vec<Advice>,
}

/// Whether the plan's target is the user's own, and runs on this machine.
pub(crate) fn applies_to(setting: &Setting) -> bool {
    crate::backend::of(setting).name() == Local.name() && !targets::is_built_in(&setting.target)
}

/// The process must have entered the plan's sandbox.
pub(crate) fn take(
    plan: &Plan,
    keys: SpareKeys,
    options: &Options,
    stop: &Stop,
) -> Result<Surveyed, String> {
    let (store, mut setting) = (&options.store, plan.setting.clone());
    images::pin(&mut setting)?;
    build::learn_secrets(&setting);
    if let Some(fabric) = &options.fabric {
        check_surroundings(&setting, fabric)?;
    }
    let dir = RunDir::create(store, &setting, SystemTime::now());
    let dir = dir.map_err(|error| cannot_write(store, &error))?;
    let surveyed = take_in(&dir, &setting, keys, options, stop);
    let removed = dir.remove(store);
    removed.map_err(|error| cannot_write(dir.path(), &error))?;
    surveyed
}

fn take_in(
    dir: &RunDir,
    setting: &Setting,
    keys: SpareKeys,
    options: &Options,
    stop: &Stop,
) -> Result<Surveyed, String> {
    let target = targets::build(setting)?;
    let images = Images::in_store(images::store, &target, setting)?;
    let fabric = network(&target, setting, dir, options)?;
    let _names = view::name_nodes(&target.description, &fabric, dir.path())?;
    let runtime = runtime_in_hub(&fabric)?;
    let cluster = Cluster::with_images(fabric, target, &images, &dir.nodes(), Default::default())?;
    let cluster = Arc::new(cluster);
    let (nodes, stop) = (Arc::clone(&cluster), stop.clone());
    let (within, op_timeout) = (setting.recovery_deadline(), setting.op_timeout());
    // Only the runtime's own threads are in the clients' network namespace.
    let samples = runtime.block_on(runtime.spawn(async move {
        let samples = async {
            nodes.bring_up(within).await.ok()?;
            Some(nodes.survey(keys, op_timeout).take().await)
        };
        tokio::select! {
            biased;
            () = stop.requested() => None,
            samples = samples => samples,
        }
    }));
    cluster.end_commands();
    cluster.finish();
    cluster.save_advice(dir.path());
    drop(cluster);
    runtime.shutdown_background();
    let samples = samples.map_err(|error| format!("the probe ended abnormally: {error}"))?;
    Ok(Surveyed {
        samples: samples.unwrap_or_default(),
        advice: advice::read(dir.path()),
    })
}
