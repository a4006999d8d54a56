//! Memory exhaustion: a node keeps its memory but cannot allocate more. This models a machine that
//! is out of memory and has overcommit disabled.
//!
//! An exit during the fault does not count as a crash, and healing restarts the node.

use std::sync::Arc;

use super::effects::{Data, Declaration, Effects, Links, Members, Milder, Process, StartMode};
use super::evidence::{Evidence, Injection, active};
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Family, Mode, Outage, Scope};
use crate::topology::node::NodeId;

pub const FAMILY: Family = Family {
    name: "memory",
    about: "cap memory at current usage, then lift the cap and restart any process that exited",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nothing, inject)],
    bearable: false,
    usual: &["one", "minority", "leader"],
};

const EFFECTS: Effects = Effects {
    process: Process::MayExit,
    restart: Some(StartMode::Usual),
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[Milder::Kill],
    device: None,
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(&FAMILY, &[("", EFFECTS)]);

const MIB: f64 = 1024.0 * 1024.0;

fn inject(testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
    let mut limits = Vec::new();
    for &node in &selected.nodes {
        limits.push((node, testbed.resources()?.refuse_memory(node, true)?));
    }
    if limits.iter().all(|(_, bytes)| *bytes == 0) {
        return Err(format!("{} already down", selected.nodes_in_words));
    }
    let what = format!("{} {}", FAMILY.name, selected.nodes_in_words);
    Ok(active(what, heal(Arc::clone(testbed), limits)))
}

/// Removes each node's memory limit and restarts the nodes that exited. `limits` are in bytes.
async fn heal(testbed: Arc<dyn Testbed>, limits: Vec<(NodeId, u64)>) -> Evidence {
    let mut observed = Vec::new();
    for (node, limit) in limits {
        let result = match testbed
            .resources()
            .and_then(|of| of.refuse_memory(node, false))
        {
            Ok(0) => "exited".to_owned(),
            Ok(used) => format!("used {:.1} MiB at the end", used as f64 / MIB),
            Err(reason) => return Evidence::Indeterminate { reason },
        };
        observed.push(format!(
            "{} was limited to {:.1} MiB and {result}",
            testbed.name(node),
            limit as f64 / MIB
        ));
        if let Err(error) = testbed.revive(node) {
            tracing::warn!("{error}");
        }
    }
    Evidence::installed(observed.join("; "))
}
