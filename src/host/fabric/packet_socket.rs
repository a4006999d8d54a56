//! The AF_PACKET backend. Each port is a veth whose peer is in the switch's namespace. The switch
//! reads and writes frames through a packet socket on the peer (`packet(7)`, `veth(4)`).
//!
//! The peers have a different MAC address than the ports, so the network stack in the switch's
//! namespace ignores the frames.

use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;

use super::link::Links;
use super::netlink;
use super::netns::Namespace;
use super::veth::{self, Mac, Veths};
use super::wire::{Wire, Wiring};
use crate::host::refused::Refused;

const SWITCH_MAC: Mac = [0x02, 0x66, 0x62, 0, 0, 2];

const ETHERNET_HEADER_BYTES: usize = 14;

/// Buffers a few thousand packets per port for the forwarding thread.
const RECEIVE_BUFFER_BYTES: libc::c_int = 8 << 20;

pub(super) fn wire(links: &Links) -> Result<Wiring, Refused> {
    // The packet sockets keep the switch's namespace alive after this function returns.
    let Veths {
        namespaces,
        middle: switch,
    } = veth::connect(links, SWITCH_MAC)?;
    for (port, namespace) in namespaces.iter().enumerate() {
        // Disable offloads. Otherwise the packet socket would see frames without checksums.
        veth::send_as_on_a_wire(&namespace.netlink, links.interface(port), true)?;
    }
    switch.enter_to_wire()?;
    let wires = (0..namespaces.len())
        .map(|port| open_wire(&switch, port))
        .collect::<Result<Vec<_>, _>>()?;
    Ok(Wiring { namespaces, wires })
}

/// The calling thread must be in the switch's namespace.
fn open_wire(switch: &Namespace, port: usize) -> Result<Wire, Refused> {
    use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};
    let refused =
        |call: &str, errno| Refused::namespaces(call, errno, "cannot open a node's packet socket");
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    // Without a protocol, the socket receives nothing until it is bound to its interface.
    let fd = socket(AddressFamily::Packet, SockType::Raw, flags, None)
        .map_err(|errno| refused("socket(AF_PACKET)", errno))?;
    let set = |level, option| set_option(&fd, level, option, 1);
    // Keep the socket from receiving the frames that it sends.
    set(libc::SOL_PACKET, libc::PACKET_IGNORE_OUTGOING)
        .map_err(|errno| refused("setsockopt(PACKET_IGNORE_OUTGOING)", errno))?;
    set(libc::SOL_PACKET, libc::PACKET_QDISC_BYPASS)
        .map_err(|errno| refused("setsockopt(PACKET_QDISC_BYPASS)", errno))?;
    // Try to force a buffer larger than the host's limit. A smaller one just drops packets sooner.
    set_option(
        &fd,
        libc::SOL_SOCKET,
        libc::SO_RCVBUFFORCE,
        RECEIVE_BUFFER_BYTES,
    )
    .or_else(|_| set_option(&fd, libc::SOL_SOCKET, libc::SO_RCVBUF, RECEIVE_BUFFER_BYTES))
    .map_err(|errno| refused("setsockopt(SO_RCVBUF)", errno))?;
    let index = netlink::interface_index(&switch.netlink, &veth::far_end(port))?;
    bind(&fd, index).map_err(|errno| refused("bind(AF_PACKET)", errno))?;
    Ok(Wire {
        fd,
        header_bytes: ETHERNET_HEADER_BYTES,
    })
}

fn set_option(fd: &OwnedFd, level: i32, option: i32, value: libc::c_int) -> Result<(), Errno> {
    let bytes = size_of_val(&value) as libc::socklen_t;
    // SAFETY: these options take an int, and we pass the address and size of an int.
    let result = unsafe {
        libc::setsockopt(
            fd.as_raw_fd(),
            level,
            option,
            (&raw const value).cast(),
            bytes,
        )
    };
    Errno::result(result).map(drop)
}

fn bind(fd: &OwnedFd, index: i32) -> Result<(), Errno> {
    // SAFETY: a sockaddr_ll holds only integers, so zero is valid.
    let mut address: libc::sockaddr_ll = unsafe { std::mem::zeroed() };
    address.sll_family = libc::AF_PACKET as u16;
    address.sll_protocol = (libc::ETH_P_ALL as u16).to_be();
    address.sll_ifindex = index;
    let bytes = size_of_val(&address) as libc::socklen_t;
    // SAFETY: `address` is a socket address of the stated size.
    let result = unsafe { libc::bind(fd.as_raw_fd(), (&raw const address).cast(), bytes) };
    Errno::result(result).map(drop)
}
