//! The network between nodes: a user-space switch that applies link conditions to every packet.
//!
//! Each node has an anonymous network namespace with one interface. The clients share another
//! namespace, called the hub. Each of these interfaces is a *port* of the switch. A forwarding
//! thread reads each packet, applies the conditions of its link, and writes it to the destination
//! port when it is due. Links are directed, and new conditions take effect from the next packet.
//!
//! Node `n1` is 10.77.0.1, `n2` is 10.77.0.2, and the hub is 10.77.0.254. No route leaves this /24,
//! except to a node with a static address.
//!
//! If a fault waits for a request on a link, its TCP connections go through the `relay`.
//! Nodes that call each other at 127.0.0.1 share `localhost`.
//!
//! There are two alternatives to the switch. `kernel` forwards packets in the kernel for higher
//! throughput. `loopback` supports a subset of faults on hosts without namespaces.

mod backend;
mod capture;
mod control;
mod detour;
mod forward;
mod kernel;
mod lane;
mod link;
mod localhost;
mod loopback;
mod netlink;
mod netns;
mod packet;
mod packet_socket;
mod relay;
mod tun;
mod veth;
mod wire;

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;

use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};

pub use backend::{Backend, FabricChoice, Lacks};
pub use capture::{CAPTURE_BYTES_MAX, CaptureMode};
pub use link::{Attachment, Port, StrayCounters};
pub use loopback::Diversion;

pub use crate::compat::fabric::*;
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::{ActiveConditions, Imposed};
use crate::faults::trigger::LOAD;
use crate::host::refused::Refused;
use crate::topology::node::NodeId;
use capture::Capture;
use control::Control;
use forward::Switch;
use kernel::Kernel;
use link::Links;
use loopback::Loopback;
use netns::Namespace;
use relay::Relay;
use wire::Wiring;

/// The maximum number of nodes. One forwarding thread and a /24 subnet easily handle this many.
pub const FABRIC_NODES_MAX: usize = 64;

/// The fabric's interface in each namespace but a container's.
pub const INTERFACE: &str = "fb0";

const HUB_OCTET: u8 = 254;

#[derive(Debug, thiserror::Error)]
pub enum FabricError {
    #[error("the network supports 1 to {FABRIC_NODES_MAX} nodes, not {nodes}")]
    Nodes { nodes: usize },
    #[error(
        "a node cannot have the address {address}: it is reserved, or another node or the clients \
         have it"
    )]
    Address { address: Ipv4Addr },
    #[error("--network-mode loopback has no static addresses; remove `address`, or use --virtual")]
    NoStaticAddresses,
    #[error("cannot build the network between nodes: {0}")]
    Refused(#[from] Refused),
}

/// The network of a run. Dropping it stops forwarding. The kernel frees each namespace once its
/// processes and sockets are gone, so no other cleanup is needed.
pub struct Fabric {
    carrier: Carrier,
    links: Arc<Links>,
    control: Arc<Control>,
    choice: FabricChoice,
    relay: OnceLock<Relay>,
}

/// The state of the backend in use.
enum Carrier {
    Switch {
        /// The nodes' namespaces, followed by the hub's namespace.
        namespaces: Vec<Namespace>,
        forwarder: Option<JoinHandle<()>>,
    },
    Kernel(Kernel),
    Loopback(Loopback),
}

impl Fabric {
    /// Builds the network on TUN devices, falling back to packet sockets. `seed` determines which
    /// packets are affected by random faults such as loss.
    ///
    /// Fails if `nodes` is out of range or the host denies a system call. Outside the sandbox,
    /// building a fabric usually requires privileges.
    pub fn build(nodes: usize, seed: u64) -> Result<Fabric, FabricError> {
        Fabric::build_at(&vec![Attachment::default(); nodes], seed, None)
    }

    /// Like [`Fabric::build`], with a choice of each node's address and interface. `choice`
    /// names a backend to use instead.
    pub fn build_at(
        attached: &[Attachment],
        seed: u64,
        choice: Option<FabricChoice>,
    ) -> Result<Fabric, FabricError> {
        if let Some(choice) = choice {
            return Fabric::wire(attached, seed, choice);
        }
        let choice = FabricChoice::of_host();
        match Fabric::wire(attached, seed, choice.clone()) {
            Err(FabricError::Refused(refused)) if choice.backend == Backend::Tun => {
                let backend = Backend::PacketSocket;
                let why = format!("TUN is unavailable: {refused}");
                Fabric::wire(attached, seed, FabricChoice { backend, why })
            }
            built => built,
        }
    }

