//! The local backend: real processes on this machine, each node in its own network namespace.

pub(crate) mod survey;

use std::path::Path;
use std::sync::{Arc, OnceLock};

use super::cluster::on_demand::runtime_in_hub;
use super::cluster::{Cluster, containers, view};
use super::crash_states::{self, Recording};
use super::drive::drive;
use super::images::{self, Images};
use super::lifecycle::{Recorded, Running};
use super::outcome::FinishedRun;
use super::reference::Reference;
use super::{Backend, Options, RunError, control};
use crate::faults::Needs;
use crate::host::abilities::{self, Abilities};
use crate::host::fabric::{self, Attachment, Fabric, FabricChoice};
use crate::host::image::Store;
use crate::host::sandbox::ProcessTracking;
use crate::plan::{Plan, Setting};
use crate::runner::steps::{ProblemKind, RunStep, StepOutcome};
use crate::runner::stop::Stop;
use crate::targets::{self, Target};
use crate::topology::node::NodeId;
use crate::verdict::run_dir::{RunDir, cannot_write};

pub struct Local;

impl Backend for Local {
    fn name(&self) -> &'static str {
        "local"
    }

    fn takes(&self, _: &Setting) -> bool {
        true
    }

    /// A fault that this host or fabric lacks is skipped during the run, with the reason.
    fn refusal(&self, _: &str) -> Option<String> {
        None
    }

    fn has_events(&self) -> bool {
        true
    }

    fn has_packets(&self) -> bool {
        true
    }

    fn why_not_kept(&self) -> Option<String> {
        None
    }

    fn left_out_of_mixes(&self, fabric: Option<&FabricChoice>) -> Vec<&'static str> {
        static FOUND: OnceLock<Option<Abilities>> = OnceLock::new();
        let found = FOUND.get_or_init(|| abilities::probe(Path::new(".")).ok());
        let has = |name| found.as_ref().is_some_and(|found| found.has(name));
        let fabric = fabric.or(found.as_ref().map(|found| &found.fabric));
        let fabric = fabric.map_or(fabric::Backend::Loopback, |fabric| fabric.backend);
        let mut excluded = fabric.lacks().conditions.to_vec();
        if !has("clock") {
            excluded.push("clock");
        }
        // Without namespaces, a node's disk would be mounted for the whole host.
        if !has("fuse-device") || fabric == fabric::Backend::Loopback {
            excluded.push("power");
        }
        excluded
    }

    fn check(&self, plan: &Plan) -> Result<(), RunError> {
        let check = |target: Target| {
            crash_states::check(plan, &target.description)?;
            let attached = attachments(&target, &plan.setting);
            Fabric::check_addresses(&attached).map_err(|error| error.to_string())?;
            containers::check(&target, &Images::of(&target, &plan.setting)?)
        };
        (super::checked_target(plan).and_then(check)).map_err(RunError::Refused)
    }

    fn sandbox(&self, options: &mut Options) -> Result<Option<ProcessTracking>, RunError> {
        let fabric = options
            .fabric
            .take()
            .map_or_else(best_fabric, Ok)
            .map_err(RunError::Harness)?;
        Ok(Some(match options.fabric.insert(fabric).backend {
            fabric::Backend::Loopback => ProcessTracking::Mark,
            _ => ProcessTracking::Namespaces,
        }))
    }

    fn record(&self, run: &mut Running<'_>) -> Result<Recorded, RunError> {
        let fabric = run.options.fabric.as_ref();
        if let Some(fabric) = fabric.filter(|it| it.backend == fabric::Backend::Loopback)
            && !run.plan.setting.images.is_empty()
        {
            return Err(RunError::Refused(format!(
                "containers need namespaces, which --network-mode loopback does not have; it is used for \
                 this reason: {}. --virtual needs no namespaces",
                fabric.why
            )));
        }
        if let Some(fabric) = fabric {
            let supported = fabric.backend.can_have(&run.plan.setting.network);
            supported.map_err(RunError::Refused)?;
            check_surroundings(&run.plan.setting, fabric).map_err(RunError::Refused)?;
        }
        if crash_states::asked(&run.plan).is_some() && run.options.keeper.is_some() {
            return Err(RunError::Refused(
                "crash-states cannot keep its node running; it keeps the files of a failed state"
                    .to_owned(),
            ));
        }
        let dir = run.dir().map_err(RunError::Harness)?;
        let plan = run.take_plan();
        Ok(record(plan, &dir, run.options, run.stop, images::store)
            .map_err(RunError::Harness)?
            .into())
    }
}

/// Fails if the nodes cannot get the addresses or paths that their commands expect.
fn check_surroundings(setting: &Setting, fabric: &FabricChoice) -> Result<(), String> {
    let description = targets::describe(&setting.target)?;
    let is_possible = match fabric.backend {
        fabric::Backend::Loopback => false,
        fabric::Backend::Kernel => !description.shares_localhost(),
        fabric::Backend::Tun | fabric::Backend::PacketSocket => true,
    };
    match description.field_for_namespaces() {
        Some(field) if !is_possible => Err(format!(
            "the target needs `{field}`, which --network-mode {} does not have; it is used for this \
             reason: {}. Use `--network-mode user`, which needs namespaces, or write {{ip}}, \
             {{peers}} and {{data}} into the commands",
            fabric.backend.asked_for(),
            fabric.why
        )),
        _ => Ok(()),
    }
}

