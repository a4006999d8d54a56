//! Puts files into a crash state, on the host or in memory, and names what that loses.

use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;

use super::model::{Attribute, CrashState, Entry, FileState, Inode, Link, Relink};
use crate::faults::loss::{Loss, Losses, Reason};

pub trait Restore {
    type Error;

    /// The path below the root; `None` if the inode has no name there.
    fn name(&self, inode: Inode) -> Option<PathBuf>;
    fn repair(&mut self, state: &FileState) -> Result<(), Self::Error>;
    fn unname(&mut self, inode: Inode, at: &Link) -> Result<(), Self::Error>;
    fn name_again(&mut self, inode: Inode, at: &Link) -> Result<(), Self::Error>;
    fn reset(&mut self, inode: Inode, old: &Attribute) -> Result<(), Self::Error>;

    fn restore(&mut self, state: CrashState) -> Result<Losses, Self::Error> {
        let before = self.names_in(&state);
        for file in &state.files {
            self.repair(file)?;
        }
        let mut of_names = Vec::new();
        let mut of_attributes = BTreeSet::new();
        for entry in &state.undone {
            match entry {
                Entry::Names(relink) => {
                    of_names.extend(self.loss_of(relink));
                    self.undo(relink)?;
                }
                Entry::Attribute { inode, old } => {
                    of_attributes.extend(self.name(*inode));
                    self.reset(*inode, old)?;
                }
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
        let mut losses = Vec::from_iter(of_data.chain(of_names));
        for file in of_attributes {
            let file = file.to_string_lossy().into_owned();
            // Beside another loss of the file, it is not worth naming.
            if losses.iter().all(|it| it.file != file) {
                losses.push(Loss {
                    file,
                    bytes: 0,
                    reason: Reason::Attribute,
                });
            }
        }
        Ok(Losses {
            all: losses,
            left_by: state.left_by,
        })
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

    fn undo(&mut self, relink: &Relink) -> Result<(), Self::Error> {
        let moves = relink.moves();
        for it in &moves {
            it.after.map_or(Ok(()), |at| self.unname(it.inode, at))?;
        }
        for it in &moves {
            it.before
                .map_or(Ok(()), |at| self.name_again(it.inode, at))?;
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
