//! Disk faults: a disk is full, read-only or slow, returns errors, ignores syncs, or fails
//! exactly one operation.
//!
//! Many servers exit on the first disk error. Such an exit does not count as a crash unless it is a
//! panic, and healing restarts the node.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;

use super::effects::{
    Data, Declaration, Device, Effects, FollowUp, Links, Members, Milder, Process, StartMode,
};
use super::evidence::{Evidence, Injection, active};
use super::request::Request;
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Action, Family, Mode, Scope, Strength};
use crate::faults::disk_fault::{DiskFault, Failure};
use crate::faults::link::units::Share;
use crate::text::duration;
use crate::text::names::{self, counted};
use crate::topology::node::NodeId;

pub const FAMILY: Family = Family {
    name: "disk",
    about: "make disks fail or slow down, then restore them",
    strikes: Scope::Nodes,
    modes: &[
        Mode {
            name: "full",
            about: "the disk has no space for new data or files",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(DiskAction(DiskFault::Full))),
        },
        Mode {
            name: "read-only",
            about: "the disk rejects all changes",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(DiskAction(DiskFault::ReadOnly))),
        },
        Mode {
            name: "slow",
            about: "every read, write and sync takes longer",
            is_usual: true,
            strength: Strength::Drawn {
                example: "20ms",
                draw: |rng| {
                    let ms = rng.random_range(2..100);
                    Arc::new(DiskAction(DiskFault::Slow(Duration::from_millis(ms))))
                },
                parse: |text| {
                    Ok(Arc::new(DiskAction(DiskFault::Slow(duration::parse(
                        text,
                    )?))))
                },
            },
        },
        Mode {
            name: "errors",
            about: "a percentage of reads, writes and syncs fail",
            is_usual: true,
            strength: Strength::Drawn {
                example: "5%",
                draw: |rng| {
                    let ppm = rng.random_range(10_000..200_000);
                    Arc::new(DiskAction(DiskFault::Errors(Share { ppm })))
                },
                parse: |text| Ok(Arc::new(DiskAction(DiskFault::Errors(text.parse()?)))),
            },
        },
        Mode {
            name: "lying-sync",
            about: "syncs succeed but persist nothing, so a power cut loses the data",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(DiskAction(DiskFault::LyingSync))),
        },
        Mode {
            name: "fail-once",
            about: "exactly one operation fails: =eio, =enospc, =short-write or =drop-pages",
            is_usual: false,
            strength: Strength::Drawn {
                example: "eio",
                draw: |rng| {
                    once(Failure::ALL[rng.random_range(0..Failure::ALL.len() as u32) as usize])
                },
                parse: |text| {
                    let named = Failure::ALL
                        .into_iter()
                        .find(|it| names::same(text, it.name()));
                    let missing =
                        || names::missing("failure", text, Failure::ALL.map(Failure::name));
                    named.map(once).ok_or_else(missing)
                },
            },
        },
    ],
    bearable: false,
    usual: &["one", "minority", "leader"],
};

const ERRORS: Effects = Effects {
    process: Process::MayExit,
    restart: Some(StartMode::Usual),
    data: Data::FailedWrites,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[Milder::Kill],
    device: Some(Device::Disk),
    follow_up: Some(FollowUp::Restart),
};

const SLOW: Effects = Effects {
    data: Data::Nothing,
    follow_up: None,
    ..ERRORS
};

const FAILED_SYNC: Effects = Effects {
    follow_up: Some(FollowUp::PowerCut),
    ..ERRORS
};

const IGNORED_SYNCS: Effects = Effects {
    data: Data::Synced,
    ..FAILED_SYNC
};

pub const DECLARATION: Declaration = Declaration::new(
    &FAMILY,
    &[
        ("full", ERRORS),
        ("read-only", ERRORS),
        ("slow", SLOW),
        ("errors", ERRORS),
        ("lying-sync", IGNORED_SYNCS),
        ("fail-once=drop-pages", FAILED_SYNC),
        ("fail-once", ERRORS),
    ],
)
.with_separate_modes();

#[derive(Debug)]
struct DiskAction(DiskFault);

/// The request for one operation that fails in this way.
pub fn fail_once(failure: Failure) -> Request {
    Request::of_action(once(failure))
}

fn once(failure: Failure) -> Arc<dyn Action> {
    Arc::new(DiskAction(DiskFault::Once(failure)))
}

impl fmt::Display for DiskAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = FAMILY.name;
        match self.0 {
            DiskFault::Full => write!(f, "{name}:full"),
            DiskFault::ReadOnly => write!(f, "{name}:read-only"),
            DiskFault::Slow(by) => write!(f, "{name}:slow={by:?}"),
            DiskFault::Errors(share) => write!(f, "{name}:errors={share}"),
            DiskFault::LyingSync => write!(f, "{name}:lying-sync"),
            DiskFault::Once(failure) => write!(f, "{name}:fail-once={}", failure.name()),
        }
    }
}

impl Action for DiskAction {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        // It would replace the other one, and take that one's hits for its own.
        let files = testbed.files()?;
        if let Some(node) = selected.nodes.iter().find(|it| files.has_disk_fault(**it)) {
            return Err(format!(
                "{} has another disk fault, and takes one at a time",
                testbed.name(*node)
            ));
        }
        let mut before = Vec::new();
        for &node in &selected.nodes {
            before.push((node, files.trouble_disk(node, Some(self.0))?));
        }
        let what = format!("{self} {}", selected.nodes_in_words);
        Ok(active(what, heal(Arc::clone(testbed), before)))
    }
}

/// Ends the fault. `before` holds each node's count of affected file operations from before this
/// fault began.
async fn heal(testbed: Arc<dyn Testbed>, before: Vec<(NodeId, u64)>) -> Evidence {
    let mut hit = 0;
    for (node, before) in before {
        match testbed
            .files()
            .and_then(|files| files.trouble_disk(node, None))
        {
            Ok(after) => hit += after - before,
            Err(reason) => return Evidence::Indeterminate { reason },
        }
        if let Err(error) = testbed.revive(node) {
            tracing::warn!("{error}");
        }
    }
    if hit == 0 {
        return Evidence::indeterminate("no file operation hit the fault");
    }
    let hit = counted(hit as usize, "file operation");
    Evidence::installed(format!("{hit} hit the fault"))
}
