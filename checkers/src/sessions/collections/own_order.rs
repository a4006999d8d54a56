//! Checks that a single order explains a session's list reads across all keys.
//!
//! The order must extend session order (or causal order) and the element order of each list. Each
//! read must follow the appends it returns and precede the appends it misses. Such an order exists
//! iff these constraints are acyclic.

use super::history::{AddId, History, Read};
use crate::check::budget::{Exhausted, Meter};
use crate::graph::cycles::{Edge, shortest_of_any};
use crate::graph::{GraphBuilder, PROCESS, RW, THROUGH, WR, WW};
use crate::history::sorting::sort_by_numbers;

/// Finds a cycle in the session's constraints. Assumes that the session's reads of a key are all
/// prefixes of one list.
pub(super) fn cycle(
    history: &History,
    session: u32,
    mut builder: GraphBuilder,
    meter: &mut Meter,
) -> Result<Option<Vec<Edge>>, Exhausted> {
    let units = history.session(session);
    let mut reads: Vec<&Read> = units.flat_map(|unit| history.reads_of(unit)).collect();
    let rank = |read: &&Read| [read.key, history.shown(read).len() as u32];
    sort_by_numbers(&mut reads, rank);
    let unit_of = |add: &AddId| history.add(*add).unit;
    for same in reads.chunk_by(|a, b| a.key == b.key) {
        let longest = history.shown(same[same.len() - 1]);
        for pair in longest.windows(2) {
            meter.step(builder.bytes())?;
            builder.edge(unit_of(&pair[0]), unit_of(&pair[1]), WW);
        }
        let mut shown = longest.to_vec();
        shown.sort_unstable();
        let unshown = history.adds_of_key(same[0].key).iter();
        let unshown = unshown
            .filter(|it| shown.binary_search(it).is_err())
            .map(unit_of);
        let mut complete = None;
        for read in same {
            let length = history.shown(read).len();
            if let Some(last) = length.checked_sub(1) {
                builder.edge(unit_of(&longest[last]), read.unit, WR);
            }
            match longest.get(length) {
                Some(next) => builder.edge(read.unit, unit_of(next), RW),
                // A transaction does not precede its own append.
                None if history
                    .adds_of(read.unit)
                    .iter()
                    .any(|it| it.key == read.key) =>
                {
                    for later in unshown.clone().filter(|it| *it != read.unit) {
                        meter.step(builder.bytes())?;
                        builder.edge(read.unit, later, RW);
                    }
                }
                None => {
                    let behind = *complete.get_or_insert_with(|| builder.add_nodes(1));
                    builder.edge(read.unit, behind, RW);
                }
            }
        }
        if let Some(behind) = complete {
            for later in unshown {
                meter.step(builder.bytes())?;
                builder.edge(behind, later, THROUGH);
            }
        }
    }
    shortest_of_any(&builder.build(), history.units() as u32, meter)
}

pub(super) fn sessions(history: &History) -> GraphBuilder {
    let mut builder = GraphBuilder::with_nodes(history.units() as u32);
    for unit in 1..history.units() as u32 {
        if history.session_of(unit - 1) == history.session_of(unit) {
            builder.edge(unit - 1, unit, PROCESS);
        }
    }
    builder
}
