//! Doubts the times of calls that have only one moment and a duration. The duration may have
//! another unit than the moment, and either may have been rounded.

use rustc_hash::FxHashMap;

use super::calls::Calls;
use super::clock::{Clock, DurationUnit};
use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::Table;
use crate::formats::arrangement::{Tick, Timed};
use crate::formats::lexicon::Role;
use crate::formats::map::{EXACT, Map, ROUNDED, Rival};
use crate::formats::times::{PER_NANOSECOND, UNITS};

/// Fewer calls may well all overlap.
const OVERLAPPING_MIN: usize = 3;
/// So many calls have been measured, and their round times are no example's.
const MEASURED_MIN: usize = 32;

struct Measured {
    client: i64,
    moment: Tick,
    duration: Tick,
}

pub(super) struct Durations {
    /// The role of the moment.
    role: Role,
    calls: Vec<Measured>,
    /// The precision of the moments, and that of the durations.
    moment_tick: Tick,
    duration_tick: Tick,
}

/// The longest unit of time, up to `longest`, in which all these are whole numbers.
fn tick(times: impl Iterator<Item = Tick> + Clone, longest: i64) -> Tick {
    let units = UNITS.into_iter().filter(|(_, unit)| *unit <= longest);
    let mut ticks = units.map(|(_, unit)| Tick::from(unit) * PER_NANOSECOND);
    let fitting = ticks.find(|tick| times.clone().all(|time| time % tick == 0));
    fitting.unwrap_or(1)
}

fn extent(calls: &[&Measured]) -> Tick {
    let moments = calls.iter().map(|call| call.moment);
    let ends = moments.clone().max().zip(moments.min());
    ends.map_or(0, |(last, first)| last.saturating_sub(first))
}

impl Durations {
    pub fn of((table, roles): (&Table, &Roles), calls: &Calls, clock: &Clock) -> Option<Durations> {
        let role = match [Role::Start, Role::End].map(|role| roles.has(role)) {
            _ if roles.are_events || !roles.has(Role::Duration) => return None,
            [true, false] => Role::Start,
            [false, true] => Role::End,
            _ => return None,
        };
        let measured = calls.all.iter().filter_map(|call| {
            let exact = |role| clock.exact((table, roles), call.asked()?, role);
            Some(Measured {
                client: if calls.lack_clients { call.asked?.into() } else { call.client },
                moment: exact(role)?,
                duration: exact(Role::Duration).filter(|duration| *duration >= 0)?,
            })
        });
        let calls = Vec::from_iter(measured);
        let longest = clock.unit_of(Role::Duration);
        Some(Durations {
            role,
            moment_tick: tick(calls.iter().map(|call| call.moment), i64::MAX),
            duration_tick: tick(calls.iter().map(|call| call.duration), longest),
            calls,
        })
    }

    /// Whether the clients can have made their calls one at a time, and not all of them at once, if
    /// the durations are longer by this factor.
    fn is_possible(&self, factor: f64) -> bool {
        let mut of_clients = FxHashMap::<i64, Vec<&Measured>>::default();
        for call in &self.calls {
            of_clients.entry(call.client).or_default().push(call);
        }
        let (mut busy, mut available) = (0.0, 0.0);
        for calls in of_clients.values() {
            let durations = calls.iter().map(|call| call.duration as f64);
            busy += durations.clone().sum::<f64>() - durations.fold(0.0, f64::max);
            available += extent(calls) as f64 + self.moment_tick as f64;
        }
        let shortest = self.calls.iter().map(|call| call.duration).min();
        let whole = extent(&Vec::from_iter(&self.calls)) as f64 + self.moment_tick as f64;
        factor * busy <= 2.0 * available && factor * shortest.unwrap_or(0) as f64 <= whole
    }

