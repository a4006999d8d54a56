//! The local backend: real processes on this machine, each node in its own network namespace.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use tokio::runtime::Runtime;

use super::cluster::Cluster;
use super::drive::{drive, no_runtime};
use super::lifecycle::{Recorded, Running};
use super::outcome::FinishedRun;
use super::{Backend, Options, RunError};
use crate::host::abilities::{self, Abilities};
use crate::host::fabric::{self, Fabric, FabricChoice};
use crate::host::sandbox::ProcessTracking;
use crate::plan::{Plan, Setting};
use crate::runner::stop::Stop;
use crate::targets;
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

    fn sandbox(&self, options: &mut Options) -> Result<Option<ProcessTracking>, RunError> {
        let fabric = options.fabric.take().map_or_else(best_fabric, Ok)?;
        Ok(Some(match options.fabric.insert(fabric).backend {
            fabric::Backend::Loopback => ProcessTracking::Mark,
            _ => ProcessTracking::Namespaces,
        }))
    }

    fn record(&self, run: &mut Running<'_>) -> Result<Recorded, RunError> {
        let dir = run.dir()?;
        Ok(record(run.take_plan(), &dir, run.options, run.stop)?.into())
    }
}

/// A failed attempt to enter namespaces cannot be undone, so this probes them first.
fn best_fabric() -> Result<FabricChoice, String> {
    let Some(why) = abilities::missing_for_namespaces().map_err(|error| error.to_string())? else {
        return Ok(FabricChoice::of_host());
    };
    errln!(
        "using --fabric loopback, which supports fewer faults. This host does not allow \
         namespaces: {why}"
    );
    let backend = fabric::Backend::Loopback;
    Ok(FabricChoice { backend, why })
}

/// Records a run. The process must be the controller of a sandbox.
pub(super) fn record(
    plan: Plan,
    dir: &RunDir,
    options: &Options,
    stop: &Stop,
) -> Result<FinishedRun, String> {
    let fabric = network(&plan.setting, dir, options)?;
    let network = fabric.backend().backend.to_string();
    let needs = plan.needs();
    let runtime = runtime_in_hub(&fabric)?;
    let target = targets::build(&plan.setting)?;
    let target_version = runtime.block_on(targets::version::detect(&target));
    let cluster = Arc::new(Cluster::new(fabric, target, &dir.nodes(), needs)?);
    let driven = drive(&runtime, cluster, plan, Some(&dir.history()), options, stop);
    runtime.shutdown_background();
    Ok(FinishedRun {
        network,
        target_version,
        ..driven?.0
    })
}

/// Builds the network between the nodes, with its baseline conditions.
fn network(setting: &Setting, dir: &RunDir, options: &Options) -> Result<Arc<Fabric>, String> {
    let (nodes, seed) = (setting.nodes, setting.seed);
    let fabric = match &options.fabric {
        // Which fabric in user space works can differ inside the sandbox.
        Some(choice) if !choice.backend.is_in_user_space() => {
            Fabric::build_on(nodes, seed, choice.clone())
        }
        _ => Fabric::build(nodes, seed),
    };
    let fabric = fabric.map_err(|error| error.to_string())?;
    fabric.always(&setting.network)?;
    if options.capture {
        let file = dir.packets();
        let begun = fabric.capture(&file);
        begun.map_err(|error| cannot_write(&file, &error))?;
    }
    Ok(Arc::new(fabric))
}

/// Creates a runtime in the clients' network namespace, so that client traffic uses the fabric.
fn runtime_in_hub(fabric: &Arc<Fabric>) -> Result<Runtime, String> {
    let fabric = Arc::clone(fabric);
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .on_thread_start(move || {
            fabric
                .enter_hub()
                .expect("a thread of a sandbox's controller may enter its own namespaces");
        })
        .build()
        .map_err(no_runtime)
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
