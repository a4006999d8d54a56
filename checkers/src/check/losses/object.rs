//! The updates of one register, list, set or sum, and the reads that have missed them.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::check::steps::Change;
use crate::{Op, OpType, Value};

/// Its times are indices in the history.
pub(super) struct Read<'a> {
    pub began: u64,
    pub ended: u64,
    pub round: u32,
    pub is_in_fault: bool,
    pub node: &'a str,
}

#[derive(Default)]
pub(super) struct Object {
    updates: Vec<Update>,
    /// The updates that may have left each value of a register.
    sources: FxHashMap<Option<i64>, Vec<usize>>,
    /// The acknowledged updates that no later one has replaced.
    owed: Vec<usize>,
    /// That of the last read.
    round: u32,
    /// Of a sum: the least that a read of that round has lacked.
    deficit: Option<i128>,
    /// An update has come back after a read had missed it.
    pub has_lagged: bool,
}

struct Update {
    change: Change,
    began: u64,
    /// `u64::MAX` while it may yet take effect.
    ended: u64,
    seen_in: Option<u32>,
    /// Since it was last seen.
    misses: Misses,
}

#[derive(Default)]
struct Misses {
    /// The completions of the reads. An element has only the first.
    reads: Vec<u64>,
    /// Without those that a fault may have kept from the update.
    nodes: BTreeSet<String>,
    last_round: u32,
}

#[derive(Default)]
pub(super) struct Gone {
    pub count: u64,
    pub is_exact: bool,
    pub reads: Vec<u64>,
}

impl Update {
    fn is_write(&self) -> bool {
        matches!(self.change, Change::Write(_))
    }

    fn added(&self) -> Option<i64> {
        if let Change::Add(number) = self.change { Some(number) } else { None }
    }

    /// Returns whether an earlier read has missed it.
    fn see(&mut self, read: &Read<'_>) -> bool {
        self.seen_in = self.seen_in.max(Some(read.round));
        let misses = std::mem::take(&mut self.misses);
        misses.reads.first().is_some_and(|it| *it < read.began)
    }

    fn miss(&mut self, read: &Read<'_>) {
        if self.ended > read.began {
            return;
        }
        if self.is_write() || self.misses.reads.is_empty() {
            self.misses.reads.push(read.ended);
        }
        if !read.is_in_fault && !self.misses.nodes.contains(read.node) {
            self.misses.nodes.insert(read.node.to_owned());
        }
        self.misses.last_round = self.misses.last_round.max(read.round);
    }
}

impl Change {
    /// The value that it leaves in a register.
    fn left(self) -> Option<Option<i64>> {
        match self {
            Change::Write(value) => Some(value),
            Change::Expiry => Some(None),
            Change::Add(_) => None,
        }
    }
}

impl Object {
    /// Returns the update's position.
    pub fn begin(&mut self, change: Change, began: u64) -> usize {
        let at = self.updates.len();
        if let Some(value) = change.left() {
            self.sources.entry(value).or_default().push(at);
        }
        self.updates.push(Update {
            change,
            began,
            ended: u64::MAX,
            seen_in: None,
            misses: Misses::default(),
        });
        at
    }

    pub fn end(&mut self, at: usize, completion: &Op) {
        let Update { change, began, .. } = self.updates[at];
        match (completion.kind, change.left()) {
            (OpType::Ok, _) => self.updates[at].ended = completion.index,
            (OpType::Fail, Some(value)) => {
                return self
                    .sources
                    .entry(value)
                    .or_default()
                    .retain(|it| *it != at);
            }
            _ => return,
        }
        match change {
            Change::Expiry => return,
            // Of a transaction's writes, only the last is left.
            Change::Write(_) => self
                .owed
                .retain(|it| self.updates[*it].ended > began && self.updates[*it].began != began),
            Change::Add(_) => {}
        }
        self.owed.push(at);
    }

    pub fn read(&mut self, value: &Value, read: &Read<'_>) {
        if read.round > self.round {
            self.round = read.round;
            self.deficit = self.deficit.map(|_| i128::MAX);
        }
        let is_sum = value.as_int().is_some() || value.is_nil() && self.deficit.is_some();
        if !self.sources.is_empty() {
            self.read_register(value, read);
        } else if is_sum {
            self.read_sum(value.as_int().unwrap_or(0), read);
        } else if value.is_nil() || value.as_items().is_some() {
            self.read_elements(value.as_items().unwrap_or_default(), read);
        }
    }

    fn read_register(&mut self, value: &Value, read: &Read<'_>) {
        let sources = self.sources.get(&value.as_int());
        let sources = sources.map_or(&[][..], Vec::as_slice);
        // A value that nobody has written says nothing about the writes.
        if !value.is_nil() && (value.as_int().is_none() || sources.is_empty()) {
            return;
        }
        if let Some(last) = sources.last() {
            let has_lagged = self.updates[*last].see(read);
            self.has_lagged |= has_lagged;
        }
        let written_by = sources.iter().map(|it| self.updates[*it].ended).max();
        for at in &self.owed {
            if written_by < Some(self.updates[*at].began) {
                self.updates[*at].miss(read);
            }
        }
    }

    fn read_elements(&mut self, elements: &[Value], read: &Read<'_>) {
        let found = FxHashSet::from_iter(elements.iter().filter_map(Value::as_int));
        for at in &self.owed {
            let update = &mut self.updates[*at];
            if update.added().is_some_and(|it| found.contains(&it)) {
                self.has_lagged |= update.see(read);
            } else {
                update.miss(read);
            }
        }
    }

    fn read_sum(&mut self, sum: i64, read: &Read<'_>) {
        let mut least = self.deficit.unwrap_or(i128::MAX);
        if read.round > 0 {
            let owed = self.updates.iter().filter(|it| it.ended < read.began);
            let owed: i128 = owed.filter_map(Update::added).map(i128::from).sum();
            least = least.min(owed - i128::from(sum));
        }
        self.deficit = Some(least);
    }

    pub fn nodes_that_missed(&self) -> impl Iterator<Item = &String> {
        self.updates.iter().flat_map(|it| &it.misses.nodes)
    }

    /// `trusts_load` says that a write is gone even if only reads during the load have missed it.
    pub fn gone(&self, trusts_load: bool) -> Gone {
        if let Some(deficit) = self.deficit {
            return self.gone_from_sum(deficit);
        }
        let is_gone = |it: &&Update| {
            let is_final = self.round > 0 && it.misses.last_round == self.round;
            let is_seen_at_last = self.round > 0 && it.seen_in == Some(self.round);
            !it.misses.nodes.is_empty() && !is_seen_at_last && (is_final || trusts_load)
        };
        let gone = self.updates.iter().filter(is_gone);
        let writes = gone.clone().filter(|it| it.is_write());
        Gone {
            count: gone.count() as u64,
            is_exact: self.sources.is_empty(),
            reads: writes.flat_map(|it| it.misses.reads.clone()).collect(),
        }
    }

    fn gone_from_sum(&self, deficit: i128) -> Gone {
        let amounts = || self.updates.iter().filter_map(Update::added);
        let only_grows = amounts().all(|it| it > 0);
        match (u64::try_from(deficit), amounts().max()) {
            (Ok(deficit), Some(most)) if only_grows => Gone {
                count: deficit.div_ceil(most.unsigned_abs()),
                ..Gone::default()
            },
            _ => Gone::default(),
        }
    }
}
