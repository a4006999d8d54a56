//! The simulated network. It applies the fabric's link conditions to messages instead of packets.
//!
//! A message behaves like one TCP segment: losses are retransmitted with backoff, and duplicates
//! are dropped. Random choices depend on the seed, the link and the time, rather than on earlier
//! traffic. Removing a call from a plan therefore does not change the fate of other messages.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use faultbench_stores::simulation::{self, Boxed, End};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::{LinkCounters, LiveCounters, count};
use crate::faults::link::dice::{Dice, Rolls};
use crate::faults::link::fate::Fate;
use crate::faults::link::impositions::{ActiveConditions, Imposed};
use crate::topology::node::NodeId;

/// The resolution of simulated time, and the minimum latency.
const STEP: Duration = Duration::from_millis(1);
/// The exclusive upper bound on a message's random extra latency, in time steps. The extra latency
/// makes different seeds order events differently.
const STEPS_BY_CHANCE: usize = 4;

/// The initial retransmission timeout, as in Linux. It doubles after each loss.
const RETRANSMIT_AFTER: Duration = Duration::from_millis(200);
/// Caps the backoff, so that a healed link does not stay idle for long.
const RETRANSMIT_AFTER_MAX: Duration = Duration::from_secs(2);

/// Header size and maximum total size of a packet.
const HEADER_BYTES: usize = 52;
const PACKET_BYTES_MAX: usize = 1500;

/// If a link carries more packets than this in one time step, their random values repeat.
const PACKETS_PER_STEP: u64 = 1 << 12;

pub struct Wires {
    start: Instant,
    nodes: usize,
    links: Mutex<Links>,
    /// Indexed by `from * nodes + to`. The entries with `from == to` are the links to clients.
    counters: Vec<LiveCounters>,
    /// Notified when the conditions change.
    changed: Notify,
}

struct Links {
    conditions: ActiveConditions,
    chances: Vec<Chance>,
}

/// A link's random source and rate limiter.
struct Chance {
    fate: Fate,
    /// The time step in which the last packet was sent, and the number of packets in that step.
    step: u64,
    packets: u64,
}

enum Delivery {
    Arrives(Duration),
    Lost,
    Held,
    Reset,
}

impl Wires {
    /// Creates links with baseline conditions. Fails if a condition cannot be simulated.
    pub fn new(nodes: usize, seed: u64, always: &Conditions) -> Result<Wires, String> {
        check(always)?;
        let mut conditions = ActiveConditions::new(nodes);
        conditions.always(always);
        let start = Instant::now();
        let link = |index: usize| Link {
            from: NodeId(index / nodes),
            to: NodeId(index % nodes),
        };
        let chance = |index| Chance {
            fate: Fate::new(Dice::new(seed, link(index)), start.into()),
            step: 0,
            packets: 0,
        };
        Ok(Wires {
            start,
            nodes,
            links: Mutex::new(Links {
                conditions,
                chances: (0..nodes * nodes).map(chance).collect(),
            }),
            counters: (0..nodes * nodes)
                .map(|_| LiveCounters::default())
                .collect(),
            changed: Notify::new(),
        })
    }

    fn index(&self, link: Link) -> usize {
        link.from.0 * self.nodes + link.to.0
    }

    /// Applies conditions to links. Fails if a condition cannot be simulated.
    pub fn impose(&self, links: &[Link], conditions: &Conditions) -> Result<Imposed, String> {
        check(conditions)?;
        let imposed = self.links.lock().conditions.impose(links, conditions);
        self.changed.notify_waiters();
        Ok(imposed)
    }

    pub fn lift(&self, imposed: Imposed) {
        self.links.lock().conditions.lift(imposed);
        self.changed.notify_waiters();
    }

    pub fn lift_all(&self) {
        self.links.lock().conditions.lift_all();
        self.changed.notify_waiters();
    }

    pub fn is_cut(&self, link: Link) -> bool {
        self.links.lock().conditions.of(link).cut
    }

    pub fn counters(&self, link: Link) -> LinkCounters {
        self.counters[self.index(link)].read()
    }

    fn judge(&self, link: Link, bytes: usize) -> Delivery {
        let index = self.index(link);
        let live = &self.counters[index];
        let mut links = self.links.lock();
        let Links {
            conditions,
            chances,
        } = &mut *links;
        let chance = &mut chances[index];
        let now = Instant::now();
        let rolls = chance.next(now - self.start);
        let by_chance = STEP * rolls.bit.below(STEPS_BY_CHANCE) as u32;
        // A link from a node to itself stands for client traffic, which conditions do not affect.
        if link.from == link.to {
            return Delivery::Arrives(STEP + by_chance);
        }
        let packet_bytes = (bytes + HEADER_BYTES).min(PACKET_BYTES_MAX);
        count(&live.packets);
        let sent = (bytes + HEADER_BYTES) as u64;
        live.bytes.fetch_add(sent, Ordering::Relaxed);
        let there = conditions.of(link);
        if chance.fate.drops(there, &rolls, packet_bytes, live) {
            return Delivery::Lost;
        }
        if rolls.corrupt.hits(there.corrupt) {
            count(&live.corrupted_packets);
            return Delivery::Lost;
        }
        if there.hold {
            count(&live.held_packets);
            return Delivery::Held;
        }
        if rolls.reset.hits(there.reset) {
            count(&live.reset_packets);
            return Delivery::Reset;
        }
        if rolls.duplicate.hits(there.duplicate) {
            count(&live.duplicated_packets);
        }
        let mut takes = STEP + by_chance;
        if rolls.reorder.hits(there.reorder) {
            count(&live.reordered_packets);
            takes += STEP * STEPS_BY_CHANCE as u32;
        }
        let late = chance
            .fate
            .send(there, &rolls, bytes + HEADER_BYTES, now.into());
        if !late.is_zero() {
            live.count_delay(late);
        }
        Delivery::Arrives(takes + late)
    }

    async fn pass(&self, link: Link, bytes: usize) -> io::Result<()> {
        let mut again = RETRANSMIT_AFTER;
        loop {
            let changed = self.changed.notified();
            match self.judge(link, bytes) {
                Delivery::Arrives(after) => {
                    sleep(after).await;
                    return Ok(());
                }
                Delivery::Lost => {
                    sleep(again).await;
                    again = (again * 2).min(RETRANSMIT_AFTER_MAX);
                }
                Delivery::Held => changed.await,
                Delivery::Reset => return Err(io::ErrorKind::ConnectionReset.into()),
            }
        }
    }
}

impl Chance {
    fn next(&mut self, now: Duration) -> Rolls {
        let step = now.as_millis() as u64;
        if step != self.step {
            (self.step, self.packets) = (step, 0);
        }
        self.packets += 1;
        let index = step * PACKETS_PER_STEP + self.packets % PACKETS_PER_STEP;
        self.fate.dice.of_packet(index)
    }
}

/// Rejects conditions that cannot be applied to whole messages.
fn check(conditions: &Conditions) -> Result<(), String> {
    match conditions.tamper {
        Some(_) => {
            Err("the simulation sends whole messages and cannot tamper with packets".to_owned())
        }
        None => Ok(()),
    }
}

impl simulation::Wires for Wires {
    fn carry(&self, from: End, to: End, bytes: usize) -> Boxed<'_, io::Result<()>> {
        let node = |end: End| end.map(|id| NodeId(id as usize - 1));
        let (from, to) = (node(from), node(to));
        let link = from.or(to).zip(to.or(from));
        Box::pin(async move {
            match link {
                Some((from, to)) => self.pass(Link { from, to }, bytes).await,
                None => Ok(()),
            }
        })
    }
}
