//! Greedy linearization without backtracking. This fast path usually succeeds on valid histories
//! with low concurrency, which then need no search.
//!
//! Reads are linearized as soon as they are legal. Other operations are normally linearized when
//! they complete. When operation A completes, a pending operation B goes first if A needs the
//! effect of B, or if A would make B illegal.

use crate::linearizable::model::{Interval, Model, NEVER};

/// The maximum number of pending operations. With more, the full search beats the greedy method.
const PENDING_MAX: usize = 64;

/// Looks for a linearization, but may miss a valid order. `ops` must be sorted by start.
pub(crate) fn linearization<M: Model>(model: &M, ops: &[Interval<M::Op>]) -> Option<Vec<u32>> {
    let mut attempt = Attempt {
        model,
        ops,
        state: model.init(),
        pending: Vec::new(),
        placed: Vec::with_capacity(ops.len()),
    };
    for (op, interval) in (0..).zip(ops) {
        attempt.complete_before(interval.start)?;
        if attempt.reads_now(op) {
            attempt.placed.push(op);
        } else if attempt.pending.len() < PENDING_MAX {
            attempt.pending.push(op);
        } else {
            return None;
        }
    }
    attempt.complete_before(NEVER)?;
    Some(attempt.placed)
}

struct Attempt<'a, M: Model> {
    model: &'a M,
    ops: &'a [Interval<M::Op>],
    state: M::State,
    /// Operations that are invoked but not yet linearized.
    pending: Vec<u32>,
    placed: Vec<u32>,
}

impl<M: Model> Attempt<'_, M> {
    /// Linearizes all pending operations that complete before position `then`.
    fn complete_before(&mut self, then: u32) -> Option<()> {
        let ops = self.ops;
        let finish = |op: &u32| ops[*op as usize].finish;
        while let Some(next) = self.pending.iter().copied().min_by_key(finish)
            && finish(&next) < then
        {
            self.complete(next)?;
        }
        Some(())
    }

    fn complete(&mut self, due: u32) -> Option<()> {
        self.pending.retain(|op| *op != due);
        loop {
            let after = self.step(&self.state, due);
            let goes_before = |other: &u32| {
                let misses_its_chance = match &after {
                    Some(after) => self.step(after, *other).is_none(),
                    None => true,
                };
                let between = misses_its_chance.then(|| self.step(&self.state, *other))?;
                between.filter(|between| self.step(between, due).is_some())
            };
            let mut others = self.pending.iter();
            let first = others.find_map(|other| Some((*other, goes_before(other)?)));
            match first {
                Some((other, between)) => {
                    self.pending.retain(|op| *op != other);
                    self.place(other, between);
                }
                None => {
                    self.place(due, after?);
                    return Some(());
                }
            }
        }
    }

    /// Linearizes `op`, followed by all pending reads that become legal.
    fn place(&mut self, op: u32, after: M::State) {
        self.placed.push(op);
        self.state = after;
        let mut pending = std::mem::take(&mut self.pending);
        pending.retain(|op| {
            let reads = self.reads_now(*op);
            if reads {
                self.placed.push(*op);
            }
            !reads
        });
        self.pending = pending;
    }

    fn reads_now(&self, op: u32) -> bool {
        let reads = self.model.reads_only(&self.ops[op as usize].op);
        reads && self.step(&self.state, op).is_some()
    }

    fn step(&self, state: &M::State, op: u32) -> Option<M::State> {
        self.model.step(state, &self.ops[op as usize].op)
    }
}