    /// Like [`Fabric::build`], but with the given backend.
    pub fn build_on(nodes: usize, seed: u64, choice: FabricChoice) -> Result<Fabric, FabricError> {
        Fabric::wire(&vec![Attachment::default(); nodes], seed, choice)
    }

    /// Fails if a static address cannot be used on a fabric, or if two nodes would share one.
    pub fn check_addresses(attached: &[Attachment]) -> Result<(), FabricError> {
        let links = Links::attached(attached);
        let is_taken = |it: &Ipv4Addr| links.addresses().iter().filter(|o| *o == it).count() > 1;
        let is_special =
            |it: &Ipv4Addr| matches!(it.octets(), [0 | 127 | 224.., ..] | [10, 77, 0, 0 | 255]);
        let wrong = attached
            .iter()
            .filter_map(|it| it.address)
            .find(|it| is_taken(it) || is_special(it));
        wrong.map_or(Ok(()), |address| Err(FabricError::Address { address }))
    }

    fn wire(
        attached: &[Attachment],
        seed: u64,
        choice: FabricChoice,
    ) -> Result<Fabric, FabricError> {
        let nodes = attached.len();
        if nodes == 0 || nodes > FABRIC_NODES_MAX {
            return Err(FabricError::Nodes { nodes });
        }
        Fabric::check_addresses(attached)?;
        if choice.backend == Backend::Loopback && attached.iter().any(|it| it.address.is_some()) {
            return Err(FabricError::NoStaticAddresses);
        }
        let links = Arc::new(Links::attached(attached));
        let control = Arc::new(Control::new(nodes)?);
        let (shared, shared_control) = (Arc::clone(&links), Arc::clone(&control));
        let switch = |wiring: Wiring| -> Result<Carrier, Refused> {
            let switch = Switch::new(wiring.wires, Arc::clone(&links), Arc::clone(&control), seed)?;
            Ok(Carrier::Switch {
                namespaces: wiring.namespaces,
                forwarder: Some(switch.start()?),
            })
        };
        let carrier = match choice.backend {
            Backend::Tun => switch(wire_in_thread(|| tun::wire(&links))?)?,
            Backend::PacketSocket => switch(wire_in_thread(|| packet_socket::wire(&links))?)?,
            Backend::Kernel => {
                Carrier::Kernel(wire_in_thread(|| Kernel::new(&links, shared_control))?)
            }
            Backend::Loopback => Carrier::Loopback(Loopback::new(shared, shared_control, seed)?),
        };
        Ok(Fabric {
            carrier,
            links,
            control,
            choice,
            relay: OnceLock::new(),
        })
    }

    pub fn backend(&self) -> &FabricChoice {
        &self.choice
    }

    pub fn nodes(&self) -> usize {
        self.links.nodes()
    }

    pub fn address(&self, node: NodeId) -> Ipv4Addr {
        self.address_of(Port::Node(node))
    }

    pub fn hub_address(&self) -> Ipv4Addr {
        self.address_of(Port::Hub)
    }

    fn address_of(&self, port: Port) -> Ipv4Addr {
        match &self.carrier {
            Carrier::Switch { .. } | Carrier::Kernel(_) => self.links.address(port),
            Carrier::Loopback(loopback) => loopback.network.address(port),
        }
    }

    /// Adds conditions to links, on top of any existing conditions. The new conditions also apply
    /// to packets that are waiting to be forwarded. A node's traffic to itself is never affected.
    ///
    /// Fails without changing anything if the backend or the host does not support the conditions.
    pub fn impose(&self, links: &[Link], conditions: &Conditions) -> Result<Imposed, String> {
        self.choice.backend.can_have(conditions)?;
        if !self.choice.backend.is_in_user_space() && links.iter().any(Link::is_of_clients) {
            return Err("faults on the links of clients need `--network-mode user`".to_owned());
        }
        let imposed = self
            .control
            .change(|impositions| impositions.impose(links, conditions));
        self.apply().map(|()| imposed).inspect_err(|_| {
            self.lift(imposed);
        })
    }

