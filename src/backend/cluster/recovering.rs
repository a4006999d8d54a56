//! A lone node that starts on the files of a crash state.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::bring_up::Deadline;
use super::sdk::Sdk;
use super::{Cluster, disks};
use crate::backend::images::Images;
use crate::faults::Needs;
use crate::faults::testbed::Contents;
use crate::host::disk::{Image, Trace};
use crate::plan::Setting;
use crate::targets::{self, library::Library};
use crate::topology::node::NodeId;

const NODE: NodeId = NodeId(0);

fn cannot(dir: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("cannot write a crash state to {}: {error}", dir.display())
}

fn clear(dir: &Path) -> io::Result<()> {
    disks::empty(dir, &[], &mut Contents::default())
}

impl Cluster {
    pub(in crate::backend) fn node_dir(&self) -> &Path {
        self.members[NODE.0].dir()
    }

    /// Records the node's disk from now on. The node must not have started.
    pub(in crate::backend) fn begin_trace(&self) -> Result<(), String> {
        self.disks.check_virtual()?;
        let begun = self.disks.of(NODE).map_or(Ok(()), |it| it.begin_trace());
        begun.map_err(|error| format!("cannot record the disk: {error}"))
    }

    pub(in crate::backend) fn take_trace(&self) -> Option<Trace> {
        self.disks.of(NODE)?.take_trace()
    }

    /// Empties the directory of this cluster, which has stopped, and makes a new cluster there. The
    /// files of a store may hold its paths and addresses, so these stay the same.
    pub(in crate::backend) fn successor(
        &self,
        setting: &Setting,
        has_disk: bool,
    ) -> Result<Cluster, String> {
        let dir = self.node_dir();
        clear(dir).map_err(cannot(dir))?;
        let mut target = targets::build(setting)?;
        target.run.clone_from(&self.target.run);
        let needs = Needs {
            disks: has_disk,
            ..Needs::default()
        };
        let parent = dir.parent().unwrap_or(dir);
        Cluster::with_sdk(
            Arc::clone(&self.fabric),
            target,
            &Images::default(),
            parent,
            needs,
            |_, _| Ok(Sdk::default()),
        )
    }

    /// Replaces the node's files. A virtual disk must not have been used yet.
    pub(in crate::backend) fn put_files(&self, image: &Image) -> Result<(), String> {
        let member = &self.members[NODE.0];
        let mounted = self.disks.of(NODE).filter(|it| it.is_mounted());
        let dir = mounted.map_or_else(|| member.data(), |it| it.backing().to_owned());
        (member.lock().initialised).extend(0..self.target.description.processes(NODE).len());
        clear(&dir)
            .and_then(|()| image.save(&dir))
            .map_err(cannot(&dir))
    }

    /// Starts the processes that are not running. A library is opened by its first call.
    pub(in crate::backend) async fn recover(&self, within: Duration) -> Result<(), String> {
        let processes = 0..self.target.description.processes(NODE).len();
        processes
            .clone()
            .try_for_each(|it| self.start_process(NODE, it))?;
        let deadline = Deadline::after(within);
        for process in processes.filter(|_| self.library().is_none()) {
            self.until_serves(NODE, process, deadline).await?;
        }
        Ok(())
    }

    /// Stops the node as an operator would, and starts it again.
    pub(in crate::backend) async fn restart_alone(&self, within: Duration) -> Result<(), String> {
        self.ended();
        tokio::task::block_in_place(|| self.stop_node(NODE))?;
        self.recover(within).await
    }

    pub(in crate::backend) fn library(&self) -> Option<&Library> {
        self.target.libraries.first()
    }

    pub(in crate::backend) fn has_crashed(&self) -> bool {
        self.ended();
        !self.members[NODE.0].lock().crashes.is_empty()
    }

    /// The end of each of the node's logs, by its path.
    pub(in crate::backend) fn log_ends(&self, bytes: u64) -> Vec<(std::path::PathBuf, String)> {
        let logs = self
            .all_logs(NODE)
            .filter(|it| fs::exists(it).unwrap_or(false));
        logs.map(|it| (it.clone(), super::log::end_of(&it, bytes)))
            .collect()
    }
}
