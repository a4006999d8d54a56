//! Graceful restarts: stops nodes with SIGTERM and starts them again when the fault ends.

use std::sync::Arc;

use super::effects::{Data, Declaration, Effects, Links, Members, Process, StartMode};
use super::evidence::Injection;
use super::kill::Down;
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Family, Mode, Outage, Scope};

pub const FAMILY: Family = Family {
    name: "restart",
    about: "stop nodes with SIGTERM, then restart them on the same disk",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nodes, inject)],
    bearable: true,
    usual: &["one", "minority", "majority", "all", "leader"],
};

const EFFECTS: Effects = Effects {
    process: Process::Stopped,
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
    let stop = |node| testbed.restarts()?.stop(node);
    Ok(Box::new(Down::bring(FAMILY.name, testbed, selected, stop)?))
}
