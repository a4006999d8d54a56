//! Carries cleartext HTTP/2 frame by frame, so that a fault can take a single stream.
//!
//! An ordinary proxy would answer pings and choose settings by itself, and so hide a paused node
//! from its callers. Here these still go from end to end. The relay takes over only what the
//! streams of a connection share: header compression, the order of stream ids, and flow control.
//!
//! It therefore sends headers uncompressed, and renumbers streams after a late request. It turns
//! off server push, and leaves out padding, priorities and a stream's extension frames. While a
//! trigger waits for a gRPC response, that response's headers briefly wait for its first message.
//! A malformed frame, or too large a block of headers, resets the connection.

mod connection;
mod frame;
mod grpc;
mod stream;
mod strike;
mod watcher;

use bytes::BytesMut;
use tokio::sync::watch;

use super::tripwires::Tap;
use connection::Connection;
pub use stream::Peer;

/// A connection, which its task shares with a task for each held stream.
pub struct Http2(watch::Sender<Connection>);

impl Http2 {
    /// `greeting` is what the caller has already got. `None` unless that consists of whole frames.
    pub fn new(tap: Tap, greeting: &[u8]) -> Option<Http2> {
        Connection::new(tap, greeting).map(|it| Http2(watch::Sender::new(it)))
    }

    pub fn read(&self, from: Peer, bytes: &[u8]) {
        let mut holds = Vec::new();
        self.0.send_modify(|it| holds = it.read(from, bytes));
        for (id, hold) in holds {
            tokio::spawn(strike::attend(self.0.clone(), id, hold));
        }
    }

    pub fn write(&self, to: Peer, output: &mut BytesMut) {
        self.0.send_modify(|it| it.write(to, output));
    }

    /// Takes note that this peer has closed the connection.
    pub fn close(&self, peer: Peer) {
        self.0.send_modify(|it| it.close(peer));
    }

    /// Whether a peer has violated the protocol, so that the connection cannot go on.
    pub fn is_broken(&self) -> bool {
        self.0.borrow().is_broken
    }

    /// Whether a request or an answer may still have to be delivered after its sender has gone.
    pub fn holds_message_of(&self, sender: Peer) -> bool {
        self.0.borrow().holds_message_of(sender)
    }

    /// Resolves once a fault has changed the connection after this call.
    pub fn changed(&self) -> impl Future<Output = ()> + use<> {
        let mut changes = self.0.subscribe();
        async move {
            let _ = changes.changed().await;
        }
    }
}

impl Drop for Http2 {
    fn drop(&mut self) {
        self.close(Peer::Caller);
        self.close(Peer::Callee);
    }
}

#[cfg(test)]
mod tests;
