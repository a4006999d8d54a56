//! The nodes under test and their lifecycle.
//!
//! Only this module tracks whether a node is up, paused or down. Healing therefore needs no record
//! of injected faults: it inspects the current state and restores every node and link.

pub(crate) mod advice;
mod bring_up;
mod clocks;
mod command;
pub(super) mod containers;
mod deliberate;
mod disks;
mod events;
pub mod exec;
mod exits;
mod first_start;
pub mod hosts;
pub mod log;
mod member;
mod mistakes;
pub(super) mod modes;
mod network;
mod nodes;
pub(super) mod on_demand;
mod probe;
mod recovering;
mod replace;
mod sdk;
mod start_order;
mod starts;
mod suite;
mod supplied;
mod system;
mod testbed;
pub(super) mod view;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::task::block_in_place;

pub use super::drive::{Deployment, Ending};
use super::images::Images;
use super::log_search::LogSearch;
use super::log_watch::{LogWatch, Watching};
use crate::faults::Needs;
use crate::host::claim::Claim;
use crate::host::disk::Disk;
use crate::host::fabric::Fabric;
use crate::host::plain_path::{Alias, PlainPath};
use crate::host::process::{Spawn, User};
use crate::host::sandbox::{has_own_mounts, shared_memory};
use crate::runner::demands::Desk;
use crate::targets::Target;
use crate::targets::access::Access;
use crate::targets::description::{ClientKind, ClientPlacement};
use crate::targets::location::{ClientLocation, Network};
use crate::targets::place::Place;
use crate::topology::Topology;
use crate::topology::node::NodeId;
use crate::verdict::logs::failure::FailureOutput;

use clocks::Clocks;
use containers::Containers;
use disks::Disks;
use member::Member;
use network::Clients;
use nodes::Nodes;
use sdk::Sdk;

/// The real processes of one target. Each node has its own network namespace.
pub struct Cluster {
    fabric: Arc<Fabric>,
    clocks: Arc<Clocks>,
    containers: Containers,
    disks: Disks,
    sdk: Sdk,
    target: Target,
    members: Vec<Member>,
    topology: Topology,
    /// What start-up is waiting for.
    awaited: Mutex<Option<String>>,
    /// The output of the last process that did not become ready.
    failed_start: Mutex<FailureOutput>,
    /// How long the cluster took to start.
    started_in: Mutex<Duration>,
    membership: Arc<tokio::sync::Mutex<()>>,
    addresses: Arc<[Ipv4Addr]>,
    access: Arc<Access>,
    /// The network that workload clients connect from.
    clients: Arc<dyn Network>,
    /// The network used for monitoring. It reaches every node regardless of partitions.
    watch: Arc<dyn Network>,
    /// Whether the nodes outlast their run.
    is_kept: AtomicBool,
    /// Lasts until the nodes are stopped.
    log_watch: Mutex<Option<Watching>>,
    log_search: Arc<LogSearch>,
    pub(super) desk: Desk,
    keeps_starts: AtomicBool,
    began: SystemTime,
    advice: Mutex<Vec<advice::Advice>>,
    /// Set if the target has `data-paths`.
    scratch: Option<Claim>,
    /// Holds the directories of the members. It must be dropped after the disks.
    dir: Arc<PlainPath>,
}

impl Cluster {
    /// Creates a cluster without starting it. Each node has a directory of its name in `dir`.
    /// `needs` decides whether nodes get fake clocks and virtual disks.
    pub fn new(
        fabric: Arc<Fabric>,
        target: Target,
        dir: &Path,
        needs: Needs,
    ) -> Result<Cluster, String> {
        Cluster::with_images(fabric, target, &Images::default(), dir, needs)
    }

    /// Like [`Cluster::new`], for a target that may have containers.
    pub fn with_images(
        fabric: Arc<Fabric>,
        target: Target,
        images: &Images,
        dir: &Path,
        needs: Needs,
    ) -> Result<Cluster, String> {
        // No hard link crosses a mount, and a user's `init` may make one. A container's root cannot
        // be below a shared mount.
        let may_mount =
            has_own_mounts() && target.is_built_in && !target.description.has_containers();
        let alias = if may_mount { Alias::Mount } else { Alias::Link };
        let dir = Arc::new(PlainPath::of(dir, alias));
        Cluster::in_dir(fabric, target, images, dir, needs)
    }

