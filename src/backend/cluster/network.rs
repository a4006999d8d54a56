//! Opens client connections, either from the client network or from inside a node's namespace.

use futures_util::future::BoxFuture;
use std::ffi::OsString;
use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;

use tokio::net::unix::pipe;
use tokio::net::{TcpSocket, TcpStream};

use crate::host::fabric::Fabric;
use crate::host::process::Spawn;
use crate::host::shortage;
use crate::targets::NodeCommand;
use crate::targets::description::ClientPlacement;
use crate::targets::location::{Network, Pipes};
use crate::topology::node::NodeId;

/// The log file for the stderr of client programs. Each node's directory has its own.
pub const CLIENT_LOG: &str = "client.log";

/// Connects a cluster's clients through its fabric.
pub struct Clients {
    pub fabric: Arc<Fabric>,
    pub placement: ClientPlacement,
    /// Its connections are not those of the load, so no request fault may hit them.
    pub is_unrelayed: bool,
    /// The directory of each node.
    pub logs: Vec<PathBuf>,
    /// More variables for client programs.
    pub env: Vec<(OsString, OsString)>,
}

impl Clients {
    async fn connect(&self, node: NodeId, to: SocketAddr) -> io::Result<TcpStream> {
        match self.placement {
            _ if self.is_unrelayed => Fabric::connect_unrelayed(to).await,
            // Connect directly: the runtime's threads are already in the clients' namespace.
            ClientPlacement::Outside | ClientPlacement::Moving => TcpStream::connect(to).await,
            ClientPlacement::Beside => {
                let to = self.fabric.route(node, to)?;
                let socket = self.fabric.tcp_socket(node)?;
                TcpSocket::from_std_stream(socket).connect(to).await
            }
        }
    }
}

impl Network for Clients {
    fn dial(&self, node: NodeId, to: SocketAddr) -> BoxFuture<'_, io::Result<TcpStream>> {
        Box::pin(async move {
            let connected = self.connect(node, to).await;
            connected.inspect_err(shortage::note_failed_connection)
        })
    }

    fn is_direct(&self) -> bool {
        !self.is_unrelayed && self.placement != ClientPlacement::Beside
    }

    fn spawn(&self, node: NodeId, command: NodeCommand) -> Result<Pipes, String> {
        let (namespace, diversion) = match self.placement {
            ClientPlacement::Outside | ClientPlacement::Moving => {
                (self.fabric.hub_namespace(), None)
            }
            ClientPlacement::Beside => (self.fabric.namespace(node), self.fabric.diversion(node)),
        };
        let spawn = Spawn {
            args: command.args,
            env: [command.env, self.env.clone()].concat(),
            namespace,
            diversion,
            stderr: Some(self.logs[node.0].join(CLIENT_LOG)),
            ..Spawn::new(command.program)
        };
        // Loading a program may block on the disk, which must not stall other clients.
        let started = tokio::task::block_in_place(|| spawn.start_piped());
        let (process, input, output) = started.map_err(|error| error.to_string())?;
        pipes(input, output, Box::new(process))
    }
}

pub fn pipes(input: OwnedFd, output: OwnedFd, life: Box<dyn Send>) -> Result<Pipes, String> {
    let no_pipe = |error: io::Error| format!("cannot open a pipe to a client: {error}");
    Ok(Pipes {
        input: Box::new(pipe::Sender::from_owned_fd(input).map_err(no_pipe)?),
        output: Box::new(pipe::Receiver::from_owned_fd(output).map_err(no_pipe)?),
        life,
    })
}
