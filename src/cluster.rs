//! The nodes under test and their lifecycle.
//!
//! Only this module tracks whether a node is up, paused or down. Healing therefore needs no record
//! of injected faults: it inspects the current state and restores every node and link.

mod bring_up;
mod clocks;
mod command;
mod disks;
mod first_start;
mod hooks;
mod log;
mod member;
mod network;
mod probe;
mod testbed;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::task::block_in_place;

use crate::faults::Needs;
use crate::faults::testbed::Testbed;
use crate::host::fabric::Fabric;
use crate::host::process::{Spawn, User};
use crate::node::NodeId;
use crate::runner::client::{Client, System};
use crate::targets::description::{ClientKind, ClientPlacement};
use crate::targets::seat::{ClientLocation, Network};
use crate::targets::{NodeStatus, Target};

use clocks::Clocks;
use disks::Disks;
use member::Member;
use network::Clients;

/// The real processes of one target. Each node has its own network namespace.
pub struct Cluster {
    fabric: Arc<Fabric>,
    clocks: Arc<Clocks>,
    disks: Disks,
    target: Target,
    members: Vec<Member>,
    addresses: Arc<[Ipv4Addr]>,
    /// The network that workload clients connect from.
    clients: Arc<dyn Network>,
    /// The network used for monitoring. It reaches every node regardless of partitions.
    watch: Arc<dyn Network>,
}

/// Timeout for a status request. A healthy node always responds sooner.
const STATUS_WITHIN: Duration = Duration::from_millis(300);

impl Cluster {
    /// Creates a cluster without starting it. Node `n1` keeps its data and logs in `dir/n1`.
    /// `needs` decides whether nodes get fake clocks and virtual disks.
    pub fn new(
        fabric: Arc<Fabric>,
        target: Target,
        dir: &Path,
        needs: Needs,
    ) -> Result<Cluster, String> {
        let processes = target.description.process.len();
        let nodes = NodeId::all(fabric.nodes());
        let member = |node: NodeId| Member::new(node, dir.join(node.to_string()), processes);
        let members = nodes.clone().map(member).collect::<Result<Vec<_>, _>>()?;
        let network = |seating| -> Arc<dyn Network> {
            Arc::new(Clients {
                fabric: Arc::clone(&fabric),
                seating,
                logs: dir.to_owned(),
            })
        };
        Ok(Cluster {
            clients: network(target.description.clients),
            watch: network(ClientPlacement::Outside),
            addresses: nodes.map(|node| fabric.address(node)).collect(),
            disks: Disks::new(&members, needs),
            clocks: Arc::new(Clocks::new(fabric.nodes(), needs.clocks)),
            fabric,
            target,
            members,
        })
    }

    pub fn all(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        NodeId::all(self.members.len())
    }

    fn seat(&self, node: NodeId, network: &Arc<dyn Network>) -> ClientLocation {
        ClientLocation {
            node,
            addresses: Arc::clone(&self.addresses),
            network: Arc::clone(network),
        }
    }

    /// Asks every node for its status. A node's entry is `None` if the node does not respond.
    async fn statuses(&self) -> Vec<Option<NodeStatus>> {
        futures_util::future::join_all(self.all().map(|node| self.status(node))).await
    }

    async fn status(&self, node: NodeId) -> Option<NodeStatus> {
        let seat = self.seat(node, &self.watch);
        let status = self.target.status(&seat);
        let answer = tokio::time::timeout(STATUS_WITHIN, status).await;
        answer.ok().flatten()
    }

    fn start_process(&self, node: NodeId, process: usize) -> Result<(), String> {
        if self.members[node.0].lock().runs(process) {
            return Ok(());
        }
        // Let other threads keep running clients while this one blocks.
        block_in_place(|| self.start_stopped(node, process))
    }