    fn in_dir(
        fabric: Arc<Fabric>,
        mut target: Target,
        images: &Images,
        dir: Arc<PlainPath>,
        needs: Needs,
    ) -> Result<Cluster, String> {
        containers::add_health_checks(&mut target, images);
        let description = &target.description;
        fabric.leave_out(&description.missing_links())?;
        let nodes = NodeId::all(fabric.nodes());
        let member = |node| {
            Member::new(
                description.name_of(node),
                &dir,
                description.processes(node).len(),
            )
        };
        let members = nodes.clone().map(member).collect::<Result<Vec<_>, _>>()?;
        let topology = description.topology(members.len());
        let sdk = Sdk::new(&target, &members)?;
        let probes_are_load = description.client == ClientKind::Health && target.suite.is_none();
        let network = |placement, is_unrelayed| -> Arc<dyn Network> {
            Arc::new(Clients {
                fabric: Arc::clone(&fabric),
                placement,
                is_unrelayed,
                logs: members.iter().map(|it| it.dir().to_owned()).collect(),
                env: sdk.env(NodeId::CLIENTS, false),
            })
        };
        let addresses: Arc<[_]> = nodes.map(|node| fabric.address(node)).collect();
        let disks = Disks::new(&members, needs, target.disk_model);
        let mut cluster = Cluster {
            clients: network(target.description.clients, false),
            watch: network(ClientPlacement::Outside, !probes_are_load),
            access: target.access(&addresses)?,
            addresses,
            containers: Containers::new(&target, images, &fabric, (&members, &disks), &sdk)?,
            began: SystemTime::now(),
            advice: Mutex::default(),
            scratch: view::scratch(&target.description)?,
            disks,
            sdk,
            clocks: Arc::new(Clocks::new(fabric.nodes(), needs.clocks)),
            fabric,
            target,
            members,
            dir,
            topology,
            awaited: Mutex::default(),
            failed_start: Mutex::default(),
            started_in: Mutex::default(),
            membership: Arc::default(),
            is_kept: AtomicBool::new(false),
            log_watch: Mutex::default(),
            log_search: Arc::default(),
            desk: Desk::default(),
            keeps_starts: AtomicBool::new(false),
        };
        let logs = cluster.all().flat_map(|node| cluster.all_logs(node));
        cluster.log_search = Arc::new(LogSearch::new(&cluster.target.description.log, logs));
        Ok(cluster)
    }

    /// The nodes will run until [`Cluster::stop`], not only until the end of their run.
    pub(super) fn keep_running(&self) {
        self.is_kept.store(true, Ordering::Relaxed);
    }

    pub fn all(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        NodeId::all(self.members.len())
    }

    fn place(&self, node: NodeId) -> Place<'_> {
        let data = self.members[node.0].plain_data();
        self.target.place(node, &self.addresses, data)
    }

    fn location(&self, node: NodeId, network: &Arc<dyn Network>) -> ClientLocation {
        ClientLocation {
            node,
            addresses: Arc::clone(&self.addresses),
            network: Arc::clone(network),
            access: Arc::clone(&self.access),
        }
    }

    fn start_process(&self, node: NodeId, process: usize) -> Result<(), String> {
        if !self.is_member(node) || !self.members[node.0].lock().must_start(process) {
            return Ok(());
        }
        // Let the clients continue on other threads while this thread blocks.
        block_in_place(|| self.start_stopped(node, process))
    }

    fn start_stopped(&self, node: NodeId, process: usize) -> Result<(), String> {
        self.disks.check(node)?;
        self.make_ready_to_start(node, process)?;
        let member = &self.members[node.0];
        let removed: Vec<NodeId> = self.all().filter(|node| !self.is_member(*node)).collect();
        let mut state = member.lock();
        let mut place = self.place(node);
        place.removed = &removed;
        let kind = &self.target.description.processes(node)[process];
        let (command, inside) = match self.container_start(&place, state.mode) {
            Some((command, inside)) => (command, Some(inside)),
            None => {
                let is_first = !state.has_joined;
                (
                    self.target
                        .start_command(kind, &place, state.mode, is_first)?,
                    None,
                )
            }
        };
        let is_last = process + 1 == self.target.description.processes(node).len();
        let mode = state.mode;
        // A crash state of a first start does not say which of the two commands it needs.
        let is_settled = state.has_joined || kind.first_command.is_none();
        state.modes.note_start(mode, is_last && is_settled);
        let [stdout, stderr] = self.logs(node, process);
        let log_starts = [&stdout, &stderr].map(|log| log.metadata().map_or(0, |log| log.len()));
        if let Some(disk) = self.disks.of(node) {
            disk.tripwires().start();
            if state.is_down() {
                disk.health().forget_failures();
            }
        }
        let spawn = Spawn {
            view: self.view(node, &command.program),
            program: command.program,
            args: command.args,
            env: [command.env, self.sdk.env(node, inside.is_some())].concat(),
            cwd: Some(place.data.to_owned()),
            namespace: self.fabric.namespace(node),
            diversion: self.fabric.diversion(node),
            syncs: self.disks.of(node).and_then(Disk::syncs),
            stdout: Some(stdout),
            stderr: Some(stderr),
            clock: self.clocks.of(node),
            user: self.user(node, process)?,
        };
        let cannot = |error| format!("cannot start {}: {error}", self.name(node, process));
        let started = match self.target.libraries.get(node.0) {
            None => spawn.start_maybe_in(inside.as_ref()).map_err(cannot)?,
            Some(library) => {
                self.keep_files_of_start();
                let (started, input, output) = spawn.start_piped().map_err(cannot)?;
                library.attach(network::pipes(input, output, Box::new(()))?, place.data);
                started
            }
        };
        state.started(process, started, log_starts);
        Ok(())
    }

    /// The user that the process appears to run as. A container has its own users.
    fn user(&self, node: NodeId, process: usize) -> Result<Option<User>, String> {
        let user = self.target.description.processes(node)[process]
            .user
            .as_deref();
        let user = user.filter(|_| self.target.description.container(node).is_none());
        user.map_or(Ok(None), User::named)
    }

    /// Paths of the process's stdout and stderr logs.
    fn logs(&self, node: NodeId, process: usize) -> [PathBuf; 2] {
        let prefix = match self.target.description.processes(node)[process]
            .name
            .as_str()
        {
            "" => String::new(),
            name => format!("{name}-"),
        };
        let dir = self.members[node.0].dir();
        ["stdout.log", "stderr.log"].map(|log| dir.join(format!("{prefix}{log}")))
    }

    fn all_logs(&self, node: NodeId) -> impl Iterator<Item = PathBuf> {
        let processes = 0..self.target.description.processes(node).len();
        processes.flat_map(move |process| self.logs(node, process))
    }

    /// The name of a process in messages: `NAME of n1`, or just `n1` for an unnamed process.
    fn name(&self, node: NodeId, process: usize) -> String {
        let kind = &self.target.description.processes(node)[process];
        let node = self.topology.name(node);
        match kind.name.as_str() {
            "" => node,
            name => format!("{name} of {node}"),
        }
    }

    /// Kills the node. A file operation that a trigger holds does not complete.
    fn kill_node(&self, node: NodeId) -> Result<Option<String>, String> {
        let mut state = self.members[node.0].lock();
        if let Some(tripwires) = self.disks.tripwires(node).filter(|it| it.stop()) {
            // The node must not see the operation fail. A pause would not do, because its signal
            // may go to the thread that is held.
            state.begin_to_kill();
            tripwires.release(false);
        }
        let killed = state.kill()?;
        state.is_held_down |= killed.is_some();
        Ok(killed)
    }

    /// Returns the result of the target's `stop` command, if it has one.
    pub fn stop(&self) -> Option<Result<(), String>> {
        let stop_command = self.run_stop_commands();
        for node in self.all() {
            if let Err(error) = self.kill_node(node) {
                tracing::warn!("{error}");
            }
        }
        if self.target.description.has_containers() || self.disks.check_virtual().is_ok() {
            self.end_commands();
            self.containers.finish();
            self.disks.finish();
        }
        self.sdk.finish();
        shared_memory::clear();
        drop(self.log_watch.lock().take());
        stop_command
    }
}

