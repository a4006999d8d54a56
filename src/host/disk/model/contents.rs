//! The unsynced writes and resizes of one file, and what a crash may leave of them.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;

use super::{Choose, FileState, Inode};
use crate::faults::loss::Reason;

/// The size of an atomic write.
pub const SECTOR_BYTES: u64 = 512;
/// The kernel tracks dirty data in pages of this size.
pub const PAGE_BYTES: u64 = 4096;
/// The most pages of one file that stay dropped. A failed sync writes the others.
const DROPPED_PAGES_MAX: usize = 4096;

/// A write or a resize.
#[derive(Debug, Clone)]
pub struct Edit {
    /// The bytes that were written. For a resize it is empty, and starts at the new size.
    pub range: Range<u64>,
    pub size_before: u64,
    /// What was overwritten or cut off, from the start of the range.
    pub replaced: Vec<u8>,
}

impl Edit {
    pub fn is_resize(&self) -> bool {
        self.range.is_empty()
    }

    fn size_after(&self) -> u64 {
        if self.is_resize() {
            self.range.start
        } else {
            self.size_before.max(self.range.end)
        }
    }

    /// The written bytes beyond the former end of the file, and below `limit`.
    fn appended(&self, limit: u64) -> Range<u64> {
        self.range.start.max(self.size_before)..self.range.end.min(limit)
    }

    /// The replaced bytes below `limit`, cut at the multiples of `unit`.
    fn replaced_pieces(&self, limit: u64, unit: u64) -> impl Iterator<Item = Patch> {
        let start = self.range.start;
        let end = limit.min(start + self.replaced.len() as u64);
        pieces(start..end, unit).map(move |piece| Patch {
            offset: piece.start,
            bytes: self.replaced[(piece.start - start) as usize..(piece.end - start) as usize]
                .to_vec(),
        })
    }
}

