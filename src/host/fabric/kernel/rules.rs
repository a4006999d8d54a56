//! Implements link conditions as netfilter rules that drop and count packets.
//!
//! Each sender has a chain with the rules for its links. All rules are replaced atomically, so a
//! partition starts on every link at once. Counters are separate objects that survive the
//! replacement, so no counts are lost.

use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::sys::socket::{SockProtocol, setsockopt, sockopt};

use super::rate_limits;
use crate::faults::link::conditions::{Conditions, Loss};
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::ActiveConditions;
use crate::faults::link::{Link, one_way};
use crate::host::fabric::link::Links;
use crate::host::fabric::netlink::{self, Batch, Step};
use crate::host::refused::Refused;
use crate::topology::node::NodeId;

const TABLE: &str = "faultbench";
const FORWARD: &str = "forward";

/// The send buffer size. All rules go in one batch, which can reach several megabytes.
const RULES_BYTES_MAX: usize = 16 << 20;

pub(super) struct Rules {
    socket: OwnedFd,
    addresses: Vec<Ipv4Addr>,
}

impl Rules {
    /// Creates the table in the calling thread's namespace.
    pub(super) fn new(links: &Links) -> Result<Rules, Refused> {
        let socket = netlink::socket(SockProtocol::NetlinkNetFilter)?;
        // Try to enlarge the buffer beyond the host's limit. Without permission we get a smaller
        // buffer, which still holds the rules for a few hundred links.
        let _ = setsockopt(&socket, sockopt::SndBufForce, &RULES_BYTES_MAX)
            .or_else(|_| setsockopt(&socket, sockopt::SndBuf, &RULES_BYTES_MAX));
        let nodes = links.nodes();
        let all: Vec<NodeId> = NodeId::all(nodes).collect();
        let meaning = "cannot create the netfilter rules";
        let make = Batch::transaction(|batch| {
            batch.table(TABLE);
            batch.forward_chain(TABLE, FORWARD);
        });
        make.send(&socket, meaning)?;
        for from in NodeId::all(nodes) {
            let make = Batch::transaction(|batch| {
                batch.chain(TABLE, &from.to_string());
                for link in one_way(&[from], &all) {
                    let counters = counters(link);
                    counters.iter().for_each(|name| batch.counter(TABLE, name));
                }
            });
            make.send(&socket, meaning)?;
        }
        let addresses = links.addresses().to_vec();
        Ok(Rules { socket, addresses })
    }

    pub(super) fn install(&self, impositions: &ActiveConditions) -> Result<(), Refused> {
        let all = impositions.all();
        let bad: Vec<_> = all.filter(|(_, active)| !active.are_none()).collect();
        let replace = Batch::transaction(|batch| {
            batch.no_rules(TABLE);
            for links in bad.chunk_by(|(a, _), (b, _)| a.from == b.from) {
                let from = links[0].0.from;
                let steps = [
                    Step::From(self.address(from)),
                    Step::Jump(&from.to_string()),
                ];
                batch.rule(TABLE, FORWARD, &steps);
                for (link, conditions) in links {
                    self.add_link_rules(batch, *link, conditions);
                }
            }
        });
        replace.send(&self.socket, "cannot apply the link conditions")
    }

    /// Adds a link's rules. They apply the conditions in the same order as the user-space fabric.
    fn add_link_rules(&self, batch: &mut Batch, link: Link, conditions: &Conditions) {
        let chain = link.from.to_string();
        let mut rule = |steps: &[Step<'_>]| {
            let to = [Step::To(self.address(link.to))];
            batch.rule(TABLE, &chain, &[&to, steps].concat());
        };
        let [packets, cut, too_big, lost] = &counters(link);
        rule(&[Step::Count(packets)]);
        if conditions.cut {
            rule(&[Step::Count(cut), Step::Drop]);
        }
        if let Some(bytes) = conditions.mtu_bytes {
            rule(&[Step::Larger(bytes), Step::Count(too_big), Step::Drop]);
        }
        if let Some(loss) = conditions.loss {
            rule(&[chance(loss), Step::Count(lost), Step::Drop]);
        }
        if conditions.rate_bits_per_s.is_some() {
            rule(&[Step::Class(rate_limits::class(link))]);
        }
    }

    pub(super) fn counted(&self, link: Link) -> Result<LinkCounters, Errno> {
        let read = Batch::read_counters(&self.socket, TABLE, counters(link));
        let [packets, cut, too_big, lost] = read?;
        Ok(LinkCounters {
            packets: packets.packets,
            bytes: packets.bytes,
            cut_packets: cut.packets,
            too_big_packets: too_big.packets,
            lost_packets: lost.packets,
            ..LinkCounters::default()
        })
    }

    fn address(&self, node: NodeId) -> Ipv4Addr {
        self.addresses[node.0]
    }
}

/// Builds the netfilter match for packet loss. It drops packets in blocks of a fixed size. Adjacent
/// dropped blocks merge into one longer burst. To keep the mean burst length at `loss.burst`, a
/// block must be shorter than that length. The block size is rounded to a power of two.
fn chance(loss: Loss) -> Step<'static> {
    let share = loss.share.fraction();
    let row = f64::from(loss.burst) * (1.0 - share);
    Step::Chance {
        share,
        row_bits: row.max(1.0).log2().round() as u32,
    }
}

fn counters(link: Link) -> [String; 4] {
    let Link { from, to } = link;
    ["packets", "cut", "too-big", "lost"].map(|what| format!("{from}-{to}-{what}"))
}