/// A failed attempt to enter namespaces cannot be undone, so this probes them first.
fn best_fabric() -> Result<FabricChoice, String> {
    let Some(why) = abilities::missing_for_namespaces().map_err(|error| error.to_string())? else {
        return Ok(FabricChoice::of_host());
    };
    errln!(
        "using --network-mode loopback, which supports fewer faults. This host does not allow \
         namespaces: {why}"
    );
    let backend = fabric::Backend::Loopback;
    Ok(FabricChoice { backend, why })
}

/// The first `user` that a process of this machine asks for.
pub(super) fn user(setting: &Setting) -> Option<String> {
    let is_local = super::of(setting).name() == Local.name();
    let target = is_local.then(|| targets::build(setting))?.ok()?;
    let processes = target.description.all_processes();
    let mut on_host = processes.filter(|(node, _)| target.description.container(*node).is_none());
    on_host.find_map(|(_, process)| process.user.clone())
}

/// Becomes `user`, if that is the only way to start a program that refuses to run as root.
pub(super) fn stop_being_root(user: &str) -> Result<(), String> {
    if let Some(warning) = crate::host::process::lacks_name(user)
        && matches!(abilities::missing_for_namespaces(), Ok(Some(_)))
    {
        errln!("warning: {warning}");
    }
    match abilities::stuck_as_root().map_err(|error| error.to_string())? {
        Some(remedy) => crate::host::process::become_user(user, &remedy),
        None => Ok(()),
    }
}

/// Records a run. The process must be the controller of a sandbox.
pub(super) fn record(
    plan: Plan,
    dir: &RunDir,
    options: &Options,
    stop: &Stop,
    store: impl Fn() -> Result<Store, String>,
) -> Result<FinishedRun, String> {
    let target = targets::build(&plan.setting)?;
    let images = Images::in_store(store, &target, &plan.setting)?;
    let fabric = network(&target, &plan.setting, dir, options)?;
    let _names = view::name_nodes(&target.description, &fabric, dir.path())?;
    let relayed = fabric.relay(&plan.relayed());
    relayed.map_err(|error| format!("cannot watch requests: {error}"))?;
    let network = fabric.backend().backend.to_string();
    let needs = plan.needs();
    let runtime = runtime_in_hub(&fabric)?;
    let is_installed = target.description.container(NodeId(0)).is_none();
    let detect = || runtime.block_on(targets::version::detect(&target));
    let of_host = is_installed.then(detect).flatten();
    let cluster = Cluster::with_images(fabric, target, &images, &dir.nodes(), needs)?;
    let cluster = Arc::new(cluster);
    let target_version = of_host.or_else(|| cluster.version_of_image());
    if let Some(keeper) = &options.keeper {
        keeper.keep(&cluster, dir, &plan);
    }
    match options.in_guest {
        Some(guest) => guest.expose(&cluster, &runtime)?,
        None => cluster.keep_starts(),
    }
    let recording = crash_states::asked(&plan).map(|asked| Recording {
        asked,
        cluster: Arc::clone(&cluster),
        plan: plan.clone(),
        dir: dir.clone(),
        limits: options.limits,
        until: options.search_until,
        replayed: options.replayed.clone(),
        version: target_version.clone(),
        stop: stop.clone(),
    });
    if recording.is_some() {
        let begun = cluster.begin_traces();
        begun.map_err(|why| format!("crash-states needs a virtual disk: {why}"))?;
    }
    let takes_requests = plan.setting.suite.is_some() && options.in_guest.is_none();
    let (nodes, outline) = (Arc::clone(&cluster), plan.without_calls());
    let run = || drive(&runtime, nodes, plan, Some(&dir.history()), options, stop);
    let driven = if takes_requests { control::beside(&cluster, dir, run)? } else { run() };
    let driven = driven.and_then(|it| cluster.save_requests().map(|()| it));
    cluster.save_advice(dir.path());
    drop(cluster);
    let driven =
        driven.map(|(run, _)| with_fresh_cluster(run, &outline, &images, dir, options, stop));
    let driven = driven.and_then(|run| with_reference(run, &outline, &images, dir, options, stop));
    let finished = driven.and_then(|run| match recording {
        None => Ok(run),
        Some(recording) => {
            (options.progress)().waiting("the store to recover from each crash state");
            let tried = runtime.block_on(runtime.spawn(recording.try_states(run)));
            tried.map_err(|error| format!("the crash states ended abnormally: {error}"))?
        }
    });
    runtime.shutdown_background();
    Ok(FinishedRun {
        network,
        target_version,
        ..finished?
    })
}

