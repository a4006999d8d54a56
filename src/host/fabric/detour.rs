//! Leads the TCP connections of some links through the relay, by rewriting their addresses.
//!
//! ```text
//! caller ── link ──> FRONT   relay   BACK ──> callee
//! ```
//!
//! Caller and callee see each other's true address and port. The relay sees the callee's address on
//! both sides, with the connection's *slot* in place of a port. Only the front leg has the link's
//! faults. The kernel for virtual time has no netfilter, so the switch does this by itself.
//!
//! The relay's last packet of a handshake waits for that of the caller. The callee therefore
//! accepts no connection that the caller has given up before it was open.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::link::{Links, Port};
use super::packet::{Ends, Handshake, time_to_live};
use super::wire::Wire;
use crate::faults::link::Link;

/// A second address of the hub. It is meant for an end that has no real one (RFC 7600).
pub const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 0, 8);
pub const FRONT: SocketAddrV4 = SocketAddrV4::new(ADDRESS, 1);
pub const BACK: SocketAddrV4 = SocketAddrV4::new(ADDRESS, 2);
/// Nothing listens here.
const CLOSED: SocketAddrV4 = SocketAddrV4::new(ADDRESS, 3);

/// While the relay has this many connections, further ones go straight to their callee.
pub const CONNECTIONS_MAX: usize = 1024;

/// Marks the packets of faultbench's own probes, which no fault may take for a client's request.
/// No system has this time to live by default, and the switch leaves it as it is.
pub(super) const OWN_TTL: u8 = 77;

pub(super) struct Detour {
    links: Arc<Links>,
    /// By the link's index.
    relayed: BTreeMap<usize, Link>,
    /// A slot outlasts its connection, for the last packets, until it is needed again.
    slots: BTreeMap<u16, Slot>,
    /// By the caller and the callee.
    numbers: BTreeMap<Ends, u16>,
    last: u16,
    room: Arc<Semaphore>,
    /// Set once a connection has found no room.
    was_full: Arc<AtomicBool>,
    openings: UnboundedSender<Opening>,
}

struct Slot {
    ends: Ends,
    /// The callee's port of the switch.
    callee: usize,
    /// Whether the callee has accepted. It is gone once the relay is done with the connection.
    is_accepted: Weak<AtomicBool>,
    /// Present until the caller has completed or aborted its handshake.
    half_open: Option<HalfOpen>,
}

struct HalfOpen {
    /// The relay's frame that completes the handshake with the callee.
    withheld: Option<Vec<u8>>,
    aborted: oneshot::Sender<()>,
}

/// A connection whose first packet waits for the callee's decision. It holds the slot.
pub(super) struct Opening {
    pub link: Link,
    /// The callee's true port.
    pub port: u16,
    /// The relay's peer on both sides.
    pub peer: SocketAddrV4,
    /// Gets a message if the caller aborts its handshake.
    pub aborted: oneshot::Receiver<()>,
    is_accepted: Arc<AtomicBool>,
    frame: Vec<u8>,
    hub: Option<Wire>,
    _room: OwnedSemaphorePermit,
}

/// Where a packet goes that a port has sent.
pub(super) enum Way {
    /// Over a link, as a packet of this port.
    From(usize),
    /// Straight to this port.
    To(usize),
    Nowhere,
}

/// A caller's frame that has gone to the relay.
#[derive(Default)]
pub(super) struct Taken {
    /// The frame that the callee is to get now.
    pub released: Option<Vec<u8>>,
}

impl Slot {
    /// Follows the caller's handshake. Returns the withheld frame once that is complete.
    fn follow(&mut self, packet: &[u8]) -> Option<Vec<u8>> {
        match self
            .half_open
            .as_ref()
            .and_then(|_| Handshake::of(packet))?
        {
            Handshake::Opens => None,
            Handshake::Completes => self.half_open.take()?.withheld,
            Handshake::Aborts => {
                let _ = self.half_open.take()?.aborted.send(());
                None
            }
        }
    }
}

impl Opening {
    /// Lets the caller's first packet go on, to be accepted or refused.
    pub fn answer(&mut self, is_accepted: bool) {
        self.is_accepted.store(is_accepted, Ordering::Release);
        if let Some(hub) = self.hub.take() {
            let to = if is_accepted { FRONT } else { CLOSED };
            Ends {
                from: self.peer,
                to,
            }
            .write(&mut self.frame[hub.header_bytes..]);
            // If it is lost, the caller sends it again.
            let _ = nix::unistd::write(&hub.fd, &self.frame);
        }
    }
}

