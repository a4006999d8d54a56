//! The interface between the runner and a target.

use futures_util::future::BoxFuture;
use std::time::Duration;

use faultbench_workloads::{Call, Outcome};

use crate::node::NodeId;

/// A connection to one node, or a session that moves between nodes. A client connects on first use
/// and reconnects after an error.
pub trait Client: Send {
    /// Makes one call. On timeout the runner drops the future and the client, because the
    /// connection may hold a partial response.
    fn call<'a>(&'a mut self, call: &'a Call) -> BoxFuture<'a, Outcome>;

    /// Resolves when the client learns that it has lost its lock. From then on, the lock counts as
    /// released. Never resolves if the client cannot detect the loss.
    fn until_lock_lost(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }

    /// Whether a node may reject this client because of its session state, yet accept a new client.
    fn has_seen_more(&self) -> bool {
        false
    }

    /// False if a client program has to start before the next call.
    fn is_started(&self) -> bool {
        true
    }

    /// Diagnoses a timeout: waits another `grace` for the response, then closes the client's input.
    /// The client makes no further calls.
    fn silence(&mut self, _grace: Duration) -> BoxFuture<'_, Silence> {
        Box::pin(async { Silence::Lasting })
    }
}

/// The fate of a response that timed out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Silence {
    /// The response arrived late.
    Late,
    /// The client buffered the response until its input was closed.
    HeldBack,
    /// The response never arrived.
    Lasting,
}

/// Creates clients. Implemented by clusters, and by fakes in tests and benchmarks.
pub trait System: Send + Sync {
    fn nodes(&self) -> usize;

    /// Creates a client that talks only to `node`. If the target's sessions move between nodes,
    /// only the first call is sure to go there.
    fn connect(&self, node: NodeId) -> Box<dyn Client>;

    /// The latest error output of a node's client programs, starting on a new line. `None` for
    /// built-in clients.
    fn complaints(&self, _node: NodeId) -> Option<String> {
        None
    }

    /// Waits until all nodes agree on the leader. Until then nodes may serve different states, so
    /// final reads would not be final. On timeout, the error lists each node's view.
    fn settle(&self, within: Duration) -> BoxFuture<'_, Result<(), String>>;
}
