//! A brute-force oracle for Adya's levels (*Weak Consistency*, 1999, chapter 3). It tries every
//! version order of each key.

use std::collections::{BTreeSet, HashMap};

use super::serial_orders::{Keeps, Txn, txns};
use super::*;

/// The kind of cycle that a level forbids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cycle {
    /// G0: only write-write edges.
    Writes,
    /// G1c: write-write and write-read edges.
    Dependencies,
    /// G-single: one anti-dependency.
    OneAntiDependency,
    /// G2-item: any edges.
    Any,
}

const LEVELS: [(Model, Keeps, Cycle); 8] = [
    (ReadUncommitted, Keeps::Nothing, Cycle::Writes),
    (StrongSessionReadUncommitted, Keeps::Sessions, Cycle::Writes),
    (StrongReadUncommitted, Keeps::RealTime, Cycle::Writes),
    (ReadCommitted, Keeps::Nothing, Cycle::Dependencies),
    (
        StrongSessionReadCommitted,
        Keeps::Sessions,
        Cycle::Dependencies,
    ),
    (StrongReadCommitted, Keeps::RealTime, Cycle::Dependencies),
    (ConsistentView, Keeps::Nothing, Cycle::OneAntiDependency),
    (RepeatableRead, Keeps::Nothing, Cycle::Any),
];

type Element = i64;

/// The elements that a read returned. A register read returns at most one element.
struct Seen {
    txn: usize,
    elements: Vec<Element>,
    /// The transaction's own earlier writes to the key.
    own: Vec<Element>,
}

impl Seen {
    /// The elements that other transactions wrote.
    fn found(&self) -> &[Element] {
        let last = self.elements.iter().rposition(|e| !self.own.contains(e));
        last.map_or(&[], |last| &self.elements[..=last])
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Ww,
    Wr,
    Rw,
    Order,
}

type Edges = Vec<(usize, usize, Kind)>;

struct Oracle {
    txns: Vec<Txn>,
    vocabulary: Vocabulary,
    keys: BTreeSet<i64>,
    writers: HashMap<Element, usize>,
}

impl Oracle {
    fn new(txns: Vec<Txn>, vocabulary: Vocabulary) -> Oracle {
        let mops = || {
            (0..)
                .zip(&txns)
                .flat_map(|(at, txn)| txn.mops.iter().map(move |m| (at, m)))
        };
        let write =
            |(at, (_, mop)): (usize, &(i64, Result<Element, _>))| Some((*mop.as_ref().ok()?, at));
        Oracle {
            keys: mops().map(|(_, (key, _))| *key).collect(),
            writers: mops().filter_map(write).collect(),
            txns,
            vocabulary,
        }
    }

    fn elements(&self, seen: &Value) -> Vec<Element> {
        match self.vocabulary {
            Vocabulary::Lists => seen.as_items().unwrap_or_default(),
            _ => std::slice::from_ref(seen),
        }
        .iter()
        .filter_map(Value::as_int)
        .collect()
    }

    /// A transaction's writes to a key, in order.
    fn writes(&self, txn: usize, key: i64) -> Vec<Element> {
        let own = self.txns[txn].mops.iter().filter(|(k, _)| *k == key);
        own.filter_map(|(_, mop)| mop.as_ref().ok().copied())
            .collect()
    }

    fn reads(&self, key: i64) -> Vec<Seen> {
        let mut reads = Vec::new();
        for (txn, row) in self.txns.iter().enumerate() {
            let mut own = Vec::new();
            for (_, mop) in row.mops.iter().filter(|(k, _)| *k == key) {
                match mop {
                    Ok(element) => own.push(*element),
                    Err(None) => {}
                    Err(Some(seen)) => reads.push(Seen {
                        txn,
                        elements: self.elements(seen),
                        own: own.clone(),
                    }),
                }
            }
        }
        reads
    }

    /// A transaction with an unknown outcome counts as committed if one of its writes was read.
    fn is_committed(&self, txn: usize) -> bool {
        let is_seen = |key: &i64| {
            let own = self.writes(txn, *key);
            let reads = self.reads(*key);
            let mut seen = reads.iter().flat_map(|read| &read.elements);
            seen.any(|element| own.contains(element))
        };
        self.txns[txn].is_sure || self.keys.iter().any(is_seen)
    }

