//! Dependency inference shared by all datatypes. Determines which transactions committed, which
//! transaction wrote each value, and whether each read was legal.

use rustc_hash::FxHashSet;
use serde_json::{Value as Json, json};

use super::branches::{Branch, Branches};
use super::codes::{Code, CodeMap};
use super::history::{History, Mop, MopKind, Outcome, TxnId};
use super::{Datatype, ReadsReveal};
use crate::check::Assume;
use crate::check::budget::{Exhausted, Meter};
use crate::check::kept::Kept;
use crate::check::report::{Basis, Finding};
use crate::consistency::Anomaly;
use crate::graph::{GraphBuilder, Kinds, Node};
use crate::history::sorting::sort_pairs;
use crate::history::value::MicroF;
use crate::transactions::isolation::polygraph::{Access, NOTHING};

/// An occurrence of an anomaly that can be shown without a dependency cycle.
pub(crate) struct Case {
    pub summary: String,
    pub txns: Vec<TxnId>,
    pub details: Json,
}

impl Case {
    /// Builds the finding for this case. `count` is the total number of cases of the anomaly.
    pub fn finding<D: Datatype>(
        &self,
        history: &History<D>,
        anomaly: Anomaly,
        count: u64,
    ) -> Finding {
        let mut details = self.details.clone();
        details["transactions"] = self.txns.iter().map(|txn| history.txn_json(*txn)).collect();
        details["count"] = count.into();
        let usual = match anomaly {
            Anomaly::G1a | Anomaly::G1b => "Dirty read",
            Anomaly::LostUpdate => "Lost update",
            Anomaly::Internal => "Inconsistent transaction",
            Anomaly::UnseenOwnWrite => "Own write not read",
            Anomaly::NonRepeatableRead => "Non-repeatable read",
            Anomaly::Pmp => "Phantom",
            Anomaly::FutureRead => "Read from the future",
            Anomaly::DuplicateElements => "Duplicate element",
            Anomaly::CyclicVersions => "Writes seen out of order",
            Anomaly::IncompatibleOrder => "Diverging reads",
            Anomaly::DirtyUpdate => "Failed write applied",
            Anomaly::GarbageRead => "Value never written",
            _ => "Impossible read",
        };
        let finding = history
            .finding(anomaly, self.summary.clone(), &self.txns, details)
            .with_title(self.details["title"].as_str().unwrap_or(usual));
        let all = history.completions(&self.txns);
        match anomaly {
            Anomaly::LostUpdate => finding.with_labels(all.clone()).with_wrong(all),
            Anomaly::IncompatibleOrder => finding.with_wrong(all),
            Anomaly::DirtyUpdate => finding
                .with_wrong(all.first().copied())
                .resting_on(Basis::OtherResponses),
            _ => finding,
        }
    }
}

/// The first eight cases of an anomaly are kept with their evidence.
pub(crate) type Cases = Kept<Anomaly, Case, 8>;

/// The dependency graph under construction, and the anomalies found so far.
pub(crate) struct Inference<'h, D: Datatype> {
    pub history: &'h History<D>,
    pub assume: Assume,
    pub builder: GraphBuilder,
    pub cases: Cases,
    /// Whether each transaction certainly took effect.
    pub committed: Vec<bool>,
    /// Whether every transaction with an unknown outcome is taken to have aborted.
    are_unknown_aborted: bool,
    /// Whether two reads of a key diverge even in their committed elements.
    pub have_commits_diverged: bool,
    /// Values whose writer is ambiguous. Keys that have such a value are not checked.
    pub ambiguous: Vec<Ambiguous>,
    /// For the current key, the micro-operation that wrote each value.
    pub writers: CodeMap,
    /// Covers the values of the current key that a transaction wrote and then overwrote itself.
    /// Maps each such value to the write that replaced it.
    replaced: CodeMap,
    /// Each transaction's accesses, for the search over unknown version orders.
    pub accesses: Vec<Access>,
    /// Set if the budget ran out. The results are then correct but incomplete.
    pub exhausted: Option<Exhausted>,
}

/// A write whose value is not unique for its key.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ambiguous {
    pub write: u32,
    /// The other write, or `None` if the value is the initial one.
    pub other: Option<u32>,
}

/// Infers dependencies key by key until the budget runs out.
pub(crate) fn infer<'h, D: Datatype>(
    history: &'h History<D>,
    assume: Assume,
    meter: &mut Meter,
) -> Inference<'h, D> {
    infer_with(history, assume, false, meter)
}

