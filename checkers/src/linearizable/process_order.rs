//! Searches for a sequentially consistent order (Lamport, *How to make a multiprocessor computer
//! that correctly executes multiprocess programs*, IEEE Trans. Computers, 1979).
//!
//! Sequential consistency is not compositional, so all keys are searched together. The problem is
//! NP-complete even for registers with unique values (Gibbons & Korach 1997, §3). A configuration
//! consists of the progress of each process and the state of each key. Each step places the next
//! operation of one process, and visited configurations are skipped. The pruning rules are sound:
//! - A read is placed as soon as it is legal.
//! - If only one process has operations left on a key, those operations are placed immediately.
//! - An indefinite operation is tried only if an operation that could come next needs its effect.
//!   Among equal indefinite operations, only one is tried.
//!
//! Operations are tried in completion order, so the search is fast if the history is almost
//! linearizable. If writes are assumed linearizable, each key's writes must keep real-time order.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::check::budget::{Exhausted, Meter};
use crate::linearizable::model::{Decision, Interval, Model, NEVER, by_finish};
use crate::linearizable::search::memory::{Visited, list_bytes, table_bytes};
use crate::linearizable::search::{Furthest, STATE_KEYS, STATES_MAX, zobrist};

/// An operation with its zero-based key and process ids.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct OfProcess<O> {
    pub key: u32,
    pub process: u32,
    pub op: O,
}

type Ops<'a, O> = &'a [Interval<OfProcess<O>>];

pub(crate) struct ProcessOrder<'a, M: Model> {
    model: &'a M,
    ops: Ops<'a, M::Op>,
    /// The definite operations of each process.
    lines: Vec<Vec<u32>>,
    /// The number of placed operations of each process.
    at: Vec<usize>,
    open: Vec<Open>,
    states: Vec<M::State>,
    /// The *actor* of each operation. The definite operations of one process on one key form one
    /// actor. Each indefinite operation is an actor of its own.
    actor_of: Vec<u32>,
    /// The number of unplaced operations of each actor.
    left: Vec<u32>,
    /// For each key, the number of actors with unplaced operations.
    actors: Vec<u32>,
    /// Interned states, for hashing.
    state_ids: FxHashMap<M::State, u32>,
    memory: Visited,
    hash: u128,
    placed: Vec<Placed<M::State>>,
    frames: Vec<Frame>,
    choices: Vec<u32>,
    longest: Vec<u32>,
    /// Length of the common prefix of `longest` and `placed`.
    shared: usize,
    stuck: u32,
    stuck_states: Vec<M::State>,
    in_time: Option<RealTimeWrites>,
    /// Whether real time binds reads as it binds writes.
    are_reads_in_time: bool,
}

/// Real-time constraints on the writes of each key.
struct RealTimeWrites {
    /// The deadline of each operation: the position by which it must have taken effect.
    taken: Vec<u32>,
    /// The unplaced writes of each key, as `(deadline, operation)`.
    left: Vec<BTreeSet<(u32, u32)>>,
}

/// An indefinite operation. It does not block later operations of its process.
struct Open {
    op: u32,
    /// The number of earlier definite operations in the same process.
    after: usize,
    placed: bool,
}

struct Placed<S> {
    op: u32,
    /// The key's previous state.
    before: S,
    /// Index into `ProcessOrder::open`, if the operation is indefinite.
    open: Option<u32>,
}

struct Frame {
    placed: usize,
    choices: usize,
    next: usize,
}

