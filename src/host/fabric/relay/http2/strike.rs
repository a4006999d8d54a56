//! Carries out a fault on the request or the answer that a stream holds.

use std::time::Duration;

use h2::Reason;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::super::observed::{self, Observed, in_time};
use super::super::tripwires::Tripped;
use super::connection::Connection;
use super::frame::Fields;
use super::grpc;
use super::stream::Part;
use super::stream::Peer::{Callee, Caller};
use super::watcher::{Hold, Status, Watched};
use crate::faults::request_fault::RequestFault;
use crate::faults::trigger::Side;
use crate::targets::description::grpc::StatusCode;

/// A streaming call may send its first message much later than its head, or never.
const HEAD_WAIT_MAX: Duration = Duration::from_millis(100);
/// Unlike `REFUSED_STREAM`, this leaves open whether the request was applied.
const FAILURE: Reason = Reason::INTERNAL_ERROR;
const SERVICE_UNAVAILABLE: u16 = 503;

struct Held {
    connection: watch::Sender<Connection>,
    id: u32,
}

/// Attends to a held stream until it goes on or has ended.
pub async fn attend(connection: watch::Sender<Connection>, id: u32, hold: Hold) {
    let held = Held { connection, id };
    match hold {
        Hold::Head => {
            let _ = timeout(HEAD_WAIT_MAX, held.until(|it| it.status.is_some())).await;
            held.change(|it| it.stream.from[Callee].is_held &= it.status.is_some());
        }
        Hold::Tripped(Tripped { side, order }) => {
            if let Ok(mut order) = order.await {
                let seen = held.strike(order.fault, side, &mut order.end).await;
                observed::report(order.evidence, seen);
            }
            held.release(side);
        }
    }
    held.change(|it| it.holds -= 1);
}

impl Held {
    fn get<T>(&self, read: impl FnOnce(&Watched) -> T) -> T {
        read(&self.connection.borrow().streams[&self.id])
    }

    fn change(&self, change: impl FnOnce(&mut Watched)) {
        self.connection.send_modify(|it| {
            it.streams.entry(self.id).and_modify(change);
            it.advance(self.id);
        });
    }

    async fn until(&self, is_reached: fn(&Watched) -> bool) {
        let mut changes = self.connection.subscribe();
        let _ = changes
            .wait_for(|it| is_reached(&it.streams[&self.id]))
            .await;
    }

    fn has_given_up(&self) -> bool {
        self.get(|it| it.stream.is_closed(Caller))
    }

    fn release(&self, side: Side) {
        if side == Side::After {
            return self.change(|it| it.stream.from[Callee].is_held = false);
        }
        self.change(|it| (it.stream.from[Caller].is_held, it.stream.is_kept) = (false, false));
        if self.has_given_up() {
            self.cancel();
        }
    }

    /// Ends the stream for the callee.
    fn cancel(&self) {
        self.change(|it| {
            it.stream.is_kept = false;
            it.stream.end(Callee, Vec::new(), Reason::CANCEL);
        });
    }

    /// Ends the stream for the caller.
    fn reset(&self) {
        self.change(|it| it.stream.end(Caller, Vec::new(), FAILURE));
    }

    async fn strike(
        &self,
        fault: RequestFault,
        side: Side,
        end: &mut watch::Receiver<()>,
    ) -> Observed {
        let began = Instant::now();
        let seen = match fault {
            RequestFault::Late | RequestFault::Orphan => return self.delay(fault, side, end).await,
            RequestFault::Duplicate => return self.duplicate(end).await,
            RequestFault::Reset | RequestFault::Drop => {
                if side == Side::Before {
                    self.cancel();
                }
                if fault == RequestFault::Drop {
                    let _ = end.changed().await;
                }
                self.reset();
                Ok(observed::dropped(side, "its stream", began))
            }
            _ if self.has_given_up() => Err(observed::GIVEN_UP),
            RequestFault::Error { status } => {
                Ok(observed::replaced(side, &self.send_error(status)))
            }
            RequestFault::Cut => Ok(in_time(self.send_half()).await?),
        };
        self.cancel();
        seen
    }

