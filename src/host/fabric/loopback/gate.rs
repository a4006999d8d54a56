//! A gate is the proxy listener for one link and destination port.
//!
//! We connect to the server before accepting the client node's connection. If the server refuses
//! our connection, we can then refuse the client's too. While the link is cut, the client's SYNs
//! are dropped. A retransmitted SYN succeeds after the link heals.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::net::{self, Ipv4Addr, SocketAddrV4};
use std::os::fd::{AsFd, AsRawFd};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{
    AddressFamily, Backlog, SockFlag, SockType, SockaddrIn, bind, connect, listen, socket,
};
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};

use super::super::link::Port;
use super::{Blocked, Network, lane};
use crate::faults::link::Link;

/// If a server neither accepts nor refuses within this time, assume that it is busy.
const ANSWER_MS_MAX: u16 = 50;
/// Backoff after `accept` fails, for example because of too many open files.
const PAUSE: Duration = Duration::from_millis(10);

/// A socket option from `asm-generic/socket.h` that libc does not export. The last word of its
/// value is the number of dropped packets (`linux/sock_diag.h`).
const SO_MEMINFO: libc::c_int = 55;
const MEMINFO_WORDS: usize = 9;

/// Identifies a gate: a link and a destination port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct GateId {
    pub link: Link,
    pub port: u16,
}

pub(super) struct ProxyListener {
    id: GateId,
    pub address: SocketAddrV4,
    listener: TcpListener,
    /// Open connections to the server, each waiting to be paired with an incoming connection.
    expecting: Mutex<VecDeque<net::TcpStream>>,
    state: Mutex<State>,
}

/// To block a link, we fill the listener's backlog with a connection of our own. The kernel then
/// drops incoming SYNs.
#[derive(Default)]
struct State {
    shut: Option<Shut>,
    /// The kernel's drop count at the last reading.
    counted: u32,
}

struct Shut {
    _filler: net::TcpStream,
    by: Blocked,
}

impl ProxyListener {
    /// Creates a gate that accepts connections until the network's runtime stops.
    pub(super) fn open(id: GateId, network: &Arc<Network>) -> io::Result<Arc<ProxyListener>> {
        let [from, to] = [id.link.from, id.link.to].map(|node| node.0 as u8 + 1);
        // Encode the link in the address, so that it shows in the host's connection list.
        let address = Ipv4Addr::new(127, network.net, from, to);
        let listener = net::TcpListener::bind((address, 0))?;
        listener.set_nonblocking(true)?;
        let port = listener.local_addr()?.port();
        let _runtime = network.carriers.enter();
        let gate = Arc::new(ProxyListener {
            id,
            address: SocketAddrV4::new(address, port),
            listener: TcpListener::from_std(listener)?,
            expecting: Mutex::default(),
            state: Mutex::default(),
        });
        gate.apply(network)?;
        tokio::spawn(Arc::clone(&gate).accept_loop(Arc::clone(network)).boxed());
        Ok(gate)
    }

    /// Closes or opens the gate according to the link's conditions in both directions.
    pub(super) fn apply(&self, network: &Network) -> io::Result<()> {
        self.count(network);
        let mut state = self.state.lock();
        let listener = &self.listener;
        match (network.blocked(self.id.link), &mut state.shut) {
            (Some(by), Some(shut)) => shut.by = by,
            (Some(by), None) => {
                listen(listener, Backlog::new(0)?)?;
                let _filler = connect_from(network.address(Port::Hub), self.address)?;
                state.shut = Some(Shut { _filler, by });
            }
            (None, Some(_)) => {
                state.shut = None;
                listen(listener, Backlog::MAXCONN)?;
            }
            (None, None) => {}
        }
        Ok(())
    }

    /// Adds newly dropped packets to the link's counters.
    pub(super) fn count(&self, network: &Network) {
        let mut state = self.state.lock();
        let Ok(dropped) = dropped(&self.listener) else {
            return;
        };
        let new = u64::from(dropped.wrapping_sub(state.counted));
        state.counted = dropped;
        let Some(shut) = &state.shut else { return };
        let live = network.live(shut.by.link);
        live.packets.fetch_add(new, Ordering::Relaxed);
        let counter = if shut.by.is_cut { &live.cut_packets } else { &live.held_packets };
        counter.fetch_add(new, Ordering::Relaxed);
    }

