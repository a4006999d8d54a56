//! The settings of a run in virtual time.

use serde::{Deserialize, Serialize};

/// The fault families that cannot work, because computing takes no virtual time.
pub const UNSUPPORTED: &[&str] = &["cpu"];
/// The highest default rate. The real duration of a virtual run depends on its operations.
pub const DEFAULT_RATE_PER_S: u32 = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VirtualTime {
    /// Decides the scheduling and all random numbers in the guest. `None` uses the plan's seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel_seed: Option<u64>,
    /// The SHA-256 of the kernel that ran this plan. Another kernel may give another history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kernel: Option<String>,
}
