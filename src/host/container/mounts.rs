//! A container's files: an image with a writable layer, the kernel's file systems, and volumes.

use std::ffi::CString;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use faultbench_checkers::history::sorting::sort_few;
use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::stat::{Mode, umask};
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::pivot_root;

use super::failed;
use super::identity::mapped_ids;
use crate::host::files::resolve;

const NONE: Option<&str> = None;
const PLAIN: MsFlags = MsFlags::MS_NOSUID.union(MsFlags::MS_NODEV);
const INERT: MsFlags = PLAIN.union(MsFlags::MS_NOEXEC);
const DEVICES: [&str; 6] = ["null", "zero", "full", "random", "urandom", "tty"];
const DEVICE_LINKS: [(&str, &str); 5] = [
    ("fd", "/proc/self/fd"),
    ("stdin", "/proc/self/fd/0"),
    ("stdout", "/proc/self/fd/1"),
    ("stderr", "/proc/self/fd/2"),
    ("ptmx", "pts/ptmx"),
];

/// What a container sees.
#[derive(Debug, Clone)]
pub struct FileSystem {
    /// A writable directory with the image's files.
    pub root: PathBuf,
    pub mounts: Vec<Mount>,
    pub read_only: bool,
}

#[derive(Debug, Clone)]
pub struct Mount {
    pub source: Source,
    /// An absolute path in the container.
    pub target: PathBuf,
    pub read_only: bool,
}

#[derive(Debug, Clone)]
pub enum Source {
    /// A file or directory outside the container.
    Path(PathBuf),
    /// A `tmpfs`, with options such as `size=64m,exec`.
    Memory(String),
}

/// An image with a writable layer on top. Dropping it unmounts it, and keeps the layer.
#[derive(Debug)]
pub struct Overlay(PathBuf);

impl Overlay {
    /// Mounts on the directory `at`. `upper` and `work` must be on one file system.
    pub fn mount([lower, upper, work]: [&Path; 3], at: &Path) -> io::Result<Overlay> {
        for dir in [upper, work, at] {
            fs::create_dir_all(dir)?;
        }
        fs::set_permissions(upper, Permissions::from_mode(0o755))?;
        // Descriptors spare us from escaping the commas and colons in paths.
        let dirs = [File::open(lower)?, File::open(upper)?, File::open(work)?];
        let [l, u, w] = (dirs.each_ref()).map(|dir| format!("/proc/self/fd/{}", dir.as_raw_fd()));
        let with = |more: &str| {
            // Without `volatile`, unmounting would sync the host's whole file system.
            let options = format!("lowerdir={l},upperdir={u},workdir={w},volatile,{more}");
            let kind = Some("overlay");
            mount(kind, at, kind, MsFlags::MS_NODEV, Some(options.as_str()))
        };
        // With `metacopy`, which needs the real root, a change of owner copies no contents.
        if mapped_ids() < u64::from(u32::MAX) || with("metacopy=on").is_err() {
            with("userxattr")?;
        }
        let overlay = Overlay(at.to_owned());
        // The kernel gives it mode 0, which would keep its owner from deleting a killed run.
        fs::set_permissions(work.join("work"), Permissions::from_mode(0o700))?;
        Ok(overlay)
    }
}

impl Drop for Overlay {
    fn drop(&mut self) {
        // If this fails, the mount ends with the sandbox.
        let _ = umount2(&self.0, MntFlags::MNT_DETACH);
    }
}

/// Creates what a container's start would create, so that the start need not write to a virtual
/// disk, where a trigger might hold it.
pub fn make_mount_points(root: &Path, mounts: &[Mount], workdir: &Path) -> io::Result<()> {
    let dirs = ["/proc", "/sys", "/dev"]
        .map(Path::new)
        .into_iter()
        .chain([workdir]);
    let dirs = dirs.filter(|dir| mounts.iter().all(|it| it.target != *dir));
    // Another container may yet create a missing source, as a file or as a directory.
    let others = mounts.iter().filter(|it| it.missing_source().is_none());
    let others = others.map(|it| (&*it.target, it.is_dir()));
    for (target, is_dir) in dirs.map(|dir| (dir, true)).chain(others) {
        let above = mounts.iter().filter(|it| it.target != target);
        let above = above.filter_map(|it| Some((it, target.strip_prefix(&it.target).ok()?)));
        match above.min_by_key(|(_, rest)| rest.components().count()) {
            None => drop(mount_point(root, target, is_dir)?),
            Some((outer, rest)) => {
                if let (Source::Path(dir), false) = (&outer.source, outer.read_only) {
                    mount_point(dir, rest, is_dir)?;
                }
            }
        }
    }
    mount_point(root, Path::new("/.dockerenv"), false)?;
    match symlink(
        "/proc/mounts",
        mount_point(root, Path::new("/etc"), true)?.join("mtab"),
    ) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        linked => linked,
    }
}

