//! The backend for a cluster that is already running on other hosts.
//!
//! It needs no sandbox, and one would break `ssh`, `sudo` and `nsenter`.

use std::sync::Arc;

use tokio::runtime::Runtime;

use super::cluster::hosts::Hosts;
use super::drive::{drive, no_runtime};
use super::lifecycle::{Recorded, Running};
use super::outcome::FinishedRun;
use super::{Backend, Parallelism, RunError};
use crate::faults::FAMILIES;
use crate::host::fabric::FabricChoice;
use crate::plan::Setting;
use crate::targets::{self, description};

pub struct ExistingHosts;

impl Backend for ExistingHosts {
    fn name(&self) -> &'static str {
        "existing hosts"
    }

    fn takes(&self, setting: &Setting) -> bool {
        targets::has_hosts(setting)
    }

    fn refusal(&self, family: &str) -> Option<String> {
        let built_in = FAMILIES.iter().find(|known| known.name == family)?;
        description::check_supported_on_hosts(built_in.name).err()
    }

    fn parallelism(&self) -> Parallelism {
        Parallelism::Never
    }

    fn check_fabric(&self, _: &FabricChoice) -> Result<(), RunError> {
        let problem = "existing hosts do not support --network-mode";
        Err(RunError::Refused(problem.to_owned()))
    }

    fn record(&self, run: &mut Running<'_>) -> Result<Recorded, RunError> {
        let dir = run.dir().map_err(RunError::Harness)?;
        let (plan, logs, history) = (run.take_plan(), dir.nodes(), dir.history());
        std::fs::create_dir_all(&logs).map_err(RunError::harness(format!(
            "cannot create {}",
            logs.display()
        )))?;
        let hosts = Arc::new(Hosts::open(&plan, &logs).map_err(RunError::Harness)?);
        tracing::info!(hosts = ?hosts.summary());
        if !plan.faults.is_empty() {
            hosts.drill().map_err(RunError::Harness)?;
        }
        let target_version = hosts.version();
        let runtime = Runtime::new()
            .map_err(no_runtime)
            .map_err(RunError::Harness)?;
        let driven = drive(&runtime, hosts, plan, Some(&history), run.options, run.stop);
        runtime.shutdown_background();
        Ok(Recorded::from(FinishedRun {
            network: "hosts".to_owned(),
            target_version,
            ..driven.map_err(RunError::Harness)?.0
        }))
    }
}
