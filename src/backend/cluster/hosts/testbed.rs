//! Implements [`Testbed`] for existing hosts.

use std::time::Duration;

use futures_util::future::BoxFuture;

use super::host::on_each;
use super::{Hosts, lock};
use crate::backend::cluster::nodes::Nodes;
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::Imposed;
use crate::faults::testbed::{
    CustomFaults, FaultStep, Leaders, Links, Moment, Pause, Processes, Restarts, StartMode, Testbed,
};
use crate::topology::Topology;
use crate::topology::node::NodeId;

impl Testbed for Hosts {
    fn topology(&self) -> Topology {
        self.target.description.topology(self.hosts.len())
    }

    fn hooks<'a>(
        &'a self,
        moment: Moment,
        family: &'a str,
        selected: &'a [NodeId],
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.run_hooks(moment, family, selected))
    }

    fn take_doubt(&self) -> Option<String> {
        lock(&self.doubt).take()
    }

    fn clients_keep_to_their_node(&self) -> bool {
        self.target.description.clients_keep_to_their_node()
    }

    fn recovery_deadline(&self) -> Duration {
        self.target.recovery_deadline
    }

    /// Undoes only this run's changes. A store that crashed stays down.
    fn heal_all(&self) -> Result<(), String> {
        let mut active = lock(&self.conditions);
        active.lift_all();
        let links = self.install(&active);
        drop(active);
        on_each(&self.hosts, |host| self.heal_store(host)).and(links)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn restarts(&self) -> Result<&dyn Restarts, String> {
        Ok(self)
    }

    fn custom_faults(&self) -> Result<&dyn CustomFaults, String> {
        Ok(self)
    }
}

impl Processes for Hosts {
    fn kill(&self, node: NodeId) -> Result<Option<String>, String> {
        self.stop_store(node, "KILL")
    }

    fn start(&self, node: NodeId) -> Result<(), String> {
        self.start_store(node)
    }

    fn pause(&self, node: NodeId) -> Result<Option<Pause>, String> {
        self.pause_store(node)
    }

    fn is_paused(&self, node: NodeId, pause: &Pause) -> bool {
        lock(&self.stores[node.0]).is_still(pause)
    }

    fn resume(&self, node: NodeId, pause: &Pause) -> Result<bool, String> {
        if !self.is_paused(node, pause) {
            return Ok(false);
        }
        self.resume_store(node).map(|()| true)
    }
}

impl Links for Hosts {
    fn impose(&self, links: &[Link], conditions: &Conditions) -> Result<Imposed, String> {
        self.impose_on_hosts(links, conditions)
    }

    fn lift(&self, imposed: Imposed) {
        let mut active = lock(&self.conditions);
        active.lift(imposed);
        if let Err(problem) = self.install(&active) {
            self.doubt(problem);
        }
    }

    fn is_cut(&self, link: Link) -> bool {
        lock(&self.conditions).of(link).cut
    }

    fn counters(&self, link: Link) -> LinkCounters {
        self.count(link)
    }
}

impl Leaders for Hosts {
    fn leader(&self) -> BoxFuture<'_, Option<NodeId>> {
        Box::pin(async { self.find_leader(&self.topology().leading()).await })
    }

    fn leader_of<'a>(&'a self, group: &'a Topology) -> BoxFuture<'a, Option<NodeId>> {
        Box::pin(self.find_leader(group))
    }

    fn polled_every(&self) -> Option<Duration> {
        self.leader_poll()
    }

    fn leads(&self, node: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(self.is_leader(node))
    }
}

impl Restarts for Hosts {
    fn stop(&self, node: NodeId) -> Result<Option<String>, String> {
        self.stop_store(node, "TERM")
    }

    fn start_as(&self, node: NodeId, mode: StartMode) -> Result<(), String> {
        match mode {
            StartMode::Usual => self.start_store(node),
            _ => Err("existing hosts do not support changes to the start command".to_owned()),
        }
    }

    fn until_serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            self.until_node_serves(node).await?;
            self.until_one_leads(self.recovery_deadline()).await
        })
    }

    /// Lists no commands: the start command never changes, and logging it could leak a password.
    fn commands(&self, _: NodeId) -> Result<Vec<String>, String> {
        Ok(Vec::new())
    }
}

impl CustomFaults for Hosts {
    fn run_fault_step<'a>(
        &'a self,
        fault: &'a str,
        step: FaultStep,
        node: NodeId,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(self.guarded_fault_step(fault, step, node))
    }

    fn is_maintenance(&self, fault: &str) -> bool {
        self.target.description.maintenance.contains_key(fault)
    }

    fn shows_its_end(&self, fault: &str) -> bool {
        self.target.description.shows_end_of(fault)
    }
}
