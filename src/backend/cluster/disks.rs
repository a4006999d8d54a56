//! The nodes' disks.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Cluster;
use super::member::Member;
use crate::faults::Needs;
use crate::faults::disk_fault::DiskFault;
use crate::faults::testbed::{Contents, DiskReport, PowerCut};
use crate::host::disk::{Disk, Health, Rules, Tripwires};
use crate::plan::DiskModel;
use crate::topology::node::NodeId;

/// One virtual disk per node, or an error that explains why the run has no virtual disks. Also
/// has the nodes' names.
pub struct Disks(Result<Vec<Disk>, String>, Vec<String>);

/// Name of a disk's backing directory, next to the node's data directory.
const BACKING: &str = "disk";

impl Disks {
    /// Virtual disks slow down every file operation, so they are mounted only if the plan needs
    /// them.
    pub fn new(members: &[Member], needs: Needs, model: DiskModel) -> Disks {
        let names = members.iter().map(Member::name).collect();
        if !needs.disks {
            return Disks(
                Err(
                    "the nodes in this run write to the host's disk, not to virtual disks"
                        .to_owned(),
                ),
                names,
            );
        }
        let mount = |member: &Member| {
            let backing: &Path = &member.dir().join(BACKING);
            let rules = Rules {
                is_strict: needs.strict_names,
                is_first: model.is_first(),
            };
            Disk::mount_with(&member.data(), backing, rules).inspect(|disk| {
                if needs.refusals {
                    disk.expect_refusals();
                }
                if needs.reads {
                    disk.watch_reads();
                }
            })
        };
        let disks: Result<_, _> = members.iter().map(mount).collect();
        Disks(disks.map_err(|error| error.to_string()), names)
    }

    /// Fails if the node's disk was not remounted after a power cut.
    pub fn check(&self, node: NodeId) -> Result<(), String> {
        match &self.0 {
            Ok(disks) if !disks[node.0].is_mounted() => Err(format!(
                "the disk of {} was not remounted after a power cut",
                self.1[node.0]
            )),
            _ => Ok(()),
        }
    }

    /// Syncs the node's whole disk, so that its contents survive power cuts.
    pub fn sync(&self, node: NodeId) -> Result<(), String> {
        let Ok(disks) = &self.0 else {
            return Ok(());
        };
        let synced = disks[node.0].sync_all();
        synced.map_err(|error| format!("cannot sync the disk of {}: {error}", self.1[node.0]))
    }

    /// Sets or clears a disk fault. Returns the number of file operations hit by faults so far.
    /// Fails if the node has no virtual disk.
    pub fn trouble(&self, node: NodeId, trouble: Option<DiskFault>) -> Result<u64, String> {
        let disks = self.0.as_ref().map_err(String::clone)?;
        disks[node.0].set_fault(trouble);
        Ok(disks[node.0].health().met())
    }

    /// Fails unless the nodes have virtual disks.
    pub fn check_virtual(&self) -> Result<(), String> {
        self.0.as_ref().map(drop).map_err(String::clone)
    }

    /// Where the files of the node's virtual disk are; `None` without virtual disks.
    pub fn backing(&self, node: NodeId) -> Option<PathBuf> {
        Some(self.of(node)?.backing().to_owned())
    }

    pub fn tripwires(&self, node: NodeId) -> Option<&Arc<Tripwires>> {
        self.of(node).map(Disk::tripwires)
    }

    pub fn of(&self, node: NodeId) -> Option<&Disk> {
        Some(&self.0.as_ref().ok()?[node.0])
    }

    /// What a node writes while it starts does not show that its data is on this disk.
    pub fn load_begins(&self) {
        for disk in self.0.iter().flatten() {
            disk.take_was_written();
        }
    }

    /// Leaves each node's files in its data directory. All nodes must be down.
    pub fn finish(&self) {
        for disk in self.0.iter().flatten() {
            if let Err(error) = disk.finish() {
                tracing::warn!(
                    "a node's files stay in {}: {error}",
                    disk.backing().display()
                );
            }
        }
    }

    pub fn heal_all(&self) {
        self.0
            .iter()
            .flatten()
            .for_each(|disk| disk.health().set(None));
    }
}

/// Deletes a directory's contents, but only empties the directories in `kept`. Adds the deleted
/// files and bytes to `removed`. Follows no link, not even if `dir` is one.
pub(super) fn empty(dir: &Path, kept: &[PathBuf], removed: &mut Contents) -> io::Result<()> {
    if dir.is_symlink() {
        removed.files += 1;
        removed.bytes += dir.symlink_metadata()?.len();
        return fs::remove_file(dir).and_then(|()| fs::create_dir(dir));
    }
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let path = entry.path();
        if entry.file_type()?.is_dir() {
            empty(&path, kept, removed)?;
            if !kept.contains(&path) {
                fs::remove_dir(path)?;
            }
        } else {
            removed.files += 1;
            removed.bytes += entry.metadata()?.len();
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

impl Cluster {
    pub(super) fn power_off(
        &self,
        node: NodeId,
        tear: Option<u64>,
        is_strict: bool,
    ) -> Result<Option<PowerCut>, String> {
        let disks = self.disks.0.as_ref().map_err(String::clone)?;
        let Some(killed) = self.kill_node(node)? else {
            return Ok(None);
        };
        // The target's commands run on the node too, and would keep its disk in use.
        let _no_commands = self.members[node.0].commands.end_all();
        let disk = &disks[node.0];
        let losses = disk.cut(tear, is_strict);
        let losses =
            losses.map_err(|error| format!("the disk of {}: {error}", self.topology.name(node)))?;
        let discarded = losses.of(node);
        Ok(Some(PowerCut {
            observed: match &discarded {
                Some(discarded) => format!("{killed}, losing {discarded}"),
                None => format!("{killed}, losing nothing"),
            },
            forgot: discarded.is_some(),
            was_written: disk.take_was_written(),
            discarded,
        }))
    }

    /// Decides how much a power cut can take of what the node wrote while the cluster started.
    pub(super) fn sync_start(&self, node: NodeId) -> Result<(), String> {
        // Strict power cuts test that the node has synced the names of its first files.
        let is_strict = |it: &&Disk| it.has_strict_names() && self.target.program.is_none();
        let Some(disk) = self.disks.of(node).filter(|it| !is_strict(it)) else {
            return Ok(());
        };
        let synced = match self.target.description.container(node) {
            _ if !self.target.whole_disk => disk.sync_all(),
            // An image's entry point does what `init` does for other nodes.
            Some(_) => disk.sync_closed(),
            None => Ok(()),
        };
        synced.map_err(|error| {
            format!(
                "cannot sync the disk of {}: {error}",
                self.topology.name(node)
            )
        })
    }

    pub(super) fn report_disk(&self, node: NodeId) -> DiskReport {
        let disk = self.disks.of(node);
        let health = disk.map(Disk::health);
        let state = &self.members[node.0].lock().disk;
        DiskReport {
            errors: health.map_or(0, Health::met),
            is_failing: health.is_some_and(Health::is_failing),
            has_failed: health.is_some_and(Health::has_failed),
            has_exited_after_error: state.has_exited_after_error,
            is_damaged: state.is_damaged,
            is_wiped: state.is_wiped,
            has_refused_to_run: state.has_refused_to_run,
            defects: disk.map(Disk::defects).unwrap_or_default(),
        }
    }
}
