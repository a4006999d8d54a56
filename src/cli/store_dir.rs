//! The `--results-dir` option, shared by all commands that read or write runs.

use std::ops::Deref;
use std::path::{Path, PathBuf};

use clap::Args;

/// The directory that holds saved runs.
#[derive(Args)]
pub struct StoreDir {
    /// Directory where runs are saved
    #[arg(
        long = "results-dir",
        alias = "store",
        default_value = "store",
        value_name = "DIR",
        env = "FAULTBENCH_STORE"
    )]
    path: PathBuf,
}

impl Deref for StoreDir {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}