    /// Whether every read returned final, committed writes.
    fn is_clean(&self) -> bool {
        let is_clean = |key: i64, read: &Seen| {
            let is_own = |element: &Element| read.own.contains(element);
            let is_there = |element: &Element| {
                let writer = self.writers.get(element);
                is_own(element) || writer.is_some_and(|writer| *writer != read.txn)
            };
            let is_final = |last: &Element| {
                is_own(last) || self.writes(self.writers[last], key).last() == Some(last)
            };
            read.elements.iter().all(is_there) && read.elements.last().is_none_or(is_final)
        };
        let mut keys = self.keys.iter();
        keys.all(|key| self.reads(*key).iter().all(|read| is_clean(*key, read)))
    }

    /// Whether a transaction read what it wrote only later, which no level allows here.
    fn has_future_read(&self) -> bool {
        self.keys.iter().any(|key| {
            self.reads(*key).iter().any(|read| {
                let later = &self.writes(read.txn, *key)[read.own.len()..];
                read.elements.iter().any(|it| later.contains(it))
            })
        })
    }

    /// The longest list read from `key`. Returns `None` unless every read is a prefix of that list.
    fn shown(&self, key: i64) -> Option<Vec<Element>> {
        if self.vocabulary != Vocabulary::Lists {
            return Some(Vec::new());
        }
        let lists = self.reads(key).into_iter().map(|read| read.elements);
        let lists: Vec<_> = lists.collect();
        let longest = lists.iter().max_by_key(|list| list.len()).cloned();
        let longest = longest.unwrap_or_default();
        lists
            .iter()
            .all(|list| longest.starts_with(list))
            .then_some(longest)
    }

    /// Whether some version order avoids `cycle`. Returns `None` if the lists are incompatible.
    fn is_possible(&self, keeps: Keeps, cycle: Cycle) -> Option<bool> {
        let shown: Option<Vec<_>> = self.keys.iter().map(|key| self.shown(*key)).collect();
        let shown = shown?;
        if self.has_future_read() || cycle != Cycle::Writes && !self.is_clean() {
            return Some(false);
        }
        let committed = (0..self.txns.len()).filter(|txn| self.is_committed(*txn));
        let committed: Vec<usize> = committed.collect();
        let mut edges = Edges::new();
        for (one, other) in committed
            .iter()
            .flat_map(|a| committed.iter().map(move |b| (*a, *b)))
        {
            if keeps.orders(&self.txns[one], &self.txns[other]) {
                edges.push((one, other, Kind::Order));
            }
        }
        let keys: Vec<_> = self.keys.iter().copied().zip(shown).collect();
        Some(self.place(&keys, &committed, cycle, &edges))
    }

    /// Tries every version order of the first key, then recurses on the remaining keys.
    fn place(
        &self,
        keys: &[(i64, Vec<Element>)],
        committed: &[usize],
        cycle: Cycle,
        edges: &Edges,
    ) -> bool {
        let Some(((key, shown), rest)) = keys.split_first() else {
            return !has_cycle(edges, self.txns.len(), cycle);
        };
        let left = committed.iter().filter_map(|txn| {
            let mut own = self.writes(*txn, *key);
            match self.vocabulary {
                Vocabulary::Lists => own.retain(|element| !shown.contains(element)),
                _ => own = own.pop().into_iter().collect(),
            }
            (!own.is_empty()).then_some(own)
        });
        let left: Vec<Vec<Element>> = left.collect();
        let reads = self.reads(*key);
        orders(shown.clone(), &left, &mut |order| {
            let mut edges = edges.clone();
            self.connect(order, &reads, &mut edges);
            self.place(rest, committed, cycle, &edges)
        })
    }

