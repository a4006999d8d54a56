//! The space that files take on the host's disk.

use std::fs::{self, File, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::fcntl::{FallocateFlags, fallocate};
use nix::unistd::{Whence, lseek};

const BLOCK_BYTES: u64 = 512;

/// Visits the files below a directory. What cannot be read is left out.
fn walk(dir: &Path, visit: &mut dyn FnMut(&Path, &Metadata)) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => walk(&entry.path(), visit),
            Ok(metadata) if metadata.is_file() => visit(&entry.path(), &metadata),
            _ => {}
        }
    }
}

pub fn used_bytes(dir: &Path) -> u64 {
    let mut bytes = 0;
    walk(dir, &mut |_, metadata| {
        bytes += metadata.blocks() * BLOCK_BYTES
    });
    bytes
}

/// Frees the space at the end of each file that was reserved and never written, where the file
/// system can. Sizes and contents stay the same.
pub fn free_unwritten(dir: &Path) {
    walk(dir, &mut |path, metadata| {
        let Ok(file) = File::options().write(true).open(path) else {
            return;
        };
        let mut end = 0;
        loop {
            match lseek(&file, end, Whence::SeekData) {
                Ok(data) => match lseek(&file, data, Whence::SeekHole) {
                    Ok(hole) => end = hole,
                    Err(_) => return,
                },
                Err(nix::Error::ENXIO) => break,
                Err(_) => return,
            }
        }
        let flags = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        let rest = metadata.len() as i64 - end;
        if rest > 0 && fallocate(&file, flags, end, rest).is_ok() {
            drop(metadata.modified().and_then(|time| file.set_modified(time)));
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn freeing_space_changes_no_content() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        fs::write(&path, [7; 5000]).unwrap();
        let file = File::options().write(true).open(&path).unwrap();
        nix::fcntl::posix_fallocate(&file, 0, 1 << 20).unwrap();
        let before = used_bytes(dir.path());
        free_unwritten(dir.path());
        assert!((5000..=before).contains(&used_bytes(dir.path())));
        let mut expected = vec![7; 5000];
        expected.resize(1 << 20, 0);
        assert!(fs::read(&path).unwrap() == expected);
    }
}
