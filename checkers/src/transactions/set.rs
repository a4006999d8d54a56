//! Infers dependencies between transactions on sets. Follows Elle (VLDB 2020), section 3, and also
//! uses the version order revealed by reads.
//!
//! Elements are unique per key, and sets only grow. The read results, minus each reader's own adds,
//! must therefore form a [`Chain`] of nested sets. A read outside the chain is reported as an
//! incompatible order. A *class* consists of the elements that first appear in the same set of the
//! chain: the reads `{1}` and `{1 2 3}` give the classes `{1}` and `{2 3}`. Committed elements that
//! were never read form the last class.
//!
//! A reader follows the writers of the last class that it saw (`wr`), and precedes the writers of
//! the next class (`rw`). The writers of each class precede the writers of the next class (`ww`).
//! An edge may be a shortcut for a path through other writers, but it skips only `ww` edges. A
//! cycle thus keeps all its anti-dependencies and never looks like a more severe anomaly. [`fan`]
//! links only adjacent classes, so the number of edges is linear in the elements and reads.
//!
//! If the graph is acyclic, any topological order is a valid serial order, because each reader
//! follows exactly the writers that it saw. Some weaker levels also depend on the unknown order
//! within a class. The writers of a class are therefore recorded for a later search.

mod chain;
mod explain;

use rustc_hash::{FxHashMap, FxHashSet};

use super::branches::{Branch, BranchRef, Branches};
use super::codes::Code;
use super::history::{Mop, MopKind, TxnId};
use super::inference::{Inference, Origin, Uncommitted, by_txn};
use super::part::ValueRef;
use super::{Datatype, Explain, ReadsReveal, Results};
use crate::check::budget::{Exhausted, Meter};
use crate::consistency::Anomaly;
use crate::graph::fan::fan;
use crate::graph::{Kinds, Node, RW, WR, WW};
use crate::history::sorting::{sort_by_number, sort_pairs};
use crate::history::value::MicroF;
use chain::Chain;

/// A read whose result is reduced to the elements that other transactions added.
#[derive(Debug, Clone, Copy)]
struct SetRead {
    mop: u32,
    others: BranchRef,
    /// Whether this is the transaction's last read of the key before it adds an element.
    precedes_add: bool,
}

/// A transaction with several adds. A read that has `first` but not `last` saw only part of them.
#[derive(Debug, Clone, Copy)]
struct MultiAdd {
    txn: TxnId,
    first: Code,
    last: Code,
    /// The size of the smallest set that includes every element that the transaction added.
    whole: u32,
}

/// Sets that grow: `[:add k v]` and `[:r k #{v …}]`.
#[derive(Debug, Default)]
pub(crate) struct Set {
    /// The result of each read, minus the elements that the reader itself added.
    sets: Branches<Chain>,
    /// Maps a read result to its entry in `sets`. Used only if the reader added nothing.
    known: FxHashMap<BranchRef, BranchRef>,
    /// The branch of `sets` that defines the version order. For each result in another branch,
    /// `moved` holds the result's size, or `None` if the result does not fit the main branch.
    main: u16,
    moved: FxHashMap<BranchRef, Option<u32>>,
    /// Elements of sets that do not fit the chain.
    elsewhere: FxHashSet<Code>,
    seen: Vec<SetRead>,
    /// Pairs of set size and reader.
    readers: Vec<(u32, TxnId)>,
    /// Transactions that read the set and then added to it, each with the size of the set it read.
    updates: Vec<(u32, TxnId)>,
    uncommitted: Uncommitted,
    /// Transactions with a committed add that was never read.
    unread: Vec<TxnId>,
    /// Each transaction with several adds, paired with the length of the shortest chain prefix that
    /// includes the transaction's `first` add.
    torn: Vec<(u32, MultiAdd)>,
    /// Writers whose order is unknown, because no read shows one's elements without the other's.
    open: Vec<TxnId>,
}

