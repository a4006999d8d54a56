//! The interface through which faults act on a cluster.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::ops::AddAssign;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use serde::Deserialize;

pub use crate::compat::testbed::*;
use crate::faults::disk_fault::{Defects, DiskFault};
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::Imposed;
use crate::faults::loss::Discarded;
use crate::faults::request_fault::HeldRequest;
use crate::faults::skew::Skew;
use crate::faults::trigger::{Armed, FileChange, FileCount, FileEvent, RequestCount, RequestEvent};
use crate::text::names::{Name, counted};
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// A real or simulated cluster that faults can be injected into. Every cluster has [`Processes`]
/// and [`Links`]. The other capabilities are optional.
pub trait Testbed: Processes + Links + Send + Sync {
    fn topology(&self) -> Topology;

    /// Whether each client talks only to its own node. If so, stopping a node blocks its clients.
    fn clients_keep_to_their_node(&self) -> bool;

    /// How long the cluster or a restarted node may take to become ready.
    fn recovery_deadline(&self) -> Duration;

    /// Heals every fault, including unplanned crashes. Afterwards, all links work and all nodes are
    /// running. Safe to call at any time.
    fn heal_all(&self) -> Result<(), String>;

    /// Runs the target's hooks, which model how operators react when a fault starts or ends.
    fn hooks<'a>(
        &'a self,
        _moment: Moment,
        _family: &'a str,
        _selected: &'a [NodeId],
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// Why the fault that has just ended may not have lasted as recorded, if there is a reason.
    fn take_doubt(&self) -> Option<String> {
        None
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        None
    }

    fn restarts(&self) -> Result<&dyn Restarts, String> {
        unsupported("restarts")
    }

    fn disks(&self) -> Result<&dyn Disks, String> {
        unsupported("disk faults")
    }

    fn files(&self) -> Result<&dyn Files, String> {
        unsupported("faults in files")
    }

    fn clocks(&self) -> Result<&dyn Clocks, String> {
        unsupported("clock faults")
    }

    fn resources(&self) -> Result<&dyn Resources, String> {
        unsupported("CPU or memory faults")
    }

    fn membership(&self) -> Result<&dyn Membership, String> {
        unsupported("membership changes")
    }

    fn custom_faults(&self) -> Result<&dyn CustomFaults, String> {
        unsupported("custom faults")
    }

    fn events(&self) -> Result<&dyn Events, String> {
        unsupported("faults on file operations or log lines")
    }
}

/// A fallback only: a backend refuses a plan with such faults before the run starts.
fn unsupported<T>(faults: &str) -> Result<T, String> {
    Err(format!("this cluster does not support {faults}"))
}

impl dyn Testbed + '_ {
    /// See [`Topology::name`].
    pub fn name(&self, node: NodeId) -> String {
        self.topology().name(node)
    }

    /// The current leader, if the target reports one.
    pub async fn leader(&self) -> Option<NodeId> {
        self.leaders()?.leader().await
    }
}

/// Kills, starts and pauses nodes.
pub trait Processes: Sync {
    /// Sends SIGKILL to the node's processes. Returns the evidence, or `None` if the node was down.
    fn kill(&self, node: NodeId) -> Result<Option<String>, String>;

    /// Starts the node's stopped processes. The node keeps its existing disk.
    fn start(&self, node: NodeId) -> Result<(), String>;

    /// Starts the processes that have exited by themselves, unless a fault keeps the node down.
    fn revive(&self, node: NodeId) -> Result<(), String> {
        self.start(node)
    }

    /// Sends SIGSTOP to the node's processes. Returns `None` if the node is down or already paused.
    fn pause(&self, node: NodeId) -> Result<Option<Pause>, String>;

    /// Whether `pause` is still in effect. Killing or resuming the node ends a pause.
    fn is_paused(&self, node: NodeId, pause: &Pause) -> bool;

