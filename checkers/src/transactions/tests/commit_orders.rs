//! Tests the list checker's verdicts at weak isolation levels against a brute-force search over
//! commit orders.

use std::collections::HashMap;

use super::serial_orders::{Txn, txns};
use super::*;
use crate::transactions::isolation::Level as Axiom;

struct Oracle {
    txns: Vec<Txn>,
    level: Axiom,
    keeps_sessions: bool,
}

#[derive(Clone, Default)]
struct Order {
    placed: Vec<usize>,
    /// Each key's writers and their appends.
    lists: HashMap<i64, Vec<(usize, Vec<i64>)>>,
    /// For each transaction in the order so far, the transactions that it saw.
    seen: HashMap<usize, Vec<usize>>,
    /// Reads that miss the reader's own appends. Each must still be a prefix of the final list.
    shown: Vec<(i64, Vec<i64>)>,
}

impl Order {
    fn has(&self, key: i64, shown: &[i64]) -> bool {
        let writers = self.lists.get(&key).into_iter().flatten();
        let list: Vec<i64> = writers.flat_map(|(_, elements)| elements.clone()).collect();
        list.starts_with(shown)
    }
}

/// Whether some commit order explains all reads and satisfies the level.
fn has_commit_order(recording: &Recording, level: Axiom, keeps_sessions: bool) -> bool {
    let oracle = Oracle {
        txns: txns(recording),
        level,
        keeps_sessions,
    };
    oracle.extends(&Order::default())
}

impl Oracle {
    fn extends(&self, order: &Order) -> bool {
        let is_placed = |at: &usize| order.placed.contains(at);
        let all = || 0..self.txns.len();
        let is_whole = all().all(|at| is_placed(&at) || !self.txns[at].is_sure);
        if is_whole
            && order
                .shown
                .iter()
                .all(|(key, shown)| order.has(*key, shown))
        {
            return true;
        }
        let mut open = all().filter(|at| !is_placed(at) && !self.txns[*at].mops.is_empty());
        open.any(|at| {
            let mut next = order.clone();
            self.place(at, &mut next) && self.extends(&next)
        })
    }

    fn before(&self, at: usize) -> Vec<usize> {
        let is_before = |other: &usize| {
            let (one, other) = (&self.txns[*other], &self.txns[at]);
            self.keeps_sessions && one.is_sure && one.process == other.process
        };
        (0..at).filter(is_before).collect()
    }

    /// Appends a transaction to `order`. Returns false if that order cannot explain its reads.
    fn place(&self, at: usize, order: &mut Order) -> bool {
        let before = self.before(at);
        if !before.iter().all(|other| order.placed.contains(other)) {
            return false;
        }
        let Some(reads) = self.sources(at, order) else {
            return false;
        };
        let past = |others: &[usize]| {
            let pasts = others.iter().flat_map(|other| order.seen[other].clone());
            pasts.chain(others.iter().copied()).collect::<Vec<usize>>()
        };
        let sources: Vec<usize> = reads.iter().filter_map(|(_, source)| *source).collect();
        let all = [before, sources.clone()].concat();
        let known_by = |read: usize| match self.level {
            Axiom::ReadCommitted => {
                let earlier = reads[..read].iter();
                earlier.filter_map(|(_, source)| *source).collect()
            }
            Axiom::ReadAtomic => all.clone(),
            Axiom::Causal => past(&all),
        };
        let is_stale = |read: usize| {
            let (key, source) = reads[read];
            let writers = order.lists.get(&key).into_iter().flatten();
            let newer = writers.rev().map(|(writer, _)| *writer);
            let mut newer = newer.take_while(|writer| Some(*writer) != source);
            let known: Vec<usize> = known_by(read);
            newer.any(|writer| known.contains(&writer))
        };
        if (0..reads.len()).any(is_stale) {
            return false;
        }
        let seen = past(&all);
        let mut own: HashMap<i64, Vec<i64>> = HashMap::new();
        for (key, mop) in &self.txns[at].mops {
            if let Ok(element) = mop {
                own.entry(*key).or_default().push(*element);
            }
        }
        for (key, elements) in own {
            order.lists.entry(key).or_default().push((at, elements));
        }
        order.seen.insert(at, seen);
        order.placed.push(at);
        true
    }

