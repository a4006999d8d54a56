//! Writes to files of random layouts on a disk that has become full.

use std::fs::{self, File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::Path;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::device::{Device, FileSystem};
use super::program::{Call, PAGE, size, with_map};
use super::{is_possible, seeds, virtual_disk};
use crate::faults::disk_fault::DiskFault;

const CASES_PER_SEED: u64 = 10;

#[derive(Debug)]
struct Case {
    layout: Vec<Call>,
    /// From the start of the file, or else at its end.
    offset: Option<u64>,
    bytes: u64,
}

#[derive(Debug, PartialEq)]
struct Taken {
    size: u64,
    bytes: u64,
}

fn draw(seed: u64) -> Case {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut layout = vec![Call::Write {
        offset: None,
        bytes: size(rng),
        flags: 0,
    }];
    for _ in 0..rng.random_range(0..3) {
        let offset = size(rng) + size(rng);
        layout.push(match rng.random_range(0..3) {
            0 => Call::Write {
                offset: Some(offset),
                bytes: size(rng),
                flags: 0,
            },
            1 => Call::Resize(offset),
            _ => Call::Allocate(offset),
        });
    }
    Case {
        layout,
        offset: rng.random_ratio(2, 3).then(|| size(rng)),
        bytes: size(rng),
    }
}

/// Exactly the bytes that were taken must be readable, by `read` and through a map.
fn write_all(cases: &[Case], dir: &Path, fill: impl Fn()) -> Vec<Taken> {
    for (name, case) in cases.iter().enumerate() {
        case.layout
            .iter()
            .for_each(|it| drop(it.make(dir, &name.to_string(), b'o').unwrap()));
    }
    fill();
    let write = |(name, case): (usize, &Case)| {
        let path = dir.join(name.to_string());
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .open(&path)
            .unwrap();
        let mut expected = with_map(&file, |map| map.to_vec());
        let size = expected.len() as u64;
        let offset = case.offset.unwrap_or(size) as usize;
        let mut end = offset;
        while let Ok(bytes @ 1..) =
            file.write_at(&vec![b'n'; offset + case.bytes as usize - end], end as u64)
        {
            end += bytes;
        }
        if end > offset {
            expected.resize(expected.len().max(end), 0);
            expected[offset..end].fill(b'n');
        }
        assert!(
            fs::read(&path).unwrap() == expected && with_map(&file, |map| map == expected),
            "{case:?}"
        );
        Taken {
            size,
            bytes: (end - offset) as u64,
        }
    };
    cases.iter().enumerate().map(write).collect()
}

/// A sync gives back the room that was set aside for the worst case.
fn fill(dir: &Path) {
    let mut filler = File::create(dir.join("filler")).unwrap();
    for bytes in [1 << 20, PAGE, PAGE, PAGE, PAGE] {
        while filler.write_all(&vec![1; bytes as usize]).is_ok() {}
        nix::unistd::syncfs(&filler).unwrap();
    }
}

#[test]
#[ignore = "slow: run with `-- --ignored`"]
fn a_full_disk_takes_what_real_file_systems_take() {
    if !is_possible() {
        return;
    }
    let cases =
        Vec::from_iter((seeds().start * CASES_PER_SEED..seeds().end * CASES_PER_SEED).map(draw));
    let top = tempfile::tempdir().unwrap();
    let disk = virtual_disk(top.path());
    disk.expect_refusals();
    let ours = write_all(&cases, &top.path().join("mount"), || {
        disk.set_fault(Some(DiskFault::Full))
    });
    let mut wrong = 0;
    for kind in FileSystem::ALL {
        let real = Device::new(kind).with_blank(|dir| write_all(&cases, dir, || fill(dir)));
        let mut equal = 0;
        for ((case, ours), real) in cases.iter().zip(&ours).zip(&real) {
            let end = |taken: &Taken| case.offset.unwrap_or(taken.size) + taken.bytes;
            let is_in_last_block =
                |it: u64| (real.size..=real.size.next_multiple_of(PAGE)).contains(&it);
            equal += usize::from(ours == real);
            // With large folios, ext4 may refuse all of a write that it could take in part. So does
            // `fail-once=enospc`.
            let is_refused_whole = real.bytes == 0 && ours.bytes < case.bytes;
            if ours != real
                && !is_refused_whole
                && !(is_in_last_block(end(ours)) && is_in_last_block(end(real)))
            {
                outln!("{kind:?}: {case:?} gave {real:?}, and on the virtual disk {ours:?}");
                wrong += 1;
            }
        }
        let refused = real
            .iter()
            .zip(&cases)
            .filter(|(it, case)| it.bytes < case.bytes)
            .count();
        outln!(
            "{kind:?}: {} writes, {refused} refused in part or whole, {equal} as on the virtual disk",
            cases.len()
        );
    }
    assert_eq!(wrong, 0);
}