    /// Sends SIGCONT if `pause` is still in effect. Returns true if the node was resumed.
    fn resume(&self, node: NodeId, pause: &Pause) -> Result<bool, String>;
}

/// The network between the nodes.
pub trait Links: Sync {
    /// Adds conditions to the links. Fails if the network does not support a condition.
    fn impose(&self, links: &[Link], conditions: &Conditions) -> Result<Imposed, String>;

    fn lift(&self, imposed: Imposed);

    fn is_cut(&self, link: Link) -> bool;

    /// The link's packet counters since the start of the run.
    fn counters(&self, link: Link) -> LinkCounters;

    /// Whether a fault on links counts even if the nodes send nothing over them.
    fn may_stay_idle(&self) -> bool {
        false
    }
}

/// Asks the nodes who leads.
pub trait Leaders: Sync {
    fn leader(&self) -> BoxFuture<'_, Option<NodeId>>;

    /// The leader of one role. [`Self::leader`] is that of the first role that has one.
    fn leader_of<'a>(&'a self, _group: &'a Topology) -> BoxFuture<'a, Option<NodeId>> {
        self.leader()
    }

    /// How often to poll [`Self::leads`]; `None` if the target does not report leaders.
    fn polled_every(&self) -> Option<Duration>;

    /// Whether the node considers itself the leader. `false` if it does not respond.
    fn leads(&self, node: NodeId) -> BoxFuture<'_, bool>;
}

/// Stops nodes gracefully, and starts them in other ways.
pub trait Restarts: Sync {
    /// Sends SIGTERM to the node's processes, then SIGKILL if they do not exit in time. Returns the
    /// evidence, or `None` if the node was down.
    fn stop(&self, node: NodeId) -> Result<Option<String>, String>;

    /// Whether the node's last stop was no better than a kill, because it does not handle SIGTERM
    /// or took too long.
    fn was_ended_by_signal(&self, _node: NodeId) -> bool {
        false
    }

    /// Like [`Processes::start`], but first sets the start mode. Later restarts use the same mode.
    fn start_as(&self, node: NodeId, mode: StartMode) -> Result<(), String>;

    /// The running nodes of other roles that start before this one, and whether each must be ready.
    fn starts_after(&self, _node: NodeId) -> Vec<(NodeId, bool)> {
        Vec::new()
    }

    /// Waits until a started node is ready. Fails after the recovery deadline.
    fn until_serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>>;

    /// The concatenated command lines of the node's running processes.
    fn commands(&self, node: NodeId) -> Result<Vec<String>, String>;
}

/// Disks that can be lost.
pub trait Disks: Sync {
    /// Wipes the disk of a node that is down. Returns how much was deleted.
    fn empty_disk(&self, node: NodeId) -> Result<Contents, String>;

    /// Kills the node and discards its unsynced writes. If a `tear` seed is given, a random subset
    /// of the writes survives. Returns `None` if the node was down. Requires a virtual disk.
    fn cut_power(&self, node: NodeId, tear: Option<u64>) -> Result<Option<PowerCut>, String>;

    /// Like [`Disks::cut_power`], for `strict-power`.
    fn cut_power_strictly(
        &self,
        node: NodeId,
        tear: Option<u64>,
    ) -> Result<Option<PowerCut>, String> {
        self.cut_power(node, tear)
    }
}

/// Disks with real files.
pub trait Files: Sync {
    /// The node's data directory.
    fn data(&self, node: NodeId) -> Result<PathBuf, String>;

    /// Whether a file there is one that the target or its image supplied, and so is not the node's
    /// data.
    fn is_supplied(&self, _node: NodeId, _file: &Path) -> bool {
        false
    }

    /// Gives the node its own copy of a file that it shares through a link. The node must be down.
    fn unshare(&self, _node: NodeId, _file: &Path) -> io::Result<()> {
        Ok(())
    }

    /// Sets or clears a disk fault. Returns the number of file operations hit by faults so far.
    /// Requires a virtual disk.
    fn trouble_disk(&self, node: NodeId, trouble: Option<DiskFault>) -> Result<u64, String>;

