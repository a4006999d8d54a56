//! Runs each scenario in a new copy of this test binary and checks its exit status.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Output};
use std::sync::OnceLock;

use faultbench::host::fabric::{Fabric, FabricError};
use faultbench::host::sandbox::{self, Entered, Options, SandboxError};
use nix::errno::Errno;

use crate::trials::{Outcome, Skipped, skip};

/// A named function to run in a child process. It returns 0 on success.
pub type Scenario = (&'static str, fn() -> i32);

/// A scenario's exit code if the host lacks a required feature. The test is then skipped.
pub const EXIT_REFUSED: i32 = 77;

/// The uid of `nobody`.
const PLAIN_UID: u32 = 65_534;

/// Removes the shared copy of the binary. This must be explicit, because statics are not dropped.
pub fn clean() {
    if let Some(program) = PROGRAM_FOR_ALL.get() {
        fs::remove_dir_all(program.parent().unwrap()).unwrap();
    }
}

pub fn play(name: &str, scenarios: &[&[Scenario]]) -> ExitCode {
    let mut scenarios = scenarios.iter().flat_map(|scenarios| scenarios.iter());
    match scenarios.find(|(known, _)| *known == name) {
        Some((_, scenario)) => ExitCode::from(scenario() as u8),
        None => panic!("there is no scenario {name}"),
    }
}

/// Enters the sandbox. Exits with [`EXIT_REFUSED`] if the host denies it.
pub fn enter() -> Entered {
    enter_with(Options::default())
}

pub fn enter_with(options: Options) -> Entered {
    sandbox::enter(options).unwrap_or_else(|error| {
        let SandboxError::Refused(_) = error else {
            panic!("{error}")
        };
        eprint!("{error}");
        std::process::exit(EXIT_REFUSED)
    })
}

/// Unwraps a fabric. Exits with [`EXIT_REFUSED`] if the host forbids it or lacks the devices, and
/// panics on other errors.
pub fn built(fabric: Result<Fabric, FabricError>) -> Fabric {
    fabric.unwrap_or_else(|error| {
        let FabricError::Refused(refused) = &error else {
            panic!("{error}")
        };
        match Errno::from_raw(refused.errno) {
            Errno::EPERM | Errno::EACCES | Errno::ENOSPC | Errno::ENODEV | Errno::EOPNOTSUPP => {
                eprint!("{error}");
                std::process::exit(EXIT_REFUSED)
            }
            _ => panic!("{error}"),
        }
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum As {
    /// The user running the tests.
    Oneself,
    /// A user without privileges.
    PlainUser,
}

pub fn is_root() -> bool {
    nix::unistd::geteuid().is_root()
}

/// Skips the test if it cannot run as `who`, for example in a container that maps only root.
pub fn needs(who: As) -> Outcome {
    let others = || {
        let map = fs::read_to_string("/proc/self/uid_map").unwrap();
        map.lines().any(|line| {
            let mut numbers = line
                .split_ascii_whitespace()
                .filter_map(|n| n.parse::<u64>().ok());
            let (first, count) = (numbers.next().unwrap(), numbers.nth(1).unwrap());
            (first..first + count).contains(&u64::from(PLAIN_UID))
        })
    };
    if who == As::PlainUser && is_root() && !others() {
        return skip(format!(
            "uid {PLAIN_UID} does not exist in this user namespace"
        ));
    }
    Ok(())
}

pub fn scenario(name: &str, who: As) -> Command {
    let mut command = match who {
        As::PlainUser if is_root() => {
            let mut command = Command::new(program_for_all());
            command.uid(PLAIN_UID).gid(PLAIN_UID).current_dir("/");
            command
        }
        _ => Command::new(std::env::current_exe().unwrap()),
    };
    command.args(["--scenario", name]);
    command
}

/// A copy of this binary that any user can execute, wherever it was built.
fn program_for_all() -> &'static Path {
    PROGRAM_FOR_ALL.get_or_init(|| {
        let dir = tempfile::Builder::new()
            .prefix("faultbench-test")
            .tempdir()
            .unwrap();
        let open = Permissions::from_mode(0o755);
        fs::set_permissions(&dir, open.clone()).unwrap();
        let program = dir.keep().join("host");
        fs::copy(std::env::current_exe().unwrap(), &program).unwrap();
        fs::set_permissions(&program, open).unwrap();
        program
    })
}

/// The copy made by `program_for_all`. It lives in a temporary directory, which `clean` removes.
static PROGRAM_FOR_ALL: OnceLock<PathBuf> = OnceLock::new();

/// Runs a scenario and asserts that it exits with 0.
pub fn succeeds(name: &str, who: As) -> Outcome {
    let output = output(name, who)?;
    assert!(
        output.status.success(),
        "{name} as {who:?}: {}",
        text(&output)
    );
    Ok(())
}

/// Runs a scenario. Skips the test if the host lacks a required feature.
pub fn output(name: &str, who: As) -> Result<Output, Skipped> {
    needs(who)?;
    let output = scenario(name, who).output().unwrap();
    refused(&output).map_or(Ok(output), skip)
}

/// The scenario's error message, if it exited with [`EXIT_REFUSED`].
pub fn refused(output: &Output) -> Option<String> {
    (output.status.code() == Some(EXIT_REFUSED))
        .then(|| String::from_utf8_lossy(&output.stderr).trim().to_owned())
}

pub fn text(output: &Output) -> String {
    format!(
        "{}\nstdout: {}\nstderr: {}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    )
}
