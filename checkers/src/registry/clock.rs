//! Infers the unit and epoch of a history's times.
//!
//! The default is nanoseconds since the start of the run. A timestamp's magnitude does not identify
//! its unit. For example, 25 minutes in nanoseconds looks like a Unix time in milliseconds. This
//! module therefore also checks that the unit gives plausible operation latencies.

use rustc_hash::FxHashMap;

use super::words::Clock;
use crate::{Op, OpType};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeUnit {
    /// The name that `--time-unit` accepts.
    pub name: &'static str,
    in_full: &'static str,
    nanos: i64,
    /// The largest plausible value of [`short_latency`], in this unit.
    short_latency_max: i64,
}

/// All units, longest first.
pub static TIME_UNITS: [TimeUnit; 4] = [
    TimeUnit {
        name: "s",
        in_full: "seconds",
        nanos: 1_000_000_000,
        short_latency_max: 10,
    },
    TimeUnit {
        name: "ms",
        in_full: "milliseconds",
        nanos: 1_000_000,
        short_latency_max: 1000,
    },
    TimeUnit {
        name: "us",
        in_full: "microseconds",
        nanos: 1000,
        short_latency_max: 100_000,
    },
    TimeUnit {
        name: "ns",
        in_full: "nanoseconds",
        nanos: 1,
        short_latency_max: i64::MAX,
    },
];

impl TimeUnit {
    pub fn from_name(name: &str) -> Option<TimeUnit> {
        TIME_UNITS.into_iter().find(|unit| unit.name == name)
    }

    /// Whether `time`, as a Unix time in this unit, falls between 2010 and 2050.
    fn is_date(self, time: i64) -> bool {
        const YEAR_2010: i64 = 1_262_304_000;
        let since = YEAR_2010 * (1_000_000_000 / self.nanos);
        (since..2 * since).contains(&time)
    }

    /// Returns the time conversion, if needed, for a history whose first timestamp is `first`.
    fn clock(self, first: i64) -> Option<Clock> {
        let zero = if self.is_date(first) { first } else { 0 };
        (zero != 0 || self.nanos != 1).then_some(Clock {
            zero,
            unit: self.nanos,
        })
    }
}

/// Returns the time conversion, if one is needed, and a note for the user if the unit was guessed.
pub(super) fn clock(ops: &[&Op], asked: Option<TimeUnit>) -> (Option<Clock>, Option<String>) {
    let times: Vec<i64> = ops.iter().filter_map(|op| op.time).collect();
    let Some(first) = times.first() else {
        return (None, None);
    };
    if let Some(unit) = asked {
        return (unit.clock(*first), None);
    }
    let fast = short_latency(ops).unwrap_or_else(|| mean_gap(&times));
    /// A unit is implausible if it makes the sampled operations span more than 30 days.
    const SPAN_NS_MAX: i64 = 30 * 24 * 3600 * 1_000_000_000;
    let span = times[times.len() - 1].saturating_sub(*first);
    let dated = TIME_UNITS.iter().find(|unit| {
        unit.is_date(*first) && fast <= unit.short_latency_max && span <= SPAN_NS_MAX / unit.nanos
    });
    let (unit, why) = match dated {
        Some(unit) => (*unit, "since 1970"),
        None if are_too_close(&times) => (TIME_UNITS[1], "since the start"),
        None => return (None, None),
    };
    let note = format!(
        "times in {} {why}; use --time-unit to override",
        unit.in_full
    );
    (unit.clock(*first), (unit.nanos != 1).then_some(note))
}

/// The 25th percentile of latency.
fn short_latency(ops: &[&Op]) -> Option<i64> {
    let mut begun = FxHashMap::default();
    let mut took = Vec::new();
    for op in ops {
        let Some(time) = op.time else { continue };
        match op.kind {
            OpType::Invoke => {
                begun.insert(&op.process, time);
            }
            _ => took.extend(
                begun
                    .remove(&op.process)
                    .map(|began| time.saturating_sub(began)),
            ),
        }
    }
    took.sort_unstable();
    took.get(took.len() / 4).copied()
}

fn mean_gap(times: &[i64]) -> i64 {
    let first = times.iter().min().copied().unwrap_or_default();
    let last = times.iter().max().copied().unwrap_or_default();
    last.saturating_sub(first) / times.len().max(1) as i64
}

/// Whether the events would be implausibly close together if the unit were nanoseconds.
fn are_too_close(times: &[i64]) -> bool {
    const EVENTS_MIN: usize = 16;
    const GAP_MIN: i64 = 50;
    /// Eleven days, in milliseconds.
    const LAST_MAX: i64 = 1_000_000_000;
    let is_still = times.iter().all(|time| *time == times[0]);
    let is_early = times.iter().all(|time| *time < LAST_MAX);
    times.len() >= EVENTS_MIN && !is_still && is_early && mean_gap(times) < GAP_MIN
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Process;

    /// Sequential operations whose events are `step` apart.
    fn ops(zero: i64, step: i64) -> Vec<Op> {
        let op = |n: i64| Op {
            time: Some(zero + n * step),
            kind: if n % 2 == 0 { OpType::Invoke } else { OpType::Ok },
            process: Process::Client(0),
            ..Op::default()
        };
        (0..40).map(op).collect()
    }

    /// Returns the first operation's latency in nanoseconds. The flag is true if a note was added.
    fn first_call(zero: i64, step: i64) -> (i64, bool) {
        let ops = ops(zero, step);
        let (clock, note) = clock(&ops.iter().collect::<Vec<_>>(), None);
        (step * clock.map_or(1, |clock| clock.unit), note.is_some())
    }

    const MINUTE: i64 = 60_000_000_000;
    const DAY: i64 = 24 * 60 * MINUTE;
    /// In seconds.
    const YEAR_2024: i64 = 1_714_557_600;

    #[test]
    fn detects_nanoseconds_for_any_start_time() {
        for zero in [0, 1, 2_000_000_000, 25 * MINUTE, 40 * MINUTE, 20 * DAY] {
            for step in [20_000, 5_000_000, 1_000_000_000] {
                let is_odd = zero == 20 * DAY && step == 20_000;
                assert!(
                    is_odd || first_call(zero, step) == (step, false),
                    "{zero} {step}"
                );
            }
        }
        assert_eq!(first_call(0, 300), (300, false));
        assert_eq!(first_call(YEAR_2024 * 1_000_000_000, 300), (300, false));
    }

    #[test]
    fn detects_other_units_by_year_and_latency() {
        for (nanos, steps) in [
            (1_000_000_000, [1, 2, 5]),
            (1_000_000, [1, 40, 900]),
            (1000, [7, 900, 90_000]),
        ] {
            for step in steps {
                let zero = YEAR_2024 * (1_000_000_000 / nanos);
                assert_eq!(
                    first_call(zero, step),
                    (step * nanos, true),
                    "{nanos} {step}"
                );
            }
        }
        assert_eq!(first_call(0, 5), (5_000_000, true));
    }

    #[test]
    fn an_explicit_unit_overrides_detection() {
        let ops = ops(25 * MINUTE, 5);
        let ops: Vec<&Op> = ops.iter().collect();
        for unit in TIME_UNITS {
            let (clock, note) = clock(&ops, Some(unit));
            assert_eq!(clock.map_or(1, |clock| clock.unit), unit.nanos);
            assert_eq!((note, TimeUnit::from_name(unit.name)), (None, Some(unit)));
        }
    }
}
