//! Checks weak isolation levels on registers with unique values and an unknown version order.
//!
//! Each level is defined by an axiom (Biswas & Enea, *On the complexity of checking transactional
//! consistency*, OOPSLA 2019). There must be a commit order that extends session order and
//! reads-from. A read's *source* is the transaction that wrote the value. It must commit after all
//! other writers of the key that are visible to the reader `t`. Each level defines what is visible:
//! - *Read committed*: the sources of earlier reads in `t`.
//! - *Read atomic*: the sources of all reads in `t`, and earlier transactions of its session.
//! - *Causal*: the causal past of `t`.
//!
//! Visibility does not depend on the commit order, so a level holds exactly when these constraints
//! are acyclic (Møldrup & Pavlogiannis, *AWDIT*, PLDI 2025). A transaction adds no constraints by
//! reading its own write or by reading a value again. The code calls a transaction a *unit*.

pub mod axioms;
mod clauses;
mod guess;
pub(crate) mod ordered;
pub(crate) mod polygraph;
pub(crate) mod refutation;
mod replay;
pub(crate) mod search;
pub mod sessionless;
mod versions;
mod windows;

use crate::check::budget::{Exhausted, Meter};
use crate::sessions::causal::convergence::{self, Causality, Violation};
use crate::sessions::causal::history::History;
use crate::sessions::causal::order;

/// Isolation levels, from weakest to strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    ReadCommitted,
    ReadAtomic,
    Causal,
}

impl Level {
    pub const NAMES: [(Level, &'static str); 3] = [
        (Level::ReadCommitted, "read-committed"),
        (Level::ReadAtomic, "read-atomic"),
        (Level::Causal, "causal"),
    ];
}

/// Finds violations of `level`, other than reads that are invalid on their own.
pub fn violations(
    history: &History,
    level: Level,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    if level == Level::Causal {
        let causality = match Causality::new(history, meter)? {
            Ok(causality) => causality,
            Err(cycle) => return Ok(vec![cycle]),
        };
        let arbitration = convergence::arbitrate(history, &causality, meter)?;
        return Ok(arbitration.err().unwrap_or_default());
    }
    let demands = axioms::demands(history, level, meter)?;
    let impossible = demands.impossible.into_iter().map(Violation::Overwritten);
    let sorted = order::sort(history, &demands.constraints, meter)?;
    let cycle = sorted.err().map(|cycle| {
        if cycle.iter().all(|step| step.because.is_none()) {
            Violation::CyclicOrder(cycle)
        } else {
            Violation::CyclicConflicts(cycle)
        }
    });
    Ok(impossible.chain(cycle).collect())
}

#[cfg(test)]
mod tests;
