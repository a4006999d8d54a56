//! Takes the records and the saved runs out of a pod's log, as `worker.sh` has printed them.

use std::collections::HashSet;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::manifest::STORE;
use crate::series::record::Record;
use crate::text::file::replace;
use crate::text::json;

const RUN: &str = "faultbench-run ";
pub(super) const RECORDS: &str = "faultbench-records ";
const END: &str = "faultbench-end ";

/// The most that one run, or the records of a shard, may unpack to, in bytes.
const UNPACKED_BYTES_MAX: u64 = 4 << 30;

/// A run that has arrived only in part has this file.
const PART_FILE: &str = "incomplete.txt";
const PART_TEXT: &str = "Some or all of this run's files did not fit into the log of its pod. With \
                         --claim, the volume has all of them.\n";

#[derive(Debug, Default, PartialEq)]
pub(super) struct Copied {
    /// The log has the end of the shard, and the journal has every record.
    pub is_whole: bool,
    /// The runs of which files are missing.
    pub partial: Vec<PathBuf>,
}

/// Unpacks the log's runs into `store`, and adds its new records to the journal. The earlier
/// records stay, since the log may have been rotated.
pub(super) fn copy(log: &str, journal: &Path, store: &Path) -> io::Result<Copied> {
    let old = if journal.exists() { fs::read_to_string(journal)? } else { String::new() };
    let mut known: HashSet<String> = old.lines().map(str::to_owned).collect();
    let (mut all, mut copied) = (old, Copied::default());
    for line in log.lines() {
        if let Some(run) = line.strip_prefix(RUN) {
            copied.partial.extend(unpack(run, store)?);
        } else if let Some(count) = line.strip_prefix(END) {
            copied.is_whole = count
                .trim()
                .parse()
                .is_ok_and(|it: usize| known.len() >= it);
        } else {
            let unpacked = line.strip_prefix(RECORDS).map(unpacked_records);
            let lines = unpacked.as_deref().unwrap_or(line).lines();
            for record in lines.filter_map(|line| moved_record(line, store)) {
                if known.insert(record.clone()) {
                    all.extend([&record, "\n"]);
                }
            }
        }
    }
    // Write atomically, so that an interruption cannot leave half a record.
    replace(journal, all)?;
    copied.partial.retain(|it| it.join(PART_FILE).exists());
    copied.partial.sort();
    copied.partial.dedup();
    Ok(copied)
}

/// Whether the line is meant for people.
pub(super) fn is_output(line: &str) -> bool {
    ![RUN, RECORDS, END]
        .iter()
        .any(|start| line.starts_with(start))
        && json::from_str::<Record>(line).is_err()
}

/// As much as can be read. The count at the shard's end shows whether any record is missing.
pub(super) fn unpacked_records(text: &str) -> String {
    let (packed, mut records) = (STANDARD.decode(text).unwrap_or_default(), Vec::new());
    let _ = GzDecoder::new(&packed[..])
        .take(UNPACKED_BYTES_MAX)
        .read_to_end(&mut records);
    String::from_utf8_lossy(&records).into_owned()
}

/// The record, with the paths that its runs have on this machine.
fn moved_record(line: &str, store: &Path) -> Option<String> {
    /// Returns whether anything has changed.
    fn move_paths(value: &mut Value, store: &Path) -> bool {
        let each = |all: &mut dyn Iterator<Item = &mut Value>| {
            all.filter_map(|it| move_paths(it, store).then_some(()))
                .count()
                > 0
        };
        match value {
            Value::Array(all) => each(&mut all.iter_mut()),
            Value::Object(all) => each(&mut all.values_mut()),
            Value::String(text) => moved(text, store)
                .map(|path| *text = path.display().to_string())
                .is_some(),
            _ => false,
        }
    }
    json::from_str::<Record>(line).ok()?;
    let mut record: Value = line.parse().ok()?;
    Some(if move_paths(&mut record, store) {
        record.to_string()
    } else {
        line.to_owned()
    })
}

/// Where a path in `/store/JOB/SHARD/FAMILY/RUN` is on this machine. Two shards may name a run
/// alike, so the name gets a suffix.
fn moved(path: &str, store: &Path) -> Option<PathBuf> {
    let parts = Vec::from_iter(path.strip_prefix(STORE)?.strip_prefix('/')?.split('/'));
    let [job, shard, family, run, inner @ ..] = &parts[..] else {
        return None;
    };
    let is_plain = parts.iter().all(|it| !["", ".", ".."].contains(it));
    let is_run = is_plain && job.starts_with("faultbench-") && *family != "gate";
    let digest = Sha256::digest(job);
    let name = format!("{run}-{:02x}{:02x}-{shard}", digest[0], digest[1]);
    let dir = store.join(family).join(name);
    is_run.then(|| inner.iter().fold(dir, |path, it| path.join(it)))
}

/// Unpacks a run over what has arrived of it before. Returns its directory if this is only a part.
/// A line that the log has cut short is passed over, because the run is printed again at the end.
fn unpack(line: &str, store: &Path) -> io::Result<Option<PathBuf>> {
    let [extent, text, path] = Vec::from_iter(line.splitn(3, ' '))[..] else {
        return Ok(None);
    };
    let Some((dir, archive)) = moved(path, store).zip(STANDARD.decode(text).ok()) else {
        return Ok(None);
    };
    let (note, is_whole) = (dir.join(PART_FILE), extent == "whole");
    if !dir.exists() {
        fs::create_dir_all(&dir)?;
        fs::write(&note, PART_TEXT)?;
    }
    if !archive.is_empty() {
        let files = GzDecoder::new(&archive[..]).take(UNPACKED_BYTES_MAX);
        // The note stays if the files are damaged or too large, and the records still arrive.
        let is_unpacked = tar::Archive::new(files).unpack(&dir).is_ok();
        if is_unpacked && is_whole && note.exists() {
            fs::remove_file(&note)?;
        }
    }
    Ok(note.exists().then_some(dir))
}
