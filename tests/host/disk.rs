//! Tests virtual disks and power cuts with real programs.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use faultbench::host::disk::{Disk, Forgotten};

use crate::harness::{self, As, Scenario};
use crate::trials::{Test, tests};

pub const TESTS: &[Test] = tests![
    power_cut_discards_unsynced_data => harness::succeeds("power-cut", As::Oneself),
    leaves_a_rewritten_file_old_or_new => harness::succeeds("rewritten", As::Oneself),
    power_cut_fails_cleanly_while_in_use => harness::succeeds("disk-in-use", As::Oneself),
    supports_common_file_operations => harness::succeeds("files", As::Oneself),
];

pub const SCENARIOS: &[Scenario] = &[
    ("power-cut", power_cut),
    ("rewritten", rewritten),
    ("disk-in-use", in_use),
    ("files", files),
];

struct OnDisk {
    disk: Disk,
    data: PathBuf,
    _dir: tempfile::TempDir,
}

impl OnDisk {
    /// Exits with `EXIT_REFUSED` if the host denies the mount.
    fn mount() -> OnDisk {
        harness::enter();
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        fs::create_dir(&data).unwrap();
        let mounted = Disk::mount(&data, &dir.path().join("backing"), false);
        let disk = mounted.unwrap_or_else(|refused| {
            eprint!("{refused}");
            std::process::exit(harness::EXIT_REFUSED)
        });
        OnDisk {
            disk,
            data,
            _dir: dir,
        }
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
    let forgotten = on.disk.cut_power(None).unwrap();
    assert_eq!(run("cat *"), "synced");
    assert_eq!((forgotten.files, forgotten.names), (2, 2));
    // Replace a file the way databases do. Syncing the directory makes the replacement durable.
    run("printf whole >tmp; sync tmp; mv tmp log; sync .");
    assert_eq!(on.disk.cut_power(None).unwrap(), Forgotten::NOTHING);
    assert_eq!(run("cat *"), "whole");
    0
}

/// Saves files in the two common ways: truncate and rewrite, or write and rename.
fn rewritten() -> i32 {
    let on = OnDisk::mount();
    let mut seen = std::collections::BTreeSet::new();
    for tear in 0..12 {
        on.run("for f in a b; do seq 1 900 >$f; sync $f; done; sync .");
        on.run("seq 2001 2400 >a; seq 2001 2400 >new; mv new b");
        on.disk.cut_power(Some(tear)).unwrap();
        let left = on.run("for f in a b; do head -n 1 $f; wc -l <$f; done; ls | wc -l");
        for of in left.split_whitespace().collect::<Vec<_>>()[..4].chunks(2) {
            assert!(
                [["1", "900"], ["2001", "400"]].contains(&[of[0], of[1]]),
                "{left}"
            );
        }
        seen.insert(left);
        on.run("rm -f *");
        on.disk.sync_all().unwrap();
    }
    assert!(seen.len() > 1, "{seen:?}");
    0
}

fn in_use() -> i32 {
    let on = OnDisk::mount();
    on.run("printf kept >log");
    let user = fs::File::open(on.data.join("log")).unwrap();
    assert!(on.disk.cut_power(None).is_err());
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
