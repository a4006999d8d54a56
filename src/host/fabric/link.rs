//! Maps packets to links by address and holds each link's counters.

use std::fmt;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::{Deserialize, Serialize};

use super::netlink::Batch;
use super::packet::IPV4_HEADER_BYTES;
use super::{HUB_OCTET, INTERFACE};
use crate::faults::link::Link;
use crate::faults::link::counters::LiveCounters;
use crate::topology::node::NodeId;

const SUBNET: [u8; 3] = [10, 77, 0];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Port {
    Node(NodeId),
    /// The clients' port.
    Hub,
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Port::Node(node) => node.fmt(f),
            Port::Hub => f.pad("hub"),
        }
    }
}

/// How a node is connected.
#[derive(Debug, Clone, Copy, Default)]
pub struct Attachment {
    /// A static address, instead of the node's usual one.
    pub address: Option<Ipv4Addr>,
    /// The interface is called `eth0`, as images expect.
    pub is_container: bool,
}

/// Counts of frames dropped because they belong to no link.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StrayCounters {
    /// Shorter than an IPv4 header.
    pub short: u64,
    pub not_ipv4: u64,
    /// The source address is not the sender's.
    pub foreign_source: u64,
    /// The destination is a multicast, broadcast or unused address.
    pub no_destination: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stray {
    Short,
    NotIpv4,
    ForeignSource,
    NoDestination,
}

/// All links of a fabric. Ports are identified by index: the nodes come first, then the hub.
#[derive(Debug)]
pub(super) struct Links {
    nodes: usize,
    attached: Vec<Attachment>,
    /// By port.
    addresses: Vec<Ipv4Addr>,
    /// Indexed by [`Links::at`].
    counters: Vec<LiveCounters>,
    strays: [AtomicU64; 4],
}

impl Links {
    #[cfg(test)]
    pub(super) fn new(nodes: usize) -> Links {
        Links::attached(&vec![Attachment::default(); nodes])
    }

    /// Nodes without a static address get their usual one.
    pub(super) fn attached(attached: &[Attachment]) -> Links {
        let (nodes, ports) = (attached.len(), attached.len() + 1);
        let address = |port: usize| attached.get(port)?.address;
        let address = |port| address(port).unwrap_or(port_address(port, nodes));
        Links {
            nodes,
            attached: attached.to_vec(),
            addresses: (0..ports).map(address).collect(),
            counters: (0..ports * ports)
                .map(|_| LiveCounters::default())
                .collect(),
            strays: Default::default(),
        }
    }

    pub(super) fn nodes(&self) -> usize {
        self.nodes
    }

    /// All ports in index order.
    pub(super) fn ports(&self) -> Vec<Port> {
        let nodes = NodeId::all(self.nodes).map(Port::Node);
        nodes.chain([Port::Hub]).collect()
    }

    /// The index of the link between two port indices.
    pub(super) fn at(&self, from: usize, to: usize) -> usize {
        from * (self.nodes + 1) + to
    }

    pub(super) fn of(&self, link: Link) -> usize {
        let [from, to] = [link.from, link.to].map(|end| self.index(Port::Node(end)));
        self.at(from, to)
    }

    pub(super) fn ends(&self, link: usize) -> (usize, usize) {
        (link / (self.nodes + 1), link % (self.nodes + 1))
    }

    pub(super) fn counters(&self, link: usize) -> &LiveCounters {
        &self.counters[link]
    }

    pub(super) fn between(&self, from: Port, to: Port) -> &LiveCounters {
        self.counters(self.at(self.index(from), self.index(to)))
    }

    /// Panics if the node is out of range.
    pub(super) fn index(&self, port: Port) -> usize {
        match port {
            Port::Hub | Port::Node(NodeId::CLIENTS) => self.nodes,
            Port::Node(node) => {
                assert!(
                    node.0 < self.nodes,
                    "{node} is not among {} nodes",
                    self.nodes
                );
                node.0
            }
        }
    }

    pub(super) fn address(&self, port: Port) -> Ipv4Addr {
        self.addresses[self.index(port)]
    }

