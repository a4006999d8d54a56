//! `faultbench node`: a node of an embedded store, normally started by a run.

use clap::Args;
use clap::builder::PossibleValuesParser;
use faultbench_stores::{STORES, store_named};

use super::{CommandResult, Failure};
use crate::verdict::Exit;

/// Run one node of an embedded store in the foreground
#[derive(Args)]
pub struct NodeArgs {
    /// The store to run
    #[arg(value_parser = PossibleValuesParser::new(STORES.iter().map(|store| store.name)))]
    store: String,

    /// The node's configuration, as JSON
    config: String,

    /// Wait to be added to an existing cluster instead of forming a new one
    #[arg(long)]
    join: bool,
}

pub fn main(args: &NodeArgs) -> CommandResult {
    crate::text::log::init_node();
    let store = store_named(&args.store)
        .ok_or_else(|| Failure::usage(format!("there is no store {:?}", args.store)))?;
    let node = store
        .run(&args.config, args.join)
        .map_err(|error| Failure::usage(format!("invalid node configuration: {error}")))?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::harness(format!("cannot start a runtime: {error}")))?;
    match runtime.block_on(node) {
        Ok(()) => Ok(Exit::Valid),
        Err(error) => Err(Failure::harness(format!("{} node: {error}", args.store))),
    }
}
