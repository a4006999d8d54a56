//! Presets for common networks. The conditions apply to each direction of a link.

use super::conditions::Conditions;
use crate::text::names::same;

pub(super) const NONE: &str = "none";

pub struct Preset {
    pub name: &'static str,
    pub text: &'static str,
    /// The rationale for the values.
    pub why: &'static str,
}

pub const PRESETS: [Preset; 5] = [
    Preset {
        name: NONE,
        text: "",
        why: "no added delay or loss",
    },
    Preset {
        name: "lan",
        text: "delay=250us±50us~normal",
        why: "a round trip within a data centre takes half a millisecond",
    },
    Preset {
        name: "wan",
        text: "delay=20ms±2ms~pareto,loss=0.01%",
        why: "a round trip between cities on one continent takes about 40 ms",
    },
    Preset {
        name: "cross-region",
        text: "delay=75ms±5ms~pareto,loss=0.1%",
        why: "a round trip between California and Europe takes 150 ms",
    },
    Preset {
        name: "flaky-wifi",
        text: "delay=5ms±5ms~pareto,loss=3%x4,duplicate=0.1%",
        why: "a busy channel causes delays and retransmissions, and weak signals cause burst loss",
    },
];

pub(super) fn find(name: &str) -> Option<&'static Preset> {
    PRESETS.iter().find(|preset| same(name, preset.name))
}

impl Preset {
    pub(super) fn conditions(&self) -> Result<Conditions, String> {
        match self.text {
            "" => Ok(Conditions::default()),
            text => text.parse(),
        }
    }
}
