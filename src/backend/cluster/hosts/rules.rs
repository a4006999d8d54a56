//! The nftables table that drops packets on a host, and the counters in its listing.
//!
//! An nftables set serves as a timer. The set holds IP versions, which expire, and the rules match
//! only packets whose version is still in the set. The kernel therefore ends the fault even if
//! every process of the run is gone.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use crate::faults::link::conditions::{Conditions, Loss};
use crate::faults::link::counters::LinkCounters;
use crate::topology::node::NodeId;

/// The chain runs before connection tracking and NAT, so that the rules also apply to established
/// connections and to packets that are forwarded to containers.
const PRIORITY: i32 = -310;
const MILLION: u64 = 1_000_000;

/// A node whose packets the host drops.
pub struct Sender<'a> {
    pub node: NodeId,
    pub addresses: &'a [IpAddr],
    pub conditions: Conditions,
}

/// An `nft` script that replaces the table in one transaction.
pub fn table(
    run: &str,
    lifetime: Duration,
    ssh_ports: &BTreeSet<u16>,
    senders: &[Sender<'_>],
) -> String {
    let (mut chains, mut jumps) = (String::new(), String::new());
    for Sender {
        node,
        addresses,
        conditions,
    } in senders
    {
        let (which, fate) = match conditions.loss {
            Some(loss) if !conditions.cut => (lost(loss), "lost"),
            _ => (String::new(), "cut"),
        };
        chains += &format!(
            "chain {node} {{\ncounter comment \"{node} all\"\n\
             {which} counter drop comment \"{node} {fate}\"\n}}\n"
        );
        for address in *addresses {
            let version = if address.is_ipv4() { "ip" } else { "ip6" };
            jumps += &format!("{version} saddr {address} goto {node}\n");
        }
    }
    let spare = |port| format!("tcp dport {port} accept\ntcp sport {port} accept\n");
    let ssh: String = ssh_ports.iter().map(spare).collect();
    let timeout = format!("timeout {}s", lifetime.as_secs());
    format!(
        "table inet faultbench\ndelete table inet faultbench\ntable inet faultbench {{\n\
         set run_{run} {{\ntype nf_proto; flags timeout\n\
         elements = {{ ipv4 {timeout}, ipv6 {timeout} }}\n}}\n\
         {chains}chain senders {{\n{jumps}}}\n\
         chain incoming {{\ntype filter hook prerouting priority {PRIORITY}; policy accept\n\
         {ssh}icmpv6 type {{ nd-neighbor-solicit, nd-neighbor-advert }} accept\n\
         meta nfproto @run_{run} goto senders\n}}\n}}"
    )
}

/// The nftables expression that selects the packets to drop. A rule cannot remember an earlier
/// random choice, so bursts have a fixed length and come at regular intervals.
fn lost(Loss { share, burst }: Loss) -> String {
    let (ppm, burst) = (u64::from(share.ppm).max(1), u64::from(burst));
    if ppm >= MILLION {
        String::new()
    } else if burst <= 1 {
        format!("numgen random mod {MILLION} < {ppm}")
    } else {
        let period = ((burst * MILLION + ppm / 2) / ppm).clamp(burst + 1, u32::MAX.into());
        format!("numgen inc mod {period} < {burst}")
    }
}

/// Whether the output of `nft list` shows that this run's rules have not yet expired.
pub fn is_active(listing: &str, run: &str) -> bool {
    listing.contains(&format!("run_{run}")) && listing.contains("expires")
}

/// Reads the counters for one sender from the output of `nft list table`.
pub fn counters(listing: &str, sender: NodeId) -> LinkCounters {
    let count = |fate: &str, unit: &str| {
        let comment = format!("\"{sender} {fate}\"");
        let rule = listing.lines().find(|line| line.contains(&comment));
        let mut words = rule
            .unwrap_or_default()
            .split(' ')
            .skip_while(|word| *word != unit);
        words
            .nth(1)
            .and_then(|count| count.parse().ok())
            .unwrap_or(0)
    };
    LinkCounters {
        packets: count("all", "packets"),
        bytes: count("all", "bytes"),
        cut_packets: count("cut", "packets"),
        lost_packets: count("lost", "packets"),
        ..LinkCounters::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loss_keeps_its_share_and_burst_length() {
        let rule = |text: &str| lost(text.parse::<Conditions>().unwrap().loss.unwrap());
        assert_eq!(rule("loss=20%"), "numgen random mod 1000000 < 200000");
        assert_eq!(rule("loss=20%x3"), "numgen inc mod 15 < 3");
        assert_eq!(rule("loss=100%"), "");
    }

    #[test]
    fn counters_are_read_per_sender() {
        let listing = "\t\tcounter packets 9 bytes 700 comment \"n12 all\"\n\
                       \t\tcounter packets 5 bytes 300 comment \"n2 all\"\n\
                       \t\tnumgen inc mod 15 < 3 counter packets 3 bytes 90 drop comment \"n2 lost\"";
        let read = counters(listing, NodeId(1));
        assert_eq!(
            (
                read.packets,
                read.bytes,
                read.lost_packets,
                read.cut_packets
            ),
            (5, 300, 3, 0)
        );
        assert_eq!(counters(listing, NodeId(0)), LinkCounters::default());
    }
}
