//! Splits a history into one object per key.

use rustc_hash::FxHashMap;

use crate::check::budget::{Exhausted, Meter};
use crate::graph::rows::Rows;
use crate::history::sorting::sort_by_number;
use crate::linearizable::calls::{CallLog, Calls, End};
use crate::linearizable::evidence::Explainer;
use crate::linearizable::model::{Interval, Model, replays};
use crate::linearizable::numbered::{Numbered, OpId};
use crate::linearizable::process_order::OfProcess;
use crate::linearizable::vocabulary::{Direct, Vocabulary};
use crate::linearizable::{greedy, retrying};

/// A type-erased view of a history's objects, indexed by key.
pub(crate) trait Objects: Sync {
    fn history(&self) -> &dyn CallLog;

    /// The number of keys, including keys without calls.
    fn keys(&self) -> u32;

    /// The calls on a key, in invocation order.
    fn calls(&self, key: u32) -> &[u32];

    /// Checks a key without a search; see [`Vocabulary::decide`]. If no direct method applies, the
    /// inner `Err` holds the number of operations to search.
    fn decide(
        &self,
        key: u32,
        order: bool,
        meter: &mut Meter<'_>,
    ) -> Result<Result<Direct, usize>, Exhausted>;

    /// The position of an operation's completion.
    fn finish(&self, key: u32, op: u32) -> u32;

    fn operations(&self, keys: &[u32]) -> Operations<'_>;

    /// Maps each operation's start position to the position by which it must have taken effect.
    fn taken(&self, keys: &[u32]) -> FxHashMap<u32, u32>;

    /// Describes the states that `order` passes through. Returns `None` if `order` is not a
    /// linearization.
    fn states(&self, key: u32, order: &[u32]) -> Option<Vec<String>>;
}

/// The operations on one or more keys, in invocation order.
pub(crate) struct Operations<'a> {
    pub object: Numbered<'a>,
    pub ops: Vec<Interval<OpId>>,
    /// The failed calls, each with the operation that it would have performed had it succeeded.
    pub refused: Vec<(u32, Interval<OpId>)>,
    history: &'a dyn CallLog,
    key: u32,
    /// All calls on the keys, including calls with no entry in `ops`.
    calls: Vec<u32>,
}

impl<'a> Operations<'a> {
    /// `ops` ends with one operation for each call in `refused`.
    fn new(
        objects: &'a dyn Objects,
        keys: &[u32],
        object: Numbered<'a>,
        mut ops: Vec<Interval<OpId>>,
        refused: Vec<u32>,
    ) -> Operations<'a> {
        let refused_ops = ops.split_off(ops.len() - refused.len());
        sort_by_number(&mut ops, |op| op.start.into());
        let calls: Vec<&[u32]> = keys.iter().map(|key| objects.calls(*key)).collect();
        let mut calls = calls.concat();
        calls.sort_unstable();
        Operations {
            object,
            ops,
            refused: refused.into_iter().zip(refused_ops).collect(),
            history: objects.history(),
            key: if let [key] = keys { *key } else { NO_KEY },
            calls,
        }
    }

    /// The operations with their keys and processes, which are numbered from 0.
    pub fn of_processes(&self) -> Vec<Interval<OfProcess<OpId>>> {
        let mut keys = FxHashMap::default();
        let mut processes = FxHashMap::default();
        let ops = self
            .ops
            .iter()
            .zip(self.explainer().calls)
            .map(|(op, call)| {
                let call = self.history.call(call);
                let key = keys.len() as u32;
                let process = processes.len() as u32;
                op.with(OfProcess {
                    key: *keys.entry(call.key).or_insert(key),
                    process: *processes.entry(call.process).or_insert(process),
                    op: op.op,
                })
            });
        ops.collect()
    }

    /// Returns an explainer that identifies operations by their index in `ops`.
    pub fn explainer(&self) -> Explainer<'a> {
        let mut ops = self.ops.iter().peekable();
        let mut is_next = |call: &u32| {
            let start = self.history.call(*call).start;
            ops.next_if(|op| op.start == start).is_some()
        };
        let calls = self.calls.iter().copied();
        Explainer {
            history: self.history,
            key: self.key,
            calls: calls.filter(|call| is_next(call)).collect(),
        }
    }
}