impl Deployment for Cluster {
    fn until_ready(&self, within: Duration) -> BoxFuture<'_, Result<Duration, String>> {
        Box::pin(self.bring_up(within))
    }

    fn awaited(&self) -> Option<String> {
        self.awaited.lock().clone()
    }

    fn addresses(&self) -> Vec<(String, Ipv4Addr)> {
        let names = self.members.iter().map(Member::name);
        // On the loopback fabric, the clients' address may be everyone's.
        let clients = Some(self.fabric.hub_address()).filter(|it| *it != Ipv4Addr::LOCALHOST);
        let clients = clients.map(|address| ("clients".to_owned(), address));
        let nodes = names.zip(self.addresses.iter().copied());
        clients.into_iter().chain(nodes).collect()
    }

    fn watch_logs(&self, mut watch: LogWatch) -> std::io::Result<Option<Watching>> {
        watch.search = Arc::clone(&self.log_search);
        *self.log_watch.lock() = Some(watch.in_background()?);
        Ok(None)
    }

    fn end_commands(&self) {
        for member in &self.members {
            drop(member.commands.end_all());
        }
    }

    fn poll_interval(&self) -> Option<Duration> {
        Some(Duration::from_millis(250))
    }

    fn poll(&self) {
        self.renew_clocks();
        self.watch();
        self.end_first_starts();
        self.sdk.catch_up();
    }

    fn finish(&self) -> Ending {
        let mut crashes = self.crashes_in_order();
        crashes.extend(self.logged_failures(&crashes));
        self.advise_at_the_end();
        // The nodes are stopped one by one, which their assertions need not expect.
        self.sdk.catch_up();
        self.sdk.inbox.close();
        let stop_command = if self.is_kept.load(Ordering::Relaxed) { None } else { self.stop() };
        let first = crashes.first().map(|it| it.output.clone());
        Ending {
            noticed: crashes.iter().map(member::Crash::as_noticed).collect(),
            failure_output: first.unwrap_or_else(|| self.failed_start.lock().clone()),
            crashes: crashes.into_iter().map(|it| it.message).collect(),
            damage: None,
            stop_command,
        }
    }
}
