//! The polygraph of register transactions with an unknown version order (Papadimitriou, *The
//! serializability of concurrent database updates*, JACM 1979).
//!
//! A polygraph has known edges and *choices*. A choice decides which of two writers of a key goes
//! first. That writer, and every reader of its value, must then precede the other writer. A level
//! holds iff some assignment of the choices leaves the graph acyclic.
//!
//! For serializability, each transaction is one event. For snapshot isolation, a transaction has a
//! snapshot event and a commit event (Zhang et al., *Viper*, EuroSys 2023). Dependencies lead from
//! a commit to a snapshot, and anti-dependencies lead the other way. An anti-dependency thus ends
//! at a commit, where no other anti-dependency can start, so a cycle never has two in a row.
//! Consistent prefix uses the same events, but it orders only the commits of conflicting writers
//! (Cerone, Bernardi & Gotsman, CONCUR 2015).

use crate::graph::rows::Rows;
use crate::graph::topology::Tagged;
use crate::graph::{Graph, Kinds, Node, RW, THROUGH, WW};
use crate::history::sorting::sort_by_number;

/// How a transaction takes effect: as one event, or as a snapshot and a later commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// Serializability: a single event.
    Serial,
    /// Snapshot isolation: transactions that write the same key must not overlap.
    Snapshot,
    /// Consistent prefix: conflicting writers may overlap.
    Prefix,
}

/// A placeholder source for reads that returned the initial value.
pub(crate) const INIT: u32 = u32::MAX;
/// A placeholder source for blind writes, where the transaction did not read the key.
pub(crate) const NOTHING: u32 = u32::MAX - 1;

/// A transaction's external read and final write of one key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Access {
    pub key: u32,
    /// The transaction that wrote the value that was read. May also be [`INIT`] or [`NOTHING`].
    pub source: u32,
    pub txn: u32,
    pub writes: bool,
}

/// Two writers of a key, whose order must be chosen. Each possible order is called a *side*. Side
/// `true` puts `one` before `other`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct WriterPair {
    pub key: u32,
    /// The writer with the smaller id. [`INIT`] counts as the smallest id.
    pub one: u32,
    pub other: u32,
}

impl WriterPair {
    /// Returns the choice for two writers, and the side that puts `first` before `second`.
    pub fn between(key: u32, first: u32, second: u32) -> (WriterPair, bool) {
        let first_is_one = first == INIT || second != INIT && first < second;
        let (one, other) = if first_is_one { (first, second) } else { (second, first) };
        (WriterPair { key, one, other }, first_is_one)
    }

    /// Returns the two writers in order: `one` comes first if `one_first` is true.
    pub fn side(self, one_first: bool) -> (u32, u32) {
        if one_first { (self.one, self.other) } else { (self.other, self.one) }
    }
}

/// The accesses of all transactions. An access's id is its index in `all()`.
#[derive(Debug)]
pub(crate) struct Accesses {
    /// The accesses to each key, sorted by source.
    by_key: Rows<Access>,
    /// The access ids of each transaction.
    by_txn: Rows,
}

impl Accesses {
    /// `txns` is the number of transactions. `all` must be sorted by key.
    pub fn new(txns: u32, mut all: Vec<Access>) -> Accesses {
        debug_assert!(all.is_sorted_by_key(|access| access.key));
        for same in all.chunk_by_mut(|a, b| a.key == b.key) {
            sort_by_number(same, |access| {
                u64::from(access.source) << 32 | u64::from(access.txn)
            });
        }
        let keys = all.last().map_or(0, |last| last.key as usize + 1);
        let numbers = (0..).zip(&all).map(|(number, access)| (access.txn, number));
        Accesses {
            by_txn: Rows::new(txns as usize, numbers),
            by_key: Rows::new(keys, all.iter().map(|access| (access.key, *access))),
        }
    }

    pub fn bytes(&self) -> u64 {
        self.by_key.bytes() + self.by_txn.bytes()
    }

    pub fn txns(&self) -> u32 {
        self.by_txn.len() as u32
    }

    pub fn all(&self) -> &[Access] {
        self.by_key.all()
    }

    #[inline]
    pub fn of_txn(&self, txn: u32) -> &[u32] {
        self.by_txn.of(txn)
    }

