//! Configures interfaces, addresses and routes (`rtnetlink(7)`).

use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};

use nix::errno::Errno;

use super::Batch;
use crate::host::refused::Refused;

/// The Ethernet MTU, so that targets see realistic packet sizes.
const MTU_BYTES: u32 = 1500;

/// The attribute that describes the other end of a veth pair (linux/veth.h).
const VETH_INFO_PEER: u16 = 1;
/// The fabric's network is a /24.
const PREFIX_BITS: u8 = 24;
/// The prefix length of a single address.
const HOST_BITS: u8 = 32;

const CREATE: libc::c_int = libc::NLM_F_CREATE | libc::NLM_F_EXCL;

pub(in super::super) struct IfReq(pub libc::ifreq);

impl IfReq {
    pub(in super::super) fn named(name: &str) -> IfReq {
        assert!(
            name.len() < libc::IFNAMSIZ,
            "interface names have at most 15 bytes: {name}"
        );
        // SAFETY: an ifreq holds only integers and pointers, so zero is valid.
        let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
        for (to, byte) in request.ifr_name.iter_mut().zip(name.bytes()) {
            *to = byte as libc::c_char;
        }
        IfReq(request)
    }
}

/// The index of an interface in the namespace of the socket.
pub(in super::super) fn interface_index(socket: &OwnedFd, name: &str) -> Result<i32, Refused> {
    let mut request = IfReq::named(name);
    // SAFETY: SIOCGIFINDEX reads and writes an ifreq, and sets its index on success.
    unsafe {
        let result = libc::ioctl(socket.as_raw_fd(), libc::SIOCGIFINDEX, &raw mut request.0);
        Errno::result(result)
            .map(|_| request.0.ifr_ifru.ifru_ifindex)
            .map_err(|errno| Refused::new("ioctl(SIOCGIFINDEX)", errno, "an interface is missing"))
    }
}

/// Whether the kernel has seen the carrier of an interface in the namespace of the socket.
pub(in super::super) fn is_running(socket: &OwnedFd, name: &str) -> Result<bool, Refused> {
    let mut request = IfReq::named(name);
    // SAFETY: SIOCGIFFLAGS reads and writes an ifreq, and sets its flags on success.
    unsafe {
        let result = libc::ioctl(socket.as_raw_fd(), libc::SIOCGIFFLAGS, &raw mut request.0);
        Errno::result(result)
            .map(|_| i32::from(request.0.ifr_ifru.ifru_flags) & libc::IFF_RUNNING != 0)
            .map_err(|errno| Refused::new("ioctl(SIOCGIFFLAGS)", errno, "an interface is missing"))
    }
}

pub(in super::super) struct VethEnd<'a> {
    pub name: &'a str,
    pub mac: [u8; 6],
}

/// `struct ifinfomsg`: family and padding, type and padding, index, flags, change mask.
fn interface(index: i32, flags: libc::c_int) -> [u8; 16] {
    let mut header = [0; 16];
    header[4..8].copy_from_slice(&index.to_ne_bytes());
    header[8..12].copy_from_slice(&flags.to_ne_bytes());
    header[12..].copy_from_slice(&flags.to_ne_bytes());
    header
}

impl Batch {
    /// Brings an interface up. If `queue` is given, also sets the queue length and the MTU.
    pub(in super::super) fn link_up(&mut self, index: i32, flags: libc::c_int, queue: Option<u32>) {
        let header = interface(index, libc::IFF_UP | flags);
        let kind = (libc::RTM_NEWLINK, 0);
        self.request("RTM_NEWLINK(up)", kind, &header, |link| {
            if let Some(packets) = queue {
                link.attribute(libc::IFLA_TXQLEN, &packets.to_ne_bytes());
                link.attribute(libc::IFLA_MTU, &MTU_BYTES.to_ne_bytes());
            }
        });
    }

    pub(in super::super) fn address(&mut self, index: i32, address: Ipv4Addr, has_subnet: bool) {
        let bits = if has_subnet { PREFIX_BITS } else { HOST_BITS };
        // struct ifaddrmsg: family, prefix length, flags, scope, interface.
        let mut header = vec![libc::AF_INET as u8, bits, 0, 0];
        header.extend(index.to_ne_bytes());
        let kind = (libc::RTM_NEWADDR, CREATE);
        self.request("RTM_NEWADDR", kind, &header, |given| {
            given.attribute(libc::IFA_LOCAL, &address.octets());
            given.attribute(libc::IFA_ADDRESS, &address.octets());
        });
    }

    pub(in super::super) fn route(&mut self, address: Ipv4Addr, index: i32) {
        // struct rtmsg: family, destination prefix length, source prefix length, type of service,
        // table, protocol, scope, type, flags.
        let mut header = vec![libc::AF_INET as u8, HOST_BITS, 0, 0];
        let (table, protocol) = (libc::RT_TABLE_MAIN, libc::RTPROT_STATIC);
        header.extend([table, protocol, libc::RT_SCOPE_LINK, libc::RTN_UNICAST]);
        header.extend([0; 4]);
        let kind = (libc::RTM_NEWROUTE, CREATE);
        self.request("RTM_NEWROUTE", kind, &header, |route| {
            route.attribute(libc::RTA_DST, &address.octets());
            route.attribute(libc::RTA_OIF, &index.to_ne_bytes());
        });
    }

    /// Creates a veth pair with the peer in `namespace`. Both ends are initially down, because
    /// creating the peer in the up state fails with ENOTCONN.
    pub(in super::super) fn veth(
        &mut self,
        here: &VethEnd<'_>,
        there: &VethEnd<'_>,
        namespace: RawFd,
    ) {
        let (kind, header) = ((libc::RTM_NEWLINK, CREATE), interface(0, 0));
        self.request("RTM_NEWLINK(veth)", kind, &header, |link| {
            link.veth_end(here);
            link.nested(libc::IFLA_LINKINFO, |info| {
                info.text(libc::IFLA_INFO_KIND, "veth");
                info.nested(libc::IFLA_INFO_DATA, |data| {
                    data.nested(VETH_INFO_PEER, |peer| {
                        peer.bytes.extend(header);
                        peer.veth_end(there);
                        peer.attribute(libc::IFLA_NET_NS_FD, &namespace.to_ne_bytes());
                    });
                });
            });
        });
    }

    fn veth_end(&mut self, end: &VethEnd<'_>) {
        self.text(libc::IFLA_IFNAME, end.name);
        self.attribute(libc::IFLA_ADDRESS, &end.mac);
        self.attribute(libc::IFLA_MTU, &MTU_BYTES.to_ne_bytes());
    }
}
