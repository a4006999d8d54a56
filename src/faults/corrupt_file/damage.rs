//! Damages files in a directory.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

const BLOCK_BYTES: u64 = 4096;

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

/// Harms one of the files, and says how. Larger files are more likely to be hit. The damage is
/// synced, so that a power cut cannot undo it. `None` if there is no file.
pub fn inflict(harm: Harm, files: &[Victim], rng: &mut ChaCha8Rng) -> io::Result<Option<String>> {
    let Ok(Victim { path, name, bytes }) = files.choose_weighted(rng, |it| it.bytes) else {
        return Ok(None);
    };
    let mut file = OpenOptions::new().read(true).write(true).open(path)?;
    let at = rng.random_range(0..*bytes);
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
            let size = bytes - 1 - at % BLOCK_BYTES;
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
    Ok(Some(done))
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
    fn each_harm_does_what_it_is_named_for() {
        for seed in 0..4 {
            let after = |harm| {
                let dir = tempfile::tempdir().unwrap();
                fs::write(dir.path().join("empty"), "").unwrap();
                fs::write(dir.path().join("log"), [0xff; 8192]).unwrap();
                let files = victims(dir.path()).unwrap();
                let done = inflict(harm, &files, &mut ChaCha8Rng::seed_from_u64(seed));
                assert!(done.unwrap().unwrap().contains("log"));
                fs::read(dir.path().join("log")).ok()
            };
            let cleared = |harm| {
                after(harm)
                    .unwrap()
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
