//! `faultbench doctor`: reports which features this machine supports.

use clap::Args;

use super::CommandResult;
use crate::verdict::Exit;

/// Check which features this machine supports, and suggest workarounds for missing ones
///
/// Changes nothing on the machine. Exits with 0 if runs are possible, and with 255 otherwise.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench doctor
  faultbench doctor --json | jq .can_run")]
pub struct DoctorArgs {
    /// Print JSON
    #[arg(long)]
    json: bool,

    /// Directory where runs will be saved
    #[cfg(can_run)]
    #[arg(
        long = "results-dir",
        alias = "store",
        default_value = "store",
        value_name = "DIR",
        env = "FAULTBENCH_STORE"
    )]
    store: std::path::PathBuf,
}

#[cfg(can_run)]
pub fn main(args: &DoctorArgs) -> CommandResult {
    use super::Failure;
    use crate::host::abilities;

    let found = abilities::probe(&args.store).map_err(Failure::harness)?;
    let text = if args.json {
        let document = serde_json::json!({
            "can_run": found.can_run(),
            "abilities": found.abilities,
            "fabric": found.fabric,
        });
        format!("{document}\n")
    } else {
        crate::report::doctor::text(&found)
    };
    out!("{text}");
    Ok(if found.can_run() { Exit::Valid } else { Exit::Harness })
}

#[cfg(not(can_run))]
pub fn main(args: &DoctorArgs) -> CommandResult {
    super::print(if args.json {
        b"{\"can_run\":false}\n"
    } else {
        b"Runs need Linux on x86-64 or 64-bit Arm. On this system, faultbench can check recorded histories.\n"
    });
    Ok(Exit::Harness)
}
