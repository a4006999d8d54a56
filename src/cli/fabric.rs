//! Chooses the fabric that carries packets between nodes, and the matching kind of sandbox.

use clap::ValueEnum;

#[cfg(can_run)]
pub use linux::{enter_sandbox, excluded_faults};

/// A value of `--fabric`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum FabricArg {
    /// A user-space switch between network namespaces; supports all faults
    User,
    /// Kernel networking between namespaces; lower latency and higher throughput
    Kernel,
    /// Proxies between loopback addresses, for hosts that do not allow namespaces
    Loopback,
}

#[cfg(can_run)]
impl FabricArg {
    /// The argument that selects this fabric in a child process.
    pub fn flag(self) -> String {
        let value = self.to_possible_value().expect("no fabric is hidden");
        format!("--fabric={}", value.get_name())
    }
}

/// Excludes no faults. This build cannot run plans, so we do not know which host will run them.
#[cfg(not(can_run))]
pub fn excluded_faults(_: Option<FabricArg>) -> Vec<&'static str> {
    Vec::new()
}

#[cfg(can_run)]
mod linux {
    use std::path::Path;

    use super::FabricArg;
    use crate::cli::Failure;
    use crate::host::abilities;
    use crate::host::fabric::{Backend, FabricChoice};
    use crate::host::sandbox::{self, ProcessTracking};

    /// Enters the sandbox and returns the chosen fabric, or `None` for the host's default fabric.
    /// Call this function while the process is still single-threaded.
    pub fn enter_sandbox(wanted: Option<FabricArg>) -> Result<Option<FabricChoice>, Failure> {
        let (kept_by, fabric) = choose(wanted)?;
        let options = sandbox::Options {
            kept_by,
            ..sandbox::Options::default()
        };
        sandbox::enter(options).map_err(Failure::harness)?;
        Ok(fabric)
    }

    fn choose(
        wanted: Option<FabricArg>,
    ) -> Result<(ProcessTracking, Option<FabricChoice>), Failure> {
        let loopback = |choice| Ok((ProcessTracking::Mark, Some(choice)));
        match wanted {
            Some(FabricArg::User) => Ok((ProcessTracking::Namespaces, None)),
            Some(FabricArg::Kernel) => {
                let kernel = FabricChoice::wanted(Backend::Kernel);
                Ok((ProcessTracking::Namespaces, Some(kernel)))
            }
            Some(FabricArg::Loopback) => loopback(FabricChoice::wanted(Backend::Loopback)),
            // A failed attempt to enter the sandbox cannot be undone, so probe first.
            None => match abilities::missing_for_namespaces().map_err(Failure::harness)? {
                None => Ok((ProcessTracking::Namespaces, None)),
                Some(why) => {
                    errln!(
                        "using --fabric loopback, which supports fewer faults. This host does not \
                         allow namespaces: {why}"
                    );
                    let backend = Backend::Loopback;
                    loopback(FabricChoice { backend, why })
                }
            },
        }
    }

    /// Returns the fault families that this host or the chosen fabric does not support.
    pub fn excluded_faults(wanted: Option<FabricArg>) -> Vec<&'static str> {
        let found = abilities::probe(Path::new("."));
        let has = |name| found.as_ref().is_ok_and(|found| found.has(name));
        let backend = match wanted {
            Some(FabricArg::User) => Backend::Tun,
            Some(FabricArg::Kernel) => Backend::Kernel,
            Some(FabricArg::Loopback) => Backend::Loopback,
            None => found
                .as_ref()
                .map_or(Backend::Loopback, |found| found.fabric.backend),
        };
        let mut excluded = backend.lacks().conditions.to_vec();
        if !has("clock") {
            excluded.push("clock");
        }
        // Without namespaces, a node's disk would be mounted for the whole host.
        if !has("fuse-device") || backend == Backend::Loopback {
            excluded.push("power");
        }
        excluded
    }
}

#[cfg(all(test, can_run))]
mod tests {
    use super::*;
    use crate::common::seed::Seed;
    use crate::faults::in_place::{InPlace, Members};
    use crate::faults::link::conditions::Conditions;
    use crate::host::fabric::Backend;
    use crate::plan::swarm;

    #[test]
    fn mixes_exclude_unsupported_faults() {
        let members = Members {
            nodes: 5,
            leaderless: false,
        };
        for (wanted, backend) in [
            (FabricArg::User, Backend::Tun),
            (FabricArg::Kernel, Backend::Kernel),
            (FabricArg::Loopback, Backend::Loopback),
        ] {
            let (excluded, mut of_links) = (excluded_faults(Some(wanted)), 0);
            for seed in (0..100).map(Seed) {
                for request in swarm::draw(&[], &excluded, seed) {
                    let mut faults = request.faults(members, seed.stream("test", 0)).unwrap();
                    let fault = faults(&InPlace::nothing(members.nodes)).unwrap();
                    let text = fault.action.to_string().replace("partition", "cut");
                    if let Ok(conditions) = text.parse::<Conditions>() {
                        assert_eq!(backend.can_have(&conditions), Ok(()));
                        of_links += 1;
                    }
                }
            }
            assert!(of_links > 50, "{wanted:?} had {of_links} link faults");
        }
    }
}
