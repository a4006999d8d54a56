//! What a fault does to a node, its data and its cluster.
//!
//! Each family declares its [`Effects`] in its own file, for each mode. Other modules ask these,
//! and never a family's name. There is no default, so a new family has to answer every question.

use serde::{Deserialize, Serialize};

pub use super::testbed::StartMode;
use super::{Family, KILL, POWER, ROLLING_RESTART};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Effects {
    pub process: Process,
    /// How a process that has ended is started again.
    pub restart: Option<StartMode>,
    pub data: Data,
    pub members: Members,
    pub links: Links,
    /// The milder faults that are part of this one, the harshest first.
    pub includes: &'static [Milder],
    /// What a node must have from its start.
    pub device: Option<Device>,
    /// What must follow the fault before its harm can show.
    pub follow_up: Option<FollowUp>,
}

/// What happens to the node's processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Process {
    Runs,
    Paused,
    /// They may give up, which is no crash.
    MayExit,
    /// They get SIGTERM, and time to shut down.
    Stopped,
    Killed,
}

/// The data that the fault can destroy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Data {
    Nothing,
    Unsynced,
    /// Unsynced data, and the entries of directories that were not synced.
    UnsyncedNames,
    /// What the disk has answered with an error.
    FailedWrites,
    /// What the disk has reported as synced.
    Synced,
    /// Any part of any file.
    PartsOfFiles,
    Everything,
}

/// What happens to the node's place in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Members {
    Unchanged,
    Replaced,
    /// It leaves for the time of the fault.
    Removed,
    /// It is a member only for the time of the fault, so it leaves before the load.
    Added,
}

/// What happens to the node's traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Links {
    Intact,
    /// Some of it is late or lost, but what the receiver reads is what was sent.
    Degraded,
    Cut,
    /// All of it arrives when the fault ends.
    Held,
    /// The receiver reads other bytes than were sent.
    Altered,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Device {
    Clock,
    Disk,
    /// A virtual disk that is recorded. The fault is applied to copies of it, after the run.
    RecordedDisk,
    /// The relay, which sees single requests.
    Relay,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FollowUp {
    /// More writes, and then the node must read its files again.
    Restart,
    /// The node loses its page cache before the fault ends.
    PowerCut,
    /// All nodes come back, so that the members can agree on the change.
    AllNodesUp,
    /// A restart, and later the same fault on the other nodes.
    Rollout,
}

/// A fault that harsher ones include. Journals store these names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Milder {
    /// A power cut that tears writes if the harsher fault does.
    Power,
    CleanPower,
    Kill,
    RollingRestart,
}

/// A family with its effects.
pub struct Declaration {
    pub family: &'static Family,
    /// By mode. An entry for `MODE=STRENGTH` goes before that of its mode.
    pub effects: &'static [(&'static str, Effects)],
    /// Whether reports and known findings treat the entries as different faults.
    pub(super) has_separate_modes: bool,
}

impl Declaration {
    /// Does not compile unless each of the family's modes has an entry.
    pub const fn new(
        family: &'static Family,
        effects: &'static [(&'static str, Effects)],
    ) -> Declaration {
        let mut modes = family.modes;
        while let [mode, later @ ..] = modes {
            let mut entries = effects;
            while let [(name, _), others @ ..] = entries
                && !name.eq_ignore_ascii_case(mode.name)
            {
                entries = others;
            }
            assert!(!entries.is_empty(), "a mode has not declared its effects");
            modes = later;
        }
        Declaration {
            family,
            effects,
            has_separate_modes: false,
        }
    }

    pub(super) const fn with_separate_modes(mut self) -> Declaration {
        self.has_separate_modes = true;
        self
    }
}

impl Effects {
    /// Whether it ends the processes of a running node, and starts them again.
    pub fn restarts(self) -> bool {
        matches!(self.process, Process::Stopped | Process::Killed)
            && self.restart.is_some()
            && !self.is_after_the_run()
    }