impl Datatype for Set {
    const MODEL: &'static str = "set-add";
    const OBJECTS: &'static str = "sets";
    const WRITE: MicroF = MicroF::Add;
    const EXPECTED: &'static str = "micro-operations [:add key element] and [:r key set-or-nil]";
    const READS_REVEAL: ReadsReveal = ReadsReveal::Order;
    const EXPLAIN: Explain<Set> = explain::reason;
    type Results = Branches<Chain>;

    fn may_read(value: ValueRef) -> bool {
        value.is_collection()
    }

    fn infer_key(
        &mut self,
        key: u32,
        mops: &[u32],
        inference: &mut Inference<Set>,
        meter: &mut Meter,
    ) -> Result<(), Exhausted> {
        *self = Set::default();
        let history = inference.history;
        for own in by_txn(history, mops) {
            meter.step(inference.builder.bytes())?;
            self.reads(own, inference);
        }
        self.order(key, inference);
        for own in by_txn(history, mops) {
            meter.step(inference.builder.bytes())?;
            self.writes(own, inference);
        }
        self.sort_torn();
        for number in 0..self.seen.len() {
            meter.step(inference.builder.bytes())?;
            let seen = self.seen[number];
            self.origins(&seen, inference);
            if let Some(size) = self.size(&seen) {
                let txn = inference.mop(seen.mop).txn;
                self.readers.push((size, txn));
                self.updates
                    .extend(seen.precedes_add.then_some((size, txn)));
            }
        }
        self.connect(inference);
        self.open.sort_unstable();
        self.open.dedup();
        inference.unordered_writers(key, &self.open);
        let mut updates = std::mem::take(&mut self.updates);
        let row = self.chain().elements();
        let seen = |size: u32| history.elements_text(&row[..size as usize]);
        inference.lost_updates(key, &mut updates, "added to", seen);
        Ok(())
    }

    /// A read must include the elements that its own transaction added. A repeated read must return
    /// the earlier result plus the elements that the transaction added in between.
    fn check_internal(own: &[u32], inference: &mut Inference<Set>) {
        let history = inference.history;
        let mut last: Option<&Mop> = None;
        let mut since: Vec<Code> = Vec::new();
        for &number in own {
            let mop = inference.mop(number);
            if mop.kind == MopKind::Write {
                since.push(mop.value);
                continue;
            }
            if !is_as_expected(
                history.elements(mop),
                last.map(|m| history.elements(m)),
                &since,
            ) {
                let own = history.elements_text(&since);
                let what = match last.map(|read| history.seen_text(read)) {
                    None => format!(", which lacks some of the transaction's own adds {own}"),
                    Some(before) => format!(
                        ", though the same transaction had read {before} and then added {own}"
                    ),
                };
                inference.misread(Anomaly::Internal, mop, &[], &what);
            }
            last = Some(mop);
            since.clear();
        }
    }
}

fn is_as_expected(seen: &[Code], before: Option<&[Code]>, since: &[Code]) -> bool {
    if before.is_none() && since.is_empty() {
        return true;
    }
    let all: FxHashSet<Code> = seen.iter().copied().collect();
    let expected: FxHashSet<Code> = before.into_iter().flatten().chain(since).copied().collect();
    match before {
        None => expected.is_subset(&all),
        Some(_) => expected == all,
    }
}

impl Set {
    fn chain(&self) -> &Chain {
        &self.sets.branches[self.main as usize]
    }

    /// Records a transaction's reads, after removing the elements that the transaction added.
    fn reads(&mut self, own: &[u32], inference: &Inference<Set>) {
        let writes = own.iter().map(|number| inference.mop(*number));
        let writes = writes.filter(|mop| mop.kind == MopKind::Write);
        let added: Vec<Code> = writes.map(|mop| mop.value).collect();
        let begin = self.seen.len();
        let mut has_added = false;
        for &number in own {
            let mop = inference.mop(number);
            if mop.kind == MopKind::Write {
                if let Some(last) = self.seen[begin..].last_mut().filter(|_| !has_added) {
                    last.precedes_add = true;
                }
                has_added = true;
                continue;
            }
            let known = self.known.get(&mop.stored()).copied();
            let known = known.filter(|_| added.is_empty());
            let others = known.or_else(|| {
                let others = inference.history.elements(mop).iter().copied();
                let others: Vec<Code> = others.filter(|e| !added.contains(e)).collect();
                self.sets.store_elements(&others)
            });
            if let Some(others) = others {
                if added.is_empty() {
                    self.known.insert(mop.stored(), others);
                }
                self.seen.push(SetRead {
                    mop: number,
                    others,
                    precedes_add: false,
                });
            }
        }
    }

