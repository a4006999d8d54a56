//! Tracks one file's unsynced changes and computes its state after a power cut.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use rand::Rng;
use rand_chacha::ChaCha8Rng;

/// Old contents are saved in pages of this size.
const PAGE_BYTES: u64 = 4096;
/// The size of an atomic disk write.
pub const SECTOR_BYTES: usize = 512;

/// A file with changes that are not synced.
#[derive(Debug)]
pub struct Changed {
    /// Open for reading and writing. Stays valid if the file is renamed or unlinked.
    file: File,
    durable_bytes: u64,
    /// The last synced contents of each overwritten or truncated page, by page number.
    pages: BTreeMap<u64, Vec<u8>>,
    /// The size after each explicit resize, with the resize's journal entry number.
    resized: Vec<Size>,
    /// The file size after writes. `number` is the first journal entry after the write. The size
    /// can survive a power cut only if all entries before `number` survive.
    grown: Vec<Size>,
    /// Implicit flushes: the first `bytes` bytes reach disk before journal entry `number` commits.
    written: Vec<Size>,
}

#[derive(Debug, Clone, Copy)]
struct Size {
    number: u64,
    bytes: u64,
}

/// Describes the file after a power cut in which only a prefix of the journal was committed.
#[derive(Debug, PartialEq, Eq)]
struct Surviving {
    /// The number of synced bytes that remain in the file.
    durable: u64,
    /// Bounds on the file's length.
    least: u64,
    most: u64,
    /// The smallest size among the resizes that the power cut undoes, or `u64::MAX` if none. Data
    /// before this offset was written in place; data written past it is lost with the resize.
    in_place: u64,
    /// Whether all overwrites survive.
    is_new: bool,
}

impl Changed {
    pub fn new(file: File, durable_bytes: u64) -> Changed {
        Changed {
            file,
            durable_bytes,
            pages: BTreeMap::new(),
            resized: Vec::new(),
            grown: Vec::new(),
            written: Vec::new(),
        }
    }

    /// Prepares for a write to `start..end`. `next` is the number of the next journal entry.
    pub fn before_write(&mut self, next: u64, start: u64, end: u64) -> io::Result<()> {
        self.keep(start, end)?;
        match self.grown.last_mut().filter(|last| last.number == next) {
            Some(last) => last.bytes = last.bytes.max(end),
            None => {
                let bytes = self.file.metadata()?.len().max(end);
                self.grown.push(Size {
                    number: next,
                    bytes,
                });
            }
        }
        Ok(())
    }

    /// Prepares to resize the file to `bytes`. `number` identifies the resize in the journal.
    pub fn before_resize(&mut self, number: u64, bytes: u64) -> io::Result<()> {
        self.keep(bytes, u64::MAX)?;
        self.resized.push(Size { number, bytes });
        Ok(())
    }

    /// Records that the file was closed with a length of `bytes`. If the file had been truncated to
    /// zero, the new data counts as flushed before the truncation's journal entry commits.
    pub fn closed(&mut self, bytes: u64) {
        if let Some(emptied) = self.resized.last().filter(|last| last.bytes == 0) {
            let number = emptied.number;
            self.written_with(number, bytes);
        }
    }

    /// Records that the file's data is flushed before journal entry `number` commits.
    pub fn written_with(&mut self, number: u64, bytes: u64) {
        self.written.push(Size { number, bytes });
    }

    /// Saves the synced contents of `start..end`.
    fn keep(&mut self, start: u64, end: u64) -> io::Result<()> {
        let end = end.min(self.durable_bytes);
        if start >= end {
            return Ok(());
        }
        for page in start / PAGE_BYTES..end.div_ceil(PAGE_BYTES) {
            if self.pages.contains_key(&page) {
                continue;
            }
            let offset = page * PAGE_BYTES;
            let bytes = PAGE_BYTES.min(self.durable_bytes - offset);
            let mut content = vec![0; bytes as usize];
            // This read cannot hit EOF: any truncated page was saved before the truncation.
            self.file.read_exact_at(&mut content, offset)?;
            self.pages.insert(page, content);
        }
        Ok(())
    }

