//! Lane tests with a simulated clock.

use super::*;
use crate::faults::link::Link;
use crate::faults::link::counters::LinkCounters;
use crate::topology::node::NodeId;

struct Bench {
    lane: Lane,
    live: LiveCounters,
    start: Instant,
    sent: u64,
}

impl Bench {
    fn new(conditions: &str) -> Bench {
        let (from, to) = (NodeId(0), NodeId(1));
        let mut bench = Bench {
            lane: Lane::new(Dice::new(7, Link { from, to })),
            live: LiveCounters::default(),
            start: Instant::now(),
            sent: 0,
        };
        bench.change(0, conditions);
        bench
    }

    fn at(&self, ms: u64) -> Instant {
        self.start + Duration::from_millis(ms)
    }

    fn change(&mut self, ms: u64, conditions: &str) {
        let now = self.at(ms);
        let conditions = conditions.parse().unwrap();
        self.lane.change(conditions, now, &self.live);
    }

    /// Sends 1250-byte packets. Each packet contains its sequence number.
    fn send(&mut self, ms: u64, packets: u64) {
        for _ in 0..packets {
            let mut frame = [0; 1250];
            frame[..8].copy_from_slice(&self.sent.to_le_bytes());
            let sent = Sent {
                frame: &frame,
                header_bytes: 0,
                index: self.sent,
                at: self.at(ms),
            };
            assert!(self.lane.admit(&sent, &self.live).is_none());
            self.sent += 1;
        }
    }

    /// The sequence numbers of the packets delivered since the last call.
    fn arrived(&mut self, ms: u64) -> Vec<u64> {
        let now = self.at(ms);
        let next = || self.lane.next(now, &self.live);
        std::iter::from_fn(next)
            .map(|frame| u64::from_le_bytes(*frame.first_chunk().unwrap()))
            .collect()
    }

    fn counted(&self) -> LinkCounters {
        self.live.read()
    }
}

#[test]
fn delay_is_applied_and_counted() {
    let mut bench = Bench::new("delay=20ms");
    bench.send(5, 2);
    assert!(bench.arrived(24).is_empty());
    assert_eq!(bench.lane.next_due(), Some(bench.at(25)));
    assert_eq!(bench.arrived(25), [0, 1]);
    assert_eq!(bench.counted().delayed_packets, 2);
    assert_eq!(bench.counted().mean_delay_us(), 20_000);
}

#[test]
fn jitter_keeps_the_order() {
    let mut bench = Bench::new("delay=20ms±20ms");
    (0..50).for_each(|ms| bench.send(ms, 1));
    assert_eq!(bench.arrived(90), Vec::from_iter(0..50));
}

#[test]
fn a_cut_drops_packets_in_flight() {
    let mut bench = Bench::new("delay=20ms");
    bench.send(0, 3);
    bench.change(10, "delay=20ms,cut");
    assert!(bench.arrived(20).is_empty());
    bench.send(21, 2);
    assert_eq!(bench.counted().cut_packets, 5);
}

#[test]
fn healing_a_delay_flushes_the_queue() {
    let mut bench = Bench::new("delay=10s,reorder=100%");
    bench.send(0, 5);
    bench.change(10, "none");
    assert_eq!(bench.arrived(10), [1, 0, 3, 2, 4]);
    assert!(bench.lane.is_idle());
}

#[test]
fn held_packets_arrive_in_order_once_lifted() {
    let mut bench = Bench::new("delay=5ms");
    bench.send(0, 2);
    bench.change(1, "delay=5ms,hold");
    bench.send(2, 2);
    assert!(bench.arrived(1_000).is_empty());
    assert_eq!(bench.lane.next_due(), None);
    assert_eq!(bench.counted().held_packets, 4);
    bench.change(1_000, "delay=5ms");
    bench.send(1_000, 1);
    assert_eq!(bench.arrived(1_000), [0, 1, 2, 3]);
    assert_eq!(bench.arrived(1_005), [4]);
    assert_eq!(bench.counted().delayed_packets, 1);
}

#[test]
fn rate_limit_is_enforced() {
    // One packet per millisecond.
    let mut bench = Bench::new("rate=10mbit");
    bench.send(0, 200);
    // 101 packets fit: one being transmitted, plus 100 ms of queue.
    assert_eq!(bench.counted().queue_full_packets, 99);
    assert_eq!(bench.arrived(50).len(), 50);
    assert_eq!(bench.arrived(1_000).len(), 51);
}

#[test]
fn a_reordered_packet_waits_for_the_next_packet_or_a_timeout() {
    let mut bench = Bench::new("reorder=100%");
    bench.send(0, 1);
    assert!(bench.arrived(9).is_empty());
    bench.send(9, 1);
    assert_eq!(bench.arrived(9), [1, 0]);
    bench.send(20, 1);
    assert_eq!(bench.lane.next_due(), Some(bench.at(30)));
    assert_eq!(bench.arrived(30), [2]);
    assert_eq!(bench.counted().reordered_packets, 1);
}

#[test]
fn duplicates_and_sizes() {
    let mut bench = Bench::new("duplicate=100%");
    bench.send(0, 2);
    assert_eq!(bench.arrived(0), [0, 0, 1, 1]);
    bench.change(0, "mtu=1249");
    bench.send(0, 1);
    bench.change(0, "mtu=1250");
    bench.send(0, 1);
    assert_eq!(bench.arrived(0), [3]);
    assert_eq!(bench.counted().too_big_packets, 1);
}

#[test]
fn a_full_queue_drops_new_packets() {
    let mut bench = Bench::new("hold");
    let fit = (QUEUE_BYTES_MAX / 1250) as u64;
    bench.send(0, fit + 10);
    assert_eq!(bench.counted().queue_full_packets, 10);
    bench.change(0, "none");
    assert_eq!(bench.arrived(0), Vec::from_iter(0..fit));
}