    /// Removes imposed conditions. Idempotent.
    pub fn lift(&self, imposed: Imposed) {
        self.control.change(|impositions| impositions.lift(imposed));
        // A warning is enough: `heal_all` tries again later.
        if let Err(error) = self.apply() {
            tracing::warn!("cannot heal a link: {error}");
        }
    }

    pub fn heal_all(&self) -> Result<(), String> {
        self.control.change(ActiveConditions::lift_all);
        self.apply()
    }

    /// Sets baseline conditions on every link between nodes. Healing does not remove them.
    pub fn always(&self, conditions: &Conditions) -> Result<(), String> {
        self.choice.backend.can_have(conditions)?;
        self.control
            .change(|impositions| impositions.always(conditions));
        self.apply()
    }

    /// Cuts links for the whole run.
    pub fn leave_out(&self, links: &[Link]) -> Result<(), String> {
        self.control.change(|all| all.leave_out(links));
        self.apply()
    }

    /// Sends the current conditions to the backend. The user-space switch fetches them itself.
    fn apply(&self) -> Result<(), String> {
        match &self.carrier {
            Carrier::Switch { .. } => Ok(()),
            Carrier::Kernel(kernel) => kernel.apply().map_err(|error| error.to_string()),
            Carrier::Loopback(loopback) => {
                loopback.network.apply().map_err(|error| error.to_string())
            }
        }
    }

    /// The combined effect of all conditions on the link.
    pub fn conditions(&self, link: Link) -> Conditions {
        *self.control.impositions().of(link)
    }

    pub fn is_cut(&self, link: Link) -> bool {
        self.conditions(link).cut
    }

    /// The link's packet totals since the fabric was built. The difference between two readings
    /// shows whether a fault had an effect. The kernel fabric, and any fabric in virtual time,
    /// updates the totals only while the link has conditions.
    pub fn counters(&self, link: Link) -> LinkCounters {
        self.counters_between(Port::Node(link.from), Port::Node(link.to))
    }

    /// Like [`Fabric::counters`], but also covers links to and from the hub.
    pub fn counters_between(&self, from: Port, to: Port) -> LinkCounters {
        match (&self.carrier, from, to) {
            (Carrier::Kernel(kernel), Port::Node(from), Port::Node(to)) => {
                return kernel.counters(Link { from, to });
            }
            (Carrier::Loopback(loopback), _, _) => loopback.network.count(),
            _ => {}
        }
        self.links.between(from, to).read()
    }

    /// Creates an unconnected, non-blocking TCP socket on a node. The node's link faults apply to
    /// the socket's traffic. Use [`Fabric::route`] to get the address to connect to.
    pub fn tcp_socket(&self, node: NodeId) -> io::Result<TcpStream> {
        self.in_namespace(node, || {
            let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
            let socket = socket(AddressFamily::Inet, SockType::Stream, flags, None)?;
            Ok(TcpStream::from(socket))
        })
    }

    /// Creates a UDP socket at one of a node's own addresses.
    pub fn udp_socket(&self, node: NodeId, at: SocketAddr) -> io::Result<UdpSocket> {
        self.in_namespace(node, || UdpSocket::bind(at))
    }

    /// Returns the address that a socket on `node` should use to reach `to`. On the loopback
    /// fabric, fails if nothing listens at `to`.
    pub fn route(&self, node: NodeId, to: SocketAddr) -> io::Result<SocketAddr> {
        match (&self.carrier, to) {
            (Carrier::Loopback(loopback), SocketAddr::V4(to)) => {
                let led = loopback.network.redirect(node, to, true);
                led.map(SocketAddr::V4)
            }
            _ => Ok(to),
        }
    }

