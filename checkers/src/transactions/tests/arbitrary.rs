//! Generates transactions with arbitrary read results, which satisfy a model only by chance.

use super::Vocabulary;
use crate::history::value::MicroF;
use crate::testing::recording::Recording;
use crate::{OpType, Process, Value};

pub(super) struct Random(pub u64);

impl Random {
    /// SplitMix64 (Steele, Lea & Flood, 2014).
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % bound
    }
}

/// The numbers of transactions, processes and keys, and the limit on micro-operations.
#[derive(Debug, Clone, Copy)]
pub(super) struct Size {
    pub txns: u64,
    pub processes: u64,
    pub keys: u64,
    pub mops_max: u64,
}

type Mops = Vec<(i64, Option<i64>)>;

/// With probability `1 / ODD_READS`, a read returns a random value written to its key.
const ODD_READS: u64 = 8;

/// Makes the transaction read each key before writing it, so that reads reveal the version order.
fn read_first(mops: &Mops) -> Mops {
    let mut all = Mops::new();
    for (key, write) in mops {
        if write.is_some() && !all.iter().any(|(known, _)| known == key) {
            all.push((*key, None));
        }
        all.push((*key, *write));
    }
    all
}

/// Picks a random outcome, usually success.
fn ending(random: &mut Random) -> OpType {
    match random.below(12) {
        0 => OpType::Fail,
        1 => OpType::Info,
        _ => OpType::Ok,
    }
}

fn value(
    vocabulary: Vocabulary,
    mops: &[(i64, Option<i64>)],
    reads: impl Fn(usize) -> Value,
) -> Value {
    let mop = |(at, (key, write)): (usize, &(i64, Option<i64>))| {
        let (f, value) = match write {
            Some(value) => (vocabulary.write(), Value::Int(*value)),
            None => (MicroF::Read, reads(at)),
        };
        Value::List(vec![Value::keyword(f.name()), Value::Int(*key), value])
    };
    Value::List(mops.iter().enumerate().map(mop).collect())
}

pub(super) fn arbitrary(size: Size, vocabulary: Vocabulary, seed: u64) -> Recording {
    let mut random = Random(seed);
    let mut next = 0;
    let txns: Vec<Mops> = (0..size.txns)
        .map(|_| {
            let count = 1 + random.below(size.mops_max);
            let mop = |_| {
                let key = random.below(size.keys) as i64;
                next += 1;
                let written = match (vocabulary, seed % 3) {
                    (Vocabulary::Counters, 0) => 1,
                    (Vocabulary::Counters, 1) => 1 + next % 3,
                    (Vocabulary::Counters, _) => 2 - next % 5,
                    _ => next,
                };
                (key, (random.below(2) == 0).then_some(written))
            };
            let mops: Mops = (0..count).map(mop).collect();
            match seed % 4 {
                0 => read_first(&mops),
                _ => mops,
            }
        })
        .collect();
    let mut shuffle = Random(!seed);
    let endings: Vec<OpType> = txns.iter().map(|_| ending(&mut shuffle)).collect();
    // Choose the visible transactions and their order in lists.
    let is_seen = |txn: &usize| endings[*txn] != OpType::Fail || seed % 8 == 1;
    let mut order: Vec<usize> = (0..txns.len()).filter(is_seen).collect();
    for at in (1..order.len()).rev() {
        order.swap(at, shuffle.below(at as u64 + 1) as usize);
    }
    let mut recording = Recording::default();
    let mut running: Vec<Option<usize>> = vec![None; size.processes as usize];
    let mut processes: Vec<i64> = (0..size.processes as i64).collect();
    let mut begun = 0;
    while begun < txns.len() || running.iter().any(Option::is_some) {
        let process = random.below(size.processes) as usize;
        let client = Process::Client(processes[process]);
        let Some(txn) = running[process].take() else {
            if begun < txns.len() {
                let asked = value(vocabulary, &txns[begun], |_| Value::Nil);
                recording.event(client, OpType::Invoke, "txn", asked);
                running[process] = Some(begun);
                begun += 1;
            }
            continue;
        };
        if endings[txn] != OpType::Ok {
            let asked = value(vocabulary, &txns[txn], |_| Value::Nil);
            recording.event(client, endings[txn], "txn", asked);
            if endings[txn] == OpType::Info {
                // As in Jepsen, continue under a new process id.
                processes[process] += size.processes as i64;
            }
            continue;
        }
        let reads = match vocabulary {
            Vocabulary::Registers => registers(&txns, &order, txn, &mut random),
            Vocabulary::Lists => lists(&txns, &order, txn, &mut random),
            _ => collections(vocabulary, &txns, &order, txn, &mut random),
        };
        let done = value(vocabulary, &txns[txn], |at| reads[at].clone());
        recording.event(client, OpType::Ok, "txn", done);
    }
    recording
}

