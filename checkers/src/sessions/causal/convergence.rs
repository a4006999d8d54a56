//! Checks causal consistency (CC) and causal convergence (CCv) by looking for bad patterns.
//!
//! The patterns come from Bouajjani, Enea, Guerraoui & Hamza, *On verifying causal consistency*,
//! POPL 2017. Let `co` be the causal order. Consider a read whose causal past contains a write `w`
//! to the same key.
//! - WriteCORead violates CC: the read returns a write `w'` with `w' co w`.
//! - WriteCOInitRead violates CC: the read returns the initial value.
//! - CyclicCF violates CCv: each read of `w'` adds a conflict edge `w → w'`, and these edges form a
//!   cycle with `co`.
//!
//! For transactions, CCv is the causal consistency of Biswas & Enea, *On the complexity of checking
//! transactional consistency*, OOPSLA 2019.
//!
//! The checker guesses a topological order of `co`. If every read returns the last visible write in
//! that order, CCv holds. Otherwise, the checker adds conflict edges for each read that fails this
//! test, and guesses again. Later guesses respect those edges, so no read fails twice. For real
//! stores the first guess is nearly correct, so the check takes about one pass.

use super::constraint::{Constraint, settle};
use super::history::{History, INIT, UnitId};
use super::order::{self, Clocks, ranks};
use super::path::Step;
use super::suspects::{self, Suspect, knows};
use crate::check::budget::{Exhausted, Meter};
use crate::graph::rows::Rows;
use crate::history::sorting::sort_by_number;

/// One of the bad patterns described in the module docs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Violation {
    /// Session order and reads-from are cyclic (CyclicCO).
    CyclicOrder(Vec<Step>),
    /// An operation read a value that a write in its causal past had already overwritten.
    Overwritten(Overwritten),
    /// The ordering constraints are cyclic (CyclicCF, CyclicHB).
    CyclicConflicts(Vec<Step>),
}

/// A stale read of `key`: `unit` saw the write by `source`, although `newer`'s write was visible.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Overwritten {
    pub unit: UnitId,
    pub key: u32,
    /// The older write; [`INIT`] for the initial value.
    pub source: UnitId,
    pub newer: UnitId,
}

/// The causal order, as a topological sort and vector clocks.
#[derive(Debug)]
pub struct Causality {
    pub sorted: Vec<UnitId>,
    pub clocks: Clocks,
}

impl Causality {
    /// Computes the causal order, or returns a violation if it is cyclic.
    pub fn new(
        history: &History,
        meter: &mut Meter,
    ) -> Result<Result<Causality, Violation>, Exhausted> {
        let mut sorted = match order::sort(history, &[], meter)? {
            Ok(sorted) => sorted,
            Err(cycle) => return Ok(Err(Violation::CyclicOrder(cycle))),
        };
        let clocks = Clocks::new(history, &sorted, meter)?;
        if history.is_timeless() {
            // Without timestamps, sort by the size of the causal past. That size grows along every
            // causal edge, so the order stays topological.
            sort_by_number(&mut sorted, |unit| clocks.known(*unit).into());
        }
        Ok(Ok(Causality { sorted, clocks }))
    }
}

/// Finds a write that is visible to the read and causally newer than the value returned.
fn overwritten(
    history: &History,
    clocks: &Clocks,
    suspect: &Suspect,
    is_seen: impl Fn(UnitId) -> bool,
) -> Option<Overwritten> {
    let source = suspect.read.source;
    let mut writers = history.writers(suspect.read.key).iter();
    let newer = writers.find(|writer| {
        **writer != source
            && **writer != suspect.unit
            && is_seen(**writer)
            && (source == INIT || clocks.is_before(history, source, **writer))
    });
    newer.map(|newer| Overwritten {
        unit: suspect.unit,
        key: suspect.read.key,
        source,
        newer: *newer,
    })
}

/// Returns all reads that violate CC, sorted by unit.
pub fn overwritten_reads(
    history: &History,
    causality: &Causality,
    meter: &mut Meter,
) -> Result<Vec<Overwritten>, Exhausted> {
    let mut found = Vec::new();
    let clocks = &causality.clocks;
    suspects::sweep(history, clocks, &causality.sorted, meter, |suspect| {
        let is_seen = |writer| knows(history, suspect.past, writer);
        found.extend(overwritten(history, clocks, &suspect, is_seen));
    })?;
    sort_by_number(&mut found, |found| found.unit.into());
    Ok(found)
}

