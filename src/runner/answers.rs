//! What the answers so far say about the store and its client.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use faultbench_workloads::closing::Element;
use faultbench_workloads::{Call, Failure, Outcome};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::text::names::{self, Name};
use crate::topology::node::NodeId;
use crate::topology::{PerNode, Topology};

/// A node is taking updates if this many in a row have succeeded. With fewer, a leader and its
/// successor could seem to take updates at the same time.
const UPDATES_IN_A_ROW: u32 = 3;

pub struct Answers(Mutex<Noted>);

/// An error in a library's answer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Unprovoked {
    pub f: String,
    pub why: String,
    pub at_ns: i64,
}

struct Noted {
    servers: Vec<NodeId>,
    nodes: PerNode<Node>,
    /// An `add` may show only after a while, like a broadcast.
    do_adds_lag: bool,
    has_fault_begun: bool,
    all_took_updates: bool,
    succeeded: BTreeSet<Name>,
    published: HashSet<Element>,
    unsupported: BTreeMap<Name, Unsupported>,
    malformed: Option<Malformed>,
    first_malformed: Option<Instant>,
    first_error: Option<Unprovoked>,
}

#[derive(Default)]
struct Node {
    /// The latest invocation time of any successful call.
    last_made_ns: Option<i64>,
    last_update_ns: Option<i64>,
    /// When the last call succeeded or was declined.
    last_served: Option<Instant>,
    last_unserved_ns: Option<i64>,
    updates_in_a_row: u32,
}

/// The answers that did not fit their calls.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Malformed {
    pub count: usize,
    /// What was wrong with the first one, and where it came from.
    pub first: String,
}

/// A function that the client does not have.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Unsupported {
    #[serde(deserialize_with = "names::deserialize")]
    pub f: Name,
    pub is_optional: bool,
}

impl Answers {
    pub fn new(topology: Topology, do_adds_lag: bool) -> Answers {
        Answers(Mutex::new(Noted {
            servers: topology.servers().collect(),
            nodes: PerNode::new(topology, |_| Node::default()),
            do_adds_lag,
            has_fault_begun: false,
            all_took_updates: false,
            succeeded: BTreeSet::new(),
            published: HashSet::new(),
            unsupported: BTreeMap::new(),
            malformed: None,
            first_malformed: None,
            first_error: None,
        }))
    }

    /// Notes the outcome of a call that was invoked `made_ns` nanoseconds into the run.
    pub fn note(&self, node: NodeId, made_ns: i64, call: &Call, outcome: &Outcome) {
        let noted = &mut *self.0.lock();
        noted.note_service(node, made_ns, outcome);
        match outcome {
            Outcome::Ok(_) => return noted.succeeded(node, made_ns, call),
            Outcome::Fail(Failure::Declined(_)) => return,
            Outcome::Fail(Failure::Unsupported(_)) => return noted.lacks(call),
            Outcome::Malformed(how) => {
                let node = noted.nodes.topology.name(node);
                let first = || Malformed {
                    count: 0,
                    first: format!("{node} sent a malformed reply to `{}`: {how}", call.f()),
                };
                noted.malformed.get_or_insert_with(first).count += 1;
                noted.first_malformed.get_or_insert_with(Instant::now);
            }
            _ => {}
        }
        noted.nodes[node].updates_in_a_row = 0;
    }

    /// For calls that were acknowledged before this run began.
    pub(super) fn note_published(&self, elements: &[Element]) {
        self.0.lock().published.extend(elements);
    }

    pub fn note_unsupported(&self, call: &Call) {
        self.0.lock().lacks(call);
    }

    pub(super) fn note_error(&self, error: impl FnOnce() -> Unprovoked) {
        self.0.lock().first_error.get_or_insert_with(error);
    }

    pub(super) fn first_error(&self) -> Option<Unprovoked> {
        self.0.lock().first_error.clone()
    }

    pub fn note_fault(&self) {
        self.0.lock().has_fault_begun = true;
    }

    /// Whether any call invoked after `ns` has succeeded.
    pub fn any_since(&self, node: NodeId, ns: i64) -> bool {
        self.last_made_ns(node) > Some(ns)
    }

    /// The latest invocation time of a successful call.
    pub fn last_made_ns(&self, node: NodeId) -> Option<i64> {
        self.0.lock().nodes[node].last_made_ns
    }