impl Detour {
    pub fn new(
        links: Arc<Links>,
        relayed: &BTreeSet<Link>,
        openings: UnboundedSender<Opening>,
        was_full: Arc<AtomicBool>,
    ) -> Detour {
        Detour {
            relayed: relayed.iter().map(|it| (links.of(*it), *it)).collect(),
            links,
            slots: BTreeMap::new(),
            numbers: BTreeMap::new(),
            last: 0,
            room: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
            was_full,
            openings,
        }
    }

    /// Whether packets between these ports may need new addresses.
    pub fn uses(&self, from: usize, to: usize) -> bool {
        let hub = self.links.index(Port::Hub);
        let mut all = self.relayed.keys().map(|it| self.links.ends(*it));
        all.any(|(caller, callee)| {
            to == callee && [caller, hub].contains(&from) || from == callee && to == caller
        })
    }

    /// Rewrites a packet that the relay or a callee has sent.
    pub fn depart(&mut self, from: usize, frame: &mut [u8], header_bytes: usize) -> Way {
        let packet = frame.get_mut(header_bytes..).unwrap_or_default();
        let hub = self.links.index(Port::Hub);
        let Some(ends) = Ends::of(packet) else {
            return Way::From(from);
        };
        if from == hub && *ends.from.ip() == ADDRESS {
            let Some(slot) = self.slots.get_mut(&ends.to.port()) else {
                return Way::Nowhere;
            };
            if ends.from == BACK {
                slot.ends.write(packet);
                if let Some(half_open) = &mut slot.half_open
                    && Handshake::of(packet) == Some(Handshake::Completes)
                {
                    half_open.withheld = Some(frame.to_vec());
                    return Way::Nowhere;
                }
                return Way::To(slot.callee);
            }
            slot.ends.reversed().write(packet);
            return Way::From(slot.callee);
        }
        let Some(number) = self.numbers.get(&ends.reversed()) else {
            return Way::From(from);
        };
        Ends {
            from: SocketAddrV4::new(*ends.from.ip(), *number),
            to: BACK,
        }
        .write(packet);
        Way::To(hub)
    }

    /// Takes a caller's frame at the end of its link. `None` if it is not for the relay.
    pub fn arrive(&mut self, link: usize, frame: &[u8], hub: &Wire) -> Option<Taken> {
        let packet = &frame[hub.header_bytes..];
        let ends = self.relayed.get(&link).and_then(|_| Ends::of(packet))?;
        let number = self.numbers.get(&ends).copied();
        let is_accepted = number.and_then(|number| self.slots[&number].is_accepted.upgrade());
        match is_accepted {
            None if Handshake::of(packet) == Some(Handshake::Opens) => {
                self.open(link, ends, frame, hub).map(|()| Taken::default())
            }
            Some(is_accepted) if !is_accepted.load(Ordering::Acquire) => Some(Taken::default()),
            _ => {
                let from = SocketAddrV4::new(*ends.to.ip(), number?);
                let released = self.slots.get_mut(&from.port())?.follow(packet);
                let mut frame = frame.to_vec();
                Ends { from, to: FRONT }.write(&mut frame[hub.header_bytes..]);
                let _ = nix::unistd::write(&hub.fd, &frame);
                Some(Taken { released })
            }
        }
    }

    fn open(&mut self, link: usize, ends: Ends, frame: &[u8], hub: &Wire) -> Option<()> {
        if let Some(earlier) = self.numbers.remove(&ends) {
            self.slots.remove(&earlier);
        }
        if time_to_live(&frame[hub.header_bytes..]) == Some(OWN_TTL) {
            return None;
        }
        let is_free = |it: &u16| {
            self.slots
                .get(it)
                .is_none_or(|it| it.is_accepted.strong_count() == 0)
        };
        let number = (self.last..u16::MAX)
            .chain(0..self.last)
            .map(|it| it + 1)
            .find(is_free)?;
        let fd: OwnedFd = hub.fd.try_clone().ok()?;
        let (sender, aborted) = oneshot::channel();
        let opening = Opening {
            aborted,
            link: self.relayed[&link],
            port: ends.to.port(),
            peer: SocketAddrV4::new(*ends.to.ip(), number),
            is_accepted: Arc::default(),
            frame: frame.to_vec(),
            hub: Some(Wire {
                fd,
                header_bytes: hub.header_bytes,
            }),
            _room: Arc::clone(&self.room)
                .try_acquire_owned()
                .inspect_err(|_| self.was_full.store(true, Ordering::Relaxed))
                .ok()?,
        };
        let slot = Slot {
            ends,
            callee: self.links.ends(link).1,
            is_accepted: Arc::downgrade(&opening.is_accepted),
            half_open: Some(HalfOpen {
                withheld: None,
                aborted: sender,
            }),
        };
        self.openings.send(opening).ok()?;
        if let Some(earlier) = self.slots.insert(number, slot) {
            self.numbers.remove(&earlier.ends);
        }
        self.numbers.insert(ends, number);
        self.last = number;
        Some(())
    }
}
