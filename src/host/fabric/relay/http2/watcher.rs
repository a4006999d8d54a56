//! Finds the events of a stream, and holds its request or its answer for a trigger.

use std::fmt;

use super::super::tripwires::{Tap, Tripped};
use super::frame::Fields;
use super::grpc::{self, Messages};
use super::stream::Peer::{self, Callee, Caller};
use super::stream::{ByPeer, Part, Stream};
use crate::faults::trigger::{Protocol, RequestLine, Side};
use crate::targets::description::grpc::StatusCode;

/// Why a stream is held.
pub enum Hold {
    Tripped(Tripped),
    /// The head of a gRPC answer does not show whether the call has succeeded. It waits for what
    /// follows, because a gRPC library no longer retries a call once it has got the head.
    Head,
}

#[derive(Clone, Copy)]
pub enum Status {
    Http(u16),
    Grpc(u16),
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Status::Http(status) => write!(f, "{status}"),
            Status::Grpc(status) => match StatusCode::numbered((*status).into()) {
                Some(code) => write!(f, "{code}"),
                None => f.write_str("OK"),
            },
        }
    }
}

/// A stream, and what has been seen of it.
pub struct Watched {
    pub stream: Stream,
    pub request: RequestLine,
    /// A gRPC call counts as successful from the first message of its answer.
    pub status: Option<Status>,
    /// The number of tasks that attend to it. It is not forgotten before they have ended.
    pub holds: usize,
    messages: ByPeer<Messages>,
    is_streaming: bool,
}

impl Watched {
    pub fn new(id: u32, head: &Fields) -> Watched {
        let [method, path] = [":method", ":path"].map(|it| head.get(it).unwrap_or_default());
        let mut request = RequestLine::new(method, path);
        request.is_grpc = grpc::is_call(head);
        let mut stream = Stream::default();
        stream.id[Caller] = Some(id);
        Watched {
            stream,
            request,
            status: None,
            holds: 0,
            messages: ByPeer::default(),
            is_streaming: false,
        }
    }

    /// A held copy of its held request, for whose answer no caller waits.
    pub fn copy(&self) -> Option<Watched> {
        let request = &self.stream.from[Caller];
        let Part::Headers { fields, .. } = request.queue.front()? else {
            return None;
        };
        let mut copy = Watched::new(self.stream.id[Caller]?, fields);
        request
            .queue
            .iter()
            .for_each(|it| copy.stream.receive(Caller, it.clone()));
        copy.stream.from[Caller].is_held = true;
        (
            copy.stream.is_reset[Caller],
            copy.stream.is_kept,
            copy.holds,
        ) = (true, true, 1);
        Some(copy)
    }

    pub fn receive(&mut self, from: Peer, part: Part, tap: &Tap) -> Option<Hold> {
        let hold = match (from, &part) {
            (Caller, Part::Headers { fields, .. }) if fields.get(":method").is_some() => {
                let hold = self.pass(tap, Side::Before);
                self.stream.is_kept = hold.is_some();
                hold
            }
            (Callee, _) if self.status.is_none() => self.begin_answer(&part, tap),
            _ => None,
        };
        if let Part::Data { bytes, .. } = &part
            && self.request.is_grpc
            && !self.is_streaming
        {
            self.messages[from].add(bytes);
            self.is_streaming = self.messages[from].are_several();
            if self.is_streaming {
                tap.note_streaming(&self.request);
            }
        }
        self.holds += usize::from(hold.is_some());
        self.stream.from[from].is_held |= hold.is_some();
        self.stream.receive(from, part);
        hold
    }

    fn pass(&self, tap: &Tap, side: Side) -> Option<Hold> {
        tap.pass(Protocol::Http2, side, Some(&self.request))
            .map(Hold::Tripped)
    }

    fn begin_answer(&mut self, part: &Part, tap: &Tap) -> Option<Hold> {
        self.stream.from[Callee].is_held = false;
        self.status = self.status_in(part);
        let is_head = matches!(part, Part::Headers { is_last: false, .. });
        match self.status {
            _ if self.stream.is_closed(Caller) => None,
            Some(Status::Http(..400) | Status::Grpc(grpc::OK)) => self.pass(tap, Side::After),
            None if is_head && self.request.is_grpc => tap
                .awaits_answer(Protocol::Http2, &self.request)
                .then_some(Hold::Head),
            _ => None,
        }
    }

    fn status_in(&self, part: &Part) -> Option<Status> {
        match part {
            Part::Headers { fields, .. } => {
                let number = |name| fields.get(name)?.parse::<u16>().ok();
                match number(":status") {
                    Some(200) | None if self.request.is_grpc => {
                        number(grpc::STATUS).map(Status::Grpc)
                    }
                    status => status.filter(|it| *it >= 200).map(Status::Http),
                }
            }
            Part::Data { bytes, .. } if !bytes.is_empty() => Some(Status::Grpc(grpc::OK)),
            Part::Data { .. } | Part::Reset(_) => None,
        }
    }
}
