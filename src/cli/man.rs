//! `faultbench man`: generates the man pages for packages.

use std::fs;
use std::path::PathBuf;

use clap::Args;

use super::{CommandResult, Failure};
use crate::verdict::Exit;

/// Write a man page for each command
#[derive(Args)]
pub struct ManArgs {
    /// Directory to write the pages to
    dir: PathBuf,
}

pub fn main(args: &ManArgs) -> CommandResult {
    let command = super::command().version(env!("CARGO_PKG_VERSION"));
    fs::create_dir_all(&args.dir)
        .and_then(|()| clap_mangen::generate_to(command, &args.dir))
        .map_err(|error| {
            let dir = args.dir.display();
            Failure::usage(format!("cannot write man pages to {dir}: {error}"))
        })?;
    Ok(Exit::Valid)
}
