//! Tests virtual disks and power cuts with real programs.

mod calls;
mod random;

use std::collections::BTreeSet;
use std::fs;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use faultbench::faults::disk_fault::{DiskFault, Failure};
use faultbench::faults::loss::Loss;
use faultbench::host::disk::{Disk, Rules};
use faultbench::host::process::Spawn;

use crate::harness::{self, As, Scenario};
use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![
    power_cut_discards_unsynced_data => harness::succeeds("power-cut", As::Oneself),
    only_a_synced_file_is_replaced_atomically => harness::succeeds("rewritten", As::Oneself),
    power_cut_fails_cleanly_while_in_use => harness::succeeds("disk-in-use", As::Oneself),
    supports_common_file_operations => harness::succeeds("files", As::Oneself),
    random_calls_behave_as_in_a_plain_directory => harness::succeeds("like-plain", As::Oneself),
    a_power_cut_keeps_what_was_synced_and_invents_nothing => harness::succeeds("any-cut", As::Oneself),
    removing_while_listing_leaves_nothing_behind => harness::succeeds("sweep", As::Oneself),
    sync_and_syncfs_are_seen => harness::succeeds("syncfs", As::Oneself),
    msync_syncs_only_its_range => harness::succeeds("msync", As::Oneself),
    direct_io_needs_alignment => harness::succeeds("direct", As::Oneself),
    a_lost_attribute_is_a_loss => harness::succeeds("attribute", As::Oneself),
    a_refused_write_cannot_be_read => harness::succeeds("refused", As::Oneself),
    a_failed_sync_drops_its_pages => harness::succeeds("failed-sync", As::Oneself),
    the_serving_thread_has_the_name_by_which_its_waits_are_found => harness::succeeds("thread", As::Oneself),
];

pub const SCENARIOS: &[Scenario] = &[
    ("power-cut", power_cut),
    ("rewritten", rewritten),
    ("disk-in-use", in_use),
    ("thread", serving_thread),
    ("files", files),
    ("like-plain", random::like_a_plain_directory),
    ("any-cut", random::cut_anywhere),
    ("sweep", sweep),
    ("syncfs", syncfs),
    ("msync", msync),
    ("direct", direct),
    ("attribute", attribute),
    ("refused", refused),
    ("failed-sync", failed_sync),
];

struct OnDisk {
    disk: Disk,
    data: PathBuf,
    dir: tempfile::TempDir,
}

impl OnDisk {
    /// Exits with `EXIT_REFUSED` if the host denies the mount.
    fn mount() -> OnDisk {
        harness::enter();
        OnDisk::another(Rules::default())
    }

    fn another(rules: Rules) -> OnDisk {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        fs::create_dir(&data).unwrap();
        let mounted = Disk::mount_with(&data, &dir.path().join("backing"), rules);
        let disk = mounted.unwrap_or_else(|refused| {
            eprint!("{refused}");
            std::process::exit(harness::EXIT_REFUSED)
        });
        OnDisk { disk, data, dir }
    }

    /// Runs a shell script on the disk and returns its stdout.
    fn run(&self, script: &str) -> String {
        let mut shell = Command::new("/bin/sh");
        let output = shell.args(["-ec", script]).current_dir(&self.data).output();
        let output = output.unwrap();
        assert!(
            output.status.success(),
            "{script}: {}",
            harness::text(&output)
        );
        String::from_utf8(output.stdout).unwrap()
    }
}

fn power_cut() -> i32 {
    let on = OnDisk::mount();
    let run = |script: &str| on.run(script);
    run("printf synced >log; sync log; printf ' lost' >>log; printf new >new; mv log moved");
    assert_eq!(run("cat moved"), "synced lost");
    let losses = on.disk.lose_power(None).unwrap();
    assert_eq!(run("cat *"), "synced");
    assert_eq!(
        Vec::from_iter(losses.iter().map(Loss::to_string)),
        [
            "5 bytes of `moved`, because `log` was renamed before it was synced",
            "3 bytes of `new`, which was never synced",
            "the name `new`, whose directory was not synced",
            "the rename of `log` to `moved`, whose directory was not synced",
        ]
    );
    // Replace a file the way databases do. Syncing the directory makes the replacement durable.
    run("printf whole >tmp; sync tmp; mv tmp log; sync .");
    assert_eq!(on.disk.lose_power(None).unwrap(), []);
    assert_eq!(run("cat *"), "whole");
    0
}

