//! A user namespace with many ids, for containers that need several users. The ids come from
//! `subuid(5)` and `subgid(5)`, and only the system's `newuidmap` and `newgidmap` may map them.

use std::io::Write;
use std::process::{Command, Stdio};
use std::{fs, io};

use nix::errno::Errno;
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{User, getegid, geteuid};

use crate::host::refused::Refused;

const MEANING: &str = "cannot map a range of user ids (--ids range)";

/// Moves the process into a new user namespace in which it is root, and which has the range's ids.
pub(super) fn enter() -> Result<(), Refused> {
    let refused = |call: &str, way_round: String| Refused {
        way_round,
        ..Refused::new(call, Errno::EPERM, MEANING)
    };
    let (uid, pid) = (geteuid(), std::process::id());
    let name = User::from_uid(uid).ok().flatten().map(|user| user.name);
    let name = name.unwrap_or_else(|| uid.to_string());
    let map = |file: &str, own: u32| {
        let text = fs::read_to_string(file).unwrap_or_default();
        let (first, count) = range(&text, [&name, &uid.to_string()]).ok_or_else(|| {
            let add = "--add-subuids 100000-165535 --add-subgids 100000-165535";
            let advice = format!("{name} has no range there; run `sudo usermod {add} {name}`");
            refused(&format!("reading {file}"), advice)
        })?;
        Ok::<_, Refused>(format!("{pid} 0 {own} 1 1 {first} {count}"))
    };
    let (users, groups) = (
        map("/etc/subuid", uid.as_raw())?,
        map("/etc/subgid", getegid().as_raw())?,
    );
    // The programs must start outside the namespace, but run only once it exists.
    let script = format!("read -r _ && newuidmap {users} && newgidmap {groups}");
    let failed = |error: io::Error| Refused::io("running newuidmap", &error, MEANING);
    let mut helper = Command::new("/bin/sh");
    let helper = helper.args(["-c", &script]).stdin(Stdio::piped());
    let mut helper = helper.stderr(Stdio::piped()).spawn().map_err(failed)?;
    let entered = unshare(CloneFlags::CLONE_NEWUSER);
    if let (Ok(()), Some(input)) = (entered, &mut helper.stdin) {
        input.write_all(b"\n").map_err(failed)?;
    }
    let ended = helper.wait_with_output().map_err(failed)?;
    entered.map_err(|errno| Refused::namespaces("unshare(CLONE_NEWUSER)", errno, MEANING))?;
    if ended.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&ended.stderr);
    let advice = format!("it comes with the package uidmap ({})", said.trim());
    Err(refused("newuidmap", advice))
}

/// The first id and the length of the user's first range.
fn range(file: &str, user: [&str; 2]) -> Option<(u32, u32)> {
    file.lines().find_map(|line| {
        let mut fields = line.trim().split(':');
        fields.next().filter(|owner| user.contains(owner))?;
        Some((fields.next()?.parse().ok()?, fields.next()?.parse().ok()?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_found_by_name_or_by_id() {
        let file = "ann:100000:65536\n# note\n1001:165536:1000\nbob:x:1\n";
        assert_eq!(range(file, ["ann", "1000"]), Some((100_000, 65_536)));
        assert_eq!(range(file, ["bob", "1001"]), Some((165_536, 1000)));
        assert_eq!(range(file, ["bob", "1002"]), None);
    }
}
