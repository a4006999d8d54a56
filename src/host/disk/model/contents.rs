//! The unsynced writes and resizes of one file.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use super::{Choose, FileState, Inode, Subject};
use crate::faults::loss::Reason;

/// The size of an atomic write.
pub const SECTOR_BYTES: u64 = 512;
/// The kernel tracks dirty data in pages of this size.
pub const PAGE_BYTES: u64 = 4096;

/// A write or a resize.
#[derive(Debug, Clone)]
pub struct Edit {
    /// The bytes that were written. For a resize it is empty, and starts at the new size.
    pub range: Range<u64>,
    pub size_before: u64,
    /// What was overwritten or cut off, from the start of the range.
    pub replaced: Arc<[u8]>,
    /// The numbers of the pages that had no data on the disk or in the cache.
    pub fresh: Vec<Range<u64>>,
}

impl Edit {
    pub fn is_resize(&self) -> bool {
        self.range.is_empty()
    }

    pub fn size_after(&self) -> u64 {
        if self.is_resize() {
            self.range.start
        } else {
            self.size_before.max(self.range.end)
        }
    }

    /// The written bytes beyond the former end of the file, and below `limit`.
    pub fn appended(&self, limit: u64) -> Range<u64> {
        self.range.start.max(self.size_before)..self.range.end.min(limit)
    }

    /// The replaced bytes below `limit`, cut at the multiples of `unit`.
    pub fn replaced_pieces(&self, limit: u64, unit: u64) -> impl Iterator<Item = Patch> {
        let start = self.range.start;
        let end = limit.min(start + self.replaced.len() as u64);
        pieces(start..end, unit).map(move |piece| Patch {
            offset: piece.start,
            bytes: self.replaced[(piece.start - start) as usize..(piece.end - start) as usize]
                .to_vec(),
        })
    }
}

/// The numbers of the pages with these bytes.
pub fn pages(range: &Range<u64>) -> Range<u64> {
    range.start / PAGE_BYTES..range.end.div_ceil(PAGE_BYTES)
}

