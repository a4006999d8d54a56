//! Simulated replicated stores that each violate one guarantee, for testing the checkers.
//!
//! A replica holds a set of writes, in issue order. Registers return the last write to the key,
//! collections return all writes, and counters return their sum. A causal replica only applies a
//! write together with its dependencies. Each `Break` ignores one kind of dependency.

use std::collections::BTreeSet;

use super::GUARANTEES;
use crate::check::report::Validity;
use crate::consistency::Model::{self, *};
use crate::history::Value;
use crate::testing::recording::{Recording, planted_seeds};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Break {
    /// Replicas hold a prefix of all writes.
    Nothing,
    /// Replicas hold any causally closed set of writes.
    Prefix,
    /// A session may miss its own writes. Once it has seen a write, that write stays visible.
    OwnWrites,
    /// The observer switches replicas and may miss writes that it has already read.
    OwnReads,
    /// A write may arrive before earlier writes of its session.
    WriteOrder,
    /// A write may arrive before writes that its session had read.
    ReadDependencies,
}

/// Which of a key's writes a read reveals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shows {
    Last,
    All,
}

/// A simulated read or write. Writes are identified by their issue number.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    process: i64,
    key: u64,
    done: Done,
}

#[derive(Debug, Clone)]
enum Done {
    Write(usize),
    Read(Vec<usize>),
}

/// A datatype under test and its checker.
pub(crate) struct Object<'a> {
    pub shows: Shows,
    pub judge: &'a dyn Fn(&[Call], Model) -> Validity,
}

const SESSIONS: usize = 6;
/// A session that never writes.
const OBSERVER: usize = 0;
const KEYS: u64 = 3;
/// History lengths for correct and faulty stores.
const CALLS: usize = 60;
const CALLS_BROKEN: usize = 1200;
/// The number of random extra writes that each read sees. The read also sees their dependencies.
const OTHERS_SEEN: usize = 1;

struct Random(u64);

impl Random {
    fn new(seed: u64) -> Random {
        Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % bound
    }
}

struct Issued {
    key: u64,
    /// Earlier writes of the same session.
    own: BTreeSet<usize>,
    /// Writes that the session had read.
    read: BTreeSet<usize>,
}

#[derive(Default, Clone)]
struct Session {
    own: BTreeSet<usize>,
    read: BTreeSet<usize>,
}

/// Extends `of` with its transitive dependencies, ignoring the `broken` kind of dependency.
fn with_dependencies(issued: &[Issued], broken: Break, of: &BTreeSet<usize>) -> BTreeSet<usize> {
    let mut all = BTreeSet::new();
    let mut open: Vec<usize> = of.iter().copied().collect();
    while let Some(write) = open.pop() {
        if all.insert(write) {
            if broken != Break::WriteOrder {
                open.extend(&issued[write].own);
            }
            if broken != Break::ReadDependencies {
                open.extend(&issued[write].read);
            }
        }
    }
    if broken == Break::Nothing {
        return (0..all.last().map_or(0, |last| last + 1)).collect();
    }
    all
}

fn simulate(broken: Break, shows: Shows, seed: u64) -> Vec<Call> {
    let count = match broken {
        Break::Nothing | Break::Prefix => CALLS,
        _ => CALLS_BROKEN,
    };
    // Restart sessions periodically. An old session has seen nearly every write, especially with
    // `Shows::All`, which leaves no dependency for it to miss.
    let life = match (broken, shows) {
        (Break::ReadDependencies, _) | (_, Shows::All) => CALLS,
        _ => count,
    };
    let mut random = Random::new(seed);
    let mut issued: Vec<Issued> = Vec::new();
    let mut sessions = vec![Session::default(); SESSIONS];
    let mut calls = Vec::new();
    for at in 0..count {
        if at % life == 0 {
            sessions.fill(Session::default());
        }
        let who = random.below(SESSIONS as u64) as usize;
        let key = random.below(KEYS);
        let session = &mut sessions[who];
        let done = if who != OBSERVER && random.below(2) == 0 {
            issued.push(Issued {
                key,
                own: session.own.clone(),
                read: session.read.clone(),
            });
            session.own.insert(issued.len() - 1);
            Done::Write(issued.len() - 1)
        } else {
            let mut must = BTreeSet::new();
            if broken != Break::OwnWrites {
                must.extend(&session.own);
            }
            if broken != Break::OwnReads || who != OBSERVER {
                must.extend(&session.read);
            }
            for _ in 0..OTHERS_SEEN.min(issued.len()) {
                must.insert(random.below(issued.len() as u64) as usize);
            }
            let mut seen = with_dependencies(&issued, broken, &must);
            seen.retain(|write| issued[*write].key == key);
            match shows {
                Shows::Last => session.read.extend(seen.last()),
                Shows::All => session.read.extend(&seen),
            }
            Done::Read(seen.into_iter().collect())
        };
        let process = (who + SESSIONS * (at / life)) as i64;
        calls.push(Call { process, key, done });
    }
    calls
}

