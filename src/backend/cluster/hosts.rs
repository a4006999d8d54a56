//! A cluster that is already running. Each node is a host on which a root shell can be opened.
//!
//! Every fault is sent together with a timer that undoes it, so a host heals itself if the
//! controller dies or loses its connection. Nothing is installed on the hosts.
//! `docs/guide/existing-hosts.md` is the user's guide.

mod clients;
mod commands;
mod engine;
mod host;
mod links;
mod processes;
mod readiness;
mod rules;
mod safety;
mod shell;
mod survey;
mod testbed;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use faultbench_checkers::expiring::Tolerance;
use faultbench_workloads::{Call, Workload};
use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};

use super::network::CLIENT_LOG;
use super::nodes::Nodes;
use super::{Deployment, Ending, log};
use crate::faults::link::impositions::ActiveConditions;
use crate::plan::Plan;
use crate::runner::checks::CheckRules;
use crate::runner::client::{Client, Refusals, System};
use crate::targets::access::Access;
use crate::targets::description::ClientKind;
use crate::targets::location::ClientLocation;
use crate::targets::template::Template;
use crate::targets::{self, Target};
pub use crate::text::shell::Output;
use crate::topology::node::NodeId;
use clients::Direct;
pub use commands::PendingEnd;
pub use host::Host;
use host::on_each;
use links::Table;
use processes::Store;
use survey::Survey;

/// The margin added to the duration of the plan's longest fault to get `Hosts::lifetime`.
const LIFETIME_MARGIN: Duration = Duration::from_secs(15);

/// The hosts of one run. All vectors are indexed by node.
pub struct Hosts {
    target: Target,
    workload: Box<dyn Workload>,
    hosts: Vec<Host>,
    surveys: Vec<Survey>,
    /// The addresses that clients connect to.
    addresses: Arc<[Ipv4Addr]>,
    access: Arc<Access>,
    clients: Arc<Direct>,
    /// The time after which a host ends a fault by itself.
    lifetime: Duration,
    conditions: Mutex<ActiveConditions>,
    /// The scheduled `end` command of each active custom fault, with the fault's name and node.
    pending_ends: Mutex<Vec<(String, NodeId, PendingEnd)>>,
    tables: Vec<Mutex<Table>>,
    stores: Vec<Mutex<Store>>,
    /// If set, the next fault that ends is reported as indeterminate, with this text as the reason.
    doubt: Mutex<Option<String>>,
}

impl Hosts {
    /// Opens a shell on each host and checks the host without changing it. Client programs write
    /// their logs below `logs`.
    pub fn open(plan: &Plan, logs: &Path) -> Result<Hosts, String> {
        let target = targets::build(&plan.setting)?;
        let description = &target.description;
        description.check_plan(plan)?;
        let host = |(node, name): (NodeId, &String)| {
            let shell = target.shell(node)?;
            let mut host = Host::new(node, name, shell, &target.run, description.port_of(node));
            host.node_name = description.name_of(node);
            Ok(host)
        };
        let named = NodeId::all(plan.setting.nodes).zip(&description.nodes.hosts);
        let hosts = named.map(host).collect::<Result<Vec<_>, String>>()?;
        let mut surveys = on_each(&hosts, |host| {
            let survey = Survey::of(host).map_err(|problem| {
                format!(
                    "cannot open a root shell on {problem}\n  both the login and `sudo -n` must \
                     work without a prompt; check your SSH keys and known hosts, or set `shell`"
                )
            })?;
            survey
                .problem(description, host.node)
                .map_or(Ok(survey), |problem| Err(format!("{host}: {problem}")))
        })?;
        survey::separate(&hosts, &mut surveys)?;
        let addresses = on_each(&hosts, |host| {
            surveys[host.node.0].client_address(host, description)
        })?;
        let durations = plan
            .faults
            .iter()
            .map(|fault| fault.end_ms.saturating_sub(fault.start_ms));
        let longest = Duration::from_secs(durations.max().unwrap_or(0).div_ceil(1000));
        let store = |survey: &Survey| {
            let mut store = Store::default();
            store.processes = survey.processes();
            Mutex::new(store)
        };
        Ok(Hosts {
            workload: plan.setting.workload().map_err(|error| error.to_string())?,
            access: target.access(&addresses)?,
            addresses: addresses.into(),
            clients: Arc::new(Direct {
                logs: hosts
                    .iter()
                    .map(|host| logs.join(&host.node_name))
                    .collect(),
            }),
            lifetime: longest + LIFETIME_MARGIN,
            conditions: Mutex::new(ActiveConditions::new(hosts.len())),
            tables: hosts.iter().map(|_| Mutex::default()).collect(),
            stores: surveys.iter().map(store).collect(),
            doubt: Mutex::default(),
            pending_ends: Mutex::default(),
            surveys,
            hosts,
            target,
        })
    }

