//! Tracks successful calls, so that we notice if a supposedly stopped node still responds.

use std::sync::atomic::{AtomicI64, Ordering};

use crate::topology::node::NodeId;
use crate::topology::{PerNode, Topology};

/// For each node, the latest invocation time of any successful call.
pub struct Answers(PerNode<AtomicI64>);

impl Answers {
    pub fn new(topology: Topology) -> Answers {
        Answers(PerNode::new(topology, |_| AtomicI64::new(i64::MIN)))
    }

    /// Records a successful call that was invoked `made_ns` nanoseconds into the run.
    pub fn note(&self, node: NodeId, made_ns: i64) {
        self.0[node].fetch_max(made_ns, Ordering::Relaxed);
    }

    /// Whether any call invoked after `ns` has succeeded.
    pub fn any_since(&self, node: NodeId, ns: i64) -> bool {
        self.0[node].load(Ordering::Relaxed) > ns
    }
}
