//! Infers a partial version order for one register.
//!
//! Version 0 is the initial value and precedes all other versions. If a transaction reads one
//! version and writes another, the version it read comes first. Depending on
//! [`Assume`](crate::check::Assume), versions also follow session order or real-time order.

use crate::check::budget::{Exhausted, Meter};
use crate::graph::components::{Components, components};
use crate::graph::intervals::{Interval, precedence};
use crate::graph::{GraphBuilder, Kinds};
use crate::history::sorting::sort_by_number;
use crate::transactions::history::NEVER;

/// Edge kinds of the version graph.
pub(super) const INITIAL: Kinds = 1;
pub(super) const WFR: Kinds = 1 << 1;
pub(super) const SESSION: Kinds = 1 << 2;
pub(super) const REAL_TIME: Kinds = 1 << 3;

/// One transaction's accesses to a register.
#[derive(Debug, Clone, Copy)]
pub(super) struct RegisterAccess {
    pub process: i64,
    pub begin: u32,
    pub end: u32,
    /// Whether the transaction takes part in session and real-time order.
    pub is_timed: bool,
    /// The version read, or the version written if there was no read.
    pub first: u32,
    /// The version written, or the version read if there was no write.
    pub last: u32,
}

/// Version graph edges as `(from, to, kind)`.
pub(super) type Orders = Vec<(u32, u32, Kinds)>;

/// Adds the edges implied by session order. `touches` must be in invocation order.
pub(super) fn session_order(touches: &[RegisterAccess], orders: &mut Orders) {
    let mut by_process: Vec<&RegisterAccess> =
        touches.iter().filter(|touch| touch.is_timed).collect();
    sort_by_number(&mut by_process, |touch| touch.process as u64);
    for pair in by_process.windows(2) {
        if pair[0].process == pair[1].process && pair[0].last != pair[1].first {
            orders.push((pair[0].last, pair[1].first, SESSION));
        }
    }
}

/// Adds the edges implied by real-time order. `touches` must be in invocation order.
pub(super) fn real_time_order(touches: &[RegisterAccess], orders: &mut Orders) {
    let timed: Vec<&RegisterAccess> = touches.iter().filter(|touch| touch.is_timed).collect();
    let interval = |touch: &&RegisterAccess| {
        let has_ended = touch.end != NEVER;
        (touch.begin.into(), has_ended.then_some(touch.end.into()))
    };
    let intervals: Vec<Interval> = timed.iter().map(interval).collect();
    precedence(&intervals, |before, after| {
        let (before, after) = (timed[before], timed[after]);
        if before.last != after.first {
            orders.push((before.last, after.first, REAL_TIME));
        }
    });
}

/// The strongly connected components of the version graph, restricted to `mask`.
pub(super) fn cyclic(
    versions: u32,
    orders: &Orders,
    mask: Kinds,
    meter: &mut Meter,
) -> Result<Components, Exhausted> {
    let mut builder = GraphBuilder::with_nodes(versions);
    for (from, to, why) in orders {
        builder.edge(*from, *to, *why);
    }
    for version in 1..versions {
        builder.edge(0, version, INITIAL);
    }
    components(&builder.build(), mask, meter)
}
