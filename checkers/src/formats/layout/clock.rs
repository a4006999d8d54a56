//! Reads the times of a table. All of them share one unit, so that they keep their order.

use super::refusal::{Refusal, Settled};
use super::roles::Roles;
use super::table::{Col, Row, Table};
use crate::formats::lexicon::{Role, plain};
use crate::formats::map::Map;
use crate::formats::times::{self, Dates, HOUR_NS, Unordered, Written};

#[derive(Debug)]
pub(super) struct Clock {
    /// The nanoseconds per unit of each role, in the order of `ROLES`.
    units: [i64; 4],
    /// The unit of the fields whose names give none. `None` if they are whole numbers, whose unit
    /// is guessed later.
    pub unit: Option<i64>,
    pub duration_unit: DurationUnit,
    /// Whether times of day before noon belong to the second day.
    passes_midnight: bool,
    /// Whether a call from 0 to 0 returned within the clock's first tick.
    may_end_at_zero: bool,
    dates: Dates,
}

/// What tells the unit of the durations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DurationUnit {
    /// The file or the map names it, or all times count the ticks of one clock.
    Known,
    /// It is a guess, which `unit=` changes.
    Separate,
    /// It is that of times since 1970, and `unit=` changes both.
    Shared,
}

/// The times of a call, in attoseconds.
pub(super) struct Span {
    pub start: i128,
    /// `None` if the call never returned.
    pub end: Option<i128>,
}

const ROLES: [Role; 4] = [Role::Start, Role::End, Role::Duration, Role::Time];

/// The kinds of times in a table.
#[derive(Default)]
struct Seen {
    has_fractions: bool,
    /// Whether moments, and whether durations, are written with their units.
    has_dates: bool,
    has_spelled_durations: bool,
    earliest: Option<i64>,
    /// A record with a time of day in each hour.
    hours: [Option<Row>; 24],
    /// The first date with the year last, and a record with another such day.
    first_day: Option<Unordered>,
    other_day: Option<Row>,
    /// For each order of day and month, a record whose date does not exist in it.
    misfits: [Option<Row>; 2],
}

impl Seen {
    fn add(&mut self, time: Written, role: Role, row: Row) {
        match time {
            Written::Number { whole, fraction } => {
                self.has_fractions |= fraction != 0;
                if role != Role::Duration && whole > 0 {
                    self.earliest = Some(self.earliest.unwrap_or(whole).min(whole));
                }
            }
            _ if role == Role::Duration => self.has_spelled_durations = true,
            Written::Nanoseconds(_) => self.has_dates = true,
            Written::Unordered(date) => {
                self.has_dates = true;
                if self.first_day.get_or_insert(date).numbers != date.numbers {
                    self.other_day.get_or_insert(row);
                }
                for dates in Dates::ALL.into_iter().filter(|it| date.read(*it).is_none()) {
                    self.misfits[dates as usize].get_or_insert(row);
                }
            }
            Written::OfDay(nanos) => {
                self.has_dates = true;
                self.hours[(nanos / HOUR_NS).min(23) as usize] = Some(row);
            }
        }
    }

    /// The order of day and month. Within a single day, it does not matter.
    fn dates(&self, table: &Table) -> Settled<Dates> {
        let allowed = table.map.dates.map_or(Dates::ALL.to_vec(), |it| vec![it]);
        let misfit = |dates: &Dates| self.misfits[*dates as usize];
        let fitting: Vec<Dates> = allowed
            .iter()
            .copied()
            .filter(|it| misfit(it).is_none())
            .collect();
        let is_short = self.first_day.is_some_and(Unordered::has_short_year);
        let is_open = table.map.dates.is_none() && (fitting.len() > 1 || is_short);
        match (fitting.first(), self.other_day.filter(|_| is_open)) {
            (Some(dates), None) => Ok(*dates),
            (Some(_), Some(row)) => {
                let words = [
                    "a date that can be read in two ways",
                    "to know which is the day",
                ];
                let choices = fitting.into_iter().map(|dates| Map {
                    dates: Some(dates),
                    ..Map::default()
                });
                Err(Refusal::of(table, row, words, choices))
            }
            (None, _) => {
                let row = allowed.iter().filter_map(misfit).max().unwrap_or_default();
                let words = [
                    "a date with day and month in the other order",
                    "one order in all dates, and in --map dates=",
                ];
                Err(Refusal::of(table, row, words, []))
            }
        }
    }

    /// Times of day pass midnight if they lie on both sides of it, and none is between 6 and 18.
    fn passes_midnight(&self, table: &Table) -> Settled<bool> {
        let any = |hours: &[Option<Row>]| hours.iter().any(Option::is_some);
        if !any(&self.hours[6..18]) {
            return Ok(any(&self.hours[..6]) && any(&self.hours[18..]));
        }
        let words = [
            "times of day around the clock",
            "dates, to tell the days apart",
        ];
        let around = self.hours[23].and(self.hours[0]);
        around.map_or(Ok(false), |row| Err(Refusal::of(table, row, words, [])))
    }
}

