//! Replaces a file in one step, so that a full disk or a kill never leaves half of it.

pub(crate) mod editable;

use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// As many symbolic links as Linux follows.
const MOST_LINKS: usize = 40;

/// Gives the file at `path` these contents, or leaves it as it was. See [`Replacement`].
pub(crate) fn replace(path: &Path, bytes: impl AsRef<[u8]>) -> io::Result<()> {
    let mut replacement = Replacement::of(path)?;
    replacement.write_all(bytes.as_ref())?;
    replacement.finish()
}

/// The results directory of a command without `--results-dir`.
pub(crate) fn default_results_dir() -> PathBuf {
    std::env::var_os("FAULTBENCH_STORE")
        .unwrap_or("store".into())
        .into()
}

/// The next contents of a file. If it is dropped before [`Replacement::finish`], nothing changes.
///
/// The file keeps its mode and the symbolic links that lead to it. What cannot be replaced is
/// written in place: a device, a pipe, `/dev/stdout`, a mount point, or a file in a directory that
/// the user may not change.
pub(crate) struct Replacement {
    file: File,
    /// Absent if the file is written in place.
    draft: Option<Draft>,
}

/// A temporary file beside the one whose place it will take.
struct Draft {
    path: PathBuf,
    destination: PathBuf,
}

impl Replacement {
    pub(crate) fn of(path: &Path) -> io::Result<Replacement> {
        let in_place = || {
            Ok(Replacement {
                file: File::create(path)?,
                draft: None,
            })
        };
        let old = match fs::metadata(path) {
            Ok(old) if old.is_file() => Some(old),
            Ok(_) => return in_place(),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        let Some(destination) = behind_links(path) else {
            return in_place();
        };
        let Some(old) = old else {
            return Replacement::beside(destination);
        };
        // A rename would get past a file's write protection.
        File::options().write(true).open(&destination)?;
        match Replacement::beside(destination) {
            Ok(replacement) => {
                inherit(&replacement.file, &old);
                Ok(replacement)
            }
            Err(error) if forbids_renaming(&error) => in_place(),
            Err(error) => Err(error),
        }
    }

    fn beside(destination: PathBuf) -> io::Result<Replacement> {
        // Not a random name, since a guest in virtual time must repeat its system calls.
        static DRAFTS: AtomicU64 = AtomicU64::new(0);
        loop {
            let number = DRAFTS.fetch_add(1, Ordering::Relaxed);
            let name = format!(".faultbench-{}-{number}.tmp", std::process::id());
            let path = destination.with_file_name(name);
            match File::create_new(&path) {
                Ok(file) => {
                    return Ok(Replacement {
                        file,
                        draft: Some(Draft { path, destination }),
                    });
                }
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Puts what was written in the file's place.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        let Some(Draft { path, destination }) = &self.draft else {
            return Ok(());
        };
        // The sync keeps a power cut from taking both versions. New files, of which a series
        // writes thousands, have no earlier one to lose.
        if destination.exists() {
            self.file.sync_all()?;
        }
        match fs::rename(path, destination) {
            Ok(()) => self.draft = None,
            Err(error) if forbids_renaming(&error) => {
                io::copy(&mut File::open(path)?, &mut File::create(destination)?)?;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Write for Replacement {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for Replacement {
    fn drop(&mut self) {
        if let Some(draft) = &self.draft {
            let _ = fs::remove_file(&draft.path);
        }
    }
}

fn forbids_renaming(error: &io::Error) -> bool {
    use ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    matches!(
        error.kind(),
        PermissionDenied | ReadOnlyFilesystem | ResourceBusy
    )
}

/// The name that `path` leads to, which need not exist. `None` if it stands for an open descriptor,
/// whose holder would not see a new file.
fn behind_links(path: &Path) -> Option<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..MOST_LINKS {
        if path.starts_with("/proc") || path.starts_with("/dev/fd") {
            return None;
        }
        let Ok(next) = fs::read_link(&path) else {
            return Some(path);
        };
        path.pop();
        path.push(next);
    }
    None
}

/// Copies the owner and the mode, as far as the user's rights and the file system allow.
fn inherit(file: &File, old: &Metadata) {
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt, fchown};
        let _ = fchown(file, Some(old.uid()), Some(old.gid()))
            .or_else(|_| fchown(file, None, Some(old.gid())));
    }
    let _ = file.set_permissions(old.permissions());
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn an_unfinished_replacement_leaves_only_the_old_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("gate.toml");
        replace(&path, "old").unwrap();
        Replacement::of(&path).unwrap().write_all(b"half").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_file_keeps_its_mode_and_the_links_to_it() {
        let dir = tempfile::tempdir().unwrap();
        let at = |name| dir.path().join(name);
        let mode = |name| fs::metadata(at(name)).unwrap().permissions().mode() & 0o777;
        symlink("file", at("link")).unwrap();
        replace(&at("link"), "old").unwrap();
        fs::write(at("plain"), "").unwrap();
        assert_eq!(mode("file"), mode("plain"));

        fs::set_permissions(at("file"), fs::Permissions::from_mode(0o750)).unwrap();
        replace(&at("link"), "new").unwrap();
        assert_eq!(fs::read_to_string(at("file")).unwrap(), "new");
        assert_eq!(mode("file"), 0o750);
    }

    #[test]
    fn the_holder_of_a_descriptor_gets_the_contents() {
        let file = tempfile::NamedTempFile::new().unwrap();
        replace(Path::new(&format!("/dev/fd/{}", file.as_raw_fd())), "new").unwrap();
        assert_eq!(io::read_to_string(file.as_file()).unwrap(), "new");
    }
}
