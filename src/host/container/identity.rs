//! The user that a container's process runs as.

use std::fs;
use std::io;
use std::path::Path;

use libc::sock_filter;
use nix::errno::Errno;

use crate::host::bpf::{end, jump, load};
use crate::host::capabilities::Capabilities;
use crate::host::files::resolve;
use crate::host::process::user::User;
use crate::host::processor::{ARCHITECTURE, OLD_CHOWN_CALLS};
use crate::host::sandbox::user::privileged;
use crate::targets::description::container::Privileges;

/// The calls that [`Method::Fake`] turns into successes, along with [`OLD_CHOWN_CALLS`].
const FAKED: &[libc::c_long] = &[
    libc::SYS_fchown,
    libc::SYS_fchownat,
    libc::SYS_setuid,
    libc::SYS_setgid,
    libc::SYS_setreuid,
    libc::SYS_setregid,
    libc::SYS_setresuid,
    libc::SYS_setresgid,
    libc::SYS_setgroups,
];

/// Images use ids up to that of `nobody`.
const IDS_MIN: u64 = 65_535;

/// The number of user ids in our user namespace.
pub(super) fn mapped_ids() -> u64 {
    let map = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    let length = |line: &str| line.split_whitespace().nth(2)?.parse::<u64>().ok();
    map.lines().filter_map(length).sum()
}

/// Whether containers can switch users without a range of ids. Entering a sandbox does not change
/// the answer.
pub fn has_many_ids() -> bool {
    nix::unistd::geteuid().is_root() && privileged() && mapped_ids() >= IDS_MIN
}

/// A user of an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub uid: u32,
    pub gid: u32,
    pub groups: Vec<u32>,
    pub home: String,
}

/// How a process comes by its ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    /// It switches users. This needs root, or a range of ids.
    Real,
    /// Our only id appears as the account's, which then seems to own every file.
    Pretend,
    /// It stays root. Changing users or owners succeeds, but does nothing.
    Fake,
    /// Both: it starts as the account that it would have switched to.
    PretendAndFake,
}

#[derive(Debug, Clone)]
pub struct Identity {
    pub account: Account,
    pub method: Method,
}

impl Account {
    /// Looks up Docker's `USER[:GROUP]` in the image at `root`. Both may be names or numbers.
    pub fn find(root: &Path, user_and_group: &str) -> Result<Account, String> {
        let read = |file| {
            let file = root.join(resolve(root, Path::new(file)).ok()?);
            let bytes = file.is_file().then(|| fs::read(file).ok())??;
            Some(String::from_utf8_lossy(&bytes).into_owned())
        };
        let [users, groups] = ["/etc/passwd", "/etc/group"].map(read);
        let (users, groups) = (users.unwrap_or_default(), groups.unwrap_or_default());
        Account::among(&users, &groups, user_and_group)
    }

    fn among(users: &str, groups: &str, user_and_group: &str) -> Result<Account, String> {
        let (user, group) = user_and_group
            .split_once(':')
            .unwrap_or((user_and_group, ""));
        let user = if user.is_empty() { "0" } else { user };
        let missing = |what, name, file| format!("the image has no {what} {name:?} in {file}");
        let (uid, fields) =
            entry(users, user).ok_or_else(|| missing("user", user, "/etc/passwd"))?;
        let mut gid = fields.get(3).and_then(|gid| gid.parse().ok()).unwrap_or(0);
        let mut others = Vec::new();
        if !group.is_empty() {
            (gid, _) = entry(groups, group).ok_or_else(|| missing("group", group, "/etc/group"))?;
        } else if let Some(name) = fields.first() {
            let has_user = |members: &&str| members.split(',').any(|member| member == *name);
            let joined = entries(groups).filter(|(_, fields)| fields.get(3).is_some_and(has_user));
            others.extend(joined.map(|(id, _)| id).filter(|id| *id != gid));
        }
        let home = fields.get(5).filter(|home| !home.is_empty());
        Ok(Account {
            uid,
            gid,
            groups: [vec![gid], others].concat(),
            home: home.copied().unwrap_or("/").to_owned(),
        })
    }
}

/// The id and the fields of each line of `/etc/passwd` or `/etc/group`.
fn entries(file: &str) -> impl Iterator<Item = (u32, Vec<&str>)> {
    let lines = file.lines().map(|it| Vec::from_iter(it.trim().split(':')));
    lines.filter_map(|fields| Some((fields.get(2)?.parse().ok()?, fields)))
}

/// A number needs no entry.
fn entry<'a>(file: &'a str, wanted: &str) -> Option<(u32, Vec<&'a str>)> {
    let number = wanted.parse().ok().filter(|id| *id != u32::MAX);
    let is_wanted = |(id, it): &(u32, Vec<&str>)| number.map_or(it[0] == wanted, |n| n == *id);
    (entries(file).find(is_wanted)).or(number.map(|id| (id, Vec::new())))
}