impl Clock {
    pub fn infer(table: &Table, roles: &Roles) -> Settled<Clock> {
        let named = |role| {
            let unit = times::named(&plain(&table.columns[roles.one(role)?].name)).1;
            (unit > 0).then_some(unit)
        };
        let mut seen = Seen::default();
        for role in ROLES {
            let Some(column) = roles.one(role) else {
                continue;
            };
            for row in 0..table.len() {
                if let Some(time) = written(table, row, column)? {
                    seen.add(time, role, row);
                }
            }
        }
        let asked = table.map.unit.map(|(_, unit)| unit);
        let moments = [Role::Start, Role::End, Role::Time];
        let has_lengths = seen.has_spelled_durations || named(Role::Duration).is_some();
        let has_scale = seen.has_fractions || seen.has_dates || has_lengths;
        let guessed = has_scale.then(|| times::unit_of_fractions(seen.earliest.unwrap_or(0)));
        let unit = asked.or(moments.into_iter().find_map(named));
        if unit.is_none() && !seen.has_dates && has_lengths {
            let words = ["a start without a unit", "one, to add the duration to it"];
            let choices = times::UNITS.map(|unit| Map {
                unit: Some(unit),
                ..Map::default()
            });
            return Err(Refusal::of(table, 0, words, choices));
        }
        let duration_unit = if has_lengths || asked.is_some() {
            DurationUnit::Known
        } else if seen.has_dates || unit.is_some() {
            DurationUnit::Separate
        } else if seen.earliest >= Some(times::YEAR_2010) {
            DurationUnit::Shared
        } else {
            DurationUnit::Known
        };
        let unit = unit.or(guessed);
        let mut clock = Clock {
            units: ROLES.map(|role| named(role).or(unit).unwrap_or(1)),
            unit,
            duration_unit,
            passes_midnight: seen.passes_midnight(table)?,
            may_end_at_zero: false,
            dates: seen.dates(table)?,
        };
        clock.may_end_at_zero = clock.is_zero_a_time(table, roles);
        Ok(clock)
    }

    /// An end of 0 is a time if only calls that start at 0 have it, and the clock is so coarse that
    /// other times are equal too.
    fn is_zero_a_time(&self, table: &Table, roles: &Roles) -> bool {
        let exact = |row, role| self.exact((table, roles), row, role);
        let at_zero = (0..table.len()).filter(|row| exact(*row, Role::End) == Some(0));
        let at_zero: Vec<Row> = at_zero.collect();
        if at_zero.is_empty() || at_zero.iter().any(|row| exact(*row, Role::Start) > Some(0)) {
            return false;
        }
        let both = |row| [Role::Start, Role::End].map(|role| exact(row, role));
        let mut all: Vec<i128> = (0..table.len()).flat_map(both).flatten().collect();
        all.sort_unstable();
        all.windows(2).filter(|pair| pair[0] == pair[1]).count() > 1
    }

    /// The nanoseconds that a number in a field with this role counts.
    pub fn unit_of(&self, role: Role) -> i64 {
        let place = ROLES.iter().position(|known| *known == role);
        place.map_or(1, |place| self.units[place])
    }

    /// A time in attoseconds.
    pub fn exact(&self, (table, roles): (&Table, &Roles), row: Row, role: Role) -> Option<i128> {
        let time = match Written::of(roles.cell(table, row, role)?)? {
            Written::OfDay(nanos)
                if self.passes_midnight && role != Role::Duration && nanos < 12 * HOUR_NS =>
            {
                Written::Nanoseconds(nanos + 24 * HOUR_NS)
            }
            Written::Unordered(date) => Written::Nanoseconds(date.read(self.dates)?),
            time => time,
        };
        Some(time.exact(self.unit_of(role)))
    }

    /// A call that never returned has no end, or one that is zero, negative or the largest integer.
    pub fn span(&self, (table, roles): (&Table, &Roles), row: Row) -> Settled<Span> {
        let exact = |role| self.exact((table, roles), row, role);
        let refuse = |words| Refusal::of(table, row, words, []);
        let length = exact(Role::Duration).filter(|length| *length >= 0);
        let from_end = || Some(exact(Role::End)?.saturating_sub(length?));
        let start = exact(Role::Start).or_else(from_end);
        let start = start.ok_or_else(|| refuse(["an operation without a start", "a time"]))?;
        let is_endless = roles
            .cell(table, row, Role::End)
            .and_then(Written::of)
            .is_some_and(|end| {
                matches!(
                    end,
                    Written::Number {
                        whole: i64::MAX,
                        ..
                    }
                )
            });
        let may_be_early = start < 0 || self.may_end_at_zero;
        let is_time = |end: &i128| !is_endless && (*end > 0 || may_be_early && *end >= start);
        let end = exact(Role::End).filter(is_time);
        match end.or(length.map(|length| start.saturating_add(length))) {
            Some(end) if end < start => Err(refuse([
                "an operation that ends before it starts",
                "both times from one clock",
            ])),
            end => Ok(Span { start, end }),
        }
    }
}

fn written(table: &Table, row: Row, column: Col) -> Settled<Option<Written>> {
    let Some(value) = table.cell(row, column).filter(|v| v.as_name() != Some("")) else {
        return Ok(None);
    };
    Written::of(value)
        .map(Some)
        .ok_or_else(|| Refusal::of_time(table, row, column))
}
