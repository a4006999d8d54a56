//! Rate limits. Each rate-limited link gets a `tc-htb(8)` class on the receiver's port.
//!
//! Queues are never removed, because they may still hold packets when the limit ends.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;

use nix::errno::Errno;

use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::impositions::ActiveConditions;
use crate::host::fabric::lane::rate_queue_bits;
use crate::host::fabric::link::Links;
use crate::host::fabric::netlink::{self, Batch, QueueCounters, RATE_MAX};
use crate::host::fabric::veth;
use crate::host::refused::Refused;

pub(super) struct RateLimits {
    /// A netlink socket in the router's namespace.
    socket: OwnedFd,
    /// The router's end of each node's port.
    interfaces: Vec<i32>,
    /// Links that have, or once had, a rate limit.
    limits: BTreeMap<Link, RateLimit>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct RateLimit {
    bytes_per_s: u32,
    is_cut: bool,
}

impl RateLimit {
    /// The class settings for these conditions. Without a rate limit, the queue drains immediately.
    fn of(conditions: &Conditions) -> RateLimit {
        let bytes_per_s = conditions.rate_bits_per_s.map(|bits| (bits / 8).max(1));
        RateLimit {
            bytes_per_s: bytes_per_s
                .and_then(|bytes| bytes.try_into().ok())
                .unwrap_or(RATE_MAX),
            is_cut: conditions.cut,
        }
    }

    /// The queue size. Returns `None` for a cut link, so that its queued packets are dropped.
    fn waiting_bytes_max(self) -> Option<u32> {
        let bits = rate_queue_bits(u64::from(self.bytes_per_s) * 8);
        (!self.is_cut).then_some((bits / 8) as u32)
    }
}

impl RateLimits {
    pub(super) fn new(links: &Links, socket: OwnedFd) -> Result<RateLimits, Refused> {
        let far_end = |port| netlink::interface_index(&socket, &veth::far_end(port));
        let interfaces = (0..links.nodes()).map(far_end).collect::<Result<_, _>>()?;
        Ok(RateLimits {
            socket,
            interfaces,
            limits: BTreeMap::new(),
        })
    }

    pub(super) fn install(&mut self, impositions: &ActiveConditions) -> Result<(), Refused> {
        for (link, conditions) in impositions.all() {
            let had = self.limits.get(&link);
            let limit = RateLimit::of(conditions);
            let has_none = had.is_none() && conditions.rate_bits_per_s.is_none();
            if !has_none && had != Some(&limit) {
                self.change(link, limit)?;
            }
        }
        Ok(())
    }

    fn change(&mut self, link: Link, limit: RateLimit) -> Result<(), Refused> {
        let interface = self.interfaces[link.to.0];
        let mut batch = Batch::default();
        if self.limits.keys().all(|other| other.to != link.to) {
            batch.queue(interface);
        }
        let waiting = limit.waiting_bytes_max();
        batch.line(interface, class(link), limit.bytes_per_s, waiting);
        batch.send(&self.socket, "cannot set a link's rate limit")?;
        self.limits.insert(link, limit);
        Ok(())
    }

    /// The link's queue statistics; zero if it never had a rate limit.
    pub(super) fn passed(&self, link: Link) -> Result<QueueCounters, Errno> {
        if self.limits.contains_key(&link) {
            Batch::read_line(&self.socket, self.interfaces[link.to.0], class(link))
        } else {
            Ok(QueueCounters::default())
        }
    }
}

/// The link's HTB class. Each receiver has its own classes, so the id depends only on the sender.
pub(super) fn class(link: Link) -> u32 {
    netlink::class(link.from.0 as u16 + 1)
}
