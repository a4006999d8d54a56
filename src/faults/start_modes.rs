//! Upgrades and configuration drift: restarts nodes with another version or different settings.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::evidence::{Evidence, Injected};
use super::rolling_restart::Rolling;
use super::testbed::{StartMode, Testbed};
use super::whom::SelectedNodes;
use super::{Family, Mode, Outage, Scope};
use crate::node::NodeId;

pub const UPGRADE: Family = Family {
    name: "upgrade",
    about: "do a rolling upgrade to the --upgrade-to binaries, then roll back",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nothing, |testbed, selected| {
        inject(&UPGRADE, StartMode::Upgraded, testbed, selected)
    })],
    bearable: false,
    usual: &["all"],
};

pub const CONFIG_DRIFT: Family = Family {
    name: "config-drift",
    about: "restart nodes with mismatched settings, then restore the original settings",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nothing, |testbed, selected| {
        inject(&CONFIG_DRIFT, StartMode::Drifted, testbed, selected)
    })],
    bearable: false,
    usual: &["one", "leader"],
};

fn inject(
    family: &Family,
    manner: StartMode,
    testbed: &Arc<dyn Testbed>,
    selected: &SelectedNodes,
) -> Result<Box<dyn Injected>, String> {
    Ok(Box::new(RestartedWith {
        testbed: Arc::clone(testbed),
        nodes: selected.nodes.clone(),
        what: format!("{} {}", family.name, selected.nodes_in_words),
        rollout: Rolling::begin(testbed, &selected.nodes, manner),
    }))
}

struct RestartedWith {
    testbed: Arc<dyn Testbed>,
    nodes: Vec<NodeId>,
    what: String,
    rollout: Rolling,
}

impl Injected for RestartedWith {
    fn what(&self) -> String {
        self.what.clone()
    }

    /// Restores the nodes and reports how the fault changed their command lines. The evidence is
    /// indeterminate if the nodes cannot be restored.
    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence> {
        Box::pin(async move {
            let rollout = self.rollout.end().await;
            let back = Rolling::begin(&self.testbed, &self.nodes, StartMode::Usual)
                .end()
                .await;
            match rollout.and_then(|observed| back.map(|_| observed)) {
                Ok(observed) => Evidence::Installed { observed },
                Err(reason) => Evidence::Indeterminate { reason },
            }
        })
    }
}
