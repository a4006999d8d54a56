//! The state that the streams of a connection share. It does no I/O.

use std::collections::{BTreeMap, VecDeque};

use bytes::{Buf, Bytes, BytesMut};
use h2::Reason;

use super::super::tripwires::Tap;
use super::frame::{self, Frame, NUMBER_MAX, PREFACE, Reader, Violation, Writer};
use super::stream::Peer::{self, Callee, Caller};
use super::stream::{ByPeer, Part, Windows};
use super::watcher::{Hold, Watched};

const ENABLE_PUSH: u16 = 2;
const MAX_CONCURRENT_STREAMS: u16 = 3;
const INITIAL_WINDOW_SIZE: u16 = 4;
const MAX_FRAME_SIZE: u16 = 5;
const SETTING_BYTES: usize = 6;

/// What a peer has sent, for which the other peer owes an acknowledgement of settings.
enum Unacknowledged {
    /// They take effect when their sender gets the acknowledgement.
    Settings(Bytes),
    /// It has gone on as empty settings.
    Ping(Bytes),
}

/// The relay's dealings with one peer.
#[derive(Default)]
struct End {
    reader: Reader,
    writer: Writer,
    windows: Windows,
    unacknowledged: VecDeque<Unacknowledged>,
    streams_max: Option<u32>,
    /// The highest stream id so far.
    last_id: u32,
    is_closed: bool,
}

pub struct Connection {
    /// By the caller's id.
    pub streams: BTreeMap<u32, Watched>,
    pub is_broken: bool,
    ends: ByPeer<End>,
    /// The caller's id for each that is open at the callee. Ids must rise, so a late request gets
    /// a higher one than its caller gave it, and so do those after it.
    callers_ids: BTreeMap<u32, u32>,
    /// The callee takes no higher id. Its `GOAWAY` lowers this.
    id_max: u32,
    /// A request waits because the callee has as many streams as it allows.
    is_crowded: bool,
    preface_bytes_left: usize,
    /// The callee's settings have come, which must be the first that the caller gets.
    is_greeted: bool,
    holds: Vec<(u32, Hold)>,
    tap: Tap,
}

fn settings(payload: &[u8]) -> impl Iterator<Item = (u16, u32)> {
    payload
        .as_chunks::<SETTING_BYTES>()
        .0
        .iter()
        .map(|setting| &setting[..])
        .map(|mut it| (it.get_u16(), it.get_u32()))
}

/// The relay knows only streams that the caller opens.
fn without_push(payload: &[u8]) -> Vec<u8> {
    let others = settings(payload).filter(|it| it.0 != ENABLE_PUSH);
    let all = others.chain([(ENABLE_PUSH, 0)]);
    all.flat_map(|(name, value)| name.to_be_bytes().into_iter().chain(value.to_be_bytes()))
        .collect()
}

impl Connection {
    pub fn new(tap: Tap, greeting: &[u8]) -> Option<Connection> {
        let mut it = Connection {
            streams: BTreeMap::new(),
            is_broken: false,
            ends: ByPeer::default(),
            callers_ids: BTreeMap::new(),
            id_max: NUMBER_MAX,
            is_crowded: false,
            preface_bytes_left: PREFACE.len(),
            is_greeted: false,
            holds: Vec::new(),
            tap,
        };
        it.read(Callee, greeting);
        it.ends[Caller].writer.output.clear();
        (!it.is_broken && it.ends[Callee].reader.input.is_empty()).then_some(it)
    }

    /// Returns the streams that are held from now on.
    pub fn read(&mut self, from: Peer, mut bytes: &[u8]) -> Vec<(u32, Hold)> {
        if from == Caller {
            let (preface, rest) = bytes.split_at(self.preface_bytes_left.min(bytes.len()));
            self.ends[Callee].writer.output.extend_from_slice(preface);
            self.preface_bytes_left -= preface.len();
            bytes = rest;
        }
        self.ends[from].reader.input.extend_from_slice(bytes);
        while !self.is_broken
            && let Some(frame) = self.ends[from].reader.frame().transpose()
        {
            self.is_broken = frame.and_then(|it| self.take(from, &it)).is_err();
        }
        // A sender may send what its receiver takes. So data that is held or dropped is refunded,
        // and costs the other streams nothing.
        for peer in [Caller, Callee] {
            let due = self.ends[peer.other()].windows.takes;
            let End {
                writer, windows, ..
            } = &mut self.ends[peer];
            writer.grant(0, &mut windows.may_send, due);
        }
        std::mem::take(&mut self.holds)
    }

