//! Upgrades and configuration drift: restarts nodes with another version or different settings.

use std::sync::Arc;

use super::evidence::{Evidence, Injection, active};
use super::rolling_restart::Rolling;
use super::selector::SelectedNodes;
use super::testbed::{StartMode, Testbed};
use super::{Family, Mode, Outage, Scope};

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

/// Healing restores the nodes and reports how the fault changed their command lines. The evidence
/// is indeterminate if the nodes cannot be restored.
fn inject(
    family: &Family,
    mode: StartMode,
    testbed: &Arc<dyn Testbed>,
    selected: &SelectedNodes,
) -> Injection {
    let what = format!("{} {}", family.name, selected.nodes_in_words);
    let (testbed, nodes) = (Arc::clone(testbed), selected.nodes.clone());
    let rollout = Rolling::begin(&testbed, &nodes, mode);
    Ok(active(what, async move {
        let rollout = rollout.end().await;
        let rollback = Rolling::begin(&testbed, &nodes, StartMode::Usual);
        let rollback = rollback.end().await;
        let observed = rollout.and_then(|observed| rollback.map(|_| observed));
        observed.map_or_else(Evidence::indeterminate, Evidence::installed)
    }))
}
