//! Puts the files into a crash state, and names what that loses.

use std::collections::HashMap;
use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use super::Backing;
use crate::faults::loss::{Loss, Reason};
use crate::host::disk::model::{
    Choose, CrashState, Entry, FileState, Inode, Model, Relink, Repair,
};

impl Backing {
    /// The disk must not be mounted. After an error, its contents are inconsistent.
    pub fn crash(&mut self, choose: Choose<'_>) -> io::Result<Vec<Loss>> {
        let state = self.model.crash(choose);
        let before = self.names_in(&state);
        for file in &state.files {
            self.repair(file)?;
        }
        let mut of_names = Vec::new();
        for entry in &state.undone {
            match entry {
                Entry::Names(relink) => {
                    of_names.extend(self.loss_of(relink));
                    self.undo(relink)?;
                }
                Entry::Attribute { inode, old } => self.restore_attribute(*inode, old)?,
                Entry::Size => {}
            }
        }
        let after = self.names_in(&state);
        // A temporary file has no name at either time, and is no loss.
        let name = |inode: Inode| before.get(&inode).or(after.get(&inode));
        let of_data = state.files.into_iter().filter_map(|it| {
            let file = name(it.file)?.to_string_lossy().into_owned();
            Some(Loss {
                file,
                bytes: it.lost_bytes,
                reason: it.reason,
            })
        });
        let of_names = of_names.into_iter().rev();
        let of_names = of_names.filter_map(|(inode, loss)| name(inode).map(|_| loss));
        let losses = of_data.chain(of_names).collect();
        self.start_over()?;
        Ok(losses)
    }

    /// Takes the files as they are for durable. The disk must not be mounted.
    pub fn start_over(&mut self) -> io::Result<()> {
        self.model = Model::new(self.model.rules());
        self.known.clear();
        self.descriptors.clear();
        fs::remove_dir_all(&self.parking)?;
        fs::create_dir(&self.parking)
    }

    fn names_in(&self, state: &CrashState) -> HashMap<Inode, PathBuf> {
        let moved = state.undone.iter().flat_map(|entry| match entry {
            Entry::Names(relink) => relink.moves(),
            _ => Vec::new(),
        });
        let inodes = moved
            .map(|it| it.inode)
            .chain(state.files.iter().map(|it| it.file));
        inodes
            .filter_map(|inode| Some((inode, self.name(inode)?)))
            .collect()
    }

    fn repair(&mut self, state: &FileState) -> io::Result<()> {
        let file = self.descriptor(state.file)?;
        let mut size = file.metadata()?.len();
        for repair in &state.repairs {
            match repair {
                Repair::Resize(new) => {
                    size = *new;
                    file.set_len(size)?;
                }
                Repair::Overwrite(patch) => {
                    let bytes = size
                        .saturating_sub(patch.offset)
                        .min(patch.bytes.len() as u64);
                    file.write_all_at(&patch.bytes[..bytes as usize], patch.offset)?;
                }
            }
        }
        Ok(())
    }

    fn undo(&mut self, relink: &Relink) -> io::Result<()> {
        let moves = relink.moves();
        for it in &moves {
            it.after.map_or(Ok(()), |at| self.detach(it.inode, at))?;
        }
        for it in &moves {
            it.before.map_or(Ok(()), |at| self.attach(it.inode, at))?;
        }
        Ok(())
    }

    fn loss_of(&self, relink: &Relink) -> Option<(Inode, Loss)> {
        let moved = relink.moves().pop()?;
        let [before, after] = [moved.before, moved.after].map(|link| {
            let path = self.name(link?.dir).unwrap_or_default().join(&link?.name);
            Some(path.to_string_lossy().into_owned())
        });
        let (file, reason) = match (before, after) {
            (Some(file), Some(to)) => (file, Reason::Rename { to }),
            (Some(file), None) => (file, Reason::Removal),
            (None, file) => (file?, Reason::Creation),
        };
        Some((
            moved.inode,
            Loss {
                file,
                bytes: 0,
                reason,
            },
        ))
    }
}
