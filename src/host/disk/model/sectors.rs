//! What a crash leaves of one file: first its size, and then a version of each sector.
//!
//! Think of the file as followed by zeros for ever. Each step then replaces some bytes, and a
//! sector gets an older version when the latest steps are taken back within it.

use std::collections::BTreeMap;
use std::ops::Range;

use super::contents::{
    Contents, Cut, Edit, Lost, PAGE_BYTES, Patch, Repair, SECTOR_BYTES, Step, pieces,
};
use super::{Choose, FileState, Subject};
use crate::faults::loss::Reason;

/// What a file system that does not order its writes shows of a block's earlier use.
const GARBAGE: [u8; 7] = *b"\xde\xad\xbe\xef\x55\xaa\x81";

/// What one step has changed in one page.
struct Version<'a> {
    step: &'a Step,
    /// The step's position.
    at: usize,
    range: Range<u64>,
    /// The step has written to a block that the file does not have after the crash.
    is_unreachable: bool,
}

struct Size {
    size: u64,
    /// The position of the write that the file owes it to, unless it was durable anyway.
    grown_by: Option<usize>,
}

struct Damage<'a> {
    cut: &'a Cut,
    choose: Choose<'a>,
    repairs: Vec<Repair>,
    lost_bytes: u64,
    is_peculiar: bool,
}

/// `None` if the file loses nothing.
pub fn crash(contents: &Contents, cut: &Cut, choose: Choose<'_>) -> Option<Lost> {
    let steps = &contents.steps;
    let present = steps.last()?.edit.size_after();
    let is_undone = |it: &Step| it.edit.is_resize() && it.number >= cut.first_undone;
    let kept = steps.iter().position(is_undone).unwrap_or(steps.len());
    let Size { size, grown_by } = choose_size(contents, kept, cut, choose);
    let mut damage = Damage {
        cut,
        choose,
        repairs: vec![Repair::Resize(size)],
        lost_bytes: 0,
        is_peculiar: false,
    };
    let mut limit = u64::MAX;
    for step in steps.iter().rev() {
        let range = &step.edit.range;
        if step.edit.is_resize() {
            limit = limit.min(range.start);
        } else {
            damage.note(step, range.start.max(size)..range.end.min(limit));
        }
    }
    for (page, versions) in versions(contents, kept, size, cut) {
        let grown_by = grown_by.filter(|_| page == (size - 1) / PAGE_BYTES);
        let with_size = versions.partition_point(|it| Some(it.at) <= grown_by);
        damage.harm_page(page, &versions, with_size);
    }
    let is_changed = size != present || damage.repairs.len() > 1;
    let state = FileState {
        file: cut.file,
        reason: if damage.lost_bytes > 0 { contents.reason.clone() } else { Reason::Resize },
        repairs: damage.repairs,
        lost_bytes: damage.lost_bytes,
    };
    is_changed.then_some(Lost {
        state,
        is_peculiar: damage.is_peculiar,
    })
}

/// The size goes through the journal when a write has ended, or a page was written back. The steps
/// from `kept` on have no effect on it.
fn choose_size(contents: &Contents, kept: usize, cut: &Cut, choose: Choose<'_>) -> Size {
    let steps = &contents.steps;
    let resize = steps[..kept].iter().rposition(|it| it.edit.is_resize());
    let mut least = resize.map_or(steps[0].edit.size_before, |at| steps[at].edit.size_after());
    if resize.is_none_or(|at| at < contents.floor.steps) {
        least = least.max(contents.floor.size);
    }
    let mut sizes = Vec::new();
    let first = resize.map_or(0, |at| at + 1);
    for step in &steps[first..kept] {
        let Edit {
            range, size_before, ..
        } = &step.edit;
        if cut.is_ext4 && step.is_durable(cut.first_undone) {
            least = least.max(step.edit.size_after());
        } else if step.number <= cut.first_undone {
            let ends = pieces(range.clone(), PAGE_BYTES)
                .map(|it| it.end)
                .chain([*size_before]);
            sizes
                .extend(ends.map(|it| it.next_multiple_of(PAGE_BYTES).min(step.edit.size_after())));
        }
    }
    let allocations = contents
        .allocations
        .iter()
        .filter(|_| cut.is_ext4 || cut.is_strict)
        .filter(|it| (first..=kept).contains(&it.steps) && it.number <= cut.first_undone);
    sizes.extend(allocations.map(|it| it.end));
    sizes.sort_unstable();
    sizes.retain(|it| *it > least);
    sizes.insert(0, least);
    sizes.dedup();
    let subject = Subject::Size(cut.file);
    let size = match cut.is_strict {
        true => least + choose(subject.among(sizes[sizes.len() - 1] - least + 1)),
        false => sizes[choose(subject.among(sizes.len() as u64)) as usize],
    };
    let grown_by = (first..kept).find(|at| steps[*at].edit.size_after() >= size);
    Size {
        size,
        grown_by: grown_by.filter(|_| size > least && !cut.is_strict),
    }
}

