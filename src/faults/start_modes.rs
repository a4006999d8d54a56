//! Upgrades and configuration drift: restarts nodes with another version or different settings.

use std::fmt;
use std::sync::Arc;

use super::effects::{Data, Declaration, Effects, FollowUp, Links, Members, Milder, Process};
use super::evidence::{Evidence, Injection, active};
use super::rolling_restart::{Rolling, changed};
use super::selector::SelectedNodes;
use super::testbed::{StartMode, Testbed};
use super::{Action, Family, Mode, Outage, Scope, Strength};
use crate::topology::node::NodeId;

pub const UPGRADE: Family = Family {
    name: "upgrade",
    about: "do a rolling upgrade to the --upgrade-to binaries, then roll back",
    strikes: Scope::Nodes,
    modes: &[
        Mode::plain(Outage::Nothing, |testbed, selected| {
            inject(&UPGRADE, StartMode::Upgraded, testbed, selected)
        }),
        Mode {
            name: "rolling",
            about: "upgrade the nodes one by one, and keep the new version",
            is_usual: false,
            strength: Strength::Only(|| Arc::new(Lasting::Rolling)),
        },
        Mode {
            name: "at-once",
            about: "stop the nodes, start them all in the new version, and keep it",
            is_usual: false,
            strength: Strength::Only(|| Arc::new(Lasting::AtOnce)),
        },
    ],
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

const ROLLED_BACK: Effects = Effects {
    process: Process::Stopped,
    restart: Some(StartMode::Upgraded),
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[Milder::RollingRestart],
    device: None,
    follow_up: None,
};

const UPGRADED: Effects = Effects {
    follow_up: Some(FollowUp::Rollout),
    ..ROLLED_BACK
};

const DRIFTED: Effects = Effects {
    restart: Some(StartMode::Drifted),
    ..ROLLED_BACK
};

pub const UPGRADE_DECLARATION: Declaration = Declaration::new(
    &UPGRADE,
    &[
        ("", ROLLED_BACK),
        ("rolling", UPGRADED),
        ("at-once", UPGRADED),
    ],
);
pub const DRIFT_DECLARATION: Declaration = Declaration::new(&CONFIG_DRIFT, &[("", DRIFTED)]);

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

/// An upgrade without a rollback.
#[derive(Debug, Clone, Copy)]
enum Lasting {
    Rolling,
    AtOnce,
}

impl fmt::Display for Lasting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Lasting::Rolling => "upgrade:rolling",
            Lasting::AtOnce => "upgrade:at-once",
        })
    }
}

impl Action for Lasting {
    fn family(&self) -> &'static Family {
        &UPGRADE
    }

    fn outage(&self) -> Outage {
        match self {
            Lasting::Rolling => Outage::Nothing,
            Lasting::AtOnce => Outage::Nodes,
        }
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        let what = format!("{self} {}", selected.nodes_in_words);
        let evidence = |it: Result<String, String>| {
            it.map_or_else(Evidence::indeterminate, Evidence::installed)
        };
        if let Lasting::Rolling = self {
            let rollout = Rolling::begin(testbed, &selected.nodes, StartMode::Upgraded);
            return Ok(active(what, async move { evidence(rollout.end().await) }));
        }
        let mut stopped = Vec::new();
        for &node in &selected.nodes {
            let commands = testbed.restarts()?.commands(node)?;
            let ended = testbed.restarts()?.stop(node)?;
            stopped.extend(ended.map(|_| Stopped { node, commands }));
        }
        if stopped.is_empty() {
            return Err(format!("{} already down", selected.nodes_in_words));
        }
        let testbed = Arc::clone(testbed);
        Ok(active(what, async move {
            let started = Vec::from_iter(stopped.iter().map(|it| it.upgrade(&*testbed)));
            let started: Result<Vec<String>, String> = started.into_iter().collect();
            evidence(started.map(|it| it.join(", ")))
        }))
    }
}

struct Stopped {
    node: NodeId,
    commands: Vec<String>,
}

impl Stopped {
    fn upgrade(&self, testbed: &dyn Testbed) -> Result<String, String> {
        let restarts = testbed.restarts()?;
        restarts.start_as(self.node, StartMode::Upgraded)?;
        let name = testbed.name(self.node);
        match changed(&self.commands, &restarts.commands(self.node)?) {
            [] => Err(format!("the command line of {name} did not change")),
            new => Ok(format!("{name} restarted with {}", new.join(" "))),
        }
    }
}
