//! Resources for the workers of `--on`.

use std::time::Duration;

use clap::Args;
use serde::Deserialize;

/// The default number of shards.
const WORKERS: usize = 4;

/// Worker resources, from the command line or from `[on]` in the gate file.
#[derive(Args, Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Resources {
    /// Number of shards, all of which may run in parallel [default: 4]
    #[arg(long, value_name = "N", requires = "on",
          value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(1..))]
    pub workers: Option<usize>,

    /// CPU cores per worker [default: set by the engine]
    #[arg(long, value_name = "N", requires = "on")]
    pub cpus: Option<u32>,

    /// Memory per worker, such as 4G [default: set by the engine]
    #[arg(long, value_name = "SIZE", requires = "on")]
    pub memory: Option<String>,

    /// Stop the workers after this time [default: on Kubernetes, a day plus twice the time limit]
    #[arg(long, value_name = "TIME", requires = "on", value_parser = crate::text::duration::parse)]
    #[serde(deserialize_with = "crate::text::duration::deserialize")]
    #[cfg_attr(
        feature = "schemas",
        schemars(with = "Option<crate::text::duration::Time>")
    )]
    pub deadline: Option<Duration>,

    /// Container image for Kubernetes workers, with faultbench on PATH and the databases installed
    #[arg(
        id = "worker-image",
        long = "worker-image",
        value_name = "NAME",
        requires = "on"
    )]
    pub image: Option<String>,

    /// The user id of Kubernetes workers [default: 65534, or the image's with --privileged]
    #[arg(
        id = "worker-user",
        long = "worker-user",
        value_name = "ID",
        requires = "on"
    )]
    pub user: Option<u32>,

    /// An extra option for `sbatch`, such as --sbatch=--partition=long
    #[arg(
        long,
        value_name = "OPTION",
        requires = "on",
        allow_hyphen_values = true
    )]
    pub sbatch: Vec<String>,

    /// Let Kubernetes workers create namespaces and virtual disks
    #[arg(long, requires = "on")]
    pub privileged: bool,

    /// A Kubernetes volume claim where workers save their runs
    #[arg(long, value_name = "NAME", requires = "on")]
    pub claim: Option<String>,
}

impl Resources {
    /// Fills unset fields from `others`.
    pub fn or(&self, others: &Resources) -> Resources {
        let ours = self.clone();
        Resources {
            workers: ours.workers.or(others.workers),
            cpus: ours.cpus.or(others.cpus),
            memory: ours.memory.or_else(|| others.memory.clone()),
            deadline: ours.deadline.or(others.deadline),
            user: ours.user.or(others.user),
            image: ours.image.or_else(|| others.image.clone()),
            sbatch: [others.sbatch.clone(), ours.sbatch].concat(),
            privileged: ours.privileged || others.privileged,
            claim: ours.claim.or_else(|| others.claim.clone()),
        }
    }

    pub fn count(&self) -> usize {
        self.workers.unwrap_or(WORKERS)
    }
}
