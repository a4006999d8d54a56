//! System setup and shutdown inside the guest.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::{env, fs, io};

use nix::mount::{MsFlags, mount};
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::statfs::statfs;
use nix::unistd::{chroot, sethostname};

/// The guest's mount point for the only writable host directory.
pub const SHARED: &str = "/run/faultbench";
/// Where core dumps go. Their names end in `.core`.
pub const CORE_DUMPS: &str = "/dev/shm";

const HOSTFS_MAGIC: u64 = 0x00c0_ffee;
const OPEN_FILES_MAX: u64 = 16_384;

/// Whether this process is the first process of a guest.
pub fn is_first_process() -> bool {
    let is_hostfs = statfs("/").is_ok_and(|root| root.filesystem_type().0 as u64 == HOSTFS_MAGIC);
    is_hostfs && std::process::id() == 1
}

/// Builds the guest's file system: a writable in-memory overlay on top of the host's files.
pub fn set_up() -> io::Result<()> {
    // The overlay needs a scratch mount point. Use /proc, because it exists on every host.
    mount_memory(Path::new("/proc"))?;
    fs::create_dir("/proc/upper")?;
    fs::create_dir("/proc/work")?;
    let layers = "lowerdir=/,upperdir=/proc/upper,workdir=/proc/work";
    mount_new("overlay", Path::new("/proc/root"), Some(Path::new(layers)))?;
    env::set_current_dir("/proc/root")?;
    mount(Some("."), "/", None::<&str>, MsFlags::MS_MOVE, None::<&str>)?;
    chroot(".")?;
    for (kind, path) in [
        ("proc", "/proc"),
        ("sysfs", "/sys"),
        ("devtmpfs", "/dev"),
        ("devpts", "/dev/pts"),
        ("tmpfs", "/dev/shm"),
        ("tmpfs", "/run"),
    ] {
        mount_new(kind, Path::new(path), None)?;
    }
    symlink("/proc/self/fd", "/dev/fd")?;
    for (fd, name) in ["stdin", "stdout", "stderr"].iter().enumerate() {
        symlink(format!("fd/{fd}"), format!("/dev/{name}"))?;
    }
    // The host resolves this path anew for each file, so a fork gets a directory of its own.
    let shared = Path::new("/proc/self/cwd/..");
    mount_new("hostfs", Path::new(SHARED), Some(shared))?;
    let pattern = format!("{CORE_DUMPS}/%e-%P.core");
    fs::write("/proc/sys/kernel/core_pattern", pattern)?;
    // Nodes that have changed their user can be dumped too.
    fs::write("/proc/sys/fs/suid_dumpable", "2")?;
    setrlimit(Resource::RLIMIT_NOFILE, OPEN_FILES_MAX, OPEN_FILES_MAX)?;
    Ok(sethostname("localhost")?)
}

pub fn mount_memory(path: &Path) -> io::Result<()> {
    mount_new("tmpfs", path, None)
}

/// Moves a mount, which uncovers the directory below it.
pub fn move_mount(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    Ok(mount(
        Some(from),
        to,
        None::<&str>,
        MsFlags::MS_MOVE,
        None::<&str>,
    )?)
}

fn mount_new(kind: &str, path: &Path, options: Option<&Path>) -> io::Result<()> {
    fs::create_dir_all(path)?;
    mount(Some(kind), path, Some(kind), MsFlags::empty(), options).map_err(|errno| {
        io::Error::other(format!(
            "cannot mount {kind} on {}: {errno}",
            path.display()
        ))
    })
}

/// Ends the guest. Call this function only if [`is_first_process`] returned true.
pub fn power_off() {
    // SAFETY: reboot(2) takes no pointers.
    unsafe { libc::reboot(libc::RB_POWER_OFF) };
}
