//! Queues the request and the answer of one stream, and writes them as flow control allows.

use std::collections::VecDeque;
use std::ops::{Index, IndexMut};

use bytes::Bytes;
use h2::Reason;

use super::super::flow::HELD_BYTES_MAX;
use super::frame::{DATA, END_STREAM, Fields, PAYLOAD_BYTES_MAX, RST_STREAM, Writer};
use Peer::{Callee, Caller};

/// Each window begins with this size (RFC 9113, section 6.9.2).
const FIRST_WINDOW_BYTES: i64 = 65_535;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Peer {
    Caller,
    Callee,
}

impl Peer {
    pub fn other(self) -> Peer {
        if self == Caller { Callee } else { Caller }
    }
}

#[derive(Default)]
pub struct ByPeer<T>([T; 2]);

impl<T> Index<Peer> for ByPeer<T> {
    type Output = T;

    fn index(&self, peer: Peer) -> &T {
        &self.0[peer as usize]
    }
}

impl<T> IndexMut<Peer> for ByPeer<T> {
    fn index_mut(&mut self, peer: Peer) -> &mut T {
        &mut self.0[peer as usize]
    }
}

/// The flow control between the relay and one peer, in bytes.
pub struct Windows {
    /// What the peer still takes on the whole connection.
    pub takes: i64,
    /// What it may still send on the whole connection.
    pub may_send: i64,
    /// What it takes on a new stream.
    pub initial: i64,
}

impl Default for Windows {
    fn default() -> Windows {
        Windows {
            takes: FIRST_WINDOW_BYTES,
            may_send: FIRST_WINDOW_BYTES,
            initial: FIRST_WINDOW_BYTES,
        }
    }
}

#[derive(Clone)]
pub enum Part {
    Headers { fields: Fields, is_last: bool },
    Data { bytes: Bytes, is_last: bool },
    Reset(Reason),
}

impl Part {
    fn is_last(&self) -> bool {
        matches!(
            self,
            Part::Headers { is_last: true, .. } | Part::Data { is_last: true, .. }
        )
    }
}

/// A request or an answer.
#[derive(Default)]
pub struct Message {
    pub queue: VecDeque<Part>,
    pub is_held: bool,
    /// Its end has come from the sender.
    pub is_whole: bool,
    /// The receiver has got headers.
    pub has_begun: bool,
    /// The receiver has got its end.
    is_delivered: bool,
    /// The sum of the receiver's window updates.
    pub allowed_bytes: i64,
    /// The sum of the window updates that the sender has got, less the padding that it has used.
    pub granted_bytes: i64,
    pub received_bytes: i64,
    sent_bytes: i64,
}

#[derive(Default)]
pub struct Stream {
    /// The callee has none until it gets the request.
    pub id: ByPeer<Option<u32>>,
    pub from: ByPeer<Message>,
    /// The peer has sent or got a reset, or has left.
    pub is_reset: ByPeer<bool>,
    /// The request goes on even if the caller gives up.
    pub is_kept: bool,
}

impl Stream {
    pub fn is_closed(&self, peer: Peer) -> bool {
        self.is_reset[peer] || self.from[peer].is_whole && self.from[peer.other()].is_delivered
    }

    /// Whether the request waits only for an id.
    pub fn is_ready_to_open(&self) -> bool {
        let request = &self.from[Caller];
        self.id[Callee].is_none()
            && !self.is_reset[Callee]
            && !request.is_held
            && matches!(request.queue.front(), Some(Part::Headers { .. }))
    }

    pub fn receive(&mut self, from: Peer, part: Part) {
        let message = &mut self.from[from];
        message.is_whole |= part.is_last();
        match &part {
            Part::Headers { .. } => {}
            Part::Data { bytes, .. } => message.received_bytes += bytes.len() as i64,
            Part::Reset(_) => self.is_reset[from] = true,
        }
        // A callee's reset waits in line, since it may follow a complete answer.
        match (from, part) {
            (Caller, Part::Reset(_)) if self.is_kept => {}
            (Caller, Part::Reset(reason)) => self.end(Callee, Vec::new(), reason),
            (_, part) => message.queue.push_back(part),
        }
    }

    /// Replaces all that the peer has yet to get. A reset follows if the stream is then still open.
    pub fn end(&mut self, to: Peer, parts: Vec<Part>, reason: Reason) {
        let message = &mut self.from[to.other()];
        message.queue = parts.into();
        message.queue.push_back(Part::Reset(reason));
        message.is_held = false;
        self.is_reset[to] |= self.id[to].is_none();
    }

    /// Writes all that can go to this peer now.
    pub fn write(&mut self, to: Peer, writer: &mut Writer, windows: &mut Windows) {
        let Some(id) = self.id[to] else { return };
        while !self.is_closed(to) && self.write_part(to, id, writer, windows).is_some() {}
        if self.is_closed(to) {
            return self.from[to.other()].queue.clear();
        }
        let own = &mut self.from[to];
        // Only a whole request can outlive its sender, so the relay asks for the rest.
        let takes_all = to == Caller && own.is_held && own.received_bytes <= HELD_BYTES_MAX as i64;
        let due = if takes_all { own.received_bytes } else { own.allowed_bytes };
        if !own.is_whole {
            writer.grant(id, &mut own.granted_bytes, due);
        }
    }

    fn write_part(
        &mut self,
        to: Peer,
        id: u32,
        writer: &mut Writer,
        windows: &mut Windows,
    ) -> Option<()> {
        let message = Some(&mut self.from[to.other()]).filter(|it| !it.is_held)?;
        match message.queue.front_mut()? {
            Part::Headers { fields, is_last } => {
                writer.headers(id, fields, *is_last);
                message.has_begun = true;
            }
            Part::Data { bytes, is_last } => {
                let window = windows.initial + message.allowed_bytes - message.sent_bytes;
                let room = window.min(windows.takes).clamp(0, PAYLOAD_BYTES_MAX as i64) as usize;
                if room == 0 && !bytes.is_empty() {
                    return None;
                }
                let piece = bytes.split_to(room.min(bytes.len()));
                let flags = if *is_last && bytes.is_empty() { END_STREAM } else { 0 };
                writer.frame(DATA, flags, id, &piece);
                message.sent_bytes += piece.len() as i64;
                windows.takes -= piece.len() as i64;
                if !bytes.is_empty() {
                    return Some(());
                }
            }
            Part::Reset(reason) => {
                writer.frame(RST_STREAM, 0, id, &u32::from(*reason).to_be_bytes());
                self.is_reset[to] = true;
            }
        }
        message.is_delivered |= message.queue.pop_front()?.is_last();
        Some(())
    }
}