/// Replaces `a` by a file that is synced first, and `b` by one that is not.
fn rewritten() -> i32 {
    let on = OnDisk::mount();
    let mut seen = [BTreeSet::new(), BTreeSet::new()];
    for tear in 0..24 {
        on.run("for f in a b; do seq 1 900 >$f; sync $f; done; sync .");
        on.run("seq 1 400 >new; sync new; mv new a; seq 1 400 >new; mv new b");
        on.disk.lose_power(Some(tear)).unwrap();
        for (seen, file) in seen.iter_mut().zip(["a", "b"]) {
            seen.insert(on.run(&format!("wc -l <{file}")).trim().to_owned());
        }
        on.run("rm -f *");
        on.disk.sync_all().unwrap();
    }
    assert_eq!(Vec::from_iter(&seen[0]), ["400", "900"]);
    assert!(seen[1].contains("0"), "{seen:?}");
    0
}

/// An append that a full disk has refused, and an overwrite that it has taken.
fn refused() -> i32 {
    let on = OnDisk::mount();
    on.disk.expect_refusals();
    on.run("printf old >db");
    on.disk.set_fault(Some(DiskFault::Full));
    assert_eq!(on.run("! printf er >>db; printf O 1<>db; cat db"), "Old");
    on.disk.set_fault(Some(DiskFault::Once(Failure::Io)));
    assert_eq!(on.run("! printf new 1<>db; cat db"), "Old");
    0
}

fn serving_thread() -> i32 {
    let on = OnDisk::mount();
    on.run("printf served >log");
    let threads = fs::read_dir("/proc/self/task").unwrap();
    let mut names = threads.flat_map(|it| fs::read_to_string(it.unwrap().path().join("comm")));
    assert!(names.any(|it| it == "fuser-0\n"));
    0
}

fn in_use() -> i32 {
    let on = OnDisk::mount();
    on.run("printf kept >log");
    let user = fs::File::open(on.data.join("log")).unwrap();
    assert!(on.disk.lose_power(None).is_err());
    assert_eq!(on.run("cat log"), "kept");
    drop(user);
    0
}

fn files() -> i32 {
    let on = OnDisk::mount();
    let run = |script: &str| on.run(script);
    run("mkdir -p a/b; echo text >a/b/file; ln -s b a/link; ln a/b/file hard; chmod 600 hard");
    assert_eq!(
        run("cat a/link/file hard; ls a/b; stat -c %a a/b/file"),
        "text\ntext\nfile\n600\n"
    );
    run("mv a c; echo more >>c/b/file; truncate -s 3 hard; rm hard; rmdir c/b 2>/dev/null || true");
    assert_eq!(run("cat c/b/file"), "tex");
    // An unlinked file stays readable through open descriptors.
    assert_eq!(
        run("echo kept >open; exec 3<open; rm open; cat <&3; ls open 2>&1 | wc -l"),
        "kept\n1\n"
    );
    run("dd if=/dev/zero of=large bs=1M count=8 2>/dev/null; rm -r c large");
    assert_eq!(run("ls"), "");
    0
}

fn sweep() -> i32 {
    let on = OnDisk::mount();
    let descriptors = || fs::read_dir("/proc/self/fd").unwrap().count();
    let before = descriptors();
    for n in 0..1500 {
        fs::write(on.data.join(format!("a-rather-long-name-{n}")), "x").unwrap();
    }
    assert!(descriptors() < before + 20);
    for entry in fs::read_dir(&on.data).unwrap() {
        fs::remove_file(entry.unwrap().path()).unwrap();
    }
    assert_eq!(on.run("ls -A; sync ."), "");
    // The kernel tells the disk a little later that it has forgotten the files.
    let parked = on.dir.path().join("backing/removed");
    let is_empty = |_| {
        std::thread::sleep(Duration::from_millis(10));
        fs::read_dir(&parked).unwrap().next().is_none()
    };
    assert!((0..6000).any(is_empty));
    0
}

