//! Beam search for a linearization (Lowerre, *The Harpy speech recognition system*, 1976).
//!
//! Under high concurrency, the depth-first [search](super::search) notices a bad choice only after
//! exploring the whole subtree. Beam search instead advances many candidate orders in lockstep.
//! When an operation completes, each candidate is extended until it includes that operation. The
//! beam prefers candidates that already include the next operations to complete. It also prefers
//! candidates with many *absorbable* writes: pending writes that can either take effect later or be
//! treated as already overwritten.
//!
//! Beam search can miss a valid order, so it can never prove a violation.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::check::budget::{Exhausted, Meter};
use crate::linearizable::model::{Interval, Model};
use crate::linearizable::search::{Placed, in_order};

/// Maximum number of pending operations. Each occupies a *slot*, one bit of a `u128`.
const PENDING_MAX: usize = u128::BITS as usize;

/// The maximum number of candidates extended per completion, as a multiple of the beam width.
const EXTENDED_SHARE: usize = 8;

/// Candidates are ranked by how many of the next `URGENT` completions they have linearized.
const URGENT: usize = 8;

const NONE: u32 = u32::MAX;

#[derive(Clone)]
struct Candidate<S> {
    state: S,
    /// Slots of the operations that are invoked but not yet linearized.
    pending: u128,
    /// Pending blind writes that may be treated as overwritten by the latest blind write.
    absorbable: u128,
    /// Index of this candidate's last step in `Beam::steps`.
    last: u32,
}

struct Beam<'a, M: Model> {
    model: &'a M,
    ops: &'a [Interval<M::Op>],
    /// The operation in each slot.
    slots: Vec<u32>,
    free: u128,
    /// For each slot, a mask of the slots whose operation is identical but completes earlier.
    sooner: Vec<u128>,
    reads: u128,
    writes: u128,
    indefinite: u128,
    /// The steps of all candidates, each with the index of its predecessor.
    steps: Vec<(u32, Placed)>,
    candidates: Vec<Candidate<M::State>>,
}

/// Looks for a linearization, keeping up to `width` candidates. `ops` must be sorted by start. The
/// search is incomplete, so `None` does not prove that no linearization exists.
pub(crate) fn linearization<M: Model>(
    model: &M,
    ops: &[Interval<M::Op>],
    width: usize,
    meter: &mut Meter<'_>,
) -> Result<Option<Vec<u32>>, Exhausted> {
    let mut beam = Beam::new(model, ops);
    let mut returns: Vec<(u32, u32)> = (0..)
        .zip(ops)
        .filter(|(_, op)| !op.is_indefinite())
        .map(|(at, op)| (op.finish, at))
        .collect();
    returns.sort_unstable();
    let mut begun = 0;
    for (finish, op) in returns {
        while ops.get(begun).is_some_and(|op| op.start < finish) {
            if !beam.begin(begun as u32) {
                return Ok(None);
            }
            begun += 1;
        }
        beam.complete(op, width, meter)?;
        if beam.candidates.is_empty() {
            return Ok(None);
        }
    }
    Ok(beam.candidates.first().map(|found| beam.order(found)))
}

/// Iterates over the indices of the 1 bits in `set`.
fn each(mut set: u128) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let slot = (set != 0).then(|| set.trailing_zeros() as usize)?;
        set &= set - 1;
        Some(slot)
    })
}

