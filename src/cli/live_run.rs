//! The options that name a run whose cluster is up.

use std::path::PathBuf;

use clap::Args;

use super::store_dir::StoreDir;
use crate::verdict::run_dir::{RUN_VARIABLE, RunDir};

#[derive(Args)]
pub struct LiveRun {
    /// The run's directory [default: a test's own run, or else latest]
    #[arg(long, value_name = "RUN")]
    run: Option<PathBuf>,

    #[command(flatten)]
    store: StoreDir,
}

impl LiveRun {
    pub fn dir(&self) -> RunDir {
        let own = || std::env::var_os(RUN_VARIABLE).map(PathBuf::from);
        let name = self.run.clone().or_else(own);
        RunDir::named(&name.unwrap_or_else(|| "latest".into()), &self.store)
    }
}