/// Finds reads that miss a write although a causally earlier operation read that write. Ignores
/// writes that the reader's own session made or read, because other guarantees cover those. Sorts
/// the results by unit.
pub fn forgotten_reads(
    history: &History,
    causality: &Causality,
    meter: &mut Meter,
) -> Result<Vec<Overwritten>, Exhausted> {
    let rank = ranks(&causality.sorted);
    let readers = readers(history);
    let mut found = Vec::new();
    let clocks = &causality.clocks;
    suspects::sweep_reads(history, clocks, &rank, meter, |suspect| {
        let own = history.session_of(suspect.unit);
        let is_own = |unit: UnitId| history.session_of(unit) == own && unit < suspect.unit;
        let is_seen = |writer| {
            let readers = readers.of(writer);
            let is_past =
                |reader: &UnitId| *reader != suspect.unit && knows(history, suspect.past, *reader);
            !is_own(writer)
                && !readers.iter().any(|reader| is_own(*reader))
                && readers.iter().any(is_past)
        };
        found.extend(overwritten(history, clocks, &suspect, is_seen));
    })?;
    Ok(found)
}

/// For each unit, the units that read from it.
fn readers(history: &History) -> Rows<UnitId> {
    let units = 0..history.units() as UnitId;
    let pairs = |unit| {
        history
            .reads_from(unit)
            .map(move |(_, source)| (source, unit))
    };
    Rows::new(history.units(), units.flat_map(pairs))
}

/// Returns a valid order if CCv holds. Otherwise returns the CC violations or a conflict cycle.
pub fn arbitrate(
    history: &History,
    causality: &Causality,
    meter: &mut Meter,
) -> Result<Result<Vec<UnitId>, Vec<Violation>>, Exhausted> {
    arbitrate_within(history, causality, Vec::new(), meter)
}

/// Like [`arbitrate`], but the order must also satisfy the sorted `constraints`.
pub fn arbitrate_within(
    history: &History,
    causality: &Causality,
    constraints: Vec<Constraint>,
    meter: &mut Meter,
) -> Result<Result<Vec<UnitId>, Vec<Violation>>, Exhausted> {
    let clocks = &causality.clocks;
    let sweep = |sorted: &[UnitId], constraints: &mut Vec<Constraint>, meter: &mut Meter| {
        let mut broken = Vec::new();
        suspects::sweep(history, clocks, sorted, meter, |suspect| {
            let is_seen = |writer| knows(history, suspect.past, writer);
            broken.extend(overwritten(history, clocks, &suspect, is_seen));
            conflicts(history, &suspect, constraints);
        })?;
        sort_by_number(&mut broken, |found| found.unit.into());
        Ok(broken.into_iter().map(Violation::Overwritten).collect())
    };
    refine_order(history, &causality.sorted, constraints, meter, sweep)
}

/// Reorders `causal` until it satisfies all constraints. `sweep` checks a candidate order, adds the
/// constraints that it finds, and returns the violations that no reordering can fix.
pub(crate) fn refine_order<S>(
    history: &History,
    causal: &[UnitId],
    mut constraints: Vec<Constraint>,
    meter: &mut Meter,
    mut sweep: S,
) -> Result<Result<Vec<UnitId>, Vec<Violation>>, Exhausted>
where
    S: FnMut(&[UnitId], &mut Vec<Constraint>, &mut Meter) -> Result<Vec<Violation>, Exhausted>,
{
    let mut sorted = causal.to_vec();
    let mut is_sorted = constraints.is_empty();
    loop {
        if !is_sorted {
            sorted = match order::sort_near(history, causal, &constraints, meter)? {
                Ok(sorted) => sorted,
                Err(cycle) => return Ok(Err(vec![Violation::CyclicConflicts(cycle)])),
            };
        }
        let known_before = constraints.len();
        let broken = sweep(&sorted, &mut constraints, meter)?;
        if !broken.is_empty() {
            return Ok(Err(broken));
        }
        if constraints.len() == known_before {
            return Ok(Ok(sorted));
        }
        settle(&mut constraints, meter)?;
        is_sorted = false;
    }
}

/// Adds one constraint per session: the session's last visible write to the key must precede the
/// write that the suspect read returned.
fn conflicts(history: &History, suspect: &Suspect, constraints: &mut Vec<Constraint>) {
    if suspect.read.source == INIT {
        return;
    }
    let writers = history.writers(suspect.read.key).iter().copied();
    let known = writers.filter(|writer| {
        *writer != suspect.read.source
            && *writer != suspect.unit
            && knows(history, suspect.past, *writer)
    });
    let last = history.last_of_each_session(known);
    constraints.extend(last.into_iter().map(|before| Constraint {
        after: suspect.read.source,
        before,
        because: suspect.unit,
        key: suspect.read.key,
    }));
}