/// An [`Identity`] that can be assumed without allocating memory.
pub(super) struct Prepared {
    privileges: Privileges,
    real: Option<Account>,
    pretended: Option<User>,
    faking: Option<Vec<sock_filter>>,
}

impl Identity {
    /// The `answered` calls are faked elsewhere.
    pub(super) fn prepared(&self, privileges: Privileges, answered: &[libc::c_long]) -> Prepared {
        let Identity { account, method } = self;
        let pretends = matches!(method, Method::Pretend | Method::PretendAndFake);
        Prepared {
            privileges,
            real: (*method == Method::Real).then(|| account.clone()),
            pretended: pretends.then(|| User::of(account.uid, account.gid)),
            faking: matches!(method, Method::Fake | Method::PretendAndFake)
                .then(|| faking_filter(answered)),
        }
    }
}

fn faking_filter(answered: &[libc::c_long]) -> Vec<sock_filter> {
    let allow = end(libc::SECCOMP_RET_ALLOW);
    // `struct seccomp_data` begins with the call's number and the architecture.
    let mut program = vec![
        load(4),
        jump(libc::BPF_JEQ, ARCHITECTURE, 1, 0),
        allow,
        load(0),
    ];
    let faked = OLD_CHOWN_CALLS.iter().chain(FAKED);
    for call in faked.filter(|it| !answered.contains(it)) {
        // An error number of 0 is a success.
        let succeed = end(libc::SECCOMP_RET_ERRNO);
        program.extend([jump(libc::BPF_JEQ, *call as u32, 0, 1), succeed]);
    }
    program.push(allow);
    program
}

/// These methods only make system calls. The process must have a single thread.
impl Prepared {
    pub(super) fn pretend(&self) -> io::Result<()> {
        self.pretended.as_ref().map_or(Ok(()), User::enter)
    }

    /// Keeps only the capabilities that an exec would leave.
    pub(super) fn drop_capabilities(&self) -> io::Result<()> {
        let is_root = nix::unistd::geteuid().is_root();
        let allowed = if is_root { self.privileges.capabilities } else { 0 };
        let kept = Capabilities::get()?.permitted & allowed;
        let sets = Capabilities {
            effective: kept,
            permitted: kept,
            inheritable: 0,
        };
        Ok(sets.set()?)
    }

    /// Follows [`Self::pretend`].
    pub(super) fn assume(&self) -> io::Result<()> {
        let control = |option, value: libc::c_ulong| {
            // SAFETY: the options used here take only an integer.
            Errno::result(unsafe { libc::prctl(option, value, 0, 0, 0) })
        };
        for unwanted in (0..u64::BITS).filter(|n| self.privileges.capabilities >> n & 1 == 0) {
            match control(libc::PR_CAPBSET_DROP, unwanted.into()) {
                // The kernel has no more capabilities.
                Err(Errno::EINVAL) => break,
                dropped => dropped?,
            };
        }
        if self.privileges.forbids_new {
            control(libc::PR_SET_NO_NEW_PRIVS, 1)?;
        }
        if let Some(account) = &self.real {
            let (uid, gid, groups) = (account.uid, account.gid, &account.groups);
            // SAFETY: the groups are passed with their number. All other arguments are integers.
            unsafe {
                Errno::result(libc::syscall(
                    libc::SYS_setgroups,
                    groups.len(),
                    groups.as_ptr(),
                ))?;
                Errno::result(libc::syscall(libc::SYS_setresgid, gid, gid, gid))?;
                Errno::result(libc::syscall(libc::SYS_setresuid, uid, uid, uid))?;
            }
            // Switching users has hidden the process from the thread that sets its clock.
            control(libc::PR_SET_DUMPABLE, 1)?;
        }
        if let Some(filter) = &self.faking {
            let program = libc::sock_fprog {
                len: filter.len() as libc::c_ushort,
                filter: filter.as_ptr().cast_mut(),
            };
            let mode = libc::SECCOMP_SET_MODE_FILTER;
            let flags = libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
            // SAFETY: the kernel copies the program, which is passed with its length.
            let set = unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) };
            Errno::result(set)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_are_found_as_docker_finds_them() {
        let users = "root:x:0:0::/root:/bin/sh\n# a comment\r\ndb:x:999:998::/var/db:/bin/sh\r\n";
        let groups = "root:x:0:\ndb:x:998:db\ntls:x:101:other,db\n";
        let find = |user| {
            let found = Account::among(users, groups, user)?;
            Ok::<_, String>(format!("{} {:?} {}", found.uid, found.groups, found.home))
        };
        for (user, expected) in [
            ("", "0 [0] /root"),
            ("db", "999 [998, 101] /var/db"),
            ("999", "999 [998, 101] /var/db"),
            ("db:tls", "999 [101] /var/db"),
            ("5", "5 [0] /"),
            ("5:6", "5 [6] /"),
        ] {
            assert_eq!(find(user).as_deref(), Ok(expected), "{user}");
        }
        assert!(find("nobody").unwrap_err().contains("/etc/passwd"));
        assert!(find("db:none").unwrap_err().contains("/etc/group"));
    }
}
