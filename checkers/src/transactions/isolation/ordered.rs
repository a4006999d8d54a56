//! Checks weak isolation levels when the version order is known, as it is for lists.
//!
//! The observed versions of a key are totally ordered, and unobserved writes follow them in any
//! order. A read is *stale* if the level makes a newer version of its key visible. A level holds
//! iff no read is stale and the union of session order, reads-from and version order is acyclic.
//!
//! - Necessary: for a stale read, the axiom orders the newer writer before the source, which
//!   contradicts the version order. No writer can precede the initial value either.
//! - Sufficient: take any order that extends all three relations. A read's source is observed, so
//!   it is comparable with every visible writer. None is newer, so all precede the source.
//!
//! Any topological order can therefore be used to compare versions, and no search is needed.

use super::{Level, axioms, sessionless};
use crate::check::budget::{Exhausted, Meter};
use crate::sessions::causal::constraint::Constraint;
use crate::sessions::causal::convergence::{Overwritten, Violation};
use crate::sessions::causal::history::{History, INIT, UnitId};
use crate::sessions::causal::known::{self, knows};
use crate::sessions::causal::order::{self, Clocks, ranks};

/// Maximum number of stale reads that `in_sessions` reports.
const STALE_MAX: usize = 16;

/// Finds violations of `level`, excluding misreads. `versions` is the version order, as sorted
/// constraints.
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

/// Finds reads that are older than a write in their causal past.
fn in_sessions(
    history: &History,
    sorted: &[UnitId],
    rank: &[u32],
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    let clocks = Clocks::new(history, sorted, meter)?;
    let mut stale = Vec::new();
    known::sweep(history, &clocks, sorted, meter, |suspect| {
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