    /// Connects to the server ahead of an incoming connection. Fails if the server refuses.
    pub(super) fn expect(&self, network: &Network) -> io::Result<()> {
        let server = self.reach(network)?;
        self.expecting.lock().push_back(server);
        Ok(())
    }

    async fn accept_loop(self: Arc<ProxyListener>, network: Arc<Network>) {
        let mut changes = network.changed.subscribe();
        let filler = network.address(Port::Hub);
        loop {
            // While the gate is closed, accept nothing, so that the backlog stays full.
            let accept = poll_fn(|context| match self.state.lock().shut {
                Some(_) => Poll::Pending,
                None => self.listener.poll_accept(context),
            });
            tokio::select! {
                Ok(()) = changes.changed() => {}
                accepted = accept => match accepted {
                    Ok((_, address)) if address.ip() == filler => {}
                    Ok((client, _)) => self.connect(client, &network),
                    Err(_) => tokio::time::sleep(PAUSE).await,
                },
            }
        }
    }

    /// Starts proxying an accepted connection to the server.
    fn connect(&self, client: TcpStream, network: &Arc<Network>) {
        let expected = self.expected();
        let server = expected.map_or_else(|| self.reach(network), Ok);
        match server.and_then(TcpStream::from_std) {
            Ok(server) => {
                let link = self.id.link;
                tokio::spawn(lane::carry([client, server], link, Arc::clone(network)).boxed());
            }
            // It is too late to refuse the connection, so reset it.
            Err(_) => drop(client.set_zero_linger()),
        }
    }

    /// Takes the oldest connection opened by `expect` that the server has not closed.
    fn expected(&self) -> Option<net::TcpStream> {
        let mut expecting = self.expecting.lock();
        loop {
            let server = expecting.pop_front()?;
            match server.peek(&mut [0]) {
                Ok(0) => {}
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => {}
                _ => return Some(server),
            }
        }
    }

    /// Connects to the server, using the client node's address as the source address.
    fn reach(&self, network: &Network) -> io::Result<net::TcpStream> {
        let GateId { link, port } = self.id;
        let to = SocketAddrV4::new(network.address(Port::Node(link.to)), port);
        connect_from(network.address(Port::Node(link.from)), to)
    }
}

/// Connects to a local address and waits briefly for the server to accept or refuse.
fn connect_from(from: Ipv4Addr, to: SocketAddrV4) -> io::Result<net::TcpStream> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let socket = socket(AddressFamily::Inet, SockType::Stream, flags, None)?;
    let from = SockaddrIn::from(SocketAddrV4::new(from, 0));
    bind(socket.as_raw_fd(), &from)?;
    match connect(socket.as_raw_fd(), &SockaddrIn::from(to)) {
        Ok(()) | Err(Errno::EINPROGRESS) => {}
        Err(errno) => return Err(errno.into()),
    }
    let mut answer = [PollFd::new(socket.as_fd(), PollFlags::POLLOUT)];
    poll(&mut answer, PollTimeout::from(ANSWER_MS_MAX))?;
    let stream = net::TcpStream::from(socket);
    match stream.take_error()? {
        Some(error) => Err(error),
        None => Ok(stream),
    }
}

/// The total number of packets that the kernel dropped for this listener.
fn dropped(listener: &TcpListener) -> io::Result<u32> {
    let mut words = [0_u32; MEMINFO_WORDS];
    let mut bytes = size_of_val(&words) as libc::socklen_t;
    // SAFETY: the kernel writes at most `bytes` bytes, which is the size of `words`.
    Errno::result(unsafe {
        libc::getsockopt(
            listener.as_raw_fd(),
            libc::SOL_SOCKET,
            SO_MEMINFO,
            words.as_mut_ptr().cast(),
            &raw mut bytes,
        )
    })?;
    Ok(words[MEMINFO_WORDS - 1])
}
