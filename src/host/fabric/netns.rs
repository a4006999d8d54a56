//! Anonymous network namespaces, kept alive only by file descriptors.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::socket::SockProtocol;

use super::netlink::{self, Batch};
use crate::host::refused::Refused;

/// A network namespace and a netlink socket in it. The socket lets any thread configure the
/// namespace without entering it.
pub(super) struct Namespace {
    pub fd: OwnedFd,
    pub netlink: OwnedFd,
}

impl Namespace {
    /// Creates a namespace and moves the calling thread into it.
    pub(super) fn unshare() -> Result<Namespace, Refused> {
        unshare(CloneFlags::CLONE_NEWNET).map_err(|errno| {
            Refused::namespaces(
                "unshare(CLONE_NEWNET)",
                errno,
                "cannot create a node's network namespace",
            )
        })?;
        let fd = File::open("/proc/thread-self/ns/net").map_err(|error| {
            Refused::io(
                "open(/proc/thread-self/ns/net)",
                &error,
                "cannot open the new namespace",
            )
        })?;
        silence_ipv6()?;
        reuse_ports();
        let namespace = Namespace {
            fd: fd.into(),
            netlink: netlink::socket(SockProtocol::NetlinkRoute)?,
        };
        let mut batch = Batch::default();
        batch.link_up(LOOPBACK_INDEX, 0, None);
        batch.send(
            &namespace.netlink,
            "cannot bring up a node's loopback interface",
        )?;
        Ok(namespace)
    }

    pub(super) fn enter(&self) -> io::Result<()> {
        Ok(setns(&self.fd, CloneFlags::CLONE_NEWNET)?)
    }

    /// Like `enter`, but with the error type used during fabric setup.
    pub(super) fn enter_to_wire(&self) -> Result<(), Refused> {
        setns(&self.fd, CloneFlags::CLONE_NEWNET).map_err(|errno: Errno| {
            Refused::namespaces(
                "setns(CLONE_NEWNET)",
                errno,
                "cannot enter a network namespace",
            )
        })
    }
}

/// The loopback interface has index 1 in every namespace.
pub(super) const LOOPBACK_INDEX: i32 = 1;

/// Disables IPv6 on new interfaces in this thread's namespace, so that they send no router
/// solicitations. The existing loopback interface keeps `::1`.
fn silence_ipv6() -> Result<(), Refused> {
    let path = "/proc/sys/net/ipv6/conf/default/disable_ipv6";
    match std::fs::write(path, "1") {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(Refused::io(
            &format!("write({path})"),
            &error,
            "cannot disable IPv6 on a node",
        )),
        _ => Ok(()),
    }
}

/// Lets a new connection take the port of one that was closed a second ago, as Linux does on
/// loopback by default. Otherwise a few hundred short connections a second use up all ports.
fn reuse_ports() {
    // Most runs never need it, and one that does reports that its ports have run out.
    let _ = std::fs::write("/proc/sys/net/ipv4/tcp_tw_reuse", "1");
}
