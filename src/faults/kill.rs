//! Kills nodes with SIGKILL, and restarts them on the same disk when the fault ends.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::effects::{Data, Declaration, Effects, Links, Members, Process, StartMode};
use super::evidence::{Evidence, Injected, Injection};
use super::loss::Discarded;
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Family, Mode, Outage, Scope};
use crate::topology::node::NodeId;

pub const FAMILY: Family = Family {
    name: "kill",
    about: "kill nodes with SIGKILL, then restart them on the same disk",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nodes, inject)],
    bearable: true,
    usual: &["one", "minority", "majority", "all", "leader"],
};

const EFFECTS: Effects = Effects {
    process: Process::Killed,
    restart: Some(StartMode::Usual),
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[],
    device: None,
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(&FAMILY, &[("", EFFECTS)]);

/// Fails if all selected nodes are already down.
fn inject(testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
    let kill = |node| testbed.kill(node);
    Ok(Box::new(Down::bring(FAMILY.name, testbed, selected, kill)?))
}

/// The nodes that a fault has stopped. Healing the fault restarts them.
pub struct Down {
    testbed: Arc<dyn Testbed>,
    what: String,
    nodes: Vec<NodeId>,
    /// Reported when the fault heals. Defaults to a description of how the nodes exited.
    pub evidence: Evidence,
    pub discarded: Vec<Discarded>,
    pub(super) lost_nothing: bool,
}

impl Down {
    /// Calls `end` to stop each selected node. `end` returns a description of the exit, or `None`
    /// if the node was already down. Fails if every node was down or a node cannot be stopped.
    pub fn bring(
        family: &str,
        testbed: &Arc<dyn Testbed>,
        selected: &SelectedNodes,
        end: impl Fn(NodeId) -> Result<Option<String>, String>,
    ) -> Result<Down, String> {
        let (mut nodes, mut exits) = (Vec::new(), Vec::new());
        for &node in &selected.nodes {
            if let Some(exit) = end(node)? {
                nodes.push(node);
                exits.push(exit);
            }
        }
        if nodes.is_empty() {
            return Err(format!("{} already down", selected.nodes_in_words));
        }
        Ok(Down {
            testbed: Arc::clone(testbed),
            what: format!("{family} {}", testbed.topology().names(&nodes)),
            nodes,
            evidence: Evidence::installed(exits.join(", ")),
            discarded: Vec::new(),
            lost_nothing: false,
        })
    }
}

impl Injected for Down {
    fn what(&self) -> String {
        self.what.clone()
    }

    fn silenced(&self) -> Vec<NodeId> {
        self.nodes.clone()
    }

    fn discarded(&self) -> Vec<Discarded> {
        self.discarded.clone()
    }

    fn lost_nothing(&self) -> bool {
        self.lost_nothing
    }

    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence> {
        Box::pin(async move {
            for &node in &self.nodes {
                // If the node fails to start, the heal phase retries and reports the error.
                if let Err(error) = self.testbed.start(node) {
                    tracing::warn!("{error}");
                }
            }
            self.evidence
        })
    }
}
