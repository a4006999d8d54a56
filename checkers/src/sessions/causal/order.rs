//! Causal order: the transitive closure of session order and reads-from.
//!
//! The topological sort breaks ties by completion time, which is usually close to the real order.
//! Without timing information, the sort interleaves the sessions evenly. A causal past contains a
//! prefix of every session, so it is stored as a vector clock (Fidge 1988, Mattern 1989). Computing
//! the clocks takes O(units × sessions) time and O(writing units × sessions) memory.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::constraint::Constraint;
use super::history::{History, UnitId};
use super::path::{self, Step};
use crate::check::budget::{Exhausted, Meter};

const NO_ROW: u32 = u32::MAX;

/// The maximum number of starting points to try when shortening a cycle.
const CYCLE_STEPS_TRIED_MAX: usize = 32;

/// Sorts the units topologically by session order, reads-from edges and `constraints`. The
/// constraints must already be sorted. Returns a cycle if there is one.
pub fn sort(
    history: &History,
    constraints: &[Constraint],
    meter: &mut Meter,
) -> Result<Result<Vec<UnitId>, Vec<Step>>, Exhausted> {
    sort_by(history, constraints, &|unit| history.turn(unit), meter)
}

/// Like [`sort`], but among the units that may come next, picks the one with the smallest `turn`.
fn sort_by(
    history: &History,
    constraints: &[Constraint],
    turn: &dyn Fn(UnitId) -> u64,
    meter: &mut Meter,
) -> Result<Result<Vec<UnitId>, Vec<Step>>, Exhausted> {
    let mut sorting = Sorting {
        history,
        constraints,
        first_constraint: first_constraints(history, constraints),
        turn,
        is_done: vec![false; history.units()],
        waiting: Vec::new(),
        first_waiting: vec![NO_ROW; history.units()],
        ready: BinaryHeap::new(),
    };
    let mut sorted = Vec::with_capacity(history.units());
    for session in 0..history.sessions() as u32 {
        let units = history.session(session);
        if !units.is_empty() {
            sorting.place(units.start);
        }
    }
    while let Some(Reverse((_, unit))) = sorting.ready.pop() {
        meter.step(0)?;
        sorted.push(unit);
        sorting.finish(unit);
    }
    if sorted.len() == history.units() {
        return Ok(Ok(sorted));
    }
    Ok(Err(sorting.cycle()))
}

/// Like [`sort`], but stays as close to `order` as the constraints allow.
pub fn sort_near(
    history: &History,
    order: &[UnitId],
    constraints: &[Constraint],
    meter: &mut Meter,
) -> Result<Result<Vec<UnitId>, Vec<Step>>, Exhausted> {
    let rank = ranks(order);
    sort_by(
        history,
        constraints,
        &|unit| u64::from(rank[unit as usize]),
        meter,
    )
}

/// The position of each unit in `sorted`.
pub fn ranks(sorted: &[UnitId]) -> Vec<u32> {
    let mut rank = vec![0; sorted.len()];
    for (at, unit) in sorted.iter().enumerate() {
        rank[*unit as usize] = at as u32;
    }
    rank
}

/// For each unit, the index of its first entry in `constraints`. The total count comes last.
fn first_constraints(history: &History, constraints: &[Constraint]) -> Vec<u32> {
    let mut at = 0;
    let first = |unit: UnitId| {
        let before = constraints[at..].iter().take_while(|one| one.after < unit);
        at += before.count();
        at as u32
    };
    (0..=history.units() as UnitId).map(first).collect()
}

struct Sorting<'a> {
    history: &'a History,
    constraints: &'a [Constraint],
    first_constraint: Vec<u32>,
    turn: &'a dyn Fn(UnitId) -> u64,
    is_done: Vec<bool>,
    /// For each unit, a linked list of the units that it blocks. `first_waiting` holds the heads.
    waiting: Vec<(UnitId, u32)>,
    first_waiting: Vec<u32>,
    ready: BinaryHeap<Reverse<(u64, UnitId)>>,
}

