//! A randomized greedy search for a linearization of an object with blind writes.
//!
//! If many clients overwrite an object with a few values, most orders work, and there are far too
//! many to enumerate. This search builds one order. It places reads as soon as they are legal, and
//! other operations when they complete. If a completing operation is illegal, the search first
//! places a short chain of pending operations that makes it legal, preferring those that complete
//! soonest. At a dead end, it goes back some way and varies its choices at random, until an attempt
//! comes further. The random numbers are fixed, so the result is always the same.
//!
//! The search can miss a valid order, so it can never prove a violation.

use std::collections::VecDeque;

use crate::check::budget::{Exhausted, Meter};
use crate::linearizable::model::{Interval, Model, by_finish};
use crate::linearizable::search::{Placed, in_order, zobrist};

/// The number of completions between two points to which the search can go back.
const CHECKPOINT_COMPLETIONS: usize = 8;

/// The search goes back at most this many checkpoints.
const CHECKPOINTS_MAX: usize = 32;

/// The search gives up after this many dead ends without progress.
const RETRIES_MAX: u32 = 1 << 15;

/// The maximum number of operations that are placed to make a completing operation legal.
const CHAIN_MAX: usize = 4;

/// The maximum number of indefinite operations kept at hand. The oldest are dropped first.
const INDEFINITE_MAX: usize = 128;

/// On fewer operations than this, the exhaustive search is fast enough.
const OPS_MIN: usize = 1000;

/// The exhaustive search is also fast enough if fewer operations than this are pending on average.
const PENDING_MIN: u64 = 12;

/// The step limit per operation. A step handles one completion.
pub(crate) const STEPS_PER_OP: u64 = 16;

/// Whether this search is worth trying before the exhaustive one.
pub(crate) fn suits<M: Model>(model: &M, ops: &[Interval<M::Op>]) -> bool {
    let overlaps = |(at, op): (usize, &Interval<M::Op>)| {
        ops[at..].partition_point(|later| later.start < op.finish) as u64
    };
    let definite = ops.iter().enumerate().filter(|(_, op)| !op.is_indefinite());
    ops.len() >= OPS_MIN
        && ops.iter().any(|op| model.overwrites(&op.op))
        && definite.map(overlaps).sum::<u64>() >= PENDING_MIN * ops.len() as u64
}

/// Everything that going back restores.
#[derive(Clone)]
struct Point<S> {
    state: S,
    /// The pending operations that only read.
    reads: Vec<u32>,
    /// The other pending operations, ordered by completion.
    updates: Vec<u32>,
    /// Blind writes that start before this position can be absorbed by the last blind write.
    absorbs_before: u32,
    begun: usize,
    completed: usize,
    placed: usize,
}

struct Walk<'a, M: Model> {
    model: &'a M,
    ops: &'a [Interval<M::Op>],
    at: Point<M::State>,
    /// The operations that this attempt has placed.
    placed: Vec<Placed>,
    /// The position of the completion that is being handled.
    now: u32,
    /// The most completions that an attempt has handled. Up to there, choices vary.
    furthest: usize,
    /// In a retry, one in this many choices departs from the usual one.
    rarity: usize,
    attempt: u64,
    draws: u64,
}

/// Looks for a linearization. `ops` must be sorted by start.
pub(crate) fn linearization<M: Model>(
    model: &M,
    ops: &[Interval<M::Op>],
    meter: &mut Meter<'_>,
) -> Result<Option<Vec<u32>>, Exhausted> {
    let definite = (0..ops.len() as u32).filter(|op| !ops[*op as usize].is_indefinite());
    let completions = by_finish(definite, ops);
    let mut walk = Walk::new(model, ops);
    // The checkpoints and the order of the attempt that came furthest.
    let mut checkpoints = VecDeque::from([walk.at.clone()]);
    let mut placed: Vec<Placed> = Vec::with_capacity(ops.len());
    let mut retries = 0u32;
    while retries <= RETRIES_MAX {
        // Go back 1, 2, 1, 4, 1, 2, 1, 8, … checkpoints.
        let back = 1 << (retries + 1).trailing_zeros();
        let from = checkpoints.len().saturating_sub(back);
        walk.at = checkpoints[from].clone();
        let shared = walk.at.placed;
        let passed = walk.run(&completions, meter)?;
        retries += 1;
        if walk.at.completed > walk.furthest || walk.at.completed == completions.len() {
            (walk.furthest, retries) = (walk.at.completed, 0);
            placed.truncate(shared);
            placed.append(&mut walk.placed);
            checkpoints.truncate(from + 1);
            checkpoints.extend(passed);
            checkpoints.drain(..checkpoints.len().saturating_sub(CHECKPOINTS_MAX));
        }
        if walk.furthest == completions.len() {
            return Ok(Some(in_order(model, ops, &placed)));
        }
        walk.rarity = 2 << walk.draw(5);
        walk.attempt += 1;
    }
    Ok(None)
}

