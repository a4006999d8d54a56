//! Lets root start programs that refuse to run as root.
//!
//! The program runs in a user namespace where our uid appears as another user's uid
//! (`user_namespaces(7)`). We still own the program's files, and the program can access our files.
//! This also works for an unprivileged user, who is root inside the sandbox.
//!
//! Root in a container often has no user namespaces. The whole run then becomes the other user,
//! because without CAP_SYS_PTRACE we could not reach into the processes of another user.

use std::io;

use nix::errno::Errno;
use nix::sys::prctl;
use nix::unistd;

use crate::host::capabilities::Capabilities;
use crate::host::refused::Refused;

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
        let user = find(name)?;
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

fn find(name: &str) -> Result<unistd::User, String> {
    let found = unistd::User::from_name(name).ok().flatten();
    found.ok_or_else(|| format!("there is no user {name:?} on this machine"))
}

/// A warning if this process's user has no name, which servers such as PostgreSQL need.
pub(crate) fn lacks_name(wanted: &str) -> Option<String> {
    let own = unistd::geteuid();
    let is_nameless = matches!(unistd::User::from_uid(own), Ok(None));
    let wanted = find(wanted)
        .ok()
        .filter(|_| is_nameless && !own.is_root())?;
    Some(format!(
        "the target runs as the user id {own} instead of {}, and /etc/passwd lacks that id. If it \
         does not start, run faultbench as root or as that user, in Docker with `--user {}`",
        wanted.name, wanted.uid
    ))
}

/// Turns root into this user for good. The process and its programs keep root's capabilities, and
/// so their access to root's files. The process must have a single thread. `for_namespaces` is the
/// remedy that would make this unnecessary.
pub(crate) fn become_user(name: &str, for_namespaces: &str) -> Result<(), String> {
    let user = find(name)?;
    let refused = |errno| Refused {
        way_round: format!(
            "start faultbench as a plain user, in Docker with `--user {}`, or allow user \
             namespaces ({for_namespaces})",
            user.uid
        ),
        ..Refused::new(
            "switching users",
            errno,
            &format!(
                "the target needs the user {name}, and root can neither create a user namespace here \
                 nor become that user, which takes the capabilities SETUID, SETGID and SETPCAP"
            ),
        )
    };
    switch_to(&user).map_err(|errno| refused(errno).to_string())
}

fn switch_to(user: &unistd::User) -> Result<(), Errno> {
    let control = |option, first: libc::c_int, second: u32| {
        let [first, second, none] = [first as libc::c_ulong, second.into(), 0];
        // SAFETY: the options used here take only integers.
        Errno::result(unsafe { libc::prctl(option, first, second, none, none) })
    };
    let on_parents_death = prctl::get_pdeathsig()?;
    // Without this, the switch would drop the capabilities, and access(2) would ignore them.
    control(libc::PR_SET_SECUREBITS, libc::SECBIT_NO_SETUID_FIXUP, 0)?;
    unistd::setgroups(&[user.gid])?;
    unistd::setresgid(user.gid, user.gid, user.gid)?;
    unistd::setresuid(user.uid, user.uid, user.uid)?;
    let mut sets = Capabilities::get()?;
    sets.inheritable = sets.permitted;
    sets.set()?;
    for capability in (0..u64::BITS).filter(|it| sets.permitted >> it & 1 == 1) {
        control(libc::PR_CAP_AMBIENT, libc::PR_CAP_AMBIENT_RAISE, capability)?;
    }
    // The switch has cleared both.
    prctl::set_dumpable(true)?;
    prctl::set_pdeathsig(on_parents_death)
}