    /// The writer that each read saw, or `None` if some read matches no prefix of the order.
    fn sources(&self, at: usize, order: &mut Order) -> Option<Vec<(i64, Option<usize>)>> {
        let mut own: HashMap<i64, Vec<i64>> = HashMap::new();
        let mut reads = Vec::new();
        for (key, mop) in &self.txns[at].mops {
            let seen = match mop {
                Ok(element) => {
                    own.entry(*key).or_default().push(*element);
                    continue;
                }
                Err(None) => continue,
                Err(Some(seen)) => seen.as_items().unwrap_or_default().iter(),
            };
            let seen: Vec<i64> = seen.filter_map(Value::as_int).collect();
            let own = own.get(key).map_or(&[][..], Vec::as_slice);
            let found = match seen.strip_suffix(own) {
                Some(found) => found,
                // Only read committed without session order lets a transaction miss its own writes.
                None if self.level == Axiom::ReadCommitted && !self.keeps_sessions => {
                    let last = seen.iter().rfind(|element| !own.contains(element));
                    let mut left = order.lists.get(key).into_iter().flatten();
                    let is_committed =
                        |last| left.any(|(_, elements)| elements.last() == Some(last));
                    if !last.is_none_or(is_committed) {
                        return None;
                    }
                    order.shown.push((*key, seen));
                    continue;
                }
                None => return None,
            };
            let writers = order.lists.get(key).map_or(&[][..], Vec::as_slice);
            let shows = |count: &usize| {
                let shown = writers[..*count].iter().flat_map(|(_, elements)| elements);
                shown.eq(found)
            };
            // A reader that has appended must see all earlier appends, as its own come last.
            let least = if own.is_empty() { 0 } else { writers.len() };
            let count = (least..=writers.len()).find(shows)?;
            let last = writers[..count].last();
            reads.push((*key, last.map(|(writer, _)| *writer)));
        }
        Some(reads)
    }
}

const WEAK: [(Model, Axiom); 3] = [
    (MonotonicAtomicView, Axiom::ReadCommitted),
    (ReadAtomic, Axiom::ReadAtomic),
    (TransactionalCausal, Axiom::Causal),
];

fn matches_commit_order_oracle(recording: &Recording) -> Result<(), TestCaseError> {
    for (claim, level) in WEAK {
        for keeps_sessions in [false, true] {
            let report = judged_in(recording, Vocabulary::Lists, claim, keeps_sessions);
            let possible = has_commit_order(recording, level, keeps_sessions);
            let is_right = match report.validity {
                Validity::Valid => possible,
                Validity::Invalid => !possible,
                Validity::Unknown => {
                    let why = report.unknown.as_ref();
                    why.is_some_and(|why| why.ends_with("was tested"))
                }
            };
            prop_assert!(
                is_right,
                "{claim:?} {keeps_sessions} {:?} {recording}",
                report.validity
            );
        }
    }
    Ok(())
}

proptest! {
    #[test]
    fn weak_levels_of_lists_agree_with_trying_every_order_of_commits(
        shape in small(Vocabulary::Lists),
    ) {
        matches_commit_order_oracle(&simulate(shape))?;
    }

    #[test]
    fn arbitrary_lists_agree_with_trying_every_order_of_commits(
        size in (1u64..=5, 1u64..=4, 1u64..=3, 1u64..=4),
        seed: u64,
    ) {
        let (txns, processes, keys, mops_max) = size;
        let size = Size { txns, processes, keys, mops_max };
        matches_commit_order_oracle(&arbitrary(size, Vocabulary::Lists, seed))?;
    }
}

