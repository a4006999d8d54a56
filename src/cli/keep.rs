//! The option `--keep-running`, and the wait that follows a failure.

use clap::Args;

use super::Failure;
use crate::backend::kept::{Keeper, Kept};
use crate::series::signals;
use crate::text::names::joined;
use crate::text::shell::quote;

#[derive(Args)]
pub struct KeepOption {
    /// Stop at the first run that does not pass, and leave its cluster running until Ctrl-C, for
    /// `faultbench exec`
    #[arg(long)]
    keep_running: bool,
}

impl KeepOption {
    pub fn keeper(&self) -> Option<Keeper> {
        self.keep_running.then(Keeper::default)
    }
}

/// Serves `faultbench exec` until an interrupt, and then stops the cluster.
pub fn until_interrupt(kept: Kept) -> Result<(), Failure> {
    let stop = signals::awaited_interrupt().map_err(Failure::harness)?;
    let socket = kept.listen().map_err(Failure::harness)?;
    let nodes = kept.nodes();
    let down = nodes.iter().filter(|(_, is_up)| !is_up);
    let down = joined(&Vec::from_iter(down.map(|(name, _)| name.as_str())));
    errln!(
        "\nThe cluster keeps running until Ctrl-C{}. To enter a node:\n  \
         faultbench exec --run {} {} -- sh",
        down.map(|down| format!(", without {down}"))
            .unwrap_or_default(),
        quote(&kept.dir.path().to_string_lossy()),
        nodes.first().map_or("NODE", |(name, _)| name),
    );
    kept.serve(&socket, &stop);
    Ok(())
}
