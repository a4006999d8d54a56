//! Rolling restarts: restarts nodes one at a time, waiting until each is ready again.

use std::sync::Arc;

use tokio::task::JoinHandle;

use super::effects::{Data, Declaration, Effects, Links, Members, Process};
use super::evidence::{Evidence, Injection, active};
use super::selector::SelectedNodes;
use super::testbed::{StartMode, Testbed};
use super::{Family, Mode, Outage, Scope, blocking};
use crate::topology::node::NodeId;

pub const FAMILY: Family = Family {
    name: "rolling-restart",
    about: "restart nodes one at a time with SIGTERM, waiting until each is ready",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nothing, inject)],
    bearable: true,
    usual: &["all"],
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

fn inject(testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
    let what = format!("{} {}", FAMILY.name, selected.nodes_in_words);
    let rolling = Rolling::begin(testbed, &selected.nodes, StartMode::Usual);
    Ok(active(what, async {
        let observed = rolling.end().await;
        observed.map_or_else(Evidence::indeterminate, Evidence::installed)
    }))
}

/// A rolling restart in progress.
pub struct Rolling(JoinHandle<Result<String, String>>);

impl Rolling {
    pub fn begin(testbed: &Arc<dyn Testbed>, nodes: &[NodeId], mode: StartMode) -> Rolling {
        let rolling = roll(Arc::clone(testbed), nodes.to_vec(), mode);
        Rolling(tokio::spawn(rolling))
    }

    /// Waits until every node has restarted, so that an upgrade is never cut short. Returns the
    /// evidence, or the error that stopped the rollout.
    pub async fn end(self) -> Result<String, String> {
        let rolled = self.0.await;
        rolled.unwrap_or_else(|error| Err(error.to_string()))
    }
}

/// Restarts the nodes in order. Skips nodes that are down because of another fault.
async fn roll(
    testbed: Arc<dyn Testbed>,
    nodes: Vec<NodeId>,
    mode: StartMode,
) -> Result<String, String> {
    let mut observed = Vec::new();
    for node in nodes {
        let before = testbed.restarts()?.commands(node)?;
        let Some(ended) = blocking(|| testbed.restarts()?.stop(node))? else {
            continue;
        };
        testbed.restarts()?.start_as(node, mode)?;
        testbed.restarts()?.until_serves(node).await?;
        let now = testbed.restarts()?.commands(node)?;
        let node = testbed.name(node);
        observed.push(match (changed(&before, &now), mode) {
            ([], StartMode::Usual) => ended,
            ([], _) => return Err(format!("the command line of {node} did not change")),
            (new, _) => format!("{ended}, then restarted with {}", new.join(" ")),
        });
    }
    if observed.is_empty() {
        Err("all selected nodes were already down".to_owned())
    } else {
        Ok(observed.join(", "))
    }
}

/// The part of `now` that differs from `before`, found by removing their common prefix and suffix.
pub(super) fn changed<'a>(before: &[String], now: &'a [String]) -> &'a [String] {
    let same = |(a, b): &(&String, &String)| a == b;
    let begin = before.iter().zip(now).take_while(same).count();
    let ends = before[begin..].iter().rev().zip(now[begin..].iter().rev());
    &now[begin..now.len() - ends.take_while(same).count()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_changed_part_of_a_command() {
        let words = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let diff = |now: &str| changed(&words("etcd --beat 100"), &words(now)).join(" ");
        assert_eq!(diff("/new/etcd --beat 100"), "/new/etcd");
        assert_eq!(diff("etcd --beat 100 --beat 900"), "--beat 900");
        assert_eq!(diff("etcd --beat 100"), "");
    }
}
