//! Notices that an ignored field could hold the times of events, and would change their order.

use rustc_hash::FxHashMap;

use super::lexicon;
use super::times::{HOUR_NS, Written};
use crate::history::{Process, Value};

/// What the values of one field have shown so far, in the order of the file.
#[derive(Debug, Default)]
pub(super) struct PossibleTime {
    /// A field that is named like a clock may be coarse, and may step back.
    has_name_of_clock: bool,
    /// The last value of each client.
    latest: FxHashMap<Process, i128>,
    last: Option<i128>,
    first_of_day: Option<i64>,
    /// Whether a value was no time, or lay before its client's last one.
    is_ruled_out: bool,
    /// Whether the value has grown during a call, which the number of a call does not.
    has_advanced: bool,
    has_gone_back: bool,
}

impl PossibleTime {
    pub fn named(name: &str) -> PossibleTime {
        PossibleTime {
            has_name_of_clock: lexicon::is_clock(name),
            ..PossibleTime::default()
        }
    }

    pub fn see(&mut self, client: &Process, is_completion: bool, value: &Value) {
        if self.is_ruled_out {
            return;
        }
        let Some(time) = Written::of(value).map(|time| self.near_first(time).exact(1)) else {
            self.is_ruled_out = true;
            return;
        };
        self.has_gone_back |= self.last.replace(time).is_some_and(|last| time < last);
        if !self.has_name_of_clock {
            let before = self.latest.insert(client.clone(), time).unwrap_or(time);
            self.is_ruled_out = time < before;
            self.has_advanced |= is_completion && before < time;
        }
    }

    /// Whether the field could be a clock that disagrees with the order of the file.
    pub fn could_reorder(&self) -> bool {
        !self.is_ruled_out && (self.has_name_of_clock || self.has_advanced) && self.has_gone_back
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
    use super::*;

    /// Client 0 makes two calls, and then client 1 makes one.
    fn could_reorder(name: &str, values: [&str; 6]) -> bool {
        let mut field = PossibleTime::named(name);
        for (event, value) in (0..).zip(values) {
            field.see(
                &Process::Client(event / 4),
                event % 2 == 1,
                &Value::str(value),
            );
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
            (["1", "9", "5", "6", "3", "4"], "a measurement"),
            (["1", "2", "5", "6", "3", "red"], "text"),
        ] {
            assert!(!could_reorder("x", values), "{what}");
        }
    }
}
