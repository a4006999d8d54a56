//! The per-port descriptors that the TUN and AF_PACKET backends give the forwarding thread.

use std::os::fd::OwnedFd;

use super::netns::Namespace;

/// The switch's end of a port. Each non-blocking `read` or `write` transfers one frame.
pub(super) struct Wire {
    pub fd: OwnedFd,
    /// Bytes before the IP header in each frame.
    pub header_bytes: usize,
}

/// A fabric's namespaces and wires, nodes in order and the hub last.
pub(super) struct Wiring {
    pub namespaces: Vec<Namespace>,
    pub wires: Vec<Wire>,
}
