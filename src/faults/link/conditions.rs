//! Link conditions such as delay and loss, independent of any fabric.

use serde::{Deserialize, Serialize};

use super::units::Share;

/// The conditions on a directed link. The default is a perfect link. Written as
/// `delay=20ms±5ms,loss=1%` (see [`super::text`]).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(into = "String", try_from = "String")]
pub struct Conditions {
    /// Drops all packets.
    pub cut: bool,
    /// Holds all packets and delivers them in order when the hold ends.
    pub hold: bool,
    /// Delays every packet. Packets stay in order even with jitter.
    pub delay: Option<Delay>,
    pub loss: Option<Loss>,
    /// The share of packets that arrive twice.
    pub duplicate: Option<Share>,
    /// The share of packets that are overtaken by the next packet.
    pub reorder: Option<Share>,
    /// The share of packets that get a flipped bit. They fail the checksum and appear to be lost.
    pub corrupt: Option<Share>,
    /// Like `corrupt`, but the checksum stays valid, so the application receives bad data.
    pub tamper: Option<Share>,
    /// The bandwidth limit. Excess packets are queued, and dropped if the queue is full.
    pub rate_bits_per_s: Option<u64>,
    /// IP packets larger than this are silently dropped (an MTU black hole, RFC 2923).
    pub mtu_bytes: Option<u16>,
    /// The share of TCP segments that are replaced with a connection reset.
    pub reset: Option<Share>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Delay {
    pub mean_us: u32,
    /// The maximum deviation for uniform delays, and the standard deviation otherwise.
    pub jitter_us: u32,
    pub distribution: Distribution,
}

/// The distribution of delays, ordered from the lightest tail to the heaviest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Distribution {
    #[default]
    Uniform,
    Normal,
    /// Most delays are slightly below the mean, but a few are far above it.
    Pareto,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loss {
    pub share: Share,
    /// The mean number of packets per loss burst; 1 for independent losses.
    pub burst: u16,
}

/// [`Conditions::milder`] stops doubling a rate limit at this value, which traffic never reaches.
const FAST_BITS_PER_S: u64 = 1_000_000_000;

impl Conditions {
    /// Whether no condition is set.
    pub fn are_none(&self) -> bool {
        *self == Conditions::default()
    }

    pub fn cut() -> Conditions {
        Conditions {
            cut: true,
            ..Conditions::default()
        }
    }

    /// Halves delays and probabilities, and doubles the rate limit.
    #[must_use]
    pub fn milder(&self) -> Conditions {
        Conditions {
            delay: self.delay.map(Delay::half),
            loss: self.loss.map(|loss| Loss {
                share: loss.share.half(),
                ..loss
            }),
            duplicate: self.duplicate.map(Share::half),
            reorder: self.reorder.map(Share::half),
            corrupt: self.corrupt.map(Share::half),
            tamper: self.tamper.map(Share::half),
            rate_bits_per_s: self
                .rate_bits_per_s
                .map(|rate| if rate < FAST_BITS_PER_S { rate * 2 } else { rate }),
            reset: self.reset.map(Share::half),
            ..*self
        }
    }

    /// Combines conditions like two links in series: delays add up, probabilities combine
    /// independently, and the smaller rate and MTU apply.
    #[must_use]
    pub fn and(&self, other: &Conditions) -> Conditions {
        Conditions {
            cut: self.cut || other.cut,
            hold: self.hold || other.hold,
            delay: both(self.delay, other.delay, Delay::and),
            loss: both(self.loss, other.loss, Loss::and),
            duplicate: both(self.duplicate, other.duplicate, Share::or),
            reorder: both(self.reorder, other.reorder, Share::or),
            corrupt: both(self.corrupt, other.corrupt, Share::or),
            tamper: both(self.tamper, other.tamper, Share::or),
            rate_bits_per_s: both(self.rate_bits_per_s, other.rate_bits_per_s, u64::min),
            mtu_bytes: both(self.mtu_bytes, other.mtu_bytes, u16::min),
            reset: both(self.reset, other.reset, Share::or),
        }
    }
}

fn both<T>(a: Option<T>, b: Option<T>, merge: impl FnOnce(T, T) -> T) -> Option<T> {
    match (a, b) {
        (Some(a), Some(b)) => Some(merge(a, b)),
        (a, b) => a.or(b),
    }
}

impl Delay {
    /// Halves the delay, unless the result would be under 1 ms and so have no visible effect.
    fn half(self) -> Delay {
        if self.mean_us < 2000 {
            self
        } else {
            Delay {
                mean_us: self.mean_us / 2,
                jitter_us: self.jitter_us / 2,
                ..self
            }
        }
    }

    /// Adds means and jitters, and keeps the distribution with the heavier tail.
    fn and(self, other: Delay) -> Delay {
        Delay {
            mean_us: self.mean_us.saturating_add(other.mean_us),
            jitter_us: self.jitter_us.saturating_add(other.jitter_us),
            distribution: self.distribution.max(other.distribution),
        }
    }
}

impl Loss {
    /// Combines the probabilities and keeps the longer burst length.
    fn and(self, other: Loss) -> Loss {
        Loss {
            share: self.share.or(other.share),
            burst: self.burst.max(other.burst),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Conditions {
        text.parse().unwrap()
    }

    #[test]
    fn milder_weakens_conditions_down_to_a_floor() {
        let milder = |text: &str| parsed(text).milder().to_string();
        assert_eq!(
            milder("delay=20ms±5ms,loss=50%x3"),
            "delay=10ms±2.5ms,loss=25%x3"
        );
        assert_eq!(milder("rate=1mbit"), "rate=2mbit");
        for least in ["cut", "delay=1ms", "loss=1%", "rate=1gbit", "mtu=576"] {
            assert_eq!(milder(least), least);
        }
    }

    #[test]
    fn overlapping_conditions_merge() {
        let both = |a: &str, b: &str| {
            let (a, b) = (parsed(a), parsed(b));
            assert_eq!(a.and(&b), b.and(&a));
            a.and(&b).to_string()
        };
        assert_eq!(both("cut", "none"), "cut");
        assert_eq!(both("cut", "hold,delay=1ms"), "cut,hold,delay=1ms");
        assert_eq!(
            both("delay=20ms±5ms~normal", "delay=1s±1ms"),
            "delay=1.02s±6ms~normal"
        );
        assert_eq!(both("loss=50%x3", "loss=50%"), "loss=75%x3");
        assert_eq!(
            both("rate=1mbit,mtu=1000", "rate=2mbit,mtu=576"),
            "rate=1mbit,mtu=576"
        );
    }
}
