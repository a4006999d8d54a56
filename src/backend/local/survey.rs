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
    let op_timeout = plan.setting.op_timeout();
    let survey =
        move |nodes: Arc<Cluster>| async move { nodes.survey(keys, op_timeout).take().await };
    let (samples, advice) = with_cluster(plan, options, stop, survey)?;
    Ok(Surveyed {
        samples: samples.unwrap_or_default(),
        advice,
    })
}

/// The result is `None` if the cluster has not started, or if the user has interrupted it.
pub(crate) fn with_cluster<T: Send + 'static, F: Future<Output = T> + Send>(
    plan: &Plan,
    options: &Options,
    stop: &Stop,
    ask: impl FnOnce(Arc<Cluster>) -> F + Send + 'static,
) -> Result<(Option<T>, Vec<Advice>), String> {
    let (store, mut setting) = (&options.store, plan.setting.clone());
    images::pin(&mut setting)?;
    build::learn_secrets(&setting);
    if let Some(fabric) = &options.fabric {
        check_surroundings(&setting, fabric)?;
    }
    let dir = RunDir::create(store, &setting, SystemTime::now());
    let dir = dir.map_err(|error| cannot_write(store, &error))?;
    let surveyed = take_in(&dir, &setting, options, stop, ask);
    let removed = dir.remove(store);
    removed.map_err(|error| cannot_write(dir.path(), &error))?;
    surveyed
}

fn take_in<T: Send + 'static, F: Future<Output = T> + Send>(
    dir: &RunDir,
    setting: &Setting,
    options: &Options,
    stop: &Stop,
    ask: impl FnOnce(Arc<Cluster>) -> F + Send + 'static,
) -> Result<(Option<T>, Vec<Advice>), String> {
    let target = targets::build(setting)?;
    let images = Images::in_store(images::store, &target, setting)?;
    let fabric = network(&target, setting, dir, options)?;
    let _names = view::name_nodes(&target.description, &fabric, dir.path())?;
    let runtime = runtime_in_hub(&fabric)?;
    let cluster = Cluster::with_images(fabric, target, &images, &dir.nodes(), Default::default())?;
    let cluster = Arc::new(cluster);
    let (nodes, stop) = (Arc::clone(&cluster), stop.clone());
    let within = setting.recovery_deadline();
    // Only the runtime's own threads are in the clients' network namespace.
    let samples = runtime.block_on(runtime.spawn(async move {
        let samples = async {
            nodes.bring_up(within).await.ok()?;
            Some(ask(nodes).await)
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
    Ok((samples, advice::read(dir.path())))
}
