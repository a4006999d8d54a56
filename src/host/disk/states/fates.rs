//! Says of each recorded operation whether a crash state has it.
//!
//! A piece of a write is kept if its file was synced, or if the state has the bytes that this or a
//! later write left there.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use super::{Recipe, State, States};
use crate::faults::fate::{Fate, FileStep};
use crate::host::disk::image::Image;
use crate::host::disk::model::{Change, Edit, Entry, Inode, Relink};
use crate::host::disk::restore::Restore;
use crate::host::disk::trace::Replay;

/// The last operations that are listed, and the earlier ones that are listed for their loss.
const LAST_MAX: usize = 40;
const EARLIER_MAX: usize = 20;
const SECTOR_BYTES: u64 = 512;

/// The operations on one file whose fate is open. Numbers are positions among all operations.
#[derive(Default)]
struct Open {
    /// By sector.
    pieces: BTreeMap<u64, Vec<Piece>>,
    resizes: Vec<Resize>,
    has_failed_sync: bool,
}

struct Piece {
    step: usize,
    range: Range<u64>,
    /// Where it first differs from the state.
    lost_from: u64,
}

struct Resize {
    step: usize,
    /// The least and the largest size from then on.
    sizes: Range<u64>,
    /// The state has bytes that it has cut off.
    is_undone: bool,
}

struct Tracker<'a> {
    state: &'a State,
    steps: Vec<FileStep>,
    /// The bytes of each step that have changed something.
    changed: Vec<u64>,
    /// Only the files from which the crash takes something.
    open: HashMap<Inode, Open>,
    /// The steps of each file's data.
    of_file: HashMap<Inode, Vec<usize>>,
    relinks: Vec<(usize, &'a Relink)>,
}

impl States<'_> {
    pub(crate) fn last_operations(&self, recipe: &Recipe, state: &State) -> Vec<FileStep> {
        let mut steps = self.all_operations(recipe, state);
        let last = steps.split_off(steps.len().saturating_sub(LAST_MAX));
        steps.retain(|it| it.fate != Fate::Kept);
        steps.truncate(EARLIER_MAX);
        steps.extend(last);
        steps
    }

    pub(super) fn all_operations(&self, recipe: &Recipe, state: &State) -> Vec<FileStep> {
        let damaged = state
            .crash
            .files
            .iter()
            .map(|it| (it.file, Open::default()));
        let mut tracker = Tracker {
            state,
            steps: Vec::new(),
            changed: Vec::new(),
            open: damaged.collect(),
            of_file: HashMap::new(),
            relinks: Vec::new(),
        };
        let mut replay = self.trace.replay(self.conduct.clone());
        for step in &self.trace.steps[..recipe.point] {
            tracker.take(&step.change, &mut replay);
        }
        tracker.finish(&replay.image)
    }
}

impl<'a> Tracker<'a> {
    fn take(&mut self, change: &'a Change, replay: &mut Replay<'_>) {
        let at = self.steps.len();
        let before = match change {
            Change::Data { file, edit } if self.open.contains_key(file) => {
                replay.image.bytes(*file, &edit.range)
            }
            _ => Vec::new(),
        };
        let made = replay.step();
        let is_listed = made.is_some();
        if let Some(made) = made {
            let is_rename = matches!(
                change,
                Change::Names(Relink::Rename { .. } | Relink::Exchange { .. })
            );
            let to = change
                .inode()
                .filter(|_| is_rename)
                .and_then(|it| replay.image.name(it));
            let has_no_effect = matches!(change, Change::FailedSync(_) | Change::IgnoredSync(_));
            self.steps.push(FileStep {
                number: at + 1,
                operation: made.operation,
                file: made.file,
                to: to.map(|it| it.to_string_lossy().into_owned()),
                bytes: None,
                fate: if has_no_effect { Fate::Ineffective } else { Fate::Kept },
                lost: Vec::new(),
            });
            self.changed.push(0);
        }
        match change {
            Change::Names(relink) if is_listed => self.relinks.push((at, relink)),
            Change::Data { file, edit } if is_listed => {
                self.take_edit(*file, edit, &before, &replay.image)
            }
            Change::FailedSync(file) => self
                .open
                .get_mut(file)
                .into_iter()
                .for_each(|it| it.has_failed_sync = true),
            _ if change.is_sync() => {
                let unsynced = HashSet::<Inode>::from_iter(replay.model.unsynced_files());
                for (_, open) in self
                    .open
                    .iter_mut()
                    .filter(|(file, it)| !it.has_failed_sync && !unsynced.contains(file))
                {
                    *open = Open::default();
                }
            }
            _ => {}
        }
        // The number may have served another file.
        if let Change::Names(Relink::Create { inode, .. }) = change {
            self.of_file.remove(inode);
            self.open
                .entry(*inode)
                .and_modify(|it| *it = Open::default());
        }
    }