    /// The readings with a longer unit. Refuses the file if the unit that was guessed is too long.
    fn with_other_units(&self, table: &Table, path: &str, clock: &Clock) -> Settled<Vec<Rival>> {
        if clock.duration_unit == DurationUnit::Known || self.calls.len() < OVERLAPPING_MIN {
            return Ok(Vec::new());
        }
        let guessed = clock.unit_of(Role::Duration);
        let with_unit = |unit| Map {
            unit: Some(unit),
            ..Map::default()
        };
        let is_separate = clock.duration_unit == DurationUnit::Separate;
        if !self.is_possible(1.0) {
            let found = format!("durations in `{path}` that make nearly all operations overlap");
            let words = [&*found, "to know their unit"];
            let mut refusal = Refusal::of(table, 0, words, UNITS.map(with_unit));
            if !is_separate {
                refusal.advice =
                    "add the unit to that name, as in `duration_ns`. If all times have \
                                  the same, name it, as in --map unit=ms"
                        .to_owned();
            }
            return Err(refusal);
        }
        let this = UNITS.into_iter().find(|(_, unit)| *unit == guessed);
        let longer = UNITS.into_iter().filter(|(_, unit)| {
            is_separate && *unit > guessed && self.is_possible(*unit as f64 / guessed as f64)
        });
        let rival = |unit| {
            Some(Rival {
                question: format!("which unit `{path}` has"),
                this: with_unit(this?),
                other: with_unit(unit),
                is_stricter: false,
            })
        };
        Ok(longer.filter_map(rival).collect())
    }

    fn may_be_rounded(&self) -> bool {
        let mut moments = Vec::from_iter(self.calls.iter().map(|call| call.moment));
        moments.sort_unstable();
        let has_ties = moments.windows(2).any(|pair| pair[0] == pair[1]);
        self.calls.iter().any(|call| call.duration == 0)
            || self.moment_tick > self.duration_tick && has_ties
            || self.moment_tick != self.duration_tick && self.calls.len() >= MEASURED_MIN
    }

    pub fn rivals(&self, (table, roles): (&Table, &Roles), clock: &Clock) -> Settled<Vec<Rival>> {
        let (name, column) = (Role::Duration.name(), roles.all(Role::Duration)[0]);
        let path = &table.columns[column].path;
        let mut rivals = self.with_other_units(table, path, clock)?;
        if table.map.meaning(name, "").is_none() && self.may_be_rounded() {
            rivals.push(Rival {
                question: format!("whether `{path}` and the times beside it were rounded"),
                this: Map::of_word(name, "", EXACT),
                other: Map::of_word(name, "", ROUNDED),
                is_stricter: false,
            });
        }
        Ok(rivals)
    }

    /// Makes each call as long as it may have been before its times were rounded down. It still
    /// does not overlap the calls that its client has made before and after it.
    pub fn lengthen(&self, calls: &mut [Timed], has_clients: bool) {
        let (tick, lost) = (self.moment_tick, self.duration_tick - 1);
        let floor = |time: Tick| time.saturating_sub(time.rem_euclid(tick));
        let moment = |call: &Timed| call.end.filter(|_| self.role == Role::End);
        let mut order = Vec::from_iter(0..calls.len());
        order.sort_by_key(|at| {
            (
                calls[*at].client,
                moment(&calls[*at]).unwrap_or(calls[*at].start),
            )
        });
        let written = calls.to_vec();
        for (place, at) in order.iter().copied().enumerate() {
            let Timed { start, end, .. } = written[at];
            let neighbor = |place: Option<usize>| {
                let other = written[*order.get(place?)?];
                (has_clients && other.client == written[at].client).then_some(other)
            };
            let Some(end) = end else {
                continue;
            };
            if self.role == Role::Start {
                let latest = floor(end.saturating_add(lost + tick - 1));
                let next = neighbor(Some(place + 1)).map(|next| next.start);
                let next = next.filter(|next| *next >= floor(end));
                calls[at].end = Some(latest.min(next.unwrap_or(latest)));
            } else {
                let earliest = floor(start.saturating_sub(lost));
                let last = neighbor(place.checked_sub(1)).and_then(|last| last.end);
                let last = last.filter(|last| *last < start.saturating_add(tick));
                calls[at].start = earliest.max(last.unwrap_or(earliest));
            }
        }
    }
}