    fn has_disk_fault(&self, _node: NodeId) -> bool {
        false
    }

    /// From now on the node may refuse to run, because its files are damaged.
    fn note_damage(&self, node: NodeId);

    /// From now on the node may refuse to run, because it is a member that has lost its disk.
    fn note_wipe(&self, _node: NodeId) {}

    fn disk_report(&self, node: NodeId) -> DiskReport;

    /// Stops the node gracefully and starts it again. Does nothing and returns false if the node is
    /// down or paused, or has had no I/O error since it started.
    fn restart(&self, node: NodeId) -> bool;

    /// Stops waiting for the node, and no longer starts it.
    fn leave_out(&self, node: NodeId);
}

/// The nodes' wall clocks.
pub trait Clocks: Sync {
    /// Sets the node's wall clock to the host's time plus `skew`. Requires a fake clock.
    fn set_clock(&self, node: NodeId, skew: Skew) -> Result<(), String>;

    /// Each node's offset from the host's clock, in nanoseconds. Empty if clocks are not faked.
    fn ahead(&self) -> Vec<i64>;

    /// Reads the wall clock from a process on the node.
    fn read_clock(&self, node: NodeId) -> Result<ClockSeen, String>;

    /// Makes every node's wall clock stand still at this Unix time. Healing does not undo that.
    fn hold_all(&self, _ns: i64) -> Result<(), String> {
        unsupported("clocks that stand still")
    }
}

/// The CPU time and memory of real processes.
pub trait Resources: Sync {
    /// Total CPU time of the node's running processes; zero if the node is down.
    fn cpu_time(&self, node: NodeId) -> Result<Duration, String>;

    /// For CPU throttling: stops the node if `back` is true, and resumes it otherwise. Does nothing
    /// if the node is paused or down.
    fn hold_back(&self, node: NodeId, back: bool) -> Result<(), String>;

    /// Limits memory to the node's current usage, or removes the limit. Returns the usage in bytes.
    fn refuse_memory(&self, node: NodeId, refuse: bool) -> Result<u64, String>;
}

/// Changes the set of members.
pub trait Membership: Sync {
    /// Asks the other nodes to remove a stopped node and re-add it as an empty member. Returns
    /// their response. Fails if they refuse or the target does not support replacement.
    fn replace_member(&self, node: NodeId) -> BoxFuture<'_, Result<String, String>>;

    /// Asks the other nodes to remove a node from the cluster, and returns their response. The node
    /// may then exit. It is not started again until [`Restarts::start_as`] is called.
    fn remove_member(&self, _node: NodeId) -> BoxFuture<'_, Result<String, String>> {
        Box::pin(async { unsupported("removing members") })
    }

    /// The nodes that are out of the cluster, also after a join that has failed.
    fn outsiders(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// Waits until a new member does its part, as far as its clients can tell. Returns at once for
    /// any other node, and fails after the recovery deadline.
    fn until_joined(&self, _node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// A lock that keeps membership faults from overlapping when one takes longer than planned.
    fn membership_lock(&self) -> Option<Arc<tokio::sync::Mutex<()>>> {
        None
    }
}

/// Runs the commands of the target's own faults.
pub trait CustomFaults: Sync {
    /// Runs a command of a custom fault and returns its output. Fails unless the command succeeds.
    fn run_fault_step<'a>(
        &'a self,
        fault: &'a str,
        step: FaultStep,
        node: NodeId,
    ) -> BoxFuture<'a, Result<String, String>>;

    /// Whether the fault's evidence must change again when the fault ends.
    fn shows_its_end(&self, fault: &str) -> bool;

    /// Whether the fault is maintenance, which has only [`FaultStep::Begin`].
    fn is_maintenance(&self, fault: &str) -> bool;
}

