//! Clients of existing hosts run on this machine and connect directly.

use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Stdio;

use futures_util::future::BoxFuture;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::backend::cluster::network::CLIENT_LOG;
use crate::targets::NodeCommand;
use crate::targets::location::{Network, Pipes};
use crate::topology::node::NodeId;

pub struct Direct {
    /// The directory of each node.
    pub logs: Vec<PathBuf>,
}

impl Network for Direct {
    fn dial(&self, _node: NodeId, to: SocketAddr) -> BoxFuture<'_, io::Result<TcpStream>> {
        Box::pin(TcpStream::connect(to))
    }

    fn is_direct(&self) -> bool {
        true
    }

    fn spawn(&self, node: NodeId, command: NodeCommand) -> Result<Pipes, String> {
        let dir = self.logs[node.0].clone();
        let log = fs::create_dir_all(&dir)
            .and_then(|()| {
                File::options()
                    .create(true)
                    .append(true)
                    .open(dir.join(CLIENT_LOG))
            })
            .map_err(|error| format!("cannot write to {}: {error}", dir.display()))?;
        let mut program = Command::new(&command.program);
        program
            .args(command.args)
            .envs(command.env)
            .process_group(0);
        program
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log);
        let mut child = tokio::task::block_in_place(|| program.spawn())
            .map_err(|error| format!("cannot start {}: {error}", command.program.display()))?;
        Ok(Pipes {
            input: Box::new(child.stdin.take().expect("stdin is piped")),
            output: Box::new(child.stdout.take().expect("stdout is piped")),
            life: Box::new(Group(child)),
        })
    }
}

/// Kills a client's process group when dropped.
struct Group(Child);

impl Drop for Group {
    fn drop(&mut self) {
        if let Some(leader) = self.0.id() {
            let _ = killpg(Pid::from_raw(leader as i32), Signal::SIGKILL);
        }
    }
}
