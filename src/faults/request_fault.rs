//! What can be done to a request that a trigger holds.

use tokio::sync::{oneshot, watch};

use super::evidence::Evidence;
use super::link::Link;

/// The message of a gRPC status that a fault has made up.
pub const INJECTED: &str = "injected by faultbench";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestFault {
    Error { status: u16 },
    Reset,
    Drop,
    Cut,
    Late,
    Orphan,
    Duplicate,
}

/// A request, or its answer, that waits for an order. Dropping this lets it go on.
pub struct HeldRequest {
    pub link: Link,
    /// Such as `PUT /bucket/7.manifest`.
    pub shown: String,
    pub order: oneshot::Sender<Order>,
}

pub struct Order {
    pub fault: RequestFault,
    /// Its sender is dropped when the fault ends.
    pub end: watch::Receiver<()>,
    pub evidence: oneshot::Sender<Evidence>,
}
