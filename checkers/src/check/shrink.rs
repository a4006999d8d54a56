//! Minimizes counterexamples by delta debugging (Zeller & Hildebrandt, *Simplifying and isolating
//! failure-inducing input*, IEEE TSE 2002).
//!
//! A unit is an operation or a transaction. Two kinds of removal keep a valid history valid:
//! removing a whole key, and removing a unit together with all reads of the values it wrote.
//!
//! Shrinking starts with the units named in a finding, plus the writers of the values they read.
//! If this set does not reproduce the anomaly, the next candidate is the set of all units on the
//! same keys. The last resort is the whole history. Units are then removed as long as the anomaly
//! remains. If shrinking reaches one of its limits, the counterexample may not be minimal.
//!
//! The linearizability checker has [its own method](crate::linearizable). It marks operations as
//! optional instead of removing them, because a removal could make a correct result look wrong.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;
use serde_json::{Value as Json, json};

use crate::check::budget::Budget;
use crate::check::report::{Basis, Finding};
use crate::history::Span;
use crate::history::Value;

pub(crate) const FINDINGS_SHRUNK_MAX: usize = 4;
/// The maximum number of units in a starting set. Larger sets take too long to shrink.
pub(crate) const UNITS_MAX: usize = 600;
/// The maximum number of sub-histories checked for one finding.
const TRIES_MAX: usize = 300;
/// The step limit for checking one sub-history.
pub(crate) const STEPS_MAX: u64 = 1 << 18;

/// A history whose sub-histories can be checked on their own.
pub(crate) trait Shrinkable {
    fn units(&self) -> u32;

    fn span(&self, unit: u32) -> Span;

    fn touched(&self, unit: u32) -> Vec<u32>;

    /// The key's display name, or `None` if the history has a single object.
    fn key_name(&self, key: u32) -> Option<String>;

    /// Returns the units in `story` and all units that they transitively read from, in ascending
    /// order. Reads of keys outside `keys` are ignored. Returns `None` if there are too many units.
    fn with_sources(&self, story: &[u32], keys: &[u32]) -> Option<Vec<u32>>;
}

/// Tests whether the sub-history of these units and keys shows the anomaly.
type Shows<'a> = &'a dyn Fn(&[u32], &[u32], &Budget) -> Option<bool>;

/// The units and keys that shrinking starts from. Both lists are sorted.
type Start = (Vec<u32>, Vec<u32>);

/// Returns the units reachable from `open`, sorted, or `None` if there are too many to shrink.
pub fn reached<S: IntoIterator<Item = u32>>(
    mut open: Vec<u32>,
    from: impl Fn(u32) -> S,
) -> Option<Vec<u32>> {
    let mut all = BTreeSet::new();
    while let Some(unit) = open.pop() {
        if all.insert(unit) {
            open.extend(from(unit));
        }
        if all.len() > UNITS_MAX {
            return None;
        }
    }
    Some(all.into_iter().collect())
}

/// Returns the minimal counterexample for a finding about `events`, as JSON. `more` lists extra
/// units that may be needed. `shows` tests a sub-history for the anomaly; see [`Minimal::of`].
pub(crate) fn minimal(
    history: &dyn Shrinkable,
    events: &[u64],
    more: Vec<u32>,
    budget: &Budget,
    shows: Shows,
) -> Option<Json> {
    let events: FxHashSet<u64> = events.iter().copied().collect();
    let units = || 0..history.units();
    let mut story = more;
    story.extend(units().filter(|unit| events.contains(&history.span(*unit).completed)));
    story.sort_unstable();
    story.dedup();
    let touched: Vec<Vec<u32>> = story.iter().map(|unit| history.touched(*unit)).collect();
    let keys = shared_keys(&touched);
    let is_on_them = |unit: &u32| {
        let touched = history.touched(*unit);
        touched.iter().any(|key| keys.binary_search(key).is_ok())
    };
    let keys_of = |units: &[u32]| {
        let mut keys: Vec<u32> = units.iter().flat_map(|u| history.touched(*u)).collect();
        keys.sort_unstable();
        keys.dedup();
        keys
    };
    let starts: [&dyn Fn() -> Option<Start>; 3] = [
        &|| Some((history.with_sources(&story, &keys)?, keys.clone())),
        &|| {
            let on_them = units().filter(is_on_them).take(UNITS_MAX + 1);
            Some((on_them.collect(), keys.clone()))
        },
        &|| {
            let all: Vec<u32> = units().take(UNITS_MAX + 1).collect();
            let keys = keys_of(&all);
            Some((all, keys))
        },
    ];
    starts.iter().find_map(|start| {
        let (units, keys) = start()?;
        let minimal = Minimal::of(units, budget, |kept, budget| shows(kept, &keys, budget))?;
        let kept = &minimal.kept;
        let touched = keys_of(kept);
        let named = keys.iter().filter(|key| touched.binary_search(key).is_ok());
        let named: Vec<String> = named.filter_map(|key| history.key_name(*key)).collect();
        let spans = kept.iter().map(|unit| history.span(*unit));
        let ops = spans.flat_map(|span| [span.invoked, span.completed]);
        Some(minimal.json(ops, &named))
    })
}

