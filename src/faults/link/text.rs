//! Parses and prints conditions. The syntax is a list of presets and components: `wan,loss=1%`.
//!
//! Several presets combine like links in series. An explicit component overrides the presets.

use std::fmt;
use std::str::FromStr;

use super::conditions::{Conditions, Delay, Distribution, Loss};
use super::presets::{self, PRESETS};
use super::units::{Share, parse_rate, parse_us, show_rate, show_us};
use crate::text::names::{self, same};

/// A longer delay would be indistinguishable from `cut` or `hold`.
const DELAY_US_MAX: u32 = 60_000_000;

/// Valid MTUs range from the IPv4 minimum (RFC 791) to just below the links' normal MTU.
const MTU_BYTES: std::ops::Range<u16> = 68..1500;

/// A kind of condition: its name, its expected syntax, and a parser for the text after `=`.
struct Component {
    name: &'static str,
    expected: &'static str,
    set: fn(&mut Conditions, &str) -> Option<()>,
}

const fn component(
    name: &'static str,
    expected: &'static str,
    set: fn(&mut Conditions, &str) -> Option<()>,
) -> Component {
    Component {
        name,
        expected,
        set,
    }
}

/// All components. If a component has no `=`, as with `cut`, its parser gets an empty string.
const COMPONENTS: [Component; 11] = [
    component("cut", "no value", |to, text| {
        to.cut = text.is_empty();
        to.cut.then_some(())
    }),
    component("hold", "no value", |to, text| {
        to.hold = text.is_empty();
        to.hold.then_some(())
    }),
    component(
        "delay",
        "up to 60s, with jitter no larger than the delay, such as delay=20ms, delay=20ms±5ms or \
         delay=20ms±5ms~normal (or ~pareto)",
        |to, text| set(&mut to.delay, delay(text)),
    ),
    component(
        "loss",
        "a percentage such as loss=1%, or loss=1%x5 for bursts that average 5 packets",
        |to, text| set(&mut to.loss, loss(text)),
    ),
    component("duplicate", SHARE, |to, text| {
        set(&mut to.duplicate, text.parse().ok())
    }),
    component("reorder", SHARE, |to, text| {
        set(&mut to.reorder, text.parse().ok())
    }),
    component("corrupt", SHARE, |to, text| {
        set(&mut to.corrupt, text.parse().ok())
    }),
    component("tamper", SHARE, |to, text| {
        set(&mut to.tamper, text.parse().ok())
    }),
    component(
        "rate",
        "bits per second, such as rate=10mbit",
        |to, text| {
            let rate = parse_rate(text).filter(|bits| *bits > 0);
            set(&mut to.rate_bits_per_s, rate)
        },
    ),
    component("mtu", "68 to 1499 bytes, such as mtu=576", |to, text| {
        let bytes = text.parse().ok().filter(|bytes| MTU_BYTES.contains(bytes));
        set(&mut to.mtu_bytes, bytes)
    }),
    component("reset", SHARE, |to, text| {
        set(&mut to.reset, text.parse().ok())
    }),
];

const SHARE: &str = "a percentage from 0.0001% to 100%";

fn set<T>(field: &mut Option<T>, value: Option<T>) -> Option<()> {
    *field = value;
    field.is_some().then_some(())
}

fn delay(text: &str) -> Option<Delay> {
    let us = |text| {
        let us = u32::try_from(parse_us(text)?).ok()?;
        (us <= DELAY_US_MAX).then_some(us)
    };
    let Some((mean, jitter)) = ["±", "+-", "+/-"]
        .iter()
        .find_map(|sign| text.split_once(sign))
    else {
        return Some(Delay {
            mean_us: us(text)?,
            jitter_us: 0,
            distribution: Distribution::Uniform,
        });
    };
    let (jitter, distribution) = jitter.split_once('~').unwrap_or((jitter, UNIFORM));
    let delay = Delay {
        mean_us: us(mean)?,
        jitter_us: us(jitter)?,
        distribution: DISTRIBUTIONS
            .iter()
            .find(|(name, _)| same(distribution, name))?
            .1,
    };
    (delay.jitter_us <= delay.mean_us).then_some(delay)
}

