//! Detects which features the host supports, without changing the host.
//!
//! Some checks, such as entering a namespace or mounting, would alter the calling process. These
//! checks run in a short-lived child process. The other checks only read files.

mod read;
mod trial;

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::host::fabric::{Backend, FabricChoice};
use crate::host::sandbox::{SandboxError, require_single_thread};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ability {
    /// A short, stable name, such as `user-namespaces`.
    pub name: String,
    pub state: State,
    pub about: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "can")]
pub enum State {
    /// Supported. `detail` may give a version or a quantity.
    Yes {
        detail: String,
    },
    /// Supported with a restriction.
    Partial {
        why: String,
        way_round: String,
    },
    No {
        why: String,
        way_round: String,
    },
}

impl State {
    pub(crate) fn yes() -> State {
        State::Yes {
            detail: String::new(),
        }
    }

    pub fn is_no(&self) -> bool {
        matches!(self, State::No { .. })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Abilities {
    /// In display order, with required features first.
    pub abilities: Vec<Ability>,
    /// The fabric backend that a run would use, and why.
    pub fabric: FabricChoice,
}

impl Abilities {
    pub fn can_run(&self) -> bool {
        self.has_namespaces() || self.has(trial::FABRIC_LOOPBACK)
    }

    /// Whether the host supports entering a sandbox and building a fabric inside it.
    fn has_namespaces(&self) -> bool {
        let fabric = self.has(trial::FABRIC_TUN) || self.has(trial::FABRIC_PACKET);
        self.has(trial::SANDBOX) && fabric
    }

    /// What runs have to do without on this host, each with its cause and remedy.
    pub fn limits(&self) -> Vec<(&'static str, &str)> {
        let remedy = |name: &str| {
            let mut abilities = self.abilities.iter();
            match &abilities.find(|it| it.name == name)?.state {
                State::No { why, way_round } if way_round.is_empty() => Some(why.as_str()),
                State::No { way_round, .. } => Some(way_round.as_str()),
                _ => None,
            }
        };
        let with = |lack, name| Some((lack, remedy(name)?));
        let namespaces = "Containers, power cuts, disk faults and some network faults do not work";
        let listener = "Clock faults do not work, and a failure after a power cut is `unknown`";
        let disks = match self.has_namespaces() {
            true => with("Power cuts and disk faults do not work", read::FUSE_DEVICE),
            false => with(namespaces, trial::SANDBOX).or(with(namespaces, trial::FABRIC_PACKET)),
        };
        let clocks = with(listener, trial::LISTENER);
        let clocks = clocks.or(with("Clock faults do not work", trial::CLOCK));
        disks.into_iter().chain(clocks).collect()
    }

    pub fn has(&self, name: &str) -> bool {
        let mut abilities = self.abilities.iter();
        abilities.any(|ability| ability.name == name && !ability.state.is_no())
    }
}

/// Explains why namespaces are unusable; `None` if they work. Fails in a multi-threaded process.
pub fn missing_for_namespaces() -> Result<Option<String>, SandboxError> {
    require_single_thread()?;
    Ok(trial::isolation().err())
}

/// If we are root and cannot make a program appear to run as another [`User`], what would allow
/// that. Fails in a multi-threaded process.
///
/// [`User`]: crate::host::process::User
pub(crate) fn stuck_as_root() -> Result<Option<String>, SandboxError> {
    require_single_thread()?;
    let is_root = nix::unistd::geteuid().is_root();
    Ok(is_root.then(trial::pretending).flatten())
}

/// Probes the host, which takes tens of milliseconds. `store` is the directory for runs and need
/// not exist yet. Fails if the process is multi-threaded, because forking would be unsafe.
pub fn probe(store: &Path) -> Result<Abilities, SandboxError> {
    require_single_thread()?;
    let mut abilities = trial::all();
    abilities.extend(read::all(store));
    let mut found = Abilities {
        abilities,
        fabric: FabricChoice::of_host(),
    };
    if !found.has_namespaces() {
        found.fabric = FabricChoice {
            backend: Backend::Loopback,
            why: "this host does not allow namespaces".to_owned(),
        };
    }
    Ok(found)
}