    /// Returns the name of the status that the caller gets.
    fn send_error(&self, status: u16) -> String {
        let (fields, name) = self.get(|it| {
            if it.request.is_grpc {
                let status = StatusCode::of_http(status);
                return (
                    grpc::failure(status, it.stream.from[Callee].has_begun),
                    status.to_string(),
                );
            }
            let name = status.to_string();
            (Fields::default().with(":status", &name), name)
        });
        let answer = vec![Part::Headers {
            fields,
            is_last: true,
        }];
        self.change(|it| it.stream.end(Caller, answer, Reason::NO_ERROR));
        name
    }

    /// Sends the head, and half of the body's first frame. An answer without a body is only reset.
    async fn send_half(&self) -> Observed {
        self.until(|it| {
            let answer = &it.stream.from[Callee];
            answer.received_bytes > 0 || answer.is_whole || it.stream.is_closed(Callee)
        })
        .await;
        let (mut parts, mut sent) = (Vec::new(), 0);
        self.change(|it| {
            for part in it.stream.from[Callee].queue.drain(..) {
                match part {
                    Part::Headers { is_last: false, .. } => parts.push(part),
                    Part::Data { bytes, .. } => {
                        sent = bytes.len() / 2;
                        parts.push(Part::Data {
                            bytes: bytes.slice(..sent),
                            is_last: false,
                        });
                        break;
                    }
                    _ => break,
                }
            }
            it.stream.end(Caller, parts, FAILURE);
        });
        Ok(format!(
            "the answer broke off after {sent} bytes of its body"
        ))
    }

    async fn delay(
        &self,
        fault: RequestFault,
        side: Side,
        end: &mut watch::Receiver<()>,
    ) -> Observed {
        let began = Instant::now();
        if fault == RequestFault::Orphan {
            self.take_request(end).await?;
            // That is what gRPC makes of a broken connection, and what its users retry.
            if self.get(|it| it.request.is_grpc) {
                self.send_error(SERVICE_UNAVAILABLE);
            } else {
                self.reset();
            }
        }
        let _ = end.changed().await;
        if side == Side::After || !self.has_given_up() {
            return Ok(observed::delayed(side, began));
        }
        if !self.get(|it| it.stream.from[Caller].is_whole) {
            self.cancel();
            return Err(observed::INCOMPLETE);
        }
        let late = began.elapsed();
        Ok(observed::delivered(
            late,
            &in_time(self.deliver()).await?.to_string(),
        ))
    }

    async fn take_request(&self, end: &mut watch::Receiver<()>) -> Result<(), &'static str> {
        tokio::select! {
            biased;
            () = self.until(|it| it.stream.from[Caller].is_whole) => Ok(()),
            _ = end.changed() => Err(observed::INCOMPLETE),
        }
    }

    async fn duplicate(&self, end: &mut watch::Receiver<()>) -> Observed {
        self.take_request(end).await?;
        let watched = self.get(Watched::copy).ok_or(observed::INCOMPLETE)?;
        // A caller's ids are odd, so this one is free.
        let copy = Held {
            connection: self.connection.clone(),
            id: self.id - 1,
        };
        self.connection
            .send_modify(|it| drop(it.streams.insert(copy.id, watched)));
        self.release(Side::Before);
        let began = Instant::now();
        let _ = end.changed().await;
        let (ms, status) = (began.elapsed().as_millis(), in_time(copy.deliver()).await);
        copy.cancel();
        copy.change(|it| it.holds -= 1);
        Ok(format!(
            "a copy of the request arrived {ms} ms later, and got {}",
            status?
        ))
    }

    /// Delivers a request whose sender is gone, and waits for the answer. Many servers abandon a
    /// request when its stream is reset.
    async fn deliver(&self) -> Result<Status, &'static str> {
        self.change(|it| it.stream.from[Caller].is_held = false);
        self.until(|it| it.status.is_some() || it.stream.is_closed(Callee))
            .await;
        self.get(|it| it.status)
            .ok_or("the receiver ended the stream without an answer")
    }
}
