//! A client's location in the network. Clients open connections and start programs from there.

use futures_util::future::BoxFuture;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::NodeCommand;
use super::access::{Access, Stream};
use crate::topology::node::NodeId;

pub(super) const HANDSHAKE_WITHIN: Duration = Duration::from_secs(5);

/// Runs a connection handshake with a timeout. On failure, no request was sent.
pub async fn connected<T>(
    server: SocketAddr,
    within: Duration,
    handshake: impl Future<Output = Result<T, String>>,
) -> Result<T, String> {
    match tokio::time::timeout(within, handshake).await {
        Ok(connected) => connected.map_err(|why| format!("cannot connect to {server}: {why}")),
        Err(_) => Err(format!("no connection to {server} within {within:?}")),
    }
}

/// A client's node and its access to the network.
#[derive(Clone)]
pub struct ClientLocation {
    pub node: NodeId,
    /// The addresses of all nodes, indexed by node.
    pub addresses: Arc<[Ipv4Addr]>,
    pub network: Arc<dyn Network>,
    pub access: Arc<Access>,
}

/// The network as a client sees it.
pub trait Network: Send + Sync {
    /// Connects to `to` on behalf of a client of `node`.
    fn dial(&self, node: NodeId, to: SocketAddr) -> BoxFuture<'_, io::Result<TcpStream>>;

    /// Whether an ordinary socket connects as [`Network::dial`] does.
    fn is_direct(&self) -> bool {
        false
    }

    /// Starts a program as a client of `node`. Dropping the pipes kills the program.
    fn spawn(&self, node: NodeId, command: NodeCommand) -> Result<Pipes, String>;
}

/// The standard input and output of a program.
pub struct Pipes {
    pub input: Box<dyn AsyncWrite + Send + Unpin>,
    pub output: Box<dyn AsyncRead + Send + Unpin>,
    /// Kills the program when dropped.
    pub life: Box<dyn Send>,
}

impl ClientLocation {
    /// The address of the client's node.
    pub fn address(&self) -> Ipv4Addr {
        self.addresses[self.node.0]
    }

    /// The store's address and port on the client's node.
    pub fn server(&self) -> SocketAddr {
        self.server_at(self.address())
    }

    pub fn server_at(&self, address: Ipv4Addr) -> SocketAddr {
        let node = self.addresses.iter().position(|own| *own == address);
        let port = node.and_then(|node| self.access.ports.get(node));
        SocketAddr::from((address, port.copied().unwrap_or(self.access.port)))
    }

    /// Extends a connection timeout if the target uses TLS or a login. Both add round trips, and
    /// password hashing is slow by design.
    pub fn with_handshake(&self, limit: Duration) -> Duration {
        let is_plain = self.access.tls.is_none() && self.access.login.is_none();
        if is_plain { limit } else { limit + HANDSHAKE_WITHIN }
    }

    pub fn node_at(&self, address: &str) -> Option<NodeId> {
        let at = self.addresses.iter().position(|a| a.to_string() == address);
        at.map(NodeId)
    }

    pub fn node_of(&self, server: SocketAddr) -> Option<NodeId> {
        let at = self.addresses.iter().position(|a| *a == server.ip());
        if at.is_none() && server.ip().is_loopback() {
            let mut ports = self.access.ports.iter();
            return ports.position(|port| *port == server.port()).map(NodeId);
        }
        at.map(NodeId)
    }

    /// Resolves a host name or address. Prefers a node's address, and then any IPv4 address.
    pub async fn resolve(&self, host: &str, port: u16) -> Result<SocketAddr, String> {
        let found = tokio::net::lookup_host((host, port)).await;
        let found = found.map_err(|error| format!("cannot resolve the host {host:?}: {error}"))?;
        found
            .min_by_key(|server| (self.node_of(*server).is_none(), server.is_ipv6()))
            .ok_or_else(|| format!("the host {host:?} has no address"))
    }

    /// Connects to a server, with TLS if the target uses it.
    pub async fn dial(&self, to: SocketAddr) -> io::Result<Stream> {
        self.secure(self.dial_tcp(to).await?, to).await
    }

    /// Starts TLS on a connection if the target uses it.
    pub async fn secure(&self, stream: Stream, to: SocketAddr) -> io::Result<Stream> {
        match &self.access.tls {
            Some(tls) => tls.secure(stream, to.ip(), &to.ip().to_string()).await,
            None => Ok(stream),
        }
    }

    /// Connects without TLS, with `TCP_NODELAY` set.
    pub async fn dial_tcp(&self, to: SocketAddr) -> io::Result<Stream> {
        let stream = self.network.dial(self.node, to).await?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }

    /// The address for a library that opens its own socket. Unless the network is direct, that is a
    /// port on loopback, which passes one connection on to `to`.
    #[cfg(any(test, feature = "databases"))]
    pub(super) async fn gateway_to(&self, to: SocketAddr) -> io::Result<SocketAddr> {
        if self.network.is_direct() {
            return Ok(to);
        }
        let mut server = self.dial_tcp(to).await?;
        let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let gateway = listener.local_addr()?;
        tokio::spawn(async move {
            let accepted = tokio::time::timeout(HANDSHAKE_WITHIN, listener.accept()).await;
            drop(listener);
            let (mut client, _) = accepted??;
            client.set_nodelay(true)?;
            tokio::io::copy_bidirectional(&mut client, &mut server).await
        });
        Ok(gateway)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::targets::mock_server::{fixed, location};

    #[tokio::test]
    async fn a_gateway_takes_a_connection_through_the_network() {
        let location = location(vec![vec![fixed("pong")]]).await;
        let gateway = location.gateway_to(location.server()).await.unwrap();
        let mut stream = TcpStream::connect(gateway).await.unwrap();
        stream.write_all(b"ping").await.unwrap();
        let mut answer = [0; 4];
        stream.read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"pong");
    }
}
