//! Answers one question: which states may a crash leave on this disk now?
//!
//! The model is told every [`Change`] in order, by inode, and does no I/O. It keeps the changes
//! that are not durable yet. A [`CrashState`] says how to take some of them back.
//!
//! [`Rules`] say which states these are. `docs/reference/disks.md` lists the rules of ext4 and XFS,
//! and the tests of `disk` hold them against both.

mod choice;
mod contents;
mod dropped;
mod first;
mod journal;
mod sectors;

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;

#[cfg(test)]
pub use choice::Choice;
pub use choice::{Choose, Shape, Subject};
use contents::{Contents, Cut};
pub use contents::{Edit, PAGE_BYTES, Repair, SECTOR_BYTES};
use dropped::Dropped;
pub use journal::{Attribute, Entry, Link, Relink};
use journal::{Commit, Journal};

use crate::faults::loss::{LeftBy, Reason};

/// Beyond these limits the model writes changes back, as a kernel does when its cache is full.
const CHANGES_MAX: usize = 1 << 16;
pub const REPLACED_BYTES_MAX: u64 = 64 << 20;
const REMOVED_BYTES_MAX: u64 = 1 << 30;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Inode(pub u64);

pub const ROOT: Inode = Inode(1);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rules {
    /// Whatever POSIX allows, and not only what ext4 or XFS can leave.
    pub is_strict: bool,
    /// The rules of plans with `disk_model` 1. Any sync makes all names durable, an append leaves
    /// a prefix, and replacing a file is atomic.
    pub is_first: bool,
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
    /// `fallocate` up to an end within the file. ext4 raises the size on the disk to that end.
    Allocate {
        file: Inode,
        end: u64,
    },
    /// Only the times have changed. A crash loses a modification time only if the store has set it.
    Touch(Inode),
    Close(Inode),
    Sync(Synced),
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

#[derive(Debug, Clone)]
pub struct Synced {
    pub file: Inode,
    /// `fdatasync`, or a write with `O_DSYNC`.
    pub is_data: bool,
    /// Of `msync`, or of a write with `O_SYNC` or `O_DSYNC`. It may reach beyond the file's end.
    pub range: Option<Range<u64>>,
}

impl Change {
    /// `fsync`.
    pub fn sync(file: Inode) -> Change {
        Change::Sync(Synced {
            file,
            is_data: false,
            range: None,
        })
    }

    /// The inode that it is mainly about.
    pub fn inode(&self) -> Option<Inode> {
        match self {
            Change::Names(relink) => relink.moves().pop().map(|it| it.inode),
            Change::SyncAll => None,
            Change::Attribute { inode, .. }
            | Change::Data { file: inode, .. }
            | Change::Allocate { file: inode, .. }
            | Change::Touch(inode)
            | Change::Close(inode)
            | Change::Sync(Synced { file: inode, .. })
            | Change::SyncDirectory(inode)
            | Change::WriteBack(inode)
            | Change::FailedSync(inode)
            | Change::IgnoredSync(inode)
            | Change::Free(inode) => Some(*inode),
        }
    }

    /// Whether it may make something durable.
    pub fn is_sync(&self) -> bool {
        use Change::{FailedSync, IgnoredSync, Sync, SyncAll, SyncDirectory, WriteBack};
        matches!(
            self,
            Sync(_) | SyncDirectory(_) | SyncAll | WriteBack(_) | FailedSync(_) | IgnoredSync(_)
        )
    }
}

/// The way from the disk's present state to one that a crash may leave.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CrashState {
    pub files: Vec<FileState>,
    /// The journal entries to take back, latest first.
    pub undone: Vec<Entry>,
    /// `None` under the first rules.
    pub left_by: Option<LeftBy>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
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
        let Rules {
            is_strict,
            is_first,
        } = self.rules;
        match change {
            Change::Names(relink) => self.relink(relink),
            Change::Attribute { .. } if is_strict && is_first => {}
            Change::Attribute { inode, old } => self.journal.push(Entry::Attribute { inode, old }),
            Change::Data { file, edit } => self.edit(file, edit),
            Change::Close(file) if is_first && !is_strict => {
                self.change_known(file, Contents::close)
            }
            Change::Allocate { file, end } => {
                let number = self.journal.next_number();
                self.change_known(file, |it| it.allocate(number, end));
            }
            Change::Touch(_) | Change::Close(_) => {}
            Change::Sync(synced) => self.sync(synced),
            Change::SyncDirectory(dir) => self.commit(Commit::Directory(dir), 0),
            Change::SyncAll => {
                self.journal.commit_all();
                self.files.clear();
                self.edits = 0;
                self.replaced_bytes = 0;
            }
            Change::WriteBack(file) => self.write_back(file),
            Change::FailedSync(file) => {
                let committed = if is_strict { 0 } else { self.journal.number_at(0) };
                if let Some(contents) = self.settle(file, Commit::Data(file)) {
                    let dropped = self.dropped.entry(file).or_default();
                    dropped.add(&contents, committed);
                }
            }
            Change::IgnoredSync(file) => {
                self.change_known(file, |it| it.reason = Reason::SyncIgnored);
            }
            Change::Free(inode) => {
                self.remove(inode);
                self.dropped.remove(&inode);
                self.journal.forget(inode);
            }
        }
        self.keep_within_limits();
    }

    /// Makes the changes of names, sizes and attributes durable, but no data.
    pub fn sync_names(&mut self) {
        self.journal.commit_all();
    }

    /// Whether a crash can take anything but the pages that a failed sync has dropped.
    pub fn is_dirty(&self) -> bool {
        self.edits > 0 || self.journal.len() > 0
    }

    /// The number of [`Model::unsynced_files`].
    pub fn unsynced_count(&self) -> usize {
        self.files.len()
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
        let choose: Choose<'_> = &mut |it| if it.among > 1 { choose(it) } else { 0 };
        let Rules {
            is_strict,
            is_first,
        } = self.rules;
        let mut state = CrashState::default();
        let mut first_undone = 0;
        if is_strict && !is_first {
            state.undone = self.journal.undo_any(choose);
        } else {
            let survivors = choose(Subject::Names.among(self.journal.len() as u64 + 1)) as usize;
            state.undone = self.journal.undone(survivors);
            first_undone = self.journal.number_at(survivors);
        }
        let mut left_by =
            if is_strict { LeftBy::Posix } else { self.journal.left_by(first_undone) };
        let is_open = left_by == LeftBy::Both && !is_first && !self.files.is_empty();
        let is_ext4 =
            left_by == LeftBy::Ext4 || is_open && choose(Subject::FileSystem.among(2)) == 1;
        for file in self.unsynced_files() {
            let contents = &self.files[&file];
            if is_strict {
                first_undone = contents.choose_first_undone(file, choose);
            }
            let cut = Cut {
                file,
                first_undone,
                is_strict,
                is_ext4,
            };
            let lost = match is_first {
                true => first::crash(contents, &cut, choose),
                false => sectors::crash(contents, &cut, choose),
            };
            if !is_strict && lost.as_ref().is_some_and(|it| it.is_peculiar) {
                left_by = if is_ext4 { LeftBy::Ext4 } else { LeftBy::Xfs };
            }
            state.files.extend(lost.map(|it| it.state));
        }
        let mut dropped = Vec::from_iter(&self.dropped);
        dropped.sort_by_key(|(file, _)| **file);
        let dropped = dropped.into_iter().filter_map(|(file, it)| it.crash(*file));
        state.files.extend(dropped);
        state.left_by = (!is_first).then_some(left_by);
        state
    }

    fn relink(&mut self, relink: Relink) {
        let number = self.journal.next_number();
        let Rules {
            is_strict,
            is_first,
        } = self.rules;
        match &relink {
            Relink::Create { inode, .. } => self.contents(*inode).reason = Reason::NeverSynced,
            Relink::Rename {
                inode,
                from,
                replaced,
                ..
            } => self.change_known(*inode, |contents| {
                match replaced {
                    Some(_) if is_strict => {}
                    Some(_) if is_first => contents.flush_before(number),
                    Some(_) => contents.flush_fresh_before(number),
                    None => {}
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
        match self.rules.is_strict {
            _ if !edit.is_resize() => {}
            false => self.journal.push(Entry::Size),
            true => self.journal.skip_number(),
        }
        if !(self.rules.is_first && self.contents(file).prolong(number, &edit)) {
            self.replaced_bytes += edit.replaced.len() as u64;
            self.edits += 1;
            self.contents(file).push(number, edit);
        }
    }

    fn sync(
        &mut self,
        Synced {
            file,
            is_data,
            range,
        }: Synced,
    ) {
        let commit = if is_data { Commit::Data(file) } else { Commit::Inode(file) };
        let contents = self.files.get_mut(&file).filter(|_| !self.rules.is_first);
        let part = contents
            .zip(range)
            .filter(|(it, range)| it.has_writes_beside(range));
        match part.map(|(it, range)| it.sync_range(&range)) {
            Some(until) => self.commit(commit, until),
            None => drop(self.settle(file, commit)),
        }
    }

    /// The entries with a number below `until` become durable too.
    fn commit(&mut self, commit: Commit, until: u64) {
        match self.rules {
            Rules {
                is_strict: true, ..
            } => self.journal.commit_strictly(commit),
            Rules { is_first: true, .. } => self.journal.commit_all(),
            _ => self.journal.commit(commit, until),
        }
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

    fn remove(&mut self, file: Inode) -> Option<Contents> {
        let contents = self.files.remove(&file)?;
        self.edits -= contents.edits();
        self.replaced_bytes -= contents.replaced_bytes();
        Some(contents)
    }

    /// Makes the file durable, and returns what was not.
    fn settle(&mut self, file: Inode, commit: Commit) -> Option<Contents> {
        let contents = self.remove(file);
        self.commit(commit, contents.as_ref().map_or(0, Contents::needs_until));
        contents
    }

    fn write_back(&mut self, file: Inode) {
        if self
            .settle(file, Commit::Data(file))
            .is_some_and(|it| it.reason == Reason::NeverSynced)
        {
            self.contents(file).reason = Reason::NeverSynced;
        }
    }

    /// The busiest files go first, so that a small file that is never synced can still be lost.
    fn keep_within_limits(&mut self) {
        if self.journal.len() > CHANGES_MAX || self.journal.removed_bytes() > REMOVED_BYTES_MAX {
            self.journal.commit_all();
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
