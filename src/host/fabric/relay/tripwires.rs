//! Counts the requests on relayed links, and hands a trigger the one that it waits for.

use std::collections::BTreeMap;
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

/// An event in a connection.
pub(super) struct Passing<'a> {
    pub link: Link,
    pub port: u16,
    pub protocol: Protocol,
    pub side: Side,
    /// `None` for a message.
    pub request: Option<&'a RequestLine>,
}

pub(super) struct Tripped {
    pub side: Side,
    /// Fails if the request is to go on unharmed.
    pub order: oneshot::Receiver<Order>,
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
    pub(super) fn pass(&self, passing: &Passing<'_>) -> Option<Tripped> {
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
                }));
            }
        }
        all
    }
}
