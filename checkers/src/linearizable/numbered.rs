//! A type-erased model whose states and operations are interned as integers.
//!
//! The search is slow to compile and needs state ids anyway. With the type erased, the search and
//! the explanation code are compiled once for all models.
//!
//! Transitions between large states are cached on first use. Precomputing all transitions, as
//! Knossos does, would be wasteful because most are never used.

use std::cell::RefCell;
use std::hash::Hash;

use rustc_hash::FxHashMap;

use crate::check::budget::{Exhausted, Meter};
use crate::linearizable::model::{Interval, Model};
use crate::linearizable::search::memory::{list_bytes, table_bytes};
use crate::linearizable::vocabulary::{Contradiction, Direct, Vocabulary};

/// Equal operations share an id.
pub(crate) type OpId = u32;

pub(crate) type StateId = u32;

const INIT: StateId = 0;

pub(crate) struct Numbered<'a> {
    object: Box<dyn Object + 'a>,
    /// `reads_only` and `overwrites` are indexed by [`OpId`].
    reads_only: Vec<bool>,
    overwrites: Vec<bool>,
}

/// A dyn-compatible view of a [`Vocabulary`] that works on ids.
trait Object {
    fn step(&self, state: StateId, op: OpId) -> Option<StateId>;

    fn describe_state(&self, state: StateId) -> String;

    fn bytes(&self) -> u64;

    fn prune(&self, ops: &mut Vec<Interval<OpId>>);

    fn refute(&self, ops: &[Interval<OpId>]) -> Option<Contradiction>;

    fn decide(
        &self,
        ops: &[Interval<OpId>],
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted>;
}

struct Numbers<'a, V: Vocabulary> {
    vocabulary: &'a V,
    model: V::Model,
    ops: Vec<V::Op>,
    table: RefCell<Table<<V::Model as Model>::State>>,
}

struct Table<S> {
    states: Vec<S>,
    numbers: FxHashMap<S, StateId>,
    /// Cached transitions. Only used for large states.
    steps: FxHashMap<(StateId, OpId), Option<StateId>>,
    /// Heap memory of the states, in bytes.
    heap: usize,
}

impl<'a> Numbered<'a> {
    pub fn of<V: Vocabulary>(
        vocabulary: &'a V,
        ops: impl Iterator<Item = Interval<V::Op>>,
    ) -> (Numbered<'a>, Vec<Interval<OpId>>) {
        let mut numbers: FxHashMap<V::Op, OpId> = FxHashMap::default();
        let mut known = Vec::new();
        let number = |op: Interval<V::Op>| {
            let next = known.len() as OpId;
            let add = |op: &V::Op| {
                known.push(op.clone());
                next
            };
            op.with(*numbers.entry(op.op.clone()).or_insert_with_key(add))
        };
        let ops = ops.map(number).collect();
        let model = vocabulary.model();
        let numbered = Numbered {
            reads_only: known.iter().map(|op| model.reads_only(op)).collect(),
            overwrites: known.iter().map(|op| model.overwrites(op)).collect(),
            object: Box::new(Numbers {
                table: RefCell::new(Table {
                    states: vec![model.init()],
                    numbers: [(model.init(), INIT)].into_iter().collect(),
                    steps: FxHashMap::default(),
                    heap: 0,
                }),
                vocabulary,
                model,
                ops: known,
            }),
        };
        (numbered, ops)
    }

    pub fn describe_state(&self, state: StateId) -> String {
        self.object.describe_state(state)
    }

    /// Removes indefinite operations that cannot affect the verdict.
    pub fn prune(&self, ops: &mut Vec<Interval<OpId>>) {
        ops.retain(|op| !(op.is_indefinite() && self.reads_only(&op.op)));
        self.object.prune(ops);
    }

    /// See [`Vocabulary::refute`].
    pub fn refute(&self, ops: &[Interval<OpId>]) -> Option<Contradiction> {
        self.object.refute(ops)
    }

    /// See [`Vocabulary::decide`].
    pub fn decide(
        &self,
        ops: &[Interval<OpId>],
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        self.object.decide(ops, meter)
    }
}

impl Model for Numbered<'_> {
    type State = StateId;
    type Op = OpId;

    fn init(&self) -> StateId {
        INIT
    }

    fn step(&self, state: &StateId, op: &OpId) -> Option<StateId> {
        self.object.step(*state, *op)
    }

    fn reads_only(&self, op: &OpId) -> bool {
        self.reads_only[*op as usize]
    }

    fn overwrites(&self, op: &OpId) -> bool {
        self.overwrites[*op as usize]
    }

    fn bytes(&self) -> u64 {
        self.object.bytes()
    }
}

impl<V: Vocabulary> Numbers<'_, V> {
    fn named(&self, ops: &[Interval<OpId>]) -> Vec<Interval<V::Op>> {
        let named = |op: &Interval<OpId>| op.with(self.ops[op.op as usize].clone());
        ops.iter().map(named).collect()
    }
}

impl<S: Clone + Eq + Hash> Table<S> {
    fn number(&mut self, state: S, heap: Option<fn(&S) -> usize>) -> StateId {
        if let Some(known) = self.numbers.get(&state) {
            return *known;
        }
        let next = self.states.len() as StateId;
        // Each state is held twice: in the list and as a key.
        self.heap += heap.map_or(0, |heap| 2 * heap(&state));
        self.states.push(state.clone());
        self.numbers.insert(state, next);
        next
    }
}

impl<V: Vocabulary> Object for Numbers<'_, V> {
    fn step(&self, state: StateId, op: OpId) -> Option<StateId> {
        let table = &mut *self.table.borrow_mut();
        let is_remembered = V::Model::HEAP.is_some();
        if is_remembered && let Some(after) = table.steps.get(&(state, op)) {
            return *after;
        }
        let before = &table.states[state as usize];
        let after = self.model.step(before, &self.ops[op as usize]);
        let after = match after {
            Some(after) if after == *before => Some(state),
            after => after.map(|after| table.number(after, V::Model::HEAP)),
        };
        if is_remembered {
            table.steps.insert((state, op), after);
        }
        after
    }

    fn describe_state(&self, state: StateId) -> String {
        let table = self.table.borrow();
        self.vocabulary
            .describe_state(&table.states[state as usize])
    }

    fn bytes(&self) -> u64 {
        type State<V> = <<V as Vocabulary>::Model as Model>::State;
        let Table {
            states,
            numbers,
            steps,
            heap,
        } = &*self.table.borrow();
        let held = heap
            + list_bytes(states, 1)
            + table_bytes::<(State<V>, StateId)>(numbers.len(), numbers.capacity())
            + table_bytes::<((StateId, OpId), Option<StateId>)>(steps.len(), steps.capacity());
        held as u64 + self.model.bytes()
    }

    fn prune(&self, ops: &mut Vec<Interval<OpId>>) {
        let mut left = self.named(ops);
        self.vocabulary.prune(&mut left);
        let mut left = left.iter().peekable();
        ops.retain(|op| left.next_if(|left| left.start == op.start).is_some());
    }

    fn refute(&self, ops: &[Interval<OpId>]) -> Option<Contradiction> {
        self.vocabulary.refute(&self.named(ops))
    }

    fn decide(
        &self,
        ops: &[Interval<OpId>],
        meter: &mut Meter<'_>,
    ) -> Result<Option<Direct>, Exhausted> {
        self.vocabulary.decide(&self.named(ops), false, meter)
    }
}