    /// The id of the transaction's write to `key`, if any.
    #[inline]
    pub fn written(&self, txn: u32, key: u32) -> Option<u32> {
        let access = |number: u32| &self.all()[number as usize];
        // A transaction's accesses are sorted by key.
        let own = self.of_txn(txn);
        let at = own.partition_point(|number| access(*number).key < key);
        let number = own.get(at).copied()?;
        (access(number).key == key && access(number).writes).then_some(number)
    }

    pub fn keys(&self) -> u32 {
        self.by_key.len() as u32
    }

    /// The ids of the accesses to `key`.
    #[inline]
    pub fn of_key(&self, key: u32) -> std::ops::Range<u32> {
        let own = self.by_key.range(key);
        own.start as u32..own.end as u32
    }

    /// The transactions that read `key` from `source`.
    pub fn readers(&self, key: u32, source: u32) -> impl Iterator<Item = u32> {
        let own = self.by_key.of(key);
        let begin = own.partition_point(|access| access.source < source);
        let same = own[begin..].iter();
        same.take_while(move |access| access.source == source)
            .map(|access| access.txn)
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Polygraph<'g> {
    pub form: Form,
    /// The known edges. Transactions are numbered before waypoints.
    pub graph: &'g Graph,
    pub mask: Kinds,
    pub accesses: &'g Accesses,
}

impl Polygraph<'_> {
    /// The number of events, including waypoints.
    pub fn events(&self) -> u32 {
        match self.form {
            Form::Serial => self.graph.len() as u32,
            _ => self.graph.len() as u32 * 2,
        }
    }

    /// Returns `(transaction, is_commit)` for an event, or `None` for a waypoint.
    #[inline]
    pub fn txn_of(&self, event: Node) -> Option<(u32, bool)> {
        let (node, commits) = match self.form {
            Form::Serial => (event, true),
            _ => (event / 2, event % 2 == 1),
        };
        (node < self.accesses.txns()).then_some((node, commits))
    }

    /// The transaction's snapshot and commit events, which coincide for [`Form::Serial`].
    #[inline]
    pub fn events_of(&self, txn: u32) -> [Node; 2] {
        [self.snapshot(txn), self.commit(txn)]
    }

    fn snapshot(&self, txn: u32) -> Node {
        match self.form {
            Form::Serial => txn,
            _ => txn * 2,
        }
    }

    fn commit(&self, txn: u32) -> Node {
        match self.form {
            Form::Serial => txn,
            _ => txn * 2 + 1,
        }
    }

    /// Converts the known edges to edges between events.
    pub fn known(&self) -> Vec<[Node; 2]> {
        let mut edges = Vec::new();
        for from in 0..self.graph.len() as Node {
            let out = self.graph.out(from, self.mask);
            if self.form == Form::Serial {
                edges.extend(out.map(|(to, _)| [from, to]));
                continue;
            }
            if from < self.accesses.txns() {
                edges.push([from * 2, from * 2 + 1]);
            }
            for (to, kind) in out {
                match kind {
                    THROUGH => edges.extend([[from * 2, to * 2], [from * 2 + 1, to * 2 + 1]]),
                    RW => edges.push([from * 2, to * 2 + 1]),
                    WW if self.form == Form::Prefix => edges.push([from * 2 + 1, to * 2 + 1]),
                    _ => edges.push([from * 2 + 1, to * 2]),
                }
            }
        }
        edges
    }

    /// Fills `edges` with edges from the earlier writer and its readers to the later writer.
    pub fn edges(&self, choice: WriterPair, one_first: bool, tag: u32, edges: &mut Vec<Tagged>) {
        edges.clear();
        let (first, second) = choice.side(one_first);
        let to = self.commit(second);
        if first != INIT {
            let to = match self.form {
                Form::Snapshot => self.snapshot(second),
                _ => to,
            };
            let from = self.commit(first);
            edges.push(Tagged { from, to, tag });
        }
        let readers = self.accesses.readers(choice.key, first);
        edges.extend(readers.filter(|reader| *reader != second).map(|reader| {
            let from = self.snapshot(reader);
            Tagged { from, to, tag }
        }));
    }
}