    pub fn is_after_the_run(self) -> bool {
        self.device == Some(Device::RecordedDisk)
    }

    /// Whether it ends a node at once, and leaves it files that it must recover from.
    pub fn is_crash(self) -> bool {
        self.process == Process::Killed && (self.data == Data::Nothing || self.is_power_cut())
    }

    /// Whether it is a crash of a running node, and nothing more.
    pub fn is_plain_kill(self) -> bool {
        self.is_crash() && self.restarts() && !self.can_harm_data()
    }

    /// Whether a node comes back as it was, with all its data, after a kill or a shutdown.
    #[cfg(can_run)]
    pub(crate) fn only_restarts(self) -> bool {
        self.restarts()
            && self.restart == Some(StartMode::Usual)
            && self.data == Data::Nothing
            && self.members == Members::Unchanged
    }

    pub fn is_power_cut(self) -> bool {
        matches!(self.data, Data::Unsynced | Data::UnsyncedNames)
    }

    pub fn is_partition(self) -> bool {
        self.links == Links::Cut
    }

    /// Whether the links deliver nothing while it lasts.
    pub fn cuts_off(self) -> bool {
        matches!(self.links, Links::Cut | Links::Held)
    }

    pub fn is_upgrade(self) -> bool {
        self.restart == Some(StartMode::Upgraded)
    }

    pub fn adds_a_member(self) -> bool {
        self.members == Members::Added
    }

    /// Whether the node comes back at once with an empty disk, and needs a copy of the data.
    pub fn restarts_empty(self) -> bool {
        self.data == Data::Everything
            && matches!(self.members, Members::Unchanged | Members::Replaced)
    }

    /// Whether the node loses all its data, and its peers are not told.
    pub fn loses_disk(self) -> bool {
        self.data == Data::Everything && self.members == Members::Unchanged
    }

    /// Whether it fails or delays the operations of a running node's disk.
    pub fn is_disk_fault(self) -> bool {
        self.device == Some(Device::Disk) && !self.restarts()
    }

    /// Whether it fails or delays a single request.
    pub fn is_request_fault(self) -> bool {
        self.device == Some(Device::Relay)
    }

    pub fn needs_disk(self) -> bool {
        matches!(self.device, Some(Device::Disk | Device::RecordedDisk))
    }

    /// Whether the node recovers from a crash or copies the data, which can leave hidden damage.
    pub fn needs_post_recovery_check(self) -> bool {
        self.is_crash() || self.members != Members::Unchanged
    }

    /// Whether it does its harm at once. Otherwise it needs operations while it lasts.
    pub fn is_instant(self) -> bool {
        self.process == Process::Killed && self.members == Members::Unchanged
    }

    /// Whether it destroys or alters data, or has it read by another version or with other
    /// settings. Any other fault can explain an outage, but no lost write and no wrong answer.
    pub fn can_harm_data(self) -> bool {
        self.data != Data::Nothing
            || self.links == Links::Altered
            || self.restart.is_some_and(|it| it != StartMode::Usual)
    }

    /// Whether even a node that syncs its data may be lost for good. A campaign's run has one such
    /// fault, on a minority.
    pub fn can_destroy_node(self) -> bool {
        self.can_harm_data() && !self.is_power_cut()
    }
}

impl Milder {
    /// In `--nemesis` syntax.
    pub fn word(self) -> &'static str {
        match self {
            Milder::Power => POWER.name,
            Milder::CleanPower => "power:clean",
            Milder::Kill => KILL.name,
            Milder::RollingRestart => ROLLING_RESTART.name,
        }
    }

    /// Whether it is only another mode of the same family, which findings tell apart from the
    /// harsher one only if the user does.
    pub(crate) fn is_a_mode(self) -> bool {
        self == Milder::CleanPower
    }
}

#[cfg(test)]
pub(crate) mod tests;
