//! The file descriptors that the forwarding thread uses with the TUN and AF_PACKET backends.

use std::os::fd::OwnedFd;

use super::netns::Namespace;

/// The switch's end of a port. Each non-blocking `read` or `write` transfers one frame.
pub(super) struct Wire {
    pub fd: OwnedFd,
    /// Bytes before the IP header in each frame.
    pub header_bytes: usize,
}

/// A fabric's namespaces and wires. Both lists have the nodes first and the hub last.
pub(super) struct Wiring {
    pub namespaces: Vec<Namespace>,
    pub wires: Vec<Wire>,
}
