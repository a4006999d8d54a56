//! Searches for an order of transactions in which each one sees a state of the table. This is the
//! state-based definition of isolation by Crooks et al., *Seeing is believing* (PODC 2017).
//!
//! A transaction *starts* when its reads match the table. It then locks the rows that it changes
//! until it *commits*. Under serializability, nothing happens in between. The search is depth first
//! and remembers the configurations that it has visited. It tries transactions in the order of
//! their completions, and these rules keep it complete:
//! - A transaction that only reads commits as soon as it can.
//! - A version that cannot return is not overwritten before all its readers have started.
//! - Transactions that share no key are ordered separately, unless sessions connect them.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::check::budget::{Exhausted, Meter};
use crate::graph::components::components;
use crate::graph::{GraphBuilder, PROCESS, REALTIME, WW};
use crate::linearizable::search::memory::{list_bytes, table_bytes};
use crate::linearizable::search::zobrist;
use crate::transactions::codes::{Code, NIL};
use crate::transactions::history::{NEVER, TxnId};
use crate::transactions::isolation::polygraph::Form;
use crate::transactions::serialization::Method;

/// The step limit of a short search, per transaction and in addition.
const STEPS_PER_UNIT: u64 = 64;
const STEPS_MORE: u64 = 50_000;

/// Looking at this many transactions counts as one step.
const UNITS_PER_STEP: usize = 32;

const NOBODY: u32 = u32::MAX;

pub(super) fn short_steps(units: usize) -> u64 {
    STEPS_MORE + STEPS_PER_UNIT * units as u64
}

/// A transaction that committed or may have.
#[derive(Debug, Clone, Default)]
pub(super) struct Unit {
    pub txn: TxnId,
    /// The process, unless the transaction's place in its session is unknown.
    pub session: Option<i64>,
    pub begin: u32,
    pub end: u32,
    /// What it found on the keys that it had not changed, and what it left. Nil is no row.
    pub reads: Vec<Read>,
    pub writes: Vec<Write>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Read {
    pub key: u32,
    pub value: Code,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Write {
    pub key: u32,
    pub value: Code,
    /// False for a mere delete, which writes only if it finds a row.
    pub is_certain: bool,
}

/// Transactions that have no order, and the one that the best attempt could not get past.
pub(super) struct Stuck {
    pub units: Vec<Unit>,
    pub at: TxnId,
}

/// Decides whether the units, which must be in order of invocation, have an order.
pub(super) fn decide(
    units: &[Unit],
    method: Method,
    meter: &mut Meter,
) -> Result<Result<(), Stuck>, Exhausted> {
    for part in parts(units, method, meter)? {
        if let Some(at) = Search::new(&part, method).run(meter)? {
            let units = part.into_iter().cloned().collect();
            return Ok(Err(Stuck { units, at }));
        }
    }
    Ok(Ok(()))
}

/// Splits the units that can matter into groups that can be ordered separately.
fn parts<'u>(
    units: &'u [Unit],
    method: Method,
    meter: &mut Meter,
) -> Result<Vec<Vec<&'u Unit>>, Exhausted> {
    let read: FxHashSet<Read> = units
        .iter()
        .flat_map(|unit| unit.reads.iter().copied())
        .collect();
    let is_seen = |&Write { key, value, .. }: &Write| {
        let is_read = |value| read.contains(&Read { key, value });
        // An insert can matter by giving a delete something to remove.
        value == NIL || is_read(value) || method.order & REALTIME == 0 && is_read(NIL)
    };
    let matters = |unit: &&Unit| unit.end != NEVER || unit.writes.iter().any(is_seen);
    let units: Vec<&Unit> = units.iter().filter(matters).collect();
    let mut builder = GraphBuilder::with_nodes(units.len() as u32);
    let mut first: FxHashMap<Result<u32, i64>, u32> = FxHashMap::default();
    for (at, unit) in (0..).zip(&units) {
        let keys = unit.reads.iter().map(|read| read.key);
        let keys = keys.chain(unit.writes.iter().map(|write| write.key));
        let session = unit.session.filter(|_| method.order & PROCESS != 0);
        for shared in keys.map(Ok).chain(session.map(Err)) {
            let other = *first.entry(shared).or_insert(at);
            builder.edge(at, other, WW);
            builder.edge(other, at, WW);
        }
    }
    let connected = components(&builder.build(), WW, meter)?;
    let mut parts = vec![Vec::new(); connected.sizes.len()];
    for (unit, part) in units.into_iter().zip(&connected.of) {
        parts[*part as usize].push(unit);
    }
    // A small part that has no order must not wait for a hard one.
    parts.sort_by_key(|part| (part.len(), part.first().map(|unit| unit.txn)));
    Ok(parts)
}

/// A unit whose keys and versions are numbered. A *version* is a key's value, or its absence.
struct Entry {
    txn: TxnId,
    begin: u32,
    end: u32,
    /// The transaction that must commit before this one starts, or [`NOBODY`].
    after: u32,
    reads: Vec<u32>,
    writes: Vec<(u32, bool)>,
}

