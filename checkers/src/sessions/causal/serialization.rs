//! Checks causal memory (CM) and PRAM, in which each session has its own order of all writes.
//!
//! Each session needs a *serialization*, which orders the session's operations and the writes
//! visible to the session. In this order, each read must return the latest write. For causal
//! memory, the order extends causal order (Ahamad et al., *Causal memory*, Distributed Computing
//! 1995). For PRAM, it extends session order and the session's own reads-from edges (Lipton &
//! Sandberg 1988).
//!
//! If a write precedes a read of the same key, it must also precede the write that the read
//! returned. The checker adds such constraints until it reaches a fixed point. A serialization
//! exists unless they form a cycle or a read returns the initial value after a write. See CyclicHB
//! and WriteHBInitRead in Bouajjani et al., POPL 2017, and the read-write closure in Wei et al.,
//! *Verifying PRAM consistency over read/write traces*, 2013.
//!
//! The checker works in passes, which avoids computing a transitive closure. Each pass builds a
//! candidate order by placing every unit after its predecessors. If a read would return the wrong
//! write, the pass adds constraints for the next pass. A pass without new constraints has found a
//! serialization.

use super::constraint::{Constraint, settle};
use super::convergence::{Overwritten, Violation};
use super::history::{History, INIT, UnitId};
use super::path::{Step, steps_to};
use crate::check::budget::{Exhausted, Meter};

/// The relation that a serialization must extend.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extends {
    /// Session order and the reads of every session: causal memory.
    Causality,
    /// Session order and the session's own reads: PRAM.
    SessionOrder,
}

/// Returns the first violation in each session.
pub fn serialize(
    history: &History,
    extends: Extends,
    meter: &mut Meter,
) -> Result<Vec<Violation>, Exhausted> {
    let mut violations = Vec::new();
    for session in 0..history.sessions() as u32 {
        if history
            .session(session)
            .all(|unit| history.reads(unit).is_empty())
        {
            continue;
        }
        violations.extend(decide(history, session, extends, meter)?);
    }
    Ok(violations)
}

fn decide(
    history: &History,
    session: u32,
    extends: Extends,
    meter: &mut Meter,
) -> Result<Option<Violation>, Exhausted> {
    let mut constraints: Vec<Constraint> = Vec::new();
    loop {
        let mut pass = Pass {
            history,
            session,
            extends,
            constraints: &constraints,
            state: vec![State::New; history.units()],
            top: vec![INIT; history.keys()],
            stack: Vec::new(),
            found: Vec::new(),
        };
        for unit in history.session(session) {
            if let Some(violation) = pass.place(unit, meter)? {
                return Ok(Some(violation));
            }
        }
        if pass.found.is_empty() {
            return Ok(None);
        }
        let found = pass.found;
        constraints.extend(found);
        settle(&mut constraints, meter)?;
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    New,
    /// The unit is on the stack, waiting for its predecessors to be placed.
    Open,
    Placed,
}

/// A depth-first search frame. `looked_at` counts the predecessors visited.
struct Frame {
    unit: UnitId,
    /// The edge from `unit` to the parent frame's unit, or `None` for a session-order edge.
    step: Option<Step>,
    looked_at: usize,
}

struct Pass<'a> {
    history: &'a History,
    session: u32,
    extends: Extends,
    constraints: &'a [Constraint],
    state: Vec<State>,
    /// The last placed write to each key.
    top: Vec<UnitId>,
    stack: Vec<Frame>,
    found: Vec<Constraint>,
}

impl Pass<'_> {
    /// Places `unit` after all its predecessors.
    fn place(&mut self, unit: UnitId, meter: &mut Meter) -> Result<Option<Violation>, Exhausted> {
        if self.state[unit as usize] == State::New {
            self.open(unit, None);
        }
        while let Some(frame) = self.stack.last_mut() {
            meter.step(0)?;
            let (unit, at) = (frame.unit, frame.looked_at);
            frame.looked_at += 1;
            let Some((before, step)) = self.before(unit, at) else {
                if let Some(violation) = self.close(unit) {
                    return Ok(Some(violation));
                }
                continue;
            };
            match self.state[before as usize] {
                State::New => self.open(before, step),
                State::Open => return Ok(Some(self.cycle(before, step))),
                State::Placed => {}
            }
        }
        Ok(None)
    }

    fn open(&mut self, unit: UnitId, step: Option<Step>) {
        self.state[unit as usize] = State::Open;
        self.stack.push(Frame {
            unit,
            step,
            looked_at: 0,
        });
    }

    /// Returns the `at`-th direct predecessor of `unit`, and the edge between them.
    fn before(&self, unit: UnitId, at: usize) -> Option<(UnitId, Option<Step>)> {
        let previous = self.history.previous(unit);
        if let (Some(previous), 0) = (previous, at) {
            return Some((previous, None));
        }
        let at = at - usize::from(previous.is_some());
        let is_read_by_it =
            self.extends == Extends::Causality || self.history.session_of(unit) == self.session;
        let reads = if is_read_by_it { self.history.reads(unit) } else { &[] };
        let mut steps = steps_to(unit, reads, self.constraints);
        steps.nth(at).map(|step| (step.source, Some(step)))
    }

    fn close(&mut self, unit: UnitId) -> Option<Violation> {
        self.stack.pop();
        self.state[unit as usize] = State::Placed;
        if self.history.session_of(unit) == self.session {
            for read in self.history.reads(unit) {
                let top = self.top[read.key as usize];
                if top == read.source {
                    continue;
                }
                if read.source == INIT {
                    return Some(Violation::Overwritten(Overwritten {
                        unit,
                        key: read.key,
                        source: INIT,
                        newer: top,
                    }));
                }
                self.constrain(unit, read.key, read.source);
            }
        }
        for write in self.history.writes(unit) {
            self.top[write.key as usize] = unit;
        }
        None
    }

    /// Requires all other placed writes to `key` to precede `source`.
    fn constrain(&mut self, because: UnitId, key: u32, source: UnitId) {
        let writers = self.history.writers(key).iter().copied();
        let placed = writers.filter(|writer| {
            *writer != source && *writer != because && self.state[*writer as usize] == State::Placed
        });
        let last = self.history.last_of_each_session(placed);
        self.found.extend(last.into_iter().map(|before| Constraint {
            after: source,
            before,
            because,
            key,
        }));
    }

    /// Builds the cycle closed by `step`, an edge from `first` to the top of the stack.
    fn cycle(&self, first: UnitId, step: Option<Step>) -> Violation {
        let begin = self.stack.iter().position(|frame| frame.unit == first);
        let inner = self.stack[begin.unwrap_or(0)..].iter().skip(1).rev();
        let steps = step.into_iter().chain(inner.filter_map(|frame| frame.step));
        Violation::CyclicConflicts(steps.collect())
    }
}
