//! A brute-force oracle that tries every order of transactions, or of their snapshots and commits.

use std::collections::HashMap;

use super::Vocabulary;
use crate::testing::recording::Recording;
use crate::transactions::isolation::polygraph::Form;
use crate::{OpType, Value};

/// The order that must be respected besides data dependencies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Keeps {
    Nothing,
    Sessions,
    RealTime,
}

impl Keeps {
    /// Whether `first` must precede `second`.
    pub fn orders(self, first: &Txn, second: &Txn) -> bool {
        match self {
            Keeps::Nothing => false,
            Keeps::Sessions => first.process == second.process && first.end < second.begin,
            Keeps::RealTime => first.end < second.begin,
        }
    }
}

pub(super) struct Txn {
    pub process: i64,
    begin: usize,
    end: usize,
    /// Whether the transaction certainly committed.
    pub is_sure: bool,
    /// Pairs of key and access. `Ok` holds a written element. `Err` holds a read result, if known.
    pub mops: Vec<(i64, Result<i64, Option<Value>>)>,
}

impl Txn {
    /// The pairs of key and element that it writes before a read of that key.
    fn writes_read_back(&self) -> Vec<(i64, i64)> {
        let writes = self.mops.iter().enumerate().filter_map(|(at, (key, mop))| {
            let mut later = self.mops[at..].iter();
            let is_read = later.any(|(other, it)| other == key && matches!(it, Err(Some(_))));
            is_read.then_some((*key, *mop.as_ref().ok()?))
        });
        writes.collect()
    }
}

pub(super) fn txns(recording: &Recording) -> Vec<Txn> {
    let mut open: HashMap<i64, usize> = HashMap::new();
    let mut txns: Vec<Txn> = Vec::new();
    for (at, op) in recording.ops.iter().enumerate() {
        let process = op.process.client().expect("a client");
        let mops = |known: bool| {
            let items = op.value.as_items().expect("micro-operations");
            let lowered = items.iter().map(|item| {
                let parts = item.as_items().expect("a micro-operation");
                let key = parts[1].as_int().expect("a key");
                match parts[0].as_name() {
                    Some("r") => (key, Err(known.then(|| parts[2].clone()))),
                    _ => (key, Ok(parts[2].as_int().expect("an element"))),
                }
            });
            lowered.collect()
        };
        match op.kind {
            OpType::Invoke => {
                open.insert(process, txns.len());
                txns.push(Txn {
                    process,
                    begin: at,
                    end: usize::MAX,
                    is_sure: false,
                    mops: mops(false),
                });
            }
            OpType::Ok => {
                let txn = &mut txns[open[&process]];
                (txn.end, txn.is_sure, txn.mops) = (at, true, mops(true));
            }
            // A failed transaction has no reads or writes.
            OpType::Fail => txns[open[&process]].mops.clear(),
            OpType::Info => {}
        }
    }
    txns
}

type Store = HashMap<i64, Vec<i64>>;

#[derive(Clone)]
struct State {
    /// Each transaction's snapshot.
    began: Vec<Option<Store>>,
    ended: Vec<bool>,
    store: Store,
}

struct Oracle {
    txns: Vec<Txn>,
    form: Form,
    keeps: Keeps,
    vocabulary: Vocabulary,
}

/// Whether some order explains every read.
pub(super) fn is_explained(
    recording: &Recording,
    vocabulary: Vocabulary,
    form: Form,
    keeps: Keeps,
) -> bool {
    let txns = txns(recording);
    let state = State {
        began: vec![None; txns.len()],
        ended: vec![false; txns.len()],
        store: Store::new(),
    };
    let oracle = Oracle {
        txns,
        form,
        keeps,
        vocabulary,
    };
    oracle.place(&state)
}

impl Oracle {
    fn place(&self, state: &State) -> bool {
        let all = 0..self.txns.len();
        if all
            .clone()
            .all(|at| state.ended[at] || !self.txns[at].is_sure)
        {
            return true;
        }
        all.clone().any(|at| {
            if state.ended[at] {
                return false;
            }
            let mut next = state.clone();
            let began = state.began[at].is_some() || self.begin(at, &mut next);
            let ends = state.began[at].is_some() || self.form == Form::Serial;
            began && (!ends || self.end(at, &mut next)) && self.place(&next)
        })
    }

    fn begin(&self, at: usize, state: &mut State) -> bool {
        let txn = &self.txns[at];
        let before = |other: &Txn| self.keeps.orders(other, txn);
        let mut others = self.txns.iter().zip(&state.ended);
        if others.any(|(other, ended)| other.is_sure && !ended && before(other)) {
            return false;
        }
        let mut store = state.store.clone();
        let runs = run(txn, &mut store, self.vocabulary);
        state.began[at] = Some(state.store.clone());
        runs
    }

    fn end(&self, at: usize, state: &mut State) -> bool {
        let Some(before) = state.began[at].clone() else {
            return false;
        };
        let mops = self.txns[at].mops.iter();
        let written = mops.filter_map(|(key, mop)| Some((*key, *mop.as_ref().ok()?)));
        let clash = |(key, _)| before.get(&key) != state.store.get(&key);
        if self.form == Form::Snapshot && written.clone().any(clash) {
            return false;
        }
        // A read of a list shows where the reader's own appends stand in the list's one order.
        let placed = self.txns[at].writes_read_back();
        if matches!(self.vocabulary, Vocabulary::Lists) && placed.into_iter().any(clash) {
            return false;
        }
        for (key, element) in written {
            state.store.entry(key).or_default().push(element);
        }
        state.ended[at] = true;
        true
    }
}

/// Runs a transaction. Returns false if its reads do not match the store.
fn run(txn: &Txn, store: &mut Store, vocabulary: Vocabulary) -> bool {
    txn.mops.iter().all(|(key, mop)| {
        let list = store.entry(*key).or_default();
        match mop {
            Ok(element) => {
                list.push(*element);
                true
            }
            Err(None) => true,
            Err(Some(seen)) => shows(list, seen, vocabulary),
        }
    })
}

/// Whether a read after the writes in `written` returns `seen`.
fn shows(written: &[i64], seen: &Value, vocabulary: Vocabulary) -> bool {
    let mut there: Vec<Value> = written.iter().map(|n| Value::Int(*n)).collect();
    match (vocabulary, seen) {
        (Vocabulary::Counters, seen) => written.iter().sum::<i64>() == seen.as_int().unwrap_or(0),
        (_, Value::Nil) => there.is_empty(),
        (Vocabulary::Lists, Value::List(seen)) => *seen == there,
        (Vocabulary::Sets, Value::Set(seen)) => {
            let by_number = |value: &Value| value.as_int();
            let mut seen = seen.clone();
            seen.sort_by_key(by_number);
            there.sort_by_key(by_number);
            seen == there
        }
        _ => there.last() == Some(seen),
    }
}