/// If no majority could use some node, finds out whether that is the same in a fresh cluster.
fn with_fresh_cluster(
    mut run: FinishedRun,
    plan: &Plan,
    images: &Images,
    dir: &RunDir,
    options: &Options,
    stop: &Stop,
) -> FinishedRun {
    let Some(behind) = run.facts.behind.take() else {
        return run;
    };
    (options.progress)().waiting("a fresh cluster");
    let options = Options {
        fabric: options.fabric.clone(),
        ..Options::default()
    };
    let setting = Setting {
        time_limit_ms: 1,
        bursts: Vec::new(),
        sequel: false,
        final_restart: None,
        ..plan.setting.clone()
    };
    let nodes_dir = dir.path().join("fresh");
    let on_fresh = || {
        let target = targets::build(&setting)?;
        let fabric = network(&target, &setting, dir, &options)?;
        let runtime = runtime_in_hub(&fabric)?;
        let cluster = Cluster::with_images(fabric, target, images, &nodes_dir, Needs::default())?;
        let plan = Plan {
            setting: setting.clone(),
            faults: Vec::new(),
            ops: Vec::new(),
        };
        let driven = drive(&runtime, Arc::new(cluster), plan, None, &options, stop);
        runtime.shutdown_background();
        driven.map(|(run, _)| run.facts)
    };
    let outcome = match on_fresh() {
        Ok(fresh) => behind.outcome(&fresh, &mut run.facts),
        Err(why) => StepOutcome::failed(ProblemKind::Harness, format!("a fresh cluster: {why}")),
    };
    if let Err(error) = std::fs::remove_dir_all(&nodes_dir) {
        tracing::warn!("cannot remove {}: {error}", nodes_dir.display());
    }
    run.facts.steps.record(RunStep::CatchUp, outcome, stop);
    run
}

/// Does nothing unless the workload has a grammar.
fn with_reference(
    mut run: FinishedRun,
    plan: &Plan,
    images: &Images,
    dir: &RunDir,
    options: &Options,
    stop: &Stop,
) -> Result<FinishedRun, String> {
    let generator = plan
        .setting
        .grammar_generator()
        .map_err(|it| it.to_string())?;
    let has_run = run.facts.zero.is_some() && run.facts.client_broken.is_none();
    let Some(generator) = generator.filter(|_| has_run && !stop.is_requested()) else {
        return Ok(run);
    };
    (options.progress)().waiting("the reference instance");
    let options = Options {
        capture: false,
        ..options.clone()
    };
    let reference = Reference {
        network: &|setting| network(&targets::build(setting)?, setting, dir, &options),
        has_crash_states: run
            .facts
            .faults
            .iter()
            .any(|it| it.effects().is_after_the_run()),
        are_faults_between_bursts: plan.has_faults_between_bursts(),
        setting: &plan.setting,
        generator,
        images,
        dir,
        stop,
    };
    reference.compare(&mut run).map(|()| run)
}

fn attachments(target: &Target, setting: &Setting) -> Vec<Attachment> {
    let attachment = |node: NodeId| Attachment {
        address: target
            .description
            .layout
            .get(node.0)
            .and_then(|it| it.address),
        is_container: target.description.container(node).is_some(),
    };
    NodeId::all(setting.nodes).map(attachment).collect()
}

/// Builds the network between the nodes, with its baseline conditions.
fn network(
    target: &Target,
    setting: &Setting,
    dir: &RunDir,
    options: &Options,
) -> Result<Arc<Fabric>, String> {
    // Which fabric in user space works can differ inside the sandbox.
    let choice = options.fabric.clone();
    let choice = choice.filter(|choice| !choice.backend.is_in_user_space());
    let fabric = Fabric::build_at(&attachments(target, setting), setting.seed, choice);
    let fabric = fabric.map_err(|error| error.to_string())?;
    fabric.always(&setting.network)?;
    view::share_localhost(&target.description, &fabric)?;
    if options.capture {
        let file = dir.packets();
        let begun = fabric.capture_in(&file, options.capture_mode);
        begun.map_err(|error| cannot_write(&file, &error))?;
    }
    Ok(Arc::new(fabric))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::in_place::{InPlace, Members};
    use crate::faults::link::conditions::Conditions;
    use crate::host::fabric::Backend::{Kernel, Loopback, Tun};
    use crate::plan::swarm;
    use crate::seed::Seed;
    use crate::topology::Topology;

    #[test]
    fn mixes_exclude_unsupported_faults() {
        let members = Members {
            nodes: &Topology::of(5),
            leaderless: false,
        };
        for fabric in [Tun, Kernel, Loopback] {
            let excluded = Local.left_out_of_mixes(Some(&FabricChoice::wanted(fabric)));
            let mut of_links = 0;
            for seed in (0..100).map(Seed) {
                for request in swarm::draw(&[], &excluded, seed) {
                    let mut faults = request.faults(members, seed.stream("test", 0)).unwrap();
                    let fault = faults(&InPlace::nothing(members.nodes)).unwrap();
                    let text = fault.action.to_string().replace("partition", "cut");
                    if let Ok(conditions) = text.parse::<Conditions>() {
                        assert_eq!(fabric.can_have(&conditions), Ok(()));
                        of_links += 1;
                    }
                }
            }
            assert!(of_links > 50, "{fabric} had {of_links} link faults");
        }
    }
}