impl Sorting<'_> {
    /// Queues the next unit of a session as either ready or blocked.
    fn place(&mut self, unit: UnitId) {
        let open = self.blocker(unit).map(|step| step.source);
        match open {
            Some(other) => {
                let first = &mut self.first_waiting[other as usize];
                self.waiting.push((unit, *first));
                *first = self.waiting.len() as u32 - 1;
            }
            None => {
                self.ready.push(Reverse(((self.turn)(unit), unit)));
            }
        }
    }

    /// Finds an edge into `unit` from a unit that is not sorted yet.
    fn blocker(&self, unit: UnitId) -> Option<Step> {
        let first = |unit: UnitId| self.first_constraint[unit as usize] as usize;
        let own = &self.constraints[first(unit)..first(unit + 1)];
        path::steps_to(unit, self.history.reads(unit), own)
            .find(|step| !self.is_done[step.source as usize])
    }

    /// Finds a short cycle among the blocked units. Follows the chain of blockers until it loops,
    /// then looks for the shortest cycle through any edge of that loop.
    fn cycle(&self) -> Vec<Step> {
        let history = self.history;
        let next_of = |session: u32| {
            let mut units = history.session(session);
            units.find(|unit| !self.is_done[*unit as usize])
        };
        let mut seen = vec![NO_ROW; history.sessions()];
        let mut walk: Vec<Step> = Vec::new();
        let mut at = (0..history.sessions() as u32).find_map(next_of);
        while let Some(step) = at.and_then(|unit| self.blocker(unit)) {
            let session = history.session_of(step.reader) as usize;
            if seen[session] != NO_ROW {
                walk.drain(..seen[session] as usize);
                break;
            }
            seen[session] = walk.len() as u32;
            walk.push(step);
            at = next_of(history.session_of(step.source));
        }
        walk.truncate(CYCLE_STEPS_TRIED_MAX);
        walk.iter()
            .filter_map(|step| path::cycle(history, self.constraints, *step))
            .min_by_key(Vec::len)
            .unwrap_or_default()
    }

    fn finish(&mut self, unit: UnitId) {
        self.is_done[unit as usize] = true;
        let session = self.history.session(self.history.session_of(unit));
        if unit + 1 < session.end {
            self.place(unit + 1);
        }
        let mut at = self.first_waiting[unit as usize];
        while at != NO_ROW {
            let (waiter, next) = self.waiting[at as usize];
            self.place(waiter);
            at = next;
        }
    }
}

/// The vector clock of every unit that writes.
#[derive(Debug)]
pub struct Clocks {
    sessions: usize,
    row_of: Vec<u32>,
    rows: Vec<u32>,
    /// The size of each unit's causal past.
    known: Vec<u32>,
}

impl Clocks {
    /// Computes the clocks. `sorted` must be a topological order.
    pub fn new(
        history: &History,
        sorted: &[UnitId],
        meter: &mut Meter,
    ) -> Result<Clocks, Exhausted> {
        let sessions = history.sessions();
        let writing = |unit: &&UnitId| !history.writes(**unit).is_empty();
        let rows = sorted.iter().filter(writing).count();
        meter.step((rows + sessions) as u64 * history.clock_bytes())?;
        let mut clocks = Clocks {
            sessions,
            row_of: vec![NO_ROW; history.units()],
            rows: Vec::with_capacity(rows * sessions),
            known: vec![0; history.units()],
        };
        let mut current = vec![0u32; sessions * sessions];
        for unit in sorted {
            meter.step(0)?;
            let session = history.session_of(*unit) as usize;
            let clock = &mut current[session * sessions..(session + 1) * sessions];
            clocks.follow(history, *unit, clock);
            clocks.known[*unit as usize] = clock.iter().sum();
            if !history.writes(*unit).is_empty() {
                clocks.row_of[*unit as usize] = (clocks.rows.len() / sessions) as u32;
                clocks.rows.extend_from_slice(clock);
            }
        }
        Ok(clocks)
    }

    /// Updates `past` to the clock of `unit`. On entry, `past` must hold the clock of the session's
    /// previous unit.
    pub fn follow(&self, history: &History, unit: UnitId, past: &mut [u32]) {
        if self.row_of[unit as usize] != NO_ROW {
            past.copy_from_slice(self.past(unit));
            return;
        }
        past[history.session_of(unit) as usize] = history.position(unit) - 1;
        self.learn(history, unit, past);
    }

    /// Adds the units that `unit` read from, and their pasts, to `clock`.
    #[inline]
    fn learn(&self, history: &History, unit: UnitId, clock: &mut [u32]) {
        for (_, source) in history.reads_from(unit) {
            let session = history.session_of(source) as usize;
            let position = history.position(source);
            if clock[session] < position {
                for (known, past) in clock.iter_mut().zip(self.past(source)) {
                    *known = (*known).max(*past);
                }
                clock[session] = position;
            }
        }
    }

    /// The vector clock of `unit`, which must be a writer.
    #[inline]
    pub fn past(&self, unit: UnitId) -> &[u32] {
        let row = self.row_of[unit as usize] as usize;
        &self.rows[row * self.sessions..(row + 1) * self.sessions]
    }

    pub fn known(&self, unit: UnitId) -> u32 {
        self.known[unit as usize]
    }

    pub fn bytes(&self) -> u64 {
        let numbers = self.rows.len() + self.row_of.len() + self.known.len();
        (numbers * size_of::<u32>()) as u64
    }

    /// Whether `before` is in the causal past of `unit`. Requires `unit` to be a writer.
    #[inline]
    pub fn is_before(&self, history: &History, before: UnitId, unit: UnitId) -> bool {
        let session = history.session_of(before) as usize;
        self.past(unit)[session] >= history.position(before)
    }
}
