//! Rate limiting with `tc-htb(8)` classes, each with its own `tc-bfifo(8)` queue.

use std::os::fd::OwnedFd;

use nix::errno::Errno;

use super::{Batch, chunk, find};

/// The largest 32-bit rate in bytes per second, which is effectively unlimited.
pub(in super::super) const RATE_MAX: u32 = u32::MAX;

/// linux/pkt_sched.h
const TC_H_ROOT: u32 = u32::MAX;
const TCA_HTB_PARMS: u16 = 1;
const TCA_HTB_INIT: u16 = 2;
/// The version field of `struct tc_htb_glob`.
const HTB_VERSION: u32 = 3;
/// linux/gen_stats.h
const TCA_STATS_QUEUE: u16 = 3;

/// The handle of the root qdisc. A class's handle also has the class number in the low 16 bits.
const ROOT: u32 = 1 << 16;

/// Competing classes take turns sending one packet each.
const QUANTUM_BYTES: u32 = 1514;

/// The size of `struct tcmsg`.
const HEADER_BYTES: usize = 20;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in super::super) struct QueueCounters {
    /// How often a packet had to wait for the rate limit.
    pub busy: u32,
    pub dropped: u32,
}

/// The handle of a class. A packet goes to the class whose handle equals the packet's priority.
pub(in super::super) fn class(number: u16) -> u32 {
    ROOT | u32::from(number)
}

/// `struct tcmsg`: family and padding, interface, handle, parent, info.
fn header(interface: i32, handle: u32, parent: u32) -> Vec<u8> {
    let mut header = vec![0; 4];
    header.extend(interface.to_ne_bytes());
    header.extend(numbers(&[handle, parent, 0]));
    header
}

fn numbers(numbers: &[u32]) -> Vec<u8> {
    numbers.iter().flat_map(|n| n.to_ne_bytes()).collect()
}

impl Batch {
    /// Adds an HTB qdisc to an interface. Unclassified packets pass without delay.
    pub(in super::super) fn queue(&mut self, interface: i32) {
        let kind = (libc::RTM_NEWQDISC, libc::NLM_F_CREATE | libc::NLM_F_EXCL);
        let header = header(interface, ROOT, TC_H_ROOT);
        self.request("RTM_NEWQDISC(htb)", kind, &header, |queue| {
            queue.text(libc::TCA_KIND, "htb");
            queue.nested(libc::TCA_OPTIONS, |options| {
                // struct tc_htb_glob: version, rate2quantum, default class, debug, direct_pkts.
                let glob = numbers(&[HTB_VERSION, 10, 0, 0, 0]);
                options.attribute(TCA_HTB_INIT, &glob);
            });
        });
    }

    /// Creates or updates a class. `rate` is in bytes per second, and `waiting` is the queue size
    /// in bytes. If `waiting` is `None`, all queued packets are dropped.
    pub(in super::super) fn line(
        &mut self,
        interface: i32,
        class: u32,
        rate: u32,
        waiting: Option<u32>,
    ) {
        let kind = (libc::RTM_NEWTCLASS, libc::NLM_F_CREATE);
        let of_class = header(interface, class, ROOT);
        self.request("RTM_NEWTCLASS", kind, &of_class, |line| {
            line.text(libc::TCA_KIND, "htb");
            line.nested(libc::TCA_OPTIONS, |options| {
                // struct tc_htb_opt: two tc_ratespec structs that each end with the rate, two burst
                // sizes (zero), quantum, level and priority.
                let spec = [0, 0, rate];
                let rest = [0, 0, QUANTUM_BYTES, 0, 0];
                let htb = [&spec[..], &spec, &rest].concat();
                options.attribute(TCA_HTB_PARMS, &numbers(&htb));
            });
        });
        // Changing the qdisc kind replaces the queue and drops its packets. If the kind stays the
        // same, only the limit is updated.
        let fifo = if waiting.is_some() { "bfifo" } else { "pfifo" };
        let kind = (libc::RTM_NEWQDISC, libc::NLM_F_CREATE | libc::NLM_F_REPLACE);
        let of_queue = header(interface, 0, class);
        self.request("RTM_NEWQDISC(fifo)", kind, &of_queue, |queue| {
            queue.text(libc::TCA_KIND, fifo);
            let limit = waiting.unwrap_or(0);
            queue.attribute(libc::TCA_OPTIONS, &limit.to_ne_bytes());
        });
    }

    /// Reads a class's statistics. Fails if the class does not exist.
    pub(in super::super) fn read_line(
        socket: &OwnedFd,
        interface: i32,
        class: u32,
    ) -> Result<QueueCounters, Errno> {
        let mut batch = Batch::default();
        let kind = (libc::RTM_GETTCLASS, libc::NLM_F_ECHO);
        batch.request("RTM_GETTCLASS", kind, &header(interface, class, 0), |_| ());
        let answer = batch.ask(socket)?.into_iter().next();
        let body = answer.ok_or(Errno::ENOENT)?.body?;
        read_passed(&body).ok_or(Errno::EBADMSG)
    }
}

fn read_passed(body: &[u8]) -> Option<QueueCounters> {
    let statistics = find(body.get(HEADER_BYTES..)?, libc::TCA_STATS2)?;
    // struct gnet_stats_queue: queued packets, queued bytes, drops, requeues, overlimits.
    let queue = find(statistics, TCA_STATS_QUEUE)?;
    Some(QueueCounters {
        busy: u32::from_ne_bytes(chunk(queue, 16)?),
        dropped: u32::from_ne_bytes(chunk(queue, 8)?),
    })
}