/// Like [`infer`], as if every transaction with an unknown outcome had aborted.
pub(crate) fn infer_acknowledged<'h, D: Datatype>(
    history: &'h History<D>,
    assume: Assume,
    meter: &mut Meter,
) -> Inference<'h, D> {
    infer_with(history, assume, true, meter)
}

fn infer_with<'h, D: Datatype>(
    history: &'h History<D>,
    assume: Assume,
    are_unknown_aborted: bool,
    meter: &mut Meter,
) -> Inference<'h, D> {
    let by_key = history.by_key();
    let committed = match are_unknown_aborted {
        true => Vec::from_iter(history.txns.iter().map(|it| it.outcome == Outcome::Ok)),
        false => D::committed(history, &by_key),
    };
    let mut inference = Inference {
        history,
        assume,
        builder: GraphBuilder::with_nodes(history.txns.len() as u32),
        cases: Cases::default(),
        committed,
        are_unknown_aborted,
        have_commits_diverged: false,
        ambiguous: Vec::new(),
        writers: CodeMap::default(),
        replaced: CodeMap::default(),
        accesses: Vec::new(),
        exhausted: None,
    };
    let mut datatype = D::default();
    let mut keys = (0..).zip(by_key.iter());
    let inferred = keys.try_for_each(|(key, mops)| {
        for own in by_txn(history, mops) {
            meter.step(inference.builder.bytes())?;
            if own.len() > 1 {
                D::check_internal(own, &mut inference);
            }
        }
        if D::READS_REVEAL == ReadsReveal::Sum || inference.learn_writers(mops) {
            datatype.infer_key(key, mops, &mut inference, meter)?;
        }
        Ok(())
    });
    inference.exhausted = inferred.err();
    inference.repeats();
    inference
}

/// The writer of a value that was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    Committed(TxnId),
    /// The writer certainly failed.
    Aborted(TxnId),
    Nobody,
}

/// Two positions in a key's version order: the first element from an aborted transaction, and the
/// first element that no transaction wrote.
#[derive(Debug, Default)]
pub(crate) struct Uncommitted {
    pub aborted: Option<u32>,
    unwritten: Option<u32>,
}

impl Uncommitted {
    pub fn note(&mut self, place: u32, origin: Origin) {
        let first = match origin {
            Origin::Committed(_) => return,
            Origin::Aborted(_) => &mut self.aborted,
            Origin::Nobody => &mut self.unwritten,
        };
        first.get_or_insert(place);
    }
}