    fn start_stopped(&self, node: NodeId, process: usize) -> Result<(), String> {
        self.disks.check(node)?;
        self.make_ready_to_start(node, process)?;
        let member = &self.members[node.0];
        let mut state = member.lock();
        let data = member.data();
        let place = self.target.place(node, &self.addresses, &data);
        let kind = &self.target.description.process[process];
        let command = self.target.start_command(kind, &place, state.manner)?;
        let [stdout, stderr] = self.logs(node, process);
        let started = Spawn {
            program: command.program,
            args: command.args,
            env: command.env,
            cwd: Some(data),
            namespace: self.fabric.namespace(node),
            diversion: self.fabric.diversion(node),
            stdout: Some(stdout),
            stderr: Some(stderr),
            clock: self.clocks.of(node),
            user: self.user(process)?,
        }
        .start()
        .map_err(|error| format!("cannot start {}: {error}", self.name(node, process)))?;
        state.started(process, started);
        Ok(())
    }

    /// The user that the process appears to run as.
    fn user(&self, process: usize) -> Result<Option<User>, String> {
        let user = self.target.description.process[process].user.as_deref();
        user.map_or(Ok(None), User::named)
    }

    /// Paths of the process's stdout and stderr logs.
    fn logs(&self, node: NodeId, process: usize) -> [PathBuf; 2] {
        let prefix = match self.target.description.process[process].name.as_str() {
            "" => String::new(),
            name => format!("{name}-"),
        };
        let dir = self.members[node.0].dir();
        ["stdout.log", "stderr.log"].map(|log| dir.join(format!("{prefix}{log}")))
    }

    /// The name of a process in messages: `NAME of n1`, or just `n1` for an unnamed process.
    fn name(&self, node: NodeId, process: usize) -> String {
        match self.target.description.process[process].name.as_str() {
            "" => node.to_string(),
            name => format!("{name} of {node}"),
        }
    }

    /// Records unexpected process exits as crashes. An exit is only logged if a disk or memory
    /// fault is active on the process's node.
    pub fn watch(&self) {
        for (node, crash) in self.ended() {
            if self.disks.is_sick(node) || self.members[node.0].lock().starved {
                tracing::info!("{crash}");
                continue;
            }
            tracing::warn!("{crash}");
            self.members[node.0].lock().crashes.push(crash);
        }
    }

    /// Describes each unexpected exit since the last call, with a log excerpt.
    fn ended(&self) -> Vec<(NodeId, String)> {
        let mut all = Vec::new();
        for node in self.all() {
            for (process, ended) in self.members[node.0].lock().ended() {
                let logs = self.logs(node, process);
                let name = self.name(node, process);
                let (log, said) = (log::written(&logs).display(), log::failure_excerpt(&logs));
                let crash = format!("{name} exited unexpectedly: {ended}; see {log}{said}");
                all.push((node, crash));
            }
        }
        all
    }

    pub fn crashes(&self) -> Vec<String> {
        let crashes = self.members.iter().map(|m| m.lock().crashes.clone());
        crashes.collect::<Vec<_>>().concat()
    }

    pub fn stop(&self) {
        // The cluster is shutting down, so ignore exits since the last poll.
        self.ended();
        self.run_stop_commands();
        for node in self.all() {
            if let Err(error) = self.kill(node) {
                tracing::warn!("{error}");
            }
        }
    }
}

impl System for Cluster {
    fn nodes(&self) -> usize {
        self.members.len()
    }

    fn connect(&self, node: NodeId) -> Box<dyn Client> {
        self.target.connect(self.seat(node, &self.clients))
    }

    fn complaints(&self, node: NodeId) -> Option<String> {
        let log = self.members[node.0].dir().join(network::CLIENT_LOG);
        let is_program = matches!(self.target.description.client, ClientKind::Command(_));
        is_program.then(|| log::failure_excerpt(&[log]))
    }

    fn settle(&self, within: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            if self.target.says_leader() {
                self.until_one_leads(within).await?;
            }
            self.until_caught_up(within).await
        })
    }
}
