//! Disk loss: kills a node and immediately restarts it with an empty disk, as if its machine had
//! been replaced or its volume wiped.
//!
//! Quorums assume that members keep their state, so a store is not expected to tolerate disk loss
//! without a membership change. However, the wiped node must not crash other nodes.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::evidence::{Evidence, Injected};
use super::testbed::{Contents, Testbed};
use super::whom::SelectedNodes;
use super::{Family, Mode, Outage, Scope};
use crate::node::{NodeId, names};

pub const FAMILY: Family = Family {
    name: "lose-disk",
    about: "kill nodes and restart them immediately with an empty disk",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nothing, inject)],
    bearable: false,
    usual: &["one", "leader"],
};

/// Wipes the selected nodes that are up. Fails if all are down.
fn inject(
    testbed: &Arc<dyn Testbed>,
    selected: &SelectedNodes,
) -> Result<Box<dyn Injected>, String> {
    let mut lost = Lost {
        nodes: Vec::new(),
        contents: Contents::default(),
    };
    for &node in &selected.nodes {
        if testbed.kill(node)?.is_none() {
            continue;
        }
        lost.contents += testbed.empty_disk(node)?;
        testbed.start(node)?;
        lost.nodes.push(node);
    }
    if lost.nodes.is_empty() {
        Err(format!("{} already down", selected.nodes_in_words))
    } else {
        Ok(Box::new(lost))
    }
}

struct Lost {
    nodes: Vec<NodeId>,
    contents: Contents,
}

impl Injected for Lost {
    fn what(&self) -> String {
        format!("{} {}", FAMILY.name, names(&self.nodes))
    }

    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence> {
        Box::pin(async move {
            match self.contents {
                Contents { bytes: 0, .. } => Evidence::indeterminate("the disk was already empty"),
                contents => Evidence::installed(format!("{contents} lost")),
            }
        })
    }
}
