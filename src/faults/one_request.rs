//! Faults on one request. A trigger chooses the request, and whether the receiver has applied it.

use std::fmt;
use std::sync::Arc;

use tokio::sync::{oneshot, watch};

use super::effects::{Data, Declaration, Device, Effects, Links, Members, Process};
use super::evidence::{Evidence, Injection, active};
use super::request::Request;
use super::request_fault::{HeldRequest, Order, RequestFault};
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::trigger::{Event, RequestEvent, RequestPattern, Side};
use super::{Action, Family, Mode, Scope, Strength};

const NEEDS_REQUEST: &str = "it must wait for a request, as in `when after PUT:*`";

pub const FAMILY: Family = Family {
    name: "request",
    about: "fail one HTTP request, gRPC call or TCP message, before or after it is applied",
    strikes: Scope::Links,
    modes: &[
        Mode {
            name: "error",
            about: "the sender gets an HTTP or gRPC error status",
            is_usual: true,
            strength: Strength::Drawn {
                example: "503",
                draw: |_| Arc::new(RequestFault::UNAVAILABLE),
                parse: |text| match text.parse() {
                    Ok(status @ 400..600) => Ok(Arc::new(RequestFault::Error { status })),
                    _ => Err("expected a status from 400 to 599".to_owned()),
                },
            },
        },
        Mode {
            name: "reset",
            about: "the connection is reset, or in HTTP/2 the stream",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(RequestFault::Reset)),
        },
        Mode {
            name: "drop",
            about: "no response comes; a reset follows when the fault ends",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(RequestFault::Drop)),
        },
        Mode {
            name: "cut",
            about: "the HTTP response breaks off in its body",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(RequestFault::Cut)),
        },
        Mode {
            name: "late",
            about: "the request, or its response, arrives when the fault ends",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(RequestFault::Late)),
        },
        Mode {
            name: "orphan",
            about: "the sender gets a reset, but its request arrives when the fault ends",
            is_usual: true,
            strength: Strength::Only(|| Arc::new(RequestFault::Orphan)),
        },
        // TCP makes no copies, so a store that never retries need not expect one.
        Mode {
            name: "duplicate",
            about: "an HTTP/2 request arrives at once, and again when the fault ends",
            is_usual: false,
            strength: Strength::Only(|| Arc::new(RequestFault::Duplicate)),
        },
    ],
    bearable: false,
    usual: &["all"],
};

const EFFECTS: Effects = Effects {
    process: Process::Runs,
    restart: None,
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Degraded,
    includes: &[],
    device: Some(Device::Relay),
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(
    &FAMILY,
    &[
        ("error", EFFECTS),
        ("reset", EFFECTS),
        ("drop", EFFECTS),
        ("cut", EFFECTS),
        ("late", EFFECTS),
        ("orphan", EFFECTS),
        ("duplicate", EFFECTS),
    ],
);

impl RequestFault {
    pub const UNAVAILABLE: RequestFault = RequestFault::Error { status: 503 };

    pub fn request(self) -> Request {
        Request::of_action(Arc::new(self))
    }

    fn needs_http(self) -> bool {
        matches!(
            self,
            RequestFault::Error { .. } | RequestFault::Cut | RequestFault::Duplicate
        )
    }

    /// What it waits for if the user names no event.
    pub fn usual_event(self) -> Event {
        let is_delay = matches!(
            self,
            RequestFault::Late | RequestFault::Orphan | RequestFault::Duplicate
        );
        Event::Request(RequestEvent {
            side: if is_delay { Side::Before } else { Side::After },
            pattern: match self.needs_http() {
                true => RequestPattern::any_http(),
                false => RequestPattern::Message { port: None },
            },
        })
    }

    /// Fails if it cannot happen at this event.
    pub fn check(self, event: Option<&Event>) -> Result<(), &'static str> {
        let event = event.and_then(Event::request).ok_or(NEEDS_REQUEST)?;
        match (self, event.side) {
            _ if self.needs_http() && !event.pattern.is_http() => {
                Err("it needs an HTTP request; for a message, use request:reset")
            }
            (RequestFault::Cut, Side::Before) => Err("it needs a response; write `when after`"),
            (RequestFault::Orphan, Side::After) => Err("it delays a request; write `when before`"),
            (RequestFault::Duplicate, Side::After) => {
                Err("it copies a request; write `when before`")
            }
            _ => Ok(()),
        }
    }

    pub fn strike(self, held: HeldRequest) -> Injection {
        const GONE: &str = "the request's connection has ended";
        let (lasts, end) = watch::channel(());
        let (evidence, reported) = oneshot::channel();
        held.order
            .send(Order {
                fault: self,
                end,
                evidence,
            })
            .or(Err(GONE))?;
        Ok(active(self.to_string(), async move {
            drop(lasts);
            reported
                .await
                .unwrap_or_else(|_| Evidence::indeterminate(GONE))
        }))
    }
}

impl fmt::Display for RequestFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", FAMILY.name)?;
        f.write_str(match self {
            RequestFault::Error { status } => return write!(f, "error={status}"),
            RequestFault::Reset => "reset",
            RequestFault::Drop => "drop",
            RequestFault::Cut => "cut",
            RequestFault::Late => "late",
            RequestFault::Orphan => "orphan",
            RequestFault::Duplicate => "duplicate",
        })
    }
}

impl Action for RequestFault {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn on_request(&self) -> Option<RequestFault> {
        Some(*self)
    }

    fn inject(&self, _: &Arc<dyn Testbed>, _: &SelectedNodes) -> Injection {
        Err(NEEDS_REQUEST.to_owned())
    }
}
