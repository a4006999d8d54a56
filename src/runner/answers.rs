//! Tracks successful calls, so that we notice if a supposedly stopped node still responds.

use std::sync::atomic::{AtomicI64, Ordering};

use crate::topology::node::NodeId;

/// For each node, the latest invocation time of any successful call.
pub struct Answers(Vec<AtomicI64>);

impl Answers {
    pub fn new(nodes: usize) -> Answers {
        Answers((0..nodes).map(|_| AtomicI64::new(i64::MIN)).collect())
    }

    /// Records a successful call that was invoked `made_ns` nanoseconds into the run.
    pub fn note(&self, node: NodeId, made_ns: i64) {
        self.0[node.0].fetch_max(made_ns, Ordering::Relaxed);
    }

    /// Whether any call invoked after `ns` has succeeded.
    pub fn any_since(&self, node: NodeId, ns: i64) -> bool {
        self.0[node.0].load(Ordering::Relaxed) > ns
    }
}
