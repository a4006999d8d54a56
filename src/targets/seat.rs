//! A client's location in the network. Clients open connections and start programs from there.

use futures_util::future::BoxFuture;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::NodeCommand;
use crate::node::NodeId;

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
}

/// The network as a client sees it.
pub trait Network: Send + Sync {
    /// Connects to `to` on behalf of a client of `node`.
    fn dial(&self, node: NodeId, to: SocketAddr) -> BoxFuture<'_, io::Result<TcpStream>>;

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

    /// The node with this address.
    pub fn node_at(&self, address: &str) -> Option<NodeId> {
        let at = self.addresses.iter().position(|a| a.to_string() == address);
        at.map(NodeId)
    }

    /// Connects to a server, with `TCP_NODELAY` set.
    pub async fn dial(&self, to: SocketAddr) -> io::Result<TcpStream> {
        let stream = self.network.dial(self.node, to).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
}

#[deprecated = "renamed to `ClientLocation`"]
pub type Seat = ClientLocation;
