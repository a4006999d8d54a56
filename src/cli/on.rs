//! `--on`: runs the shards of a gate or a campaign on Slurm or Kubernetes, and follows them.

mod running;

use clap::{Args, ValueEnum};

use super::Failure;
use crate::series::gate::engine::kubernetes::Kubernetes;
use crate::series::gate::engine::slurm::Slurm;
use crate::series::gate::engine::{Engine, Job};
use crate::series::gate::resources::Resources;
use crate::text::digest::sha256;
pub use running::Running;

#[derive(Args)]
pub struct OnOptions {
    /// Submit the runs to a cluster scheduler as a sharded job, and collect the results
    #[arg(long, value_enum, value_name = "ENGINE", conflicts_with_all = ["shard", "list"])]
    on: Option<EngineKind>,

    /// Print the job instead of submitting it
    #[arg(long, requires = "on")]
    print: bool,

    #[command(flatten)]
    pub resources: Resources,
}

#[derive(Clone, Copy, ValueEnum)]
enum EngineKind {
    /// An array job; --results-dir must be a directory that all nodes share
    Slurm,
    /// An Indexed Job, through kubectl
    Kubernetes,
}

impl OnOptions {
    pub fn engine(&self) -> Option<Box<dyn Engine>> {
        self.on.map(|which| -> Box<dyn Engine> {
            match which {
                EngineKind::Slurm => Box::new(Slurm),
                EngineKind::Kubernetes => Box::new(Kubernetes),
            }
        })
    }

    /// The job in the engine's format. With `--print`, prints it and returns `None`.
    pub fn described(&self, engine: &dyn Engine, job: &Job) -> Result<Option<String>, Failure> {
        let described = engine.describe(job).map_err(Failure::usage)?;
        if self.print {
            super::print(described.as_bytes());
        }
        Ok((!self.print).then_some(described))
    }
}

pub fn program() -> Result<String, Failure> {
    Ok(std::env::current_exe()
        .map_err(Failure::harness)?
        .display()
        .to_string())
}

/// A matrix in CI may submit gates of one name in the same second.
pub fn job_tag() -> String {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    let digest = sha256(format!("{now:?} {}", std::process::id()));
    digest[..Job::TAG_CHARS].to_owned()
}