struct Version {
    key: u32,
    is_absence: bool,
    /// How many transactions, or the empty table, may produce it.
    sources: u32,
    /// How many of its readers have not started.
    unread: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Row {
    version: u32,
    /// For an absence, the position at which its delete began.
    since: u32,
    /// The transaction that has locked the row, or [`NOBODY`].
    holder: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Started(u32),
    Committed(u32),
    /// A key, and its row before the change.
    Row(u32, Row),
}

struct Frame {
    /// The lengths of `Search::changes` and `Search::moves` at this point.
    changes: usize,
    moves: usize,
}

#[derive(Default)]
struct Search {
    is_serial: bool,
    in_time: bool,
    entries: Vec<Entry>,
    versions: Vec<Version>,
    rows: Vec<Row>,
    has_started: Vec<bool>,
    /// The transactions that have not committed, by invocation and by completion.
    open: BTreeSet<(u32, u32)>,
    due: BTreeSet<(u32, u32)>,
    changes: Vec<Change>,
    /// The moves left to try, last first: a transaction, and whether it commits or only starts.
    moves: Vec<(u32, bool)>,
    hash: u128,
    visited: FxHashSet<u128>,
}

impl Search {
    fn new(units: &[&Unit], method: Method) -> Search {
        let mut search = Search {
            is_serial: method.form == Form::Serial,
            in_time: method.order & REALTIME != 0,
            has_started: vec![false; units.len()],
            ..Search::default()
        };
        let mut numbers = FxHashMap::default();
        let mut last: FxHashMap<i64, u32> = FxHashMap::default();
        for (at, unit) in (0..).zip(units) {
            let mut version = |key, value| search.version(&mut numbers, Read { key, value });
            let reads: Vec<u32> = unit
                .reads
                .iter()
                .map(|it| version(it.key, it.value))
                .collect();
            let writes = unit
                .writes
                .iter()
                .map(|it| (version(it.key, it.value), it.is_certain));
            let writes: Vec<(u32, bool)> = writes.collect();
            reads
                .iter()
                .for_each(|read| search.versions[*read as usize].unread += 1);
            writes
                .iter()
                .for_each(|(write, _)| search.versions[*write as usize].sources += 1);
            let session = unit.session.filter(|_| method.order & PROCESS != 0);
            let after = session.and_then(|session| match unit.end {
                NEVER => last.get(&session).copied(),
                _ => last.insert(session, at),
            });
            search.open.insert((unit.begin, at));
            search.due.insert((unit.end, at));
            search.entries.push(Entry {
                txn: unit.txn,
                begin: unit.begin,
                end: unit.end,
                after: after.unwrap_or(NOBODY),
                reads,
                writes,
            });
        }
        search
    }

    /// Numbers a version, and its key's absence before it.
    fn version(&mut self, numbers: &mut FxHashMap<Read, u32>, of: Read) -> u32 {
        if let Some(known) = numbers.get(&of) {
            return *known;
        }
        let is_absence = of.value == NIL;
        let key = if is_absence {
            self.rows.push(Row {
                version: self.versions.len() as u32,
                since: 0,
                holder: NOBODY,
            });
            self.rows.len() as u32 - 1
        } else {
            let absence = self.version(numbers, Read { value: NIL, ..of });
            self.versions[absence as usize].key
        };
        self.versions.push(Version {
            key,
            is_absence,
            sources: is_absence.into(),
            unread: 0,
        });
        *numbers.entry(of).or_insert(self.versions.len() as u32 - 1)
    }

    /// Returns `None` if there is an order, and otherwise the transaction that blocks the search.
    fn run(&mut self, meter: &mut Meter) -> Result<Option<TxnId>, Exhausted> {
        let mut frames: Vec<Frame> = Vec::new();
        let mut furthest = (0, 0);
        loop {
            let ready = self.commit_readers(meter)?;
            let Some(&(end, due)) = self.due.first().filter(|(end, _)| *end != NEVER) else {
                return Ok(None);
            };
            furthest = furthest.max((end, self.entries[due as usize].txn));
            frames.push(Frame {
                changes: self.changes.len(),
                moves: self.moves.len(),
            });
            if self.visited.insert(self.hash) {
                let waits = |at: &&u32| !self.is_serial && !self.has_started[**at as usize];
                let starts = ready.iter().rev().filter(waits).map(|at| (*at, false));
                let moves: Vec<_> = starts
                    .chain(ready.iter().rev().map(|at| (*at, true)))
                    .collect();
                self.moves.extend(moves);
            }
            if !self.advance(&mut frames) {
                return Ok(Some(furthest.1));
            }
        }
    }

    /// Makes the next legal move, going back as far as needed. Returns false if none is left.
    fn advance(&mut self, frames: &mut Vec<Frame>) -> bool {
        while let Some(frame) = frames.last() {
            self.undo_to(frame.changes);
            if self.moves.len() == frame.moves {
                frames.pop();
            } else if let Some((at, commits)) = self.moves.pop()
                && (self.has_started[at as usize] || self.start(at))
                && (!commits || self.commit(at))
            {
                return true;
            }
        }
        false
    }

