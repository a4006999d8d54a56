//! Lists the fabric's backends and their limitations, and picks the default backend for a host.

use std::fmt;
use std::fs::OpenOptions;

use serde::{Deserialize, Serialize};

use super::tun;
use crate::faults::link::conditions::Conditions;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Backend {
    /// A TUN device per node and one for the clients. Each exchanges IP packets with the kernel.
    Tun,
    /// Veth pairs instead of TUN devices, read through AF_PACKET sockets. Needs no device file.
    PacketSocket,
    /// Veth pairs joined by a router in the kernel.
    Kernel,
    /// Loopback addresses and proxied TCP connections. Needs no namespaces.
    Loopback,
}

impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Backend::Tun => "tun",
            Backend::PacketSocket => "packet-socket",
            Backend::Kernel => "kernel",
            Backend::Loopback => "loopback",
        })
    }
}

/// The names of the conditions that a backend does not support, with an explanation.
#[derive(Debug, Clone, Copy)]
pub struct Lacks {
    pub conditions: &'static [&'static str],
    pub why: &'static str,
}

impl Backend {
    /// The `--network-mode` value that selects this backend.
    pub fn asked_for(self) -> &'static str {
        match self {
            Backend::Tun | Backend::PacketSocket => "user",
            Backend::Kernel => "kernel",
            Backend::Loopback => "loopback",
        }
    }

    /// Whether a thread forwards whole packets, as with `--network-mode user`.
    pub fn is_in_user_space(self) -> bool {
        matches!(self, Backend::Tun | Backend::PacketSocket)
    }

    pub const fn lacks(self) -> Lacks {
        match self {
            Backend::Tun | Backend::PacketSocket => Lacks {
                conditions: &[],
                why: "",
            },
            Backend::Kernel => Lacks {
                conditions: &[
                    "hold",
                    "delay",
                    "duplicate",
                    "reorder",
                    "corrupt",
                    "tamper",
                    "reset",
                    "request",
                ],
                why: "netfilter rules can only drop packets; use `--network-mode user`",
            },
            Backend::Loopback => Lacks {
                conditions: &["loss", "duplicate", "reorder", "corrupt", "mtu", "request"],
                why: "it carries TCP streams, not packets; use `--network-mode user` (needs namespaces)",
            },
        }
    }

    /// Fails if this backend does not support one of the conditions.
    pub fn can_have(self, conditions: &Conditions) -> Result<(), String> {
        let Lacks {
            conditions: lacks,
            why,
        } = self.lacks();
        let wanted = conditions.components();
        match wanted.iter().find(|(name, _)| lacks.contains(name)) {
            Some((name, _)) => Err(format!(
                "the {self} network mode does not support {name}: {why}"
            )),
            None => Ok(()),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FabricChoice {
    pub backend: Backend,
    pub why: String,
}

impl FabricChoice {
    /// Prefers the faster TUN backend if its device can be opened.
    pub fn of_host() -> FabricChoice {
        match OpenOptions::new().read(true).write(true).open(tun::DEVICE) {
            Ok(_) => FabricChoice {
                backend: Backend::Tun,
                why: format!(
                    "{} can be opened, and TUN is the faster backend",
                    tun::DEVICE
                ),
            },
            Err(error) => FabricChoice {
                backend: Backend::PacketSocket,
                why: format!("{} cannot be opened: {error}", tun::DEVICE),
            },
        }
    }

    pub fn wanted(backend: Backend) -> FabricChoice {
        FabricChoice {
            backend,
            why: "it was requested".to_owned(),
        }
    }
}
