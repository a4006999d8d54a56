//! Arms a trigger in a running cluster.

use std::time::Duration;

use super::testbed::Testbed;
use super::trigger::{Armed, Event, Fired, Trigger};
use crate::topology::node::NodeId;

const LEADER_POLL: Duration = Duration::from_millis(20);

impl Trigger {
    /// Starts to watch the nodes. `named` are the nodes of the fault.
    pub fn arm<'a>(&self, testbed: &'a dyn Testbed, named: &[NodeId]) -> Result<Armed<'a>, String> {
        let named = Vec::from_iter(named.iter().copied().filter(|it| *it != NodeId::CLIENTS));
        let nodes = match (&self.of[..], &named[..]) {
            ([], []) => testbed.topology().nodes().collect(),
            ([], nodes) | (nodes, _) => nodes.to_vec(),
        };
        match &self.event {
            Event::File(event) => testbed.events()?.on_file(&nodes, event, self.nth),
            Event::Log(pattern) => Ok(testbed.events()?.on_log(&nodes, pattern, self.nth)),
            // A fault on one node is usually meant to follow any election.
            Event::Leader => Ok(Box::pin(new_leader(testbed, self.of.clone(), self.nth))),
        }
    }
}

/// Waits until the leadership has gone to one of the nodes `nth` times. No nodes means any node.
async fn new_leader(testbed: &dyn Testbed, nodes: Vec<NodeId>, mut nth: u32) -> Fired {
    let mut last = testbed.leader().await;
    loop {
        tokio::time::sleep(LEADER_POLL).await;
        let Some(node) = testbed.leader().await.filter(|now| last != Some(*now)) else {
            continue;
        };
        last = Some(node);
        nth -= u32::from(nodes.is_empty() || nodes.contains(&node));
        if nth == 0 {
            let (event, held) = ("after its election".to_owned(), None);
            return Fired { node, event, held };
        }
    }
}
