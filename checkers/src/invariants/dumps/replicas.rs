//! Tells the harness whether to wait for a replica, before anything was learned from a reference
//! instance.

use std::collections::BTreeSet;

use super::ignored::{Ignore, Kind, Scope};
use super::learned::Ignored;
use super::names::names_field;
use super::recorded::Group;
use crate::Value;
use crate::history::json;

/// The places in the dumps at which waiting does not make the nodes agree.
#[derive(Debug, Clone, Default)]
pub struct LastingDifferences(BTreeSet<Place>);

/// A read, and a path in its response.
type Place = (String, String, Kind);

/// Where two nodes' dumps differ, apart from the declared differences.
fn places(declared: &[Ignore], dumps: [&Value; 2]) -> Vec<Place> {
    if dumps[0] == dumps[1] {
        return Vec::new();
    }
    let (ignored, group, [one, other]) =
        (Ignored::of(declared), Group::default(), dumps.map(json::of));
    let mut all = Vec::new();
    for (read, own) in one.as_object().into_iter().flatten() {
        let found = ignored.in_read(&group, read, [own, &other[read]], Scope::Nodes);
        all.extend(
            found
                .into_iter()
                .map(|own| (read.clone(), own.path, own.kind)),
        );
    }
    all
}

impl LastingDifferences {
    /// Whether the dumps differ in no other place.
    pub fn explain(&self, declared: &[Ignore], dumps: [&Value; 2]) -> bool {
        let found = places(declared, dumps);
        found.iter().all(|place| self.0.contains(place))
    }

    /// For dumps that still differ after all the waiting.
    pub fn add_all(&mut self, declared: &[Ignore], dumps: [&Value; 2]) {
        self.0.extend(places(declared, dumps));
    }

    /// For dumps that must show the same data, so that a field which differs is a time or the like.
    pub fn add_fields(&mut self, declared: &[Ignore], dumps: [&Value; 2]) {
        let found = places(declared, dumps).into_iter();
        (self.0).extend(found.filter(|(_, path, kind)| *kind == Kind::Value && names_field(path)));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_field_that_varies_does_not_end_the_wait_for_the_data() {
        let dump = |sum: u8, node: u8| {
            json::value(&json!({ "GET": { "sum": sum, "node": node } })).unwrap()
        };
        let mut lasting = LastingDifferences::default();
        assert!(!lasting.explain(&[], [&dump(5, 1), &dump(5, 2)]));
        lasting.add_fields(&[], [&dump(0, 1), &dump(0, 3)]);
        assert!(lasting.explain(&[], [&dump(5, 1), &dump(5, 2)]));
        assert!(!lasting.explain(&[], [&dump(5, 1), &dump(4, 2)]));
    }
}
