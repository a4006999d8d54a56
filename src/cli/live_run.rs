//! The options that name a run whose cluster is up.

use std::path::PathBuf;

use clap::Args;

use super::store_dir::StoreDir;
use crate::verdict::run_dir::{RUN_VARIABLE, RunDir};

#[derive(Args)]
pub struct LiveRun {
    /// The run's directory. For a test, `latest` is its own run
    #[arg(long, value_name = "RUN", default_value = "latest")]
    run: PathBuf,

    #[command(flatten)]
    store: StoreDir,
}

impl LiveRun {
    pub fn dir(&self) -> RunDir {
        let own = std::env::var_os(RUN_VARIABLE).filter(|_| self.run.as_os_str() == "latest");
        RunDir::named(&own.map_or(self.run.clone(), PathBuf::from), &self.store)
    }
}