/// Simulates a store in which sessions may apply writes in different orders. If `is_causal` is set,
/// a write depends on everything that the writer had seen (causal memory). Otherwise a write
/// depends only on the writer's earlier writes (PRAM).
fn simulate_memory(is_causal: bool, seed: u64) -> Vec<Call> {
    let mut random = Random::new(seed);
    // The session, key and dependencies of each write.
    let mut issued: Vec<(usize, u64, BTreeSet<usize>)> = Vec::new();
    let mut applied = vec![BTreeSet::new(); SESSIONS];
    let mut shown: Vec<[Vec<usize>; KEYS as usize]> = vec![Default::default(); SESSIONS];
    let mut calls = Vec::new();
    for _ in 0..CALLS {
        let who = random.below(SESSIONS as u64) as usize;
        let key = random.below(KEYS);
        for (write, (_, key, needs)) in issued.iter().enumerate() {
            let fits = !applied[who].contains(&write) && needs.is_subset(&applied[who]);
            if fits && random.below(4) == 0 {
                applied[who].insert(write);
                shown[who][*key as usize].push(write);
            }
        }
        let done = if random.below(2) == 0 {
            let mut needs: BTreeSet<usize> = applied[who].clone();
            needs.retain(|write| is_causal || issued[*write].0 == who);
            let write = issued.len();
            issued.push((who, key, needs));
            applied[who].insert(write);
            shown[who][key as usize].push(write);
            Done::Write(write)
        } else {
            Done::Read(shown[who][key as usize].clone())
        };
        let process = who as i64;
        calls.push(Call { process, key, done });
    }
    calls
}

/// Converts calls to a sequential history. `write` names the write function, `carries` computes a
/// write's argument, and `returns` computes a read's result.
pub(crate) fn recorded(
    calls: &[Call],
    write: &'static str,
    carries: impl Fn(usize) -> Value,
    returns: impl Fn(&[usize]) -> Value,
) -> Recording {
    let mut recording = Recording::default();
    for call in calls {
        match &call.done {
            Done::Write(number) => recording.call(call.process, write, carries(*number)),
            Done::Read(shown) => recording.call(call.process, "read", returns(shown)),
        }
        for op in recording.ops.iter_mut().rev().take(2) {
            op.key = Some(Value::Int(call.key as i64));
        }
    }
    recording
}

/// A simulated store that correctly implements one consistency model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Store {
    /// Reads see prefixes of one total order.
    Beginnings,
    /// Reads see causally closed subsets of one total order.
    Convergent,
    /// Sessions may see the writes in different orders, all of which respect causal order.
    Memory,
    /// Sessions may see the writes in different orders, all of which respect session order.
    Pram,
}

impl Object<'_> {
    fn breaks(&self, calls: &[Call], guarantee: Model) -> bool {
        (self.judge)(calls, guarantee) == Validity::Invalid
    }

    /// Asserts that only guarantees in `broken` are flagged. Returns the number of histories that
    /// violate `broken[0]`.
    pub fn is_flagged_only_for(&self, store: Store, broken: &[Model]) -> u64 {
        let mut flagged = 0;
        // Some guarantees are violated only with a few seeds.
        for seed in 1..=planted_seeds(if broken.is_empty() { 12 } else { 60 }) {
            let calls = match store {
                Store::Beginnings => simulate(Break::Nothing, self.shows, seed),
                Store::Convergent => simulate(Break::Prefix, self.shows, seed),
                Store::Memory => simulate_memory(true, seed),
                Store::Pram => simulate_memory(false, seed),
            };
            for guarantee in GUARANTEES {
                let name = guarantee.name();
                let is_flagged = self.breaks(&calls, guarantee);
                let is_promised = !broken.contains(&guarantee);
                assert!(!is_promised || !is_flagged, "{store:?} {name} {seed}");
                flagged += u64::from(is_flagged && broken.first() == Some(&guarantee));
            }
        }
        flagged
    }

    /// Breaks each of the four session guarantees in turn. The checker must flag the broken
    /// guarantee if `detectable` lists it. The checker must never flag the other three.
    pub fn is_caught_at_each_of(&self, detectable: &[Model]) {
        let breaks = [
            (Break::OwnWrites, ReadYourWrites),
            (Break::OwnReads, MonotonicReads),
            (Break::WriteOrder, MonotonicWrites),
            (Break::ReadDependencies, WritesFollowReads),
        ];
        for (broken, of) in breaks {
            for seed in 1..=planted_seeds(2) {
                let calls = simulate(broken, self.shows, seed);
                for (_, guarantee) in breaks {
                    let is_expected = guarantee == of && detectable.contains(&guarantee);
                    let is_flagged = self.breaks(&calls, guarantee);
                    assert_eq!(is_flagged, is_expected, "{broken:?} {guarantee:?} {seed}");
                }
            }
        }
    }
}
