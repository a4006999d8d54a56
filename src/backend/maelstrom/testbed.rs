//! Injects faults into Maelstrom nodes and their network.

use std::time::Duration;

use super::cluster::Cluster;
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::Imposed;
use crate::faults::testbed::{Links, Pause, Processes, Testbed};
use crate::topology::Topology;
use crate::topology::node::NodeId;

impl Testbed for Cluster {
    fn topology(&self) -> Topology {
        self.router().nodes.topology.clone()
    }

    fn heal_all(&self) -> Result<(), String> {
        let mut router = self.router();
        router.network.lift(None);
        router.nodes.topology.clone().nodes().try_for_each(|node| {
            router.start(node);
            router.resume(node)
        })
    }

    fn clients_keep_to_their_node(&self) -> bool {
        true
    }

    fn recovery_deadline(&self) -> Duration {
        super::RECOVERY
    }
}

impl Processes for Cluster {
    fn kill(&self, node: NodeId) -> Result<Option<String>, String> {
        let status = self.router().kill(node)?;
        Ok(status.map(|status| format!("{node} exited ({status})")))
    }

    fn start(&self, node: NodeId) -> Result<(), String> {
        self.router().start(node);
        Ok(())
    }

    fn pause(&self, node: NodeId) -> Result<Option<Pause>, String> {
        self.router().pause(node)
    }

    fn is_paused(&self, node: NodeId, pause: &Pause) -> bool {
        let node = &self.router().nodes[node];
        node.is_paused && node.starts == pause.incarnation
    }

    fn resume(&self, node: NodeId, pause: &Pause) -> Result<bool, String> {
        if !self.is_paused(node, pause) {
            return Ok(false);
        }
        self.router().resume(node).map(|()| true)
    }
}

impl Links for Cluster {
    fn impose(&self, links: &[Link], conditions: &Conditions) -> Result<Imposed, String> {
        Ok(self.router().network.impose(links, conditions))
    }

    fn lift(&self, imposed: Imposed) {
        self.router().network.lift(Some(imposed));
    }

    fn is_cut(&self, link: Link) -> bool {
        self.router().network.is_cut(link)
    }

    fn counters(&self, link: Link) -> LinkCounters {
        self.router().network.counters(link)
    }

    /// Some exercises are best solved without any message between the nodes.
    fn may_stay_idle(&self) -> bool {
        true
    }
}
