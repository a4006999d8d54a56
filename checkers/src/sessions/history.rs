//! The session structure of a history, independent of the datatype.
//!
//! A *unit* is one operation or one transaction. The units of a session have consecutive ids, in
//! session order.

use std::ops::Range;

use rustc_hash::FxHashMap;

use crate::graph::rows::Rows;
use crate::history::Span;

pub type UnitId = u32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Committed,
    Aborted,
    /// The outcome is unknown. The unit is treated as committed if another unit read from it.
    Indefinite,
}

/// The sessions of a history. `data` holds the datatype-specific reads and writes.
#[derive(Debug)]
pub struct SessionHistory<D> {
    /// The process of each session.
    pub processes: Vec<i64>,
    /// The first unit of each session, followed by the total number of units.
    starts: Vec<u32>,
    session_of: Vec<u32>,
    spans: Vec<Span>,
    acknowledged: Vec<bool>,
    pub(crate) data: D,
}

impl<D> SessionHistory<D> {
    pub(crate) fn with<E>(self, data: E) -> SessionHistory<E> {
        SessionHistory {
            processes: self.processes,
            starts: self.starts,
            session_of: self.session_of,
            spans: self.spans,
            acknowledged: self.acknowledged,
            data,
        }
    }

    /// Puts every unit in its own session.
    pub fn without_session_order(mut self) -> SessionHistory<D> {
        let units = self.units() as UnitId;
        let process = |session: &u32| self.processes[*session as usize];
        self.processes = self.session_of.iter().map(process).collect();
        self.session_of = (0..units).collect();
        self.starts = (0..=units).collect();
        self
    }

    /// Whether any session has more than one unit.
    pub fn has_session_order(&self) -> bool {
        let mut sessions = self.starts.windows(2);
        sessions.any(|session| session[1] - session[0] > 1)
    }

    pub fn units(&self) -> usize {
        self.session_of.len()
    }

    pub fn sessions(&self) -> usize {
        self.processes.len()
    }

    pub fn session(&self, session: u32) -> Range<UnitId> {
        self.starts[session as usize]..self.starts[session as usize + 1]
    }

    pub fn session_of(&self, unit: UnitId) -> u32 {
        self.session_of[unit as usize]
    }

    /// The unit's 1-based position in its session, as used in vector clocks.
    pub fn position(&self, unit: UnitId) -> u32 {
        unit - self.starts[self.session_of(unit) as usize] + 1
    }

    pub fn span(&self, unit: UnitId) -> Span {
        self.spans[unit as usize]
    }

    /// Whether the unit completed with `ok`.
    pub fn is_acknowledged(&self, unit: UnitId) -> bool {
        self.acknowledged[unit as usize]
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Recorded<T> {
    session: u32,
    pub outcome: Outcome,
    pub span: Span,
    pub done: T,
}

/// Units in completion order.
///
/// An indefinite unit that took effect follows the earlier units of its process, as the later units
/// do, but need not precede those. Sessions cannot branch, so they show one of the two orders.
#[derive(Debug, Clone)]
pub(crate) struct Units<T> {
    /// The open session of each process.
    open: FxHashMap<i64, u32>,
    /// The process of each session.
    processes: Vec<i64>,
    pub all: Vec<Recorded<T>>,
    /// Whether such a unit is a session of its own. If not, it ends its session.
    pub sets_aside: bool,
}

impl<T> Default for Units<T> {
    fn default() -> Units<T> {
        Units {
            open: FxHashMap::default(),
            processes: Vec::new(),
            all: Vec::new(),
            sets_aside: false,
        }
    }
}

impl<T> Units<T> {
    /// Adds the next unit of a process.
    pub fn push(&mut self, process: i64, span: Span, outcome: Outcome, done: T) {
        let next = self.processes.len() as u32;
        let session = *self.open.entry(process).or_insert(next);
        if session == next {
            self.processes.push(process);
        }
        self.all.push(Recorded {
            session,
            outcome,
            span,
            done,
        });
    }

    /// Ends the process's current session. The process's next unit starts a new session.
    pub fn end_session(&mut self, process: i64) {
        self.open.remove(&process);
    }

    /// Whether a process went on after an indefinite unit.
    pub fn may_branch(&self) -> bool {
        let mut is_in_doubt = vec![false; self.processes.len()];
        self.all.iter().any(|unit| {
            let is_indefinite = unit.outcome == Outcome::Indefinite;
            std::mem::replace(&mut is_in_doubt[unit.session as usize], is_indefinite)
        })
    }

    /// The session of each unit that counts. Adds the sessions that branch off to `processes`.
    fn branched(&self, counts: &[bool], processes: &mut Vec<i64>) -> Vec<u32> {
        let mut current: Vec<Option<u32>> = (0..processes.len() as u32).map(Some).collect();
        let sessions = self.all.iter().zip(counts).map(|(unit, counts)| {
            let current = &mut current[unit.session as usize];
            let mut branch = || {
                processes.push(self.processes[unit.session as usize]);
                processes.len() as u32 - 1
            };
            match unit.outcome {
                _ if !counts => unit.session,
                Outcome::Indefinite if self.sets_aside => branch(),
                Outcome::Indefinite => current.take().unwrap_or_else(branch),
                _ => *current.get_or_insert_with(branch),
            }
        });
        sessions.collect()
    }

    /// Builds a history of the units whose `counts` flag is set. Also returns their `all` indices.
    pub fn numbered<D>(&self, counts: &[bool], data: D) -> (SessionHistory<D>, Vec<u32>) {
        let mut processes = self.processes.clone();
        let sessions = self.branched(counts, &mut processes);
        let units = sessions.iter().copied().zip(0..);
        let counted = units.filter(|(_, at)| counts[*at as usize]);
        let (order, starts) = Rows::new(processes.len(), counted).into_parts();
        let units = || order.iter().map(|at: &u32| &self.all[*at as usize]);
        let history = SessionHistory {
            processes,
            session_of: order.iter().map(|at| sessions[*at as usize]).collect(),
            spans: units().map(|unit| unit.span).collect(),
            acknowledged: units()
                .map(|unit| unit.outcome == Outcome::Committed)
                .collect(),
            starts,
            data,
        };
        (history, order)
    }
}
