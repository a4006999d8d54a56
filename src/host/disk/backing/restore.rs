//! Puts the files on the host into a crash state.

use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use super::Backing;
use crate::faults::loss::Losses;
use crate::host::disk::model::{Attribute, CrashState, FileState, Inode, Link, Model, Repair};
use crate::host::disk::restore::Restore;

impl Backing {
    /// The disk must not be mounted. After an error, its contents are inconsistent.
    pub(crate) fn crash(
        &mut self,
        is_strict: bool,
        draw: impl FnOnce(&Model) -> CrashState,
    ) -> io::Result<Losses> {
        let mut models = self.models.iter();
        let model = models.find(|it| it.rules().is_strict == is_strict);
        let state = draw(model.unwrap_or(&self.models[0]));
        let losses = self.restore(state)?;
        self.start_over()?;
        Ok(losses)
    }

    /// Takes the files as they are for durable. The disk must not be mounted.
    pub fn start_over(&mut self) -> io::Result<()> {
        self.models = super::models(self.rules());
        self.known.clear();
        self.descriptors.clear();
        fs::remove_dir_all(&self.parking)?;
        fs::create_dir(&self.parking)
    }
}

impl Restore for Backing {
    type Error = io::Error;

    fn name(&self, inode: Inode) -> Option<PathBuf> {
        Backing::name(self, inode)
    }

    fn repair(&mut self, state: &FileState) -> io::Result<()> {
        let file = self.descriptor(state.file)?;
        let before = file.metadata()?;
        let mut size = before.len();
        for repair in &state.repairs {
            match repair {
                Repair::Resize(new) => {
                    size = *new;
                    file.set_len(size)?;
                }
                Repair::Overwrite(patch) => file.write_all_at(patch.below(size), patch.offset)?,
            }
        }
        if let Some(space) = self.spaces.get_mut(&state.file) {
            space.resize(before.len().max(size), size);
        }
        // The time of a crash is no time of a change. Only an owner may say so.
        let _ = file.set_modified(before.modified()?);
        Ok(())
    }

    fn unname(&mut self, inode: Inode, at: &Link) -> io::Result<()> {
        self.detach(inode, at)
    }

    fn name_again(&mut self, inode: Inode, at: &Link) -> io::Result<()> {
        self.attach(inode, at)
    }

    fn reset(&mut self, inode: Inode, old: &Attribute) -> io::Result<()> {
        self.restore_attribute(inode, old)
    }
}
