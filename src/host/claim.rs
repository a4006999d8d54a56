//! Scratch files that are removed even if their command is killed.
//!
//! A command notes each scratch path in the user's cache, and keeps the note locked. A note that
//! is not locked has lost its command, so the next command removes the path.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use crate::targets::ready::cache::in_cache;
use crate::text::digest::sha256;

const NOTES: &str = "scratch";

/// A scratch file or directory, which need not exist yet. Dropping this removes it.
pub struct Claim {
    path: PathBuf,
    note: Option<Note>,
}

struct Note {
    path: PathBuf,
    _locked: File,
}

impl Claim {
    /// Waits while another command claims the same path.
    pub fn of(path: &Path) -> Claim {
        sweep();
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let note = in_cache(NOTES, |notes| Note::write(notes, &path));
        let warn = |why: &_| tracing::info!("a kill would leave {}: {why}", path.display());
        Claim {
            note: note.inspect_err(warn).ok(),
            path,
        }
    }

    /// Creates a private directory with a new name.
    pub fn new_dir(parent: &Path, prefix: &str) -> io::Result<Claim> {
        let private = fs::Permissions::from_mode(0o700);
        let dir = tempfile::Builder::new()
            .prefix(prefix)
            .permissions(private)
            .tempdir_in(parent)?;
        Ok(Claim::of(&dir.keep()))
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Claim {
    /// If something stays, so does its note, and the next command tries again.
    fn drop(&mut self) {
        if remove(&self.path).is_ok()
            && let Some(note) = &self.note
        {
            let _ = fs::remove_file(&note.path);
        }
    }
}

impl Note {
    fn write(notes: &Path, scratch: &Path) -> io::Result<Note> {
        let text = scratch.as_os_str().as_bytes();
        let path = notes.join(name_of(text));
        loop {
            let file = File::options()
                .write(true)
                .create(true)
                .truncate(false)
                .open(&path)?;
            file.lock()?;
            // Whoever had the lock may have removed the note.
            if file.metadata()?.nlink() > 0 {
                file.write_all_at(text, 0)?;
                return Ok(Note {
                    path,
                    _locked: file,
                });
            }
        }
    }
}

fn name_of(text: &[u8]) -> String {
    sha256(text)
}

fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}

/// Removes the scratch files of this user's commands that were killed.
pub fn sweep() {
    // Without a cache, there are no notes either.
    let _ = in_cache(NOTES, sweep_in);
}

fn sweep_in(notes: &Path) -> io::Result<()> {
    for note in fs::read_dir(notes)?.flatten().map(|it| it.path()) {
        if let Err(error) = remove_abandoned(&note) {
            tracing::debug!("cannot remove what {} names: {error}", note.display());
        }
    }
    Ok(())
}

fn remove_abandoned(note: &Path) -> io::Result<()> {
    let mut file = File::options().read(true).write(true).open(note)?;
    if file.try_lock().is_err() || file.metadata()?.nlink() == 0 {
        return Ok(());
    }
    let mut text = Vec::new();
    file.read_to_end(&mut text)?;
    // A note that was cut short could name a parent of the scratch path.
    if note.ends_with(name_of(&text)) {
        remove(Path::new(OsStr::from_bytes(&text)))?;
    }
    fs::remove_file(note)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_an_ended_command_has_claimed_is_removed() {
        let notes = tempfile::tempdir().unwrap();
        let store = tempfile::tempdir().unwrap();
        let names = ["running", "killed", "torn"];
        let [_running, killed, torn] = names.map(|name| {
            fs::create_dir_all(store.path().join(name).join("run")).unwrap();
            Note::write(notes.path(), &store.path().join(name)).unwrap()
        });
        fs::write(&torn.path, store.path().as_os_str().as_bytes()).unwrap();
        killed._locked.unlock().unwrap();
        torn._locked.unlock().unwrap();
        sweep_in(notes.path()).unwrap();
        assert_eq!(
            names.map(|it| store.path().join(it).exists()),
            [true, false, true]
        );
        assert_eq!(fs::read_dir(&notes).unwrap().count(), 1);
    }
}
