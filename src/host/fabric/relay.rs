//! Carries the TCP connections of the links on which a fault waits for a request.
//!
//! The relay finds where requests and answers begin, and except in HTTP/2 it changes no byte. It
//! has one thread, in the hub's namespace. The [`Detour`] keeps it hidden from the nodes.

mod flow;
mod http2;
mod observed;
mod scanner;
mod strike;
mod traffic;
mod tripwires;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::socket::{setsockopt, sockopt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::detour::{ADDRESS, BACK, CONNECTIONS_MAX, Detour, FRONT, OWN_TTL, Opening};
use super::netlink::Batch;
use super::netns::LOOPBACK_INDEX;
use super::{Fabric, Port};
use crate::faults::link::Link;
use crate::topology::node::NodeId;
use flow::Sockets;
use traffic::Traffic;
use tripwires::{Tap, Tripwires};

/// A caller's kernel tries for about this long to connect.
const HANDSHAKE_MAX: Duration = Duration::from_secs(130);
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(50);

/// Its thread ends when the switch does.
pub(super) struct Relay {
    tripwires: Arc<Tripwires>,
    was_full: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Fabric {
    /// Watches the requests in the connections that are opened over these links from now on. Only
    /// the first call has an effect, and only with the user-space switch.
    pub fn relay(&self, links: &BTreeSet<Link>) -> io::Result<()> {
        let is_wanted = self.choice.backend.is_in_user_space()
            && !links.is_empty()
            && self.relay.get().is_none();
        let Some(hub) = self.namespace_of(Port::Hub).filter(|_| is_wanted) else {
            return Ok(());
        };
        let mut batch = Batch::default();
        batch.address(LOOPBACK_INDEX, ADDRESS, false);
        batch
            .send(&hub.netlink, "cannot give the relay an address")
            .map_err(io::Error::other)?;
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
        setrlimit(
            Resource::RLIMIT_NOFILE,
            soft.max(4 * CONNECTIONS_MAX as u64).min(hard),
            hard,
        )?;
        let (openings, opened) = mpsc::unbounded_channel();
        let relay = self.in_namespace(NodeId::CLIENTS, || Relay::start(opened))?;
        let was_full = Arc::clone(&self.relay.get_or_init(|| relay).was_full);
        self.control.start_detour(Detour::new(
            Arc::clone(&self.links),
            links,
            openings,
            was_full,
        ));
        Ok(())
    }

    /// Connects from the calling thread's network, past any relay.
    pub(crate) async fn connect_unrelayed(to: SocketAddr) -> io::Result<TcpStream> {
        if to.is_ipv6() {
            return TcpStream::connect(to).await;
        }
        let socket = TcpSocket::new_v4()?;
        setsockopt(&socket, sockopt::Ipv4Ttl, &OWN_TTL.into())?;
        socket.connect(to).await
    }

    /// The most connections that the relay takes, if there have been more.
    pub(crate) fn exceeded_connection_limit(&self) -> Option<usize> {
        self.relay
            .get()?
            .was_full
            .load(Ordering::Relaxed)
            .then_some(CONNECTIONS_MAX)
    }

    /// `None` unless some links have a [relay](Fabric::relay).
    pub fn requests(&self) -> Option<&Tripwires> {
        self.relay.get().map(|it| &*it.tripwires)
    }
}

impl Relay {
    /// The new thread inherits the network namespace of this one.
    fn start(opened: mpsc::UnboundedReceiver<Opening>) -> io::Result<Relay> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let socket = TcpSocket::new_v4()?;
        socket.bind(FRONT.into())?;
        let listener = runtime.block_on(async { socket.listen(CONNECTIONS_MAX as u32) })?;
        let tripwires = Arc::<Tripwires>::default();
        let served = serve(listener, opened, Arc::clone(&tripwires));
        let thread = thread::Builder::new().name("relay".to_owned());
        Ok(Relay {
            tripwires,
            was_full: Arc::default(),
            thread: thread.spawn(move || runtime.block_on(served))?,
        })
    }

    pub(super) fn join(self) {
        let _ = self.thread.join();
    }
}

async fn serve(
    listener: TcpListener,
    mut opened: mpsc::UnboundedReceiver<Opening>,
    tripwires: Arc<Tripwires>,
) {
    let mut expected = BTreeMap::<SocketAddr, oneshot::Sender<TcpStream>>::new();
    loop {
        tokio::select! {
            biased;
            accepted = listener.accept() => match accepted {
                Ok((front, peer)) => drop(expected.remove(&peer).map(|it| it.send(front))),
                Err(_) => sleep(PAUSE_AFTER_ERROR).await,
            },
            opening = opened.recv() => {
                let Some(opening) = opening else { return };
                let (sender, front) = oneshot::channel();
                expected.retain(|_, it| !it.is_closed());
                expected.insert(opening.peer.into(), sender);
                tokio::spawn(connect(opening, front, Arc::clone(&tripwires)));
            }
        }
    }
}

/// The callee is asked first, so that a refused connection stays one. After an error, the caller's
/// kernel tries again.
async fn connect(
    mut opening: Opening,
    front: oneshot::Receiver<TcpStream>,
    tripwires: Arc<Tripwires>,
) -> io::Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind(BACK.into())?;
    let back = socket.connect(opening.peer.into()).await;
    opening.answer(back.is_ok());
    let back = back?;
    let front = tokio::select! {
        biased;
        front = timeout(HANDSHAKE_MAX, front) => front.ok().and_then(Result::ok),
        Ok(()) = &mut opening.aborted => None,
    };
    let Some(front) = front else {
        flow::reset(back);
        return Ok(());
    };
    let tap = Tap {
        wires: tripwires,
        link: opening.link,
        port: opening.port,
    };
    carry(Sockets { front, back }, tap).await;
    Ok(())
}

/// Carries one connection to its end.
async fn carry(mut sockets: Sockets, tap: Tap) -> Option<()> {
    let mut traffic = Traffic::new(tap);
    for socket in [&sockets.front, &sockets.back] {
        let _ = socket.set_nodelay(true);
    }
    loop {
        while let Some(tripped) = traffic.advance() {
            if let Ok(order) = tripped.order.await {
                sockets = traffic.strike(sockets, tripped.side, order).await?;
            }
            traffic.release(tripped.side);
        }
        sockets = traffic.step(sockets).await?;
    }
}

#[cfg(test)]
mod tests;
