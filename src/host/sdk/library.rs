//! A stand-in for the SDKs' native library. `library.s` is the whole shared object, so that neither
//! faultbench nor its user needs a linker for it.

use std::path::Path;
use std::sync::Once;
use std::{fs, io};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::statvfs::{FsFlags, statvfs};

/// Where the SDKs look for it.
pub const PATH: &str = "/usr/lib/libvoidstar.so";
const DIR: &str = "/usr/lib";
pub const NAME: &str = "libvoidstar.so";

unsafe extern "C" {
    safe static faultbench_sdk_library: u8;
    safe static faultbench_sdk_library_end: u8;
}

/// The shared object, which `processor` assembles.
pub fn bytes() -> &'static [u8] {
    let start = &raw const faultbench_sdk_library;
    let end = &raw const faultbench_sdk_library_end;
    // SAFETY: the two symbols enclose constant data of this program.
    unsafe { std::slice::from_raw_parts(start, end.addr() - start.addr()) }
}

/// Whether a library in this directory can be loaded. Go's SDK panics if it finds one that cannot.
pub fn can_be_in(dir: &Path) -> bool {
    statvfs(dir).is_ok_and(|found| !found.flags().contains(FsFlags::ST_NOEXEC))
}

/// Makes the library appear at [`PATH`] for the rest of the sandbox's life, if the host allows it.
/// The directory `scratch` is covered for a moment.
pub fn add_to_sandbox(scratch: &Path) {
    static ADDED: Once = Once::new();
    ADDED.call_once(|| {
        if let Err(error) = add(scratch) {
            tracing::info!("the SDKs' random numbers are not seeded: no {PATH}: {error}");
        }
    });
}

fn add(scratch: &Path) -> io::Result<()> {
    super::check_own_mounts()?;
    if fs::read_to_string("/proc/self/mountinfo")?.contains(&format!(" {DIR}/")) {
        return Err(io::Error::other(format!("it would hide mounts in {DIR}")));
    }
    let new = |kind, at: &Path, flags, options: &str| {
        mount(Some(kind), at, Some(kind), flags, Some(options))
    };
    new("tmpfs", scratch, MsFlags::empty(), "mode=755")?;
    let added = fs::write(scratch.join(NAME), bytes()).and_then(|()| {
        use std::os::fd::AsRawFd;
        // A descriptor spares us from escaping the commas and colons in a path.
        let layer = fs::File::open(scratch)?;
        let layers = format!("lowerdir=/proc/self/fd/{}:{DIR}", layer.as_raw_fd());
        Ok(new("overlay", Path::new(DIR), MsFlags::MS_RDONLY, &layers)?)
    });
    umount2(scratch, MntFlags::MNT_DETACH)?;
    added
}
