//! `faultbench new`: writes a target file, a draft of a workload, or the skeleton of a client
//! program or a driver.

mod commands;
mod driver;
mod images;
mod pytest;
mod target;
mod workload;

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueEnum};

use super::{CommandResult, Failure};
use crate::targets::ready::{GO_CLIENT, GO_SKELETON, PYTHON_CLIENT, PYTHON_SKELETON};
use crate::text::file::replace;
use crate::verdict::Exit;

/// Write a target file, a workload, a client program or a driver to start from
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench new target mystore.toml
  faultbench new client --lang go
  faultbench new driver --lang rust my-driver")]
pub struct NewArgs {
    #[command(subcommand)]
    starter: Starter,
}

#[derive(Subcommand)]
enum Starter {
    /// Write a commented target file, from start commands or a compose file if there are any
    #[command(after_help = "\
Examples:
  faultbench new target mystore.toml
  faultbench new target mystore.toml --commands Procfile
  faultbench new target mystore.toml --replicated
  faultbench new target --compose compose.yaml")]
    Target(target::TargetArgs),
    Pytest(pytest::PytestArgs),
    /// Draft a grammar from OpenAPI, .proto files or a Redis-compatible server
    #[command(after_help = "\
Examples:
  faultbench new workload openapi.yaml --append-to mystore.toml
  faultbench new workload store.proto
  faultbench new workload redis://localhost:6379 --append-to mystore.toml")]
    Workload(workload::WorkloadArgs),
    /// Write the skeleton of a client program, for you to fill in with code that calls your store
    #[command(after_help = "\
Examples:
  faultbench new client
  faultbench new client --lang go my-client")]
    Client {
        /// The client's language
        #[arg(long, value_enum, default_value = "python")]
        lang: Language,

        /// Write a longer example for Redis, with every function of the workload `key-value`
        #[arg(long)]
        full: bool,

        /// The directory for the files
        #[arg(default_value = ".")]
        dir: PathBuf,
    },
    /// Write a driver and its target file, to test a storage engine without a server
    #[command(after_help = "\
Examples:
  faultbench new driver
  faultbench new driver --lang rust my-driver")]
    Driver(driver::DriverArgs),
}

#[derive(Clone, Copy, ValueEnum)]
enum Language {
    Python,
    Go,
}

pub fn main(args: &NewArgs) -> CommandResult {
    match &args.starter {
        Starter::Target(args) => target::main(args),
        Starter::Pytest(args) => pytest::main(args),
        Starter::Workload(args) => workload::main(args),
        Starter::Client { lang, full, dir } => client(*lang, *full, dir),
        Starter::Driver(args) => driver::main(args),
    }
}

fn client(lang: Language, is_full: bool, dir: &Path) -> CommandResult {
    let files = match lang {
        Language::Python if is_full => PYTHON_SKELETON,
        Language::Python => PYTHON_CLIENT,
        Language::Go if is_full => GO_SKELETON,
        Language::Go => GO_CLIENT,
    };
    write(files, dir)?;
    outln!(
        "Edit {} so that it calls your store. The comment at the top shows what to put in your \
         target file.",
        files[0].0
    );
    Ok(Exit::Valid)
}

/// Writes nothing if one of the files exists.
fn write(files: &[(&str, &str)], dir: &Path) -> Result<(), Failure> {
    let mut paths = files.iter().map(|(name, _)| dir.join(name));
    if let Some(path) = paths.find(|path| path.symlink_metadata().is_ok()) {
        return Err(Failure::usage(format!(
            "{} already exists; give another directory",
            path.display()
        )));
    }
    for (name, text) in files {
        let path = dir.join(name);
        let written = fs::create_dir_all(dir).and_then(|()| replace(&path, text));
        written.map_err(|error| {
            Failure::harness(format!("cannot write {}: {error}", path.display()))
        })?;
        outln!("wrote {}", path.display());
    }
    Ok(())
}