impl<'a, M: Model> ProcessOrder<'a, M> {
    /// `ops` must be sorted by start. Key and process ids must have no gaps.
    pub fn new(model: &'a M, ops: Ops<'a, M::Op>) -> ProcessOrder<'a, M> {
        let count = |number: fn(&OfProcess<M::Op>) -> u32| {
            ops.iter()
                .map(|op| number(&op.op) as usize + 1)
                .max()
                .unwrap_or(0)
        };
        let keys = count(|op| op.key);
        let mut search = ProcessOrder {
            model,
            ops,
            lines: vec![Vec::new(); count(|op| op.process)],
            at: Vec::new(),
            open: Vec::new(),
            states: vec![model.init(); keys],
            actor_of: Vec::with_capacity(ops.len()),
            left: Vec::new(),
            actors: vec![0; keys],
            state_ids: FxHashMap::default(),
            memory: Visited::new(0),
            hash: 0,
            placed: Vec::new(),
            frames: Vec::new(),
            choices: Vec::new(),
            longest: Vec::new(),
            shared: 0,
            stuck: 0,
            stuck_states: Vec::new(),
            in_time: None,
            are_reads_in_time: false,
        };
        let mut known: FxHashMap<(u32, u32), u32> = FxHashMap::default();
        for (i, op) in (0u32..).zip(ops) {
            let line = &mut search.lines[op.op.process as usize];
            let next = search.left.len() as u32;
            let actor = if op.is_indefinite() {
                search.open.push(Open {
                    op: i,
                    after: line.len(),
                    placed: false,
                });
                next
            } else {
                line.push(i);
                *known.entry((op.op.key, op.op.process)).or_insert(next)
            };
            if actor == next {
                search.left.push(0);
                search.actors[op.op.key as usize] += 1;
            }
            search.left[actor as usize] += 1;
            search.actor_of.push(actor);
        }
        search.at = vec![0; search.lines.len()];
        search
    }

    /// Requires the writes of each key to follow real-time order. `taken` holds each operation's
    /// deadline for taking effect.
    pub fn with_writes_in_time(mut self, taken: Vec<u32>) -> Self {
        let mut left = vec![BTreeSet::new(); self.states.len()];
        for (i, op) in (0u32..).zip(self.ops) {
            if self.is_timed(i) && taken[i as usize] != NEVER {
                left[op.op.key as usize].insert((taken[i as usize], i));
            }
        }
        self.in_time = Some(RealTimeWrites { taken, left });
        self
    }

    /// Requires all operations of each key to follow real-time order.
    pub fn with_all_in_time(mut self) -> Self {
        self.are_reads_in_time = true;
        let finishes = self.ops.iter().map(|op| op.finish).collect();
        self.with_writes_in_time(finishes)
    }

    fn is_timed(&self, op: u32) -> bool {
        self.are_reads_in_time || !self.model.reads_only(&self.call(op).op)
    }

    /// Whether `op` must wait for an earlier, unplaced operation on the same key.
    fn waits(&self, op: u32) -> bool {
        let Some(in_time) = &self.in_time else {
            return false;
        };
        let first = in_time.left[self.call(op).key as usize].first();
        let is_late = |(taken, _): &(u32, u32)| *taken < self.ops[op as usize].start;
        first.is_some_and(is_late) && self.is_timed(op)
    }

    /// Whether `op` blocks the next write of some process.
    fn is_waited_for(&self, op: u32) -> bool {
        let Some(in_time) = &self.in_time else {
            return false;
        };
        let taken = in_time.taken[op as usize];
        self.heads()
            .filter(|head| self.call(*head).key == self.call(op).key)
            .any(|head| self.waits(head) && taken < self.ops[head as usize].start)
    }

    /// Runs the search. If the budget runs out, [`ProcessOrder::furthest`] reports the progress.
    pub fn run(
        &mut self,
        meter: &mut Meter<'_>,
    ) -> Result<Decision<Furthest<M::State>>, Exhausted> {
        loop {
            meter.step(self.bytes())?;
            let is_open = self.place_without_branching();
            if self.heads().next().is_none() {
                return Ok(Decision::Linearizable);
            }
            let choices = self.choices.len();
            if self.memory.insert(self.hash, std::iter::empty()) {
                self.note_progress();
                if is_open {
                    self.list_choices();
                }
            }
            self.frames.push(Frame {
                placed: self.placed.len(),
                choices,
                next: choices,
            });
            if !self.take_next_choice() {
                return Ok(Decision::Impossible(self.furthest()));
            }
        }
    }

    /// Returns the longest order found, the blocking operation, and the possible states of its key.
    pub fn furthest(&self) -> Furthest<M::State> {
        Furthest {
            stuck: self.stuck as usize,
            states: self.stuck_states.clone(),
            prefix: self.longest.clone(),
        }
    }

    /// The operations in the order found.
    pub fn order(&self) -> Vec<u32> {
        self.placed.iter().map(|placed| placed.op).collect()
    }

    pub fn visited(&self) -> usize {
        self.memory.len()
    }

    fn bytes(&self) -> u64 {
        let ids = &self.state_ids;
        let held = self.memory.bytes()
            + table_bytes::<(M::State, u32)>(ids.len(), ids.capacity())
            + list_bytes(&self.frames, 1)
            + list_bytes(&self.choices, 1)
            + list_bytes(&self.placed, 1)
            + list_bytes(&self.longest, 1)
            + self.ops.len() * size_of::<u32>();
        held as u64 + self.model.bytes()
    }

    /// The next definite operation of each process.
    fn heads(&self) -> impl Iterator<Item = u32> {
        let lines = self.lines.iter().zip(&self.at);
        lines.filter_map(|(line, at)| line.get(*at).copied())
    }

    fn call(&self, op: u32) -> &'a OfProcess<M::Op> {
        &self.ops[op as usize].op
    }

    fn after(&self, op: u32) -> Option<M::State> {
        let call = self.call(op);
        self.model.step(&self.states[call.key as usize], &call.op)
    }

    /// Places all legal reads, and all operations on keys that have only one actor left. Returns
    /// false if such an actor's next operation is illegal: no other actor is left to make it legal.
    fn place_without_branching(&mut self) -> bool {
        let mut line = 0;
        let mut since = 0;
        while since < self.lines.len() {
            since += 1;
            while let Some(&op) = self.lines[line].get(self.at[line]) {
                let call = self.call(op);
                let is_alone = self.actors[call.key as usize] == 1;
                match self.after(op) {
                    _ if self.are_reads_in_time && self.waits(op) => break,
                    Some(after) if is_alone || self.model.reads_only(&call.op) => {
                        self.place(op, after, None);
                    }
                    None if is_alone => return false,
                    _ => break,
                }
                since = 0;
            }
            line = (line + 1) % self.lines.len();
        }
        true
    }

    fn place(&mut self, op: u32, after: M::State, open: Option<u32>) {
        let call = self.call(op);
        let key = call.key as usize;
        self.hash ^= zobrist(u64::from(op));
        if let Some(in_time) = &mut self.in_time {
            in_time.left[key].remove(&(in_time.taken[op as usize], op));
        }
        let before = std::mem::replace(&mut self.states[key], after);
        self.rehash(call.key, &before);
        match open {
            Some(open) => self.open[open as usize].placed = true,
            None => self.at[call.process as usize] += 1,
        }
        let left = &mut self.left[self.actor_of[op as usize] as usize];
        *left -= 1;
        self.actors[key] -= u32::from(*left == 0);
        self.placed.push(Placed { op, before, open });
    }

    /// Updates the hash after the key's state changed from `before`.
    fn rehash(&mut self, key: u32, before: &M::State) {
        for state in [before.clone(), self.states[key as usize].clone()] {
            let next = self.state_ids.len() as u32;
            let id = *self.state_ids.entry(state).or_insert(next);
            self.hash ^= zobrist(STATE_KEYS | u64::from(key) << 31 | u64::from(id));
        }
    }

    fn unplace_to(&mut self, len: usize) {
        while self.placed.len() > len {
            let Some(Placed { op, before, open }) = self.placed.pop() else {
                return;
            };
            let call = self.call(op);
            self.hash ^= zobrist(u64::from(op));
            let is_timed = self.is_timed(op);
            if let Some(in_time) = self.in_time.as_mut().filter(|_| is_timed) {
                let taken = in_time.taken[op as usize];
                in_time.left[call.key as usize].extend((taken != NEVER).then_some((taken, op)));
            }
            let after = std::mem::replace(&mut self.states[call.key as usize], before);
            self.rehash(call.key, &after);
            match open {
                Some(open) => self.open[open as usize].placed = false,
                None => self.at[call.process as usize] -= 1,
            }
            let left = &mut self.left[self.actor_of[op as usize] as usize];
            self.actors[call.key as usize] += u32::from(*left == 0);
            *left += 1;
        }
        self.shared = self.shared.min(len);
    }

    fn note_progress(&mut self) {
        let further = self.placed.len() > self.longest.len();
        if self.placed.len() < self.longest.len() {
            return;
        }
        let Some(stuck) = self.heads().min_by_key(|op| self.ops[*op as usize].finish) else {
            return;
        };
        if further || self.longest.is_empty() {
            self.longest.truncate(self.shared);
            let more = self.placed[self.shared..].iter().map(|placed| placed.op);
            self.longest.extend(more);
            self.shared = self.longest.len();
            self.stuck = stuck;
            self.stuck_states.clear();
        }
        let state = &self.states[self.call(self.stuck).key as usize];
        if self.stuck_states.len() < STATES_MAX && !self.stuck_states.contains(state) {
            self.stuck_states.push(state.clone());
        }
    }

    /// Lists the operations that may be placed next, in completion order.
    fn list_choices(&mut self) {
        let possible = self
            .heads()
            .filter(|op| !self.waits(*op) && self.after(*op).is_some());
        let mut choices = by_finish(possible, self.ops);
        self.choices.append(&mut choices);
        let mut listed: FxHashSet<(u32, &'a M::Op)> = FxHashSet::default();
        for at in 0..self.open.len() {
            let open = &self.open[at];
            let call = self.call(open.op);
            if self.is_available(open) && listed.insert((call.key, &call.op)) && self.is_needed(at)
            {
                self.choices.push(open.op);
            }
        }
    }

    fn is_available(&self, open: &Open) -> bool {
        let is_begun = open.after <= self.at[self.call(open.op).process as usize];
        is_begun && !open.placed && !self.waits(open.op)
    }

    /// Whether this indefinite operation enables or affects a possible next operation on its key.
    fn is_needed(&self, open: usize) -> bool {
        let op = self.open[open].op;
        if self.is_waited_for(op) {
            return true;
        }
        let key = self.call(op).key;
        let state = &self.states[key as usize];
        let Some(after) = self.after(op).filter(|after| after != state) else {
            return false;
        };
        let others = (0..self.open.len())
            .filter(|other| *other != open)
            .map(|other| &self.open[other])
            .filter(|other| self.is_available(other))
            .map(|other| other.op);
        self.heads().chain(others).any(|next| {
            let call = self.call(next);
            let then = (call.key == key).then(|| self.model.step(&after, &call.op));
            then.flatten()
                .is_some_and(|then| self.after(next).as_ref() != Some(&then))
        })
    }

    /// Takes the next untried choice, backtracking as needed. Returns false if none is left.
    fn take_next_choice(&mut self) -> bool {
        while let Some(frame) = self.frames.last_mut() {
            let placed = frame.placed;
            if let Some(&op) = self.choices.get(frame.next) {
                frame.next += 1;
                self.unplace_to(placed);
                let open = self.ops[op as usize].is_indefinite().then(|| {
                    let at = self.open.partition_point(|open| open.op < op);
                    at as u32
                });
                if let Some(after) = self.after(op) {
                    self.place(op, after, open);
                    return true;
                }
                continue;
            }
            let choices = frame.choices;
            self.choices.truncate(choices);
            self.frames.pop();
        }
        false
    }
}

