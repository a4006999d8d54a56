//! Follows the requests and answers of one connection.

use std::collections::VecDeque;

use super::flow::{Flow, Sockets};
use super::http2::{Http2, Peer};
use super::scanner::{self, Scanner};
use super::tripwires::{Tap, Tripped};
use crate::faults::trigger::{Protocol, RequestLine, Side};

/// A connection with more unanswered requests than this is no longer read as HTTP.
const PIPELINED_MAX: usize = 64;
/// A connection whose callee sends more than this before its caller begins is not read as HTTP/2.
const GREETING_BYTES_MAX: usize = 4 << 10;

pub struct Traffic {
    pub up: Flow,
    pub down: Flow,
    pub requests: Scanner,
    pub answers: Scanner,
    pub unanswered: VecDeque<RequestLine>,
    /// If set, it takes the place of the scanners.
    http2: Option<Http2>,
    /// What the callee has sent, for as long as the caller has sent nothing.
    greeting: Option<Vec<u8>>,
    tap: Tap,
    protocol: Option<Protocol>,
    /// The caller has sent something since the callee last did.
    is_in_message: bool,
}

pub struct Answer {
    pub request: RequestLine,
    pub status: u16,
}

impl Traffic {
    pub fn new(tap: Tap) -> Traffic {
        Traffic {
            up: Flow::default(),
            down: Flow::default(),
            requests: Scanner::default(),
            answers: Scanner::default(),
            unanswered: VecDeque::new(),
            http2: None,
            greeting: Some(Vec::new()),
            tap,
            protocol: None,
            is_in_message: false,
        }
    }

    /// Moves the input to the output, up to the first event that trips a wire.
    ///
    /// Only the end of a request's head is held. What looks like its beginning may be a whole
    /// message of another protocol.
    pub fn advance(&mut self) -> Option<Tripped> {
        while !self.up.input.is_empty() {
            self.protocol
                .get_or_insert_with(|| scanner::protocol(&self.up.input));
            if let Some(greeting) = self.greeting.take()
                && self.protocol == Some(Protocol::Http2)
            {
                self.http2 = Http2::new(self.tap.clone(), &greeting);
            }
            if !std::mem::replace(&mut self.is_in_message, true)
                && let Some(tripped) = self.pass(Side::Before, None)
            {
                return Some(tripped);
            }
            if self.scan_request()
                && let Some(tripped) = self.pass(Side::Before, self.unanswered.back())
            {
                return Some(tripped);
            }
            self.release(Side::Before);
        }
        while !self.down.input.is_empty() {
            if std::mem::take(&mut self.is_in_message)
                && let Some(tripped) = self.pass(Side::After, None)
            {
                return Some(tripped);
            }
            if let Some(answer) = self.scan_answer().filter(|it| it.status < 400)
                && let Some(tripped) = self.pass(Side::After, Some(&answer.request))
            {
                return Some(tripped);
            }
            self.release(Side::After);
        }
        None
    }

    /// Writes the output, and waits for more to do. `None` if the connection has ended.
    pub async fn step(&mut self, sockets: Sockets) -> Option<Sockets> {
        let (up, down) = (&mut self.up, &mut self.down);
        let Some(http2) = &self.http2 else {
            return sockets.step(up, down, std::future::pending()).await;
        };
        if http2.is_broken() {
            sockets.reset();
            return None;
        }
        // The other peer does not learn of a close until it has had what is held for it.
        let gone = match (up.is_open(), down.is_open()) {
            (false, true) => Some(Peer::Caller),
            (true, false) => Some(Peer::Callee),
            _ => None,
        };
        let gone = gone.filter(|it| http2.holds_message_of(*it));
        if let Some(peer) = gone {
            http2.close(peer);
        }
        up.release();
        down.release();
        http2.write(Peer::Callee, &mut up.output);
        http2.write(Peer::Caller, &mut down.output);
        let changed = http2.changed();
        let (other, to_other, from_other) = match gone {
            None => return sockets.step(up, down, changed).await,
            Some(Peer::Caller) => (&sockets.back, up, down),
            Some(Peer::Callee) => (&sockets.front, down, up),
        };
        from_other.output.clear();
        tokio::select! {
            biased;
            _ = to_other.flush(other), if !to_other.output.is_empty() => {}
            () = from_other.read(other) => {}
            () = changed => {}
        }
        Some(sockets)
    }

    /// Lets what is held go on. The head of an answer waits for its end, as a fault may replace it.
    pub fn release(&mut self, side: Side) {
        match side {
            Side::Before => self.up.release(),
            Side::After if self.answers.is_in_head() => {}
            Side::After => self.down.release(),
        }
    }

    fn pass(&self, side: Side, request: Option<&RequestLine>) -> Option<Tripped> {
        let protocol = request.map(|_| Protocol::Http1).or(self.protocol)?;
        self.tap.pass(protocol, side, request)
    }

    /// Holds the next piece of the caller's input. Returns whether it completes a head.
    pub fn scan_request(&mut self) -> bool {
        if let Some(http2) = &self.http2 {
            http2.read(Peer::Caller, &self.up.input.split());
            http2.write(Peer::Callee, &mut self.up.held);
            return false;
        }
        let piece = self.requests.request(&self.up.input);
        self.up.hold(piece.bytes);
        let Some(request) = piece.head else {
            return false;
        };
        self.protocol = Some(Protocol::Http1);
        self.unanswered.push_back(request);
        if self.unanswered.len() > PIPELINED_MAX {
            self.requests.give_up();
        }
        true
    }

    /// Holds the next piece of the callee's input. Returns the answer whose head it completes.
    pub fn scan_answer(&mut self) -> Option<Answer> {
        if let Some(http2) = &self.http2 {
            http2.read(Peer::Callee, &self.down.input.split());
            http2.write(Peer::Caller, &mut self.down.held);
            return None;
        }
        let method = self.unanswered.front().map(|it| it.method.as_str());
        let piece = self.answers.answer(&self.down.input, method);
        self.greeting.take_if(|it| {
            it.extend_from_slice(&self.down.input[..piece.bytes]);
            it.len() > GREETING_BYTES_MAX
        });
        self.down.hold(piece.bytes);
        if self.answers.is_opaque() {
            self.requests.give_up();
        }
        let status = piece.head?;
        if status == 101 {
            // The caller's next bytes show what follows the upgrade.
            self.protocol = None;
        }
        Some(Answer {
            request: self.unanswered.pop_front()?,
            status,
        })
    }
}
