//! Initializes a node before its first start, and again after the node loses its disk.

use std::fs;
use std::time::Duration;

use super::{Cluster, supplied};
use crate::topology::node::NodeId;

/// This timeout is long because some `init` commands copy all data from another node.
const INIT_TIMEOUT: Duration = Duration::from_secs(60);

impl Cluster {
    /// Writes the process's files and runs its `init` command. This happens once per disk.
    pub(super) fn make_ready_to_start(&self, node: NodeId, process: usize) -> Result<(), String> {
        let member = &self.members[node.0];
        let data = member.data();
        let cannot = |error| format!("cannot read {}: {error}", data.display());
        if fs::read_dir(&data).map_err(cannot)?.next().is_none() {
            member.lock().initialised.clear();
        }
        if !member.lock().initialised.insert(process) {
            return Ok(());
        }
        let made = self.initialise(node, process);
        if made.is_err() {
            member.lock().initialised.remove(&process);
        }
        made
    }

    /// From now on, the node starts without the words of `first-start`.
    pub(super) fn end_first_start(&self, node: NodeId) {
        let mut state = self.members[node.0].lock();
        state.has_joined = true;
        let mode = state.mode;
        if self.has_first_command(node) {
            state.modes.note_start(mode, true);
        }
    }

    fn has_first_command(&self, node: NodeId) -> bool {
        let mut processes = self.target.description.processes(node).iter();
        processes.any(|kind| kind.first_command.is_some())
    }

    /// A node that has lost its disk is a member again once it has opened its port.
    pub(super) fn end_first_starts(&self) {
        if self.started_in().is_zero() {
            return;
        }
        for node in self.all().filter(|node| self.has_first_command(*node)) {
            if self.members[node.0].lock().has_joined {
                continue;
            }
            let port = self.target.description.port_of(node);
            let sockets = self.fabric.listeners(node).unwrap_or_default();
            if sockets.iter().any(|socket| socket.port() == port) {
                self.end_first_start(node);
            }
        }
    }

    /// A node without a disk joins again, except n1, which would found a second cluster.
    pub(super) fn forget_first_start(&self, node: NodeId) {
        let mut state = self.members[node.0].lock();
        state.initialised.clear();
        state.has_joined &= node == NodeId(0) && self.members.len() > 1;
    }

    fn initialise(&self, node: NodeId, process: usize) -> Result<(), String> {
        self.make_fixed_paths(node)?;
        let data = self.members[node.0].data();
        let kind = &self.target.description.processes(node)[process];
        let place = self.place(node);
        for (name, text) in &kind.files {
            let path = data.join(name);
            fs::write(&path, self.target.render(text, &place))
                .map_err(|error| format!("cannot write {}: {error}", path.display()))?;
            self.members[node.0].lock().disk.supplied.insert(path);
        }
        if !kind.init.is_empty() {
            let mut task = self.task(node, &kind.init)?;
            task.user = self.user(node, process)?;
            task.within = INIT_TIMEOUT;
            task.run().map_err(|failed| failed.why)?;
            let settings = supplied::settings_in(&data);
            self.members[node.0].lock().disk.supplied.extend(settings);
        }
        // Sync the new files, because a real server would not lose power right after installation.
        self.disks.sync(node)
    }
}
