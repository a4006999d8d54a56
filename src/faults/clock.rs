//! Wall clock faults: jumps, drift and strobing. Monotonic clocks are not affected.
//!
//! Healing resets the clock to the host's time. The node sees the reset as another jump, like the
//! correction that a time service makes after an outage.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;

use super::effects::{Data, Declaration, Device, Effects, Links, Members, Process};
use super::evidence::{Evidence, Injection, active};
use super::selector::SelectedNodes;
use super::task::FaultTask;
use super::testbed::Testbed;
use super::{Action, Family, Mode, Scope, Strength};
use crate::faults::skew::{RATE_MAX, Skew};
use crate::text::duration;
use crate::text::names::counted;
use crate::topology::node::NodeId;

pub const JUMP: Mode = Mode {
    name: "jump",
    about: "the clock jumps forward or back by 1 ms to 1 day",
    is_usual: true,
    strength: Strength::Drawn {
        example: "-30s",
        draw: |rng| Arc::new(ClockFault::Jump(signed(rng, MS, DAY))),
        parse: |text| Ok(Arc::new(ClockFault::Jump(duration::parse_signed(text)?))),
    },
};

pub const FAMILY: Family = Family {
    name: "clock",
    about: "skew wall clocks, then reset them",
    strikes: Scope::Nodes,
    modes: &[
        JUMP,
        Mode {
            name: "drift",
            about: "the clock runs fast or slow by a factor of up to 2",
            is_usual: true,
            strength: Strength::Drawn {
                example: "1.5",
                draw: |rng| {
                    let percent = rng.random_range(5..=100);
                    let faster = 1.0 + f64::from(percent) / 100.0;
                    let fast = rng.random_bool(0.5);
                    Arc::new(ClockFault::Drift(if fast {
                        faster
                    } else {
                        round(1.0 / faster)
                    }))
                },
                parse: |text| match text.parse::<f64>() {
                    Ok(rate) if (1.0 / RATE_MAX..=RATE_MAX).contains(&rate) => {
                        Ok(Arc::new(ClockFault::Drift(rate)))
                    }
                    _ => Err(format!(
                        "expected a speed factor between 1/{RATE_MAX} and {RATE_MAX}"
                    )),
                },
            },
        },
        Mode {
            name: "strobe",
            about: "the clock jumps and then jumps back, 100 times per second",
            is_usual: true,
            strength: Strength::Drawn {
                example: "200ms",
                draw: |rng| Arc::new(ClockFault::Strobe(signed(rng, MS, 60 * SECOND))),
                parse: |text| Ok(Arc::new(ClockFault::Strobe(duration::parse_signed(text)?))),
            },
        },
    ],
    bearable: true,
    usual: &["one", "minority", "majority", "all", "leader"],
};

const EFFECTS: Effects = Effects {
    process: Process::Runs,
    restart: None,
    data: Data::Nothing,
    members: Members::Unchanged,
    links: Links::Intact,
    includes: &[],
    device: Some(Device::Clock),
    follow_up: None,
};

pub const DECLARATION: Declaration = Declaration::new(
    &FAMILY,
    &[("jump", EFFECTS), ("drift", EFFECTS), ("strobe", EFFECTS)],
);

const MS: i64 = 1_000_000;
const SECOND: i64 = 1000 * MS;
const DAY: i64 = 24 * 3600 * SECOND;

/// How often a strobing clock changes.
const STROBE_EVERY: Duration = Duration::from_millis(5);

/// Offsets are in nanoseconds.
#[derive(Debug, Clone, Copy)]
enum ClockFault {
    Jump(i64),
    Drift(f64),
    Strobe(i64),
}

/// A log-uniform random offset with a random sign.
fn signed(rng: &mut ChaCha8Rng, min: i64, max: i64) -> i64 {
    let magnitude = rng.random_range((min as f64).ln()..(max as f64).ln()).exp();
    let whole_ms = (magnitude as i64 / MS).max(1) * MS;
    if rng.random_bool(0.5) { whole_ms } else { -whole_ms }
}

fn round(rate: f64) -> f64 {
    (rate * 1000.0).round() / 1000.0
}

impl fmt::Display for ClockFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = FAMILY.name;
        match self {
            ClockFault::Jump(by) => write!(f, "{name}:jump={}", duration::signed(*by)),
            ClockFault::Drift(rate) => write!(f, "{name}:drift={rate}"),
            ClockFault::Strobe(by) => write!(f, "{name}:strobe={}", duration::signed(*by)),
        }
    }
}

impl ClockFault {
    /// The expected offset from the host's clock. `since` is the time since the fault started.
    fn offset_ns(self, since: Duration) -> i64 {
        let Skew { offset_ns, rate } = self.skew();
        offset_ns.saturating_add((since.as_nanos() as f64 * (rate - 1.0)) as i64)
    }

    fn skew(self) -> Skew {
        let (offset_ns, rate) = match self {
            ClockFault::Jump(by) | ClockFault::Strobe(by) => (by, 1.0),
            ClockFault::Drift(rate) => (0, rate),
        };
        Skew { offset_ns, rate }
    }
}