    /// The name of a port's interface.
    pub(super) fn interface(&self, port: usize) -> &'static str {
        let is_container = self.attached.get(port).is_some_and(|it| it.is_container);
        if is_container { "eth0" } else { INTERFACE }
    }

    /// The addresses of all ports, in index order.
    pub(super) fn addresses(&self) -> &[Ipv4Addr] {
        &self.addresses
    }

    /// Validates an IPv4 packet sent by port `from` and returns its destination port.
    pub(super) fn destination(&self, from: usize, packet: &[u8]) -> Result<usize, Stray> {
        let Some(header) = packet.first_chunk::<IPV4_HEADER_BYTES>() else {
            return Err(Stray::Short);
        };
        if header[0] >> 4 != 4 {
            return Err(Stray::NotIpv4);
        }
        let address =
            |at: usize| Ipv4Addr::new(header[at], header[at + 1], header[at + 2], header[at + 3]);
        if address(12) != self.addresses[from] {
            return Err(Stray::ForeignSource);
        }
        let usual = match header[19] {
            HUB_OCTET => self.nodes,
            octet => usize::from(octet).wrapping_sub(1),
        };
        let to = match self.addresses.get(usual) {
            Some(found) if *found == address(16) => Some(usual),
            _ => self.addresses.iter().position(|it| *it == address(16)),
        };
        to.filter(|to| *to != from).ok_or(Stray::NoDestination)
    }

    pub(super) fn stray(&self, stray: Stray) {
        self.strays[stray as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn strays(&self) -> StrayCounters {
        let count = |stray: Stray| self.strays[stray as usize].load(Ordering::Relaxed);
        StrayCounters {
            short: count(Stray::Short),
            not_ipv4: count(Stray::NotIpv4),
            foreign_source: count(Stray::ForeignSource),
            no_destination: count(Stray::NoDestination),
        }
    }
}

/// Configures a port's interface, which must be up. A static address is outside the fabric's /24,
/// so it needs a route from each port and to each port.
pub(super) fn configure(batch: &mut Batch, interface: i32, port: usize, addresses: &[Ipv4Addr]) {
    let is_usual = |address: Ipv4Addr| address.octets()[..3] == SUBNET;
    let own = addresses[port];
    batch.address(interface, own, is_usual(own));
    let is_on_link = |other: Ipv4Addr| other == own || is_usual(own) && is_usual(other);
    for other in addresses.iter().filter(|other| !is_on_link(**other)) {
        batch.route(*other, interface);
    }
}

fn port_address(index: usize, nodes: usize) -> Ipv4Addr {
    let octet = if index == nodes { HUB_OCTET } else { index as u8 + 1 };
    Ipv4Addr::new(SUBNET[0], SUBNET[1], SUBNET[2], octet)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(from: [u8; 4], to: [u8; 4]) -> [u8; 20] {
        let mut packet = [0; 20];
        packet[0] = 0x45;
        packet[12..16].copy_from_slice(&from);
        packet[16..20].copy_from_slice(&to);
        packet
    }

    #[test]
    fn finds_the_port_a_packet_is_for() {
        let links = Links::new(3);
        assert_eq!(
            links.destination(0, &packet([10, 77, 0, 1], [10, 77, 0, 3])),
            Ok(2)
        );
        assert_eq!(
            links.destination(2, &packet([10, 77, 0, 3], [10, 77, 0, 254])),
            Ok(3)
        );
        assert_eq!(
            links.destination(3, &packet([10, 77, 0, 254], [10, 77, 0, 1])),
            Ok(0)
        );
    }

    #[test]
    fn a_frame_on_no_link_is_a_stray() {
        let links = Links::new(3);
        let from_n1 = |to| packet([10, 77, 0, 1], to);
        for (frame, stray) in [
            (&[][..], Stray::Short),
            (&from_n1([10, 77, 0, 2])[..19], Stray::Short),
            (&[0x60; 40], Stray::NotIpv4),
            (
                &packet([10, 77, 0, 2], [10, 77, 0, 3]),
                Stray::ForeignSource,
            ),
            (
                &packet([10, 78, 0, 1], [10, 77, 0, 3]),
                Stray::ForeignSource,
            ),
            (&from_n1([10, 77, 0, 1]), Stray::NoDestination),
            (&from_n1([10, 77, 0, 4]), Stray::NoDestination),
            (&from_n1([10, 77, 0, 0]), Stray::NoDestination),
            (&from_n1([10, 77, 0, 255]), Stray::NoDestination),
            (&from_n1([10, 77, 1, 2]), Stray::NoDestination),
            (&from_n1([224, 0, 0, 1]), Stray::NoDestination),
        ] {
            assert_eq!(links.destination(0, frame), Err(stray), "{frame:?}");
            links.stray(stray);
        }
        let strays = links.strays();
        assert_eq!((strays.short, strays.not_ipv4), (2, 1));
        assert_eq!((strays.foreign_source, strays.no_destination), (2, 6));
    }
}
