//! The host directory that holds a disk's files as the node sees them. Each change is made there
//! at once, as in a page cache, and is told to the model.
//!
//! An inode that loses a name is parked in a second directory, because a crash may bring it back
//! and the node may still have it open. It is deleted once neither can happen.

mod attributes;
mod data;
mod names;
mod restore;
mod space;
mod tracing;

use std::collections::{HashMap, VecDeque};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use attributes::NewAttributes;
pub use names::{Kind, Listed, NewInode};

pub use super::model::ROOT;
use super::model::{Change, Inode, Link, Model, Rules};
use super::trace::Trace;
use space::Space;

pub struct Backing {
    /// The root by way of a descriptor. This keeps the host's paths shorter than the node's.
    root: PathBuf,
    _root_descriptor: File,
    parking: PathBuf,
    /// The inodes that the node has looked up since the disk was mounted, and that still exist.
    known: HashMap<Inode, Known>,
    /// Host descriptors, with the one last used at the front.
    descriptors: VecDeque<(Inode, Arc<File>)>,
    /// The first has the disk's own rules. A strict disk may also get a power cut that is not.
    models: Vec<Model>,
    /// Of the files that have holes or reserved pages.
    spaces: HashMap<Inode, Space>,
    trace: Option<Trace>,
    was_written: bool,
}

#[derive(Default)]
struct Known {
    links: Vec<Link>,
    is_parked: bool,
    /// The kernel's references, as FUSE counts them.
    lookups: u64,
    opens: u64,
}

fn models(rules: Rules) -> Vec<Model> {
    let usual = (rules.is_strict && !rules.is_first).then_some(Rules::default());
    [rules].into_iter().chain(usual).map(Model::new).collect()
}

impl Backing {
    pub fn new(root: &Path, parking: &Path, rules: Rules) -> io::Result<Backing> {
        fs::create_dir_all(root)?;
        fs::create_dir_all(parking)?;
        let descriptor = File::open(root)?;
        Ok(Backing {
            root: format!("/proc/self/fd/{}/.", descriptor.as_raw_fd()).into(),
            _root_descriptor: descriptor,
            parking: parking.to_owned(),
            known: HashMap::new(),
            descriptors: VecDeque::new(),
            models: models(rules),
            spaces: HashMap::new(),
            trace: None,
            was_written: false,
        })
    }

    /// Tells the model, and deletes the inodes that it no longer needs.
    pub fn record(&mut self, change: Change) {
        self.add_to_trace(&change);
        let mut released = Vec::new();
        for model in &mut self.models {
            model.record(change.clone());
            released.extend(model.take_released());
        }
        released.into_iter().for_each(|it| self.free_if_unused(it));
    }

    pub fn rules(&self) -> Rules {
        self.models[0].rules()
    }

    /// Makes everything durable, except for the data of open files.
    pub fn sync_closed(&mut self) {
        for file in self.models[0].unsynced_files() {
            if self.known.get(&file).is_none_or(|it| it.opens == 0) {
                self.record(Change::sync(file));
            }
        }
        let is_first = self.rules().is_first;
        self.models
            .iter_mut()
            .filter(|_| !is_first)
            .for_each(Model::sync_names);
    }

    /// Whether any data was written since the last call.
    pub fn take_was_written(&mut self) -> bool {
        std::mem::take(&mut self.was_written)
    }

    pub fn forget(&mut self, inode: Inode, lookups: u64) {
        if let Some(known) = self.known.get_mut(&inode) {
            known.lookups = known.lookups.saturating_sub(lookups);
            self.free_if_unused(inode);
        }
    }

    fn free_if_unused(&mut self, inode: Inode) {
        let is_unused = |it: &Known| it.is_parked && it.links.is_empty() && it.lookups == 0;
        // In a recording, no two files may have the same number.
        if !self.known.get(&inode).is_some_and(is_unused)
            || self.is_tracing()
            || self.models.iter().any(|it| it.refers_to(inode))
        {
            return;
        }
        let parked = self.parked(inode);
        let freed = match fs::symlink_metadata(&parked) {
            Ok(it) if it.is_dir() => fs::remove_dir(parked).is_ok(),
            // The file may have another name that the node has not looked up.
            Ok(it) => it.nlink() == 1 && fs::remove_file(parked).is_ok(),
            Err(_) => false,
        };
        if freed {
            self.known.remove(&inode);
            self.descriptors.retain(|(open, _)| *open != inode);
            self.spaces.remove(&inode);
            self.models
                .iter_mut()
                .for_each(|it| it.record(Change::Free(inode)));
        }
    }

    /// The path below the root; `None` if the inode has no name there.
    pub fn name(&self, inode: Inode) -> Option<PathBuf> {
        let (top, below) = self.climb(inode);
        (top == ROOT).then_some(below)
    }

    /// The highest directory above an inode, and the way down from it.
    fn climb(&self, mut inode: Inode) -> (Inode, PathBuf) {
        let mut names = Vec::new();
        while let Some(link) = self.known.get(&inode).and_then(|it| it.links.last()) {
            names.push(&link.name);
            inode = link.dir;
        }
        (inode, names.into_iter().rev().collect())
    }

    fn parked(&self, inode: Inode) -> PathBuf {
        self.parking.join(inode.0.to_string())
    }

    /// Where the inode is on the host.
    pub fn path(&self, inode: Inode) -> PathBuf {
        let (top, below) = self.climb(inode);
        let mut path = if top == ROOT { self.root.clone() } else { self.parked(top) };
        path.extend(&below);
        path
    }

    fn path_of(&self, link: &Link) -> PathBuf {
        self.path(link.dir).join(&link.name)
    }
}
