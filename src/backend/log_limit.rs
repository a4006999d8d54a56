//! Keeps the logs of nodes and clients from filling the disk.
//!
//! Programs append to their logs themselves, so that no line waits for faultbench. A log that has
//! grown too large is therefore shortened in place: it keeps its beginning and its end.

use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;

use super::log_search::LogSearch;
use crate::verdict::logs::stamps::Stamp;

pub const LOG_BYTES_MAX: u64 = 64 << 20;

/// How a log was shortened.
pub(super) struct Cut {
    /// The size of the beginning that stayed in place.
    kept: u64,
    /// Where the end was, and where it begins now.
    pub old_end: Range<u64>,
    new_end: u64,
}

/// If the log exceeds `most` bytes, keeps an eighth of that from each end. The `search` sees the
/// rest before it goes.
pub(super) fn limit(log: &Path, most: u64, search: &LogSearch) -> io::Result<Option<Cut>> {
    if fs::metadata(log)?.len() <= most {
        return Ok(None);
    }
    let (mut file, kept) = (File::options().read(true).append(true).open(log)?, most / 8);
    let mut end =
        format!("\n[faultbench: the log exceeded {most} bytes; its middle is left out]\n")
            .into_bytes();
    let note = end.len();
    end.resize(note + kept as usize, 0);
    let bytes = file.metadata()?.len().max(kept);
    file.read_exact_at(&mut end[note..], bytes - kept)?;
    search.catch_up(log);
    file.set_len(kept)?;
    file.write_all(&end)?;
    // The search must see that the log is shorter before it has grown again.
    search.catch_up(log);
    Ok(Some(Cut {
        kept,
        old_end: bytes - kept..bytes,
        new_end: file.stream_position()?.saturating_sub(kept),
    }))
}

impl Cut {
    /// The stamps for the shortened log. The note gets the time of the first byte that is left out.
    pub(super) fn moved(&self, stamps: &[Stamp]) -> Vec<Stamp> {
        let (first, rest) = stamps.split_at(stamps.partition_point(|it| it.bytes <= self.kept));
        let note = rest.first().map(|stamp| Stamp {
            bytes: self.new_end,
            ..*stamp
        });
        let last = rest.iter().filter(|it| it.bytes > self.old_end.start);
        let last = last.map(|stamp| Stamp {
            bytes: stamp.bytes - self.old_end.start + self.new_end,
            ..*stamp
        });
        first.iter().copied().chain(note).chain(last).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_in_the_middle_is_found_before_it_is_cut() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let search = LogSearch::new(&Default::default(), [log.path().to_owned()].into_iter());
        fs::write(&log, "starting\npanic: the log is torn\nserving again\n").unwrap();
        limit(log.path(), 40, &search).unwrap();
        assert!(!fs::read_to_string(&log).unwrap().contains("panic"));
        assert_eq!(
            search.found(log.path()).unwrap(),
            ["panic: the log is torn"]
        );
    }

    #[test]
    fn a_long_log_keeps_both_ends_and_says_what_is_missing() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("stderr.log");
        let mut node = File::options()
            .create(true)
            .append(true)
            .open(&log)
            .unwrap();
        write!(node, "first{}last.", "x".repeat(30)).unwrap();
        limit(&log, 40, &LogSearch::default()).unwrap();
        assert_eq!(fs::metadata(&log).unwrap().len(), 40);
        write!(node, "!").unwrap();
        limit(&log, 40, &LogSearch::default()).unwrap();
        write!(node, "more").unwrap();
        assert_eq!(
            fs::read_to_string(&log).unwrap(),
            "first\n[faultbench: the log exceeded 40 bytes; its middle is left out]\nast.!more"
        );
    }
}
