//! The TUN backend. Each port is a TUN device that the forwarding thread reads and writes
//! (Documentation/networking/tuntap.rst).

use std::fs::OpenOptions;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::OpenOptionsExt;

use nix::errno::Errno;

use super::link::{self, Links};
use super::netlink::{self, Batch, IfReq};
use super::netns::Namespace;
use super::wire::{Wire, Wiring};
use crate::host::refused::Refused;

pub(super) const DEVICE: &str = "/dev/net/tun";

/// The device's queue length in packets. With the default of 500, a busy TCP connection loses
/// packets whenever the forwarding thread has to wait for a CPU.
const QUEUE_PACKETS: u32 = 10_000;

pub(super) fn wire(links: &Links) -> Result<Wiring, Refused> {
    let addresses = links.addresses();
    let mut wiring = Wiring {
        namespaces: Vec::new(),
        wires: Vec::new(),
    };
    for port in 0..addresses.len() {
        let namespace = Namespace::unshare()?;
        // The device is created in the namespace of the thread that opens it.
        let fd = open_device(links.interface(port))?;
        let index = netlink::interface_index(&namespace.netlink, links.interface(port))?;
        let mut batch = Batch::default();
        batch.link_up(index, 0, Some(QUEUE_PACKETS));
        link::configure(&mut batch, index, port, addresses);
        batch.send(&namespace.netlink, "cannot configure a TUN device")?;
        wiring.namespaces.push(namespace);
        wiring.wires.push(Wire {
            fd,
            header_bytes: 0,
        });
    }
    Ok(wiring)
}

fn open_device(name: &str) -> Result<OwnedFd, Refused> {
    let meaning = "cannot create a TUN device for a node";
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .custom_flags(libc::O_NONBLOCK)
        .open(DEVICE)
        .map_err(|error| Refused::device(DEVICE, &error, meaning))?;
    let mut request = IfReq::named(name);
    request.0.ifr_ifru.ifru_flags = (libc::IFF_TUN | libc::IFF_NO_PI) as libc::c_short;
    // SAFETY: TUNSETIFF reads and writes an ifreq, and `request` outlives the call.
    let result = unsafe { libc::ioctl(file.as_raw_fd(), libc::TUNSETIFF, &raw mut request.0) };
    Errno::result(result).map_err(|errno| Refused::new("ioctl(TUNSETIFF)", errno, meaning))?;
    Ok(file.into())
}
