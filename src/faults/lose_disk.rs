//! Disk loss: kills a node and immediately restarts it with an empty disk, as if its machine had
//! been replaced or its volume wiped.
//!
//! Quorums assume that members keep their state, so a store is not expected to tolerate disk loss
//! without a membership change. The wiped node may refuse to run, but must not crash other nodes.

use std::sync::Arc;

use super::effects::{Data, Declaration, Effects, Links, Members, Milder, Process, StartMode};
use super::evidence::{Evidence, Injection, active};
use super::selector::SelectedNodes;
use super::testbed::{Contents, Testbed};
use super::{Family, Mode, Outage, Scope};

pub const FAMILY: Family = Family {
    name: "lose-disk",
    about: "kill nodes and restart them immediately with an empty disk",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nothing, inject)],
    bearable: false,
    usual: &["one", "leader"],
};

const EFFECTS: Effects = Effects {
    process: Process::Killed,
    restart: Some(StartMode::Usual),
    data: Data::Everything,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[Milder::Kill],
    device: None,
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(&FAMILY, &[("", EFFECTS)]);

/// Wipes the selected nodes that are up. Fails if all are down.
fn inject(testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
    let (mut nodes, mut lost) = (Vec::new(), Contents::default());
    for &node in &selected.nodes {
        if testbed.kill(node)?.is_none() {
            continue;
        }
        lost += testbed.disks()?.empty_disk(node)?;
        if let Ok(files) = testbed.files() {
            files.note_wipe(node);
        }
        // The disk is lost even if the node fails to start. The heal phase tries again.
        if let Err(error) = testbed.start(node) {
            tracing::warn!("{error}");
        }
        nodes.push(node);
    }
    if nodes.is_empty() {
        return Err(format!("{} already down", selected.nodes_in_words));
    }
    let evidence = match lost.bytes {
        0 => Evidence::indeterminate("the disk was already empty"),
        _ => Evidence::installed(format!("{lost} lost")),
    };
    let what = format!("{} {}", FAMILY.name, testbed.topology().names(&nodes));
    Ok(active(what, async { evidence }))
}