impl<'a, M: Model> Walk<'a, M> {
    fn new(model: &'a M, ops: &'a [Interval<M::Op>]) -> Walk<'a, M> {
        Walk {
            model,
            ops,
            at: Point {
                state: model.init(),
                reads: Vec::new(),
                updates: Vec::new(),
                absorbs_before: 0,
                begun: 0,
                completed: 0,
                placed: 0,
            },
            placed: Vec::new(),
            now: 0,
            furthest: 0,
            rarity: usize::MAX,
            attempt: 0,
            draws: 0,
        }
    }

    /// Handles completions up to a dead end or the end. Returns the last checkpoints on the way.
    fn run(
        &mut self,
        completions: &[u32],
        meter: &mut Meter<'_>,
    ) -> Result<VecDeque<Point<M::State>>, Exhausted> {
        let mut passed = VecDeque::new();
        self.placed.clear();
        while let Some(&due) = completions.get(self.at.completed) {
            meter.step((2 * self.ops.len() * size_of::<Placed>()) as u64)?;
            if !self.complete(due) {
                break;
            }
            self.at.completed += 1;
            if self.at.completed.is_multiple_of(CHECKPOINT_COMPLETIONS) {
                passed.drain(..passed.len().saturating_sub(CHECKPOINTS_MAX));
                passed.push_back(self.at.clone());
            }
        }
        Ok(passed)
    }

    fn op(&self, op: u32) -> &'a Interval<M::Op> {
        &self.ops[op as usize]
    }

    fn step(&self, state: &M::State, op: u32) -> Option<M::State> {
        self.model.step(state, &self.op(op).op)
    }

    fn overwrites(&self, op: u32) -> bool {
        self.model.overwrites(&self.op(op).op)
    }

    fn draw(&mut self, bound: usize) -> usize {
        self.draws += 1;
        zobrist(self.draws) as usize % bound
    }

    /// Whether to depart from the usual choice.
    fn departs(&mut self) -> bool {
        self.at.completed <= self.furthest && self.draw(self.rarity) == 0
    }

    /// Whether this attempt saves `op` for later, instead of placing it at the first opportunity.
    fn saves(&self, op: u32) -> bool {
        let lot = || zobrist(self.attempt << 32 | u64::from(op)) as usize;
        self.at.completed <= self.furthest && lot().is_multiple_of(self.rarity.min(4))
    }

    /// Makes all operations that start before the current completion pending.
    fn begin(&mut self) {
        while let Some(begun) = self.ops.get(self.at.begun).filter(|op| op.start < self.now) {
            let op = self.at.begun as u32;
            self.at.begun += 1;
            if !self.model.reads_only(&begun.op) {
                let updates = &mut self.at.updates;
                let finish = |op: &u32| self.ops[*op as usize].finish;
                updates.insert(updates.partition_point(|op| finish(op) <= begun.finish), op);
                let definite =
                    updates.partition_point(|op| !self.ops[*op as usize].is_indefinite());
                if updates.len() - definite > INDEFINITE_MAX {
                    updates.remove(definite);
                }
            } else if self.step(&self.at.state, op).is_some() {
                self.note(op, false);
            } else if !begun.is_indefinite() {
                self.at.reads.push(op);
            }
        }
    }

    /// Places `due` unless it is placed already. Returns false at a dead end.
    fn complete(&mut self, due: u32) -> bool {
        self.now = self.op(due).finish;
        self.begin();
        while self.is_pending(due) && self.departs() {
            self.hurry();
        }
        if self.is_pending(due) && self.overwrites(due) {
            self.overwrite(due);
        }
        !self.is_pending(due) || self.reach(due)
    }

    fn is_pending(&self, op: u32) -> bool {
        self.at.reads.contains(&op) || self.at.updates.contains(&op)
    }

    /// Tries to place a random pending operation before its completion.
    fn hurry(&mut self) {
        let pending = self.at.reads.iter().chain(&self.at.updates).copied();
        let is_definite = |op: &u32| !self.op(*op).is_indefinite();
        let pending: Vec<u32> = pending.filter(is_definite).collect();
        let op = pending[self.draw(pending.len())];
        if self.overwrites(op) {
            self.use_state(&[]);
            self.place(op);
        } else {
            self.reach(op);
        }
    }

    /// Places `due`, which is not a blind write, after a chain of updates that makes it legal.
    /// Returns false if no chain was found.
    fn reach(&mut self, due: u32) -> bool {
        if self.step(&self.at.state, due).is_none() {
            let Some(chain) = self.chain_to(due) else {
                return false;
            };
            if self.overwrites(chain[0]) {
                self.use_state(&[&chain[..], &[due]].concat());
            }
            chain.into_iter().for_each(|op| self.place(op));
        }
        if self.at.updates.contains(&due) {
            self.place(due);
        }
        true
    }

    /// Places a completing blind write. If nothing waits for its value, it is absorbed if possible.
    fn overwrite(&mut self, due: u32) {
        let after = self.step(&self.at.state, due);
        let waits = |op: &u32| {
            let is_legal = |state| self.step(state, *op).is_some();
            !self.overwrites(*op) && after.as_ref().is_some_and(is_legal)
        };
        let is_awaited = self.at.reads.iter().chain(&self.at.updates).any(waits);
        if self.op(due).start < self.at.absorbs_before && is_awaited == self.departs() {
            self.at.updates.remove(0);
            return self.note(due, true);
        }
        self.use_state(&[due]);
        self.place(due);
    }

    /// Before a blind write, places the conditional updates that are legal, except those in `kept`.
    fn use_state(&mut self, kept: &[u32]) {
        loop {
            let is_ready = |op: &&u32| {
                let is_conditional = !self.overwrites(**op) && !self.op(**op).is_indefinite();
                let is_free = is_conditional && !kept.contains(op) && !self.saves(**op);
                is_free && self.step(&self.at.state, **op).is_some()
            };
            match self.at.updates.iter().find(is_ready).copied() {
                Some(op) => self.place(op),
                None => return,
            }
        }
    }

    /// Finds a short chain of pending updates after which `due` is legal, breadth first. Only the
    /// first update may be a blind write.
    fn chain_to(&mut self, due: u32) -> Option<Vec<u32>> {
        let mut reached = vec![(self.at.state.clone(), Vec::new())];
        let mut passed_over = None;
        let mut next = 0;
        while let Some((state, chain)) = reached.get(next).cloned() {
            next += 1;
            // Try conditional updates first, because they are harder to place than blind writes.
            let updates = self.at.updates.iter().copied();
            let mut updates: Vec<u32> = updates.filter(|op| *op != due).collect();
            updates.retain(|op| chain.is_empty() || !self.overwrites(*op) && !chain.contains(op));
            let is_last = |op: u32| self.op(op).is_indefinite() || self.saves(op);
            updates.sort_by_cached_key(|op| (is_last(*op), self.overwrites(*op)));
            for op in updates {
                let Some(after) = self.step(&state, op) else {
                    continue;
                };
                if reached.iter().any(|(known, _)| *known == after) {
                    continue;
                }
                let longer = [&chain[..], &[op]].concat();
                if self.step(&after, due).is_some() {
                    if !self.departs() {
                        return Some(longer);
                    }
                    passed_over.get_or_insert(longer);
                } else if longer.len() < CHAIN_MAX && !self.departs() {
                    reached.push((after, longer));
                }
            }
        }
        passed_over
    }

    /// Places a legal update, followed by all pending reads that become legal.
    fn place(&mut self, op: u32) {
        let after = self.step(&self.at.state, op);
        self.at.state = after.expect("only legal updates are placed");
        self.at.updates.retain(|other| *other != op);
        if self.overwrites(op) {
            self.at.absorbs_before = self.now;
        }
        self.note(op, false);
        let mut reads = std::mem::take(&mut self.at.reads);
        reads.retain(|read| {
            let is_legal = self.step(&self.at.state, *read).is_some();
            if is_legal {
                self.note(*read, false);
            }
            !is_legal
        });
        self.at.reads = reads;
    }

    fn note(&mut self, op: u32, absorbed: bool) {
        self.placed.push(Placed { op, absorbed });
        self.at.placed += 1;
    }
}