const UNIFORM: &str = "uniform";

const DISTRIBUTIONS: [(&str, Distribution); 3] = [
    (UNIFORM, Distribution::Uniform),
    ("normal", Distribution::Normal),
    ("pareto", Distribution::Pareto),
];

fn loss(text: &str) -> Option<Loss> {
    let (share, burst) = text.split_once('x').unwrap_or((text, "1"));
    Some(Loss {
        share: share.parse().ok()?,
        burst: burst.trim().parse().ok().filter(|packets| *packets > 0)?,
    })
}

impl FromStr for Conditions {
    type Err = String;

    fn from_str(text: &str) -> Result<Conditions, String> {
        if names::list(text).next().is_none() {
            return Err(unknown(text));
        }
        let mut conditions = Conditions::default();
        let mut named: Vec<(&Component, &str)> = Vec::new();
        for item in names::list(text) {
            if let Some(preset) = presets::find(item) {
                conditions = conditions.and(&preset.conditions()?);
                continue;
            }
            let (name, value) = item.split_once('=').unwrap_or((item, ""));
            let value = value.trim();
            let component = COMPONENTS
                .iter()
                .find(|component| same(name, component.name))
                .ok_or_else(|| unknown(item))?;
            if named.iter().any(|(other, _)| other.name == component.name) {
                let name = component.name;
                return Err(format!("{name} appears twice in {text:?}"));
            }
            named.push((component, value));
        }
        for (component, value) in named {
            (component.set)(&mut conditions, value).ok_or_else(|| {
                let Component { name, expected, .. } = component;
                format!("invalid value {value:?} for {name}: expected {expected}")
            })?;
        }
        Ok(conditions)
    }
}

fn unknown(item: &str) -> String {
    let components: Vec<_> = COMPONENTS.iter().map(|known| known.name).collect();
    let presets: Vec<_> = PRESETS.iter().map(|known| known.name).collect();
    format!(
        "{item:?} is not a link condition: expected {}, or a preset: {}",
        components.join(", "),
        presets.join(", ")
    )
}

impl Conditions {
    /// The name and value of each component that is set.
    pub fn components(&self) -> Vec<(&'static str, String)> {
        let share = |share: Option<Share>| share.map(|share| share.to_string());
        let all = [
            ("cut", self.cut.then(String::new)),
            ("hold", self.hold.then(String::new)),
            ("delay", self.delay.map(|delay| delay.to_string())),
            ("loss", self.loss.map(|loss| loss.to_string())),
            ("duplicate", share(self.duplicate)),
            ("reorder", share(self.reorder)),
            ("corrupt", share(self.corrupt)),
            ("tamper", share(self.tamper)),
            ("rate", self.rate_bits_per_s.map(show_rate)),
            ("mtu", self.mtu_bytes.map(|bytes| bytes.to_string())),
            ("reset", share(self.reset)),
        ];
        all.into_iter()
            .filter_map(|(name, value)| Some((name, value?)))
            .collect()
    }
}

impl fmt::Display for Conditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let components = self.components().into_iter();
        let items: Vec<String> = components
            .map(|(name, value)| match &value[..] {
                "" => name.to_owned(),
                value => format!("{name}={value}"),
            })
            .collect();
        match &items[..] {
            [] => f.pad(presets::NONE),
            items => f.pad(&items.join(",")),
        }
    }
}

impl fmt::Display for Delay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&show_us(self.mean_us.into()))?;
        if self.jitter_us > 0 {
            write!(f, "±{}", show_us(self.jitter_us.into()))?;
            let known = DISTRIBUTIONS.iter();
            for (name, _) in known.filter(|(name, d)| *d == self.distribution && *name != UNIFORM) {
                write!(f, "~{name}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.burst {
            1 => self.share.fmt(f),
            burst => write!(f, "{}x{burst}", self.share),
        }
    }
}

impl From<Conditions> for String {
    fn from(conditions: Conditions) -> String {
        conditions.to_string()
    }
}

impl TryFrom<String> for Conditions {
    type Error = String;

    fn try_from(text: String) -> Result<Conditions, String> {
        text.parse()
    }
}

#[cfg(test)]
mod tests;
