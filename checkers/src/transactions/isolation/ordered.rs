//! Checks weak isolation levels when the version order is known, as it is for lists.
//!
//! The observed versions of a key are totally ordered. Unobserved writes come last, in any order. A
//! read is *stale* if the level requires it to see a newer version. A level holds exactly when no
//! read is stale and the graph of session order, reads-from and version order is acyclic.
//!
//! The condition is necessary. The axiom requires a read's source (the writer that it read from) to
//! commit after every other visible write. For a stale read, one of those writes is newer.
//!
//! The condition is also sufficient. Take any topological order of the graph. A read's source is an
//! observed version, so every other visible write is either older or newer. The read is not stale,
//! so all those writes are older, as the axiom requires. The checker therefore needs no search.

use super::{Level, axioms, sessionless};
use crate::check::budget::{Exhausted, Meter};
use crate::sessions::causal::constraint::Constraint;
use crate::sessions::causal::convergence::{Overwritten, Violation};
use crate::sessions::causal::history::{History, INIT, UnitId};
use crate::sessions::causal::order::{self, Clocks, ranks};
use crate::sessions::causal::suspects::{self, knows};

/// Maximum number of stale reads that `in_sessions` reports.
const STALE_MAX: usize = 16;

/// Finds violations of `level`, other than reads that are invalid on their own. `versions` is the
/// version order, as sorted constraints.
pub(crate) fn violations(
    history: &History,
    level: Level,
    versions: &[Constraint],
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    let sorted = match order::sort(history, versions, meter)? {
        Ok(sorted) => sorted,
        Err(cycle) => return Ok(vec![Violation::CyclicConflicts(cycle)]),
    };
    let rank = ranks(&sorted);
    let demands = match level {
        Level::Causal if !history.has_session_order() => {
            let mut newer = Vec::new();
            let mut stale = sessionless::sweep(history, &sorted, &rank, &mut newer, meter)?;
            stale.extend(newer.iter().map(stale_read));
            return Ok(stale);
        }
        Level::Causal => return in_sessions(history, &sorted, &rank, meter),
        weaker => axioms::demands(history, weaker, meter)?,
    };
    let is_newer = |asked: &&Constraint| rank[asked.before as usize] > rank[asked.after as usize];
    let stale = demands.constraints.iter().filter(is_newer).map(stale_read);
    let impossible = demands.impossible.into_iter().map(Violation::Overwritten);
    Ok(impossible.chain(stale).collect())
}

/// Converts a constraint that contradicts the version order into a stale read.
fn stale_read(asked: &Constraint) -> Violation {
    Violation::Overwritten(Overwritten {
        unit: asked.because,
        key: asked.key,
        source: asked.after,
        newer: asked.before,
    })
}

/// Finds reads that missed a newer write in their causal past.
fn in_sessions(
    history: &History,
    sorted: &[UnitId],
    rank: &[u32],
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    let clocks = Clocks::new(history, sorted, meter)?;
    let mut stale = Vec::new();
    suspects::sweep(history, &clocks, sorted, meter, |suspect| {
        if stale.len() == STALE_MAX {
            return;
        }
        let (unit, source) = (suspect.unit, suspect.read.source);
        let is_newer = |writer: &UnitId| {
            *writer != unit
                && knows(history, suspect.past, *writer)
                && (source == INIT || rank[*writer as usize] > rank[source as usize])
        };
        let mut writers = history.writers(suspect.read.key).iter().copied();
        stale.extend(writers.find(is_newer).map(|newer| {
            Violation::Overwritten(Overwritten {
                unit,
                key: suspect.read.key,
                source,
                newer,
            })
        }));
    })?;
    Ok(stale)
}
