//! Reads and writes with `O_DIRECT`, at random offsets and of random lengths.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::device::{Device, FileSystem};
use super::program::{PAGE, size};
use super::{is_possible, seeds, virtual_disk};
use crate::host::disk::model::SECTOR_BYTES;

const CASES_PER_SEED: u64 = 10;

#[derive(Debug)]
struct Case {
    file_bytes: u64,
    is_write: bool,
    offset: u64,
    bytes: u64,
}

/// The number of bytes, or of the error.
type Answer = Result<usize, Option<i32>>;

fn draw(seed: u64) -> Case {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut number = || {
        let unit = [1, SECTOR_BYTES / 2, SECTOR_BYTES, PAGE][rng.random_range(0..4)];
        size(rng).next_multiple_of(unit)
    };
    Case {
        file_bytes: number(),
        is_write: seed.is_multiple_of(2),
        offset: number(),
        bytes: number(),
    }
}

fn answers(cases: &[Case], dir: &Path) -> Vec<Answer> {
    let mut memory = vec![b'n'; 4 * PAGE as usize];
    let start = memory.as_ptr().align_offset(PAGE as usize);
    let answer = |(name, case): (usize, &Case)| {
        let path = dir.join(name.to_string());
        fs::write(&path, vec![b'o'; case.file_bytes as usize]).unwrap();
        let mut options = OpenOptions::new();
        options.read(true).write(true).custom_flags(libc::O_DIRECT);
        let file = options.open(&path).unwrap();
        let buffer = &mut memory[start..][..case.bytes as usize];
        match case.is_write {
            true => file.write_at(buffer, case.offset),
            false => file.read_at(buffer, case.offset),
        }
        .map_err(|error| error.raw_os_error())
    };
    cases.iter().enumerate().map(answer).collect()
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn direct_io_needs_the_alignment_that_real_file_systems_need() {
    if !is_possible() {
        return;
    }
    let cases =
        Vec::from_iter((seeds().start * CASES_PER_SEED..seeds().end * CASES_PER_SEED).map(draw));
    let [cached, uncached] = [false, true].map(|expects_refusals| {
        let top = tempfile::tempdir().unwrap();
        let disk = virtual_disk(top.path());
        if expects_refusals {
            disk.expect_refusals();
        }
        answers(&cases, &top.path().join("mount"))
    });
    assert_eq!(cached, uncached);
    let mut wrong = 0;
    for kind in FileSystem::ALL {
        let real = Device::new(kind).with_blank(|dir| answers(&cases, dir));
        for ((case, ours), real) in cases.iter().zip(&cached).zip(&real) {
            if ours != real {
                outln!("{kind:?}: {case:?} gave {real:?}, and on the virtual disk {ours:?}");
                wrong += 1;
            }
        }
        let refused = real.iter().filter(|it| it.is_err()).count();
        outln!("{kind:?}: {} direct calls, {refused} refused", cases.len());
        assert!(0 < refused && refused < cases.len());
    }
    assert_eq!(wrong, 0);
}
