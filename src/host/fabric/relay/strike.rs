//! Carries out a fault on the request or the answer that a connection holds.

use futures_util::FutureExt;
use hyper::StatusCode;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::flow::{HELD_BYTES_MAX, Sockets, close, reset};
use super::observed::{self, Observed, WAIT_MAX, in_time};
use super::traffic::Traffic;
use crate::faults::request_fault::{Order, RequestFault};
use crate::faults::trigger::Side;

impl Traffic {
    /// Returns the sockets if the connection goes on.
    pub async fn strike(
        &mut self,
        sockets: Sockets,
        side: Side,
        mut order: Order,
    ) -> Option<Sockets> {
        let began = Instant::now();
        let report = |seen| observed::report(order.evidence, seen);
        match order.fault {
            RequestFault::Reset | RequestFault::Drop => {
                if order.fault == RequestFault::Drop {
                    self.stay_silent(&sockets, order.fault, &mut order.end)
                        .await;
                }
                sockets.reset();
                report(Ok(observed::dropped(side, "the connection", began)));
            }
            RequestFault::Error { status } => {
                let sent = in_time(self.send_error(&sockets, side, status)).await;
                report(sent.map(|()| observed::replaced(side, &status.to_string())));
                self.linger(sockets).await;
            }
            RequestFault::Duplicate => {
                report(Err(
                    "only HTTP/2 requests can be copied; use request:orphan",
                ));
                return Some(sockets);
            }
            RequestFault::Cut => {
                let has_length = self.answers.is_in_message();
                report(in_time(self.send_half(&sockets)).await);
                // Without a length, a close would pass for the end of the answer.
                if has_length { self.linger(sockets).await } else { sockets.reset() }
            }
            RequestFault::Late | RequestFault::Orphan => {
                let is_whole =
                    side == Side::Before && self.take_request(&sockets.front, &mut order.end).await;
                if is_whole && order.fault == RequestFault::Orphan {
                    reset(sockets.front);
                    let _ = order.end.changed().await;
                    report(in_time(self.deliver(&sockets.back, began)).await);
                    return None;
                }
                if side == Side::After {
                    self.stay_silent(&sockets, order.fault, &mut order.end)
                        .await;
                } else {
                    let _ = order.end.changed().await;
                }
                let state = sockets.front.ready(Interest::READABLE).now_or_never();
                let is_gone = state.is_some_and(|it| it.is_ok_and(|it| it.is_read_closed()));
                report(if is_whole && is_gone {
                    in_time(self.deliver(&sockets.back, began)).await
                } else if order.fault == RequestFault::Orphan || is_gone && side == Side::Before {
                    Err(observed::INCOMPLETE)
                } else {
                    Ok(observed::delayed(side, began))
                });
                return Some(sockets);
            }
        }
        None
    }

    /// Waits for the end of the fault. If the caller gives up meanwhile, the callee sees a close.
    async fn stay_silent(
        &mut self,
        sockets: &Sockets,
        fault: RequestFault,
        end: &mut watch::Receiver<()>,
    ) {
        let (up, is_dropped) = (&mut self.up, fault == RequestFault::Drop);
        let follow_caller = async {
            while up.is_open() && up.input.len() < HELD_BYTES_MAX {
                up.read(&sockets.front).await;
            }
            // The later requests of a pipeline must still arrive.
            let is_drained = up.input.is_empty() && up.held.is_empty() && up.output.is_empty();
            if !up.is_open() && (is_dropped || is_drained) {
                close(&sockets.back);
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            _ = end.changed() => {}
            () = follow_caller => {}
        }
    }

    async fn send(&mut self, front: &TcpStream) -> Result<(), &'static str> {
        self.down
            .flush(front)
            .await
            .then_some(())
            .ok_or(observed::GIVEN_UP)
    }

