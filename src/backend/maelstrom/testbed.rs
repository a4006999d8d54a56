//! Injects faults into Maelstrom nodes and their network.

use std::io;
use std::time::Duration;

use futures_util::future::BoxFuture;

use super::cluster::Cluster;
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::Imposed;
use crate::faults::testbed::{Pause, StartMode, Testbed};
use crate::topology::node::NodeId;

impl Testbed for Cluster {
    /// The error for any fault outside [`super::FAMILIES`].
    fn unsupported(&self, _faults: &str) -> String {
        "Maelstrom nodes do not support this fault".to_owned()
    }

    fn nodes(&self) -> usize {
        self.router().nodes.len()
    }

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
        let node = &self.router().nodes[node.0];
        node.is_paused && node.starts == pause.incarnation
    }

    fn resume(&self, node: NodeId, pause: &Pause) -> Result<bool, String> {
        if !self.is_paused(node, pause) {
            return Ok(false);
        }
        self.router().resume(node).map(|()| true)
    }

    fn impose(&self, links: &[Link], conditions: &Conditions) -> Result<Imposed, String> {
        Ok(self.router().network.conditions.impose(links, conditions))
    }

    fn lift(&self, imposed: Imposed) {
        self.router().network.conditions.lift(imposed);
    }

    fn is_cut(&self, link: Link) -> bool {
        self.router().network.conditions.of(link).cut
    }

    fn counters(&self, link: Link) -> LinkCounters {
        self.router().network.counters(link)
    }

    fn probe(&self, links: &[Link]) -> io::Result<()> {
        for link in links {
            self.router().network.drops(*link);
        }
        Ok(())
    }

    fn heal_all(&self) -> Result<(), String> {
        let mut router = self.router();
        router.network.conditions.lift_all();
        NodeId::all(router.nodes.len()).try_for_each(|node| {
            router.start(node);
            router.resume(node)
        })
    }

    fn clients_keep_to_their_node(&self) -> bool {
        true
    }

    fn leader(&self) -> BoxFuture<'_, Option<NodeId>> {
        Box::pin(async { None })
    }

    fn tells_leaders_every(&self) -> Option<Duration> {
        None
    }

    fn leads(&self, _: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(async { false })
    }

    fn recovery_deadline(&self) -> Duration {
        super::RECOVERY
    }

    fn until_serves(&self, _: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err(self.unsupported("restarts")) })
    }

    fn stop(&self, _: NodeId) -> Result<Option<String>, String> {
        Err(self.unsupported("restarts"))
    }

    fn start_as(&self, _: NodeId, _: StartMode) -> Result<(), String> {
        Err(self.unsupported("restarts"))
    }

    fn commands(&self, _: NodeId) -> Result<Vec<String>, String> {
        Err(self.unsupported("restarts"))
    }
}