/// The nil key, used when the operations span several keys.
const NO_KEY: u32 = 0;

pub(crate) struct ByKey<'a, V: Vocabulary> {
    history: &'a Calls<V>,
    calls: Rows,
}

impl<'a, V: Vocabulary> ByKey<'a, V> {
    pub fn new(history: &'a Calls<V>) -> ByKey<'a, V> {
        ByKey {
            history,
            calls: history.by_key(),
        }
    }

    /// The key's operations, without those that cannot affect the verdict.
    fn of_key(&self, key: u32) -> Vec<Interval<V::Op>> {
        let calls = self.calls(key);
        // The calls of a key lie far apart. Counting has no branches, so it fetches many at once.
        let count =
            |call: &u32| usize::from(self.history.calls[*call as usize].end != End::Refused);
        let mut ops = Vec::with_capacity(calls.iter().map(count).sum());
        ops.extend(calls.iter().filter_map(|call| self.history.interval(*call)));
        self.history.vocabulary.prune(&mut ops);
        ops
    }
}

impl<V: Vocabulary> Objects for ByKey<'_, V> {
    fn history(&self) -> &dyn CallLog {
        self.history
    }

    fn keys(&self) -> u32 {
        self.calls.len() as u32
    }

    fn calls(&self, key: u32) -> &[u32] {
        self.calls.of(key)
    }

    fn decide(
        &self,
        key: u32,
        order: bool,
        meter: &mut Meter<'_>,
    ) -> Result<Result<Direct, usize>, Exhausted> {
        let ops = self.of_key(key);
        let vocabulary = &self.history.vocabulary;
        // Leave large states to the search, which caches their expensive transitions.
        if V::Model::HEAP.is_none()
            && let Some(found) = greedy::linearization(&vocabulary.model(), &ops)
        {
            return Ok(Ok(Direct {
                method: "greedy",
                outcome: Ok(order.then_some(found)),
            }));
        }
        if let Some(direct) = vocabulary.decide(&ops, order, meter)? {
            return Ok(Ok(direct));
        }
        let model = vocabulary.model();
        if V::Model::HEAP.is_some() || !retrying::suits(&model, &ops) {
            return Ok(Err(ops.len()));
        }
        let mut meter = meter.fresh(retrying::STEPS_PER_OP * ops.len() as u64);
        let found = retrying::linearization(&model, &ops, &mut meter).unwrap_or_default();
        let found = found.filter(|found| replays(&model, &ops, found));
        let direct = found.map(|found| Direct {
            method: "retrying",
            outcome: Ok(order.then_some(found)),
        });
        Ok(direct.ok_or(ops.len()))
    }

    fn finish(&self, key: u32, op: u32) -> u32 {
        self.of_key(key)[op as usize].finish
    }

    fn operations(&self, keys: &[u32]) -> Operations<'_> {
        let mut ops = Vec::new();
        for key in keys {
            ops.append(&mut self.of_key(*key));
        }
        let mut refused = Vec::new();
        for call in keys.iter().flat_map(|key| self.calls(*key)) {
            if let Some(op) = self.history.refused(*call) {
                refused.push(*call);
                ops.push(op);
            }
        }
        let (object, ops) = Numbered::of(&self.history.vocabulary, ops.into_iter());
        Operations::new(self, keys, object, ops, refused)
    }

    fn taken(&self, keys: &[u32]) -> FxHashMap<u32, u32> {
        let of_key = |key: &u32| {
            let ops = self.of_key(*key);
            let taken = self.history.vocabulary.taken(&ops);
            let starts = ops.into_iter().map(|op| op.start);
            starts.zip(taken).collect::<Vec<(u32, u32)>>()
        };
        keys.iter().flat_map(of_key).collect()
    }

    fn states(&self, key: u32, order: &[u32]) -> Option<Vec<String>> {
        let ops = self.of_key(key);
        let vocabulary = &self.history.vocabulary;
        let explains = replays(&vocabulary.model(), &ops, order);
        explains.then(|| vocabulary.describe_states(&ops, order))
    }
}
