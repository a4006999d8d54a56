//! Ends the file systems of a controller that has been killed.
//!
//! The controller also uses the FUSE file systems that it serves. If it is killed between a request
//! and the answer, no signal ends the thread that waits. That thread keeps the descriptors
//! open, so the kernel never learns that the server is gone.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use nix::mount::{MntFlags, umount2};

/// The mount points of faultbench's file systems.
pub(super) struct Served(Vec<PathBuf>);

impl Served {
    pub fn now() -> Served {
        Served::parse(&std::fs::read("/proc/self/mounts").unwrap_or_default())
    }

    fn parse(table: &[u8]) -> Served {
        let own = table.split(|it| *it == b'\n').filter_map(|line| {
            match Vec::from_iter(line.split(|it| *it == b' '))[..] {
                [b"faultbench", path, b"fuse", ..] => Some(unescaped(path)),
                _ => None,
            }
        });
        Served(own.collect())
    }

    /// Fails all requests to those that have been mounted since. Earlier ones are an outer run's.
    pub fn abort_later_ones(&self) {
        for path in Served::now().0.iter().filter(|it| !self.0.contains(it)) {
            // The connection is aborted even if the mount is busy.
            let _ = umount2(path, MntFlags::MNT_FORCE);
        }
    }
}

/// The kernel writes a space as `\040`, and a backslash as `\134`.
fn unescaped(path: &[u8]) -> PathBuf {
    let mut pieces = path.split(|it| *it == b'\\');
    let mut bytes = pieces.next().unwrap_or_default().to_vec();
    for (digits, rest) in pieces.filter_map(|it| it.split_at_checked(3)) {
        bytes.push(digits.iter().fold(0, |sum, it| sum << 3 | it & 7));
        bytes.extend(rest);
    }
    OsString::from_vec(bytes).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_own_file_systems_are_listed() {
        let table = b"sshfs /home fuse rw 0 0\nfaultbench /a\\040b\\134/data fuse rw 0 0\n";
        assert_eq!(Served::parse(table).0, [PathBuf::from("/a b\\/data")]);
    }
}
