//! Tracks the elements of one set across its reads.
//!
//! Each read is stored as a bitset of elements. A backward scan finds the last read that missed
//! each element. The scan handles 64 elements at a time, so it takes O(reads · elements / 64).

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use crate::Value;
use crate::check::words::{self, ReportedFailure};
use crate::history::by_int::slot;
use crate::history::intern::Interner;
use crate::history::sorting::{sort_by_number, sort_by_numbers};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Moment {
    /// Position among the client events.
    pub position: u32,
    pub event: words::Moment,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReadOf {
    pub begin: Moment,
    pub end: Moment,
}

pub(super) struct Read {
    pub of: ReadOf,
    /// Bit `e` is set if the read returned element `e`. Bits beyond the end count as zero.
    pub shown: Vec<u64>,
}

impl Read {
    pub fn count(&self) -> u32 {
        self.shown.iter().map(|word| word.count_ones()).sum()
    }

    pub fn has(&self, element: u32) -> bool {
        self.word(element as usize / 64) >> (element % 64) & 1 == 1
    }

    fn word(&self, at: usize) -> u64 {
        self.shown.get(at).copied().unwrap_or(0)
    }
}

/// An add that may have taken effect.
#[derive(Debug, Clone, Copy)]
pub(super) struct Add {
    pub element: u32,
    pub begin: Moment,
    /// `None` if the outcome is unknown.
    pub end: Option<Moment>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Element {
    attempts: u32,
    refused: u32,
    acknowledged: bool,
    by_leader: bool,
    /// When the element became *known*: the first time that it was acknowledged or read.
    known: Option<Moment>,
    /// The first read that returned the element.
    first_shown: Option<ReadOf>,
}

/// The reads that failed or never ended. Each might have shown an element that was only late.
#[derive(Default)]
struct Unanswered {
    /// The position at which the last of them began.
    any: u32,
    /// The same for those that are not final.
    not_final: u32,
    /// The replicas whose last final read is one of them.
    replicas: BTreeSet<u32>,
}

#[derive(Default)]
pub(super) struct OneSet {
    ids: Interner,
    /// Indexed by id. Nil always has an entry, even if it is never added.
    elements: Vec<Element>,
    pub reads: Vec<Read>,
    /// For each replica, the position in `reads` of its last final read.
    final_reads: BTreeMap<u32, usize>,
    /// The same for its last read of any kind.
    latest_reads: BTreeMap<u32, usize>,
    unanswered: Unanswered,
    /// The adds that did not fail.
    pub adds: Vec<Add>,
    duplicated: Vec<(u32, ReadOf)>,
    refusals: FxHashMap<u32, ReportedFailure>,
}

/// An element that was acknowledged or read, but is missing from a later read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fate {
    pub element: u32,
    pub acknowledged: bool,
    /// Whether the node that acknowledged the add was the leader at that time.
    pub by_leader: bool,
    pub known: Moment,
    /// The last read that returned the element.
    pub seen: Option<ReadOf>,
    /// A time at which the element was present. `missed` is a later read that lacks the element.
    /// For a lost element, `there` and `missed` are as close as possible, to pinpoint the loss. For
    /// a stale element, they are as far apart as possible, to show the worst lag.
    pub there: Moment,
    pub missed: ReadOf,
}

/// The elements, classified by outcome.
#[derive(Debug, Default)]
pub(super) struct Verdicts {
    pub attempts: u64,
    /// The number of elements that were read and not lost afterwards.
    pub stable: u64,
    /// The number of elements that may have been added, but were never checked by a later read.
    pub never_read: u64,
    /// The number of elements that are present even though their add had an unknown outcome.
    pub recovered: u64,
    pub lost: Vec<Fate>,
    /// The elements that are missing from the final read of some replica, but not of all.
    pub left_out: Vec<Fate>,
    /// The elements that would be lost or left out, had a later read not gone unanswered.
    pub undecided: Vec<Fate>,
    pub stale: Vec<Fate>,
    pub unexpected: Vec<(u32, ReadOf)>,
    pub duplicated: Vec<(u32, ReadOf)>,
    /// Per stable element, the time in ns from when it was known until reads stopped missing it.
    pub stable_latencies: Vec<i64>,
}

impl Verdicts {
    /// The count of each kind, by figure name.
    pub fn counts(&self) -> [(&'static str, u64); 8] {
        [
            ("attempts", self.attempts),
            ("stable", self.stable),
            ("lost", (self.lost.len() + self.left_out.len()) as u64),
            ("stale", self.stale.len() as u64),
            ("never_read", self.never_read + self.undecided.len() as u64),
            ("recovered", self.recovered),
            ("duplicated", self.duplicated.len() as u64),
            ("unexpected", self.unexpected.len() as u64),
        ]
    }
}

impl OneSet {
    pub fn element(&self, id: u32) -> &Value {
        self.ids.value(id)
    }

    /// The number of elements, including nil.
    pub fn elements(&self) -> usize {
        self.elements.len()
    }

    pub fn attempt(&mut self, element: &Value) -> u32 {
        let id = self.id(element);
        self.elements[id as usize].attempts += 1;
        id
    }

    pub fn acknowledge(&mut self, element: u32, now: Moment, by_leader: bool) {
        let element = &mut self.elements[element as usize];
        element.acknowledged = true;
        element.by_leader |= by_leader;
        element.known.get_or_insert(now);
    }

    pub fn refuse(&mut self, element: u32, refusal: ReportedFailure) {
        self.elements[element as usize].refused += 1;
        self.refusals.entry(element).or_insert(refusal);
    }

    /// The first failed add of the element, if any.
    pub fn refusal(&self, element: u32) -> Option<&ReportedFailure> {
        self.refusals.get(&element)
    }

    /// `reader` is the read's node, or its process if the history names no nodes.
    pub fn read(&mut self, of: ReadOf, elements: &[Value], reader: u32, is_final: bool) {
        let position = self.reads.len();
        if is_final {
            self.final_reads.insert(reader, position);
            self.unanswered.replicas.remove(&reader);
        }
        let mut shown = vec![0u64; self.elements.len().div_ceil(64)];
        for value in elements {
            let id = self.id(value);
            let (word, bit) = (id as usize / 64, 1u64 << (id % 64));
            let word = slot(&mut shown, word);
            if *word & bit != 0 {
                self.duplicated.push((id, of));
                continue;
            }
            *word |= bit;
            let element = &mut self.elements[id as usize];
            element.known.get_or_insert(of.end);
            element.first_shown.get_or_insert(of);
        }
        self.latest_reads.insert(reader, position);
        self.reads.push(Read { of, shown });
    }

    /// Records a read that failed or never ended.
    pub fn miss_read(&mut self, begin: Moment, reader: u32, is_final: bool) {
        let unanswered = &mut self.unanswered;
        unanswered.any = unanswered.any.max(begin.position);
        if is_final {
            unanswered.replicas.insert(reader);
        } else {
            unanswered.not_final = unanswered.not_final.max(begin.position);
        }
    }

    /// Classifies each element. If `adds_missing` is true, the history may omit adds, so reads may
    /// return elements that have no recorded add. `may_lag` means that stale reads are allowed.
    pub fn judge(&self, adds_missing: bool, may_lag: bool) -> Verdicts {
        let mut reads: Vec<&Read> = self.reads.iter().collect();
        sort_by_number(&mut reads, |read| read.of.begin.position.into());
        let seen = self.last_reads(&reads, |read, word| read.word(word));
        let absent = self.last_reads(&reads, |read, word| !read.word(word));
        let mut verdicts = Verdicts::default();
        let mut first_adds = vec![u32::MAX; self.elements.len()];
        for add in &self.adds {
            let first = &mut first_adds[add.element as usize];
            *first = add.begin.position.min(*first);
        }
        for (id, element) in self.elements.iter().enumerate() {
            verdicts.attempts += u64::from(element.attempts > 0);
            let is_refused = element.refused > 0 && element.refused == element.attempts;
            let early = element
                .first_shown
                .filter(|it| it.end.position < first_adds[id]);
            match early.filter(|_| !adds_missing || is_refused) {
                Some(read) => verdicts.unexpected.push((id as u32, read)),
                None => {
                    let last = (seen[id], absent[id]);
                    self.judge_element(id as u32, &reads, last, may_lag, &mut verdicts);
                }
            }
        }
        let mut duplicated = self.duplicated.clone();
        sort_by_numbers(&mut duplicated, |(id, read)| [*id, read.end.position]);
        duplicated.dedup_by_key(|(id, _)| *id);
        verdicts.duplicated = duplicated;
        verdicts
    }

    fn judge_element(
        &self,
        id: u32,
        reads: &[&Read],
        (seen, absent): (Option<ReadOf>, Option<ReadOf>),
        may_lag: bool,
        verdicts: &mut Verdicts,
    ) {
        let element = &self.elements[id as usize];
        if element.attempts == 0 && element.first_shown.is_none() {
            return;
        }
        let Some(known) = element.known else {
            verdicts.never_read += u64::from(element.attempts > element.refused);
            return;
        };
        let begin = |read: ReadOf| read.begin.position;
        let late = absent.filter(|read| read.begin.position > known.position);
        let fate = late.map(|absent| Fate {
            element: id,
            acknowledged: element.acknowledged,
            by_leader: element.by_leader,
            known,
            seen,
            there: known,
            missed: absent,
        });
        let is_lost = |absent| seen.is_none_or(|seen| begin(seen) < begin(absent));
        let is_owed = |fate: &Fate| fate.acknowledged || is_lost(fate.missed);
        let left_out = fate.filter(is_owed).and_then(|fate| self.left_out(fate));
        let is_undecided = |fate: &Fate| {
            let is_last = |unanswered| is_lost(fate.missed) && unanswered < begin(fate.missed);
            let is_owed_by_final_read = || {
                let mut replicas = self.final_reads_without(fate).map(|(replica, _)| replica);
                fate.acknowledged && replicas.any(|it| !self.unanswered.replicas.contains(&it))
            };
            let is_missing = left_out.is_some() || is_lost(fate.missed);
            let is_proven = is_last(self.unanswered.any)
                || (left_out.is_some() || is_last(self.unanswered.not_final))
                    && is_owed_by_final_read();
            is_missing && !is_proven
        };
        match (seen, fate) {
            (_, Some(fate)) if may_lag && is_undecided(&fate) => verdicts.undecided.push(fate),
            _ if left_out.is_some() => verdicts.left_out.extend(left_out),
            (_, Some(fate)) if is_lost(fate.missed) => verdicts.lost.push(lost(fate, reads)),
            (Some(_), fate) => {
                verdicts.stable += 1;
                verdicts.recovered += u64::from(!element.acknowledged);
                let end = fate.map_or(known.event.time, |fate| fate.missed.begin.event.time);
                let latency = end
                    .zip(known.event.time)
                    .map(|(end, known)| end.saturating_sub(known).max(0));
                verdicts.stable_latencies.extend(latency);
                verdicts.stale.extend(fate);
            }
            (None, _) => verdicts.never_read += 1,
        }
    }

    /// The last read of a reader that still lacks a stale element.
    pub fn left_behind(&self, fate: &Fate) -> Option<ReadOf> {
        let mut reads = self.latest_reads.values().map(|at| &self.reads[*at]);
        let is_later = |read: &Read| read.of.begin.position > fate.known.position;
        let found = reads.find(|read| is_later(read) && !read.has(fate.element));
        found.map(|read| read.of)
    }

    /// The replicas whose last answered final read lacks a known element, each with that read.
    fn final_reads_without(&self, fate: &Fate) -> impl Iterator<Item = (u32, ReadOf)> {
        self.final_reads.iter().filter_map(|(replica, at)| {
            let read = &self.reads[*at];
            let is_later = read.of.begin.position > fate.known.position;
            (is_later && !read.has(fate.element)).then_some((*replica, read.of))
        })
    }

    /// Finds a replica whose final read lacks a known element that another replica has.
    fn left_out(&self, fate: Fate) -> Option<Fate> {
        let was_read_again =
            |(replica, _): &(u32, ReadOf)| self.unanswered.replicas.contains(replica);
        let (_, missed) = self.final_reads_without(&fate).min_by_key(was_read_again)?;
        let mut reads = self.final_reads.values().map(|at| &self.reads[*at]);
        let seen = Some(reads.find(|read| read.has(fate.element))?.of);
        Some(Fate {
            seen,
            missed,
            ..fate
        })
    }

    /// For each element, finds the last read whose bitset has the element's bit set. `word(read,
    /// i)` returns word `i` of that bitset. `reads` must be sorted by start.
    fn last_reads(
        &self,
        reads: &[&Read],
        word: impl Fn(&Read, usize) -> u64,
    ) -> Vec<Option<ReadOf>> {
        let mut last = vec![None; self.elements.len()];
        for at in 0..self.elements.len().div_ceil(64) {
            let mut open = u64::MAX;
            for read in reads.iter().rev() {
                let mut found = word(read, at) & open;
                open &= !found;
                while found != 0 {
                    let element = at * 64 + found.trailing_zeros() as usize;
                    found &= found - 1;
                    if let Some(slot) = last.get_mut(element) {
                        *slot = Some(read.of);
                    }
                }
                if open == 0 {
                    break;
                }
            }
        }
        last
    }

    fn id(&mut self, element: &Value) -> u32 {
        let id = self.ids.intern(element);
        if self.elements.len() < self.ids.len() {
            self.elements.resize(self.ids.len(), Element::default());
        }
        id
    }
}

/// Narrows down when a lost element disappeared. `reads` is sorted by start.
fn lost(fate: Fate, reads: &[&Read]) -> Fate {
    let seen = fate.seen.map(|read| read.begin);
    let there = seen.filter(|seen| seen.position > fate.known.position);
    let there = there.unwrap_or(fate.known);
    let after = reads.partition_point(|read| read.of.begin.position <= there.position);
    Fate {
        there,
        missed: reads.get(after).map_or(fate.missed, |read| read.of),
        ..fate
    }
}