impl Action for ClockFault {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn clock_skew(&self) -> Option<Skew> {
        Some(self.skew())
    }

    fn milder(&self) -> Option<Arc<dyn Action>> {
        let half = |by: i64| Some(by / 2 / MS * MS).filter(|by| *by != 0);
        Some(Arc::new(match *self {
            ClockFault::Jump(by) => ClockFault::Jump(half(by)?),
            ClockFault::Strobe(by) => ClockFault::Strobe(half(by)?),
            ClockFault::Drift(rate) => {
                let milder = round(f64::midpoint(rate, 1.0));
                ClockFault::Drift(Some(milder).filter(|milder| *milder != 1.0 && *milder != rate)?)
            }
        }))
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        for &node in &selected.nodes {
            testbed.clocks()?.set_clock(node, self.skew())?;
        }
        let strobe = matches!(self, ClockFault::Strobe(_))
            .then(|| strobe(testbed, &selected.nodes, self.skew()));
        let clocks = SkewedClocks {
            testbed: Arc::clone(testbed),
            nodes: selected.nodes.clone(),
            wrong: *self,
            begun: Instant::now(),
        };
        let what = format!("{self} on {}", selected.nodes_in_words);
        Ok(active(what, async {
            let changes = match strobe {
                Some(strobe) => strobe.end().await,
                None => None,
            };
            clocks.reset(changes)
        }))
    }
}

struct SkewedClocks {
    testbed: Arc<dyn Testbed>,
    nodes: Vec<NodeId>,
    wrong: ClockFault,
    begun: Instant,
}

impl SkewedClocks {
    /// Reads each clock as evidence of the fault, then resets it.
    fn reset(self, changes: Option<u64>) -> Evidence {
        let mut read = Vec::new();
        let mut processes = 0;
        let mut unseen = Vec::new();
        let clocks = self.testbed.clocks();
        for &node in &self.nodes {
            let name = self.testbed.name(node);
            match clocks.clone().and_then(|clocks| clocks.read_clock(node)) {
                // This usually means that another fault has taken the node down.
                Ok(seen) if seen.processes == 0 => {
                    unseen.push(format!("no process on {name} was using the fake clock"));
                }
                Ok(seen) => {
                    let offset = format!("{name} {}", duration::signed_ms(seen.offset_ns));
                    if is_skewed(seen.offset_ns, self.wrong.offset_ns(self.begun.elapsed())) {
                        read.push(offset)
                    } else {
                        // This clock may have been reset when an overlapping clock fault healed.
                        unseen.push(format!("{offset} (less than half of the injected skew)"))
                    }
                    processes += seen.processes;
                }
                Err(error) => {
                    unseen.push(format!("the clock of {name} could not be read: {error}"))
                }
            }
            if let Err(error) = clocks
                .clone()
                .and_then(|clocks| clocks.set_clock(node, Skew::NONE))
            {
                tracing::warn!("{error}");
            }
        }
        if read.is_empty() {
            let reason = unseen.join("; ");
            return Evidence::Indeterminate { reason };
        }
        read.extend(unseen);
        let changed = changes.map_or(String::new(), |times| {
            format!(", changed {}", counted(times as usize, "time"))
        });
        Evidence::installed(format!(
            "measured clock offsets: {}{changed} (processes affected: {processes})",
            read.join(", ")
        ))
    }
}

/// Whether the measured offset is closer to the injected offset than to zero.
fn is_skewed(read_ns: i64, injected_ns: i64) -> bool {
    read_ns.abs_diff(injected_ns) < read_ns.unsigned_abs()
}

/// Toggles the clocks between skewed and correct. Leaves them skewed when the fault ends. The task
/// returns the number of changes.
fn strobe(testbed: &Arc<dyn Testbed>, nodes: &[NodeId], wrong: Skew) -> FaultTask<u64> {
    let (testbed, nodes) = (Arc::clone(testbed), nodes.to_vec());
    let set_all = move |skew| {
        for &node in &nodes {
            // Ignore errors: `inject` has already checked that this clock can be set.
            let _ = testbed.clocks().map(|clocks| clocks.set_clock(node, skew));
        }
    };
    FaultTask::begin(async move |mut fault| {
        let mut changes = 0;
        while fault.sleep(STROBE_EVERY).await {
            changes += 1;
            set_all(if changes % 2 == 0 { wrong } else { Skew::NONE });
        }
        set_all(wrong);
        changes
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_a_reset_clock_from_a_skewed_clock() {
        let wrong = |wrong: ClockFault| wrong.offset_ns(Duration::from_secs(2));
        let (hour, late) = (3600 * SECOND, -5 * MS);
        assert!(is_skewed(hour + late, wrong(ClockFault::Jump(hour))));
        assert!(is_skewed(late - hour, wrong(ClockFault::Strobe(-hour))));
        assert!(is_skewed(SECOND + late, wrong(ClockFault::Drift(1.5))));
        for injected_ns in [
            wrong(ClockFault::Jump(hour)),
            wrong(ClockFault::Drift(1.5)),
            -hour,
        ] {
            assert!(!is_skewed(late, injected_ns));
        }
    }
}
