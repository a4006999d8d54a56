//! Answers one question: which states may a crash leave on this disk now?
//!
//! The model is told every [`Change`] in order, by inode, and does no I/O. It keeps the changes
//! that are not durable yet. A [`CrashState`] says how to take some of them back.
//!
//! - Names, sizes and attributes go through one journal, and become durable in order. Any sync
//!   commits the whole journal, as in ext4 with `data=ordered`. [`Rules::Posix`] promises less.
//! - After overwrites, each sector holds one of its versions, independently of other sectors.
//! - After appends, some prefix of the new data survives.
//! - Writes after a truncation use new blocks, so a file never mixes old and new data.
//! - Replacing a file is atomic, by a rename or by truncating, writing and closing it. This is
//!   `auto_da_alloc` of ext4. XFS also flushes a truncated file on close.

mod contents;
mod journal;

use std::cmp::Reverse;
use std::collections::HashMap;

use contents::{Contents, Dropped};
pub use contents::{Edit, Repair};
use journal::Journal;
pub use journal::{Attribute, Entry, Link, Relink};

use crate::faults::loss::Reason;

/// Beyond these limits the model writes changes back, as a kernel does when its cache is full.
const CHANGES_MAX: usize = 1 << 16;
pub const REPLACED_BYTES_MAX: u64 = 64 << 20;
const REMOVED_BYTES_MAX: u64 = 1 << 30;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Inode(pub u64);

