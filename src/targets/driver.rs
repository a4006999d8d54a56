//! What a built-in target's client offers beyond its calls.

use futures_util::future::BoxFuture;

use super::location::ClientLocation;
use super::place::Place;
use super::status::NodeStatus;
use crate::runner::client::Client;
use crate::topology::node::NodeId;

pub(super) const NO_DIGEST: &str =
    "this client cannot describe a node's data; give the check a `command`";

/// The client side of a built-in target.
pub trait Driver: Send + Sync {
    /// Creates a client for `location.node`.
    fn connect(&self, location: ClientLocation) -> Box<dyn Client>;

    /// Returns the status of the given node. Returns `None` if the node does not answer or the
    /// target does not report status.
    fn status<'a>(&'a self, _seat: &'a ClientLocation) -> BoxFuture<'a, Option<NodeStatus>> {
        Box::pin(async { None })
    }

    /// Creates any missing objects that clients need, such as a queue. Fails if the store is not
    /// ready yet.
    fn prepare<'a>(&'a self, _seat: &'a ClientLocation) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// Whether nodes report their leader. If so, startup waits until they agree on the leader.
    fn says_leader(&self) -> bool {
        false
    }

    /// Whether the given node may be about to replace the leader that its status still names.
    fn doubts_leader<'a>(&'a self, _seat: &'a ClientLocation) -> BoxFuture<'a, bool> {
        Box::pin(async { false })
    }

    /// Whether the given node believes that it has caught up with its peers. A node that is still
    /// behind may return stale data to the final reads.
    fn has_caught_up<'a>(&'a self, _seat: &'a ClientLocation) -> BoxFuture<'a, bool> {
        Box::pin(async { true })
    }

    /// Asks the client's node to remove a member from the cluster, and optionally to add it back as
    /// an empty member. Returns a description of the change.
    fn remove<'a>(
        &'a self,
        _seat: &'a ClientLocation,
        _node: NodeId,
        _add_back: bool,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async { Err("the target cannot change cluster membership".to_owned()) })
    }

    /// The names of the maintenance that [`Driver::maintain`] can do.
    fn offers(&self) -> &'static [&'static str] {
        &[]
    }

    /// Does the maintenance of a `[maintenance.NAME]` table without a command. Returns what it did.
    fn maintain<'a>(
        &'a self,
        _location: &'a ClientLocation,
        name: &'a str,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move { Err(format!("the client cannot do {name}")) })
    }

    /// Describes the node's own copy of the data, for a `[[check]]` without a command. Replicas
    /// that have caught up give the same text. Fails if the node cannot tell yet.
    fn digest<'a>(
        &'a self,
        _location: &'a ClientLocation,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async { Err(NO_DIGEST.to_owned()) })
    }

    /// The value of the `{config}` placeholder.
    fn config(&self, _place: &Place<'_>) -> Option<String> {
        None
    }
}