    async fn send_error(
        &mut self,
        sockets: &Sockets,
        side: Side,
        status: u16,
    ) -> Result<(), &'static str> {
        // In a pipeline, the earlier requests get their answers first.
        while side == Side::Before && (self.unanswered.len() > 1 || self.answers.is_in_message()) {
            self.up.flush(&sockets.back).await;
            self.next_of_answer(&sockets.back).await?;
            self.down.release();
            self.send(&sockets.front).await?;
        }
        let reason = StatusCode::from_u16(status)
            .ok()
            .and_then(|it| it.canonical_reason());
        let reason = reason.unwrap_or("Error");
        let answer =
            format!("HTTP/1.1 {status} {reason}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        self.down.output.extend_from_slice(answer.as_bytes());
        self.send(&sockets.front).await
    }

    /// Sends half of the body that has arrived. An answer without one breaks off in its head.
    async fn send_half(&mut self, sockets: &Sockets) -> Observed {
        let head = self.down.held.len();
        while self.answers.is_in_message()
            && (self.down.held.len() == head || !self.down.input.is_empty())
        {
            self.next_of_answer(&sockets.back).await?;
        }
        let bytes = match self.down.held.len() - head {
            0 => "HTTP/1.1".len(),
            body => head + body / 2,
        };
        self.down.held.truncate(bytes);
        self.down.release();
        self.send(&sockets.front).await?;
        Ok(format!("the answer broke off after {bytes} bytes"))
    }

    /// Closes the connection. With unread input, that would be a reset, and destroy the answer.
    async fn linger(&mut self, sockets: Sockets) {
        reset(sockets.back);
        close(&sockets.front);
        let drained = async {
            while self.up.is_open() {
                self.up.input.clear();
                self.up.read(&sockets.front).await;
            }
        };
        let _ = timeout(WAIT_MAX, drained).await;
    }

    /// Reads the rest of the held request. Returns false if it is not whole by the `end`.
    async fn take_request(&mut self, front: &TcpStream, end: &mut watch::Receiver<()>) -> bool {
        while self.up.held.is_empty()
            || self.requests.is_in_message() && !self.unanswered.is_empty()
        {
            if !self.up.input.is_empty() {
                self.scan_request();
            } else if !self.up.is_open() || self.up.held.len() > HELD_BYTES_MAX {
                return false;
            } else if self.unanswered.len() == 1
                && !self.answers.is_in_message()
                && std::mem::take(&mut self.requests.awaits_continue)
            {
                // The receiver cannot ask for the body, since it does not get the head.
                self.down
                    .output
                    .extend_from_slice(b"HTTP/1.1 100 Continue\r\n\r\n");
                self.down.flush(front).await;
            } else {
                tokio::select! {
                    biased;
                    () = self.up.read(front) => {}
                    _ = end.changed() => return false,
                }
            }
        }
        true
    }

    /// Delivers a request whose sender is gone, and waits for the answer. Many servers abandon a
    /// request when its connection closes.
    async fn deliver(&mut self, back: &TcpStream, began: Instant) -> Observed {
        let late = began.elapsed();
        self.up.release();
        self.up.flush(back).await;
        let mut status = self.next_of_answer(back).await?;
        while !self.unanswered.is_empty()
            && !self.answers.is_opaque()
            && self.down.held.len() < HELD_BYTES_MAX
        {
            status = self.next_of_answer(back).await?;
        }
        self.release(Side::After);
        let answer = status.map_or("an answer".to_owned(), |it| it.to_string());
        Ok(observed::delivered(late, &answer))
    }

    /// Holds one more piece from the callee. Returns the status if it completes a head.
    async fn next_of_answer(&mut self, back: &TcpStream) -> Result<Option<u16>, &'static str> {
        if self.down.input.is_empty() {
            self.down.read(back).await;
        }
        if self.down.input.is_empty() {
            return Err("the receiver closed the connection without an answer");
        }
        Ok(self.scan_answer().map(|it| it.status))
    }
}