    fn connect(&self, order: &[Element], reads: &[Seen], edges: &mut Edges) {
        let writer = |element: &Element| self.writers.get(element).copied();
        // Failed transactions install no versions.
        let installed: Vec<usize> = order.iter().filter_map(writer).collect();
        edges.extend(
            installed
                .windows(2)
                .map(|pair| (pair[0], pair[1], Kind::Ww)),
        );
        for read in reads {
            let found = read.found();
            edges.extend(
                found
                    .last()
                    .and_then(writer)
                    .map(|writer| (writer, read.txn, Kind::Wr)),
            );
            if found.len() < read.elements.len() {
                continue;
            }
            let next = match found.last() {
                Some(last) => order
                    .iter()
                    .position(|element| element == last)
                    .map(|at| at + 1),
                None => Some(0),
            };
            let next = next.and_then(|next| writer(order.get(next)?));
            edges.extend(next.map(|next| (read.txn, next, Kind::Rw)));
        }
        edges.retain(|(from, to, _)| from != to);
    }
}

/// Whether `accepts` holds for `order` followed by some permutation of `left`.
fn orders(
    order: Vec<Element>,
    left: &[Vec<Element>],
    accepts: &mut impl FnMut(&[Element]) -> bool,
) -> bool {
    if left.is_empty() {
        return accepts(&order);
    }
    (0..left.len()).any(|at| {
        let (mut next, mut rest) = (order.clone(), left.to_vec());
        next.extend(rest.remove(at));
        orders(next, &rest, accepts)
    })
}

fn has_cycle(edges: &Edges, txns: usize, cycle: Cycle) -> bool {
    let used = |kind: Kind| match cycle {
        Cycle::Writes => matches!(kind, Kind::Ww | Kind::Order),
        Cycle::Dependencies | Cycle::OneAntiDependency => kind != Kind::Rw,
        Cycle::Any => true,
    };
    let mut reaches = vec![vec![false; txns]; txns];
    for (from, to, _) in edges.iter().filter(|(.., kind)| used(*kind)) {
        reaches[*from][*to] = true;
    }
    for middle in 0..txns {
        for from in 0..txns {
            for to in 0..txns {
                reaches[from][to] |= reaches[from][middle] && reaches[middle][to];
            }
        }
    }
    let closes = |(from, to, kind): &(usize, usize, Kind)| *kind == Kind::Rw && reaches[*to][*from];
    (0..txns).any(|txn| reaches[txn][txn])
        || cycle == Cycle::OneAntiDependency && edges.iter().any(closes)
}

fn matches_version_order_oracle(
    recording: &Recording,
    vocabulary: Vocabulary,
) -> Result<(), TestCaseError> {
    let all = Oracle::new(txns(recording), vocabulary);
    let sure = txns(recording).into_iter().filter(|txn| txn.is_sure);
    let acknowledged = Oracle::new(sure.collect(), vocabulary);
    for (claim, keeps, cycle) in LEVELS {
        // With dirty reads, any transaction with an unknown outcome may have aborted.
        let oracle = if cycle == Cycle::Writes { &acknowledged } else { &all };
        let report = judged(recording, vocabulary, claim);
        let possible = match oracle.is_possible(keeps, cycle) {
            Some(possible) => possible,
            // Levels that forbid only G0 allow any read.
            None if cycle == Cycle::Writes => continue,
            None => false,
        };
        let is_right = match report.validity {
            Validity::Valid => possible,
            Validity::Invalid => !possible,
            Validity::Unknown => {
                // An unknown version order can leave open whether a G-single cycle exists.
                let is_open = claim == ConsistentView;
                is_open
                    || report
                        .unknown
                        .as_ref()
                        .is_some_and(|why| why.ends_with("was tested"))
            }
        };
        prop_assert!(is_right, "{claim:?} {:?} {recording}", report.validity);
    }
    Ok(())
}

proptest! {
    #[test]
    fn levels_agree_with_trying_every_order_of_versions(
        size in (1u64..=4, 1u64..=4, 1u64..=2, 1u64..=4),
        seed: u64,
    ) {
        let (txns, processes, keys, mops_max) = size;
        let size = Size { txns, processes, keys, mops_max };
        for vocabulary in [Vocabulary::Lists, Vocabulary::Registers] {
            matches_version_order_oracle(&arbitrary(size, vocabulary, seed), vocabulary)?;
        }
    }
}
