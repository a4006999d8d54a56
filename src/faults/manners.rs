//! Upgrades and configuration drift: restarts nodes with another version or different settings.

use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::evidence::{Evidence, Injected};
use super::rolling_restart::Rolling;
use super::testbed::{Manner, Testbed};
use super::whom::Struck;
use super::{Family, Mode, Outage, Strikes};
use crate::node::NodeId;

pub const UPGRADE: Family = Family {
    name: "upgrade",
    about: "do a rolling upgrade to the --upgrade-to binaries, then roll back",
    strikes: Strikes::Nodes,
    modes: &[Mode::plain(Outage::Nothing, |testbed, struck| {
        inject(&UPGRADE, Manner::Upgraded, testbed, struck)
    })],
    bearable: false,
    usual: &["all"],
};

pub const CONFIG_DRIFT: Family = Family {
    name: "config-drift",
    about: "restart nodes with settings that differ from the rest, then revert them",
    strikes: Strikes::Nodes,
    modes: &[Mode::plain(Outage::Nothing, |testbed, struck| {
        inject(&CONFIG_DRIFT, Manner::Drifted, testbed, struck)
    })],
    bearable: false,
    usual: &["one", "leader"],
};

fn inject(
    family: &Family,
    manner: Manner,
    testbed: &Arc<dyn Testbed>,
    struck: &Struck,
) -> Result<Box<dyn Injected>, String> {
    Ok(Box::new(Otherwise {
        testbed: Arc::clone(testbed),
        nodes: struck.nodes.clone(),
        what: format!("{} {}", family.name, struck.nodes_in_words),
        rollout: Rolling::begin(testbed, &struck.nodes, manner),
    }))
}

struct Otherwise {
    testbed: Arc<dyn Testbed>,
    nodes: Vec<NodeId>,
    what: String,
    rollout: Rolling,
}

impl Injected for Otherwise {
    fn what(&self) -> String {
        self.what.clone()
    }

    /// The evidence is the change in the nodes' command lines. The fault does not count as injected
    /// if the nodes cannot be restored.
    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence> {
        Box::pin(async move {
            let rollout = self.rollout.end().await;
            let back = Rolling::begin(&self.testbed, &self.nodes, Manner::Usual)
                .end()
                .await;
            match rollout.and_then(|observed| back.map(|_| observed)) {
                Ok(observed) => Evidence::Installed { observed },
                Err(reason) => Evidence::Indeterminate { reason },
            }
        })
    }
}