    /// Describes each host and its store in one line.
    pub fn summary(&self) -> Vec<String> {
        let line = |host: &Host| {
            let program = self.surveys[host.node.0]
                .get("program")
                .unwrap_or("the store");
            let server = self.server(host.node);
            let unit = self.unit(host.node).map(|unit| format!(", run by {unit}"));
            format!("{host}: {program} at {server}{}", unit.unwrap_or_default())
        };
        self.hosts.iter().map(line).collect()
    }

    fn server(&self, node: NodeId) -> SocketAddr {
        SocketAddr::from((
            self.addresses[node.0],
            self.target.description.port_of(node),
        ))
    }

    fn doubt(&self, reason: String) {
        lock(&self.doubt).get_or_insert(reason);
    }
}

/// Takes a lock without stalling the clients, even if the lock's holder is waiting for a host.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    tokio::task::block_in_place(|| mutex.lock())
}

impl Nodes for Hosts {
    /// Long enough for a real network and a TLS handshake.
    const STATUS_WITHIN: Duration = Duration::from_secs(1);

    fn target(&self) -> &Target {
        &self.target
    }

    fn monitor(&self, node: NodeId) -> ClientLocation {
        ClientLocation {
            node,
            addresses: Arc::clone(&self.addresses),
            network: Arc::clone(&self.clients) as _,
            access: Arc::clone(&self.access),
        }
    }

    async fn output(
        &self,
        node: NodeId,
        argv: &[Template],
        within: Duration,
    ) -> Result<Output, String> {
        self.host(node)
            .run_limited(&self.command_line(node, argv, &[]), within)
    }

    async fn run_command(
        &self,
        node: NodeId,
        argv: &[Template],
        env: &[(&str, &str)],
    ) -> Result<(), String> {
        self.output_of(node, argv, env).map(drop)
    }
}

impl Deployment for Hosts {
    fn until_ready(&self, within: Duration) -> BoxFuture<'_, Result<Duration, String>> {
        Box::pin(async move {
            let start = Instant::now();
            self.run_everywhere(&self.target.description.wipe)?;
            for host in &self.hosts {
                self.until_node_serves(host.node).await?;
            }
            self.until_one_leads(within).await?;
            Ok(start.elapsed())
        })
    }

    fn addresses(&self) -> Vec<(String, Ipv4Addr)> {
        let names = self.hosts.iter().map(|host| host.node_name.clone());
        names.zip(self.addresses.iter().copied()).collect()
    }

    fn check_unused(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(self.check_keys_unused())
    }

    fn finish(&self) -> Ending {
        let restored = on_each(&self.hosts, |host| self.check_restored(host));
        let stop = &self.target.description.stop;
        let stop_command = (!stop.is_empty()).then(|| self.run_everywhere(stop));
        self.hosts.iter().for_each(Host::disconnect);
        let stores = self.stores.iter();
        let crashes = stores.flat_map(|store| lock(store).crashes.clone());
        Ending {
            noticed: Vec::new(),
            crashes: crashes.collect(),
            failure_output: Default::default(),
            damage: restored.err(),
            stop_command,
        }
    }
}

impl System for Hosts {
    fn connect(&self, node: NodeId) -> Box<dyn Client> {
        self.target.connect(self.monitor(node))
    }

    fn failover_time(&self) -> Option<Duration> {
        self.target.description.promised_failover
    }

    fn refusals(&self) -> Refusals {
        self.target.refusals()
    }

    fn complaints(&self, node: NodeId) -> Option<String> {
        let log = self.clients.logs[node.0].join(CLIENT_LOG);
        let is_program = matches!(self.target.description.client, ClientKind::Command(_));
        is_program.then(|| log::failure_excerpt(&[log]))
    }

    /// A store stays locked while it is being stopped, and a start takes longer than a call.
    fn may_have_ended(&self, node: NodeId, _since: std::time::Instant) -> bool {
        self.stores[node.0]
            .try_lock()
            .is_none_or(|store| store.down)
    }

    fn expiry(&self) -> Tolerance {
        self.target.description.expiry.tolerance()
    }

    fn supports(&self, call: &Call) -> bool {
        self.target.description.supports(call)
    }

    fn may_lose_writes(&self) -> bool {
        self.target.description.may_lose_writes()
    }

    fn checks(&self) -> Vec<CheckRules> {
        self.target.description.checks(&self.target.workload)
    }

    fn run_check<'a>(
        &'a self,
        name: &'a str,
        node: NodeId,
    ) -> BoxFuture<'a, Result<Output, String>> {
        Box::pin(self.check_output(name, node))
    }

    fn settle(&self, within: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let others = self.hosts.iter().map(|host| host.node);
            for node in others.filter(|node| !self.target.description.serves_clients(*node)) {
                self.until_node_serves(node).await?;
            }
            self.until_settled(within).await
        })
    }
}
