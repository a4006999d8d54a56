//! Damages files in a directory.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

const BLOCK_BYTES: u64 = 4096;
/// How much of each file is searched for data.
const SEARCHED_BYTES_MAX: u64 = 1 << 30;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Harm {
    FlipBit,
    ZeroBlock,
    CutTail,
    RemoveFile,
}

impl Harm {
    pub const fn name(self) -> &'static str {
        match self {
            Harm::FlipBit => "flip-bit",
            Harm::ZeroBlock => "zero-block",
            Harm::CutTail => "cut-tail",
            Harm::RemoveFile => "remove-file",
        }
    }
}

/// A file that is not empty.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Victim {
    pub path: PathBuf,
    /// The path below the directory.
    pub name: String,
    pub bytes: u64,
}

/// The files below a directory, in the order of their paths.
pub fn victims(top: &Path) -> io::Result<Vec<Victim>> {
    let mut found = Vec::new();
    let mut dirs = vec![top.to_owned()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            // A running node may have removed the file since.
            let Ok(metadata) = entry.metadata() else {
                continue;
            };
            let path = entry.path();
            if metadata.is_dir() {
                dirs.push(path);
            } else if metadata.is_file() && metadata.len() > 0 {
                let name = path
                    .strip_prefix(top)
                    .unwrap_or(&path)
                    .display()
                    .to_string();
                found.push(Victim {
                    path,
                    name,
                    bytes: metadata.len(),
                });
            }
        }
    }
    found.sort();
    Ok(found)
}

/// Where damage goes.
pub struct Spot<'a> {
    pub(super) victim: &'a Victim,
    at: u64,
    /// Where the file's data ends.
    end: u64,
}

/// Any byte of the files. `None` if there is no file.
pub fn anywhere<'a>(files: &'a [Victim], rng: &mut ChaCha8Rng) -> Option<Spot<'a>> {
    let victim = files.choose_weighted(rng, |it| it.bytes).ok()?;
    Some(Spot {
        victim,
        at: rng.random_range(0..victim.bytes),
        end: victim.bytes,
    })
}

/// A byte in a block with data. Most of a preallocated log is zeros, where damage changes nothing
/// that the store reads. `None` if the files hold only zeros.
pub fn in_data<'a>(files: &'a [Victim], rng: &mut ChaCha8Rng) -> io::Result<Option<Spot<'a>>> {
    let mut chosen = None;
    let mut seen_bytes = 0;
    for victim in files {
        let parts = filled_parts(victim)?;
        let end = parts.last().map_or(0, |it| it.end);
        for part in parts {
            seen_bytes += part.end - part.start;
            let at = part.start + rng.random_range(0..seen_bytes);
            if at < part.end {
                chosen = Some(Spot { victim, at, end });
            }
        }
    }
    Ok(chosen)
}

/// Each block of the file, up to its last byte that is not zero.
fn filled_parts(victim: &Victim) -> io::Result<Vec<Range<u64>>> {
    const ZEROS: [u8; BLOCK_BYTES as usize] = [0; _];
    let mut file = BufReader::with_capacity(1 << 18, File::open(&victim.path)?);
    let mut parts = Vec::new();
    for start in (0..victim.bytes.min(SEARCHED_BYTES_MAX)).step_by(ZEROS.len()) {
        let mut block = ZEROS;
        file.read_exact(&mut block[..BLOCK_BYTES.min(victim.bytes - start) as usize])?;
        if block != ZEROS {
            let last = block.iter().rposition(|it| *it != 0).unwrap_or_default();
            parts.push(start..start + last as u64 + 1);
        }
    }
    Ok(parts)
}

/// Does the harm, and says how. The damage is synced, so that a power cut cannot undo it.
pub fn inflict(harm: Harm, spot: &Spot<'_>, rng: &mut ChaCha8Rng) -> io::Result<String> {
    let Victim { path, name, bytes } = spot.victim;
    let mut file = OpenOptions::new().read(true).write(true).open(path)?;
    let at = spot.at;
    let done = match harm {
        Harm::FlipBit => {
            let mut byte = [0];
            file.seek(SeekFrom::Start(at))?;
            file.read_exact(&mut byte)?;
            overwrite(&mut file, at, &[byte[0] ^ 1 << rng.random_range(0..8)])?;
            format!("flipped a bit in {name} at byte {at} of {bytes}")
        }
        Harm::ZeroBlock => {
            let start = at - at % BLOCK_BYTES;
            let zeros = vec![0; BLOCK_BYTES.min(bytes - start) as usize];
            overwrite(&mut file, start, &zeros)?;
            format!(
                "zeroed {} bytes in {name} at byte {start} of {bytes}",
                zeros.len()
            )
        }
        Harm::CutTail => {
            let end = if *bytes > SEARCHED_BYTES_MAX { *bytes } else { spot.end };
            let size = end - 1 - at % BLOCK_BYTES;
            file.set_len(size)?;
            format!("cut {name} from {bytes} to {size} bytes")
        }
        Harm::RemoveFile => {
            fs::remove_file(path)?;
            file = File::open(path.parent().unwrap_or(path))?;
            format!("removed {name} ({bytes} bytes)")
        }
    };
    file.sync_all()?;
    Ok(done)
}

fn overwrite(file: &mut File, at: u64, bytes: &[u8]) -> io::Result<()> {
    file.seek(SeekFrom::Start(at))?;
    file.write_all(bytes)
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn each_harm_hits_the_data_of_a_preallocated_log() {
        for seed in 0..4 {
            let after = |harm| {
                let dir = tempfile::tempdir().unwrap();
                fs::write(dir.path().join("empty"), "").unwrap();
                fs::write(dir.path().join("spare"), [0; 99_999]).unwrap();
                let log = [&[0xff; 8192][..], &[0; 99_999]].concat();
                fs::write(dir.path().join("log"), log).unwrap();
                let files = victims(dir.path()).unwrap();
                let rng = &mut ChaCha8Rng::seed_from_u64(seed);
                let spot = in_data(&files, rng).unwrap().unwrap();
                assert!(inflict(harm, &spot, rng).unwrap().contains("log"));
                fs::read(dir.path().join("log")).ok()
            };
            let cleared = |harm| {
                after(harm).unwrap()[..8192]
                    .iter()
                    .map(|it| it.count_zeros())
                    .sum::<u32>()
            };
            assert_eq!(cleared(Harm::FlipBit), 1);
            assert_eq!(cleared(Harm::ZeroBlock), 4096 * 8);
            assert!((4096..8192).contains(&after(Harm::CutTail).unwrap().len()));
            assert_eq!(after(Harm::RemoveFile), None);
        }
    }
}
