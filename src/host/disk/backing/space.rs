//! Knows which pages of a file have a block. That decides what a full disk refuses, and what a
//! write has to wait for. A file that was there before the disk counts as written throughout.

use std::ops::Range;

use rangemap::RangeSet;

use crate::host::disk::model::PAGE_BYTES;

/// Holds the numbers of pages.
#[derive(Default)]
pub struct Space {
    /// Those below the file's end that have no data.
    holes: RangeSet<u64>,
    /// Those for which `fallocate` has set a block aside.
    reserved: RangeSet<u64>,
}

fn pages(bytes: &Range<u64>) -> Range<u64> {
    bytes.start / PAGE_BYTES..bytes.end.div_ceil(PAGE_BYTES)
}

fn insert(set: &mut RangeSet<u64>, pages: Range<u64>) {
    if !pages.is_empty() {
        set.insert(pages);
    }
}

fn remove(set: &mut RangeSet<u64>, pages: Range<u64>) {
    if !pages.is_empty() {
        set.remove(pages);
    }
}

impl Space {
    pub fn is_plain(&self) -> bool {
        self.holes.is_empty() && self.reserved.is_empty()
    }

    /// Notes a write to a file of this size, and returns the pages that had no data.
    pub fn write(&mut self, bytes: &Range<u64>, size: u64) -> Vec<Range<u64>> {
        let pages = pages(bytes);
        insert(&mut self.holes, size.div_ceil(PAGE_BYTES)..pages.end);
        let fresh = self.holes.overlapping(&pages);
        let fresh = fresh
            .map(|it| it.start.max(pages.start)..it.end.min(pages.end))
            .collect();
        remove(&mut self.holes, pages);
        fresh
    }

    pub fn resize(&mut self, from: u64, to: u64) {
        let end = to.div_ceil(PAGE_BYTES);
        insert(&mut self.holes, from.div_ceil(PAGE_BYTES)..end);
        remove(&mut self.holes, end..u64::MAX);
        if to < from {
            remove(&mut self.reserved, end..u64::MAX);
        }
    }

    pub fn reserve(&mut self, bytes: &Range<u64>) {
        insert(&mut self.reserved, pages(bytes));
    }

    pub fn punch(&mut self, bytes: &Range<u64>) {
        let whole = bytes.start.div_ceil(PAGE_BYTES)..bytes.end / PAGE_BYTES;
        insert(&mut self.holes, whole.clone());
        remove(&mut self.reserved, whole);
    }

    /// How many of these bytes, from the first on, a full disk takes. Any append needs room unless
    /// it was reserved, because a store cannot know where its last block ends.
    pub fn fitting(&self, bytes: &Range<u64>, size: u64) -> u64 {
        let unreserved = self.reserved.gaps(&pages(bytes)).find_map(|gap| {
            let hole = self.holes.overlapping(&gap).next();
            let hole = hole.map_or(u64::MAX, |it| it.start.max(gap.start) * PAGE_BYTES);
            let first = hole.min(size.max(gap.start * PAGE_BYTES));
            (first < gap.end.saturating_mul(PAGE_BYTES)).then_some(first)
        });
        unreserved.unwrap_or(u64::MAX).clamp(bytes.start, bytes.end) - bytes.start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: u64 = PAGE_BYTES;

    #[test]
    fn only_holes_and_appends_need_room() {
        let mut space = Space::default();
        let size = 4 * PAGE;
        space.resize(PAGE, size);
        assert_eq!(space.fitting(&(10..2 * PAGE), size), PAGE - 10);
        assert_eq!(space.write(&(10..2 * PAGE), size), vec![1..2; 1]);
        assert_eq!(space.fitting(&(10..2 * PAGE), size), 2 * PAGE - 10);
        assert_eq!(space.fitting(&(size..size + 1), size), 0);
        space.reserve(&(0..size + PAGE));
        assert_eq!(space.fitting(&(0..9 * PAGE), size), size + PAGE);
        space.punch(&(1..3 * PAGE));
        assert_eq!(space.fitting(&(0..size), size), PAGE);
    }
}