/// Watches the file operations and logs of each node, and the requests between nodes.
pub trait Events: Sync {
    /// Waits for the `nth` such event, and holds its operation. Requires a virtual disk.
    fn on_file(&self, nodes: &[NodeId], event: &FileEvent, nth: u32) -> Result<Armed<'_>, String>;

    /// Waits for the `nth` new log line that contains the pattern.
    fn on_log(&self, nodes: &[NodeId], pattern: &str, nth: u32) -> Armed<'_>;

    /// Waits for the `nth` such event on all of the links together, and holds its request.
    fn on_request(
        &self,
        links: Vec<Link>,
        event: &RequestEvent,
        nth: u32,
    ) -> Result<BoxFuture<'_, HeldRequest>, String>;

    /// The requests so far, on the links that the plan's triggers watch.
    fn request_counts(&self) -> Vec<RequestCount>;

    /// The most connections whose requests are seen, if there have been more.
    fn exceeded_connection_limit(&self) -> Option<usize> {
        None
    }

    /// Counts the nodes' events under this [activity](FileCount::during) from now on.
    fn begin_activity(&self, nodes: &[NodeId], activity: Name);

    /// Ends the activity, either now or when the nodes have had time to recover.
    fn end_activity(&self, nodes: &[NodeId], activity: Name, must_recover: bool);

    /// The file operations so far. Empty without virtual disks.
    fn file_counts(&self) -> Vec<FileCount>;

    /// From now until the node's next start, its files count for [`Self::changed_files`].
    fn note_serving(&self, _node: NodeId) {}

    /// By class of files. `None` without virtual disks.
    fn changed_files(&self) -> Option<BTreeMap<String, FileChange<std::time::Instant>>> {
        None
    }
}

/// How a node is started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StartMode {
    /// With the target's normal command.
    #[default]
    Usual,
    /// With the `--upgrade-to` binaries.
    Upgraded,
    /// With the target's arguments for configuration drift.
    Drifted,
    /// As a new member of an existing cluster.
    Joining,
    /// The node stays down, because it is no longer a member.
    Removed,
}

/// One of a custom fault's commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultStep {
    Begin,
    Evidence,
    End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    Begin,
    End,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Contents {
    pub files: u64,
    pub bytes: u64,
}

impl AddAssign for Contents {
    fn add_assign(&mut self, more: Contents) {
        self.files += more.files;
        self.bytes += more.bytes;
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let files = counted(self.files as usize, "file");
        write!(f, "{files} ({})", counted(self.bytes as usize, "byte"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PowerCut {
    pub observed: String,
    /// Unsynced data was lost.
    pub forgot: bool,
    /// The node has written data since the load began and since its last power cut.
    pub was_written: bool,
    /// `None` if nothing was lost, or if the disk has no files.
    pub discarded: Option<Discarded>,
}

/// What has gone wrong with a node's disk.
#[derive(Debug, Clone, Default)]
pub struct DiskReport {
    /// The file operations that faults have hit so far.
    pub errors: u64,
    /// A fault that causes errors is active.
    pub is_failing: bool,
    /// A fault has failed an operation since the node started.
    pub has_failed: bool,
    pub has_exited_after_error: bool,
    pub is_damaged: bool,
    pub(crate) is_wiped: bool,
    /// The node is damaged or wiped, and has exited since a fault last started it.
    pub has_refused_to_run: bool,
    pub defects: Defects,
}

impl DiskReport {
    pub(crate) fn may_refuse_to_run(&self) -> bool {
        self.is_damaged || self.is_wiped
    }
}

/// A wall clock as seen from inside a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockSeen {
    /// How far the clock was ahead of the host's.
    pub offset_ns: i64,
    /// The number of the node's processes that use the clock.
    pub processes: usize,
}

/// Evidence that a node was paused.
#[derive(Debug, Clone, Copy)]
pub struct Pause {
    /// How many times the node had started before the pause. Used to detect a later restart.
    pub incarnation: u64,
    pub processes: usize,
    pub threads: usize,
}
