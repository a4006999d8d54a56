//! Link faults other than partitions: delay, loss, duplication, reordering, corruption and more.

use std::ops::Range;
use std::sync::Arc;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::effects::{Data, Declaration, Effects, FollowUp, Links, Members, Process};
use super::link_fault::{Effect, LinkFault};
use super::{Family, Mode, Scope, Strength};
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;

/// What the families in this module have in common.
const LINK_FAULT: Family = Family {
    name: "",
    about: "",
    strikes: Scope::Links,
    modes: &[],
    bearable: true,
    // These defaults leave out the node choices that require an active partition.
    usual: &["all", "one", "halves", "leader", "one-way"],
};

pub const DELAY: Family = Family {
    name: "delay",
    about: "delay packets, with optional jitter",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| {
            let ms = log_uniform(rng, 2..500);
            match rng.random_range(0..=ms / 2) {
                0 => format!("{ms}ms"),
                jitter => format!("{ms}ms±{jitter}ms"),
            }
        },
        effect: Effect {
            describe: late,
            affected: |link| link.delayed_packets,
            spares_none: true,
        },
    })],
    ..LINK_FAULT
};

pub const LOSS: Family = Family {
    name: "loss",
    about: "drop random packets, singly or in bursts",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| match rng.random_range(1..=5) {
            1 => percent(rng, 5..30),
            in_a_row => format!("{}x{in_a_row}", percent(rng, 5..30)),
        },
        effect: Effect {
            describe: |_| "lost".to_owned(),
            affected: |link| link.lost_packets,
            spares_none: false,
        },
    })],
    ..LINK_FAULT
};

pub const DUPLICATE: Family = Family {
    name: "duplicate",
    about: "deliver some packets twice",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| percent(rng, 5..50),
        effect: Effect {
            describe: |_| "duplicated".to_owned(),
            affected: |link| link.duplicated_packets,
            spares_none: false,
        },
    })],
    ..LINK_FAULT
};

pub const REORDER: Family = Family {
    name: "reorder",
    about: "swap some packets with the next packet",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| percent(rng, 5..50),
        effect: Effect {
            describe: |_| "reordered".to_owned(),
            affected: |link| link.reordered_packets,
            spares_none: false,
        },
    })],
    ..LINK_FAULT
};

pub const CORRUPT: Family = Family {
    name: "corrupt",
    about: "flip a bit in some packets; the receiver's checksum detects it",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| percent(rng, 5..20),
        effect: Effect {
            describe: |_| "corrupted".to_owned(),
            affected: |link| link.corrupted_packets,
            spares_none: false,
        },
    })],
    ..LINK_FAULT
};

pub const TAMPER: Family = Family {
    name: "tamper",
    about: "flip a bit in some packets and fix the checksum, so the target gets bad data",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| percent(rng, 3..10),
        effect: Effect {
            describe: |_| "tampered with".to_owned(),
            affected: |link| link.tampered_packets,
            spares_none: false,
        },
    })],
    bearable: false,
    ..LINK_FAULT
};

pub const RATE: Family = Family {
    name: "rate",
    about: "limit bandwidth and queue the excess packets",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| format!("{}kbit", log_uniform(rng, 64..10_000)),
        effect: Effect {
            describe: |links| match links.busy_packets {
                0 => late(links),
                _ => "rate-limited".to_owned(),
            },
            affected: |link| link.delayed_packets + link.busy_packets,
            spares_none: true,
        },
    })],
    ..LINK_FAULT
};

pub const MTU: Family = Family {
    name: "mtu",
    about: "silently drop packets above a given size",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| rng.random_range(200..1400).to_string(),
        effect: Effect {
            describe: |_| "dropped as too large".to_owned(),
            affected: |link| link.too_big_packets,
            spares_none: false,
        },
    })],
    ..LINK_FAULT
};

pub const RESET: Family = Family {
    name: "reset",
    about: "replace some packets with TCP resets",
    modes: &[Mode::unnamed(Strength::OfPackets {
        draw: |rng| percent(rng, 3..10),
        effect: Effect {
            describe: |_| "turned into resets".to_owned(),
            affected: |link| link.reset_packets,
            spares_none: false,
        },
    })],
    ..LINK_FAULT
};

pub const HOLD: Family = Family {
    name: "hold",
    about: "hold all packets, then deliver them when the fault ends",
    modes: &[Mode::unnamed(Strength::Only(|| {
        let conditions = Conditions {
            hold: true,
            ..Conditions::default()
        };
        Arc::new(LinkFault::new(&HOLD, "", conditions, &HELD))
    }))],
    ..LINK_FAULT
};

const DEGRADES: Effects = Effects {
    process: Process::Runs,
    restart: None,
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Degraded,
    includes: &[],
    device: None,
    follow_up: None,
};

const ALTERS: Effects = Effects {
    links: Links::Altered,
    follow_up: Some(FollowUp::Restart),
    ..DEGRADES
};

const HOLDS: Effects = Effects {
    links: Links::Held,
    ..DEGRADES
};

pub const DELAY_DECLARATION: Declaration = Declaration::new(&DELAY, &[("", DEGRADES)]);
pub const LOSS_DECLARATION: Declaration = Declaration::new(&LOSS, &[("", DEGRADES)]);
pub const DUPLICATE_DECLARATION: Declaration = Declaration::new(&DUPLICATE, &[("", DEGRADES)]);
pub const REORDER_DECLARATION: Declaration = Declaration::new(&REORDER, &[("", DEGRADES)]);
pub const CORRUPT_DECLARATION: Declaration = Declaration::new(&CORRUPT, &[("", DEGRADES)]);
pub const TAMPER_DECLARATION: Declaration = Declaration::new(&TAMPER, &[("", ALTERS)]);
pub const RATE_DECLARATION: Declaration = Declaration::new(&RATE, &[("", DEGRADES)]);
pub const MTU_DECLARATION: Declaration = Declaration::new(&MTU, &[("", DEGRADES)]);
pub const RESET_DECLARATION: Declaration = Declaration::new(&RESET, &[("", DEGRADES)]);
pub const HOLD_DECLARATION: Declaration = Declaration::new(&HOLD, &[("", HOLDS)]);

const HELD: Effect = Effect {
    describe: |_| "held".to_owned(),
    affected: |link| link.held_packets,
    spares_none: true,
};

fn late(links: &LinkCounters) -> String {
    let ms = links.mean_delay_us() as f64 / 1000.0;
    format!("delayed by {ms:.1} ms on average")
}

fn log_uniform(rng: &mut ChaCha8Rng, range: Range<u32>) -> u32 {
    let [least, most] = [range.start, range.end].map(|end| f64::from(end).ln());
    rng.random_range(least..most).exp() as u32
}

fn percent(rng: &mut ChaCha8Rng, range: Range<u32>) -> String {
    format!("{}%", log_uniform(rng, range))
}
