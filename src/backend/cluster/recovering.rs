//! Nodes that start on the files of a crash state.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::bring_up::Deadline;
use super::modes::Modes;
use super::nodes::READY_POLL;
use super::{Cluster, disks};
use crate::backend::images::Images;
use crate::faults::Needs;
use crate::faults::testbed::{Contents, Processes, StartMode};
use crate::host::disk::{Image, Trace};
use crate::plan::Setting;
use crate::runner::recorder::Recorder;
use crate::targets::{self, library::Library};
use crate::topology::node::NodeId;

/// A node that recovers is busy nearly all the time. One with fast timers is never idle for long.
const IDLE_LOOKS: u32 = 3;

fn cannot(dir: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("cannot write a crash state to {}: {error}", dir.display())
}

fn clear(dir: &Path) -> io::Result<()> {
    disks::empty(dir, &[], &mut Contents::default())
}

fn has_files(dir: &Path) -> bool {
    let mut entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .any(|entry| !entry.file_type().is_ok_and(|kind| kind.is_dir()) || has_files(&entry.path()))
}

impl Cluster {
    pub(in crate::backend) fn node_dir(&self, node: NodeId) -> &Path {
        self.members[node.0].dir()
    }

    /// Records all disks from now on. No node may have started.
    pub(in crate::backend) fn begin_traces(&self) -> Result<(), String> {
        self.disks.check_virtual()?;
        let mut disks = self.all().filter_map(|it| self.disks.of(it));
        let begun = disks.try_for_each(|it| it.begin_trace());
        begun.map_err(|error| format!("cannot record the disk: {error}"))
    }

    pub(in crate::backend) fn take_trace(&self, node: NodeId) -> Option<Trace> {
        self.disks.of(node)?.take_trace()
    }

    pub(in crate::backend) fn modes(&self, node: NodeId) -> Modes {
        self.members[node.0].lock().modes.clone()
    }

    pub(in crate::backend) fn started_in(&self) -> Duration {
        *self.started_in.lock()
    }

    /// Empties the directories of this cluster, which has stopped, and makes a new cluster there.
    /// The files of a store may hold its paths and addresses, so these stay the same.
    pub(in crate::backend) fn successor(
        &self,
        setting: &Setting,
        has_disk: bool,
    ) -> Result<Cluster, String> {
        let mut dirs = self.all().map(|it| self.node_dir(it));
        dirs.try_for_each(|dir| clear(dir).map_err(cannot(dir)))?;
        let mut target = targets::build(setting)?;
        target.run.clone_from(&self.target.run);
        let needs = Needs {
            disks: has_disk,
            ..Needs::default()
        };
        Cluster::in_dir(
            Arc::clone(&self.fabric),
            target,
            &Images::default(),
            Arc::clone(&self.dir),
            needs,
        )
    }

    /// Sends what the nodes assert from now on to this history.
    pub(in crate::backend) fn record_assertions(&self, history: &Recorder) {
        self.sdk.inbox.open(history.events());
    }

    /// Returns once all assertions so far are recorded.
    pub(in crate::backend) fn catch_up_on_assertions(&self) {
        self.sdk.catch_up();
    }

    /// The value of `{data}`.
    pub(in crate::backend) fn data_path(&self, node: NodeId) -> String {
        self.members[node.0].plain_data().display().to_string()
    }

    /// Makes the settings among the files of another run name this run's `{data}`, not `old`.
    pub(in crate::backend) fn relocate(&self, node: NodeId, image: &mut Image, old: &str) {
        let member = &self.members[node.0];
        for file in &member.lock().disk.supplied {
            if let Ok(file) = file.strip_prefix(member.data()) {
                image.replace_text(file, old, &self.data_path(node));
            }
        }
    }

    /// Replaces the node's files. A virtual disk must not have been used yet.
    pub(in crate::backend) fn put_files(
        &self,
        node: NodeId,
        image: &Image,
        mode: StartMode,
    ) -> Result<(), String> {
        let member = &self.members[node.0];
        let mounted = self.disks.of(node).filter(|it| it.is_mounted());
        let dir = mounted.map_or_else(|| member.data(), |it| it.backing().to_owned());
        member.lock().mode = mode;
        (member.lock().initialised).extend(0..self.target.description.processes(node).len());
        let saved = clear(&dir).and_then(|()| image.save(&dir));
        member.lock().has_joined = self.members.len() > 1 || has_files(&dir);
        saved.map_err(cannot(&dir))
    }

    /// Starts the processes that are not running. A library is opened by its first call.
    pub(in crate::backend) async fn recover(
        &self,
        nodes: &[NodeId],
        within: Duration,
    ) -> Result<(), String> {
        nodes.iter().try_for_each(|it| self.revive(*it))?;
        let deadline = Deadline::after(within);
        for &node in nodes.iter().filter(|_| self.library().is_none()) {
            for process in 0..self.target.description.processes(node).len() {
                self.until_serves(node, process, deadline).await?;
            }
        }
        Ok(())
    }

    /// Stops the only node as an operator would, and starts it again.
    pub(in crate::backend) async fn restart_alone(&self, within: Duration) -> Result<(), String> {
        self.ended();
        tokio::task::block_in_place(|| self.stop_node(NodeId(0)))?;
        self.recover(&[NodeId(0)], within).await
    }

    /// Waits until a node without peers has crashed, or has done what it can. It may never serve,
    /// and it may sleep while it starts, so it gets the time `usual` unless its port is open.
    pub(in crate::backend) async fn until_idle(&self, node: NodeId, usual: Duration) {
        let began = Deadline::after(usual);
        let mut is_awake = false;
        let mut looks = 0;
        while looks < IDLE_LOOKS && !self.has_crashed() {
            tokio::time::sleep(READY_POLL).await;
            looks += u32::from(is_awake && !self.members[node.0].lock().is_busy());
            is_awake = is_awake || began.has_passed() || self.accepts(node).await;
        }
    }

    async fn accepts(&self, node: NodeId) -> bool {
        let location = self.location(node, &self.watch);
        location.dial_tcp(location.server()).await.is_ok()
    }

    pub(in crate::backend) fn library(&self) -> Option<&Library> {
        self.target.libraries.first()
    }

    pub(in crate::backend) fn has_crashed(&self) -> bool {
        self.ended();
        self.members.iter().any(|it| !it.lock().crashes.is_empty())
    }

    /// The end of each log, by its path.
    pub(in crate::backend) fn log_ends(&self, bytes: u64) -> Vec<(PathBuf, String)> {
        let logs = self.all().flat_map(|it| self.all_logs(it));
        logs.filter(|it| fs::exists(it).unwrap_or(false))
            .map(|it| (it.clone(), super::log::end_of(&it, bytes)))
            .collect()
    }

    pub(in crate::backend) fn node_dirs(&self) -> Vec<PathBuf> {
        self.all().map(|it| self.node_dir(it).to_owned()).collect()
    }
}
