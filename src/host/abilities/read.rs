//! Host checks that only read files and system information.

use std::fs::{self, OpenOptions};
use std::path::Path;

use nix::sys::statvfs::statvfs;
use nix::sys::utsname::uname;
use nix::unistd::geteuid;

use super::{Ability, State};
use crate::host::refused::Refused;
use crate::host::uml;

pub(super) const FUSE_DEVICE: &str = "fuse-device";

/// With less free space than this, a run of a few minutes may fill the disk.
const STORE_FREE_BYTES_MIN: u64 = 1 << 30;

/// With fewer cores than this, the clients, the fabric and the nodes compete for CPU time.
const CORES_MIN: usize = 2;

/// The minimum kernel version. PACKET_IGNORE_OUTGOING was added in 4.20.
const KERNEL_MIN: (u32, u32) = (4, 20);

pub(super) fn all(store: &Path) -> Vec<Ability> {
    let ability = |name: &str, about: &str, state| Ability {
        name: name.to_owned(),
        state,
        about: about.to_owned(),
    };
    vec![
        ability("kernel", "the host's kernel version", kernel()),
        ability("root", "running without a user namespace", root()),
        ability(
            "cores",
            "running clients, network and nodes in parallel",
            cores(),
        ),
        ability(
            "tun-device",
            "--network-mode user over TUN devices",
            device("/dev/net/tun"),
        ),
        ability(FUSE_DEVICE, "disk faults", device("/dev/fuse")),
        ability(
            "virtual-time",
            "repeatable runs with --virtual",
            virtual_time(),
        ),
        ability(
            "netem",
            "informational: faultbench does not need netem",
            netem(),
        ),
        ability(
            "store-space",
            "storing histories and logs",
            store_space(store),
        ),
    ]
}

fn no(why: impl Into<String>, way_round: &str) -> State {
    State::No {
        why: why.into(),
        way_round: way_round.to_owned(),
    }
}

fn partial(why: impl Into<String>, way_round: &str) -> State {
    State::Partial {
        why: why.into(),
        way_round: way_round.to_owned(),
    }
}

fn virtual_time() -> State {
    match uml::find_kernel() {
        Ok(path) => State::Yes {
            detail: path.display().to_string(),
        },
        Err(why) => no(why, uml::HOW_TO_GET),
    }
}

fn kernel() -> State {
    match uname() {
        Ok(name) => kernel_state(&name.release().to_string_lossy()),
        Err(errno) => partial(format!("cannot read the kernel version: {errno}"), ""),
    }
}

fn kernel_state(release: &str) -> State {
    let mut numbers = release
        .split(|c: char| !c.is_ascii_digit())
        .map_while(|n| n.parse().ok());
    match (numbers.next(), numbers.next()) {
        (Some(major), Some(minor)) if (major, minor) < KERNEL_MIN => no(
            format!("Linux {release} is older than 4.20"),
            "use a newer kernel",
        ),
        _ => State::Yes {
            detail: release.to_owned(),
        },
    }
}

fn root() -> State {
    if geteuid().is_root() {
        State::yes()
    } else {
        partial(
            "not running as root, so runs use a user namespace",
            "run as root if user namespaces are disabled",
        )
    }
}

fn cores() -> State {
    match std::thread::available_parallelism().map(usize::from) {
        Ok(cores) if cores >= CORES_MIN => State::Yes {
            detail: cores.to_string(),
        },
        Ok(cores) => partial(
            format!("{cores} core"),
            "lower the concurrency and rate of runs",
        ),
        Err(error) => partial(format!("cannot count the cores: {error}"), ""),
    }
}

fn device(path: &str) -> State {
    match OpenOptions::new().read(true).write(true).open(path) {
        Ok(_) => State::yes(),
        Err(error) => {
            let way_round = Refused::device(path, &error, "").way_round;
            no(format!("{path}: {error}"), &way_round)
        }
    }
}

fn netem() -> State {
    if Path::new("/sys/module/sch_netem").exists() {
        return State::yes();
    }
    let built = |list: &str| list.lines().any(|line| line.contains("/sch_netem.ko"));
    let release = uname().map(|name| name.release().to_string_lossy().into_owned());
    let dir = Path::new("/lib/modules").join(release.unwrap_or_default());
    let lists = ["modules.builtin", "modules.dep"].map(|file| dir.join(file));
    if lists
        .iter()
        .any(|list| fs::read_to_string(list).is_ok_and(|list| built(&list)))
    {
        return State::Yes {
            detail: "not loaded".to_owned(),
        };
    }
    no(
        "sch_netem is neither loaded nor available as a kernel module",
        "no action needed",
    )
}

/// Checks the free space on the file system that will hold `store`.
fn store_space(store: &Path) -> State {
    let absolute = std::path::absolute(store).unwrap_or_else(|_| store.to_owned());
    let Some(existing) = absolute.ancestors().find(|dir| dir.exists()) else {
        return no(
            format!("{} cannot be created", store.display()),
            "choose another directory",
        );
    };
    match statvfs(existing) {
        Ok(disk) => space(disk.blocks_available() * disk.fragment_size()),
        Err(errno) => partial(format!("{}: {errno}", existing.display()), ""),
    }
}

fn space(free_bytes: u64) -> State {
    let detail = format!("{} MiB free", free_bytes >> 20);
    if free_bytes < STORE_FREE_BYTES_MIN {
        partial(detail, "delete old runs, or store them on another disk")
    } else {
        State::Yes { detail }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_kernels_are_refused() {
        assert!(kernel_state("4.19.0-27-amd64").is_no());
        assert!(kernel_state("3.10.0").is_no());
        assert!(!kernel_state("4.20.1").is_no());
        assert!(!kernel_state("6.18.44-fc").is_no());
        assert!(!kernel_state("odd").is_no());
    }

    #[test]
    fn low_disk_space_is_reported() {
        assert!(matches!(space(STORE_FREE_BYTES_MIN), State::Yes { .. }));
        assert!(matches!(
            space(STORE_FREE_BYTES_MIN - 1),
            State::Partial { .. }
        ));
        assert!(!store_space(Path::new("not/yet/there")).is_no());
    }
}
