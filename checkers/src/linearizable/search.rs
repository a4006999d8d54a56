//! A depth-first search for a linearization, for any model.
//!
//! Based on Wing & Gong, *Testing and verifying concurrent objects* (1993). It adds memoization
//! from Lowe, *Testing for linearizability* (2017), and the linked event list from Horn & Kroening,
//! *Faster linearizability checking via P-compositionality* (2015).
//!
//! A configuration is the set of *placed* (linearized) operations and the resulting state. Any
//! operation invoked before the earliest unplaced completion may be placed next. The pruning rules
//! are sound:
//! - A read is placed as soon as it is legal.
//! - A *blind write* replaces the state without reading it. It can be *absorbed*: placed just
//!   before another blind write, where it has no visible effect. A blind write is therefore tried
//!   only when it completes or when another operation can observe it.
//! - Among equal pending operations, only the first to complete is tried.
//! - An indefinite operation is tried only if an operation that could come next needs its effect.
//!
//! Visited configurations are stored as 128-bit Zobrist hashes (Zobrist, 1970) of the placed set,
//! the state and the absorbable writes. With `n` configurations, the probability of a collision is
//! below n²/2¹²⁹. The search also skips a configuration that differs from a visited one only in
//! having used up more indefinite operations.

mod choices;
pub(crate) mod memory;

use rustc_hash::FxHashMap;

use crate::check::budget::{Exhausted, Meter};
use crate::linearizable::events::{EventList, Node};
use crate::linearizable::model::{Decision, Interval, Model};
use memory::{Visited, list_bytes, table_bytes};

/// The furthest point that a search reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Furthest<S> {
    /// The index of the operation that the search could not linearize.
    pub stuck: usize,
    /// Up to [`STATES_MAX`] states possible just before `stuck`, in discovery order.
    pub states: Vec<S>,
    /// The longest linearization found before `stuck`.
    pub prefix: Vec<u32>,
}

pub const STATES_MAX: usize = 16;

pub struct Search<'a, M: Model> {
    model: &'a M,
    ops: &'a [Interval<M::Op>],
    events: EventList,
    /// For each operation, its *class*: an id that all equal operations share.
    class_of: Vec<u32>,
    /// Each class's index in `indefinite`, or [`NONE`] if the class has no indefinite operations.
    supply_of: Vec<u32>,
    indefinite: Vec<EqualOps>,
    /// Interned states, for hashing.
    state_ids: FxHashMap<M::State, u32>,
    memory: Visited,
    placed: Vec<Placed>,
    hash: u128,
    /// Blind writes that start before this position can be absorbed by the last placed blind write.
    absorbs_before: u32,
    frames: Vec<Frame<M::State>>,
    choices: Vec<Placed>,
    /// Each class's latest entry in `choices`, as `(search node that added the entry, index)`.
    listed: Vec<(u64, u32)>,
    nodes: u64,
    /// The operation that blocks the search. `stuck_at` is the position of its completion.
    stuck: u32,
    stuck_at: u32,
    stuck_states: Vec<M::State>,
    longest: Vec<Placed>,
    /// Length of the common prefix of `longest` and `placed`.
    shared: usize,
}

/// A step of a linearization.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Placed {
    pub op: u32,
    /// If true, the operation is ordered just before the previous blind write, which overwrites it.
    pub absorbed: bool,
}

/// A group of equal indefinite operations, in invocation order. `ops[..used]` are already placed.
struct EqualOps {
    ops: Vec<u32>,
    used: usize,
}

struct Frame<S> {
    state: S,
    absorbs_before: u32,
    /// Position of the earliest unplaced completion.
    deadline: u32,
    placed: usize,
    choices: usize,
    next: usize,
}