    /// Commits all transactions that can and only read. Returns the others that have started or
    /// whose reads match, in order of completion.
    fn commit_readers(&mut self, meter: &mut Meter) -> Result<Vec<u32>, Exhausted> {
        loop {
            let bytes = table_bytes::<u128>(self.visited.len(), self.visited.capacity())
                + list_bytes(&self.moves, 2 * self.open.len())
                + list_bytes(&self.changes, 1);
            let deadline = self
                .due
                .first()
                .filter(|_| self.in_time)
                .map_or(NEVER, |due| due.0);
            let begun = self.open.iter().take_while(|(begin, _)| *begin <= deadline);
            let mut ready = Vec::new();
            for (count, (_, at)) in begun.enumerate() {
                if count.is_multiple_of(UNITS_PER_STEP) {
                    meter.step(bytes as u64)?;
                }
                ready
                    .extend((self.has_started[*at as usize] || self.may_start(*at)).then_some(*at));
            }
            let only_reads = |at: &u32| self.entries[*at as usize].writes.is_empty();
            let readers: Vec<u32> = ready.iter().copied().filter(only_reads).collect();
            if readers.is_empty() {
                ready.sort_unstable_by_key(|at| (self.entries[*at as usize].end, *at));
                return Ok(ready);
            }
            for at in readers {
                self.start(at);
                self.commit(at);
            }
        }
    }

    fn may_start(&self, at: u32) -> bool {
        let entry = &self.entries[at as usize];
        let before = self.entries.get(entry.after as usize);
        let matches = |read: &u32| {
            let row = self.rows[self.versions[*read as usize].key as usize];
            row.version == *read && row.since <= entry.end
        };
        before.is_none_or(|before| !self.due.contains(&(before.end, entry.after)))
            && entry.reads.iter().all(matches)
    }

    /// Takes the locks of a transaction whose reads match. Returns false if another holds one.
    fn start(&mut self, at: u32) -> bool {
        self.apply(Change::Started(at), true);
        for write in 0..self.entries[at as usize].writes.len() {
            let (version, is_certain) = self.entries[at as usize].writes[write];
            let key = self.versions[version as usize].key;
            let row = self.rows[key as usize];
            if !is_certain && row.version == version {
                continue;
            }
            if row.holder != NOBODY {
                return false;
            }
            self.apply(Change::Row(key, Row { holder: at, ..row }), true);
        }
        true
    }

    /// Writes the locked rows. Returns false if that would destroy a version that is still needed.
    fn commit(&mut self, at: u32) -> bool {
        self.apply(Change::Committed(at), true);
        for write in 0..self.entries[at as usize].writes.len() {
            let (version, _) = self.entries[at as usize].writes[write];
            let Version {
                key, is_absence, ..
            } = self.versions[version as usize];
            let row = self.rows[key as usize];
            if row.holder != at {
                continue;
            }
            let old = &self.versions[row.version as usize];
            if old.sources == 1 && old.unread > 0 {
                return false;
            }
            // In real-time order, no reader that comes later has ended before the delete began.
            let since =
                if is_absence && !self.in_time { self.entries[at as usize].begin } else { 0 };
            let holder = NOBODY;
            self.apply(
                Change::Row(
                    key,
                    Row {
                        version,
                        since,
                        holder,
                    },
                ),
                true,
            );
        }
        true
    }

    fn undo_to(&mut self, changes: usize) {
        while self.changes.len() > changes
            && let Some(change) = self.changes.pop()
        {
            self.apply(change, false);
        }
    }

    /// Makes a change and records how to undo it, or undoes it.
    fn apply(&mut self, mut change: Change, is_forward: bool) {
        match &mut change {
            Change::Started(at) => {
                self.hash ^= zobrist(u64::from(*at) << 2);
                self.has_started[*at as usize] = is_forward;
                for read in &self.entries[*at as usize].reads {
                    let unread = &mut self.versions[*read as usize].unread;
                    *unread = if is_forward { *unread - 1 } else { *unread + 1 };
                }
            }
            Change::Committed(at) => {
                self.hash ^= zobrist(u64::from(*at) << 2 | 1);
                let Entry { begin, end, .. } = self.entries[*at as usize];
                for (set, position) in [(&mut self.open, begin), (&mut self.due, end)] {
                    if !set.remove(&(position, *at)) {
                        set.insert((position, *at));
                    }
                }
            }
            Change::Row(key, row) => {
                self.hash ^= row.hash() ^ self.rows[*key as usize].hash();
                std::mem::swap(row, &mut self.rows[*key as usize]);
            }
        }
        self.changes.extend(is_forward.then_some(change));
    }
}

impl Row {
    /// The version determines the key.
    fn hash(self) -> u128 {
        let version = zobrist(u64::from(self.version) << 2 | 2);
        let rest = u64::from(self.since) << 32 | u64::from(self.holder);
        version ^ zobrist(rest ^ version as u64)
    }
}
