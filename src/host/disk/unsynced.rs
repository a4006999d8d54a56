//! An undo log of unsynced changes, which a power cut rolls back.
//!
//! Changes take effect immediately, as in the page cache. The log keeps the old data until the
//! change is synced. A power cut produces only states that the documentation of both ext4 and XFS
//! allows:
//!
//! - Changes to names and sizes are journaled and become durable in order. Syncing any file or
//!   directory commits the whole journal (ext4 `data=ordered`). In *strict* mode, a name becomes
//!   durable only when its directory is synced. This is the minimum that POSIX guarantees.
//! - After an overwrite, each sector holds either the old or the new data, independently of others.
//! - After an append, some prefix of the new data survives.
//! - Writes after a truncation use new blocks, so the file never mixes old and new data.
//! - Replacing a file is atomic, whether by a rename or by a truncate-write-close sequence. This
//!   models `auto_da_alloc` in ext4. XFS also flushes a truncated file on close.

mod changed;

use std::collections::HashMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rand::Rng;
use rand_chacha::ChaCha8Rng;

use changed::Changed;

#[derive(Debug)]
pub struct Unsynced {
    /// Files with unsynced contents, by inode number.
    files: HashMap<u64, Changed>,
    journal: Vec<(u64, Change)>,
    /// The sequence number of the next journal entry.
    next: u64,
    strict_names: bool,
    /// The directory that holds removed files until their removal is synced.
    aside: PathBuf,
    /// The number of files moved to `aside` so far.
    removed: u64,
}

#[derive(Debug)]
enum Change {
    Made(PathBuf),
    /// A file was removed. Its data is kept at `aside` until the removal is synced.
    Removed {
        path: PathBuf,
        aside: PathBuf,
    },
    RemovedDir(PathBuf),
    Renamed {
        from: PathBuf,
        to: PathBuf,
        /// The removal of the old file at `to`, if any. It commits together with the rename.
        replaced: Option<Box<Change>>,
    },
    /// A file was resized. Its [`Changed`] entry has the details.
    Resized,
}

/// Totals of the changes that a power cut discarded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Forgotten {
    /// The number of files whose contents were rolled back.
    pub files: u64,
    /// The number of bytes rolled back, counting both overwrites and appends.
    pub bytes: u64,
    /// The number of creations, renames and removals that were undone.
    pub names: u64,
}

impl Forgotten {
    pub const NOTHING: Forgotten = Forgotten {
        files: 0,
        bytes: 0,
        names: 0,
    };
}

impl Unsynced {
    pub fn new(aside: PathBuf, strict_names: bool) -> Unsynced {
        Unsynced {
            files: HashMap::new(),
            journal: Vec::new(),
            next: 0,
            strict_names,
            aside,
            removed: 0,
        }
    }

    /// Saves the data that a write is about to replace.
    pub fn before_write(&mut self, file: &File, offset: u64, bytes: u64) -> io::Result<()> {
        let next = self.next;
        let end = offset.saturating_add(bytes);
        self.changed(file)?.before_write(next, offset, end)
    }

    /// Saves the data that an explicit resize is about to remove.
    pub fn before_resize(&mut self, file: &File, bytes: u64) -> io::Result<()> {
        let number = self.note(Change::Resized);
        self.changed(file)?.before_resize(number, bytes)
    }

    pub fn closed(&mut self, file: &File) -> io::Result<()> {
        let metadata = file.metadata()?;
        if let Some(changed) = self.files.get_mut(&metadata.ino()) {
            changed.closed(metadata.len());
        }
        Ok(())
    }

    /// Appends a change to the journal and returns its number.
    fn note(&mut self, change: Change) -> u64 {
        let number = self.next;
        self.next += 1;
        self.journal.push((number, change));
        number
    }

    fn changed(&mut self, file: &File) -> io::Result<&mut Changed> {
        let metadata = file.metadata()?;
        Ok(match self.files.entry(metadata.ino()) {
            std::collections::hash_map::Entry::Occupied(known) => known.into_mut(),
            std::collections::hash_map::Entry::Vacant(first) => {
                first.insert(Changed::new(file.try_clone()?, metadata.len()))
            }
        })
    }

    pub fn made(&mut self, path: &Path) {
        self.note(Change::Made(path.to_owned()));
    }

    /// Removes a file, but keeps its data until the removal is synced.
    pub fn remove(&mut self, path: &Path) -> io::Result<()> {
        let removed = self.put_aside(path)?;
        self.note(removed);
        Ok(())
    }

    fn put_aside(&mut self, path: &Path) -> io::Result<Change> {
        self.removed += 1;
        let aside = self.aside.join(self.removed.to_string());
        fs::rename(path, &aside)?;
        let path = path.to_owned();
        Ok(Change::Removed { path, aside })
    }

