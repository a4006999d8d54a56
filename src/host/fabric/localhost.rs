//! Lets the nodes and the clients share `localhost`, although each has its own network.
//!
//! Each namespace sends all its local traffic to the switch. The switch asks the kernel which node
//! listens at the destination, and gives the packet the true addresses of its two ends. It then
//! travels over their link like any other, and gets its loopback addresses back on arrival:
//!
//! ```text
//! n1: 127.0.0.1:40000 → 127.0.0.1:7002
//!     link: 10.77.0.1:40000 → 10.77.0.2:7002
//!         n2: 127.0.0.1:40000 → 127.0.0.1:7002
//! ```
//!
//! No port is rewritten. The namespaces draw their ephemeral ports from different ranges, so two
//! callers never look the same to a callee.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::sync::Arc;

use nix::sys::socket::SockProtocol;

use super::link::{Links, Port};
use super::netlink::{self, Batch};
use super::packet::{Ends, Handshake, Protocol, destination};
use super::{Fabric, Namespace};
use crate::topology::node::NodeId;

/// Linux's usual ephemeral ports, and those above them.
const EPHEMERAL_PORTS: Range<usize> = 32_768..65_536;

pub(super) struct Localhost {
    links: Arc<Links>,
    /// For each port of the switch, a socket that lists those of its namespace.
    diagnostics: Vec<OwnedFd>,
    /// Who has last listened at an address. While that node is down, it still gets the packets,
    /// so that they are refused or lost as its link decides.
    owners: BTreeMap<(Protocol, SocketAddrV4), usize>,
    /// An entry lasts until its ports are used again, so their number limits the table.
    flows: BTreeMap<FlowKey, Flow>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FlowKey {
    /// The port of the switch.
    side: usize,
    protocol: Protocol,
    own_port: u16,
    peer_port: u16,
}

#[derive(Clone, Copy)]
struct Flow {
    /// As this side sends them.
    ends: Ends,
    peer: usize,
}

impl FlowKey {
    fn of(side: usize, protocol: Protocol, sent: Ends) -> FlowKey {
        FlowKey {
            side,
            protocol,
            own_port: sent.from.port(),
            peer_port: sent.to.port(),
        }
    }
}

fn wildcard(address: SocketAddrV4) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, address.port())
}

impl Fabric {
    /// Makes 127.0.0.0/8 one network of all nodes and clients. `ports` has a TCP port of each node,
    /// which is its own even before it listens there. Call this before any node starts.
    pub(crate) fn share_localhost(&self, ports: &[u16]) -> io::Result<()> {
        if !self.choice.backend.is_in_user_space() || self.control.shortcuts.is_some() {
            return Err(io::Error::other("only `--network-mode user` can do that"));
        }
        let mut diagnostics = Vec::new();
        for side in 0..=self.nodes() {
            let node = if side < self.nodes() { NodeId(side) } else { NodeId::CLIENTS };
            let namespace = self.namespace_of(Port::Node(node));
            let namespace = namespace.ok_or(io::ErrorKind::Unsupported)?;
            diagnostics.push(self.in_namespace(node, || divert(&self.links, side, namespace))?);
        }
        let owner = |(side, port): (usize, &u16)| {
            let address = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, *port);
            ((Protocol::Tcp, address), side)
        };
        self.control.start_localhost(Localhost {
            links: Arc::clone(&self.links),
            diagnostics,
            owners: ports.iter().enumerate().map(owner).collect(),
            flows: BTreeMap::new(),
        });
        Ok(())
    }

    /// The IPv4 addresses at which a node accepts TCP connections. Fails without namespaces.
    pub(crate) fn listeners(&self, node: NodeId) -> io::Result<Vec<SocketAddrV4>> {
        self.namespace(node).ok_or(io::ErrorKind::Unsupported)?;
        let socket = self.in_namespace(node, diagnostic_socket)?;
        Ok(netlink::listening(&socket, Protocol::Tcp)?)
    }
}

fn diagnostic_socket() -> io::Result<OwnedFd> {
    netlink::socket(SockProtocol::NetlinkSockDiag).map_err(io::Error::other)
}

