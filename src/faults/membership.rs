//! Membership changes. A node always joins as a new member with an empty disk.
//!
//! A store must tolerate these faults, because the other nodes know that the new member is empty.
//! [`lose_disk`](super::lose_disk) differs in that it wipes a member without notifying the other
//! nodes.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::effects::{Data, Declaration, Effects, FollowUp, Links, Members, Process};
use super::evidence::{Evidence, Injection};
use super::selector::SelectedNodes;
use super::task::{FaultEnd, FaultTask, of_tasks};
use super::testbed::{StartMode, Testbed};
use super::{Family, Fault, Mode, Outage, Scope, blocking};
use crate::topology::node::NodeId;

pub const REPLACE: Family = Family {
    name: "replace",
    about: "kill a node and replace it with a new member that has an empty disk",
    strikes: Scope::Nodes,
    modes: &[Mode::plain(Outage::Nothing, |testbed, on| {
        inject("replace", testbed, on, replace)
    })],
    bearable: false,
    usual: &["one", "leader"],
};

pub const SHRINK: Family = Family {
    name: "shrink",
    about: "remove a running member from the cluster, and add it back when the fault ends",
    modes: &[Mode::plain(Outage::Nodes, |testbed, on| {
        inject("shrink", testbed, on, shrink)
    })],
    ..REPLACE
};

pub const GROW: Family = Family {
    name: "grow",
    about: "keep the last node as a spare that joins the cluster only during the fault",
    modes: &[Mode::plain(Outage::Nothing, |testbed, on| {
        inject("grow", testbed, on, grow)
    })],
    ..REPLACE
};

const REPLACED: Effects = Effects {
    process: Process::Killed,
    restart: Some(StartMode::Joining),
    data: Data::Everything,
    members: Members::Replaced,
    links: Links::Intact,
    includes: &[],
    device: None,
    follow_up: Some(FollowUp::AllNodesUp),
};

const REMOVED: Effects = Effects {
    members: Members::Removed,
    ..REPLACED
};

const ADDED: Effects = Effects {
    members: Members::Added,
    ..REPLACED
};

pub const REPLACE_DECLARATION: Declaration = Declaration::new(&REPLACE, &[("", REPLACED)]);
pub const SHRINK_DECLARATION: Declaration = Declaration::new(&SHRINK, &[("", REMOVED)]);
pub const GROW_DECLARATION: Declaration = Declaration::new(&GROW, &[("", ADDED)]);

const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// One description for each change, or the reason why a change failed.
type Changes = Result<Vec<String>, String>;

fn inject<F: Future<Output = Changes> + Send + 'static>(
    name: &str,
    testbed: &Arc<dyn Testbed>,
    selected: &SelectedNodes,
    change: fn(Arc<dyn Testbed>, Vec<NodeId>, FaultEnd) -> F,
) -> Injection {
    let (testbed, nodes) = (Arc::clone(testbed), selected.nodes.clone());
    let lock = testbed.membership()?.membership_lock();
    let task = FaultTask::begin(|end| async move {
        let _turn = match lock {
            Some(lock) => Some(lock.lock_owned().await),
            None => None,
        };
        match change(testbed, nodes, end).await {
            Ok(changes) if changes.is_empty() => {
                Evidence::indeterminate("all selected nodes were already down")
            }
            Ok(changes) => Evidence::installed(changes.join(", ")),
            Err(reason) => Evidence::indeterminate(reason),
        }
    });
    let what = format!("{name} {}", selected.nodes_in_words);
    Ok(of_tasks(what, vec![task]))
}

async fn replace(testbed: Arc<dyn Testbed>, nodes: Vec<NodeId>, _: FaultEnd) -> Changes {
    let mut changes = Vec::new();
    for node in nodes {
        until_others_have_joined(&*testbed, &[node]).await?;
        if let Some(killed) = blocking(|| testbed.kill(node))? {
            changes.push(format!("{killed} {}", join_one(&*testbed, node).await?));
        }
    }
    Ok(changes)
}

