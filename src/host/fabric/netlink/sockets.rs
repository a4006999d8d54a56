//! Lists the sockets that wait for peers (`sock_diag(7)`). Unlike `/proc/net/tcp`, this does not
//! walk the host's whole table of connections.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddrV4};
use std::os::fd::OwnedFd;

use nix::errno::Errno;

use super::super::packet::Protocol;
use super::{Batch, chunk};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// The bit of `TCP_LISTEN` in a set of states.
const LISTENING: u32 = 1 << 10;
/// `struct inet_diag_req_v2`: family, protocol, extensions, padding, states, a socket's identity.
const REQUEST_BYTES: usize = 56;

/// The addresses at which the namespace of `socket` takes IPv4 traffic. A socket at the wildcard
/// address of IPv6 counts as one at 0.0.0.0.
pub(in super::super) fn listening(
    socket: &OwnedFd,
    protocol: Protocol,
) -> Result<Vec<SocketAddrV4>, Errno> {
    let (number, states) = match protocol {
        Protocol::Tcp => (libc::IPPROTO_TCP, LISTENING),
        Protocol::Udp => (libc::IPPROTO_UDP, u32::MAX),
    };
    let mut addresses = Vec::new();
    for family in [libc::AF_INET, libc::AF_INET6] {
        let mut header = [0; REQUEST_BYTES];
        header[..2].copy_from_slice(&[family as u8, number as u8]);
        header[4..8].copy_from_slice(&states.to_ne_bytes());
        let mut batch = Batch::default();
        let kind = (SOCK_DIAG_BY_FAMILY, libc::NLM_F_DUMP);
        batch.request("SOCK_DIAG_BY_FAMILY", kind, &header, |_| ());
        for answer in batch.ask(socket)? {
            let body = answer.body?;
            // The last message holds only an error code.
            if let Ok(code) = <[u8; 4]>::try_from(&body[..]).map(i32::from_ne_bytes)
                && code < 0
            {
                return Err(Errno::from_raw(-code));
            }
            addresses.extend(address(&body));
        }
    }
    Ok(addresses)
}

/// `struct inet_diag_msg`: family, three more bytes, the own and the peer's port, the own address.
fn address(message: &[u8]) -> Option<SocketAddrV4> {
    let port = u16::from_be_bytes(chunk(message, 4)?);
    let ip = if i32::from(message[0]) == libc::AF_INET {
        Ipv4Addr::from(chunk::<4>(message, 8)?)
    } else {
        match Ipv6Addr::from(chunk::<16>(message, 8)?) {
            Ipv6Addr::UNSPECIFIED => Ipv4Addr::UNSPECIFIED,
            other => other.to_ipv4_mapped()?,
        }
    };
    Some(SocketAddrV4::new(ip, port))
}