/// The value of each register micro-operation. A read usually returns what its transaction last
/// read or wrote for the key. A read of a new key returns another transaction's write.
fn registers(txns: &[Mops], order: &[usize], txn: usize, random: &mut Random) -> Vec<Value> {
    let writes = |other: usize, key: i64| {
        let own = txns[other].iter().filter(move |(k, _)| *k == key);
        own.filter_map(|(_, write)| *write)
    };
    let mut seen: Vec<(i64, Value)> = Vec::new();
    let mut reads = Vec::new();
    for (key, write) in &txns[txn] {
        let known = seen.iter().position(|(k, _)| k == key);
        let shown = match (known, write) {
            (_, Some(write)) => Value::Int(*write),
            _ if random.below(ODD_READS) == 0 => {
                let all = (0..txns.len()).flat_map(|other| writes(other, *key));
                choose(&all.collect::<Vec<i64>>(), random)
            }
            (Some(at), None) => seen[at].1.clone(),
            (None, None) => {
                let others = order.iter().filter(|other| **other != txn);
                let left = others.filter_map(|other| writes(*other, *key).next_back());
                choose(&left.collect::<Vec<i64>>(), random)
            }
        };
        seen.retain(|(k, _)| k != key);
        seen.push((*key, shown.clone()));
        reads.push(shown);
    }
    reads
}

fn choose(values: &[i64], random: &mut Random) -> Value {
    let choice = random.below(values.len() as u64 + 1) as usize;
    values.get(choice).map_or(Value::Nil, |v| Value::Int(*v))
}

/// Generates set and counter values. Each read sees most writes of a few other transactions.
fn collections(
    vocabulary: Vocabulary,
    txns: &[Mops],
    order: &[usize],
    txn: usize,
    random: &mut Random,
) -> Vec<Value> {
    let mut seen: Vec<(i64, Vec<i64>)> = Vec::new();
    let mut reads = Vec::new();
    for (key, write) in &txns[txn] {
        let at = seen.iter().position(|(k, _)| k == key).unwrap_or_else(|| {
            let mut here = Vec::new();
            for other in order {
                let is_seen = *other != txn && random.below(2) == 0;
                let writes = txns[*other].iter().filter(|(k, _)| k == key);
                for amount in writes.filter_map(|(_, write)| *write) {
                    here.extend((is_seen && random.below(16) > 0).then_some(amount));
                }
            }
            seen.push((*key, here));
            seen.len() - 1
        });
        let here = &mut seen[at].1;
        here.extend(write);
        reads.push(match vocabulary {
            Vocabulary::Counters => Value::Int(here.iter().sum()),
            _ => Value::Set(here.iter().map(|n| Value::Int(*n)).collect()),
        });
    }
    reads
}

/// Generates list values. Each read returns a prefix of one global order, followed by the reader's
/// own appends. The prefix usually ends at a transaction boundary.
fn lists(txns: &[Mops], order: &[usize], txn: usize, random: &mut Random) -> Vec<Value> {
    let mut own: Vec<i64> = Vec::new();
    let mut seen: Vec<(i64, usize)> = Vec::new();
    let mut reads = Vec::new();
    for (key, write) in &txns[txn] {
        if let Some(element) = write {
            own.push(*element);
            seen.retain(|(k, _)| k != key);
            reads.push(Value::Int(*element));
            continue;
        }
        let appends = order.iter().flat_map(|other| {
            let own = txns[*other].iter().filter(|(k, _)| k == key);
            own.filter_map(|(_, write)| Some((*other, (*write)?)))
        });
        let appends: Vec<(usize, i64)> = appends.collect();
        let ends = |at: usize| at == 0 || at == appends.len() || appends[at - 1].0 != appends[at].0;
        let is_own = |(_, element): &(usize, i64)| own.contains(element);
        let known = seen.iter().find(|(k, _)| k == key).map(|(_, at)| *at);
        let at = match (appends.iter().rposition(is_own), known) {
            _ if random.below(ODD_READS) == 0 => random.below(appends.len() as u64 + 1) as usize,
            (Some(last), _) => last + 1,
            (None, Some(known)) if random.below(4) > 0 => known,
            _ => {
                let first = appends.iter().position(|(other, _)| *other == txn);
                let end = first
                    .filter(|_| random.below(8) > 0)
                    .unwrap_or(appends.len());
                let all = random.below(16) == 0;
                let choices: Vec<usize> = (0..=end).filter(|at| all || ends(*at)).collect();
                choices[random.below(choices.len() as u64) as usize]
            }
        };
        seen.push((*key, at));
        let shown: Vec<i64> = appends[..at].iter().map(|(_, element)| *element).collect();
        reads.push(if shown.is_empty() {
            Value::Nil
        } else {
            crate::testing::recording::ints(&shown)
        });
    }
    reads
}