async fn shrink(testbed: Arc<dyn Testbed>, mut nodes: Vec<NodeId>, end: FaultEnd) -> Changes {
    let restarts = testbed.restarts()?;
    nodes.retain(|node| {
        restarts
            .commands(*node)
            .is_ok_and(|running| !running.is_empty())
    });
    if nodes.len() == testbed.topology().servers().count() {
        return Err("a cluster cannot remove all its members".to_owned());
    }
    until_others_have_joined(&*testbed, &nodes).await?;
    let left = leave(&*testbed, &nodes).await;
    end.wait().await;
    let joined = join(&*testbed, &nodes).await;
    Ok([left?, joined?].concat())
}

async fn grow(testbed: Arc<dyn Testbed>, nodes: Vec<NodeId>, end: FaultEnd) -> Changes {
    let joined = join(&*testbed, &nodes).await;
    end.wait().await;
    let left = leave(&*testbed, &nodes).await;
    Ok([joined?, left?].concat())
}

/// Two members without data can be more than a correct store survives.
async fn until_others_have_joined(testbed: &dyn Testbed, nodes: &[NodeId]) -> Result<(), String> {
    let others = Vec::from_iter(testbed.topology().servers());
    for other in others.into_iter().filter(|it| !nodes.contains(it)) {
        testbed.membership()?.until_joined(other).await?;
    }
    Ok(())
}

/// The spare nodes, which join the cluster during `grow` faults. They are removed before the
/// workload starts, and rejoin before the final reads.
pub fn spares<'a>(faults: impl Iterator<Item = &'a Fault>) -> Vec<NodeId> {
    let growing = faults.filter(|fault| fault.effects().adds_a_member());
    let mut nodes: Vec<NodeId> = growing.flat_map(Fault::nodes).collect();
    nodes.sort();
    nodes.dedup();
    nodes
}

/// Removes each node from the cluster while it is still running, and then kills it.
pub async fn leave(testbed: &dyn Testbed, nodes: &[NodeId]) -> Changes {
    let mut changes = Vec::new();
    for &node in nodes {
        let membership = testbed.membership()?;
        let removed = retry(testbed, || membership.remove_member(node)).await;
        blocking(|| testbed.kill(node))?;
        changes.push(removed?);
    }
    Ok(changes)
}

/// Brings back the spares, and the nodes whose join has failed under other faults.
pub(crate) async fn join_the_rest(testbed: &dyn Testbed, spares: &[NodeId]) -> Changes {
    let mut nodes = testbed.membership().map_or(Vec::new(), |it| it.outsiders());
    nodes.retain(|it| !spares.contains(it));
    join(testbed, &[spares, &nodes].concat()).await
}

/// Adds the nodes one at a time. Tries every node, even if an earlier one fails.
pub async fn join(testbed: &dyn Testbed, nodes: &[NodeId]) -> Changes {
    let mut changes = Vec::new();
    for &node in nodes {
        blocking(|| testbed.kill(node))?;
        changes.push(
            join_one(testbed, node)
                .await
                .map(|joined| format!("{} was wiped {joined}", testbed.name(node))),
        );
    }
    changes.into_iter().collect()
}

async fn join_one(testbed: &dyn Testbed, node: NodeId) -> Result<String, String> {
    let lost = testbed.disks()?.empty_disk(node)?;
    let membership = testbed.membership()?;
    let agreed = retry(testbed, || membership.replace_member(node)).await;
    // A normal start would bootstrap a new cluster, so even a refused node starts in joining mode,
    // unless the testbed keeps it out.
    if agreed.is_ok() || !membership.outsiders().contains(&node) {
        testbed.restarts()?.start_as(node, StartMode::Joining)?;
    }
    let agreed = agreed?;
    testbed.restarts()?.until_serves(node).await?;
    Ok(format!("with {lost} lost, then {agreed}"))
}

/// Retries until the recovery deadline, because the other nodes may have to elect a leader first.
async fn retry<'a>(
    testbed: &dyn Testbed,
    ask: impl Fn() -> BoxFuture<'a, Result<String, String>>,
) -> Result<String, String> {
    let deadline = Instant::now() + testbed.recovery_deadline();
    loop {
        match ask().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(RETRY_PAUSE).await,
            answer => return answer,
        }
    }
}
