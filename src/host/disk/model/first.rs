//! What a crash leaves of one file under the first rules, which stored plans keep.

use std::collections::{BTreeMap, HashSet};

use super::contents::{
    Contents, Cut, Lost, Patch, Repair, SECTOR_BYTES, Step, Write, unflushed_writes,
};
use super::{Choose, FileState, Subject};
use crate::faults::loss::Reason;

/// `None` if the file loses nothing.
pub fn crash(contents: &Contents, cut: &Cut, choose: Choose<'_>) -> Option<Lost> {
    let Cut {
        file, first_undone, ..
    } = *cut;
    let is_undone = |it: &Step| it.edit.is_resize() && !it.is_durable(first_undone);
    let kept = contents
        .steps
        .iter()
        .position(is_undone)
        .unwrap_or(contents.steps.len());
    let (kept, undone) = contents.steps.split_at(kept);
    let mut repairs = Vec::new();
    let mut lost_bytes = 0;
    for Step { edit, .. } in undone.iter().rev() {
        repairs.push(Repair::Resize(edit.size_before));
        let patch = Patch {
            offset: edit.range.start,
            bytes: edit.replaced.to_vec(),
        };
        repairs.push(Repair::Overwrite(patch));
        lost_bytes += edit.range.end - edit.range.start;
    }
    let first_size = contents.steps.first()?.edit.size_before;
    let size_after = |is_reached: &dyn Fn(&&Step) -> bool| {
        kept.iter()
            .rfind(is_reached)
            .map_or(first_size, |it| it.edit.size_after())
    };
    let least = size_after(&|it| it.is_durable(first_undone));
    // The size that an append gives a file goes through the journal too.
    let most = size_after(&|it| it.is_durable(first_undone) || it.number <= first_undone);
    let size = least + choose(Subject::Size(file).among(most - least + 1));
    lost_bytes += size_after(&|_| true) - size;
    repairs.push(Repair::Resize(size));
    for (sector, mut versions) in older_versions(kept, first_undone, size) {
        let subject = Subject::Sector {
            file,
            offset: sector * SECTOR_BYTES,
        };
        let survivors = choose(subject.among(versions.len() as u64 + 1)) as usize;
        versions.truncate(versions.len() - survivors);
        lost_bytes += versions
            .iter()
            .map(|it| it.bytes.len() as u64)
            .max()
            .unwrap_or(0);
        repairs.extend(versions.into_iter().map(Repair::Overwrite));
    }
    let is_resized = undone
        .iter()
        .any(|it| it.edit.size_after() != it.edit.size_before);
    let reason = if lost_bytes > 0 { contents.reason.clone() } else { Reason::Resize };
    let state = FileState {
        file,
        repairs,
        lost_bytes,
        reason,
    };
    (lost_bytes > 0 || is_resized).then_some(Lost {
        state,
        is_peculiar: false,
    })
}

/// For each sector of a file of this size, the patches that lead to ever older versions of it.
fn older_versions(steps: &[Step], first_undone: u64, size: u64) -> BTreeMap<u64, Vec<Patch>> {
    let mut versions = BTreeMap::<u64, Vec<Patch>>::new();
    // A sector is written whole. If it holds appended data, it holds the earlier overwrites too.
    let mut written = HashSet::new();
    for Write { edit, limit, .. } in unflushed_writes(steps, first_undone, size) {
        let appended = edit.appended(limit);
        if !appended.is_empty() {
            written.insert(appended.start / SECTOR_BYTES);
        }
        for patch in edit.replaced_pieces(limit, SECTOR_BYTES) {
            let sector = patch.offset / SECTOR_BYTES;
            if !written.contains(&sector) {
                versions.entry(sector).or_default().push(patch);
            }
        }
    }
    versions
}
