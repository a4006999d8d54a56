//! Operations on the file trees of images and containers.

pub(crate) mod unshare;

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt, lchown, symlink};
use std::path::{Component, Path, PathBuf};

use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{Mode, UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;

/// As many symbolic links as Linux follows in one path.
const LINKS_MAX: usize = 40;

/// Follows the symbolic links in `path` as if `root` were the root directory. The result is
/// relative to `root` and contains no links. It need not exist.
pub fn resolve(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let parts = |path: &Path| -> Vec<OsString> {
        let parts = path.components().rev();
        let named = parts.filter(|it| matches!(it, Component::Normal(_) | Component::ParentDir));
        named.map(|part| part.as_os_str().to_owned()).collect()
    };
    let (mut resolved, mut rest, mut links) = (PathBuf::new(), parts(path), 0);
    while let Some(part) = rest.pop() {
        if part == ".." {
            resolved.pop();
            continue;
        }
        let Ok(target) = fs::read_link(root.join(&resolved).join(&part)) else {
            resolved.push(part);
            continue;
        };
        links += 1;
        if links > LINKS_MAX {
            return Err(io::Error::from_raw_os_error(libc::ELOOP));
        }
        if target.is_absolute() {
            resolved.clear();
        }
        rest.extend(parts(&target));
    }
    Ok(resolved)
}

/// Sets a file's times, without following a link.
pub(super) fn set_modified(file: &Path, seconds: i64, nanoseconds: i64) -> io::Result<()> {
    let time = TimeSpec::new(seconds, nanoseconds);
    let flags = UtimensatFlags::NoFollowSymlink;
    Ok(utimensat(AT_FDCWD, file, &time, &time, flags)?)
}

/// Copies trees with their modes, times, links and pipes. Leaves out sockets and devices.
pub struct Copier<'a> {
    /// Whether copies keep their owners. Otherwise they belong to the caller.
    pub keeps_owners: bool,
    /// Directories to leave out.
    pub except: &'a [&'a Path],
    /// Copying fails with `FileTooLarge` once this is used up.
    pub bytes_left: u64,
}

impl Copier<'_> {
    /// `to` may be an existing directory.
    pub fn copy(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        self.copy_linked(from, to, &mut HashMap::new())
    }

    /// `copies` holds the first copy of each file that has several names.
    fn copy_linked(
        &mut self,
        from: &Path,
        to: &Path,
        copies: &mut HashMap<(u64, u64), PathBuf>,
    ) -> io::Result<()> {
        let named =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", from.display()));
        let found = fs::symlink_metadata(from).map_err(named)?;
        if found.is_dir() {
            fs::create_dir_all(to).map_err(named)?;
            let names = fs::read_dir(from).map_err(named)?;
            let names = names.map(|entry| Ok(entry?.file_name()));
            let mut names = names.collect::<io::Result<Vec<_>>>()?;
            // The order decides the inode numbers, which a repeatable run may depend on.
            names.sort();
            names.retain(|name| !self.except.contains(&&*from.join(name)));
            for name in &names {
                self.copy_linked(&from.join(name), &to.join(name), copies)?;
            }
        } else if let Some(first) = copies.get(&(found.dev(), found.ino())) {
            return fs::hard_link(first, to).map_err(named);
        } else if found.is_file() {
            let left = self.bytes_left.checked_sub(found.len());
            self.bytes_left = left.ok_or(io::ErrorKind::FileTooLarge)?;
            fs::copy(from, to).map_err(named)?;
            if found.nlink() > 1 {
                copies.insert((found.dev(), found.ino()), to.to_owned());
            }
        } else if found.is_symlink() {
            symlink(fs::read_link(from)?, to).map_err(named)?;
        } else if found.file_type().is_fifo() {
            nix::unistd::mkfifo(to, Mode::S_IRWXU)?;
        } else {
            return Ok(());
        }
        self.describe(to, &found).map_err(named)
    }

    fn describe(&self, copy: &Path, original: &Metadata) -> io::Result<()> {
        if self.keeps_owners {
            lchown(copy, Some(original.uid()), Some(original.gid()))?;
        }
        if !original.is_symlink() {
            fs::set_permissions(copy, original.permissions())?;
        }
        set_modified(copy, original.mtime(), original.mtime_nsec())
    }
}

/// Whether `copy` is still as a [`Copier`] or an overlay made it from `original`.
pub fn is_unchanged(copy: &Path, original: &Path) -> bool {
    let stamp = |file: &Path| {
        let found = fs::symlink_metadata(file).ok()?;
        Some((found.len(), found.mtime(), found.mtime_nsec()))
    };
    stamp(copy).is_some_and(|copy| Some(copy) == stamp(original))
}

/// Removes the files below `copy` that are as in `original`, and the directories that this empties.
pub fn remove_unchanged(copy: &Path, original: &Path) -> io::Result<()> {
    for entry in fs::read_dir(copy)? {
        let entry = entry?;
        let (copy, original) = (entry.path(), original.join(entry.file_name()));
        if !entry.file_type()?.is_dir() {
            if is_unchanged(&copy, &original) {
                fs::remove_file(copy)?;
            }
        } else if fs::symlink_metadata(&original).is_ok_and(|it| it.is_dir()) {
            remove_unchanged(&copy, &original)?;
            // This fails if changed files are left.
            let _ = fs::remove_dir(copy);
        }
    }
    Ok(())
}

/// Lets the user who started the run read and delete what a container has left in `path`. Programs
/// lose their set-user-id bits. The caller must be root, at least in its user namespace.
pub fn hand_back(path: &Path) -> io::Result<()> {
    let found = fs::symlink_metadata(path)?;
    if (found.uid(), found.gid()) != (0, 0) {
        lchown(path, Some(0), Some(0))?;
    }
    let mode = found.mode() & 0o7777;
    let wanted = if found.is_dir() { mode | 0o700 } else { mode & 0o1777 | 0o400 };
    if wanted != mode && !found.is_symlink() {
        fs::set_permissions(path, Permissions::from_mode(wanted))?;
    }
    if found.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| hand_back(&entry?.path()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_cannot_lead_out_of_the_root() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        fs::create_dir(root.join("var")).unwrap();
        for (link, target) in [("var/run", "/run"), ("up", "../../.."), ("loop", "loop")] {
            symlink(target, root.join(link)).unwrap();
        }
        let resolved = |path: &str| resolve(root, Path::new(path));
        assert_eq!(resolved("/var/run/x").unwrap(), Path::new("run/x"));
        assert_eq!(resolved("up/var/./run/../etc").unwrap(), Path::new("etc"));
        assert_eq!(resolved("/../new/../var/run").unwrap(), Path::new("run"));
        assert!(resolved("loop/x").is_err());
    }
}