/// Creates `target` below `root` if it is missing, and returns its path from outside.
fn mount_point(root: &Path, target: &Path, is_dir: bool) -> io::Result<PathBuf> {
    let make = || {
        let path = root.join(resolve(root, target)?);
        match fs::symlink_metadata(&path) {
            Ok(found) if found.is_dir() == is_dir => {}
            Ok(_) if is_dir => return Err(io::Error::other("it is a file, not a directory")),
            Ok(_) => return Err(io::Error::other("it is a directory, not a file")),
            Err(_) => {
                let dirs = path.ancestors().skip(usize::from(!is_dir));
                let missing: Vec<_> = dirs.take_while(|dir| !dir.exists()).collect();
                for dir in missing.into_iter().rev() {
                    fs::create_dir(dir)?;
                    fs::set_permissions(dir, Permissions::from_mode(0o755))?;
                }
                if !is_dir {
                    File::create_new(&path)?;
                }
            }
        }
        Ok(path)
    };
    make().map_err(failed(&format!("{} in the container", target.display())))
}

impl Mount {
    fn is_dir(&self) -> bool {
        match &self.source {
            Source::Path(path) => path.is_dir(),
            Source::Memory(_) => true,
        }
    }

    fn missing_source(&self) -> Option<&Path> {
        match &self.source {
            Source::Path(path) if !path.exists() => Some(path),
            _ => None,
        }
    }

    fn attach(&self, root: &Path) -> io::Result<PathBuf> {
        self.missing_source().map_or(Ok(()), fs::create_dir_all)?;
        let at = mount_point(root, &self.target, self.is_dir())?;
        let mounted = match &self.source {
            Source::Path(path) => bind(path, &at),
            Source::Memory(options) => memory(&at, options),
        };
        mounted.map_err(failed(&format!("mounting {}", self.target.display())))?;
        Ok(at)
    }
}

impl FileSystem {
    /// Makes this the root of the calling thread, which must have its own mount namespace.
    pub(super) fn enter(&self, workdir: &Path) -> io::Result<()> {
        umask(Mode::from_bits_truncate(0o022));
        let root = &self.root;
        bind(root, root).map_err(failed("mounting the container's root"))?;
        mount_kernel_files(root)?;
        let mut mounts: Vec<&Mount> = self.mounts.iter().collect();
        sort_few(&mut mounts, |one| one.target.components().count());
        for one in mounts {
            let at = one.attach(root)?;
            // At once, or a mount point below it would be created among the user's files.
            if one.read_only {
                make_all_read_only(&at).map_err(failed("making a mount read-only"))?;
            }
        }
        mount_point(root, workdir, true)?;
        if self.read_only {
            make_read_only(root).map_err(failed("making the root read-only"))?;
        }
        std::env::set_current_dir(root)?;
        pivot_root(".", ".").map_err(failed("pivot_root"))?;
        // This also drops our copies of other nodes' disks, which would block their power cuts.
        umount2(".", MntFlags::MNT_DETACH).map_err(failed("detaching the host's files"))
    }
}

fn mount_kernel_files(root: &Path) -> io::Result<()> {
    let dir = |path| mount_point(root, Path::new(path), true);
    let new = |kind, path, flags, options: &str| {
        let mounted = mount(Some(kind), &dir(path)?, Some(kind), flags, Some(options));
        mounted.map_err(failed(&format!("mounting {path}")))
    };
    // A user namespace may mount a new /proc only where one is visible already.
    bind(Path::new("/proc"), &dir("/proc")?).map_err(failed("mounting /proc"))?;
    // For the same reason, this fails if parts of the host's /sys are hidden.
    if new("sysfs", "/sys", INERT | MsFlags::MS_RDONLY, "").is_err() {
        new("tmpfs", "/sys", INERT, "mode=555")?;
    }
    new("tmpfs", "/dev", PLAIN, "mode=755")?;
    new("tmpfs", "/dev/shm", INERT, "mode=1777")?;
    // A kernel may be built without message queues.
    let _ = new("mqueue", "/dev/mqueue", INERT, "");
    let terminals = "newinstance,ptmxmode=666,mode=620";
    new("devpts", "/dev/pts", MsFlags::MS_NOSUID, terminals)?;
    for device in DEVICES.map(|name| Path::new("/dev").join(name)) {
        if device.exists() {
            let at = mount_point(root, &device, false)?;
            // Read-only protects the owner and the mode. The device can still be written to.
            let bound = bind(&device, &at).and_then(|()| make_read_only(&at));
            bound.map_err(failed(&format!("mounting {}", device.display())))?;
        }
    }
    let dev = dir("/dev")?;
    (DEVICE_LINKS.iter()).try_for_each(|(name, target)| symlink(target, dev.join(name)))
}