/// For each page below `size`, the versions that need not be on the disk, the earliest first.
fn versions<'a>(
    contents: &'a Contents,
    kept: usize,
    size: u64,
    cut: &Cut,
) -> BTreeMap<u64, Vec<Version<'a>>> {
    let mut by_page = BTreeMap::<u64, Vec<Version<'a>>>::new();
    // After a truncation, the pages beyond it get new blocks.
    let mut freed = u64::MAX;
    for (at, step) in contents.steps.iter().enumerate() {
        let edit = &step.edit;
        let mut range = edit.range.clone();
        if edit.is_resize() && at < kept {
            let last = range.start.div_ceil(PAGE_BYTES);
            by_page.split_off(&last);
            // XFS clears the rest of the last page only in the cache.
            range.end = edit.size_before.min(last * PAGE_BYTES);
            if cut.is_ext4 {
                let page = by_page.remove(&(range.start / PAGE_BYTES));
                let mut rest = page.unwrap_or_default();
                rest.iter_mut()
                    .for_each(|it| it.range.end = it.range.end.min(range.start));
                rest.retain(|it| !it.range.is_empty());
                by_page.extend((!rest.is_empty()).then_some((range.start / PAGE_BYTES, rest)));
                continue;
            }
        } else if edit.is_resize() {
            freed = freed.min(range.start.div_ceil(PAGE_BYTES));
            range.end = edit.size_before;
        } else if cut.is_ext4 && step.is_durable(cut.first_undone) {
            continue;
        }
        for range in pieces(range.start..range.end.min(size), PAGE_BYTES) {
            let page = range.start / PAGE_BYTES;
            let is_unreachable =
                page >= freed || is_fresh(step, page) && step.number > cut.first_undone;
            if !contents.is_synced(page, at) {
                let is_unreachable = is_unreachable && !cut.is_strict;
                by_page.entry(page).or_default().push(Version {
                    step,
                    at,
                    range,
                    is_unreachable,
                });
            }
        }
    }
    by_page
}

fn is_fresh(step: &Step, page: u64) -> bool {
    step.edit.fresh.iter().any(|it| it.contains(&page))
}

fn overlap(one: &Range<u64>, other: &Range<u64>) -> Range<u64> {
    one.start.max(other.start)..one.end.min(other.end)
}

impl Damage<'_> {
    fn note(&mut self, step: &Step, lost: Range<u64>) {
        if !lost.is_empty() {
            self.lost_bytes += if step.edit.is_resize() { 0 } else { lost.end - lost.start };
            self.is_peculiar |= step.is_durable(self.cut.first_undone);
        }
    }

    fn choose(&mut self, subject: Subject, versions: usize) -> usize {
        (self.choose)(subject.among(versions as u64 + 1)) as usize
    }

    /// A new block becomes a part of the file only once it has been written whole. XFS gives a file
    /// its size only after the first `with_size` versions of its last page.
    fn harm_page(&mut self, page: u64, versions: &[Version<'_>], with_size: usize) {
        let mut most = versions.iter().take_while(|it| !it.is_unreachable).count();
        let mut least = if self.cut.is_ext4 { 0 } else { with_size.min(most) };
        let file = self.cut.file;
        if least == 0 && !self.cut.is_strict && is_fresh(versions[0].step, page) {
            let is_in_time = |it: &&Version<'_>| it.step.number <= self.cut.first_undone;
            let subject = Subject::Page {
                file,
                offset: page * PAGE_BYTES,
            };
            least = self.choose(
                subject,
                versions[..most].iter().take_while(is_in_time).count(),
            );
            most = if least == 0 { 0 } else { most };
        }
        for sector in pieces(page * PAGE_BYTES..(page + 1) * PAGE_BYTES, SECTOR_BYTES) {
            let touches = |it: &&Version<'_>| !overlap(&it.range, &sector).is_empty();
            let subject = Subject::Sector {
                file,
                offset: sector.start,
            };
            let survivors = self.choose(
                subject,
                versions[least..most].iter().filter(touches).count(),
            );
            let lost = versions[least..].iter().filter(touches).skip(survivors);
            let lost = Vec::from_iter(lost);
            let is_before_size =
                |it: &&Version<'_>| versions[..with_size].iter().any(|own| own.at == it.at);
            self.is_peculiar |= self.cut.is_ext4 && lost.first().is_some_and(is_before_size);
            self.take_back(&sector, &lost);
        }
    }

    fn take_back(&mut self, sector: &Range<u64>, mut lost: &[&Version<'_>]) {
        // What an early version has replaced covers what the later ones have.
        if let Some(whole) = lost
            .iter()
            .position(|it| overlap(&it.range, sector) == *sector)
        {
            lost = &lost[..=whole];
        }
        let before = self.lost_bytes;
        for version in lost.iter().rev() {
            let range = overlap(&version.range, sector);
            self.note(version.step, range.clone());
            self.repairs
                .push(Repair::Overwrite(replaced(&version.step.edit, range)));
        }
        self.lost_bytes = self.lost_bytes.min(before + SECTOR_BYTES);
        if let [first, ..] = lost
            && self.cut.is_strict
            && !first.step.edit.is_resize()
        {
            self.tear(first);
        }
    }

    /// Changes the last repair, which takes this version back.
    fn tear(&mut self, version: &Version<'_>) {
        let Some(Repair::Overwrite(patch)) = self.repairs.last_mut() else {
            return;
        };
        let bytes = patch.bytes.len();
        let is_appended = patch.offset >= version.step.edit.size_before;
        let among = bytes as u64 + u64::from(is_appended);
        match (self.choose)(Subject::Tear(self.cut.file).among(among)) as usize {
            survivors if survivors < bytes => {
                patch.offset += survivors as u64;
                patch.bytes.drain(..survivors);
            }
            _ => patch.bytes = GARBAGE.into_iter().cycle().take(bytes).collect(),
        }
    }
}

/// What the range held before the edit.
fn replaced(edit: &Edit, range: Range<u64>) -> Patch {
    let start = (range.start - edit.range.start) as usize;
    let length = (range.end - range.start) as usize;
    let known = edit.replaced.get(start..).unwrap_or_default();
    let mut bytes = known[..known.len().min(length)].to_vec();
    bytes.resize(length, 0);
    Patch {
        offset: range.start,
        bytes,
    }
}
