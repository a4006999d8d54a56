//! `faultbench gate merge`: combines the shards of a gate into one verdict.

use std::path::PathBuf;

use clap::Args;

use super::WORDS;
use crate::cli::campaign::shards;
use crate::cli::matrix::{self, Files};
use crate::cli::store_dir::StoreDir;
use crate::cli::{CommandResult, Failure};
use crate::series::gate::journal::Reader;
use crate::series::gate::merge::{Merged, Part};
use crate::series::gate::summary::Summary;

/// Combine the results of the shards of a gate or a campaign into one verdict
///
/// Copies each shard's results and saved runs into the results directory. A run that was repeated
/// counts once. To include results that are already in --results-dir, add that directory to the DIR
/// arguments; otherwise they are set aside.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench gate merge artifacts/*/store --junit gate.xml
  faultbench gate merge store/gate/nightly

Exit codes: as for `gate`.")]
pub struct MergeArgs {
    /// The results directory of each shard, or the gate's subdirectory in it
    #[arg(required = true, value_name = "DIR")]
    parts: Vec<PathBuf>,

    #[command(flatten)]
    store: StoreDir,

    #[command(flatten)]
    files: Files,

    /// Print the verdict as JSON
    #[arg(long)]
    json: bool,
}

pub fn main(args: &MergeArgs) -> CommandResult {
    let parts = args.parts.iter().map(|dir| Part::find(dir));
    let parts: Vec<Part> = parts.collect::<Result<_, _>>().map_err(Failure::usage)?;
    let brief = shards::brief_of(&parts)?;
    let home = brief
        .as_ref()
        .and_then(|it| shards::folder_of(it, &args.store));
    let merged = Merged::of(&parts, &args.store, home);
    let Merged { folder, set_aside } = merged.map_err(Failure::usage)?;
    if let Some(earlier) = set_aside {
        errln!(
            "faultbench: the store's earlier results are not in this verdict; to count them, merge \
             again with {}",
            earlier.path().display()
        );
    }
    if let Some(brief) = brief {
        return shards::merged(&brief, &args.store, folder, &args.files, args.json);
    }
    let known = folder
        .cases()
        .and_then(|cases| Ok((cases, Reader::all(&folder)?)));
    let (cases, records) = known.map_err(|error| matrix::broken(&folder, error))?;
    let summary = Summary::of(&cases, &records);
    args.files.write(&summary)?;
    matrix::print(&summary, &WORDS, args.json);
    Ok(summary.exit())
}
