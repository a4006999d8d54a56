//! File corruption: kills a node, flips random bits in its files, and later restarts the node.

use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::evidence::{Evidence, Injected, Injection};
use super::kill::Down;
use super::selector::SelectedNodes;
use super::testbed::Testbed;
use super::{Action, Family, Mode, Outage, Scope, Strength};

pub const FAMILY: Family = Family {
    name: "corrupt-file",
    about: "kill nodes, flip random bits in their files, then restart them",
    strikes: Scope::Nodes,
    modes: &[Mode::unnamed(Strength::Drawn {
        example: "7 (a seed that selects the bits)",
        draw: |rng| Arc::new(CorruptFile(rng.random_range(0..1000))),
        parse: |text| match text.parse() {
            Ok(seed) => Ok(Arc::new(CorruptFile(seed))),
            Err(_) => Err("expected a non-negative integer".to_owned()),
        },
    })],
    bearable: false,
    usual: &["one", "minority"],
};

/// The number of bits flipped on each node.
const FLIPS: usize = 4;

/// Holds the seed that selects the bits.
#[derive(Debug)]
struct CorruptFile(u64);

impl fmt::Display for CorruptFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", FAMILY.name, self.0)
    }
}

impl Action for CorruptFile {
    fn family(&self) -> &'static Family {
        &FAMILY
    }

    fn outage(&self) -> Outage {
        Outage::Nodes
    }

    fn inject(&self, testbed: &Arc<dyn Testbed>, selected: &SelectedNodes) -> Injection {
        let kill = |node| testbed.kill(node);
        let mut down = Down::bring(&self.to_string(), testbed, selected, kill)?;
        let mut rng = ChaCha8Rng::seed_from_u64(self.0);
        let mut flipped = Vec::new();
        for node in down.silenced() {
            let files = testbed.files()?;
            let data = files.data(node)?;
            let flips = flip(&data, |file| files.is_supplied(node, file), &mut rng);
            let flips = flips.map_err(|error| format!("{}: {error}", data.display()))?;
            let node = testbed.name(node);
            flipped.extend(flips.into_iter().map(|place| format!("{node} {place}")));
        }
        // The evidence should describe the flipped bits rather than the kill.
        down.evidence = if flipped.is_empty() {
            Evidence::indeterminate("there were no non-empty files to corrupt")
        } else {
            Evidence::installed(format!("flipped a bit in {}", flipped.join(", ")))
        };
        Ok(Box::new(down))
    }
}

/// Flips random bits and returns their locations. Larger files are more likely to be hit.
fn flip(
    data: &Path,
    is_spared: impl Fn(&Path) -> bool,
    rng: &mut ChaCha8Rng,
) -> io::Result<Vec<String>> {
    let mut files = Vec::new();
    list(data, &mut files)?;
    files.retain(|(file, _)| !is_spared(file));
    files.sort();
    let mut places = Vec::new();
    for _ in 0..FLIPS {
        let Ok((path, bytes)) = files.choose_weighted(rng, |(_, bytes)| *bytes) else {
            break;
        };
        let at = rng.random_range(0..*bytes);
        let mut file: File = OpenOptions::new().read(true).write(true).open(path)?;
        let mut byte = [0];
        file.seek(SeekFrom::Start(at))?;
        file.read_exact(&mut byte)?;
        byte[0] ^= 1 << rng.random_range(0..8);
        file.seek(SeekFrom::Start(at))?;
        file.write_all(&byte)?;
        let name = path.strip_prefix(data).unwrap_or(path);
        places.push(format!("{} at byte {at} of {bytes}", name.display()));
    }
    Ok(places)
}

/// Recursively lists non-empty files with their sizes.
fn list(dir: &Path, files: &mut Vec<(PathBuf, u64)>) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            list(&entry.path(), files)?;
        } else if metadata.is_file() && metadata.len() > 0 {
            files.push((entry.path(), metadata.len()));
        }
    }
    Ok(())
}
