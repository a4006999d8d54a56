//! Follows the requests and answers of one connection.

use std::collections::VecDeque;

use super::flow::Flow;
use super::scanner::{self, Scanner};
use super::tripwires::{Passing, Tripped, Tripwires};
use crate::faults::link::Link;
use crate::faults::trigger::{Protocol, RequestLine, Side};

/// A connection with more unanswered requests than this is no longer read as HTTP.
const PIPELINED_MAX: usize = 64;

pub struct Traffic {
    pub up: Flow,
    pub down: Flow,
    pub requests: Scanner,
    pub answers: Scanner,
    pub unanswered: VecDeque<RequestLine>,
    link: Link,
    port: u16,
    protocol: Option<Protocol>,
    /// The caller has sent something since the callee last did.
    is_in_message: bool,
}

pub struct Answer {
    pub request: RequestLine,
    pub status: u16,
}

impl Traffic {
    pub fn new(link: Link, port: u16) -> Traffic {
        Traffic {
            up: Flow::default(),
            down: Flow::default(),
            requests: Scanner::default(),
            answers: Scanner::default(),
            unanswered: VecDeque::new(),
            link,
            port,
            protocol: None,
            is_in_message: false,
        }
    }

    /// Moves the input to the output, up to the first event that trips a wire.
    ///
    /// Only the end of a request's head is held. What looks like its beginning may be a whole
    /// message of another protocol.
    pub fn advance(&mut self, wires: &Tripwires) -> Option<Tripped> {
        while !self.up.input.is_empty() {
            self.protocol
                .get_or_insert_with(|| scanner::protocol(&self.up.input));
            if !std::mem::replace(&mut self.is_in_message, true)
                && let Some(tripped) = self.pass(wires, Side::Before, None)
            {
                return Some(tripped);
            }
            if self.scan_request()
                && let Some(tripped) = self.pass(wires, Side::Before, self.unanswered.back())
            {
                return Some(tripped);
            }
            self.release(Side::Before);
        }
        while !self.down.input.is_empty() {
            if std::mem::take(&mut self.is_in_message)
                && let Some(tripped) = self.pass(wires, Side::After, None)
            {
                return Some(tripped);
            }
            if let Some(answer) = self.scan_answer().filter(|it| it.status < 400)
                && let Some(tripped) = self.pass(wires, Side::After, Some(&answer.request))
            {
                return Some(tripped);
            }
            self.release(Side::After);
        }
        None
    }

    /// Lets what is held go on. The head of an answer waits for its end, as a fault may replace it.
    pub fn release(&mut self, side: Side) {
        match side {
            Side::Before => self.up.release(),
            Side::After if self.answers.is_in_head() => {}
            Side::After => self.down.release(),
        }
    }

    fn pass(
        &self,
        wires: &Tripwires,
        side: Side,
        request: Option<&RequestLine>,
    ) -> Option<Tripped> {
        wires.pass(&Passing {
            link: self.link,
            port: self.port,
            protocol: request.map(|_| Protocol::Http1).or(self.protocol)?,
            side,
            request,
        })
    }

    /// Holds the next piece of the caller's input. Returns whether it completes a head.
    pub fn scan_request(&mut self) -> bool {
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
        let method = self.unanswered.front().map(|it| it.method.as_str());
        let piece = self.answers.answer(&self.down.input, method);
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
