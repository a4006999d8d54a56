//! Redirects a node's connections through the fabric. We intercept `connect(2)` and replace the
//! other node's address with that of a gate (the proxy listener for that link and port).

use std::collections::HashSet;
use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddrV4};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;

use nix::errno::Errno;
use parking_lot::Mutex;

use super::Network;
use crate::host::listener::{Call, Interceptor, Listener};
use crate::topology::node::NodeId;

#[derive(Clone)]
pub struct Diversion {
    pub(super) network: Arc<Network>,
    pub(super) node: NodeId,
    /// The sockets already redirected, by their name in /proc.
    pub(super) led: Arc<Mutex<HashSet<PathBuf>>>,
}

impl fmt::Debug for Diversion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Diversion of {}", self.node)
    }
}

impl Interceptor for Diversion {
    fn calls(&self) -> &'static [libc::c_long] {
        &[libc::SYS_connect]
    }

    fn answer(&self, call: Call, listener: &Listener) {
        // Replying fails only if the caller is gone.
        let _ = match self.divert(call, listener) {
            Ok(()) => listener.let_pass(call),
            Err(error) => {
                let errno = error.raw_os_error().map_or(Errno::EACCES, Errno::from_raw);
                if errno != Errno::ECONNREFUSED {
                    tracing::warn!("a connection from {} was refused: {error}", self.node);
                }
                listener.refuse(call, errno)
            }
        };
    }
}

impl Diversion {
    /// If the call connects to another node, replaces the destination with a gate's address.
    fn divert(&self, call: Call, listener: &Listener) -> io::Result<()> {
        let [fd, place, length, ..] = call.arguments;
        let path = format!("/proc/{}/mem", call.thread);
        let memory = OpenOptions::new().read(true).write(true).open(path)?;
        if !listener.is_waiting(call) {
            return Ok(());
        }
        let Some(mut address) = Address::read(&memory, place, length)? else {
            return Ok(());
        };
        if !is_tcp(call.thread, fd) {
            return Ok(());
        }
        let socket = fs::read_link(format!("/proc/{}/fd/{fd}", call.thread))?;
        let is_new = !self.led.lock().contains(&socket);
        let to = address.value();
        let led = self.network.redirect(self.node, to, is_new)?;
        if led != to {
            self.led.lock().insert(socket);
            address.set(led);
            memory.write_all_at(&address.bytes[..address.length], place)?;
        }
        Ok(())
    }
}

/// Only TCP is redirected. UDP sockets also call `connect(2)`, for example in `getaddrinfo(3)`.
fn is_tcp(thread: i32, fd: u64) -> bool {
    let path = format!("/proc/{thread}/fd/{fd}\0");
    let mut name = [0_u8; 16];
    // SAFETY: both strings are NUL-terminated, and the kernel writes at most `name.len()` bytes.
    let length = unsafe {
        libc::getxattr(
            path.as_ptr().cast(),
            c"system.sockprotoname".as_ptr(),
            name.as_mut_ptr().cast(),
            name.len(),
        )
    };
    length > 0 && name.starts_with(b"TCP")
}

/// An IPv4 or IPv4-mapped IPv6 socket address, read from another process's memory.
struct Address {
    bytes: [u8; size_of::<libc::sockaddr_in6>()],
    length: usize,
    /// Offset of the IPv4 address in `bytes`.
    ip: usize,
}

/// Offset of the big-endian port in both address formats.
const PORT: usize = 2;

impl Address {
    /// Returns `None` if the address is neither IPv4 nor IPv4-mapped.
    fn read(memory: &File, place: u64, length: u64) -> io::Result<Option<Address>> {
        let mut bytes = [0; size_of::<libc::sockaddr_in6>()];
        let length = bytes.len().min(length as usize);
        memory.read_exact_at(&mut bytes[..length], place)?;
        let family = i32::from(u16::from_ne_bytes([bytes[0], bytes[1]]));
        let ip = match family {
            libc::AF_INET if length >= size_of::<libc::sockaddr_in>() => 4,
            libc::AF_INET6 if length == bytes.len() => {
                let ip: [u8; 16] = bytes[8..24].try_into().unwrap_or_default();
                match Ipv6Addr::from(ip).to_ipv4_mapped() {
                    Some(_) => 20,
                    None => return Ok(None),
                }
            }
            _ => return Ok(None),
        };
        Ok(Some(Address { bytes, length, ip }))
    }

    fn value(&self) -> SocketAddrV4 {
        let [a, b, c, d] = [0, 1, 2, 3].map(|at| self.bytes[self.ip + at]);
        let port = u16::from_be_bytes([self.bytes[PORT], self.bytes[PORT + 1]]);
        SocketAddrV4::new(Ipv4Addr::new(a, b, c, d), port)
    }

    fn set(&mut self, to: SocketAddrV4) {
        self.bytes[self.ip..self.ip + 4].copy_from_slice(&to.ip().octets());
        self.bytes[PORT..PORT + 2].copy_from_slice(&to.port().to_be_bytes());
    }
}
