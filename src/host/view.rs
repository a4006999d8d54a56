//! Changes what nodes see of the host's files, without changing those files: their own directories
//! at fixed paths, and each other's names in `/etc/hosts`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{OpenOptionsExt, symlink};
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};

const HOSTS: &str = "/etc/hosts";

/// What one process sees. With `paths`, it gets a mount namespace of its own.
#[derive(Debug, Clone, Default)]
pub struct View {
    pub(crate) host_name: Option<String>,
    /// Each fixed path, with the directory that it leads to.
    pub(crate) paths: Vec<(PathBuf, PathBuf)>,
    /// Directories that stay visible, even below a fixed path.
    pub(crate) kept: Vec<PathBuf>,
    /// The disks of other nodes. A copy of their mounts would outlast a power cut.
    pub(crate) foreign_mounts: Vec<PathBuf>,
    /// A directory of the node, for the stand-ins of directories that lack a fixed path.
    pub(crate) scratch: PathBuf,
}

/// A file or directory that can be mounted even after its path has been covered.
struct Held(File);

impl Held {
    fn of(path: &Path) -> io::Result<Held> {
        let mut options = File::options();
        options.read(true).custom_flags(libc::O_PATH);
        options.open(path).map(Held)
    }

    fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.0.as_raw_fd()).into()
    }
}

fn bind(from: &Path, to: &Path) -> io::Result<()> {
    let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
    Ok(mount(Some(from), to, None::<&str>, flags, None::<&str>)?)
}

fn failed(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        io::Error::other(format!(
            "cannot give the node its {}: {error}",
            path.display()
        ))
    }
}

impl View {
    /// Moves the calling thread into the view, for good.
    pub(super) fn enter(&self) -> io::Result<()> {
        unshare(CloneFlags::CLONE_FS | CloneFlags::CLONE_NEWNS)?;
        let private = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
        mount(None::<&str>, "/", None::<&str>, private, None::<&str>)?;
        for point in &self.foreign_mounts {
            // Most runs have no virtual disks.
            let _ = umount2(point, MntFlags::MNT_DETACH);
        }
        let kept = self
            .kept
            .iter()
            .filter_map(|dir| Some((dir, Held::of(dir).ok()?)));
        let kept = Vec::from_iter(kept);
        let mut missing = BTreeMap::<_, Vec<_>>::new();
        for (path, _) in self.paths.iter().filter(|(path, _)| !path.exists()) {
            let parent = path.ancestors().find(|dir| dir.exists());
            missing
                .entry(parent.unwrap_or(path))
                .or_default()
                .push(&**path);
        }
        fs::create_dir_all(&self.scratch)?;
        let scratch = Held::of(&self.scratch)?;
        for (parent, paths) in missing.iter().rev() {
            let name = parent.to_string_lossy().replace('/', "%");
            make_room(parent, paths, &scratch.path().join(name)).map_err(failed(paths[0]))?;
        }
        for (path, own) in &self.paths {
            let lead = || {
                fs::create_dir_all(own)?;
                bind(own, path)?;
                let is_below = |dir: &PathBuf| dir.starts_with(path) && dir != path;
                for (dir, held) in kept.iter().filter(|(dir, _)| is_below(dir)) {
                    fs::create_dir_all(dir)?;
                    bind(&held.path(), dir)?;
                }
                Ok(())
            };
            lead().map_err(failed(path))?;
        }
        Ok(())
    }
}

/// Creates the directories `paths` for this mount namespace alone. Their nearest existing ancestor
/// is covered with `stand_in`, in which all its entries stay visible.
fn make_room(parent: &Path, paths: &[&Path], stand_in: &Path) -> io::Result<()> {
    fs::create_dir_all(stand_in)?;
    // Mounts below an unbindable one are not copied along with the entry that holds it.
    bind(stand_in, stand_in)?;
    let propagate = |flag| mount(None::<&str>, stand_in, None::<&str>, flag, None::<&str>);
    propagate(MsFlags::MS_UNBINDABLE)?;
    for entry in fs::read_dir(parent)?.flatten() {
        let (from, to) = (entry.path(), stand_in.join(entry.file_name()));
        // The entry may be gone by now, or closed to this user.
        let _ = match entry.file_type() {
            Ok(kind) if kind.is_symlink() => fs::read_link(&from).and_then(|at| symlink(at, &to)),
            Ok(kind) if kind.is_dir() => fs::create_dir_all(&to).and_then(|()| bind(&from, &to)),
            _ if to.exists() => bind(&from, &to),
            _ => File::create_new(&to).and_then(|_| bind(&from, &to)),
        };
    }
    for below in paths
        .iter()
        .filter_map(|path| path.strip_prefix(parent).ok())
    {
        fs::create_dir_all(stand_in.join(below))?;
    }
    propagate(MsFlags::MS_PRIVATE)?;
    bind(stand_in, parent)?;
    if parent.parent().is_none() {
        // Only `..` leads from the root into a mount on top of it.
        nix::unistd::chroot("/..")?;
    }
    Ok(())
}

/// Covers `/etc/hosts` in the sandbox, until this is dropped.
pub(crate) struct HostsFile(());

impl HostsFile {
    /// Puts `lines` before the host's own. `file` holds the result, and must stay.
    pub(crate) fn mount(lines: &str, file: &Path) -> io::Result<HostsFile> {
        if !super::sandbox::has_own_mounts() {
            return Err(io::Error::other("the run has no mount namespace"));
        }
        fs::write(file, merged(lines, &fs::read_to_string(HOSTS)?))?;
        bind(file, Path::new(HOSTS)).map(|()| HostsFile(()))
    }
}

/// A name of `lines` loses its entries in `host`, or a caller would try each of its addresses.
fn merged(lines: &str, host: &str) -> String {
    let taken = Vec::from_iter(
        lines
            .lines()
            .flat_map(|line| line.split_whitespace().skip(1)),
    );
    let mut text = lines.to_owned();
    for line in host.lines() {
        let mut words = line
            .split('#')
            .next()
            .unwrap_or_default()
            .split_whitespace();
        let address = words.next().unwrap_or_default();
        let names = Vec::from_iter(words.filter(|name| !taken.contains(name)));
        if !names.is_empty() {
            text += &format!("{address}\t{}\n", names.join(" "));
        }
    }
    text
}

impl Drop for HostsFile {
    fn drop(&mut self) {
        if let Err(error) = umount2(HOSTS, MntFlags::MNT_DETACH) {
            tracing::warn!("cannot unmount {HOSTS}: {error}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_given_name_has_one_address() {
        let lines = "127.0.0.1\tlocalhost\n10.77.0.1\tkv1\n";
        let host = "# Hosts\n127.0.0.1 localhost kv1 mine\n::1 localhost\n";
        assert_eq!(merged(lines, host), format!("{lines}127.0.0.1\tmine\n"));
    }
}
