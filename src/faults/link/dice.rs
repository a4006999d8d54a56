//! Deterministic random decisions for a link's packets.
//!
//! Packet `i` uses block `i` of the link's random stream. A seed therefore gives each packet the
//! same random values, regardless of the conditions that applied to earlier packets.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::Rng;

use super::Link;
use super::conditions::{Delay, Distribution, Loss};
use super::units::Share;
use crate::seed::Seed;

/// 32-bit words per ChaCha block.
const BLOCK_WORDS: u128 = 16;

#[derive(Debug)]
pub struct Dice {
    stream: ChaCha8Rng,
    /// Whether the previous packet was lost.
    losing: bool,
}

/// A packet's random values, one per decision.
#[derive(Debug, Clone, Copy)]
pub struct Rolls {
    pub loss: Roll,
    pub duplicate: Roll,
    pub reorder: Roll,
    pub corrupt: Roll,
    pub tamper: Roll,
    pub reset: Roll,
    /// Which bit is flipped.
    pub bit: Roll,
    pub delay: [Roll; 2],
}

/// A uniformly distributed random value.
#[derive(Debug, Clone, Copy)]
pub struct Roll(pub u32);

impl Roll {
    /// Scales to `0..end`. `end` must not be 0.
    pub fn below(self, end: usize) -> usize {
        ((u128::from(self.0) * end as u128) >> u32::BITS) as usize
    }

    pub fn hits(self, share: Option<Share>) -> bool {
        share.is_some_and(|share| self.unit() < share.fraction())
    }

    /// Scales to `[0, 1)`.
    fn unit(self) -> f64 {
        f64::from(self.0) / 2_f64.powi(32)
    }
}

impl Dice {
    pub fn new(seed: u64, link: Link) -> Dice {
        let position = (link.from.0 as u64) << 32 | link.to.0 as u64;
        Dice {
            stream: Seed(seed).stream("link", position),
            losing: false,
        }
    }

    pub fn of_packet(&mut self, index: u64) -> Rolls {
        self.stream.set_word_pos(u128::from(index) * BLOCK_WORDS);
        let mut roll = || Roll(self.stream.next_u32());
        Rolls {
            loss: roll(),
            duplicate: roll(),
            reorder: roll(),
            corrupt: roll(),
            tamper: roll(),
            reset: roll(),
            bit: roll(),
            delay: [roll(), roll()],
        }
    }

    /// Decides whether the next packet is lost, using Gilbert's two-state model (*Capacity of a
    /// Burst-Noise Channel*, 1960). Packets are lost in the bad state.
    ///
    /// Even independent losses form bursts, with a mean length of `1 / (1 - share)`. If `burst` is
    /// below that length, losses are simply independent.
    pub fn loses(&mut self, loss: Loss, roll: Roll) -> bool {
        let share = loss.share.fraction();
        let passed = 1.0 - share;
        let stop = (1.0 / f64::from(loss.burst)).min(passed);
        let chance = if self.losing {
            1.0 - stop
        } else if passed > 0.0 {
            stop * share / passed
        } else {
            1.0
        };
        self.losing = roll.unit() < chance;
        self.losing
    }
}

/// Gives Pareto delays a heavy tail but a finite variance.
const PARETO_SHAPE: f64 = 3.0;
/// Delays are capped at this many standard deviations above the mean.
const DEVIATIONS_MAX: f64 = 10.0;

impl Delay {
    /// The delay of one packet, in nanoseconds.
    pub fn draw_ns(&self, [a, b]: [Roll; 2]) -> u64 {
        // Keep `a` in (0, 1], so that its logarithm is finite.
        let (a, b) = (1.0 - a.unit(), b.unit());
        let deviations = match self.distribution {
            Distribution::Uniform => 2.0 * a - 1.0,
            // The Box-Muller transform.
            Distribution::Normal => (-2.0 * a.ln()).sqrt() * (std::f64::consts::TAU * b).cos(),
            Distribution::Pareto => {
                let mean = PARETO_SHAPE / (PARETO_SHAPE - 1.0);
                let deviation = (mean / (PARETO_SHAPE - 1.0) / (PARETO_SHAPE - 2.0)).sqrt();
                (a.powf(-1.0 / PARETO_SHAPE) - mean) / deviation
            }
        };
        let jitter_us = f64::from(self.jitter_us) * deviations.min(DEVIATIONS_MAX);
        // A negative delay becomes 0.
        ((f64::from(self.mean_us) + jitter_us) * 1_000.0) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::link::conditions::Conditions;
    use crate::topology::node::NodeId;

    const PACKETS: u64 = 200_000;

    fn dice(seed: u64, from: usize, to: usize) -> Dice {
        let (from, to) = (NodeId(from), NodeId(to));
        Dice::new(seed, Link { from, to })
    }

    fn conditions(text: &str) -> Conditions {
        text.parse().unwrap()
    }

    fn lost(text: &str, mut dice: Dice) -> Vec<u64> {
        let loss = conditions(text).loss.unwrap();
        let mut loses = |index: &u64| {
            let roll = dice.of_packet(*index).loss;
            dice.loses(loss, roll)
        };
        (0..PACKETS).filter(|index| loses(index)).collect()
    }

    #[test]
    fn a_seed_loses_the_same_packets() {
        let of = |seed, from, to| lost("loss=10%", dice(seed, from, to));
        assert_eq!(of(1, 0, 1), of(1, 0, 1));
        for other in [of(2, 0, 1), of(1, 1, 0), of(1, 0, 2)] {
            assert_ne!(of(1, 0, 1), other);
        }
    }

    #[test]
    fn loss_has_the_requested_rate_and_burst_length() {
        for (text, share, burst) in [
            ("loss=10%", 0.1, 1.0 / 0.9),
            ("loss=10%x5", 0.1, 5.0),
            ("loss=90%", 0.9, 10.0),
            ("loss=60%x2", 0.6, 2.5),
            ("loss=100%x3", 1.0, PACKETS as f64),
        ] {
            let lost = lost(text, dice(7, 0, 1));
            let bursts = 1 + lost.windows(2).filter(|two| two[0] + 1 < two[1]).count();
            let found = lost.len() as f64 / PACKETS as f64;
            assert!((found - share).abs() < 0.01, "{text}: {found}");
            let found = lost.len() as f64 / bursts as f64;
            assert!((found / burst - 1.0).abs() < 0.05, "{text}: {found}");
        }
    }

    #[test]
    fn delays_have_their_mean_and_deviation() {
        for (text, deviation_us) in [
            ("delay=20ms", 0.0),
            ("delay=20ms±6ms", 6_000.0 / 3_f64.sqrt()),
            ("delay=20ms±5ms~normal", 5_000.0),
            ("delay=20ms±5ms~pareto", 4_300.0),
        ] {
            let (mut dice, delay) = (dice(7, 0, 1), conditions(text).delay.unwrap());
            let delays: Vec<f64> = (0..PACKETS)
                .map(|index| delay.draw_ns(dice.of_packet(index).delay) as f64 / 1_000.0)
                .collect();
            let mean = delays.iter().sum::<f64>() / PACKETS as f64;
            let squares = delays.iter().map(|us| (us - mean).powi(2));
            let deviation = (squares.sum::<f64>() / PACKETS as f64).sqrt();
            assert!((mean - 20_000.0).abs() < 100.0, "{text}: mean {mean}");
            assert!(
                (deviation - deviation_us).abs() < 300.0,
                "{text}: deviation {deviation}"
            );
        }
    }
}
