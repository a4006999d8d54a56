//! What the runner's clients and checks ask of the cluster.

use std::time::Duration;

use faultbench_checkers::expiring::Tolerance;
use faultbench_workloads::{Call, Outcome};
use futures_util::future::BoxFuture;

use super::nodes::Nodes;
use super::{Cluster, log, network};
use crate::runner::checks::CheckRules;
use crate::runner::client::spare_keys::SpareKeys;
use crate::runner::client::{
    Client, CpuUse, EndingRules, MaintainedBy, Mistake, Refusals, System, TestRun,
};
use crate::runner::demands::Desk;
use crate::runner::sdk::Inbox;
use crate::targets::description::{ClientKind, Probe};
use crate::targets::survey::Survey;
use crate::text::shell::Output;
use crate::topology::node::NodeId;

impl Cluster {
    pub(in crate::backend) fn survey(&self, keys: SpareKeys, op_timeout: Duration) -> Survey<'_> {
        let servers = self.topology.servers();
        let locations = servers.map(|node| self.location(node, &self.clients));
        Survey::new(&self.target, locations.collect(), keys, op_timeout)
    }
}

impl System for Cluster {
    fn connect(&self, node: NodeId) -> Box<dyn Client> {
        self.target.connect(self.location(node, &self.clients))
    }

    fn failover_time(&self) -> Option<Duration> {
        self.target.description.promised_failover
    }

    fn refusals(&self) -> Refusals {
        self.target.refusals()
    }

    fn complaints(&self, node: NodeId) -> Option<String> {
        let log = self.members[node.0].dir().join(network::CLIENT_LOG);
        let is_program = matches!(self.target.description.client, ClientKind::Command(_));
        is_program.then(|| log::failure_excerpt(&[log]))
    }

    fn load_begins(&self) {
        self.fabric.load_begins();
        self.disks.load_begins();
    }

    fn is_down_after_crash(&self, node: NodeId) -> bool {
        self.watch();
        let member = self.members[node.0].lock();
        member.exit.is_some() && !member.crashes.is_empty()
    }

    fn may_have_ended(&self, node: NodeId, since: std::time::Instant) -> bool {
        self.watch();
        let mut members = self.members.iter();
        let is_ending = self.members[node.0].lock().ending;
        is_ending || members.any(|member| member.lock().last_end >= Some(since))
    }

    fn cpu_use(&self, node: NodeId) -> Option<CpuUse> {
        Some(self.members[node.0].lock().cpu_use())
    }

    fn cpu_use_of_disks(&self) -> CpuUse {
        let [ran, waited] = crate::host::disk::scheduling();
        CpuUse { ran, waited }
    }

    fn cpu_use_of_late_commands(&self) -> CpuUse {
        let uses = self.members.iter().map(|it| it.commands.use_of_late());
        uses.fold(CpuUse::default(), CpuUse::and)
    }

    fn is_idle(&self, node: NodeId) -> bool {
        !self.members[node.0].lock().is_busy()
    }

    fn expiry(&self) -> Tolerance {
        self.target.description.expiry.tolerance()
    }

    fn supports(&self, call: &Call) -> bool {
        self.target.description.supports(call)
    }

    fn ending_rules(&self) -> EndingRules {
        self.target.description.ending_rules()
    }

    fn may_lose_writes(&self) -> bool {
        self.target.description.may_lose_writes()
    }

    fn is_library(&self) -> bool {
        self.library().is_some()
    }

    fn maintenance(&self) -> Vec<&'static str> {
        let all = self.target.description.maintenance.iter();
        let suiting = all.filter(|(_, it)| it.suits(&self.target.workload));
        suiting
            .filter(|(_, it)| it.check_size(self.members.len()).is_ok())
            .map(|(name, _)| crate::text::names::intern(name))
            .collect()
    }

    fn maintained_by(&self, name: &str) -> MaintainedBy {
        let work = self.target.description.maintenance.get(name);
        match work.and_then(|it| it.on.as_deref()) {
            None | Some("one" | "minority" | "majority" | "all") => MaintainedBy::AnyNode,
            Some("leader") => MaintainedBy::Leader,
            Some(_) => MaintainedBy::SomeNodes,
        }
    }

    fn inbox(&self) -> Option<&Inbox> {
        Some(&self.sdk.inbox)
    }

    fn desk(&self) -> Option<&Desk> {
        Some(&self.desk)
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

    fn run_test<'a>(
        &'a self,
        run: TestRun<'a>,
        kill: BoxFuture<'a, ()>,
    ) -> BoxFuture<'a, Result<Outcome, Mistake>> {
        Box::pin(self.desk.during_test(run.seed, self.test(run, kill)))
    }

    fn settle(&self, within: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            self.until_other_roles_serve(within).await?;
            self.until_settled(within).await
        })
    }

    fn is_probed(&self, node: NodeId) -> bool {
        let description = &self.target.description;
        let mut probes = description.processes(node).iter().flat_map(|it| &it.ready);
        description.client != ClientKind::Health && description.serves_clients(node)
            || !self.exposed(node).is_empty()
            || probes.any(|probe| !matches!(probe, Probe::None))
    }

    fn health(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(self.is_healthy(node, Duration::MAX))
    }
}
