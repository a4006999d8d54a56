//! Counts the requests on relayed links, and hands a trigger the one that it waits for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::faults::link::Link;
use crate::faults::request_fault::{HeldRequest, Order};
use crate::faults::trigger::{
    Event, Protocol, RequestCount, RequestEvent, RequestLine, RequestPattern, Side,
};
use crate::host::activities::Activities;
use crate::text::names::Name;
use crate::topology::node::NodeId;

#[derive(Default)]
pub struct Tripwires {
    wires: Mutex<Vec<Wire>>,
    /// By the sender.
    activities: Mutex<BTreeMap<NodeId, Activities<Class>>>,
    /// The gRPC methods that have had several messages in one direction of a call.
    streaming: Mutex<BTreeSet<RequestPattern>>,
}

struct Wire {
    links: Vec<Link>,
    event: RequestEvent,
    /// The number of matching events until the wire trips.
    left: u32,
    tripped: oneshot::Sender<HeldRequest>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Class {
    to: NodeId,
    event: RequestEvent,
    protocol: Protocol,
}

/// Where one connection reports its events.
#[derive(Clone)]
pub(super) struct Tap {
    pub wires: Arc<Tripwires>,
    pub link: Link,
    /// The callee's port.
    pub port: u16,
}

/// An event in a connection.
struct Passing<'a> {
    link: Link,
    port: u16,
    protocol: Protocol,
    side: Side,
    /// `None` for a message.
    request: Option<&'a RequestLine>,
}

pub(super) struct Tripped {
    pub side: Side,
    /// Fails if the request is to go on unharmed.
    pub order: oneshot::Receiver<Order>,
}

impl Tap {
    fn passing<'a>(
        &self,
        protocol: Protocol,
        side: Side,
        request: Option<&'a RequestLine>,
    ) -> Passing<'a> {
        Passing {
            link: self.link,
            port: self.port,
            protocol,
            side,
            request,
        }
    }

    /// Reports a request, or else a message.
    pub fn pass(
        &self,
        protocol: Protocol,
        side: Side,
        request: Option<&RequestLine>,
    ) -> Option<Tripped> {
        self.wires.pass(&self.passing(protocol, side, request))
    }

    /// Whether a successful answer to this request would count for a trigger.
    pub fn awaits_answer(&self, protocol: Protocol, request: &RequestLine) -> bool {
        let passing = self.passing(protocol, Side::After, Some(request));
        self.wires
            .wires
            .lock()
            .iter()
            .any(|it| it.matches(&passing))
    }

    pub fn note_streaming(&self, request: &RequestLine) {
        self.wires.streaming.lock().insert(request.class());
    }
}

impl Wire {
    fn matches(&self, passing: &Passing<'_>) -> bool {
        let is_meant = match (&self.event.pattern, passing.request) {
            (RequestPattern::Message { port }, None) => port.is_none_or(|it| it == passing.port),
            (pattern, request) => request.is_some_and(|it| pattern.matches(it)),
        };
        is_meant && self.event.side == passing.side && self.links.contains(&passing.link)
    }
}

impl Tripwires {
    /// Resolves at the `nth` such event from now on. Dropping it removes the wire.
    pub fn arm(
        &self,
        links: Vec<Link>,
        event: RequestEvent,
        nth: u32,
    ) -> impl Future<Output = HeldRequest> + use<> {
        let (tripped, held) = oneshot::channel();
        self.wires.lock().push(Wire {
            links,
            event,
            left: nth,
            tripped,
        });
        async {
            match held.await {
                Ok(held) => held,
                Err(_) => std::future::pending().await,
            }
        }
    }

    /// Of several wires that are due, the oldest trips. The others take the next event.
    fn pass(&self, passing: &Passing<'_>) -> Option<Tripped> {
        self.count(passing);
        let mut wires = self.wires.lock();
        wires.retain(|it| !it.tripped.is_closed());
        for wire in wires.iter_mut().filter(|it| it.matches(passing)) {
            wire.left = wire.left.saturating_sub(1);
        }
        let due = wires
            .iter()
            .position(|it| it.left == 0 && it.matches(passing))?;
        let (sender, order) = oneshot::channel();
        let message = || format!("a message for port {}", passing.port);
        let held = HeldRequest {
            link: passing.link,
            shown: passing.request.map_or_else(message, RequestLine::to_string),
            order: sender,
        };
        wires.remove(due).tripped.send(held).ok()?;
        Some(Tripped {
            side: passing.side,
            order,
        })
    }

    fn count(&self, passing: &Passing<'_>) {
        let pattern = match passing.request {
            Some(request) => request.class(),
            None if passing.protocol == Protocol::Http1 => return,
            None => RequestPattern::Message {
                port: Some(passing.port),
            },
        };
        self.activities
            .lock()
            .entry(passing.link.from)
            .or_default()
            .count(Class {
                to: passing.link.to,
                event: RequestEvent {
                    side: passing.side,
                    pattern,
                },
                protocol: passing.protocol,
            });
    }

    pub fn begin_activity(&self, nodes: &[NodeId], activity: Name) {
        for node in nodes {
            self.activities
                .lock()
                .entry(*node)
                .or_default()
                .begin(activity);
        }
    }

    pub fn end_activity(&self, nodes: &[NodeId], activity: Name, at: Instant) {
        for node in nodes {
            self.activities
                .lock()
                .entry(*node)
                .or_default()
                .end(activity, at);
        }
    }

    pub fn counts(&self) -> Vec<RequestCount> {
        let mut all = Vec::new();
        for (from, activities) in &mut *self.activities.lock() {
            for (during, counts) in activities.highest() {
                all.extend(counts.iter().map(|(class, count)| RequestCount {
                    during: (*during).to_owned(),
                    from: *from,
                    to: class.to,
                    event: Event::Request(class.event.clone()),
                    protocol: class.protocol,
                    count: *count,
                    is_streaming: self.streaming.lock().contains(&class.event.pattern),
                }));
            }
        }
        all
    }
}
