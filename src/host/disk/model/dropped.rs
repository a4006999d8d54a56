//! What a failed sync loses for good.

use std::collections::BTreeMap;

use super::contents::{Contents, Edit, PAGE_BYTES, Patch, Repair, Write, pieces, unflushed_writes};
use super::{FileState, Inode};
use crate::faults::loss::Reason;

/// The most pages of one file that stay dropped. A failed sync writes the others.
const DROPPED_PAGES_MAX: usize = 4096;

/// The pages that a failed sync has marked clean without writing them. Each has the patches that
/// lead from what the node reads to what the disk holds.
#[derive(Debug, Default)]
pub struct Dropped(BTreeMap<u64, Vec<Patch>>);

impl Dropped {
    pub fn add(&mut self, contents: &Contents, committed: u64) {
        for Write { at, edit, limit } in unflushed_writes(&contents.steps, committed, u64::MAX) {
            let zeros = pieces(edit.appended(limit), PAGE_BYTES).map(|piece| Patch {
                offset: piece.start,
                bytes: vec![0; (piece.end - piece.start) as usize],
            });
            for patch in edit.replaced_pieces(limit, PAGE_BYTES).chain(zeros) {
                let page = patch.offset / PAGE_BYTES;
                let has_room = self.0.len() < DROPPED_PAGES_MAX || self.0.contains_key(&page);
                if has_room && !contents.is_synced(page, at) {
                    self.0.entry(page).or_default().push(patch);
                }
            }
        }
    }

    /// A page that changes again is dirty again, as a whole.
    pub fn dirty(&mut self, edit: &Edit) {
        let end = if edit.is_resize() { u64::MAX } else { edit.range.end };
        let pages = edit.range.start / PAGE_BYTES..end.div_ceil(PAGE_BYTES);
        self.0.retain(|page, _| !pages.contains(page));
    }

    pub fn crash(&self, file: Inode) -> Option<FileState> {
        let lost = |patches: &Vec<Patch>| {
            PAGE_BYTES.min(patches.iter().map(|it| it.bytes.len() as u64).sum())
        };
        (!self.0.is_empty()).then(|| FileState {
            file,
            repairs: self
                .0
                .values()
                .flatten()
                .cloned()
                .map(Repair::Overwrite)
                .collect(),
            lost_bytes: self.0.values().map(lost).sum(),
            reason: Reason::SyncFailed,
        })
    }
}