    pub fn write(&mut self, to: Peer, output: &mut BytesMut) {
        if to == Callee || self.is_greeted {
            output.unsplit(self.ends[to].writer.output.split());
        }
    }

    pub fn holds_message_of(&self, sender: Peer) -> bool {
        self.streams
            .values()
            .any(|Watched { stream, .. }| match sender {
                Caller => stream.is_kept,
                Callee => stream.from[Callee].is_held && !stream.is_closed(Caller),
            })
    }

    pub fn close(&mut self, peer: Peer) {
        if std::mem::replace(&mut self.ends[peer].is_closed, true) {
            return;
        }
        for Watched { stream, .. } in self.streams.values_mut() {
            match peer {
                Caller => stream.receive(Caller, Part::Reset(Reason::CANCEL)),
                Callee => stream.is_reset[Callee] = true,
            }
        }
        self.advance_all();
    }

    fn take(&mut self, from: Peer, frame: &Frame) -> Result<(), Violation> {
        let is_last = frame.flags & frame::END_STREAM != 0;
        let end = &mut self.ends[from];
        let part = match frame.kind {
            frame::DATA if frame.stream == 0 => return Err(Violation),
            frame::HEADERS if frame.stream.is_multiple_of(2) => return Err(Violation),
            frame::PUSH_PROMISE => return Err(Violation),
            _ if frame.stream == 0 => return self.take_shared(from, frame),
            frame::DATA => {
                end.windows.may_send -= (frame.payload.len() + frame.padding_bytes) as i64;
                Some(Part::Data {
                    bytes: frame.payload.clone(),
                    is_last,
                })
            }
            frame::HEADERS => {
                let fields = end.reader.fields(&frame.payload)?;
                if from == Caller && frame.stream > end.last_id {
                    end.last_id = frame.stream;
                    self.streams
                        .insert(frame.stream, Watched::new(frame.stream, &fields));
                }
                Some(Part::Headers { fields, is_last })
            }
            frame::RST_STREAM => Some(Part::Reset(frame.number()?.into())),
            _ => None,
        };
        let id = match from {
            Caller => Some(frame.stream),
            Callee => self.callers_ids.get(&frame.stream).copied(),
        };
        let Some((id, watched)) = id.and_then(|id| Some((id, self.streams.get_mut(&id)?))) else {
            return Ok(());
        };
        let messages = &mut watched.stream.from;
        match frame.kind {
            frame::DATA => messages[from].granted_bytes -= frame.padding_bytes as i64,
            frame::WINDOW_UPDATE => {
                messages[from.other()].allowed_bytes += i64::from(frame.number()? & NUMBER_MAX);
            }
            _ => {}
        }
        let hold = part.and_then(|it| watched.receive(from, it, &self.tap));
        self.holds.extend(hold.map(|it| (id, it)));
        self.advance(id);
        Ok(())
    }

    /// Takes a frame that is about the whole connection.
    fn take_shared(&mut self, from: Peer, frame: &Frame) -> Result<(), Violation> {
        match frame.kind {
            frame::WINDOW_UPDATE => {
                self.ends[from].windows.takes += i64::from(frame.number()? & NUMBER_MAX);
                self.advance_all();
            }
            frame::SETTINGS if frame.flags & frame::ACK == 0 => self.announce(from, &frame.payload),
            frame::SETTINGS => self.acknowledge(from, frame),
            // A gRPC server ends a connection that has pings but no call. Empty settings also show
            // whether it is alive.
            frame::PING
                if from == Caller && frame.flags & frame::ACK == 0 && self.hides_calls() =>
            {
                let ping = Unacknowledged::Ping(frame.payload.clone());
                self.ends[Caller].unacknowledged.push_back(ping);
                self.ends[Callee].writer.frame(frame::SETTINGS, 0, 0, &[]);
            }
            // No id is higher at the caller than at the callee. So the same frame never tells the
            // caller that it may safely repeat a request which the callee has taken.
            frame::GOAWAY if from == Callee => {
                self.id_max = self.id_max.min(frame.number()? & NUMBER_MAX);
                self.forward(from, frame);
                self.advance_all();
            }
            // The callee would take no further request.
            frame::GOAWAY if self.holds_message_of(Caller) => {}
            // Priorities are only advice, and name the caller's ids.
            frame::PRIORITY_UPDATE => {}
            _ => self.forward(from, frame),
        }
        Ok(())
    }

