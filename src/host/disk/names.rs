//! Maps inode numbers to paths.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use fuser::INodeNo;

/// The paths of the inodes that the kernel has looked up.
#[derive(Debug)]
pub struct Names {
    known: HashMap<u64, Known>,
}

#[derive(Debug, Default)]
struct Known {
    /// One path per hard link. Empty if the file was unlinked while open.
    paths: Vec<PathBuf>,
    /// The FUSE lookup count.
    lookups: u64,
}

impl Names {
    pub fn new(root: &Path) -> Names {
        let mut names = Names {
            known: HashMap::new(),
        };
        names.record_lookup(INodeNo::ROOT, root.to_owned());
        names
    }

    /// `None` if the inode is unknown or unlinked.
    pub fn path(&self, ino: INodeNo) -> Option<PathBuf> {
        self.known.get(&ino.0)?.paths.last().cloned()
    }

    pub fn record_lookup(&mut self, ino: INodeNo, path: PathBuf) {
        let known = self.known.entry(ino.0).or_default();
        known.lookups += 1;
        known.paths.retain(|other| *other != path);
        known.paths.push(path);
    }

    pub fn forget(&mut self, ino: INodeNo, times: u64) {
        if let Some(known) = self.known.get_mut(&ino.0) {
            known.lookups = known.lookups.saturating_sub(times);
            if known.lookups == 0 && ino != INodeNo::ROOT {
                self.known.remove(&ino.0);
            }
        }
    }

    pub fn removed(&mut self, path: &Path) {
        for known in self.known.values_mut() {
            known.paths.retain(|other| other != path);
        }
    }

    /// Records that `from`, with everything below it, was renamed to `to`.
    pub fn moved(&mut self, from: &Path, to: &Path) {
        self.removed(to);
        let paths = self.known.values_mut().flat_map(|known| &mut known.paths);
        for path in paths {
            if let Ok(below) = path.strip_prefix(from) {
                *path = if below.as_os_str().is_empty() { to.to_owned() } else { to.join(below) };
            }
        }
    }
}