    /// `before` had the place of the edit, and `now` has the edit.
    fn take_edit(&mut self, file: Inode, edit: &Edit, before: &[u8], now: &Image) {
        let step = self.steps.len() - 1;
        self.steps[step].bytes = Some(edit.range.clone());
        self.of_file.entry(file).or_default().push(step);
        let Some(open) = self.open.get_mut(&file) else {
            return;
        };
        let left = &self.state.image;
        let size = now.size(file);
        if edit.is_resize() {
            let cut = &edit.replaced[..edit.replaced.len().min(SECTOR_BYTES as usize)];
            let place = size..size + cut.len() as u64;
            open.resizes.push(Resize {
                step,
                sizes: size..size,
                is_undone: cut.iter().any(|it| *it != 0) && left.bytes(file, &place) == cut,
            });
        }
        for resize in &mut open.resizes {
            resize.sizes = resize.sizes.start.min(size)..resize.sizes.end.max(size);
        }
        let sectors = edit.range.start / SECTOR_BYTES..edit.range.end.div_ceil(SECTOR_BYTES);
        for sector in sectors.filter(|_| !edit.is_resize()) {
            let range = edit.range.start.max(sector * SECTOR_BYTES)
                ..edit.range.end.min((sector + 1) * SECTOR_BYTES);
            let new = now.bytes(file, &range);
            let old = before
                .get((range.start - edit.range.start) as usize..)
                .unwrap_or_default();
            let pieces = open.pieces.entry(sector).or_default();
            if !old.starts_with(&new) {
                let kept = left.bytes(file, &range);
                let shared = new.iter().zip(&kept).take_while(|(a, b)| a == b).count();
                let is_as_before = old.starts_with(&kept) && old.len().min(new.len()) == kept.len();
                // Zeros past the old end are no trace of the write.
                let has_trace = !is_as_before && kept.iter().any(|it| *it != 0);
                self.changed[step] += range.end - range.start;
                pieces.push(Piece {
                    step,
                    lost_from: range.start + if has_trace { shared as u64 } else { 0 },
                    range,
                });
            }
            pieces.retain_mut(|it| {
                let [seen, kept] = [now, left].map(|image| image.bytes(file, &it.range));
                // The data has reached the disk, but not the new size.
                if it.step != step && seen.starts_with(&kept) && kept.iter().any(|it| *it != 0) {
                    it.lost_from = it.range.start + kept.len() as u64;
                }
                seen != kept
            });
        }
    }

    /// `seen` is what the node saw at the crash.
    fn finish(mut self, seen: &Image) -> Vec<FileStep> {
        let left = &self.state.image;
        for (file, open) in self.open {
            for piece in open.pieces.into_values().flatten() {
                let lost = &mut self.steps[piece.step].lost;
                match lost.last_mut().filter(|it| it.end == piece.lost_from) {
                    Some(last) => last.end = piece.range.end,
                    None => lost.push(piece.lost_from..piece.range.end),
                }
            }
            let size = left.size(file);
            for it in open
                .resizes
                .iter()
                .filter(|it| it.is_undone || size < it.sizes.start || size > it.sizes.end)
            {
                self.steps[it.step].fate = Fate::Lost;
            }
        }
        for (step, changed) in self
            .steps
            .iter_mut()
            .zip(self.changed)
            .filter(|(it, _)| !it.lost.is_empty())
        {
            let is_whole = step.lost.iter().map(|it| it.end - it.start).sum::<u64>() == changed;
            step.fate = if is_whole { Fate::Lost } else { Fate::Torn };
        }
        for entry in &self.state.crash.undone {
            let is_it =
                |(_, relink): &(usize, &Relink)| matches!(entry, Entry::Names(it) if it == *relink);
            if let Some(at) = self.relinks.iter().rposition(is_it) {
                self.steps[self.relinks.remove(at).0].fate = Fate::Lost;
            }
        }
        let is_gone = |file: &Inode| seen.name(*file).is_some() && left.name(*file).is_none();
        for step in self
            .of_file
            .iter()
            .filter(|(file, _)| is_gone(file))
            .flat_map(|(_, steps)| steps)
        {
            self.steps[*step].fate = Fate::Lost;
        }
        self.steps
            .iter_mut()
            .filter(|it| it.fate != Fate::Torn)
            .for_each(|it| it.lost.clear());
        self.steps
    }
}
