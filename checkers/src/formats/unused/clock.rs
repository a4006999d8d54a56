//! Tells whether an unused field could hold the times of events, and would change their order.

use std::ops::Range;

use rustc_hash::FxHashMap;

use super::Event;
use crate::formats::lexicon;
use crate::formats::times::{HOUR_NS, PER_NANOSECOND, Written};
use crate::history::Value;

/// The seconds from 1970 to the years 2001 and 2096.
const EPOCH_SECONDS: Range<i64> = 1_000_000_000..4_000_000_000;

/// What the values of one field have shown so far, in the order of the file.
#[derive(Debug, Clone, Default)]
pub(super) struct Clock {
    /// A field that is named like a clock may be coarse, and may step back.
    has_name_of_clock: bool,
    /// The last value of each client.
    latest: FxHashMap<i64, i128>,
    first: Option<i128>,
    last: Option<i128>,
    last_start: Option<i128>,
    first_of_day: Option<i64>,
    has_ends: bool,
    /// Whether a value was no time, or lay before its client's last one.
    is_ruled_out: bool,
    /// Whether the value has grown during a call, which the number of a call does not.
    has_advanced: bool,
    /// Whether clients began with different values, or took other steps than 1. If not, each counts
    /// its own events.
    is_shared: bool,
    /// Whether invocations have different values, unlike the time since a call began.
    has_other_starts: bool,
    has_gone_back: bool,
    /// Whether an invocation has whole seconds since 1970 that lie before those of an earlier one.
    has_earlier_second: bool,
}

impl Clock {
    pub fn named(name: &str) -> Clock {
        Clock {
            has_name_of_clock: lexicon::is_clock(name),
            ..Clock::default()
        }
    }

    pub fn see(&mut self, event: Event, value: &Value) {
        self.has_ends |= !event.begins;
        if self.is_ruled_out {
            return;
        }
        let Some(time) = Written::of(value).map(|time| self.near_first(time).exact(1)) else {
            self.is_ruled_out = true;
            return;
        };
        let first = *self.first.get_or_insert(time);
        self.has_gone_back |= self.last.replace(time).is_some_and(|last| time < last);
        if event.begins {
            let is_earlier = self
                .last_start
                .replace(time)
                .is_some_and(|last| time < last);
            let is_second = value.as_int().is_some_and(|n| EPOCH_SECONDS.contains(&n));
            self.has_earlier_second |= is_earlier && is_second;
            self.has_other_starts |= time != first;
        }
        if !self.has_name_of_clock {
            let before = self.latest.insert(event.client, time);
            self.is_shared |= time != before.map_or(first, |before| before + PER_NANOSECOND);
            self.is_ruled_out = before.is_some_and(|before| time < before);
            self.has_advanced |= !event.begins && before.is_some_and(|before| before < time);
        }
    }

    pub fn is_unseen(&self) -> bool {
        !self.has_ends && !self.is_ruled_out && self.first.is_none()
    }

    pub fn has_only_starts(&self) -> bool {
        !self.is_ruled_out && self.last_start.is_some() && !self.has_ends
    }

    pub fn has_only_ends(&self) -> bool {
        !self.is_ruled_out && self.last_start.is_none()
    }

    /// Whether the field could be a clock that disagrees with the order of the file.
    pub fn could_reorder(&self) -> bool {
        let is_fine = self.has_advanced && self.is_shared && self.has_other_starts;
        let is_clock = self.has_name_of_clock || is_fine || self.has_earlier_second;
        !self.is_ruled_out
            && is_clock
            && self.has_gone_back
            && self.has_ends
            && !self.has_only_ends()
    }

    /// Counts a time of day from the first one, because the history may pass midnight.
    fn near_first(&mut self, time: Written) -> Written {
        const HALF_DAY: i64 = 12 * HOUR_NS;
        let Written::OfDay(nanos) = time else {
            return time;
        };
        let first = *self.first_of_day.get_or_insert(nanos);
        Written::Nanoseconds((nanos - first + HALF_DAY).rem_euclid(2 * HALF_DAY))
    }
}

#[cfg(test)]
mod tests {
    use super::super::End;
    use super::*;

    /// Client 0 makes two calls, and then client 1 makes one.
    fn could_reorder(name: &str, values: [&str; 6]) -> bool {
        let mut field = Clock::named(name);
        for (number, value) in (0..).zip(values) {
            let begins = number % 2 == 0;
            let event = Event {
                client: number / 4,
                f: "read",
                begins,
                end: if begins { End::NotYet } else { End::NoSuccess },
                time: None,
                holds_keys: false,
                key: None,
                data: None,
            };
            field.see(event, &Value::str(value));
        }
        field.could_reorder()
    }

    #[test]
    fn only_a_clock_that_goes_back_between_clients_could_reorder() {
        assert!(could_reorder("wall", ["1", "1", "2", "2", "1", "1"]));
        assert!(could_reorder("x", ["1", "2", "5", "6", "3", "4"]));
        let night = [
            "23:59:57", "23:59:58", "00:00:01", "00:00:02", "23:59:59", "00:00:00",
        ];
        assert!(could_reorder("x", night));
        for (values, what) in [
            (["1", "2", "3", "4", "5", "6"], "the file's own order"),
            (["1", "1", "2", "2", "1", "1"], "the numbers of calls"),
            (["1", "2", "3", "4", "1", "2"], "a client's own numbers"),
            (["1", "9", "5", "6", "3", "4"], "a measurement"),
            (["1", "2", "5", "6", "3", "red"], "text"),
        ] {
            assert!(!could_reorder("x", values), "{what}");
        }
    }
}
