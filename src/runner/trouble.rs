//! Tracks failures caused by clients rather than by the target. Clients may be user programs.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use faultbench_workloads::Call;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::SetOnce;
use tokio::time::Instant;

use super::client::System;
use crate::text::names::{self, Name};
use crate::topology::node::NodeId;

#[derive(Default)]
pub struct ClientTrouble {
    broken: SetOnce<String>,
    /// For each operation name (`f`), the number of client exits and the node of the latest exit.
    ended: Mutex<BTreeMap<&'static str, (u64, NodeId)>>,
    /// Whether any client has responded before its stdin closed, and so must be flushing stdout.
    answered: AtomicBool,
    /// Per node, the last time that a failing client was compared with a new client.
    compared: Mutex<HashMap<NodeId, Instant>>,
    /// Per node, the number of clients that kept failing although a new client succeeded.
    stuck: Mutex<BTreeMap<NodeId, u64>>,
}

/// Counts how often a client exited while handling a call to the function `f`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    #[serde(deserialize_with = "names::deserialize")]
    pub f: Name,
    pub times: u64,
    /// The clients' latest error output, with a leading newline.
    pub complaints: String,
}

impl ClientTrouble {
    /// Records a client error that invalidates the run. Only the first error is kept.
    pub fn broken(&self, how: String) {
        let _ = self.broken.set(how);
    }

    /// Waits for a client to break, and returns the error.
    pub async fn until_broken(&self) -> String {
        self.broken.wait().await.clone()
    }

    /// Records that a client exited without responding.
    pub fn ended(&self, call: &Call, node: NodeId) {
        let mut ended = self.ended.lock();
        let (times, last) = ended.entry(call.f()).or_insert((0, node));
        *times += 1;
        *last = node;
    }

    /// Records a response, which shows that the client program flushes its output.
    pub fn answered(&self) {
        self.answered.store(true, Ordering::Relaxed);
    }

    pub fn any_answered(&self) -> bool {
        self.answered.load(Ordering::Relaxed)
    }

    /// Whether a failing client of this node may be compared with a new client now. Comparisons on
    /// the same node must be at least `every` apart.
    pub fn may_compare(&self, node: NodeId, every: Duration) -> bool {
        let mut compared = self.compared.lock();
        let is_due = compared
            .get(&node)
            .is_none_or(|last| last.elapsed() >= every);
        if is_due {
            compared.insert(node, Instant::now());
        }
        is_due
    }

    /// Allows the node's next comparison to happen immediately.
    pub fn compare_at_once(&self, node: NodeId) {
        self.compared.lock().remove(&node);
    }

    /// Records a client that kept failing although a new client succeeded.
    pub fn stuck(&self, node: NodeId) {
        *self.stuck.lock().entry(node).or_default() += 1;
    }

    pub fn all_stuck(&self) -> Vec<(NodeId, u64)> {
        self.stuck.lock().clone().into_iter().collect()
    }

    pub fn all_ended(&self, system: &dyn System) -> Vec<Ended> {
        let ended = self.ended.lock();
        let of = |(f, (times, node)): (&&'static str, &(u64, NodeId))| Ended {
            f,
            times: *times,
            complaints: system.complaints(*node).unwrap_or_default(),
        };
        ended.iter().map(of).collect()
    }
}