    /// Runs `work` on a temporary thread, because entering a namespace affects the calling thread.
    fn in_namespace<T: Send>(
        &self,
        node: NodeId,
        work: impl FnOnce() -> io::Result<T> + Send,
    ) -> io::Result<T> {
        let Some(namespace) = self.namespace_of(Port::Node(node)) else {
            return work();
        };
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                namespace.enter()?;
                work()
            });
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Starts capturing all node and client traffic to a pcapng file, and stops any earlier
    /// capture. The file size is limited to [`CAPTURE_BYTES_MAX`]. Fails on the kernel and loopback
    /// fabrics.
    pub fn capture(&self, path: &Path) -> io::Result<()> {
        self.capture_in(path, CaptureMode::default())
    }

    /// Starts a capture that was waiting for the load.
    pub fn load_begins(&self) {
        self.requests()
            .inspect(|it| it.begin_activity(&[NodeId::CLIENTS], LOAD));
        self.control.begin_load();
    }

    /// Like [`Fabric::capture`], in the given mode.
    pub fn capture_in(&self, path: &Path, mode: CaptureMode) -> io::Result<()> {
        let unseen = match self.carrier {
            Carrier::Switch { .. } => None,
            Carrier::Kernel(_) => Some("--network-mode kernel bypasses the user-space switch"),
            Carrier::Loopback(_) => Some("--network-mode loopback carries TCP streams"),
        };
        if let Some(why) = unseen {
            let why = format!("{why}, so it cannot capture packets; use `--network-mode user`");
            return Err(io::Error::new(io::ErrorKind::Unsupported, why));
        }
        let capture = Capture::create(path, &self.links.ports(), mode)?;
        self.control.start_capture(capture);
        Ok(())
    }

    /// Counters for frames that match no link. Only the user-space switch updates them.
    pub fn strays(&self) -> StrayCounters {
        self.links.strays()
    }

    /// The network namespace to start a node's processes in, if any. Like the other methods, this
    /// panics if `node` is out of range.
    pub fn namespace(&self, node: NodeId) -> Option<BorrowedFd<'_>> {
        let namespace = self.namespace_of(Port::Node(node));
        namespace.map(|namespace| namespace.fd.as_fd())
    }

    pub fn hub_namespace(&self) -> Option<BorrowedFd<'_>> {
        let namespace = self.namespace_of(Port::Hub);
        namespace.map(|namespace| namespace.fd.as_fd())
    }

    fn namespace_of(&self, port: Port) -> Option<&Namespace> {
        match &self.carrier {
            Carrier::Switch { namespaces, .. } | Carrier::Kernel(Kernel { namespaces, .. }) => {
                Some(&namespaces[self.links.index(port)])
            }
            Carrier::Loopback(_) => None,
        }
    }

    /// Returns the [`Diversion`] for a node's processes. Only the loopback fabric uses diversions.
    pub fn diversion(&self, node: NodeId) -> Option<Diversion> {
        match &self.carrier {
            Carrier::Switch { .. } | Carrier::Kernel(_) => None,
            Carrier::Loopback(loopback) => Some(loopback.diversion(node)),
        }
    }

    /// Moves the calling thread into the clients' namespace, if any. The thread's new connections
    /// then go through the fabric. Call this from a runtime's `on_thread_start`.
    pub fn enter_hub(&self) -> io::Result<()> {
        self.namespace_of(Port::Hub)
            .map_or(Ok(()), Namespace::enter)
    }
}

impl Drop for Fabric {
    fn drop(&mut self) {
        self.control.stop();
        if let Carrier::Switch { forwarder, .. } = &mut self.carrier
            && let Some(forwarder) = forwarder.take()
        {
            let _ = forwarder.join();
        }
        drop(self.control.take_detour());
        if let Some(relay) = self.relay.take() {
            relay.join();
        }
    }
}

/// Runs `wire` on a temporary thread, because `wire` moves its thread into other namespaces.
fn wire_in_thread<T: Send>(wire: impl FnOnce() -> Result<T, Refused> + Send) -> Result<T, Refused> {
    std::thread::scope(|scope| {
        let builder = std::thread::Builder::new().name("fabric-wiring".to_owned());
        let thread = builder.spawn_scoped(scope, wire).map_err(|error| {
            Refused::io(
                "clone",
                &error,
                "cannot start the thread that sets up the network",
            )
        })?;
        match thread.join() {
            Ok(wiring) => wiring,
            Err(panic) => std::panic::resume_unwind(panic),
        }
    })
}