    pub fn remove_dir(&mut self, path: &Path) -> io::Result<()> {
        fs::remove_dir(path)?;
        self.note(Change::RemovedDir(path.to_owned()));
        Ok(())
    }

    /// Renames a file or directory, replacing any file or empty directory at `to`.
    pub fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let replaced = match fs::symlink_metadata(to) {
            Ok(there) if there.is_dir() => {
                fs::remove_dir(to)?;
                Some(Change::RemovedDir(to.to_owned()))
            }
            Ok(_) => Some(self.put_aside(to)?),
            Err(_) => None,
        };
        fs::rename(from, to)?;
        let replaces = matches!(replaced, Some(Change::Removed { .. }));
        let number = self.note(Change::Renamed {
            from: from.to_owned(),
            to: to.to_owned(),
            replaced: replaced.map(Box::new),
        });
        let metadata = fs::symlink_metadata(to)?;
        if let Some(changed) = self.files.get_mut(&metadata.ino()).filter(|_| replaces) {
            changed.written_with(number, metadata.len());
        }
        Ok(())
    }

    /// Makes a file's contents durable. Also commits the journal, unless `strict_names` is set.
    pub fn synced(&mut self, ino: u64) {
        self.files.remove(&ino);
        if !self.strict_names {
            self.commit_journal();
        }
    }

    /// Makes a directory's entries durable.
    pub fn dir_synced(&mut self, dir: &Path) {
        if !self.strict_names {
            return self.commit_journal();
        }
        let changes = std::mem::take(&mut self.journal).into_iter();
        let is_here = |path: &Path| path.parent() == Some(dir);
        let (committed, open): (Vec<_>, _) =
            changes.partition(|(_, change)| change.path().is_none_or(is_here));
        self.journal = open;
        committed
            .into_iter()
            .for_each(|(_, change)| change.commit());
    }

    pub fn all_synced(&mut self) {
        self.files.clear();
        self.commit_journal();
    }

    fn commit_journal(&mut self) {
        for (_, change) in self.journal.drain(..) {
            change.commit();
        }
        for changed in self.files.values_mut() {
            changed.commit_sizes();
        }
    }

    /// Undoes all unsynced changes. With `tear`, undoes only a random subset, as if power failed
    /// during writeback. An error does not stop the rollback and is returned at the end.
    pub fn forget(&mut self, mut tear: Option<&mut ChaCha8Rng>) -> io::Result<Forgotten> {
        let mut forgotten = Forgotten::NOTHING;
        let mut result = Ok(());
        let committed = tear
            .as_mut()
            .map_or(0, |rng| rng.random_range(0..=self.journal.len()));
        let undone = self.journal.split_off(committed);
        let first_undone = undone.first().map_or(self.next, |(number, _)| *number);
        for (_, change) in self.journal.drain(..) {
            change.commit();
        }
        let mut files: Vec<(u64, Changed)> = self.files.drain().collect();
        // Sort so that the same seed has the same effect.
        files.sort_by_key(|(ino, _)| *ino);
        for (_, changed) in files {
            let tear = tear.as_deref_mut().map(|rng| (first_undone, rng));
            match changed.restore(tear) {
                Ok(0) => {}
                Ok(bytes) => {
                    forgotten.files += 1;
                    forgotten.bytes += bytes;
                }
                Err(error) => result = Err(error),
            }
        }
        for (_, change) in undone.into_iter().rev() {
            forgotten.names += u64::from(change.path().is_some());
            result = result.and(change.undo());
        }
        result.map(|()| forgotten)
    }
}

impl Change {
    /// The directory entry that changed, if any.
    fn path(&self) -> Option<&Path> {
        match self {
            Change::Made(path) | Change::RemovedDir(path) => Some(path),
            Change::Removed { path, .. } | Change::Renamed { to: path, .. } => Some(path),
            Change::Resized => None,
        }
    }

    fn commit(self) {
        match self {
            // Ignore errors: the node cannot see this file anyway.
            Change::Removed { aside, .. } => drop(fs::remove_file(aside)),
            Change::Renamed { replaced, .. } => {
                if let Some(removed) = replaced {
                    removed.commit();
                }
            }
            Change::Made(_) | Change::RemovedDir(_) | Change::Resized => {}
        }
    }

    fn undo(self) -> io::Result<()> {
        match self {
            Change::Made(path) => {
                if path.is_dir() {
                    // Undoing the creation of a directory also discards its contents.
                    fs::remove_dir_all(path)
                } else {
                    fs::remove_file(path)
                }
            }
            Change::Removed { path, aside } => fs::rename(aside, path),
            Change::RemovedDir(path) => fs::create_dir(path),
            Change::Renamed { from, to, replaced } => {
                fs::rename(to, from)?;
                replaced.map_or(Ok(()), |removed| removed.undo())
            }
            Change::Resized => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