impl<'a, M: Model> Beam<'a, M> {
    fn new(model: &'a M, ops: &'a [Interval<M::Op>]) -> Beam<'a, M> {
        Beam {
            model,
            ops,
            slots: vec![NONE; PENDING_MAX],
            free: u128::MAX,
            sooner: vec![0; PENDING_MAX],
            reads: 0,
            writes: 0,
            indefinite: 0,
            steps: Vec::new(),
            candidates: vec![Candidate {
                state: model.init(),
                pending: 0,
                absorbable: 0,
                last: NONE,
            }],
        }
    }

    fn op(&self, slot: usize) -> &'a Interval<M::Op> {
        &self.ops[self.slots[slot] as usize]
    }

    /// Makes `op` pending in all candidates. Returns false if `op` is definite and no slot is free.
    fn begin(&mut self, op: u32) -> bool {
        let begun = &self.ops[op as usize];
        if self.free == 0 {
            // An indefinite operation need not take effect, so it can be evicted.
            let Some(left_out) = each(self.indefinite).next() else {
                return begun.is_indefinite();
            };
            self.leave(left_out);
        }
        let slot = self.free.trailing_zeros() as usize;
        let bit = 1 << slot;
        self.free &= !bit;
        self.slots[slot] = op;
        self.sooner[slot] = 0;
        for other in each(!self.free & !bit) {
            if self.op(other).op != begun.op {
                continue;
            }
            if self.op(other).finish < begun.finish {
                self.sooner[slot] |= 1 << other;
            } else {
                self.sooner[other] |= bit;
            }
        }
        let kinds = [
            (&mut self.reads, self.model.reads_only(&begun.op)),
            (&mut self.writes, self.model.overwrites(&begun.op)),
            (&mut self.indefinite, begun.is_indefinite()),
        ];
        for (kind, is_one) in kinds {
            *kind |= if is_one { bit } else { 0 };
        }
        let mut candidates = std::mem::take(&mut self.candidates);
        for one in &mut candidates {
            one.pending |= bit;
            self.read(one);
        }
        self.candidates = candidates;
        true
    }

    fn leave(&mut self, slot: usize) {
        let bit = 1 << slot;
        self.free |= bit;
        self.reads &= !bit;
        self.writes &= !bit;
        self.indefinite &= !bit;
        for sooner in &mut self.sooner {
            *sooner &= !bit;
        }
        for one in &mut self.candidates {
            one.pending &= !bit;
            one.absorbable &= !bit;
        }
    }

    /// Linearizes all pending reads that are legal in the candidate's state.
    fn read(&mut self, one: &mut Candidate<M::State>) {
        for slot in each(one.pending & self.reads) {
            if self.model.step(&one.state, &self.op(slot).op).is_some() {
                self.note(one, slot, false);
            }
        }
    }

    fn note(&mut self, one: &mut Candidate<M::State>, slot: usize, absorbed: bool) {
        one.pending &= !(1 << slot);
        let op = self.slots[slot];
        self.steps.push((one.last, Placed { op, absorbed }));
        one.last = self.steps.len() as u32 - 1;
    }

    /// Extends the candidate with the operation in a slot, if that operation is legal.
    fn placed(&mut self, one: &Candidate<M::State>, slot: usize) -> Option<Candidate<M::State>> {
        let state = self.model.step(&one.state, &self.op(slot).op)?;
        let mut next = Candidate {
            state,
            ..one.clone()
        };
        self.note(&mut next, slot, false);
        if self.writes & 1 << slot != 0 {
            next.absorbable = next.pending & self.writes;
        }
        self.read(&mut next);
        Some(next)
    }

    /// Handles the completion of `op`. Only candidates that can linearize `op` survive.
    fn complete(&mut self, op: u32, width: usize, meter: &mut Meter<'_>) -> Result<(), Exhausted> {
        let taken = !self.free;
        let slot = each(taken).find(|slot| self.slots[*slot] == op);
        let slot = slot.expect("a definite operation keeps its slot until it completes");
        let candidates = std::mem::take(&mut self.candidates);
        let (mut open, mut done): (Vec<_>, Vec<_>) = candidates
            .into_iter()
            .partition(|one| one.pending & 1 << slot != 0);
        let mut seen = FxHashSet::default();
        let mut at = 0;
        while at < open.len() && at < EXTENDED_SHARE * width {
            meter.step((self.steps.capacity() * size_of::<(u32, Placed)>()) as u64)?;
            let one = open[at].clone();
            at += 1;
            if one.absorbable & one.pending & 1 << slot != 0 {
                let mut next = one.clone();
                self.note(&mut next, slot, true);
                done.push(next);
            }
            done.extend(self.placed(&one, slot));
            for other in each(one.pending & !self.reads & !(1 << slot)) {
                if one.pending & self.sooner[other] != 0 {
                    continue;
                }
                let steps = self.steps.len();
                let next = self.placed(&one, other).filter(|next| {
                    let is_waited_for =
                        self.writes & 1 << other == 0 || self.is_acted_on(&one, next);
                    is_waited_for
                        && seen.insert((next.state.clone(), next.pending, next.absorbable))
                });
                match next {
                    Some(next) if next.pending & 1 << slot == 0 => done.push(next),
                    Some(next) => open.push(next),
                    None => self.steps.truncate(steps),
                }
            }
        }
        self.candidates = self.best(done, width);
        self.leave(slot);
        Ok(())
    }

    /// Whether any operation saw, or can see, the blind write that turned `before` into `next`.
    fn is_acted_on(&self, before: &Candidate<M::State>, next: &Candidate<M::State>) -> bool {
        let has_read = before.pending.count_ones() > next.pending.count_ones() + 1;
        let mut others = each(next.pending & !self.writes);
        has_read || others.any(|other| self.model.step(&next.state, &self.op(other).op).is_some())
    }

    /// Keeps `width` candidates: the best one for each state, then the second best, and so on.
    fn best(
        &self,
        mut candidates: Vec<Candidate<M::State>>,
        width: usize,
    ) -> Vec<Candidate<M::State>> {
        let mut seen = FxHashSet::default();
        candidates.retain(|one| seen.insert((one.state.clone(), one.pending, one.absorbable)));
        if candidates.len() <= width {
            return candidates;
        }
        let waiting = !self.free & !self.writes & !self.indefinite;
        let mut soonest: Vec<usize> = each(waiting).collect();
        soonest.sort_unstable_by_key(|slot| self.op(*slot).finish);
        let urgent = soonest.iter().take(URGENT);
        let urgent = urgent.fold(0, |set: u128, slot| set | 1 << slot);
        // Prefer candidates with absorbable writes, which can be either used or skipped later.
        candidates.sort_by_cached_key(|one| {
            let pending = |set: u128| i64::from((one.pending & set).count_ones());
            pending(urgent) - pending(one.absorbable)
        });
        let mut of_state: FxHashMap<M::State, usize> = FxHashMap::default();
        let mut ranked: Vec<(usize, Candidate<M::State>)> = Vec::with_capacity(candidates.len());
        for one in candidates {
            let rank = of_state.entry(one.state.clone()).or_default();
            ranked.push((*rank, one));
            *rank += 1;
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.truncate(width);
        ranked.into_iter().map(|(_, one)| one).collect()
    }

    fn order(&self, found: &Candidate<M::State>) -> Vec<u32> {
        let mut placed = Vec::new();
        let mut last = found.last;
        while last != NONE {
            let (before, step) = self.steps[last as usize];
            placed.push(step);
            last = before;
        }
        placed.reverse();
        in_order(self.model, self.ops, &placed)
    }
}
