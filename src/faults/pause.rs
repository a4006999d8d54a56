//! Pauses: SIGSTOP, then SIGCONT. Models a long garbage collection or a stalled virtual machine.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::effects::{Data, Declaration, Effects, Links, Members, Process};
use super::evidence::{Evidence, Injected, Injection};
use super::selector::SelectedNodes;
use super::testbed::{Pause as Stopped, Testbed};
use super::{Family, Mode, Outage, Scope};
use crate::topology::node::NodeId;

pub const FAMILY: Family = Family {
    name: "pause",
    about: "pause nodes with SIGSTOP, then resume them with SIGCONT",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nodes, inject)],
    bearable: true,
    usual: &["one", "minority", "majority", "all", "leader"],
};

const EFFECTS: Effects = Effects {
    process: Process::Paused,
    restart: None,
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[],
    device: None,
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(&FAMILY, &[("", EFFECTS)]);

/// Pauses the selected nodes. Fails if none is running.
fn inject(testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
    let mut paused = Paused {
        testbed: Arc::clone(testbed),
        nodes: Vec::new(),
    };
    for &node in &selected.nodes {
        if let Some(pause) = testbed.pause(node)? {
            paused.nodes.push((node, pause));
        }
    }
    if paused.nodes.is_empty() {
        return Err(format!(
            "{} already down or paused",
            selected.nodes_in_words
        ));
    }
    Ok(Box::new(paused))
}

struct Paused {
    testbed: Arc<dyn Testbed>,
    nodes: Vec<(NodeId, Stopped)>,
}

impl Injected for Paused {
    fn what(&self) -> String {
        let nodes: Vec<NodeId> = self.nodes.iter().map(|(node, _)| *node).collect();
        format!("pause {}", self.testbed.topology().names(&nodes))
    }

    fn silenced(&self) -> Vec<NodeId> {
        let nodes = self.nodes.iter();
        let still = nodes.filter(|(node, pause)| self.testbed.is_paused(*node, pause));
        still.map(|(node, _)| *node).collect()
    }

    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence> {
        Box::pin(async move {
            let mut observed = Vec::new();
            for (node, pause) in &self.nodes {
                let Stopped {
                    processes, threads, ..
                } = pause;
                let was_killed = match self.testbed.resume(*node, pause) {
                    Ok(still_paused) => !still_paused,
                    Err(error) => {
                        tracing::warn!("{error}");
                        false
                    }
                };
                let node = self.testbed.name(*node);
                let killed = if was_killed { ", then killed" } else { "" };
                observed.push(format!(
                    "every thread of {node} was stopped (processes: {processes}, threads: \
                     {threads}){killed}"
                ));
            }
            Evidence::installed(observed.join("; "))
        })
    }
}
