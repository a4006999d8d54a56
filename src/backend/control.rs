//! The socket in a run's directory, through which its user reaches the cluster.
//!
//! A client hands over its stdin, stdout and stderr, sends one [`Request`], and gets one reply. The
//! controller starts the command of `faultbench exec`, so that ends with the sandbox like any node.
//! It also ends if the connection does.

pub(crate) mod faults;

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, poll};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::cluster::Cluster;
use super::cluster::exec::Exec;
use crate::host::claim::Claim;
use crate::host::handover;
use crate::host::process::exit_code;
use crate::runner::demands::Unmet;
use crate::runner::stop::{Stop, stop_pair};
use crate::text::json;
use crate::verdict::run_dir::{RunDir, cannot_write};
use faults::{Answer, Question};

/// How often to look for an interrupt, and for the end of a command.
const POLL_MS: u8 = 20;
const REQUEST_WITHIN: Duration = Duration::from_secs(10);
const MESSAGE_BYTES_MAX: u64 = 4 << 20;

/// Dropping this removes the socket.
pub struct Socket {
    listener: UnixListener,
    _file: Claim,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Request {
    Exec { node: String, exec: Exec },
    Fault(Question),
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

fn socket_of(run: &RunDir) -> PathBuf {
    run.path().join("exec.sock")
}

impl Socket {
    pub(super) fn of(run: &RunDir) -> Result<Socket, String> {
        let path = socket_of(run);
        let _file = Claim::of(&path);
        let listener = handover::listen(&path).map_err(|error| cannot_write(&path, &error))?;
        Ok(Socket { listener, _file })
    }
}

/// Answers requests for as long as the work takes.
pub(super) fn beside<T>(
    cluster: &Arc<Cluster>,
    run: &RunDir,
    work: impl FnOnce() -> T,
) -> Result<T, String> {
    let socket = Socket::of(run)?;
    let (stopper, stop) = stop_pair();
    thread::scope(|scope| {
        let serving = thread::Builder::new().spawn_scoped(scope, || serve(cluster, &socket, &stop));
        serving.map_err(|error| format!("cannot start a thread: {error}"))?;
        let done = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
        stopper.request();
        Ok(done.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// Answers the requests that arrive, until a stop is requested. Then ends their commands.
pub(super) fn serve(cluster: &Arc<Cluster>, socket: &Socket, stop: &Stop) {
    thread::scope(|scope| {
        while !stop.is_requested() {
            let accepted = is_readable(socket.listener.as_fd()).then(|| socket.listener.accept());
            let started = accepted.transpose().and_then(|accepted| {
                let answer = |(stream, _)| {
                    // The client may be gone.
                    let work = move || drop(answer(cluster, &stream, stop));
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

fn answer(cluster: &Arc<Cluster>, stream: &UnixStream, stop: &Stop) -> io::Result<()> {
    let refused = |error: io::Error| Reply::Refused(error.to_string());
    stream.set_read_timeout(Some(REQUEST_WITHIN))?;
    let received = handover::receive(stream).and_then(|streams| Ok((streams, read(stream)?)));
    match received {
        Ok((streams, Request::Exec { node, exec })) => {
            let is_wanted = || !stop.is_requested() && !is_readable(stream.as_fd());
            write(
                stream,
                &run(cluster, &node, &exec, streams, is_wanted).unwrap_or_else(refused),
            )
        }
        Ok((_, Request::Fault(question))) => write(stream, &faults::answer(cluster, question)),
        Err(error) => write(stream, &refused(error)),
    }
}

/// The client sends nothing more, so its connection becomes readable only by its end.
fn run(
    cluster: &Cluster,
    node: &str,
    exec: &Exec,
    streams: [OwnedFd; 3],
    is_wanted: impl Fn() -> bool,
) -> io::Result<Reply> {
    let id = match cluster.node_named(node) {
        Ok(id) => id,
        Err(problem) => return Ok(Reply::Refused(problem)),
    };
    let mut process = match cluster.exec(id, exec, streams) {
        Ok(process) => process,
        Err(problem) => return Ok(Reply::NotStarted(problem)),
    };
    while is_wanted() {
        if let Some(status) = process.try_exit_status().map_err(io::Error::other)? {
            return Ok(Reply::Exited(exit_code(status)));
        }
    }
    Ok(Reply::Stopped)
}

/// Waits briefly.
fn is_readable(fd: BorrowedFd<'_>) -> bool {
    poll(&mut [PollFd::new(fd, PollFlags::POLLIN)], POLL_MS).is_ok_and(|count| count > 0)
}

/// A request that has been sent. Dropping this ends its command.
pub struct Asked(UnixStream);

impl Asked {
    pub fn new(
        run: &RunDir,
        node: &str,
        exec: Exec,
        streams: [BorrowedFd<'_>; 3],
    ) -> Result<Asked, String> {
        let node = node.to_owned();
        Asked::of(run, &Request::Exec { node, exec }, streams)
    }

    fn of(run: &RunDir, request: &Request, streams: [BorrowedFd<'_>; 3]) -> Result<Asked, String> {
        let asked = handover::connect(&socket_of(run)).and_then(|stream| {
            handover::send(&stream, streams)?;
            write(&stream, request).map(|()| Asked(stream))
        });
        let run = run.path().display();
        asked.map_err(|error| match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => format!(
                "no cluster is being kept for {run}; pass --keep-running to `faultbench run` or \
                 `replay`, and wait until the run has failed. Or let `faultbench run -- PROGRAM` \
                 start the program that asks"
            ),
            io::ErrorKind::PermissionDenied => {
                format!("only the user who started {run} can reach its nodes")
            }
            _ => format!("cannot reach the cluster of {run}: {error}"),
        })
    }

    /// Waits for the end of the command.
    pub fn reply(self) -> Reply {
        read(&self.0).unwrap_or(Reply::Stopped)
    }
}

/// Waits for the answer.
pub(crate) fn ask(run: &RunDir, question: Question) -> Result<Answer, Unmet> {
    let unused = io::stderr();
    let asked = Asked::of(run, &Request::Fault(question), [unused.as_fd(); 3]);
    let stopped = |_| Err(Unmet::Refused("the cluster has stopped".to_owned()));
    read(&asked.map_err(Unmet::Refused)?.0).unwrap_or_else(stopped)
}

fn write(mut stream: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    stream.write_all((serde_json::to_string(message)? + "\n").as_bytes())
}

fn read<T: DeserializeOwned>(stream: &UnixStream) -> io::Result<T> {
    let mut line = String::new();
    BufReader::new(stream.take(MESSAGE_BYTES_MAX)).read_line(&mut line)?;
    Ok(json::from_str(&line)?)
}
