//! The user's own test program. It is a suite of one command, and asks for its faults as it goes.

use std::collections::BTreeSet;
use std::str::FromStr;

use faultbench_checkers::check::suite::PROGRAM;
use faultbench_workloads::suite::{Suite, TestCommand};
use serde::{Deserialize, Serialize};

use crate::faults::Needs;
use crate::text::names;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TestProgram {
    /// The program and its arguments.
    pub argv: Vec<String>,
    /// Its working directory.
    pub dir: String,
    /// It is killed after this time. Absent if it may run for as long as it likes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_limit_ms: Option<u64>,
    pub devices: BTreeSet<Device>,
}

/// What a node must have from its start, so that it can get some faults later.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Device {
    Disk,
    Clock,
    Relay,
}

impl Device {
    pub(crate) const ALL: [Device; 3] = [Device::Disk, Device::Clock, Device::Relay];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Device::Disk => "disk",
            Device::Clock => "clock",
            Device::Relay => "relay",
        }
    }
}

impl FromStr for Device {
    type Err = String;

    fn from_str(name: &str) -> Result<Device, String> {
        let found = Device::ALL
            .into_iter()
            .find(|it| names::same(it.name(), name));
        found.ok_or_else(|| names::missing("device", name, Device::ALL.map(Device::name)))
    }
}

impl TestProgram {
    pub(crate) fn suite() -> Suite {
        Suite {
            dir: "program".to_owned(),
            commands: vec![TestCommand {
                name: PROGRAM.to_owned(),
                nodes: Vec::new(),
            }],
            ..Suite::default()
        }
    }

    pub(super) fn add_to(&self, needs: &mut Needs) {
        needs.clocks |= self.devices.contains(&Device::Clock);
        if self.devices.contains(&Device::Disk) {
            needs.disks = true;
            needs.strict_names = true;
            needs.reads = true;
            needs.refusals = true;
        }
    }
}