fn syncfs() -> i32 {
    let on = OnDisk::mount();
    let kept_after = |sync: &str| {
        let shell = Spawn {
            args: vec!["-ec".into(), format!("echo x >>log; {sync}").into()],
            cwd: Some(on.data.clone()),
            syncs: on.disk.syncs(),
            ..Spawn::new("/bin/sh")
        };
        let mut shell = shell.start().unwrap();
        while shell.try_exit_status().unwrap().is_none() {
            std::thread::sleep(Duration::from_millis(5));
        }
        on.disk.lose_power(None).unwrap().is_empty()
    };
    if on.disk.defects().misses_syncs {
        eprint!("this host does not allow seccomp listeners");
        return harness::EXIT_REFUSED;
    }
    assert_eq!(
        ["sync -f /proc", "sync -f .", "sync"].map(kept_after),
        [false, true, true]
    );
    0
}

fn msync() -> i32 {
    /// The largest size of a page.
    const PART: usize = 1 << 16;
    let on = OnDisk::mount();
    let path = on.data.join("db");
    fs::write(&path, vec![b'o'; 4 * PART]).unwrap();
    on.disk.sync_all().unwrap();
    let file = fs::File::options().read(true).write(true).open(&path);
    let file = file.unwrap();
    (0..20).for_each(|_| file.sync_data().unwrap());
    file.write_all_at(b"w", 0).unwrap();
    let (access, fd) = (libc::PROT_READ | libc::PROT_WRITE, file.as_raw_fd());
    // SAFETY: the map has the last three parts of the file, and all accesses are within it.
    unsafe {
        let anywhere = std::ptr::null_mut();
        let map = libc::mmap(
            anywhere,
            3 * PART,
            access,
            libc::MAP_SHARED,
            fd,
            PART as i64,
        );
        assert_ne!(map, libc::MAP_FAILED);
        (0..3).for_each(|part| map.cast::<u8>().add(part * PART).write(b'm'));
        assert_eq!(libc::msync(map.add(PART), 1, libc::MS_SYNC), 0);
        libc::munmap(map, 3 * PART);
    }
    drop(file);
    on.disk.lose_power(None).unwrap();
    let firsts = Vec::from_iter(fs::read(path).unwrap().into_iter().step_by(PART));
    assert_eq!(String::from_utf8_lossy(&firsts), "oomo");
    0
}

fn direct() -> i32 {
    let on = OnDisk::mount();
    let write = "dd if=/dev/zero of=db oflag=direct,seek_bytes conv=notrunc count=1";
    on.run(&format!("{write} bs=1024 seek=512; printf end >>db"));
    for misaligned in [
        &format!("{write} bs=100"),
        &format!("{write} bs=512 seek=8"),
        "dd if=db of=/dev/null iflag=direct bs=100",
    ] {
        let said = on.run(&format!("! LC_ALL=C {misaligned} 2>&1"));
        assert!(said.contains("Invalid argument"), "{misaligned}: {said}");
    }
    assert_eq!(on.run("dd if=db iflag=direct bs=512 | wc -c"), "1539\n");
    // Half of this write is no whole number of sectors.
    on.disk
        .set_fault(Some(DiskFault::Once(Failure::ShortWrite)));
    on.run(&format!("{write} bs=1536"));
    0
}

fn failed_sync() -> i32 {
    let on = OnDisk::mount();
    on.run("printf old >db; sync db; printf new 1<>db");
    on.disk.set_fault(Some(DiskFault::Once(Failure::DropPages)));
    assert_eq!(on.run("! sync db; sync db; cat db"), "new");
    let losses = on.disk.lose_power(None).unwrap();
    assert_eq!(
        losses[0].to_string(),
        "3 bytes of `db` that a failed sync had dropped"
    );
    assert_eq!(on.run("cat db"), "old");
    0
}

fn attribute() -> i32 {
    let on = OnDisk::mount();
    on.run("echo x >file");
    on.disk.sync_all().unwrap();
    on.run("chmod +x file");
    let losses = on.disk.lose_power(None).unwrap();
    let texts = Vec::from_iter(losses.iter().map(Loss::to_string));
    assert_eq!(texts, ["an unsynced attribute of `file`"]);
    on.run("touch -d @1000 file; sync file; touch -d @2000 file");
    on.disk.lose_power(None).unwrap();
    assert_eq!(on.run("stat -c %Y file"), "1000\n");
    0
}
