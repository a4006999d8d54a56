//! Node replacement: kills a node and removes it from the cluster, then adds a new member with the
//! same name and an empty disk.
//!
//! A store must tolerate this fault, because the other nodes are told that the new member has no
//! state. With [`lose_disk`](super::lose_disk), they are not told.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::evidence::{Evidence, Injected};
use super::testbed::{StartMode, Testbed};
use super::whom::SelectedNodes;
use super::{Family, Mode, Outage, Scope, aside};
use crate::node::NodeId;

pub const FAMILY: Family = Family {
    name: "replace",
    about: "kill a node and replace it with a new member that has an empty disk",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nothing, inject)],
    bearable: false,
    usual: &["one", "leader"],
};

const RETRY_PAUSE: Duration = Duration::from_millis(100);

fn inject(
    testbed: &Arc<dyn Testbed>,
    selected: &SelectedNodes,
) -> Result<Box<dyn Injected>, String> {
    let replacing = replace(Arc::clone(testbed), selected.nodes.clone());
    Ok(Box::new(Replacing {
        what: format!("{} {}", FAMILY.name, selected.nodes_in_words),
        task: tokio::spawn(replacing),
    }))
}

/// Replaces the nodes one at a time and returns the evidence.
async fn replace(testbed: Arc<dyn Testbed>, nodes: Vec<NodeId>) -> Result<String, String> {
    let mut observed = Vec::new();
    for node in nodes {
        let Some(killed) = aside(|| testbed.kill(node))? else {
            continue;
        };
        let lost = testbed.empty_disk(node)?;
        let begun = Instant::now();
        // Retry, because the other nodes may have to elect a leader first.
        let within = testbed.recovery_deadline();
        let agreed = loop {
            match testbed.replace_member(node).await {
                Err(_) if begun.elapsed() < within => tokio::time::sleep(RETRY_PAUSE).await,
                agreed => break agreed,
            }
        };
        // Start in joining mode even after a failure. A normal start would bootstrap a new cluster.
        testbed.start_as(node, StartMode::Joining)?;
        observed.push(format!("{killed} with {lost} lost, then {}", agreed?));
        testbed.until_serves(node).await?;
    }
    if observed.is_empty() {
        Err("all selected nodes were already down".to_owned())
    } else {
        Ok(observed.join(", "))
    }
}

struct Replacing {
    what: String,
    task: JoinHandle<Result<String, String>>,
}

impl Injected for Replacing {
    fn what(&self) -> String {
        self.what.clone()
    }

    /// Waits until the new member is ready.
    fn heal(self: Box<Self>) -> BoxFuture<'static, Evidence> {
        Box::pin(async move {
            let replaced = self.task.await;
            match replaced.unwrap_or_else(|error| Err(error.to_string())) {
                Ok(observed) => Evidence::Installed { observed },
                Err(reason) => Evidence::Indeterminate { reason },
            }
        })
    }
}
