//! Messages in flight. Unlike TCP, this network can lose, duplicate and reorder messages.
//!
//! As in Maelstrom, latency applies between servers (nodes and services), but faults apply only
//! between nodes. A partition drops messages when they arrive, not when they are sent.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;

use super::options::{Distribution, Options};
use super::protocol::{Address, Message};
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::{LinkCounters, LiveCounters, count};
use crate::faults::link::dice::{Dice, Rolls};
use crate::faults::link::fate::Fate;
use crate::faults::link::impositions::{ActiveConditions, Imposed};
use crate::plan::Setting;
use crate::seed::Seed;
use crate::topology::node::NodeId;

/// A reordered message or a duplicate arrives up to this much later.
const LATE_MS_MAX: u64 = 200;

pub struct Network {
    /// Holds the links [by position](by_position).
    conditions: ActiveConditions,
    lanes: BTreeMap<Link, Lane>,
    /// Messages by arrival time and id.
    in_flight: BTreeMap<(Instant, u64), Message>,
    latency: Duration,
    distribution: Distribution,
    seed: u64,
    rng: ChaCha8Rng,
}

struct Lane {
    fate: Fate,
    counters: LiveCounters,
    draws: u64,
}

/// Names a link's ends by their positions, as the conditions and the dice do: `n0` is `NodeId(0)`.
fn by_position(link: Link) -> Link {
    let [from, to] = [link.from, link.to].map(|node| NodeId(node.number()));
    Link { from, to }
}

impl Lane {
    fn new(seed: u64, link: Link) -> Lane {
        Lane {
            fate: Fate::new(Dice::new(seed, by_position(link)), Instant::now().into()),
            counters: LiveCounters::default(),
            draws: 0,
        }
    }

    fn draw(&mut self) -> Rolls {
        self.draws += 1;
        self.fate.dice.of_packet(self.draws)
    }
}

impl Network {
    pub fn new(setting: &Setting, options: &Options) -> Network {
        let mut conditions = ActiveConditions::new(setting.nodes);
        conditions.always(&setting.network);
        Network {
            conditions,
            lanes: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            latency: Duration::from_millis(options.latency.into()),
            distribution: options.latency_dist,
            seed: setting.seed,
            rng: Seed(setting.seed).stream("latency", 0),
        }
    }

    pub fn impose(&mut self, links: &[Link], conditions: &Conditions) -> Imposed {
        let links = Vec::from_iter(links.iter().copied().map(by_position));
        self.conditions.impose(&links, conditions)
    }

    /// Lifts one fault's conditions, or all of them.
    pub fn lift(&mut self, imposed: Option<Imposed>) {
        match imposed {
            Some(imposed) => self.conditions.lift(imposed),
            None => self.conditions.lift_all(),
        }
    }

    pub fn is_cut(&self, link: Link) -> bool {
        self.conditions.of(by_position(link)).cut
    }

    pub fn send(&mut self, id: u64, message: Message) {
        let now = Instant::now();
        let has_client = message.from.is_client() || message.to.is_client();
        let mut arrival = if has_client { now } else { now + self.draw_latency() };
        if let Some(link) = link_of(&message) {
            let lane = self
                .lanes
                .entry(link)
                .or_insert_with(|| Lane::new(self.seed, link));
            let (conditions, rolls) = (self.conditions.of(by_position(link)), lane.draw());
            let mut late = || Duration::from_millis(self.rng.random_range(1..=LATE_MS_MAX));
            count(&lane.counters.packets);
            let delay = lane
                .fate
                .send(conditions, &rolls, message.line.len(), now.into());
            if !delay.is_zero() {
                lane.counters.count_delay(delay);
                arrival += delay;
            }
            if rolls.reorder.hits(conditions.reorder) {
                count(&lane.counters.reordered_packets);
                arrival += late();
            }
            if rolls.duplicate.hits(conditions.duplicate) {
                count(&lane.counters.duplicated_packets);
                self.in_flight
                    .insert((arrival + late(), id), message.clone());
            }
        }
        self.in_flight.insert((arrival, id), message);
    }

    fn draw_latency(&mut self) -> Duration {
        match self.distribution {
            Distribution::Constant => self.latency,
            Distribution::Uniform => self.latency.mul_f64(self.rng.random_range(0.0..2.0)),
            Distribution::Exponential => self
                .latency
                .mul_f64((1.0 - self.rng.random::<f64>()).ln().abs()),
        }
    }

    pub fn next_arrival(&self) -> Option<Instant> {
        self.in_flight.keys().next().map(|(arrival, _)| *arrival)
    }

    /// Takes the next message that is due, with its id.
    pub fn take_due(&mut self) -> Option<(u64, Message)> {
        let first = self
            .in_flight
            .first_entry()
            .filter(|first| first.key().0 <= Instant::now())?;
        Some((first.key().1, first.remove()))
    }

    /// Decides whether a message that arrives now is dropped, and counts the drop.
    pub fn drops(&mut self, link: Link) -> bool {
        let lane = self
            .lanes
            .entry(link)
            .or_insert_with(|| Lane::new(self.seed, link));
        let rolls = lane.draw();
        lane.fate.drops(
            self.conditions.of(by_position(link)),
            &rolls,
            0,
            &lane.counters,
        )
    }

    pub fn counters(&self, link: Link) -> LinkCounters {
        self.lanes
            .get(&link)
            .map(|lane| lane.counters.read())
            .unwrap_or_default()
    }
}

/// The link that a message crosses. `None` unless both ends are nodes.
pub fn link_of(message: &Message) -> Option<Link> {
    match (message.from, message.to) {
        (Address::Node(from), Address::Node(to)) if from != to => Some(Link { from, to }),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    /// Sends 1000 messages at once. Returns their ids in order of arrival, and their mean latency.
    fn arrivals(distribution: &str, conditions: &str) -> (Vec<u64>, u128) {
        let options = Options::parse_from([
            "",
            "--bin=x",
            "--latency=100",
            "--latency-dist",
            distribution,
        ]);
        let setting = Setting {
            network: conditions.parse().unwrap(),
            ..crate::plan::tests::setting()
        };
        let mut network = Network::new(&setting, &options);
        let [from, to] = [0, 1].map(|node| Address::Node(NodeId::numbered(node)));
        (0..1000).for_each(|id| network.send(id, Message::new(from, to, 0.into())));
        let keys = || network.in_flight.keys();
        let total: Duration = keys().map(|(arrival, _)| *arrival - Instant::now()).sum();
        (
            keys().map(|(_, id)| *id).collect(),
            total.as_millis() / 1000,
        )
    }

    #[tokio::test(start_paused = true)]
    async fn latency_and_faults_shape_the_arrivals() {
        assert_eq!(
            arrivals("constant", "delay=5ms"),
            ((0..1000).collect(), 105)
        );
        for distribution in ["uniform", "exponential"] {
            let (ids, mean) = arrivals(distribution, "none");
            assert!(
                !ids.is_sorted() && (90..110).contains(&mean),
                "{distribution}: {mean}"
            );
        }
        assert!(!arrivals("constant", "reorder=10%").0.is_sorted());
        assert_eq!(arrivals("constant", "duplicate=100%").0.len(), 2000);
    }
}