impl<'h, D: Datatype> Inference<'h, D> {
    pub fn mop(&self, number: u32) -> &'h Mop {
        &self.history.mops[number as usize]
    }

    /// Records the writer of each value of a key. Returns false if a value was written twice.
    /// Failed writes do not count, because clients may retry them.
    pub fn learn_writers(&mut self, mops: &[u32]) -> bool {
        self.writers.clear();
        self.replaced.clear();
        let mut before: Option<&Mop> = None;
        let mut refused: Vec<u32> = Vec::new();
        for &number in mops {
            let mop = self.mop(number);
            if mop.kind != MopKind::Write {
                continue;
            }
            let txn = mop.txn;
            if !self.committed[txn as usize] && self.history.txn(txn).outcome == Outcome::Fail {
                refused.push(number);
                continue;
            }
            if let Some(write) = self.writers.insert(mop.value, number) {
                let other = Some(number);
                self.ambiguous.push(Ambiguous { write, other });
                return false;
            }
            if let Some(before) = before.replace(mop).filter(|before| before.txn == txn) {
                self.replaced.insert(before.value, number);
            }
        }
        for number in refused {
            let value = self.mop(number).value;
            if self.writers.get(value).is_none() {
                self.writers.insert(value, number);
            }
        }
        true
    }

    pub fn origin(&self, value: Code) -> Origin {
        let Some(number) = self.writers.get(value) else {
            return Origin::Nobody;
        };
        let txn = self.mop(number).txn;
        // Check `committed` first: it is smaller than `history.txns`, so it is more cache-friendly.
        if self.committed[txn as usize] {
            return Origin::Committed(txn);
        }
        match self.history.txn(txn).outcome {
            Outcome::Fail => Origin::Aborted(txn),
            Outcome::Info if self.are_unknown_aborted => Origin::Aborted(txn),
            // The value was read, so the write took effect.
            Outcome::Ok | Outcome::Info => Origin::Committed(txn),
        }
    }

    /// The write that replaced this value in the same transaction, if any.
    pub fn replaced_by(&self, value: Code) -> Option<&'h Mop> {
        self.replaced.get(value).map(|number| self.mop(number))
    }

    pub fn edge(&mut self, from: TxnId, to: TxnId, kind: Kinds) {
        self.builder.edge(from as Node, to as Node, kind);
    }

    /// Records lost updates, in which several acknowledged transactions read the same version and
    /// then wrote the key. `updates` holds `(version, txn)` pairs. `seen` formats a version.
    pub fn lost_updates(
        &mut self,
        key: u32,
        updates: &mut Vec<(u32, TxnId)>,
        did: &str,
        seen: impl Fn(u32) -> String,
    ) {
        let history = self.history;
        updates.retain(|(_, txn)| history.txn(*txn).outcome == Outcome::Ok);
        sort_pairs(updates);
        for same in updates.chunk_by(|a, b| a.0 == b.0) {
            if same.len() < 2 {
                continue;
            }
            self.cases.add(Anomaly::LostUpdate, || {
                let txns: Vec<TxnId> = same.iter().map(|(_, txn)| *txn).collect();
                let (seen, key) = (seen(same[0].0), history.key_text(key));
                Case {
                    summary: format!(
                        "T1 and T2 both read key {key} = {seen} and then {did} it{}. Both \
                         committed, so one of them acted on an outdated value",
                        others(txns.len() - 2)
                    ),
                    txns,
                    details: json!({ "key": key, "read": seen }),
                }
            });
        }
    }

    /// Records an anomaly for each duplicate element that was read from a set.
    fn repeats(&mut self) {
        let history = self.history;
        for (txn, key, element) in &history.repeats {
            self.cases.add(Anomaly::DuplicateElements, || {
                let (key, element) = (history.key_text(*key), history.codes.text(*element));
                let who = history.who(*txn);
                Case {
                    summary: format!("{who} read key {key} and saw element {element} twice"),
                    txns: vec![*txn],
                    details: json!({ "key": key, "element": element }),
                }
            });
        }
    }

    /// Records a read that misses its own transaction's write. In sessions-only histories, this
    /// violates every isolation level.
    pub fn own_write_unseen(&mut self, read: &Mop, what: &str) {
        let anomaly = if self.history.sessions_only {
            Anomaly::UnseenOwnWrite
        } else {
            Anomaly::Internal
        };
        self.misread(anomaly, read, &[], what);
    }

    /// Records a read that saw a write from a failed transaction. `what` describes the write.
    pub fn aborted_read(&mut self, read: &Mop, writer: TxnId, what: &str) {
        let what = format!(", {what} {}", self.history.refusal(writer));
        self.misread(Anomaly::G1a, read, &[writer], &what);
    }

    /// Records an anomaly if `seen` contains uncommitted elements. If `seen` is a prefix of the
    /// key's version order, pass the uncommitted positions in `known` to avoid a scan.
    pub fn uncommitted_read(&mut self, read: &Mop, seen: &[Code], known: Option<&Uncommitted>) {
        let find = |place: fn(&Uncommitted) -> Option<u32>, is_it: fn(Origin) -> bool| match known {
            Some(known) => seen.get(place(known)? as usize).copied(),
            None => seen.iter().copied().find(|e| is_it(self.origin(*e))),
        };
        let aborted = find(|known| known.aborted, |o| matches!(o, Origin::Aborted(_)));
        let unwritten = find(|known| known.unwritten, |o| o == Origin::Nobody);
        let (did, codes) = (D::WRITE.name(), &self.history.codes);
        if let Some(element) = aborted
            && let Origin::Aborted(writer) = self.origin(element)
        {
            let what = format!("though the {did} of {}", codes.text(element));
            self.aborted_read(read, writer, &what);
        }
        if let Some(element) = unwritten {
            let what = format!(", but no client ever {did}ed {}", codes.text(element));
            self.misread(Anomaly::GarbageRead, read, &[], &what);
        }
    }

    fn committed_of(&self, elements: &[Code]) -> impl Iterator<Item = Code> {
        let is_committed = |it: &Code| matches!(self.origin(*it), Origin::Committed(_));
        elements.iter().copied().filter(is_committed)
    }

    /// The branch that gives the version order. If reads may be dirty, the longest one may owe its
    /// length to writes that were rolled back.
    pub fn main_branch<B: Branch>(&self, reads: &Branches<B>) -> usize {
        let longest = reads.longest();
        if !self.are_unknown_aborted || reads.len() < 2 {
            return longest;
        }
        let rank = |at: &usize| (self.committed_of(reads.branch(*at)).count(), *at == longest);
        (0..reads.len()).max_by_key(rank).unwrap_or(longest)
    }

    /// Whether the committed elements of one read continue those of the other.
    fn commits_agree(&self, [one, other]: [&[Code]; 2]) -> bool {
        if D::WRITE == MicroF::Append {
            let mut pairs = self.committed_of(one).zip(self.committed_of(other));
            return pairs.all(|(one, other)| one == other);
        }
        let [one, other] = [one, other].map(|it| FxHashSet::from_iter(self.committed_of(it)));
        one.is_subset(&other) || other.is_subset(&one)
    }

    /// Records two incompatible reads. `how` is their expected relation, "prefix" or "subset".
    pub fn incompatible(
        &mut self,
        key: u32,
        reads: [&[Code]; 2],
        how: &str,
        readers: impl FnOnce() -> Vec<TxnId>,
    ) {
        let history = self.history;
        self.have_commits_diverged = self.have_commits_diverged || !self.commits_agree(reads);
        self.cases.add(Anomaly::IncompatibleOrder, || {
            let key = history.key_text(key);
            let [one, other] = reads.map(|read| history.elements_text(read));
            let [first, second] = match D::WRITE {
                MicroF::Append => diverging_lists(history, reads),
                _ => [one.clone(), other.clone()],
            };
            Case {
                summary: format!(
                    "one read of key {key} returned {first} and another returned {second}. \
                     Elements are never removed, so one result should be a {how} of the other"
                ),
                txns: readers(),
                details: json!({ "key": key, "reads": [one, other] }),
            }
        });
    }

    /// Records that `writers` wrote `key` in an unknown order.
    pub fn unordered_writers(&mut self, key: u32, writers: &[TxnId]) {
        self.accesses.extend(writers.iter().map(|txn| Access {
            key,
            source: NOTHING,
            txn: *txn,
            writes: true,
        }));
    }

    /// Records an anomaly in a single read. The text `what` is appended to the summary.
    pub fn misread(&mut self, anomaly: Anomaly, read: &Mop, others: &[TxnId], what: &str) {
        let history = self.history;
        self.cases.add(anomaly, || {
            let mut txns = others.to_vec();
            txns.push(read.txn);
            let key = history.key_text(read.key);
            let seen = history.seen_text(read);
            Case {
                summary: format!("{} read key {key} = {seen}{what}", history.who(read.txn)),
                txns,
                details: json!({ "key": key, "read": seen }),
            }
        });
    }
}

