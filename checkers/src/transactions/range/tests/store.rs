//! A small multi-version store that runs random transactions on rows.

use std::collections::BTreeMap;

use crate::testing::recording::Recording;
use crate::testing::synthetic::Random;
use crate::{OpType, Process, Value};

pub type Table = BTreeMap<i64, i64>;

#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    Write(i64, i64),
    Delete(i64),
    Read(i64, Option<i64>),
    Scan(i64, i64, Table),
}

impl Step {
    pub fn value(&self, has_result: bool) -> Value {
        let pair = |a: i64, b: i64| Value::List(vec![a.into(), b.into()]);
        let (f, key, value) = match self {
            Step::Write(key, value) => ("w", (*key).into(), (*value).into()),
            Step::Delete(key) => ("delete", (*key).into(), Value::Nil),
            Step::Read(key, found) => ("r", (*key).into(), found.map_or(Value::Nil, Value::Int)),
            Step::Scan(from, to, rows) => {
                let rows = rows.iter().map(|(key, value)| pair(*key, *value));
                ("scan", pair(*from, *to), Value::List(rows.collect()))
            }
        };
        let value = if has_result || f == "w" { value } else { Value::Nil };
        Value::List(vec![Value::keyword(f), key, value])
    }

    /// Runs the step on a table, and returns the step with its result.
    pub fn run(&self, table: &mut Table) -> Step {
        match *self {
            Step::Write(key, value) => _ = table.insert(key, value),
            Step::Delete(key) => _ = table.remove(&key),
            Step::Read(key, _) => return Step::Read(key, table.get(&key).copied()),
            Step::Scan(from, to, _) => {
                let rows = table.range(from..to).map(|(key, value)| (*key, *value));
                return Step::Scan(from, to, rows.collect());
            }
        }
        self.clone()
    }
}

#[derive(Debug, Clone)]
pub struct Txn {
    pub process: i64,
    pub steps: Vec<Step>,
    pub outcome: OpType,
    pub begin: usize,
    /// `usize::MAX` if the outcome is unknown.
    pub end: usize,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Isolation {
    /// Runs each transaction at one instant.
    Serial,
    /// Reads from a snapshot. Of two transactions that change a row, the first to commit wins.
    Snapshot,
    /// Like `Snapshot`, but the snapshot may be old.
    OldSnapshot,
    /// Each step sees the latest commits.
    ReadCommitted,
    /// Each step sees the table as it was at some time.
    Chaos,
}

pub struct Load {
    pub isolation: Isolation,
    pub processes: usize,
    pub txns: usize,
    pub keys: u64,
    /// The transactions move on to new keys after this many.
    pub generation: usize,
    /// One in this many transactions has an unknown outcome.
    pub indefinite: u64,
}

struct Running {
    txn: usize,
    done: usize,
    snapshot: Option<usize>,
    changes: BTreeMap<i64, Option<i64>>,
    has_committed: Option<bool>,
}

struct Store<'l> {
    load: &'l Load,
    random: Random,
    /// The table after each commit, and the keys that the commit changed.
    states: Vec<(Table, Vec<i64>)>,
}

