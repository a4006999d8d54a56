//! The changes of names, sizes and attributes that are not durable yet, in order.

use std::collections::{HashMap, HashSet};
use std::ffi::OsString;
use std::time::SystemTime;

use super::{Choose, Inode, Subject};
use crate::faults::loss::LeftBy;

/// A name in a directory.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Link {
    pub dir: Inode,
    pub name: OsString,
}

/// An atomic change of names. `removed_bytes` is the size of the file that lost its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Relink {
    /// The first name of a new inode.
    Create { inode: Inode, at: Link },
    /// A further name.
    Link { inode: Inode, at: Link },
    Remove {
        inode: Inode,
        at: Link,
        removed_bytes: u64,
    },
    Rename {
        inode: Inode,
        is_directory: bool,
        from: Link,
        to: Link,
        replaced: Option<Inode>,
        removed_bytes: u64,
    },
    /// `inodes` had the names `links`, and now each has the other's.
    Exchange {
        inodes: [Inode; 2],
        links: [Link; 2],
    },
}

/// The name of an inode before and after a [`Relink`].
pub struct Move<'a> {
    pub inode: Inode,
    pub before: Option<&'a Link>,
    pub after: Option<&'a Link>,
}

impl Relink {
    pub fn moves(&self) -> Vec<Move<'_>> {
        let of = |inode: &Inode, before, after| Move {
            inode: *inode,
            before,
            after,
        };
        match self {
            Relink::Create { inode, at } | Relink::Link { inode, at } => {
                vec![of(inode, None, Some(at))]
            }
            Relink::Remove { inode, at, .. } => vec![of(inode, Some(at), None)],
            Relink::Rename {
                inode,
                from,
                to,
                replaced,
                ..
            } => {
                let replaced = replaced.iter().map(|it| of(it, Some(to), None));
                replaced.chain([of(inode, Some(from), Some(to))]).collect()
            }
            Relink::Exchange {
                inodes,
                links: [one, other],
            } => vec![
                of(&inodes[0], Some(one), Some(other)),
                of(&inodes[1], Some(other), Some(one)),
            ],
        }
    }

    fn may_move_a_directory(&self) -> bool {
        matches!(
            self,
            Relink::Rename {
                is_directory: true,
                ..
            } | Relink::Exchange { .. }
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Attribute {
    Access {
        mode: u32,
        uid: u32,
        gid: u32,
    },
    Extended {
        name: OsString,
        value: Option<Vec<u8>>,
    },
    /// Before a call that has set it to a given time.
    Modified(SystemTime),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    Names(Relink),
    Attribute {
        inode: Inode,
        old: Attribute,
    },
    /// The place of a resize. The file's contents have the details.
    Size,
}

impl Entry {
    fn inodes(&self) -> Vec<Inode> {
        match self {
            Entry::Names(relink) => relink.moves().iter().map(|it| it.inode).collect(),
            Entry::Attribute { inode, .. } => vec![*inode],
            Entry::Size => Vec::new(),
        }
    }

    fn removed_bytes(&self) -> u64 {
        match self {
            Entry::Names(
                Relink::Remove { removed_bytes, .. } | Relink::Rename { removed_bytes, .. },
            ) => *removed_bytes,
            _ => 0,
        }
    }
}

#[derive(Debug)]
struct Numbered {
    number: u64,
    entry: Entry,
}

/// What a sync asks for.
#[derive(Debug, Clone, Copy)]
pub enum Commit {
    /// `fdatasync`, which needs only what it takes to read the data.
    Data(Inode),
    Inode(Inode),
    Directory(Inode),
}

/// For each file system, the number of the first entry that it may lose.
#[derive(Debug, Default)]
struct Committed {
    ext4: u64,
    xfs: u64,
}

/// The numbers that follow an inode's entries.
#[derive(Debug, Clone, Copy, Default)]
struct Marks {
    created: u64,
    changed: u64,
}

#[derive(Debug, Default)]
pub struct Journal {
    entries: Vec<Numbered>,
    committed: Committed,
    marks: HashMap<Inode, Marks>,
    next_number: u64,
    /// How many entries mention each inode.
    mentions: HashMap<Inode, usize>,
    released: Vec<Inode>,
    removed_bytes: u64,
}

impl Journal {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn next_number(&self) -> u64 {
        self.next_number
    }

    pub fn skip_number(&mut self) {
        self.next_number += 1;
    }

    /// The number of the first entry that is undone if this many survive.
    pub fn number_at(&self, survivors: usize) -> u64 {
        self.entries
            .get(survivors)
            .map_or(self.next_number, |it| it.number)
    }

    pub fn undone(&self, survivors: usize) -> Vec<Entry> {
        let latest_first = self.entries[survivors..].iter().rev();
        latest_first.map(|it| it.entry.clone()).collect()
    }

    pub fn removed_bytes(&self) -> u64 {
        self.removed_bytes
    }

    pub fn refers_to(&self, inode: Inode) -> bool {
        self.mentions.contains_key(&inode)
    }

    pub fn take_released(&mut self) -> Vec<Inode> {
        std::mem::take(&mut self.released)
    }

    pub fn push(&mut self, entry: Entry) {
        for inode in entry.inodes() {
            *self.mentions.entry(inode).or_default() += 1;
        }
        self.mark(&entry);
        self.removed_bytes += entry.removed_bytes();
        self.entries.push(Numbered {
            number: self.next_number,
            entry,
        });
        self.next_number += 1;
    }

    fn mark(&mut self, entry: &Entry) {
        let next = self.next_number + 1;
        let mut changed = entry.inodes();
        if let Entry::Names(relink) = entry {
            let links = relink
                .moves()
                .into_iter()
                .flat_map(|it| [it.before, it.after]);
            changed.extend(links.flatten().map(|it| it.dir));
            if let Relink::Create { inode, .. } = relink {
                self.marks.entry(*inode).or_default().created = next;
            }
        }
        for inode in changed {
            self.marks.entry(inode).or_default().changed = next;
        }
    }

    pub fn forget(&mut self, inode: Inode) {
        self.marks.remove(&inode);
    }

    /// Which file systems can lose the entries from this number on.
    pub fn left_by(&self, first_undone: u64) -> LeftBy {
        match &self.committed {
            it if first_undone < it.ext4 => LeftBy::Xfs,
            it if first_undone < it.xfs => LeftBy::Ext4,
            _ => LeftBy::Both,
        }
    }

    pub fn commit_all(&mut self) {
        self.commit_until(self.next_number, self.next_number);
    }

    /// A sync waits only for the transaction that last changed its inode. That has all earlier
    /// entries, and at least those below `until`.
    pub fn commit(&mut self, commit: Commit, until: u64) {
        let (Commit::Data(inode) | Commit::Inode(inode) | Commit::Directory(inode)) = commit;
        let marks = self.marks.get(&inode).copied().unwrap_or_default();
        let ext4 = match commit {
            Commit::Data(_) => marks.created,
            Commit::Inode(_) => marks.changed,
            Commit::Directory(_) => self.next_number,
        };
        self.commit_until(ext4.max(until), marks.changed.max(until));
    }

    fn commit_until(&mut self, ext4: u64, xfs: u64) {
        self.committed.ext4 = self.committed.ext4.max(ext4);
        self.committed.xfs = self.committed.xfs.max(xfs);
        let both = self.committed.ext4.min(self.committed.xfs);
        let durable = self.entries.partition_point(|it| it.number < both);
        for it in Vec::from_iter(self.entries.drain(..durable)) {
            self.release(&it.entry);
        }
    }

    /// Commits an inode's attributes, the changes of names in a directory, and the earlier changes
    /// without which they would make no sense.
    pub fn commit_strictly(&mut self, commit: Commit) {
        let (Commit::Inode(synced) | Commit::Directory(synced)) = commit else {
            return;
        };
        if !matches!(commit, Commit::Directory(_)) && !self.refers_to(synced) {
            return;
        }
        let mut needed = Needed::default();
        needed.attributes.insert(synced);
        needed.dirs.insert(synced);
        let mut open = Vec::new();
        for it in std::mem::take(&mut self.entries).into_iter().rev() {
            if needed.includes(&it.entry) {
                needed.add(&it.entry);
                self.release(&it.entry);
            } else {
                open.push(it);
            }
        }
        open.reverse();
        self.entries = open;
    }

    /// The entries to take back, latest first. Any of them can go, unless a later one needs it.
    pub fn undo_any(&self, choose: Choose<'_>) -> Vec<Entry> {
        let mut needed = Needed::default();
        let mut undone = Vec::new();
        for Numbered { entry, .. } in self.entries.iter().rev() {
            if needed.includes(entry) || choose(Subject::Names.among(2)) == 1 {
                needed.add(entry);
            } else {
                undone.push(entry.clone());
            }
        }
        undone
    }

    fn release(&mut self, entry: &Entry) {
        self.removed_bytes -= entry.removed_bytes();
        for inode in entry.inodes() {
            let mentions = self.mentions.entry(inode).or_insert(1);
            *mentions -= 1;
            if *mentions == 0 {
                self.mentions.remove(&inode);
                self.released.push(inode);
            }
        }
    }
}

/// What the committed changes depend on, while the journal is read backwards.
#[derive(Default)]
struct Needed {
    links: HashSet<Link>,
    inodes: HashSet<Inode>,
    attributes: HashSet<Inode>,
    /// Those that were synced or removed. A directory can be removed only after its entries.
    dirs: HashSet<Inode>,
    /// Moves of directories stay in order, because a directory could otherwise contain itself.
    has_moved_a_directory: bool,
}

impl Needed {
    fn includes(&self, entry: &Entry) -> bool {
        let relink = match entry {
            Entry::Names(relink) => relink,
            other => return other.inodes().iter().any(|it| self.attributes.contains(it)),
        };
        let is_needed = |link: &Link| self.dirs.contains(&link.dir) || self.links.contains(link);
        self.has_moved_a_directory && relink.may_move_a_directory()
            || relink.moves().iter().any(|it| {
                self.inodes.contains(&it.inode)
                    || it.before.into_iter().chain(it.after).any(is_needed)
            })
    }

    fn add(&mut self, entry: &Entry) {
        let Entry::Names(relink) = entry else {
            return self.attributes.extend(entry.inodes());
        };
        self.has_moved_a_directory |= relink.may_move_a_directory();
        for it in relink.moves() {
            self.inodes.insert(it.inode);
            self.links
                .extend(it.before.into_iter().chain(it.after).cloned());
            if it.after.is_none() {
                self.dirs.insert(it.inode);
            }
        }
    }
}
