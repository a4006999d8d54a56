//! `faultbench time`: reports the wall clock as seen from inside a node.

use super::CommandResult;
use crate::host::clock::lead_ns;
use crate::verdict::Exit;

/// Prints the wall clock minus the monotonic clock, in nanoseconds.
pub fn main() -> CommandResult {
    super::print(format!("{}\n", lead_ns()).as_bytes());
    Ok(Exit::Valid)
}