/// Makes a finding list all calls of its minimal example, or else say that it needs further ones.
pub(crate) fn cite_minimal(history: &dyn Shrinkable, finding: &mut Finding) {
    let minimal = finding.details["minimal"]["ops"].as_array();
    let Some(minimal) = minimal.filter(|it| it.len() <= 2 * Finding::MINIMAL_LISTED_MAX) else {
        return finding.rest_on(Some(Basis::OtherResponses));
    };
    let mut lacking = BTreeSet::from_iter(minimal.iter().filter_map(Json::as_u64));
    lacking.retain(|it| !finding.ops.contains(it));
    let ends = (0..history.units()).map(|unit| history.span(unit).completed);
    finding
        .ops
        .splice(..0, ends.filter(|it| lacking.remove(it)));
}

/// A sub-history that still shows the anomaly.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Minimal {
    /// The IDs of the remaining operations or transactions.
    pub kept: Vec<u32>,
    /// Whether every unit is known to be necessary. False if shrinking reached a limit first.
    pub is_least: bool,
}

impl Minimal {
    /// Shrinks `kept`. Returns `None` if `kept` is too large or does not show the anomaly. The
    /// `shows` callback returns `None` when its budget runs out.
    pub fn of(
        mut kept: Vec<u32>,
        whole: &Budget,
        shows: impl Fn(&[u32], &Budget) -> Option<bool>,
    ) -> Option<Minimal> {
        let budget = Budget {
            steps: whole.steps.min(STEPS_MAX),
            ..*whole
        };
        // Check the time limit here, because a short search may finish without checking it.
        let in_time = |kept: &[u32]| {
            let meter = budget.meter();
            meter.check_clock().ok().filter(|()| meter.may_shrink())?;
            shows(kept, &budget)
        };
        if kept.len() > UNITS_MAX || in_time(&kept) != Some(true) {
            return None;
        }
        let mut tries = TRIES_MAX;
        let is_least = least(&mut kept, &mut |kept| {
            tries = tries.checked_sub(1)?;
            in_time(kept)
        });
        let is_least = is_least.is_some();
        Some(Minimal { kept, is_least })
    }

    /// The `minimal` field of a finding's details.
    pub fn json(&self, ops: impl IntoIterator<Item = u64>, keys: &[String]) -> Json {
        minimal_json(ops.into_iter().collect(), keys, self.is_least)
    }
}

/// The minimal counterexample for an impossible read: the read and its writer, if any.
pub(crate) fn of_read(writer: Option<Span>, reader: Span, key: &Value) -> Json {
    let spans = writer.into_iter().chain([reader]);
    let key = (!key.is_nil()).then(|| key.to_string());
    let ops = spans.flat_map(|span| [span.invoked, span.completed]);
    minimal_json(ops.collect(), key.as_slice(), true)
}

fn minimal_json(mut ops: Vec<u64>, keys: &[String], is_least: bool) -> Json {
    ops.sort_unstable();
    ops.dedup();
    let mut json = json!({ "ops": ops, "is_least": is_least });
    if !keys.is_empty() {
        json["keys"] = keys.into();
    }
    json
}

/// Returns the sorted keys shared by two or more units. Given one unit, returns all its keys.
fn shared_keys(units: &[Vec<u32>]) -> Vec<u32> {
    let enough = units.len().min(2);
    let mut touches: Vec<u32> = Vec::new();
    for keys in units {
        let mut keys = keys.clone();
        keys.sort_unstable();
        keys.dedup();
        touches.extend(keys);
    }
    touches.sort_unstable();
    let same = touches.chunk_by(|a, b| a == b);
    same.filter(|same| same.len() >= enough)
        .map(|same| same[0])
        .collect()
}

/// Removes smaller and smaller chunks from `kept`, as long as `suffices` accepts the remainder.
/// Stops and returns `None` if `suffices` returns `None`. `kept` holds the last accepted set.
pub fn least<T: Clone>(
    kept: &mut Vec<T>,
    suffices: &mut dyn FnMut(&[T]) -> Option<bool>,
) -> Option<()> {
    let mut size = kept.len().div_ceil(2);
    loop {
        let before = kept.len();
        let mut at = 0;
        while at < kept.len() {
            let chunk = at..kept.len().min(at + size);
            let without = [&kept[..chunk.start], &kept[chunk.end..]].concat();
            if suffices(&without)? {
                *kept = without;
            } else {
                at = chunk.end;
            }
        }
        // Repeat until nothing changes: removing one item can make an earlier one unnecessary.
        if size <= 1 && kept.len() == before {
            return Some(());
        }
        size = size.div_ceil(2);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_shrunk_set_is_minimal(
            needed in prop::collection::vec(0u8..40, 0..6),
            count in 0u8..40,
        ) {
            let is_enough = |kept: &[u8]| needed.iter().all(|n| *n >= count || kept.contains(n));
            let mut kept: Vec<u8> = (0..count).collect();
            prop_assert_eq!(least(&mut kept, &mut |kept| Some(is_enough(kept))), Some(()));
            let mut expected: Vec<u8> = needed.into_iter().filter(|n| *n < count).collect();
            expected.sort_unstable();
            expected.dedup();
            prop_assert_eq!(kept, expected);
        }
    }

    #[test]
    fn interrupted_shrinking_keeps_a_sufficient_set() {
        let mut kept: Vec<u8> = (0..32).collect();
        let mut left = 3;
        let ended = least(&mut kept, &mut |kept| {
            left -= 1;
            (left >= 0).then(|| kept.contains(&31))
        });
        assert_eq!(ended, None);
        assert!(kept.contains(&31) && kept.len() < 32);
    }
}