    /// Whether the caller has an open stream, while the callee has none.
    fn hides_calls(&self) -> bool {
        let mut streams = self.streams.values();
        self.callers_ids.is_empty() && streams.any(|watched| !watched.stream.is_closed(Caller))
    }

    fn forward(&mut self, from: Peer, frame: &Frame) {
        self.ends[from.other()]
            .writer
            .frame(frame.kind, frame.flags, 0, &frame.payload);
    }

    fn announce(&mut self, from: Peer, payload: &Bytes) {
        let announced = Unacknowledged::Settings(payload.clone());
        self.ends[from].unacknowledged.push_back(announced);
        let End { reader, writer, .. } = &mut self.ends[from.other()];
        for (_, bytes) in settings(payload).filter(|it| it.0 == MAX_FRAME_SIZE) {
            reader.payload_bytes_max = reader.payload_bytes_max.max(bytes as usize);
        }
        if from == Caller {
            return writer.frame(frame::SETTINGS, 0, 0, &without_push(payload));
        }
        let is_first = !std::mem::replace(&mut self.is_greeted, true);
        let waiting = if is_first { writer.output.split() } else { BytesMut::new() };
        writer.frame(frame::SETTINGS, 0, 0, payload);
        writer.output.extend_from_slice(&waiting);
    }

    fn acknowledge(&mut self, from: Peer, frame: &Frame) {
        let end = &mut self.ends[from.other()];
        let payload = match end.unacknowledged.pop_front() {
            Some(Unacknowledged::Ping(payload)) => {
                return end.writer.frame(frame::PING, frame::ACK, 0, &payload);
            }
            Some(Unacknowledged::Settings(payload)) => payload,
            None => Bytes::new(),
        };
        end.writer.frame(frame.kind, frame.flags, 0, &frame.payload);
        for (name, value) in settings(&payload) {
            match name {
                INITIAL_WINDOW_SIZE => end.windows.initial = value.into(),
                MAX_CONCURRENT_STREAMS => end.streams_max = Some(value),
                _ => {}
            }
        }
        self.advance_all();
    }

    /// Writes what can go on after a change to this stream.
    pub fn advance(&mut self, id: u32) {
        self.advance_only(id);
        if self.is_crowded && self.has_room() {
            self.advance_all();
        }
    }

    fn advance_all(&mut self) {
        loop {
            self.is_crowded = false;
            for id in Vec::from_iter(self.streams.keys().copied()) {
                self.advance_only(id);
            }
            if !(self.is_crowded && self.has_room()) {
                return;
            }
        }
    }

    fn has_room(&self) -> bool {
        self.ends[Callee]
            .streams_max
            .is_none_or(|it| self.callers_ids.len() < it as usize)
    }

    fn advance_only(&mut self, id: u32) {
        let has_room = self.has_room();
        let Some(Watched { stream, holds, .. }) = self.streams.get_mut(&id) else {
            return;
        };
        if stream.is_ready_to_open() && has_room {
            let last_id = &mut self.ends[Callee].last_id;
            *last_id = id.max(last_id.saturating_add(1)) | 1;
            stream.id[Callee] = Some(*last_id);
            self.callers_ids.insert(*last_id, id);
        }
        self.is_crowded |= stream.is_ready_to_open();
        if stream.id[Callee].unwrap_or(id) > self.id_max && !stream.is_closed(Callee) {
            stream.receive(Callee, Part::Reset(Reason::REFUSED_STREAM));
            // For such an id, the `GOAWAY` has said the same.
            stream.is_reset[Caller] |= id > self.id_max;
        }
        for peer in [Callee, Caller] {
            let End {
                writer, windows, ..
            } = &mut self.ends[peer];
            stream.write(peer, writer, windows);
        }
        if let Some(closed) = stream.id[Callee].filter(|_| stream.is_closed(Callee)) {
            self.callers_ids.remove(&closed);
        }
        if stream.is_closed(Callee) && stream.is_closed(Caller) && *holds == 0 {
            self.streams.remove(&id);
        }
    }
}