/// Returns a suffix such as ", as did 3 others". The suffix is empty if `count` is 0.
fn others(count: usize) -> String {
    match count {
        0 => String::new(),
        1 => ", as did one other".to_owned(),
        more => format!(", as did {more} others"),
    }
}

/// Marks the committed transactions. A transaction with an unknown outcome counts as committed if
/// one of its writes was read.
pub(crate) fn committed<D: Datatype>(history: &History<D>) -> Vec<bool> {
    let writes_of = |txn: TxnId| {
        let mops = history.mops_of(txn).iter();
        mops.filter(|mop| mop.kind == MopKind::Write)
            .map(|mop| (mop.key, mop.value))
    };
    let unknown = (0..)
        .zip(&history.txns)
        .filter(|(_, row)| row.outcome == Outcome::Info);
    let asked: FxHashSet<(u32, Code)> = unknown.flat_map(|(txn, _)| writes_of(txn)).collect();
    let read = history.read_of(&asked);
    (0..)
        .zip(&history.txns)
        .map(|(txn, row)| match row.outcome {
            Outcome::Ok => true,
            Outcome::Fail => false,
            Outcome::Info => writes_of(txn).any(|write| read.contains(&write)),
        })
        .collect()
}

/// Splits the micro-operations of a key by transaction.
pub(crate) fn by_txn<'a, D: Datatype>(
    history: &'a History<D>,
    mops: &'a [u32],
) -> impl Iterator<Item = &'a [u32]> {
    mops.chunk_by(|a, b| history.mops[*a as usize].txn == history.mops[*b as usize].txn)
}

/// Formats two lists around the first position where they differ.
fn diverging_lists<D: Datatype>(history: &History<D>, lists: [&[Code]; 2]) -> [String; 2] {
    let common = lists[0]
        .iter()
        .zip(lists[1])
        .take_while(|(a, b)| a == b)
        .count();
    lists.map(|list| {
        let end = list.len().min(common + 1);
        let mut text = history.elements_text(&list[..end]);
        if end < list.len() {
            text.insert_str(text.len() - 1, " …");
        }
        text
    })
}
