//! The settings of a run in virtual time.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::faults::Needs;
use crate::faults::link::Link;

/// Fault families that have no effect in virtual time, where computation takes no time.
pub const UNSUPPORTED: &[&str] = &["cpu"];
/// Caps the default rate, because a virtual run's wall-clock time grows with its operation count.
pub const DEFAULT_RATE_PER_S: u32 = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct VirtualTime {
    /// Seeds the guest's scheduler and random numbers. `None` uses the plan's seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel_seed: Option<u64>,
    /// The SHA-256 of the kernel that ran this plan. The history may differ on other kernels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel: Option<String>,
    /// The devices that the nodes had when the plan last ran. The nodes keep them even if no fault
    /// needs them any more, because the history would otherwise differ from its beginning.
    #[serde(default, skip_serializing_if = "Needs::are_none")]
    pub devices: Needs,
    /// The links whose requests were watched. They are kept for the same reason.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub relayed: BTreeSet<Link>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reseeds: Vec<Reseed>,
}

/// A new kernel seed, from some time after the start of the load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Reseed {
    pub at_ms: u64,
    pub seed: u64,
}
