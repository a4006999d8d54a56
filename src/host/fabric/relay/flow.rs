//! Moves the bytes of a connection, and passes on how each direction ends.

use std::io::ErrorKind::WouldBlock;
use std::os::fd::AsRawFd;

use bytes::{Buf, BytesMut};
use futures_util::FutureExt;
use nix::sys::socket::{Shutdown, setsockopt, shutdown, sockopt};
use tokio::io::Interest;
use tokio::net::TcpStream;

/// No more is read until these are written, so a slow receiver slows its sender.
const READ_BYTES_MAX: usize = 32 << 10;
/// The most of one request that can outlive its sender.
pub const HELD_BYTES_MAX: usize = 64 << 20;

pub struct Sockets {
    /// To the caller.
    pub front: TcpStream,
    /// To the callee.
    pub back: TcpStream,
}

/// One direction of a connection. Bytes go from `input` through `held` to `output`.
#[derive(Default)]
pub struct Flow {
    pub input: BytesMut,
    /// What has been scanned, but a fault may still take.
    pub held: BytesMut,
    pub output: BytesMut,
    state: State,
    is_receiver_gone: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Open,
    /// The sender has closed it, and the receiver does not know yet.
    Closed,
    /// The sender has reset it.
    Broken,
    Done,
}

impl Flow {
    pub fn is_open(&self) -> bool {
        self.state == State::Open
    }

    pub fn hold(&mut self, bytes: usize) {
        self.held.unsplit(self.input.split_to(bytes));
    }

    pub fn release(&mut self) {
        self.output.unsplit(self.held.split());
    }

    /// Like the other steps, it loses nothing if it is cancelled.
    pub async fn read(&mut self, from: &TcpStream) {
        while self.is_open() {
            let ready = from.readable().await;
            let mut bytes = [0; READ_BYTES_MAX];
            match ready.and_then(|()| from.try_read(&mut bytes)) {
                Ok(0) => self.state = State::Closed,
                Ok(length) => return self.input.extend_from_slice(&bytes[..length]),
                Err(error) if error.kind() == WouldBlock => {}
                Err(_) => self.state = State::Broken,
            }
        }
    }

    /// Returns false if the receiver is gone. What it has answered before can still be read.
    pub async fn flush(&mut self, to: &TcpStream) -> bool {
        while !self.output.is_empty() {
            match to
                .writable()
                .await
                .and_then(|()| to.try_write(&self.output))
            {
                Ok(length) => self.output.advance(length),
                Err(error) if error.kind() == WouldBlock => {}
                Err(_) => {
                    self.output.clear();
                    (self.state, self.is_receiver_gone) = (State::Done, true);
                    return false;
                }
            }
        }
        true
    }

    /// Writes the output, and then reads. Returns false if the connection is to be reset.
    async fn step(&mut self, from: &TcpStream, to: &TcpStream) -> bool {
        if !self.is_open() {
            self.release();
        }
        if self.state == State::Broken {
            // A reset does not wait for a slow receiver.
            self.flush(to).now_or_never();
            return false;
        }
        self.flush(to).await;
        match self.state {
            State::Open => self.read(from).await,
            State::Closed => {
                close(to);
                self.state = State::Done;
            }
            State::Broken | State::Done => {}
        }
        true
    }
}

impl Sockets {
    /// Waits until something has happened in one direction, or `elsewhere`. `None` if the
    /// connection has ended.
    pub async fn step(
        self,
        up: &mut Flow,
        down: &mut Flow,
        elsewhere: impl Future<Output = ()>,
    ) -> Option<Sockets> {
        if up.state == State::Done && down.state == State::Done {
            return None;
        }
        // A stream without pauses must not keep the thread to itself.
        tokio::task::coop::consume_budget().await;
        // No read finds the caller's reset after its close, or while the callee takes nothing.
        let is_caller_gone = down.is_receiver_gone;
        let reset_by_caller = async {
            if !is_caller_gone {
                let _ = self.front.ready(Interest::ERROR).await;
            }
        };
        let is_intact = tokio::select! {
            biased;
            it = down.step(&self.back, &self.front), if down.state != State::Done => it,
            it = up.step(&self.front, &self.back), if up.state != State::Done => it,
            () = elsewhere => true,
            () = reset_by_caller => {
                up.state = State::Broken;
                true
            }
        };
        if is_intact {
            return Some(self);
        }
        self.reset();
        None
    }

    pub fn reset(self) {
        reset(self.front);
        reset(self.back);
    }
}

pub fn close(socket: &TcpStream) {
    let _ = shutdown(socket.as_raw_fd(), Shutdown::Write);
}

pub fn reset(socket: TcpStream) {
    let at_once = libc::linger {
        l_onoff: 1,
        l_linger: 0,
    };
    let _ = setsockopt(&socket, sockopt::Linger, &at_once);
    drop(socket);
}