/// Configures the namespace, which the calling thread must be in.
fn divert(links: &Links, side: usize, namespace: &Namespace) -> io::Result<OwnedFd> {
    let set = |name: &str, value: &str| {
        let written = std::fs::write(format!("/proc/sys/net/{name}"), value);
        written.map_err(|error| io::Error::new(error.kind(), format!("net/{name}: {error}")))
    };
    let interface = links.interface(side);
    set(&format!("ipv4/conf/{interface}/route_localnet"), "1")?;
    set(&format!("ipv4/conf/{interface}/accept_local"), "1")?;
    let share = EPHEMERAL_PORTS.len() / (links.nodes() + 1);
    let first = EPHEMERAL_PORTS.start + side * share;
    set(
        "ipv4/ip_local_port_range",
        &format!("{first} {}", first + share - 1),
    )?;
    // A server must not choose ::1 for `localhost`, because the switch carries only IPv4.
    match set("ipv6/conf/lo/disable_ipv6", "1") {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let index = netlink::interface_index(&namespace.netlink, interface);
    let mut batch = Batch::default();
    batch.divert_local(index.map_err(io::Error::other)?, links.addresses()[side]);
    let sent = batch.send(&namespace.netlink, "the kernel needs policy routing");
    sent.map_err(io::Error::other)?;
    let socket = diagnostic_socket()?;
    let listed = netlink::listening(&socket, Protocol::Tcp);
    listed.map_err(|errno| io::Error::other(format!("the kernel needs tcp_diag: {errno}")))?;
    Ok(socket)
}

impl Localhost {
    /// Gives a packet its true addresses. Returns false if it stays with its sender.
    pub fn depart(&mut self, from: usize, packet: &mut [u8]) -> bool {
        let own = self.links.addresses()[from];
        let is_local = destination(packet).is_some_and(|to| to.is_loopback() || to == own);
        let Some((protocol, ends)) = Ends::with_protocol(packet) else {
            return !is_local;
        };
        let key = FlowKey::of(from, protocol, ends);
        if !is_local && !ends.from.ip().is_loopback() {
            self.flows.remove(&key);
            return true;
        }
        let known = self.flows.get(&key).filter(|flow| flow.ends == ends);
        let peer = match (known, protocol) {
            _ if Handshake::of(packet) == Some(Handshake::Opens) => self.open(key, ends),
            (Some(flow), _) => flow.peer,
            (None, Protocol::Udp) => self.open(key, ends),
            (None, Protocol::Tcp) => from,
        };
        if peer == from {
            let opposite = self
                .flows
                .get(&FlowKey::of(from, protocol, ends.reversed()));
            if let Some(flow) = opposite.filter(|flow| flow.peer == from) {
                flow.ends.reversed().write(packet);
            }
            return false;
        }
        let from = SocketAddrV4::new(own, key.own_port);
        let to = SocketAddrV4::new(self.links.addresses()[peer], key.peer_port);
        Ends { from, to }.write(packet);
        true
    }

    /// Begins a flow, and returns its peer.
    fn open(&mut self, key: FlowKey, ends: Ends) -> usize {
        let peer = self.owner(key.side, key.protocol, ends.to);
        let peer = peer.unwrap_or(key.side);
        self.flows.insert(key, Flow { ends, peer });
        if peer == key.side {
            // A node's commands find its server at `{ip}`, as its clients do.
            let opposite = FlowKey::of(peer, key.protocol, ends.reversed());
            if ends.to.ip().is_loopback() || self.accept(opposite, peer, ends).is_none() {
                self.flows.remove(&key);
                self.flows.remove(&opposite);
            }
        }
        peer
    }

    /// A sender's own socket comes first, so each node can have a port that all of them use.
    fn owner(&mut self, from: usize, protocol: Protocol, to: SocketAddrV4) -> Option<usize> {
        if !to.ip().is_loopback() {
            return self.side_at(*to.ip());
        }
        let remembered = |address| self.owners.get(&(protocol, address)).copied();
        let last = remembered(to).or(remembered(wildcard(to)));
        let likely = [from].into_iter().chain(last);
        for side in likely.chain(0..self.diagnostics.len()) {
            let listeners = self.listeners(side, protocol);
            if listeners.contains(&to) || listeners.contains(&wildcard(to)) {
                return Some(side);
            }
        }
        last
    }

    fn side_at(&self, address: Ipv4Addr) -> Option<usize> {
        self.links
            .addresses()
            .iter()
            .position(|own| *own == address)
    }

    fn listeners(&mut self, side: usize, protocol: Protocol) -> Vec<SocketAddrV4> {
        let listed = netlink::listening(&self.diagnostics[side], protocol);
        let listeners = listed.unwrap_or_default();
        let owned = listeners.iter().map(|address| ((protocol, *address), side));
        self.owners.extend(owned);
        listeners
    }

    /// The ends that a packet must have on arrival, unless they are its true ones.
    pub fn arrive(&mut self, to: usize, packet: &[u8]) -> Option<Ends> {
        let (protocol, ends) = Ends::with_protocol(packet)?;
        if *ends.to.ip() != self.links.addresses()[to] {
            return None;
        }
        let peer = self.side_at(*ends.from.ip())?;
        let key = FlowKey::of(to, protocol, ends.reversed());
        let known = self.flows.get(&key).filter(|flow| flow.peer == peer);
        match (known, protocol) {
            _ if Handshake::of(packet) == Some(Handshake::Opens) => self.accept(key, peer, ends),
            (Some(flow), _) => Some(flow.ends.reversed()),
            (None, Protocol::Udp) => self.accept(key, peer, ends),
            (None, Protocol::Tcp) => None,
        }
    }

    /// A server that listens everywhere sees the true address of a node that has called it by its
    /// own. Clients always come from 127.0.0.1, as they do for the authors.
    fn accept(&mut self, key: FlowKey, peer: usize, ends: Ends) -> Option<Ends> {
        self.flows.remove(&key);
        let listeners = self.listeners(key.side, key.protocol);
        let sent = self.flows.get(&FlowKey::of(peer, key.protocol, ends));
        let sent = sent.filter(|flow| flow.peer == key.side && flow.ends.to.ip().is_loopback());
        let local = |end: SocketAddrV4| SocketAddrV4::new(Ipv4Addr::LOCALHOST, end.port());
        let is_at_port = |own: &&SocketAddrV4| own.port() == key.own_port;
        let mut at_port = listeners.iter().filter(is_at_port);
        let seen = if let Some(flow) = sent {
            flow.ends
        } else if listeners.contains(&ends.to) {
            return None;
        } else if let Some(to) = at_port.find(|own| own.ip().is_loopback()) {
            Ends {
                from: local(ends.from),
                to: *to,
            }
        } else if peer == self.links.nodes() && listeners.contains(&wildcard(ends.to)) {
            Ends {
                from: local(ends.from),
                to: local(ends.to),
            }
        } else {
            return None;
        };
        let ends = seen.reversed();
        self.flows.insert(key, Flow { ends, peer });
        Some(seen)
    }
}