/// Whether `order` is legal on each key, respects process order and contains every definite
/// operation exactly once. If `taken` is given, each key's writes must also respect real time.
pub(crate) fn replays_in_process_order<M: Model>(
    model: &M,
    ops: Ops<'_, M::Op>,
    order: &[u32],
    taken: Option<&[u32]>,
) -> bool {
    let mut states: FxHashMap<u32, M::State> = FxHashMap::default();
    // For each process, the latest start time of any operation placed so far. The next definite
    // operation of that process must start later.
    let mut last: FxHashMap<u32, u32> = FxHashMap::default();
    // The latest start of a write to each key.
    let mut begun: FxHashMap<u32, u32> = FxHashMap::default();
    let mut placed = vec![false; ops.len()];
    for &i in order {
        let op = &ops[i as usize];
        let call = &op.op;
        let last = last.entry(call.process).or_default();
        let is_late = !op.is_indefinite() && op.start < *last;
        if is_late || std::mem::replace(&mut placed[i as usize], true) {
            return false;
        }
        if let Some(taken) = taken.filter(|_| !model.reads_only(&call.op)) {
            let newest = begun.entry(call.key).or_default();
            if taken[i as usize] < *newest {
                return false;
            }
            *newest = op.start.max(*newest);
        }
        *last = op.start.max(*last);
        let state = states.entry(call.key).or_insert_with(|| model.init());
        match model.step(state, &call.op) {
            Some(after) => *state = after,
            None => return false,
        }
    }
    ops.iter()
        .zip(placed)
        .all(|(op, placed)| placed || op.is_indefinite())
}

#[cfg(test)]
mod tests;