fn pieces(range: Range<u64>, unit: u64) -> impl Iterator<Item = Range<u64>> {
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
struct Step {
    edit: Edit,
    /// The journal's number for a resize. For a write, that of the next entry.
    number: u64,
    /// The data reaches the disk before the journal entry with this number does.
    flushed_before: u64,
}

impl Step {
    fn is_durable(&self, first_undone: u64) -> bool {
        first_undone > if self.edit.is_resize() { self.number } else { self.flushed_before }
    }
}

#[derive(Debug)]
pub struct Contents {
    pub order: u64,
    pub reason: Reason,
    steps: Vec<Step>,
    /// The number of the last resize, if that emptied the file and no close has followed.
    emptied: Option<u64>,
}

impl Contents {
    pub fn new(order: u64) -> Contents {
        Contents {
            order,
            reason: Reason::NotSynced,
            steps: Vec::new(),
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

    /// Returns false if the edit only continues the previous one, as the appends to a log do.
    pub fn push(&mut self, number: u64, edit: Edit) -> bool {
        if edit.is_resize() {
            self.emptied = (edit.range.start == 0).then_some(number);
        } else if let Some(last) = self.steps.last_mut()
            && last.number == number
            && last.flushed_before == u64::MAX
            && last.edit.range.end == edit.range.start
            && last.edit.replaced.is_empty()
            && edit.replaced.is_empty()
        {
            last.edit.range.end = edit.range.end;
            return false;
        }
        self.steps.push(Step {
            edit,
            number,
            flushed_before: u64::MAX,
        });
        true
    }

    pub fn flush_before(&mut self, number: u64) {
        for step in &mut self.steps {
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
    pub fn choose_first_undone(&self, choose: Choose<'_>) -> u64 {
        let resizes = self.steps.iter().filter(|it| it.edit.is_resize());
        let survivors = choose(resizes.clone().count() as u64 + 1) as usize;
        resizes
            .map(|it| it.number)
            .nth(survivors)
            .unwrap_or(u64::MAX)
    }

    /// The file after a crash that keeps the journal entries before `first_undone`. `None` if it
    /// loses nothing.
    pub fn crash(&self, file: Inode, first_undone: u64, choose: Choose<'_>) -> Option<FileState> {
        let is_undone = |it: &Step| it.edit.is_resize() && !it.is_durable(first_undone);
        let kept = self
            .steps
            .iter()
            .position(is_undone)
            .unwrap_or(self.steps.len());
        let (kept, undone) = self.steps.split_at(kept);
        let mut repairs = Vec::new();
        let mut lost_bytes = 0;
        for Step { edit, .. } in undone.iter().rev() {
            repairs.push(Repair::Resize(edit.size_before));
            let patch = Patch {
                offset: edit.range.start,
                bytes: edit.replaced.clone(),
            };
            repairs.push(Repair::Overwrite(patch));
            lost_bytes += edit.range.end - edit.range.start;
        }
        let first_size = self.steps.first()?.edit.size_before;
        let size_after = |is_reached: &dyn Fn(&&Step) -> bool| {
            kept.iter()
                .rfind(is_reached)
                .map_or(first_size, |it| it.edit.size_after())
        };
        let least = size_after(&|it| it.is_durable(first_undone));
        // The size that an append gives a file goes through the journal too.
        let most = size_after(&|it| it.is_durable(first_undone) || it.number <= first_undone);
        let size = least + choose(most - least + 1);
        lost_bytes += size_after(&|_| true) - size;
        repairs.push(Repair::Resize(size));
        for mut versions in older_versions(kept, first_undone, size).into_values() {
            let survivors = choose(versions.len() as u64 + 1) as usize;
            versions.truncate(versions.len() - survivors);
            lost_bytes += versions
                .iter()
                .map(|it| it.bytes.len() as u64)
                .max()
                .unwrap_or(0);
            repairs.extend(versions.into_iter().map(Repair::Overwrite));
        }
        let is_resized = undone
            .iter()
            .any(|it| it.edit.size_after() != it.edit.size_before);
        let reason = if lost_bytes > 0 { self.reason.clone() } else { Reason::Resize };
        (lost_bytes > 0 || is_resized).then_some(FileState {
            file,
            repairs,
            lost_bytes,
            reason,
        })
    }
}

/// For each sector of a file of this size, the patches that lead to ever older versions of it.
fn older_versions(steps: &[Step], first_undone: u64, size: u64) -> BTreeMap<u64, Vec<Patch>> {
    let mut versions = BTreeMap::<u64, Vec<Patch>>::new();
    // A sector is written whole. If it holds appended data, it holds the earlier overwrites too.
    let mut written = HashSet::new();
    for (edit, limit) in unflushed_writes(steps, first_undone, size) {
        let appended = edit.appended(limit);
        if !appended.is_empty() {
            written.insert(appended.start / SECTOR_BYTES);
        }
        for patch in edit.replaced_pieces(limit, SECTOR_BYTES) {
            let sector = patch.offset / SECTOR_BYTES;
            if !written.contains(&sector) {
                versions.entry(sector).or_default().push(patch);
            }
        }
    }
    versions
}

/// The writes that need not be on the disk, latest first. Each comes with the offset from which a
/// later resize has cut it off.
fn unflushed_writes(steps: &[Step], first_undone: u64, size: u64) -> Vec<(&Edit, u64)> {
    let mut limit = size;
    let mut writes = Vec::new();
    for step in steps.iter().rev() {
        if step.edit.is_resize() {
            limit = limit.min(step.edit.range.start);
        } else if !step.is_durable(first_undone) {
            writes.push((&step.edit, limit));
        }
    }
    writes
}

/// The pages that a failed sync has marked clean without writing them. Each has the patches that
/// lead from what the node reads to what the disk holds.
#[derive(Debug, Default)]
pub struct Dropped(BTreeMap<u64, Vec<Patch>>);

impl Dropped {
    pub fn add(&mut self, contents: &Contents, committed: u64) {
        for (edit, limit) in unflushed_writes(&contents.steps, committed, u64::MAX) {
            let zeros = pieces(edit.appended(limit), PAGE_BYTES).map(|piece| Patch {
                offset: piece.start,
                bytes: vec![0; (piece.end - piece.start) as usize],
            });
            for patch in edit.replaced_pieces(limit, PAGE_BYTES).chain(zeros) {
                let page = patch.offset / PAGE_BYTES;
                if self.0.len() < DROPPED_PAGES_MAX || self.0.contains_key(&page) {
                    self.0.entry(page).or_default().push(patch);
                }
            }
        }
    }

    /// A page that changes again is dirty again, as a whole.
    pub fn dirty(&mut self, edit: &Edit) {
        let end = if edit.is_resize() { u64::MAX } else { edit.range.end };
        let pages = edit.range.start / PAGE_BYTES..end.div_ceil(PAGE_BYTES);
        self.0.retain(|page, _| !pages.contains(page));
    }

    pub fn crash(&self, file: Inode) -> Option<FileState> {
        let lost = |patches: &Vec<Patch>| {
            PAGE_BYTES.min(patches.iter().map(|it| it.bytes.len() as u64).sum())
        };
        (!self.0.is_empty()).then(|| FileState {
            file,
            repairs: self
                .0
                .values()
                .flatten()
                .cloned()
                .map(Repair::Overwrite)
                .collect(),
            lost_bytes: self.0.values().map(lost).sum(),
            reason: Reason::SyncFailed,
        })
    }
}