    /// Commits the journaled size changes. Unflushed data stays unsynced.
    pub fn commit_sizes(&mut self) {
        let surviving = self.surviving(u64::MAX);
        self.durable_bytes = surviving.least;
        if surviving.is_new {
            self.pages.clear();
        }
        self.pages.retain(|page, content| {
            let offset = page * PAGE_BYTES;
            content.truncate(surviving.durable.saturating_sub(offset) as usize);
            !content.is_empty()
        });
        self.resized.clear();
        self.written.clear();
        self.grown = vec![Size {
            number: 0,
            bytes: surviving.most,
        }];
    }

    /// The part of the file that survives if all journal entries before `first_undone` commit.
    fn surviving(&self, first_undone: u64) -> Surviving {
        let is_committed = |size: &&Size| size.number < first_undone;
        let committed = self.resized.iter().take_while(is_committed);
        let undone = self.resized.iter().skip_while(is_committed);
        let smallest = |sizes: &mut dyn Iterator<Item = &Size>| sizes.map(|size| size.bytes).min();
        let resized = committed.clone().last();
        let durable = smallest(&mut committed.clone())
            .map_or(self.durable_bytes, |least| least.min(self.durable_bytes));
        let in_place = smallest(&mut undone.clone()).unwrap_or(u64::MAX);
        let is_since = |size: &&Size| resized.is_none_or(|resized| resized.number < size.number);
        let grown = self.grown.iter().rev().filter(is_since);
        let mut grown = grown.filter(|size| size.number <= first_undone);
        let written = self.written.iter().rev().find(is_committed);
        let written = written.filter(|w| resized.is_none_or(|resized| resized.number <= w.number));
        let mut least = resized.map_or(self.durable_bytes, |size| size.bytes);
        let reached = grown.next().map_or(least, |size| size.bytes.min(in_place));
        least = least.max(written.map_or(0, |written| written.bytes.min(in_place)));
        Surviving {
            durable,
            least,
            most: reached.max(least),
            in_place,
            is_new: written.is_some(),
        }
    }

    /// Rolls the file back and returns the number of bytes restored or dropped. If `tear` is set, a
    /// random subset of the writes survives. `tear.0` identifies the first lost journal entry.
    pub fn restore(self, tear: Option<(u64, &mut ChaCha8Rng)>) -> io::Result<u64> {
        let now = self.file.metadata()?.len();
        let Some((first_undone, rng)) = tear else {
            return self.restore_all(now);
        };
        let surviving = self.surviving(first_undone);
        let length = rng.random_range(surviving.least..=surviving.most);
        // If a truncation is undone, drop the data that was written after it.
        self.file
            .set_len(now.min(surviving.durable.max(surviving.in_place)))?;
        self.file.set_len(length)?;
        let mut bytes = now.saturating_sub(length);
        for (page, content) in &self.pages {
            let offsets = (page * PAGE_BYTES..).step_by(SECTOR_BYTES);
            let is_in_place = (page + 1) * PAGE_BYTES <= surviving.in_place;
            for (offset, sector) in offsets.zip(content.chunks(SECTOR_BYTES)) {
                let end = offset + sector.len() as u64;
                let kept = surviving.durable.min(end).saturating_sub(offset) as usize;
                // A sector may contain both overwritten and appended data. Sector writes are
                // atomic, so if the appended data survived, the overwrite survived too.
                let has_more = kept < SECTOR_BYTES && length > surviving.durable;
                let may_be_new = is_in_place && end <= now;
                if kept == 0 || may_be_new && (surviving.is_new || has_more || rng.random()) {
                    continue;
                }
                self.file.write_all_at(&sector[..kept], offset)?;
                bytes += kept as u64;
            }
        }
        Ok(bytes)
    }

    /// Restores exactly the synced contents.
    fn restore_all(self, now: u64) -> io::Result<u64> {
        self.file.set_len(self.durable_bytes)?;
        let mut bytes = now.saturating_sub(self.durable_bytes);
        for (page, content) in &self.pages {
            self.file.write_all_at(content, page * PAGE_BYTES)?;
            bytes += content.len() as u64;
        }
        Ok(bytes)
    }
}