impl<'a, M: Model> Search<'a, M> {
    /// `ops` must be sorted by start.
    pub fn new(model: &'a M, ops: &'a [Interval<M::Op>]) -> Search<'a, M> {
        debug_assert!(ops.is_sorted_by_key(|op| op.start));
        let mut classes: FxHashMap<&M::Op, u32> = FxHashMap::default();
        let mut supply_of: Vec<u32> = Vec::new();
        let mut indefinite: Vec<EqualOps> = Vec::new();
        let mut class_of = Vec::with_capacity(ops.len());
        for (i, op) in ops.iter().enumerate() {
            let next = classes.len() as u32;
            let class = *classes.entry(&op.op).or_insert(next);
            class_of.push(class);
            if class == next {
                supply_of.push(NONE);
            }
            if op.is_indefinite() && !model.reads_only(&op.op) {
                let supply = &mut supply_of[class as usize];
                if *supply == NONE {
                    *supply = indefinite.len() as u32;
                    indefinite.push(EqualOps {
                        ops: Vec::new(),
                        used: 0,
                    });
                }
                indefinite[*supply as usize].ops.push(i as u32);
            }
        }
        Search {
            model,
            ops,
            events: EventList::new(ops),
            listed: vec![(0, 0); classes.len()],
            class_of,
            supply_of,
            memory: Visited::new(indefinite.len()),
            indefinite,
            state_ids: FxHashMap::default(),
            placed: Vec::new(),
            hash: 0,
            absorbs_before: 0,
            frames: Vec::new(),
            choices: Vec::new(),
            nodes: 0,
            stuck: 0,
            stuck_at: 0,
            stuck_states: Vec::new(),
            longest: Vec::new(),
            shared: 0,
        }
    }

    /// Runs the search. If the budget runs out, [`Search::furthest`] reports the progress.
    pub fn run(
        &mut self,
        meter: &mut Meter<'_>,
    ) -> Result<Decision<Furthest<M::State>>, Exhausted> {
        let mut state = self.model.init();
        loop {
            self.place_reads(&state);
            let Some(first_return) = self.events.first_return() else {
                return Ok(Decision::Linearizable);
            };
            meter.step(self.bytes())?;
            let choices = self.choices.len();
            if self.remember(&state) {
                self.note_progress(first_return, &state);
                self.list_choices(first_return, &state);
            }
            self.frames.push(Frame {
                state,
                absorbs_before: self.absorbs_before,
                deadline: self.finish(first_return),
                placed: self.placed.len(),
                choices,
                next: choices,
            });
            match self.next_choice() {
                Some(after) => state = after,
                None => return Ok(Decision::Impossible(self.furthest())),
            }
        }
    }

    pub fn furthest(&self) -> Furthest<M::State> {
        let prefix = in_order(self.model, self.ops, &self.longest);
        let mut done = vec![false; self.ops.len()];
        for op in &prefix {
            done[*op as usize] = true;
        }
        let mut states = self.stuck_states.clone();
        let begun = self
            .ops
            .iter()
            .zip(done)
            .take_while(|(op, _)| op.start < self.stuck_at);
        for (op, _) in begun.filter(|(_, done)| !done) {
            if states.len() >= STATES_MAX {
                break;
            }
            for state in &self.stuck_states {
                let after = self.model.step(state, &op.op);
                states.extend(after.filter(|after| !states.contains(after)));
            }
        }
        states.truncate(STATES_MAX);
        Furthest {
            stuck: self.stuck as usize,
            states,
            prefix,
        }
    }

    /// Returns the linearization found, as operation indices.
    pub fn linearization(&self) -> Vec<u32> {
        in_order(self.model, self.ops, &self.placed)
    }

    pub fn visited(&self) -> usize {
        self.memory.len()
    }

    /// Memory use after adding one more configuration.
    fn bytes(&self) -> u64 {
        let per_op = EventList::BYTES_PER_OP + 3 * size_of::<u32>();
        let ids = &self.state_ids;
        let held = self.memory.bytes()
            + table_bytes::<(M::State, u32)>(ids.len(), ids.capacity())
            + list_bytes(&self.frames, 1)
            + list_bytes(&self.choices, 1)
            + list_bytes(&self.placed, 1)
            + list_bytes(&self.longest, 1)
            + self.ops.len() * per_op;
        held as u64 + self.model.bytes()
    }

    /// Places every pending read that is legal in `state`.
    fn place_reads(&mut self, state: &M::State) {
        let mut cursor = self.events.first();
        while let Some(node) = cursor {
            match node {
                Node::Call(op) => {
                    cursor = self.events.after(node);
                    let call = &self.ops[op as usize].op;
                    if self.model.reads_only(call) && self.model.step(state, call).is_some() {
                        if cursor == Some(Node::Return(op)) {
                            cursor = self.events.after(Node::Return(op));
                        }
                        self.place(Placed {
                            op,
                            absorbed: false,
                        });
                    }
                }
                Node::Return(_) => return,
            }
        }
    }

    /// Marks the configuration as visited. Returns false if it was visited before.
    fn remember(&mut self, state: &M::State) -> bool {
        let next = self.state_ids.len() as u32;
        let id = match self.state_ids.get(state) {
            Some(id) => *id,
            None => *self.state_ids.entry(state.clone()).or_insert(next),
        };
        let mut key = self.hash ^ zobrist(STATE_KEYS | u64::from(id));
        if let Some(last) = self.last_absorbable() {
            key ^= zobrist(ABSORBABLE_KEYS | u64::from(last));
        }
        let used = self.indefinite.iter().map(|supply| supply.used as u32);
        self.memory.insert(key, used)
    }

    /// The absorbable write with the latest start. The hash needs only this write to identify all
    /// absorbable writes, because every pending blind write that started earlier is absorbable too.
    fn last_absorbable(&self) -> Option<u32> {
        let mut last = None;
        let mut cursor = self.events.first();
        while let Some(Node::Call(op)) = cursor {
            let call = &self.ops[op as usize];
            if call.start >= self.absorbs_before {
                break;
            }
            if self.model.overwrites(&call.op) {
                last = Some(op);
            }
            cursor = self.events.after(Node::Call(op));
        }
        last
    }

    fn note_progress(&mut self, first_return: u32, state: &M::State) {
        self.nodes += 1;
        let at = self.finish(first_return);
        if at < self.stuck_at {
            return;
        }
        let further = at > self.stuck_at;
        if further {
            self.stuck_at = at;
            self.stuck = first_return;
            self.stuck_states.clear();
        }
        let states = &mut self.stuck_states;
        if states.len() < STATES_MAX && !states.contains(state) {
            states.push(state.clone());
        }
        if further || self.placed.len() > self.longest.len() {
            self.longest.truncate(self.shared);
            self.longest.extend_from_slice(&self.placed[self.shared..]);
            self.shared = self.longest.len();
        }
    }

    /// Takes the next untried choice, backtracking as needed, and returns the new state.
    fn next_choice(&mut self) -> Option<M::State> {
        loop {
            let frame = self.frames.last_mut()?;
            if let Some(&choice) = self.choices.get(frame.next) {
                frame.next += 1;
                let call = &self.ops[choice.op as usize].op;
                let placed = frame.placed;
                self.absorbs_before = frame.absorbs_before;
                let after = if choice.absorbed {
                    Some(frame.state.clone())
                } else {
                    if self.model.overwrites(call) {
                        self.absorbs_before = frame.deadline;
                    }
                    self.model.step(&frame.state, call)
                };
                self.unplace_to(placed);
                self.place(choice);
                return after;
            }
            self.choices.truncate(frame.choices);
            self.frames.pop();
        }
    }

    fn place(&mut self, step: Placed) {
        self.placed.push(step);
        if self.ops[step.op as usize].is_indefinite() {
            self.supply_mut(step.op).used += 1;
        } else {
            self.events.lift(step.op);
        }
        self.rehash(step.op);
    }

    /// Toggles `op` in the hash of the placed set.
    fn rehash(&mut self, op: u32) {
        if !(self.memory.counts_kinds() && self.ops[op as usize].is_indefinite()) {
            self.hash ^= zobrist(u64::from(op));
        }
    }

    fn unplace_to(&mut self, len: usize) {
        while self.placed.len() > len {
            let Some(Placed { op, .. }) = self.placed.pop() else {
                return;
            };
            self.rehash(op);
            if self.ops[op as usize].is_indefinite() {
                self.supply_mut(op).used -= 1;
            } else {
                self.events.unlift(op);
            }
        }
        self.shared = self.shared.min(len);
    }

    fn supply_mut(&mut self, op: u32) -> &mut EqualOps {
        let supply = self.supply_of[self.class_of[op as usize] as usize];
        &mut self.indefinite[supply as usize]
    }

    fn finish(&self, op: u32) -> u32 {
        self.ops[op as usize].finish
    }
}

