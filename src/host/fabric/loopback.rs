//! The backend for hosts without namespaces. Nodes get loopback addresses, and we proxy the TCP
//! connections between them.
//!
//! Node `n1` is 127.77.0.1. If another run uses that subnet, we try 127.78, and so on. The proxy is
//! transparent: `diversion` intercepts each `connect(2)` and redirects it to a gate. A gate is a
//! listener for one link and port. `lane` then forwards the data and applies the link conditions.
//!
//! A cut link accepts no new connections. Data on existing connections arrives after the link
//! heals, as it would with TCP retransmission.

mod diversion;
mod gate;
mod lane;

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, TcpListener};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::watch;

pub use diversion::Diversion;

use super::HUB_OCTET;
use super::control::Control;
use super::link::{Links, Port};
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LiveCounters;
use crate::host::refused::Refused;
use crate::topology::node::NodeId;
use gate::{GateId, ProxyListener};

/// Candidates for the subnet's second octet. A run reserves its subnet by binding `NET_PORT`.
const NETS: std::ops::RangeInclusive<u8> = 77..=126;
const NET_PORT: u16 = 7777;

/// The network and the runtime that runs its proxies. Dropping this value stops the proxies.
pub(super) struct Loopback {
    pub network: Arc<Network>,
    carriers: Option<Runtime>,
    /// Reserves the subnet.
    _hub: TcpListener,
}

pub(super) struct Network {
    net: u8,
    links: Arc<Links>,
    control: Arc<Control>,
    seed: u64,
    carriers: Handle,
    gates: Mutex<BTreeMap<GateId, Arc<ProxyListener>>>,
    /// Notifies the proxied connections when conditions change.
    changed: watch::Sender<()>,
}

impl Loopback {
    pub(super) fn new(
        links: Arc<Links>,
        control: Arc<Control>,
        seed: u64,
    ) -> Result<Loopback, Refused> {
        let meaning = "cannot create the loopback network";
        let (net, hub) = free_net().map_err(|error| Refused::io("bind", &error, meaning))?;
        let carriers = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("fabric")
            .enable_all()
            .build()
            .map_err(|error| Refused::io("clone", &error, meaning))?;
        let network = Arc::new(Network {
            net,
            links,
            control,
            seed,
            carriers: carriers.handle().clone(),
            gates: Mutex::default(),
            changed: watch::Sender::new(()),
        });
        Ok(Loopback {
            network,
            carriers: Some(carriers),
            _hub: hub,
        })
    }

    pub(super) fn diversion(&self, node: NodeId) -> Diversion {
        Diversion {
            network: Arc::clone(&self.network),
            node,
            led: Arc::default(),
        }
    }
}

impl Drop for Loopback {
    fn drop(&mut self) {
        if let Some(carriers) = self.carriers.take() {
            carriers.shutdown_background();
        }
    }
}

/// Finds the first free subnet. The subnet stays reserved while the returned listener is open.
fn free_net() -> io::Result<(u8, TcpListener)> {
    let mut taken = io::Error::from(io::ErrorKind::AddrInUse);
    for net in NETS {
        match TcpListener::bind((Ipv4Addr::new(127, net, 0, HUB_OCTET), NET_PORT)) {
            Ok(listener) => return Ok((net, listener)),
            Err(error) => taken = error,
        }
    }
    Err(taken)
}

impl Network {
    pub(super) fn address(&self, port: Port) -> Ipv4Addr {
        let octet = match port {
            Port::Node(node) => node.0 as u8 + 1,
            Port::Hub => HUB_OCTET,
        };
        Ipv4Addr::new(127, self.net, 0, octet)
    }

    fn node_at(&self, address: Ipv4Addr) -> Option<NodeId> {
        self.links.ports().into_iter().find_map(|port| match port {
            Port::Node(node) if self.address(port) == address => Some(node),
            _ => None,
        })
    }

    /// Returns a gate's address if `to` is on another node, and `to` itself otherwise. `is_new` is
    /// false when a program calls `connect(2)` again to poll a pending connection.
    ///
    /// Fails if the link is open but nothing listens at `to`, or if the gate cannot be created.
    pub(super) fn redirect(
        self: &Arc<Network>,
        from: NodeId,
        to: SocketAddrV4,
        is_new: bool,
    ) -> io::Result<SocketAddrV4> {
        let Some(node) = self.node_at(*to.ip()).filter(|node| *node != from) else {
            return Ok(to);
        };
        let link = Link { from, to: node };
        let id = GateId {
            link,
            port: to.port(),
        };
        let gate = self.gate(id)?;
        if is_new && self.blocked(link).is_none() {
            gate.expect(self)?;
        }
        Ok(gate.address)
    }

    fn gate(self: &Arc<Network>, id: GateId) -> io::Result<Arc<ProxyListener>> {
        let mut gates = self.gates.lock();
        if let Some(gate) = gates.get(&id) {
            return Ok(Arc::clone(gate));
        }
        let gate = ProxyListener::open(id, self)?;
        gates.insert(id, Arc::clone(&gate));
        Ok(gate)
    }

    fn live(&self, link: Link) -> &LiveCounters {
        self.links
            .between(Port::Node(link.from), Port::Node(link.to))
    }

    fn conditions(&self, link: Link) -> Conditions {
        *self.control.impositions().of(link)
    }

    /// Finds a cut or hold that blocks new connections on the link. Checks both directions.
    fn blocked(&self, link: Link) -> Option<Blocked> {
        let blocked = [link, reverse(link)].into_iter().filter_map(|link| {
            let Conditions { cut, hold, .. } = self.conditions(link);
            (cut || hold).then_some(Blocked { link, is_cut: cut })
        });
        blocked.max_by_key(|blocked| blocked.is_cut)
    }

    /// Applies changed conditions to all gates and proxied connections.
    pub(super) fn apply(&self) -> io::Result<()> {
        let gates = self.gates.lock();
        let applied = gates.values().map(|gate| gate.apply(self));
        // Update every gate, even if one fails.
        let applied: Vec<io::Result<()>> = applied.collect();
        self.changed.send_replace(());
        applied.into_iter().collect()
    }

    pub(super) fn count(&self) {
        let gates = self.gates.lock();
        gates.values().for_each(|gate| gate.count(self));
    }
}

/// A link that blocks new connections.
#[derive(Debug, Clone, Copy)]
struct Blocked {
    link: Link,
    /// True for a cut, false for a hold.
    is_cut: bool,
}

fn reverse(link: Link) -> Link {
    Link {
        from: link.to,
        to: link.from,
    }
}