/// The generators produce both valid and invalid histories.
#[test]
fn arbitrary_lists_keep_and_break_each_weak_level() {
    let size = Size {
        txns: 5,
        processes: 3,
        keys: 2,
        mops_max: 3,
    };
    let mut kept = [0; WEAK.len() + 1];
    for seed in 0..400 {
        let recording = arbitrary(size, Vocabulary::Lists, seed);
        for (at, (claim, _)) in WEAK.iter().enumerate() {
            let report = judged(&recording, Vocabulary::Lists, *claim);
            kept[at + 1] += u32::from(report.validity == Validity::Valid);
        }
        let committed = judged(&recording, Vocabulary::Lists, ReadCommitted);
        kept[0] += u32::from(committed.validity == Validity::Valid);
    }
    assert!(kept.windows(2).all(|pair| pair[0] > pair[1]), "{kept:?}");
    assert!(kept[3] > 20, "{kept:?}");
}

/// A reader sees only one of a transaction's two writes. Both read orders are tested.
#[test]
fn stale_reads_name_the_write_that_was_seen() {
    let list = |items: &[i64]| crate::testing::recording::ints(items);
    let results_for = |first: [(&str, Value); 2]| {
        let mut recording = Recording::default();
        let appends = [("append", "x", 1.into()), ("append", "y", 2.into())];
        recording.call(0, "txn", txn(&appends));
        let [one, other] = first;
        recording.call(
            1,
            "txn",
            txn(&[("r", one.0, one.1), ("r", other.0, other.1)]),
        );
        recording.call(
            2,
            "txn",
            txn(&[("r", "x", list(&[1])), ("r", "y", list(&[2]))]),
        );
        WEAK.map(|(claim, _)| {
            let report = judged(&recording, Vocabulary::Lists, claim);
            let findings = report.findings.iter();
            findings
                .map(|f| (f.anomaly, f.summary.clone()))
                .collect::<Vec<_>>()
        })
    };
    let why = "T2 read key :y = [] and missed T1's append of 2, though T2 saw T1's append of 1 in \
               key :x = [1]";
    let (x, y) = (("x", list(&[1])), ("y", Value::Nil));
    let [view, atomic, causal] = results_for([x.clone(), y.clone()]);
    assert_eq!(view, [("nonatomic-view", why.to_owned())]);
    assert_eq!(atomic[0], ("fractured-reads", why.to_owned()));
    assert_eq!(causal[0], ("noncausal", why.to_owned()));
    // Here the stale read happens before the transaction has seen any of the writer's values.
    let [view, atomic, _] = results_for([y, x]);
    assert_eq!(view, []);
    assert_eq!(atomic, [("fractured-reads", why.to_owned())]);
}

/// If a read ends with the reader's own appends, the earlier elements still create dependencies.
#[test]
fn own_appends_follow_the_prefix_that_was_read() {
    let list = |items: &[i64]| crate::testing::recording::ints(items);
    let mut recording = Recording::default();
    recording.call(0, "txn", txn(&[("append", "x", 1.into())]));
    recording.call(
        1,
        "txn",
        txn(&[("append", "y", 4.into()), ("append", "x", 5.into())]),
    );
    let own = [
        ("r", "x", list(&[1])),
        ("append", "y", 3.into()),
        ("r", "y", list(&[4, 3])),
    ];
    recording.call(2, "txn", txn(&own));
    for (claim, anomaly) in [
        (Prefix, "nonprefix"),
        (TransactionalCausal, "noncausal"),
        (ReadAtomic, "fractured-reads"),
    ] {
        let report = judged(&recording, Vocabulary::Lists, claim);
        assert_eq!(report.validity, Validity::Invalid, "{report:#?}");
        assert!(
            report.findings.iter().any(|f| f.anomaly == anomaly),
            "{report:#?}"
        );
    }
}

/// Causal consistency allows long forks, but forbids seeing only part of a transaction.
#[test]
fn planted_levels_of_lists_keep_and_break_causality() {
    for (level, expected) in [
        (Level::SnapshotIsolation, Validity::Valid),
        (Level::ParallelSnapshotIsolation, Validity::Valid),
        (Level::ReadCommitted, Validity::Invalid),
    ] {
        for seed in 0..10 {
            let recording = planted(level, Vocabulary::Lists, seed);
            for claim in [TransactionalCausal, ReadAtomic] {
                let report = judged(&recording, Vocabulary::Lists, claim);
                assert_eq!(
                    report.validity, expected,
                    "{level:?} {seed} {claim:?} {report:#?}"
                );
            }
        }
    }
}