/// Mounts /proc for the caller's PID namespace. Only makes system calls.
pub(super) fn mount_proc() -> io::Result<()> {
    let none = None::<&std::ffi::CStr>;
    mount(Some(c"proc"), c"/proc", Some(c"proc"), INERT, none)?;
    // Through these files, root in the container could change the host.
    for path in [
        c"/proc/sys",
        c"/proc/sysrq-trigger",
        c"/proc/irq",
        c"/proc/bus",
        c"/proc/fs",
    ] {
        match mount(Some(path), path, none, MsFlags::MS_BIND, none) {
            Err(Errno::ENOENT) => continue,
            bound => bound?,
        }
        let flags = MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY | INERT;
        mount(none, path, none, flags, none)?;
    }
    Ok(())
}

/// Leaves out the mounts below `from`, which may be nodes' disks, unless the kernel insists.
fn bind(from: &Path, to: &Path) -> io::Result<()> {
    let with = |flags| mount(Some(from), to, NONE, MsFlags::MS_BIND | flags, NONE);
    match with(MsFlags::empty()) {
        Err(Errno::EINVAL) => Ok(with(MsFlags::MS_REC)?),
        bound => Ok(bound?),
    }
}

/// Mounts a `tmpfs` with Docker's defaults: no programs, and the mode of the directory it covers.
fn memory(at: &Path, options: &str) -> io::Result<()> {
    let mode = format!("mode={:o}", fs::metadata(at)?.permissions().mode() & 0o7777);
    let (mut flags, mut rest) = (INERT, vec![mode.as_str()]);
    for option in options.split(',').filter(|option| !option.is_empty()) {
        match option {
            "exec" | "noexec" => flags.set(MsFlags::MS_NOEXEC, option == "noexec"),
            "suid" | "nosuid" => flags.set(MsFlags::MS_NOSUID, option == "nosuid"),
            "rw" | "ro" => flags.set(MsFlags::MS_RDONLY, option == "ro"),
            "atime" | "noatime" => flags.set(MsFlags::MS_NOATIME, option == "noatime"),
            "nodiratime" => flags.insert(MsFlags::MS_NODIRATIME),
            "strictatime" => flags.insert(MsFlags::MS_STRICTATIME),
            // These are the defaults, and a container cannot create devices.
            "defaults" | "relatime" | "diratime" | "nodev" | "dev" => {}
            _ => rest.push(option),
        }
    }
    let with = |options: &[&str]| {
        let options = options.join(",");
        mount(
            Some("tmpfs"),
            at,
            Some("tmpfs"),
            flags,
            Some(options.as_str()),
        )
    };
    Ok(with(&rest).or_else(|_| {
        // With a single id, the container's user owns every file anyway.
        rest.retain(|option| !option.starts_with("uid=") && !option.starts_with("gid="));
        with(&rest)
    })?)
}

/// Also covers the mounts below `at`, from Linux 5.12 on.
fn make_all_read_only(at: &Path) -> io::Result<()> {
    // `struct mount_attr`: the flags to set, the flags to clear, and two unused fields.
    let change: [u64; 4] = [libc::MOUNT_ATTR_RDONLY, 0, 0, 0];
    let path = CString::new(at.as_os_str().as_encoded_bytes())?;
    let (call, here, all) = (libc::SYS_mount_setattr, libc::AT_FDCWD, libc::AT_RECURSIVE);
    // SAFETY: the path ends with a NUL, and the structure is passed with its size.
    let changed = unsafe {
        libc::syscall(
            call,
            here,
            path.as_ptr(),
            all,
            change.as_ptr(),
            size_of_val(&change),
        )
    };
    if changed == 0 { Ok(()) } else { make_read_only(at) }
}

fn make_read_only(at: &Path) -> io::Result<()> {
    // A user namespace may not drop the restrictions that a mount came with.
    let had = statvfs(at)?.flags();
    let mut flags = MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY;
    flags.set(MsFlags::MS_NOSUID, had.contains(FsFlags::ST_NOSUID));
    flags.set(MsFlags::MS_NODEV, had.contains(FsFlags::ST_NODEV));
    flags.set(MsFlags::MS_NOEXEC, had.contains(FsFlags::ST_NOEXEC));
    Ok(mount(NONE, at, NONE, flags, NONE)?)
}
