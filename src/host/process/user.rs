//! Lets root start programs that refuse to run as root.
//!
//! The program runs in a user namespace where our uid appears as another user's uid
//! (`user_namespaces(7)`). We still own the program's files, and the program can access our files.
//! This also works for an unprivileged user, who is root inside the sandbox.

use std::io;

use nix::errno::Errno;
use nix::unistd;

/// The user that a program appears to run as.
#[derive(Debug, Clone)]
pub struct User {
    /// The `/proc/self` files to write and their contents, in order.
    maps: [(&'static std::ffi::CStr, String); 3],
}

impl User {
    /// Looks up a user by name. Only root needs to switch users, so other callers get `None`.
    pub fn named(name: &str) -> Result<Option<User>, String> {
        if !unistd::geteuid().is_root() {
            return Ok(None);
        }
        let found = unistd::User::from_name(name).ok().flatten();
        let missing = || format!("there is no user {name:?} on this machine");
        let user = found.ok_or_else(missing)?;
        Ok(Some(User::of(user.uid.as_raw(), user.gid.as_raw())))
    }

    pub(in crate::host) fn of(uid: u32, gid: u32) -> User {
        User {
            maps: [
                // Required before a process may write its own gid_map.
                (c"/proc/self/setgroups", "deny".to_owned()),
                (c"/proc/self/uid_map", format!("{uid} 0 1")),
                (c"/proc/self/gid_map", format!("{gid} 0 1")),
            ],
        }
    }

    /// Switches to the user. This is async-signal-safe, for use between fork and exec.
    pub(in crate::host) fn enter(&self) -> io::Result<()> {
        // SAFETY: paths are NUL-terminated, buffers are passed with their length, the descriptor is
        // open, and the process is single-threaded.
        unsafe {
            Errno::result(libc::unshare(libc::CLONE_NEWUSER))?;
            for (path, text) in &self.maps {
                let file = Errno::result(libc::open(path.as_ptr(), libc::O_WRONLY))?;
                let written = libc::write(file, text.as_ptr().cast(), text.len());
                Errno::result(written)?;
                Errno::result(libc::close(file))?;
            }
        }
        Ok(())
    }
}
