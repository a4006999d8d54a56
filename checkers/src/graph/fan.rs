//! Connects every source to every target in linear space.
//!
//! A transaction that reads and overwrites a value is both a source and a target. If all edges went
//! through one waypoint, that transaction would depend on itself. So each target gets two
//! waypoints: one reaches it and all earlier targets, the other reaches it and all later targets.
//! The transaction uses its neighbours' waypoints to reach every target but itself.

use rustc_hash::FxHashMap;

use super::{GraphBuilder, Kinds, Node, THROUGH};

/// The maximum number of source-target pairs for which direct edges are cheaper than waypoints.
const DIRECT_PAIRS_MAX: usize = 16;

/// Connects each source to all targets, using that source's edge kind. Targets must be distinct.
pub(crate) fn fan(builder: &mut GraphBuilder, sources: &[(Node, Kinds)], targets: &[Node]) {
    let few = targets.len() == 1 || sources.len() == 1;
    if few || sources.len() * targets.len() <= DIRECT_PAIRS_MAX {
        for (source, kind) in sources {
            for target in targets {
                builder.edge(*source, *target, *kind);
            }
        }
        return;
    }
    let count = targets.len() as u32;
    let before = builder.add_nodes(count);
    let after = builder.add_nodes(count);
    for (at, target) in (0..count).zip(targets) {
        builder.edge(before + at, *target, THROUGH);
        builder.edge(after + at, *target, THROUGH);
        if at > 0 {
            builder.edge(before + at, before + at - 1, THROUGH);
            builder.edge(after + at - 1, after + at, THROUGH);
        }
    }
    let places: FxHashMap<Node, u32> = targets.iter().copied().zip(0..).collect();
    for (source, kind) in sources {
        match places.get(source) {
            None => builder.edge(*source, after, *kind),
            Some(&place) => {
                if place > 0 {
                    builder.edge(*source, before + place - 1, *kind);
                }
                if place + 1 < count {
                    builder.edge(*source, after + place + 1, *kind);
                }
            }
        }
    }
}