impl Store<'_> {
    fn steps(&mut self, txn: usize) -> Vec<Step> {
        let (keys, random) = (self.load.keys, &mut self.random);
        let first = (txn / self.load.generation) as i64 * keys as i64;
        let last = random.below(3);
        let step = |at| {
            let key = random.below(keys);
            let to = first + (key + 1 + random.below(keys - key)) as i64;
            let key = first + key as i64;
            match random.below(10) {
                0..3 => Step::Write(key, 4 * txn as i64 + at + 1),
                3..5 => Step::Delete(key),
                5 => Step::Read(key, None),
                _ => Step::Scan(key, to, Table::new()),
            }
        };
        (0..=last as i64).map(step).collect()
    }

    fn step(&mut self, running: &mut Running, step: &mut Step) {
        let latest = self.states.len() - 1;
        let old = latest.saturating_sub(self.random.below(3) as usize);
        let seen = match self.load.isolation {
            Isolation::Serial | Isolation::ReadCommitted => latest,
            Isolation::Snapshot => *running.snapshot.get_or_insert(latest),
            Isolation::OldSnapshot => *running.snapshot.get_or_insert(old),
            Isolation::Chaos => old,
        };
        let mut table = self.states[seen].0.clone();
        change(&mut table, &running.changes);
        match *step {
            Step::Write(key, value) => _ = running.changes.insert(key, Some(value)),
            Step::Delete(key) if table.contains_key(&key) => {
                running.changes.insert(key, None);
            }
            _ => *step = step.run(&mut table),
        }
        running.done += 1;
    }

    fn commit(&mut self, running: &Running) -> bool {
        let since = running
            .snapshot
            .map_or(&[][..], |snapshot| &self.states[snapshot + 1..]);
        let mut changed = since.iter().flat_map(|(_, keys)| keys);
        if changed.any(|key| running.changes.contains_key(key)) {
            return false;
        }
        let mut table = self.states[self.states.len() - 1].0.clone();
        change(&mut table, &running.changes);
        self.states
            .push((table, running.changes.keys().copied().collect()));
        true
    }

    /// Runs the next step, or the commit. A serial store runs everything at once.
    fn advance(&mut self, running: &mut Running, steps: &mut [Step]) {
        while let Some(step) = steps.get_mut(running.done) {
            self.step(running, step);
            if self.load.isolation != Isolation::Serial {
                return;
            }
        }
        running.has_committed = Some(self.random.below(12) > 0 && self.commit(running));
    }
}

pub fn change(table: &mut Table, changes: &BTreeMap<i64, Option<i64>>) {
    for (key, value) in changes {
        match value {
            Some(value) => table.insert(*key, *value),
            None => table.remove(key),
        };
    }
}

pub fn record(recording: &mut Recording, txn: &Txn, kind: OpType) {
    let steps = txn.steps.iter().map(|step| step.value(kind == OpType::Ok));
    recording.event(
        Process::Client(txn.process),
        kind,
        "txn",
        Value::List(steps.collect()),
    );
}

pub fn generate(load: &Load, seed: u64) -> (Recording, Vec<Txn>) {
    let mut store = Store {
        load,
        random: Random(seed),
        states: vec![Default::default()],
    };
    let (mut recording, mut txns) = (Recording::default(), Vec::<Txn>::new());
    let mut clients: Vec<(i64, Option<Running>)> =
        (0..load.processes as i64).map(|id| (id, None)).collect();
    while txns.len() < load.txns || clients.iter().any(|(_, running)| running.is_some()) {
        let (process, slot) = &mut clients[store.random.below(load.processes as u64) as usize];
        match slot {
            None if txns.len() == load.txns => {}
            None => {
                *slot = Some(Running {
                    txn: txns.len(),
                    done: 0,
                    snapshot: None,
                    changes: BTreeMap::new(),
                    has_committed: None,
                });
                let txn = Txn {
                    process: *process,
                    steps: store.steps(txns.len()),
                    outcome: OpType::Info,
                    begin: recording.ops.len(),
                    end: usize::MAX,
                };
                record(&mut recording, &txn, OpType::Invoke);
                txns.push(txn);
            }
            Some(running) if running.has_committed.is_none() => {
                store.advance(running, &mut txns[running.txn].steps);
            }
            Some(running) => {
                let txn = &mut txns[running.txn];
                if store.random.below(load.indefinite) == 0 {
                    *process += load.processes as i64;
                } else {
                    txn.end = recording.ops.len();
                    txn.outcome =
                        if running.has_committed == Some(true) { OpType::Ok } else { OpType::Fail };
                }
                record(&mut recording, txn, txn.outcome);
                *slot = None;
            }
        }
    }
    (recording, txns)
}