    pub(super) fn last_served(&self, node: NodeId) -> Option<Instant> {
        self.0.lock().nodes[node].last_served
    }

    /// The latest invocation time of a call that has ended in an error or a timeout.
    pub(super) fn last_unserved_ns(&self, node: NodeId) -> Option<i64> {
        self.0.lock().nodes[node].last_unserved_ns
    }

    /// The latest invocation time of a successful update.
    pub fn last_update_ns(&self, node: NodeId) -> Option<i64> {
        self.0.lock().nodes[node].last_update_ns
    }

    /// Whether all nodes were taking updates at the same time, before the first fault.
    pub fn all_took_updates(&self) -> bool {
        self.0.lock().all_took_updates
    }

    pub fn has_succeeded(&self, f: Name) -> bool {
        self.0.lock().succeeded.contains(f)
    }

    pub fn is_unsupported(&self, call: &Call) -> bool {
        self.0.lock().unsupported.contains_key(call.f())
    }

    /// The acknowledged elements that reads may show only after a while.
    pub fn published(&self) -> HashSet<Element> {
        self.0.lock().published.clone()
    }

    pub fn unsupported(&self) -> Vec<Unsupported> {
        self.0.lock().unsupported.values().cloned().collect()
    }

    pub fn first_malformed(&self) -> Option<Instant> {
        self.0.lock().first_malformed
    }

    pub fn malformed(&self) -> Option<Malformed> {
        self.0.lock().malformed.clone()
    }
}

impl Noted {
    fn note_service(&mut self, node: NodeId, made_ns: i64, outcome: &Outcome) {
        match outcome {
            Outcome::Ok(_) | Outcome::Fail(Failure::Declined(_)) => {
                self.nodes[node].last_served = Some(Instant::now());
            }
            Outcome::Fail(Failure::Unsupported(_)) => {}
            Outcome::Fail(_) | Outcome::Info(_) => {
                let last_ns = &mut self.nodes[node].last_unserved_ns;
                *last_ns = Some(made_ns).max(*last_ns);
            }
            Outcome::Malformed(_) | Outcome::ClientEnded(_) | Outcome::ClientBroken(_) => {}
        }
    }

    fn succeeded(&mut self, node: NodeId, made_ns: i64, call: &Call) {
        let node = &mut self.nodes[node];
        node.last_made_ns = node.last_made_ns.max(Some(made_ns));
        if call.is_read() {
            return;
        }
        node.last_update_ns = node.last_update_ns.max(Some(made_ns));
        node.updates_in_a_row = node.updates_in_a_row.saturating_add(1);
        self.succeeded.insert(call.f());
        self.published.extend(call.publishes());
        if let (Call::Add { element }, true) = (call, self.do_adds_lag) {
            self.published.insert((0, *element));
        }
        // Nothing tells a custom workload's reads from its updates.
        if !self.has_fault_begun
            && !self.all_took_updates
            && !matches!(call, Call::Custom { .. } | Call::Grammar { .. })
        {
            let takes = |node: &NodeId| self.nodes[*node].updates_in_a_row >= UPDATES_IN_A_ROW;
            self.all_took_updates = self.servers.iter().all(takes);
        }
    }

    fn lacks(&mut self, call: &Call) {
        let (f, is_optional) = (call.f(), call.is_optional());
        self.unsupported.insert(f, Unsupported { f, is_optional });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether all nodes count as taking updates after these writes, as `(node, succeeded)`.
    fn all_take(writes: &[(usize, bool)]) -> bool {
        let answers = Answers::new(Topology::of(2), false);
        for (node, succeeded) in writes {
            let outcome = if *succeeded { Outcome::Ok(None) } else { Outcome::Info(String::new()) };
            answers.note(
                NodeId(*node),
                0,
                &Call::Write { key: 0, value: 0 },
                &outcome,
            );
        }
        answers.all_took_updates()
    }

    #[test]
    fn leaders_in_turn_do_not_take_updates_together() {
        assert!(all_take(&[(0, true), (1, true)].repeat(3)));
        let in_turn = [
            [(0, true), (1, false)].repeat(5),
            [(0, false), (1, true)].repeat(5),
        ];
        assert!(!all_take(&in_turn.concat()));
    }
}
