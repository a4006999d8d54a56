//! Tells whether a field has the time that each call took, in some unit.

use rustc_hash::FxHashMap;

use crate::formats::times::{PER_NANOSECOND, Written};
use crate::history::Value;

/// From a nanosecond to a second, and the same for times whose own unit is not known.
const POWERS: [u32; 7] = [0, 3, 6, 9, 12, 15, 18];
/// The most different lengths of calls that are remembered.
const LENGTHS_MAX: usize = 4096;

/// The units that fit all calls so far.
#[derive(Debug)]
pub(in crate::formats) struct Latency {
    units: Vec<i128>,
    longest: i128,
    by_length: FxHashMap<i128, i128>,
}

impl Default for Latency {
    fn default() -> Latency {
        Latency {
            units: POWERS.map(|power| 10_i128.pow(power)).into(),
            longest: 0,
            by_length: FxHashMap::default(),
        }
    }
}

impl Latency {
    /// Notes a call of this length, with the field's value. Returns whether some unit still fits.
    pub fn see(&mut self, length: i128, value: Option<&Value>) -> bool {
        let said = value.filter(|_| !self.units.is_empty());
        let said = said.and_then(Written::of).map(|time| time.exact(1));
        // It may have been rounded, or cut off, but then equal lengths have equal values.
        let said = said.filter(|said| self.by_length.get(&length).is_none_or(|own| own == said));
        self.units.retain(|unit| {
            let said = said.and_then(|said| said.checked_mul(*unit));
            said.is_some_and(|said| (-unit / 2..*unit).contains(&(length - said / PER_NANOSECOND)))
        });
        if let Some(said) = said.filter(|_| self.by_length.len() < LENGTHS_MAX) {
            self.by_length.insert(length, said);
        }
        self.longest = self.longest.max(length);
        !self.units.is_empty()
    }

    pub fn fits(&self) -> bool {
        self.units.iter().any(|unit| self.longest >= *unit)
    }
}