    /// Builds the chain and finds its first uncommitted elements.
    fn order(&mut self, key: u32, inference: &mut Inference<Set>) {
        if self.sets.len() == 0 {
            self.sets.store_elements(&[]);
        }
        self.main = inference.main_branch(&self.sets) as u16;
        let apart = self
            .seen
            .iter()
            .filter(|seen| seen.others.branch != self.main);
        let apart: Vec<SetRead> = apart.copied().collect();
        for seen in apart {
            if self.moved.contains_key(&seen.others) {
                continue;
            }
            let set = self.sets.elements(seen.others).to_vec();
            let chain = &mut self.sets.branches[self.main as usize];
            let fits = chain.fit(&set);
            self.moved
                .insert(seen.others, fits.then_some(seen.others.length));
            if !fits {
                self.elsewhere.extend(&set);
                self.incompatible(key, seen, &set, inference);
            }
        }
        for (place, element) in (0..).zip(self.sets.branch(self.main as usize)) {
            self.uncommitted.note(place, inference.origin(*element));
        }
    }

    /// The size of a read's result, or `None` if the result does not fit the chain.
    fn size(&self, seen: &SetRead) -> Option<u32> {
        if seen.others.branch == self.main {
            Some(seen.others.length)
        } else {
            self.moved.get(&seen.others).copied().flatten()
        }
    }

    fn incompatible(&self, key: u32, seen: SetRead, set: &[Code], inference: &mut Inference<Set>) {
        let Some(size) = self.chain().contradicted(set) else {
            return;
        };
        let read = inference.mop(seen.mop);
        let is_other = |other: &&SetRead| self.size(other) == Some(size);
        let other = self
            .seen
            .iter()
            .find(is_other)
            .map(|other| inference.mop(other.mop));
        let seen = &self.chain().elements()[..size as usize];
        inference.incompatible(key, [seen, set], "subset", || {
            other.into_iter().chain([read]).map(|mop| mop.txn).collect()
        });
    }

    /// Records a transaction in `unread` if one of its adds was never read, and in `torn` if it has
    /// several adds.
    fn writes(&mut self, own: &[u32], inference: &Inference<Set>) {
        let txn = inference.mop(own[0]).txn;
        if !inference.committed[txn as usize] {
            return;
        }
        let writes = own.iter().map(|number| inference.mop(*number));
        let writes = writes.filter(|mop| mop.kind == MopKind::Write);
        let chain = &self.sets.branches[self.main as usize];
        let mut ends: Option<[(u32, Code); 2]> = None;
        for mop in writes {
            let place = match chain.place(mop.value) {
                Some(place) => place,
                None if self.elsewhere.contains(&mop.value) => continue,
                None => {
                    self.unread.push(txn);
                    u32::MAX
                }
            };
            let at = (place, mop.value);
            let [first, last] = ends.unwrap_or([at, at]);
            ends = Some([first.min(at), last.max(at)]);
        }
        if let Some([first, last]) = ends
            && first.0 < last.0
        {
            let torn = MultiAdd {
                txn,
                first: first.1,
                last: last.1,
                whole: last.0.saturating_add(1),
            };
            self.torn.push((first.0 + 1, torn));
        }
    }

    /// Sorts `torn` by prefix length, then computes a running maximum: each entry gets the
    /// transaction with the largest `whole` so far. As a result, `torn_at` needs only one lookup.
    fn sort_torn(&mut self) {
        sort_by_number(&mut self.torn, |(from, _)| u64::from(*from));
        for at in 1..self.torn.len() {
            let (before, here) = (self.torn[at - 1].1, &mut self.torn[at].1);
            if before.whole > here.whole {
                *here = before;
            }
        }
    }