pub const ROOT: Inode = Inode(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rules {
    Ext4,
    /// A name is durable only once its directory is synced, and data only once its file is.
    Posix,
}

#[derive(Debug, Clone)]
pub enum Change {
    Names(Relink),
    /// An attribute had the value `old`.
    Attribute {
        inode: Inode,
        old: Attribute,
    },
    Data {
        file: Inode,
        edit: Edit,
    },
    Close(Inode),
    Sync(Inode),
    SyncDirectory(Inode),
    SyncAll,
    /// The file's changes became durable although nobody asked for it.
    WriteBack(Inode),
    /// A sync failed, and the file's dirty pages count as clean.
    FailedSync(Inode),
    /// A sync had no effect.
    IgnoredSync(Inode),
    /// Nothing refers to the inode any more, and its number may be used again.
    Free(Inode),
}

impl Change {
    /// The inode that it is mainly about.
    pub fn inode(&self) -> Option<Inode> {
        match self {
            Change::Names(relink) => relink.moves().pop().map(|it| it.inode),
            Change::SyncAll => None,
            Change::Attribute { inode, .. }
            | Change::Data { file: inode, .. }
            | Change::Close(inode)
            | Change::Sync(inode)
            | Change::SyncDirectory(inode)
            | Change::WriteBack(inode)
            | Change::FailedSync(inode)
            | Change::IgnoredSync(inode)
            | Change::Free(inode) => Some(*inode),
        }
    }
}

/// Picks one of `n` possibilities, from 0 to `n - 1`. The answer 0 loses the most. Each sequence of
/// answers leads to one state, so a caller can draw a state or walk through all of them.
pub type Choose<'a> = &'a mut dyn FnMut(u64) -> u64;

/// The way from the disk's present state to one that a crash may leave.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct CrashState {
    pub files: Vec<FileState>,
    /// The journal entries to take back, latest first.
    pub undone: Vec<Entry>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct FileState {
    pub file: Inode,
    /// To be applied in order.
    pub repairs: Vec<Repair>,
    pub lost_bytes: u64,
    pub reason: Reason,
}

#[derive(Debug)]
pub struct Model {
    rules: Rules,
    journal: Journal,
    files: HashMap<Inode, Contents>,
    dropped: HashMap<Inode, Dropped>,
    /// Counts the files that have entered `files`. Unlike inode numbers, their order repeats.
    files_seen: u64,
    /// The sums over `files`.
    edits: usize,
    replaced_bytes: u64,
}

impl Model {
    /// A disk on which everything is durable.
    pub fn new(rules: Rules) -> Model {
        Model {
            rules,
            journal: Journal::default(),
            files: HashMap::new(),
            dropped: HashMap::new(),
            files_seen: 0,
            edits: 0,
            replaced_bytes: 0,
        }
    }

    pub fn rules(&self) -> Rules {
        self.rules
    }

    pub fn record(&mut self, change: Change) {
        let is_ext4 = self.rules == Rules::Ext4;
        match change {
            Change::Names(relink) => self.relink(relink),
            Change::Attribute { inode, old } if is_ext4 => {
                self.journal.push(Entry::Attribute { inode, old });
            }
            Change::Data { file, edit } => self.edit(file, edit),
            Change::Close(file) if is_ext4 => self.change_known(file, Contents::close),
            Change::Attribute { .. } | Change::Close(_) => {}
            Change::Sync(file) => drop(self.settle(file)),
            Change::SyncDirectory(_) if is_ext4 => self.journal.commit(),
            Change::SyncDirectory(dir) => self.journal.commit_directory(dir),
            Change::SyncAll => {
                self.journal.commit();
                self.files.clear();
                self.edits = 0;
                self.replaced_bytes = 0;
            }
            Change::WriteBack(file) => self.write_back(file),
            Change::FailedSync(file) => {
                let committed = self.committed();
                if let Some(contents) = self.settle(file) {
                    self.dropped
                        .entry(file)
                        .or_default()
                        .add(&contents, committed);
                }
            }
            Change::IgnoredSync(file) => {
                self.change_known(file, |it| it.reason = Reason::SyncIgnored);
            }
            Change::Free(inode) => {
                self.remove(inode);
                self.dropped.remove(&inode);
            }
        }
        self.keep_within_limits();
    }

    /// Whether some crash state needs the inode, even if it has no name.
    pub fn refers_to(&self, inode: Inode) -> bool {
        self.journal.refers_to(inode)
    }

    /// The inodes that the model has ceased to refer to since the last call.
    pub fn take_released(&mut self) -> Vec<Inode> {
        self.journal.take_released()
    }

    /// The files whose data may not be durable.
    pub fn unsynced_files(&self) -> Vec<Inode> {
        let mut files = Vec::from_iter(self.files.keys().copied());
        files.sort_by_key(|file| self.files[file].order);
        files
    }

    pub fn crash(&self, choose: Choose<'_>) -> CrashState {
        let choose: Choose<'_> = &mut |n| if n > 1 { choose(n) } else { 0 };
        let survivors = choose(self.journal.len() as u64 + 1) as usize;
        let mut files = Vec::new();
        for file in self.unsynced_files() {
            let contents = &self.files[&file];
            let first_undone = match self.rules {
                Rules::Ext4 => self.journal.number_at(survivors),
                Rules::Posix => contents.choose_first_undone(choose),
            };
            files.extend(contents.crash(file, first_undone, choose));
        }
        let mut dropped = Vec::from_iter(&self.dropped);
        dropped.sort_by_key(|(file, _)| **file);
        files.extend(dropped.into_iter().filter_map(|(file, it)| it.crash(*file)));
        CrashState {
            files,
            undone: self.journal.undone(survivors),
        }
    }

    fn relink(&mut self, relink: Relink) {
        let number = self.journal.next_number();
        let is_ext4 = self.rules == Rules::Ext4;
        match &relink {
            Relink::Create { inode, .. } => self.contents(*inode).reason = Reason::NeverSynced,
            Relink::Rename {
                inode,
                from,
                replaced,
                ..
            } => self.change_known(*inode, |contents| {
                if is_ext4 && replaced.is_some() {
                    contents.flush_before(number);
                }
                contents.rename(&from.name.to_string_lossy());
            }),
            Relink::Link { .. } | Relink::Remove { .. } | Relink::Exchange { .. } => {}
        }
        self.journal.push(Entry::Names(relink));
    }

    fn edit(&mut self, file: Inode, edit: Edit) {
        if let Some(dropped) = self.dropped.get_mut(&file) {
            dropped.dirty(&edit);
        }
        let number = self.journal.next_number();
        match self.rules {
            _ if !edit.is_resize() => {}
            Rules::Ext4 => self.journal.push(Entry::Size),
            Rules::Posix => self.journal.skip_number(),
        }
        self.replaced_bytes += edit.replaced.len() as u64;
        self.edits += usize::from(self.contents(file).push(number, edit));
    }

    fn contents(&mut self, file: Inode) -> &mut Contents {
        self.files.entry(file).or_insert_with(|| {
            self.files_seen += 1;
            Contents::new(self.files_seen)
        })
    }

    fn change_known(&mut self, file: Inode, change: impl FnOnce(&mut Contents)) {
        if let Some(contents) = self.files.get_mut(&file) {
            change(contents);
        }
    }

    /// All sizes and flushes with a lower number are durable.
    fn committed(&self) -> u64 {
        match self.rules {
            Rules::Ext4 => self.journal.number_at(0),
            Rules::Posix => 0,
        }
    }

    fn remove(&mut self, file: Inode) -> Option<Contents> {
        let contents = self.files.remove(&file)?;
        self.edits -= contents.edits();
        self.replaced_bytes -= contents.replaced_bytes();
        Some(contents)
    }

    /// Makes the file durable, and returns what was not.
    fn settle(&mut self, file: Inode) -> Option<Contents> {
        if self.rules == Rules::Ext4 {
            self.journal.commit();
        }
        self.remove(file)
    }

    fn write_back(&mut self, file: Inode) {
        if self
            .settle(file)
            .is_some_and(|it| it.reason == Reason::NeverSynced)
        {
            self.contents(file).reason = Reason::NeverSynced;
        }
    }

    /// The busiest files go first, so that a small file that is never synced can still be lost.
    fn keep_within_limits(&mut self) {
        if self.journal.len() > CHANGES_MAX || self.journal.removed_bytes() > REMOVED_BYTES_MAX {
            self.journal.commit();
        }
        let load = |edits: usize, bytes: u64| {
            bytes.max(edits as u64 * (REPLACED_BYTES_MAX / CHANGES_MAX as u64))
        };
        if load(self.edits, self.replaced_bytes) <= REPLACED_BYTES_MAX {
            return;
        }
        let mut files = self.unsynced_files();
        files.sort_by_cached_key(|file| {
            let contents = &self.files[file];
            Reverse(load(contents.edits(), contents.replaced_bytes()))
        });
        for file in files {
            if load(self.edits, self.replaced_bytes) > REPLACED_BYTES_MAX / 2 {
                self.write_back(file);
            }
        }
    }
}

#[cfg(test)]
mod tests;