pub fn pieces(range: Range<u64>, unit: u64) -> impl Iterator<Item = Range<u64>> {
    let units = range.start / unit..range.end.div_ceil(unit);
    let piece = move |n: u64| range.start.max(n * unit)..range.end.min((n + 1) * unit);
    units.map(piece).filter(|piece| !piece.is_empty())
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Patch {
    pub offset: u64,
    pub bytes: Vec<u8>,
}

impl Patch {
    /// Its bytes within a file of this size.
    pub fn below(&self, size: u64) -> &[u8] {
        let bytes = size
            .saturating_sub(self.offset)
            .min(self.bytes.len() as u64);
        &self.bytes[..bytes as usize]
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Repair {
    Resize(u64),
    /// Never makes the file longer: what lies beyond its end is left out.
    Overwrite(Patch),
}

#[derive(Debug)]
pub struct Step {
    pub edit: Edit,
    /// The journal's number for a resize. For a write, that of the next entry.
    pub number: u64,
    /// On ext4, the data reaches the disk before the journal entry with this number does.
    pub flushed_before: u64,
}

/// The point of the journal at which a crash has come, for one file.
#[derive(Clone, Copy)]
pub struct Cut {
    pub file: Inode,
    /// The entries with a lower number survive.
    pub first_undone: u64,
    pub is_strict: bool,
    /// ext4 flushes some data before a change of names. XFS does so before a new size.
    pub is_ext4: bool,
}

pub struct Lost {
    pub state: FileState,
    /// It lacks data that the other file system would have flushed.
    pub is_peculiar: bool,
}

/// What the latest sync of a range has made durable.
#[derive(Debug, Default)]
pub struct Floor {
    /// The resizes among this many steps.
    pub steps: usize,
    pub size: u64,
}

/// See [`Change::Allocate`](super::Change::Allocate).
#[derive(Debug)]
pub struct Allocation {
    /// The number of steps before it.
    pub steps: usize,
    /// That of the journal's next entry.
    pub number: u64,
    pub end: u64,
}

impl Step {
    /// `None` for an overwrite, which leaves the journal alone.
    fn needs_until(&self) -> Option<u64> {
        let edit = &self.edit;
        let allocates = !edit.fresh.is_empty() || edit.range.end > edit.size_before;
        (edit.is_resize() || allocates).then_some(self.number + u64::from(edit.is_resize()))
    }

    pub fn is_durable(&self, first_undone: u64) -> bool {
        first_undone > if self.edit.is_resize() { self.number } else { self.flushed_before }
    }
}

#[derive(Debug)]
pub struct Contents {
    pub order: u64,
    pub reason: Reason,
    pub steps: Vec<Step>,
    pub floor: Floor,
    pub allocations: Vec<Allocation>,
    /// For each page, the number of steps before its latest sync.
    synced_pages: HashMap<u64, usize>,
    /// The number of the last resize, if that emptied the file and no close has followed.
    emptied: Option<u64>,
}

impl Contents {
    pub fn new(order: u64) -> Contents {
        Contents {
            order,
            reason: Reason::NotSynced,
            steps: Vec::new(),
            floor: Floor::default(),
            allocations: Vec::new(),
            synced_pages: HashMap::new(),
            emptied: None,
        }
    }

    pub fn edits(&self) -> usize {
        self.steps.len()
    }

    pub fn replaced_bytes(&self) -> u64 {
        self.steps
            .iter()
            .map(|it| it.edit.replaced.len() as u64)
            .sum()
    }

    /// Makes the last step longer and returns true, if both are appends.
    pub fn prolong(&mut self, number: u64, edit: &Edit) -> bool {
        let last = self.steps.last_mut().filter(|last| {
            !edit.is_resize()
                && last.number == number
                && last.flushed_before == u64::MAX
                && last.edit.range.end == edit.range.start
                && last.edit.replaced.is_empty()
                && edit.replaced.is_empty()
        });
        last.map(|it| it.edit.range.end = edit.range.end).is_some()
    }

    pub fn push(&mut self, number: u64, edit: Edit) {
        if edit.is_resize() {
            self.emptied = (edit.range.start == 0).then_some(number);
        }
        self.steps.push(Step {
            edit,
            number,
            flushed_before: u64::MAX,
        });
    }

    pub fn allocate(&mut self, number: u64, end: u64) {
        let steps = self.steps.len();
        self.allocations
            .pop_if(|it| it.steps == steps && it.number == number);
        self.allocations.push(Allocation { steps, number, end });
    }

    pub fn flush_before(&mut self, number: u64) {
        for step in &mut self.steps {
            step.flushed_before = step.flushed_before.min(number);
        }
    }

    /// Before a file replaces another, ext4 writes the data that has no blocks yet.
    pub fn flush_fresh_before(&mut self, number: u64) {
        for step in self.steps.iter_mut().filter(|it| !it.edit.fresh.is_empty()) {
            step.flushed_before = step.flushed_before.min(number);
        }
    }

    pub fn close(&mut self) {
        if let Some(number) = self.emptied.take() {
            self.flush_before(number);
        }
    }

    pub fn rename(&mut self, from: &str) {
        if !self.steps.is_empty() && matches!(self.reason, Reason::NotSynced | Reason::NeverSynced)
        {
            self.reason = Reason::RenamedFirst {
                from: from.to_owned(),
            };
        }
    }

    /// Without a common journal, each file keeps any number of its own resizes.
    pub fn choose_first_undone(&self, file: Inode, choose: Choose<'_>) -> u64 {
        let resizes = self.steps[self.floor.steps..]
            .iter()
            .filter(|it| it.edit.is_resize());
        let survivors =
            choose(Subject::Resizes(file).among(resizes.clone().count() as u64 + 1)) as usize;
        resizes
            .map(|it| it.number)
            .nth(survivors)
            .unwrap_or(u64::MAX)
    }

    /// The journal's entries below this number must be durable for all of the data to be.
    pub fn needs_until(&self) -> u64 {
        self.steps
            .iter()
            .rev()
            .find_map(Step::needs_until)
            .unwrap_or(0)
    }

    /// Whether a write that is not durable has touched a page outside the range.
    pub fn has_writes_beside(&self, range: &Range<u64>) -> bool {
        let synced = pages(range);
        let mut writes = self
            .steps
            .iter()
            .enumerate()
            .filter(|(_, it)| !it.edit.is_resize());
        writes.any(|(at, it)| {
            pages(&it.edit.range).any(|page| !synced.contains(&page) && !self.is_synced(page, at))
        })
    }

    /// Makes these pages durable, and the size that they need. Returns [`Contents::needs_until`]
    /// for them.
    pub fn sync_range(&mut self, range: &Range<u64>) -> u64 {
        if self.reason == Reason::NeverSynced {
            self.reason = Reason::NotSynced;
        }
        let steps = self.steps.len();
        let size = self.steps.last().map_or(0, |it| it.edit.size_after());
        let synced = pages(&(range.start..range.end.min(size)));
        let is_meant = |it: &&Step| {
            let own = pages(&it.edit.range);
            it.edit.is_resize() || own.start < synced.end && synced.start < own.end
        };
        let mut new = self.steps[self.floor.steps..].iter();
        let is_resized = new.any(|it| it.edit.is_resize());
        let meant = self.steps.iter().rev().filter(is_meant);
        let until = meant.clone().find_map(Step::needs_until);
        // Pages that nobody has written need no size.
        let writes = meant.take_while(|it| !it.edit.is_resize());
        let needed = writes.map(|it| it.edit.range.end.min(range.end)).max();
        let kept = if is_resized { 0 } else { self.floor.size };
        self.synced_pages.extend(synced.map(|page| (page, steps)));
        self.floor = Floor {
            steps,
            size: kept.max(needed.unwrap_or(0)),
        };
        until.unwrap_or(0)
    }

    /// Whether a sync of this page has followed the step at this position.
    pub fn is_synced(&self, page: u64, step: usize) -> bool {
        self.synced_pages.get(&page).is_some_and(|it| step < *it)
    }
}

/// A write that need not be on the disk.
pub struct Write<'a> {
    /// The position of its step.
    pub at: usize,
    pub edit: &'a Edit,
    /// A later resize has cut it off from here.
    pub limit: u64,
}

/// The latest first.
pub fn unflushed_writes(steps: &[Step], first_undone: u64, size: u64) -> Vec<Write<'_>> {
    let mut limit = size;
    let mut writes = Vec::new();
    for (at, step) in steps.iter().enumerate().rev() {
        let edit = &step.edit;
        if edit.is_resize() {
            limit = limit.min(edit.range.start);
        } else if !step.is_durable(first_undone) {
            writes.push(Write { at, edit, limit });
        }
    }
    writes
}
