//! A packet's fate on a link: whether the packet is dropped, and when it arrives.
//!
//! Three networks share this code. The user-space fabric applies it to packets, the loopback fabric
//! to streams, and the simulation to messages.

use std::time::{Duration, Instant};

use super::conditions::Conditions;
use super::counters::{LiveCounters, count};
use super::dice::{Dice, Rolls};

/// The state that one direction of a link keeps from packet to packet.
pub struct Fate {
    pub dice: Dice,
    /// The time at which a rate-limited link will finish sending its backlog.
    busy_until: Instant,
}

impl Fate {
    pub fn new(dice: Dice, now: Instant) -> Fate {
        Fate {
            dice,
            busy_until: now,
        }
    }

    /// Decides whether the link drops a packet. If so, increments the counter for the cause.
    pub fn drops(
        &mut self,
        link: &Conditions,
        rolls: &Rolls,
        bytes: usize,
        live: &LiveCounters,
    ) -> bool {
        if link.cut {
            count(&live.cut_packets);
        } else if link.mtu_bytes.is_some_and(|mtu| bytes > usize::from(mtu)) {
            count(&live.too_big_packets);
        } else if link
            .loss
            .is_some_and(|loss| self.dice.loses(loss, rolls.loss))
        {
            count(&live.lost_packets);
        } else {
            return false;
        }
        true
    }

    /// Sends a packet and returns its total wait, including both the rate limit and the delay.
    pub fn send(
        &mut self,
        link: &Conditions,
        rolls: &Rolls,
        bytes: usize,
        now: Instant,
    ) -> Duration {
        let mut wait = Duration::ZERO;
        if let Some(rate) = link.rate_bits_per_s {
            wait = self.backlog(now) + Duration::from_secs_f64(bytes as f64 * 8.0 / rate as f64);
            self.busy_until = now + wait;
        }
        wait + Duration::from_nanos(link.delay.map_or(0, |delay| delay.draw_ns(rolls.delay)))
    }

    /// How long a rate-limited link needs to finish sending earlier packets.
    pub fn backlog(&self, now: Instant) -> Duration {
        self.busy_until.saturating_duration_since(now)
    }

    /// Switches to new conditions. Returns the maximum remaining wait for queued packets.
    pub fn change(&mut self, link: &Conditions, now: Instant) -> Duration {
        self.busy_until = self.busy_until.min(now);
        link.delay.map_or(Duration::ZERO, |delay| {
            Duration::from_micros(u64::from(delay.mean_us) + u64::from(delay.jitter_us))
        })
    }
}