/// Converts steps to a linearization. Each absorbed write goes before the write that overwrites it.
pub(crate) fn in_order<M: Model>(
    model: &M,
    ops: &[Interval<M::Op>],
    placed: &[Placed],
) -> Vec<u32> {
    let mut order = Vec::with_capacity(placed.len());
    // The last blind write and all later operations. Absorbed writes must go before this tail.
    let mut tail = Vec::new();
    for step in placed {
        if step.absorbed {
            order.push(step.op);
            continue;
        }
        if model.overwrites(&ops[step.op as usize].op) {
            order.append(&mut tail);
        }
        tail.push(step.op);
    }
    order.append(&mut tail);
    order
}

const NONE: u32 = u32::MAX;

/// Tag bit for the Zobrist keys of states.
pub(super) const STATE_KEYS: u64 = 1 << 63;

/// Tag bit for the Zobrist keys of absorbable writes.
const ABSORBABLE_KEYS: u64 = 1 << 62;

/// A fixed random 128-bit number for `key`: two rounds of SplitMix64 (Steele, Lea & Flood, 2014).
pub(crate) fn zobrist(key: u64) -> u128 {
    let mix = |seed: u64| {
        let mut z = key.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(seed);
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    };
    let high = mix(0x243f_6a88_85a3_08d3);
    let low = mix(0x1319_8a2e_0370_7344);
    u128::from(high) << 64 | u128::from(low)
}

#[cfg(test)]
mod tests;