    /// Checks that a read returned only committed state.
    fn origins(&self, seen: &SetRead, inference: &mut Inference<Set>) {
        let read = inference.mop(seen.mop);
        let codes = &inference.history.codes;
        let size = self.size(seen);
        let shown = match size {
            Some(size) => &self.chain().elements()[..size as usize],
            None => self.sets.elements(seen.others),
        };
        inference.uncommitted_read(read, shown, size.map(|_| &self.uncommitted));
        if let Some(torn) = size.and_then(|size| self.torn_at(size)) {
            let what = format!(
                ", an uncommitted state written by a transaction that added {} and {}",
                codes.text(torn.first),
                codes.text(torn.last)
            );
            inference.misread(Anomaly::G1b, read, &[torn.txn], &what);
        }
        let own = inference.history.mops_of(read.txn).iter();
        let mut later = own.skip_while(|mop| !std::ptr::eq(*mop, read));
        let shown = inference.history.elements(read);
        if let Some(add) = later.find(|mop| {
            mop.kind == MopKind::Write && mop.key == read.key && shown.contains(&mop.value)
        }) {
            let what = format!(
                ", though the same transaction added {} only later",
                codes.text(add.value)
            );
            inference.misread(Anomaly::FutureRead, read, &[], &what);
        }
    }

    /// Adds the edges between readers and the writers of each class (see the module docs).
    fn connect(&mut self, inference: &mut Inference<Set>) {
        sort_pairs(&mut self.readers);
        self.readers.dedup();
        let mut sources: Vec<(Node, Kinds)> = Vec::new();
        let mut writers: Vec<(Node, Kinds)> = Vec::new();
        let sizes: Vec<u32> = self.chain().sizes.iter().copied().collect();
        let mut readers = std::mem::take(&mut self.readers).into_iter().peekable();
        let mut begin = 0;
        for size in sizes {
            let class = &self.chain().elements()[begin as usize..size as usize];
            let class = class.iter().filter_map(|e| match inference.origin(*e) {
                Origin::Committed(txn) => Some(txn),
                _ => None,
            });
            let class: Vec<TxnId> = class.collect();
            self.class(class, &mut sources, &mut writers, inference);
            let here = |(of, _): &(u32, TxnId)| *of == size;
            let readers = std::iter::from_fn(|| readers.next_if(here)).map(|(_, txn)| txn);
            let readers: Vec<TxnId> = readers.collect();
            let from: Vec<(Node, Kinds)> = writers.iter().map(|(txn, _)| (*txn, WR)).collect();
            fan(&mut inference.builder, &from, &readers);
            sources.extend(readers.iter().map(|txn| (*txn, RW)));
            begin = size;
        }
        let unread = std::mem::take(&mut self.unread);
        self.class(unread, &mut sources, &mut writers, inference);
    }

    /// Links the writers of a class to the previous class's writers and readers.
    fn class(
        &mut self,
        mut class: Vec<TxnId>,
        sources: &mut Vec<(Node, Kinds)>,
        writers: &mut Vec<(Node, Kinds)>,
        inference: &mut Inference<Set>,
    ) {
        if class.is_empty() {
            return;
        }
        class.sort_unstable();
        class.dedup();
        if class.len() > 1 {
            self.open.extend(&class);
        }
        fan(&mut inference.builder, sources, &class);
        writers.clear();
        writers.extend(class.iter().map(|txn| (*txn, WW)));
        sources.clone_from(writers);
    }

    /// Finds a transaction with some but not all of its adds in the chain's first `size` elements.
    fn torn_at(&self, size: u32) -> Option<MultiAdd> {
        let begun = self.torn.partition_point(|(from, _)| *from <= size);
        let (_, torn) = self.torn[..begun].last()?;
        (size < torn.whole).then_some(*torn)
    }
}
