//! Overwrites the secrets that nodes and clients have written into a run's directory.
//!
//! A file keeps its length, because the times of a log's lines are stored by their positions.

use std::collections::VecDeque;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use crate::text::secret::echoes;
use crate::verdict::run_dir::RunDir;

const SEARCHED_BYTES_MAX: u64 = 1 << 30;
const SEARCHED_ENTRIES_MAX: usize = 50_000;
const CHUNK_BYTES: usize = 1 << 20;
/// The files at the top of a run's directory that have what other programs said.
const RECORDS: [&str; 3] = ["log", "jsonl", "pcapng"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// The history and the logs. Nodes that are still running need their data.
    Records,
    RecordsAndData,
}

/// Has paths relative to the run.
#[derive(Default)]
pub(super) struct Overwritten {
    pub changed: Vec<PathBuf>,
    /// They are beyond the limits, or cannot be read or changed.
    pub unsearched: Vec<PathBuf>,
}

/// Follows no links. Logs come before data, so the limits reach them last.
pub(super) fn overwrite(run: &RunDir, reach: Reach) -> Overwritten {
    let mut done = Overwritten::default();
    if echoes::longest_bytes() == 0 {
        return done;
    }
    let (mut bytes_left, mut entries_left) = (SEARCHED_BYTES_MAX, SEARCHED_ENTRIES_MAX);
    let mut dirs = VecDeque::from([PathBuf::new()]);
    while let Some(dir) = dirs.pop_front() {
        let entries = fs::read_dir(run.path().join(&dir));
        let entries = entries.map(|it| Vec::from_iter(it.flatten().take(entries_left + 1)));
        let Some(entries) = entries.ok().filter(|it| it.len() <= entries_left) else {
            done.unsearched.push(dir);
            continue;
        };
        entries_left -= entries.len();
        for entry in entries {
            let (path, below) = (entry.path(), dir.join(entry.file_name()));
            let is_record = RECORDS
                .iter()
                .any(|it| path.extension() == Some(it.as_ref()));
            let is_wanted =
                is_record || path.starts_with(run.nodes()) || path.starts_with(run.reference());
            let is_data = dir.iter().count() > 1;
            match entry.metadata() {
                Ok(it)
                    if is_wanted && it.is_dir() && (!is_data || reach == Reach::RecordsAndData) =>
                {
                    dirs.push_back(below)
                }
                Ok(it) if is_wanted && it.is_file() => {
                    match overwrite_file(&path, &it, &mut bytes_left) {
                        Ok(is_changed) => done.changed.extend(is_changed.then_some(below)),
                        Err(_) => done.unsearched.push(below),
                    }
                }
                _ => {}
            }
        }
    }
    done.changed.sort();
    done.unsearched.sort();
    done
}

/// Returns whether the file had a secret.
fn overwrite_file(path: &Path, found: &Metadata, bytes_left: &mut u64) -> io::Result<bool> {
    *bytes_left = bytes_left
        .checked_sub(found.len())
        .ok_or(io::ErrorKind::FileTooLarge)?;
    let (mut file, mut is_changed) = (File::open(path)?, false);
    let length = (CHUNK_BYTES + echoes::longest_bytes()) as u64;
    for start in (0..found.len()).step_by(CHUNK_BYTES) {
        let mut chunk = vec![0; length.min(found.len() - start) as usize];
        file.read_exact_at(&mut chunk, start)?;
        let echoes = echoes::find(&chunk);
        for echo in &echoes {
            // Different values of a history must stay different.
            let mask = format!("{:*>1$}*", echo.number, echo.range.len().clamp(1, 100) - 1);
            let bytes = mask.bytes().chain(std::iter::repeat(b'*'));
            chunk[echo.range.clone()]
                .iter_mut()
                .zip(bytes)
                .for_each(|(old, new)| *old = new);
        }
        if !echoes.is_empty() {
            if !std::mem::replace(&mut is_changed, true) {
                file = writable(path, found)?;
            }
            file.write_all_at(&chunk, start)?;
            file.set_modified(found.modified()?)?;
        }
    }
    Ok(is_changed)
}

fn writable(path: &Path, found: &Metadata) -> io::Result<File> {
    // Its other name may be outside the run.
    if found.nlink() > 1 {
        let copy = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
        fs::copy(path, &copy)?;
        copy.persist(path)?;
    }
    fs::set_permissions(path, Permissions::from_mode(found.mode() | 0o200))?;
    let file = File::options().read(true).write(true).open(path);
    fs::set_permissions(path, found.permissions()).and(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_overwritten_only_within_the_run() {
        let secret = "Overwr1ttenValue";
        echoes::note(secret);
        let home = tempfile::tempdir().unwrap();
        let run = RunDir::open(&home.path().join("run"));
        let (own, node) = (home.path().join("own"), run.nodes().join("n1"));
        fs::create_dir_all(node.join("data")).unwrap();
        fs::write(&own, secret).unwrap();
        fs::hard_link(&own, node.join("data/hard")).unwrap();
        std::os::unix::fs::symlink(&own, node.join("data/soft")).unwrap();
        let log = " ".repeat(CHUNK_BYTES - 5) + secret + " end";
        fs::write(node.join("stderr.log"), &log).unwrap();
        assert_eq!(
            overwrite(&run, Reach::Records).changed,
            [Path::new("nodes/n1/stderr.log")]
        );
        assert_eq!(
            overwrite(&run, Reach::RecordsAndData).changed,
            [Path::new("nodes/n1/data/hard")]
        );
        let masked = fs::read_to_string(node.join("stderr.log")).unwrap();
        assert!(masked.len() == log.len() && masked.ends_with("* end") && !masked.contains('O'));
        assert_eq!(fs::read_to_string(own).unwrap(), secret);
    }
}
