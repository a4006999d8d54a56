//! Ports built from veth pairs (`veth(4)`). All peer ends are in one namespace, `middle`.
//!
//! All ports share one MAC address and do not use ARP (IFF_NOARP), so a frame can be forwarded to
//! any port unchanged.

use std::os::fd::{AsRawFd, OwnedFd};
use std::time::{Duration, Instant};

use nix::errno::Errno;

use super::link::{self, Links};
use super::netlink::{self, Batch, IfReq, VethEnd};
use super::netns::Namespace;
use crate::host::refused::Refused;

/// A locally administered MAC address (IEEE 802).
pub(super) type Mac = [u8; 6];

pub(super) const PORT_MAC: Mac = [0x02, 0x66, 0x62, 0, 0, 1];

/// From linux/ethtool.h: enables or disables transmit checksum offload.
const ETHTOOL_STXCSUM: u32 = 0x17;

const CARRIER_WITHIN: Duration = Duration::from_secs(30);

pub(super) struct Veths {
    /// The nodes' namespaces, followed by the hub's namespace.
    pub namespaces: Vec<Namespace>,
    pub middle: Namespace,
}

/// The interface name of a port's veth peer in `middle`.
pub(super) fn far_end(port: usize) -> String {
    format!("port{port}")
}

/// Creates ports for the nodes and the hub. Their peers in `middle` get the address `far_mac`.
pub(super) fn connect(links: &Links, far_mac: Mac) -> Result<Veths, Refused> {
    let addresses = links.addresses();
    let namespaces = addresses
        .iter()
        .map(|_| Namespace::unshare())
        .collect::<Result<Vec<_>, _>>()?;
    let middle = Namespace::unshare()?;
    let meaning = "cannot create a veth pair for a node";
    let mut pairs = Batch::default();
    for (port, namespace) in namespaces.iter().enumerate() {
        let here = VethEnd {
            name: &far_end(port),
            mac: far_mac,
        };
        let there = VethEnd {
            name: links.interface(port),
            mac: PORT_MAC,
        };
        pairs.veth(&here, &there, namespace.fd.as_raw_fd());
    }
    pairs.send(&middle.netlink, meaning)?;
    let mut up = Batch::default();
    for (port, namespace) in namespaces.iter().enumerate() {
        let far_end = netlink::interface_index(&middle.netlink, &far_end(port))?;
        up.link_up(far_end, libc::IFF_NOARP, None);
        let index = netlink::interface_index(&namespace.netlink, links.interface(port))?;
        let mut batch = Batch::default();
        batch.link_up(index, libc::IFF_NOARP, None);
        link::configure(&mut batch, index, port, addresses);
        batch.send(
            &namespace.netlink,
            "cannot configure a node's veth interface",
        )?;
    }
    up.send(&middle.netlink, meaning)?;
    for (port, namespace) in namespaces.iter().enumerate() {
        await_carrier(namespace, links.interface(port))?;
    }
    Ok(Veths { namespaces, middle })
}

/// The end that came up first drops what it sends until a worker of the kernel has seen its peer.
fn await_carrier(namespace: &Namespace, interface: &str) -> Result<(), Refused> {
    let deadline = Instant::now() + CARRIER_WITHIN;
    while !netlink::is_running(&namespace.netlink, interface)? {
        if Instant::now() > deadline {
            let meaning = "a node's veth interface got no carrier";
            let call = "ioctl(SIOCGIFFLAGS)";
            return Err(Refused::new(call, Errno::ETIMEDOUT, meaning));
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    Ok(())
}

/// Disables transmit offloads if `as_on_a_wire` is true, and enables them otherwise. With offloads,
/// a veth skips checksums and segmentation, so its packets can exceed the MTU. `socket` must be in
/// the port's namespace.
pub(super) fn send_as_on_a_wire(
    socket: &OwnedFd,
    interface: &str,
    as_on_a_wire: bool,
) -> Result<(), Refused> {
    #[repr(C)]
    struct EthtoolValue {
        command: u32,
        data: u32,
    }
    let mut value = EthtoolValue {
        command: ETHTOOL_STXCSUM,
        data: (!as_on_a_wire).into(),
    };
    let mut request = IfReq::named(interface);
    request.0.ifr_ifru.ifru_data = (&raw mut value).cast();
    // SAFETY: SIOCETHTOOL reads `request`, an ifreq that points to the command's `value`. Both
    // variables outlive the call.
    let result = unsafe {
        libc::ioctl(
            socket.as_raw_fd(),
            libc::SIOCETHTOOL as _,
            &raw mut request.0,
        )
    };
    Errno::result(result).map(drop).map_err(|errno| {
        Refused::new(
            "ioctl(ETHTOOL_STXCSUM)",
            errno,
            "cannot configure checksum offload",
        )
    })
}
