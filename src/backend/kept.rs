//! A cluster that keeps running after its run has failed, and the commands that users run in it.
//!
//! `faultbench exec` connects to a socket in the run directory, and hands over its stdin, stdout
//! and stderr with an [`Exec`]. The controller starts the command, so the command ends with the
//! sandbox like any node. It also ends if the connection does.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, poll};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::cluster::Cluster;
use super::cluster::exec::Exec;
use crate::faults::testbed::Testbed;
use crate::host::claim::Claim;
use crate::host::handover;
use crate::host::process::exit_code;
use crate::runner::stop::Stop;
use crate::text::names;
use crate::verdict::run_dir::{RunDir, cannot_write};

/// How often to look for an interrupt, and for the end of a command.
const POLL_MS: u8 = 20;
const REQUEST_WITHIN: Duration = Duration::from_secs(10);
const MESSAGE_BYTES_MAX: u64 = 4 << 20;

/// Holds the cluster of the latest run. Clones share it, and the last one stops it.
#[derive(Clone, Default)]
pub struct Keeper(Arc<Mutex<Option<Kept>>>);

/// A cluster that is still running. Dropping this stops it.
pub struct Kept {
    cluster: Arc<Cluster>,
    pub dir: RunDir,
}

/// The socket of a kept cluster. Dropping this removes it.
pub struct Socket {
    listener: UnixListener,
    _file: Claim,
}

#[derive(Serialize, Deserialize)]
struct Request {
    node: String,
    exec: Exec,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// With the command's exit code, or 128 plus the signal that ended it.
    Exited(i32),
    NotStarted(String),
    Refused(String),
    /// The cluster was stopped first.
    Stopped,
}

impl Keeper {
    /// The cluster's run will not stop it.
    pub(super) fn keep(&self, cluster: &Arc<Cluster>, dir: &RunDir) {
        cluster.keep_running();
        let (cluster, dir) = (Arc::clone(cluster), dir.clone());
        *self.0.lock() = Some(Kept { cluster, dir });
    }

    pub fn take(&self) -> Option<Kept> {
        self.0.lock().take()
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.cluster.stop();
    }
}

fn socket_of(run: &RunDir) -> PathBuf {
    run.path().join("exec.sock")
}

impl Kept {
    pub fn listen(&self) -> Result<Socket, String> {
        let path = socket_of(&self.dir);
        let _file = Claim::of(&path);
        let listener = handover::listen(&path).map_err(|error| cannot_write(&path, &error))?;
        Ok(Socket { listener, _file })
    }

    /// The name of each node, and whether it has a process.
    pub fn nodes(&self) -> Vec<(String, bool)> {
        let topology = self.cluster.topology();
        let is_up = |node| self.cluster.pids(node).is_ok_and(|pids| !pids.is_empty());
        Vec::from_iter(
            topology
                .nodes()
                .map(|node| (topology.name(node), is_up(node))),
        )
    }

    /// Runs the commands that arrive, until a stop is requested. Then ends them.
    pub fn serve(&self, socket: &Socket, stop: &Stop) {
        thread::scope(|scope| {
            while !stop.is_requested() {
                let accepted =
                    is_readable(socket.listener.as_fd()).then(|| socket.listener.accept());
                let started = accepted.transpose().and_then(|accepted| {
                    let answer = |(stream, _)| {
                        let work = move || self.answer(&stream, stop);
                        thread::Builder::new().spawn_scoped(scope, work)
                    };
                    accepted.map(answer).transpose()
                });
                if let Err(error) = started {
                    tracing::warn!("cannot take a command: {error}");
                    thread::sleep(Duration::from_secs(1));
                }
            }
        });
    }

    fn answer(&self, stream: &UnixStream, stop: &Stop) {
        let reply = self.run(stream, stop);
        let reply = reply.unwrap_or_else(|error| Reply::Refused(error.to_string()));
        // The client may be gone.
        let _ = write(stream, &reply);
    }

    fn run(&self, stream: &UnixStream, stop: &Stop) -> io::Result<Reply> {
        stream.set_read_timeout(Some(REQUEST_WITHIN))?;
        let streams = handover::receive(stream)?;
        let Request { node, exec } = read(stream)?;
        let topology = self.cluster.topology();
        let known = Vec::from_iter(topology.nodes().map(|node| topology.name(node)));
        let known = || known.iter().map(String::as_str);
        let name = names::find(&node, known()).unwrap_or(&node);
        let id = match topology.called(name).as_deref() {
            Some([id]) if topology.check(*id).is_ok() => *id,
            _ => return Ok(Reply::Refused(names::missing("node", &node, known()))),
        };
        let mut process = match self.cluster.exec(id, &exec, streams) {
            Ok(process) => process,
            Err(problem) => return Ok(Reply::NotStarted(problem)),
        };
        // The client sends nothing more, so the connection becomes readable only by its end.
        while !stop.is_requested() && !is_readable(stream.as_fd()) {
            if let Some(status) = process.try_exit_status().map_err(io::Error::other)? {
                return Ok(Reply::Exited(exit_code(status)));
            }
        }
        Ok(Reply::Stopped)
    }
}

/// Waits briefly.
fn is_readable(fd: BorrowedFd<'_>) -> bool {
    poll(&mut [PollFd::new(fd, PollFlags::POLLIN)], POLL_MS).is_ok_and(|count| count > 0)
}

/// A command that a kept cluster has been asked to run. Dropping this ends the command.
pub struct Asked(UnixStream);

impl Asked {
    pub fn new(
        run: &RunDir,
        node: &str,
        exec: Exec,
        streams: [BorrowedFd<'_>; 3],
    ) -> Result<Asked, String> {
        let asked = handover::connect(&socket_of(run)).and_then(|stream| {
            handover::send(&stream, streams)?;
            let node = node.to_owned();
            write(&stream, &Request { node, exec }).map(|()| Asked(stream))
        });
        let run = run.path().display();
        asked.map_err(|error| match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => format!(
                "no cluster is being kept for {run}; pass --keep-running to `faultbench run` or \
                 `replay`, and wait until the run has failed"
            ),
            io::ErrorKind::PermissionDenied => {
                format!("only the user who started {run} can run commands in its nodes")
            }
            _ => format!("cannot reach the cluster of {run}: {error}"),
        })
    }

    /// Waits for the end of the command.
    pub fn reply(self) -> Reply {
        read(&self.0).unwrap_or(Reply::Stopped)
    }
}

fn write(mut stream: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    stream.write_all((serde_json::to_string(message)? + "\n").as_bytes())
}

fn read<T: DeserializeOwned>(stream: &UnixStream) -> io::Result<T> {
    let mut line = String::new();
    BufReader::new(stream.take(MESSAGE_BYTES_MAX)).read_line(&mut line)?;
    Ok(serde_json::from_str(&line)?)
}
