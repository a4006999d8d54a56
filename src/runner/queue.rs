//! Distributes the planned calls to workers.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use faultbench_workloads::Call;
use tokio::sync::Mutex;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::Instant;

use super::needed_calls::NeededCalls;
use crate::plan::PlannedOp;
use crate::plan::origin::AssignedClient;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// The planned calls, split into sub-queues called lanes, each in plan order. Each client named in
/// the plan has its own lane. Unassigned calls go in one lane that several workers share.
pub struct OpQueue {
    lanes: Vec<Lane>,
}

/// Counts the calls of the load.
#[derive(Default)]
pub struct Tally {
    left_out: AtomicUsize,
    issued: AtomicUsize,
    succeeded: AtomicUsize,
    /// A shrunk plan has not got a call that it needs.
    has_missed: AtomicBool,
}

struct Lane {
    by: Option<AssignedClient>,
    /// Indices into the plan's operations.
    calls: Vec<u32>,
    next: AtomicUsize,
}

impl OpQueue {
    pub fn new(ops: &[PlannedOp]) -> OpQueue {
        let mut lanes: BTreeMap<Option<AssignedClient>, Vec<u32>> = BTreeMap::new();
        for (n, op) in (0..).zip(ops) {
            lanes.entry(op.by).or_default().push(n);
        }
        let lane = |(by, calls)| Lane {
            by,
            calls,
            next: AtomicUsize::new(0),
        };
        OpQueue {
            lanes: lanes.into_iter().map(lane).collect(),
        }
    }

    /// Returns each worker's lane and node. The shared lane gets `sharing` workers, which are
    /// spread over the nodes.
    pub fn workers(&self, sharing: usize, topology: &Topology) -> Vec<(usize, NodeId)> {
        let of = |(lane, it): (usize, &Lane)| match it.by {
            Some(by) => vec![(lane, by.node)],
            None => std::iter::repeat_n(lane, sharing)
                .zip(topology.servers().cycle())
                .collect(),
        };
        self.lanes.iter().enumerate().flat_map(of).collect()
    }

    pub fn is_assigned(&self, lane: usize) -> bool {
        self.lanes[lane].by.is_some()
    }

    /// Takes a lane's next call and returns its index in the plan.
    pub fn take(&self, lane: usize) -> Option<usize> {
        let lane = &self.lanes[lane];
        let n = lane.next.fetch_add(1, Ordering::Relaxed);
        lane.calls.get(n).map(|place| *place as usize)
    }
}

impl Tally {
    /// Counts a skipped call, such as an acquire by a client that already holds a lock.
    pub fn note_left_out(&self) {
        self.left_out.fetch_add(1, Ordering::Relaxed);
    }

    pub fn note_issued(&self) {
        self.issued.fetch_add(1, Ordering::Relaxed);
    }

    pub fn note_succeeded(&self) {
        self.succeeded.fetch_add(1, Ordering::Relaxed);
    }

    pub fn note_missed(&self, is_needed: bool) {
        self.has_missed.fetch_or(is_needed, Ordering::Relaxed);
    }

    pub fn has_missed(&self) -> bool {
        self.has_missed.load(Ordering::Relaxed)
    }

    pub fn left_out(&self) -> usize {
        self.left_out.load(Ordering::Relaxed)
    }

    pub fn issued(&self) -> usize {
        self.issued.load(Ordering::Relaxed)
    }

    pub fn succeeded(&self) -> usize {
        self.succeeded.load(Ordering::Relaxed)
    }
}

/// A lane of a plan that arrives [step by step](super::feed). Its workers take the calls in turn.
pub(super) struct DueCalls {
    pub calls: Mutex<UnboundedReceiver<Call>>,
    pub is_assigned: bool,
    /// Set when the time of the load is up. A list of calls has no time limit.
    pub end: Arc<OnceLock<(Instant, NeededCalls)>>,
}

impl DueCalls {
    /// `None` once the load has ended and no call waits.
    pub async fn next(&self) -> Option<Call> {
        self.calls.lock().await.recv().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assigned_calls_go_to_their_client() {
        let by = |client, node| {
            let node = NodeId(node);
            Some(AssignedClient { client, node })
        };
        let makers = [None, by(7, 2), None, by(3, 1), by(7, 2)];
        let op = |by| PlannedOp {
            at_us: 0,
            by,
            call: Call::ReadSet,
        };
        let queue = OpQueue::new(&makers.map(op));
        let workers = queue.workers(2, &Topology::of(5));
        let expected = [(0, 0), (0, 1), (1, 1), (2, 2)];
        assert_eq!(workers, expected.map(|(lane, node)| (lane, NodeId(node))));
        let all = |lane| std::iter::from_fn(|| queue.take(lane)).collect::<Vec<_>>();
        assert_eq!([all(0), all(1), all(2)], [vec![0, 2], vec![3], vec![1, 4]]);
    }
}
