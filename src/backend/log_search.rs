//! Searches logs for reports of a bug while they grow, because a log may be shortened later.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Instant;

use memchr::memmem::Finder;
use parking_lot::Mutex;

use crate::targets::description::LogPatterns;
use crate::verdict::logs::assertion::is_bare;
use crate::verdict::logs::reports::{Reports, is_continued, plain};
use crate::verdict::logs::traces::{PYTHON_FRAME, is_frame};

/// How much is read at once. A longer line counts as several.
const BLOCK_BYTES: usize = 256 << 10;
/// The search gives up a log that is this far ahead, so that the log can be kept within its limit.
const BACKLOG_BYTES_MAX: u64 = 1 << 30;
/// So many bytes are read again, to see whether the log was rewritten.
const OVERLAP_BYTES: usize = 64;

#[derive(Default)]
pub struct LogSearch {
    patterns: LogPatterns,
    /// Most blocks have none of these, and need not be split into lines.
    marks: Vec<Finder<'static>>,
    logs: BTreeMap<PathBuf, Mutex<Searched>>,
}

#[derive(Default)]
struct Searched {
    /// The last bytes that were searched, and where they begin.
    overlap: Vec<u8>,
    position: u64,
    reports: Reports,
    /// In a Python traceback, the latest frame and its source.
    frame: Vec<String>,
    /// The lines of the first report.
    found: Vec<String>,
    noticed: Option<Instant>,
    /// Why a part of the log was not searched.
    problem: Option<String>,
    is_over: bool,
    /// [`LogSearch::end`] was called.
    is_ended: bool,
    /// The reports that were excused. A log that is shortened is searched again, and may have them.
    excused: BTreeSet<String>,
    is_excusing: bool,
    was_rewritten: bool,
}

impl LogSearch {
    pub fn new(patterns: &LogPatterns, logs: impl Iterator<Item = PathBuf>) -> LogSearch {
        let own = patterns.failures.iter();
        let own = own.filter_map(|it| it.split('*').max_by_key(|part| part.len()));
        let finder = |mark: &str| Finder::new(mark).into_owned();
        LogSearch {
            patterns: patterns.clone(),
            marks: Reports::marks()
                .chain([PYTHON_FRAME])
                .map(finder)
                .chain(own.map(finder))
                .collect(),
            logs: logs.map(|log| (log, Mutex::default())).collect(),
        }
    }

    /// Searches the new lines, if this is one of the logs to search.
    pub fn catch_up(&self, log: &Path) {
        self.advance(log, false);
    }

    /// Searches the rest of the log, and nothing that is written later.
    pub fn end(&self, log: &Path) {
        self.advance(log, true);
        if let Some(searched) = self.logs.get(log) {
            searched.lock().is_ended = true;
        }
    }

    /// If the log's first report is the one that is meant, forgets it and all that has followed it
    /// so far. The search then goes on.
    pub(crate) fn excuse(&self, log: &Path, is_meant: impl Fn(&str) -> bool) {
        self.catch_up(log);
        let Some(mut searched) = self.logs.get(log).map(Mutex::lock) else {
            return;
        };
        if !searched.found.iter().any(|it| is_meant(it)) {
            return;
        }
        *searched = Searched {
            is_excusing: true,
            is_ended: searched.is_ended,
            ..Searched::default()
        };
        let read = File::open(log).and_then(|file| self.read(&file, &mut searched, true));
        searched.is_excusing = false;
        searched.is_over = searched.is_ended || read.is_err();
        searched.problem = read.err().map(|it| it.to_string());
    }

    /// The lines of the log's first report, if any. Fails if a report may have been missed.
    pub fn found(&self, log: &Path) -> Result<Vec<String>, String> {
        self.logs.get(log).map_or(Ok(Vec::new()), |searched| {
            let searched = searched.lock();
            searched
                .problem
                .clone()
                .map_or_else(|| Ok(searched.found.clone()), Err)
        })
    }

    /// When the search came to that report.
    pub(crate) fn noticed(&self, log: &Path) -> Option<Instant> {
        self.logs.get(log)?.lock().noticed
    }

    fn advance(&self, log: &Path, is_last: bool) {
        let Some(mut searched) = self.logs.get(log).map(Mutex::lock).filter(|it| !it.is_over)
        else {
            return;
        };
        let read = File::open(log).and_then(|file| self.read(&file, &mut searched, is_last));
        // A process that never started has no log.
        let error = read.err().filter(|it| it.kind() != io::ErrorKind::NotFound);
        searched.is_over |= is_last || error.is_some();
        searched.problem = error
            .filter(|_| searched.found.is_empty())
            .map(|it| it.to_string());
    }

    fn read(&self, mut file: &File, searched: &mut Searched, is_last: bool) -> io::Result<()> {
        let mut block = Vec::with_capacity(BLOCK_BYTES);
        let first = searched.position;
        while !searched.is_over {
            block.clear();
            file.seek(SeekFrom::Start(searched.position))?;
            let is_full = file.take(BLOCK_BYTES as u64).read_to_end(&mut block)? == BLOCK_BYTES;
            let Some(new) = block.strip_prefix(&searched.overlap[..]) else {
                searched.position = 0;
                searched.was_rewritten = true;
                searched.overlap.clear();
                continue;
            };
            let whole = match memchr::memrchr(b'\n', new) {
                _ if is_last && !is_full => new,
                Some(last) => &new[..=last],
                None if is_full => new,
                None => &[],
            };
            self.search(whole, searched);
            let end = searched.overlap.len() + whole.len();
            let start = end.saturating_sub(OVERLAP_BYTES);
            searched.position += start as u64;
            searched.overlap = block[start..end].to_vec();
            if !is_full {
                break;
            }
            if file.metadata()?.len() > first + BACKLOG_BYTES_MAX {
                let limit = BACKLOG_BYTES_MAX >> 30;
                return Err(io::Error::other(format!(
                    "it grew by {limit} GiB during one search; lower the log level"
                )));
            }
        }
        Ok(())
    }

    fn search(&self, lines: &[u8], searched: &mut Searched) {
        let marks = Vec::from_iter(self.marks.iter().filter(|it| it.find(lines).is_some()));
        let mut start = 0;
        // A progress bar ends its lines with a carriage return.
        for end in memchr::memchr2_iter(b'\n', b'\r', lines).chain([lines.len()]) {
            let is_in_report = searched.reports.has_begun()
                || !searched.frame.is_empty()
                || !searched.found.is_empty();
            if searched.is_over || marks.is_empty() && !is_in_report {
                return;
            }
            let line = &lines[start..end];
            start = end + 1;
            if !line.is_empty() && (is_in_report || marks.iter().any(|it| it.find(line).is_some()))
            {
                self.take(&String::from_utf8_lossy(line), searched);
            }
        }
    }

    fn take(&self, written: &str, searched: &mut Searched) {
        let line = plain(written);
        if let Some(report) = searched.found.last() {
            searched.is_over = true;
            if is_continued(report) || is_frame(&line) {
                searched.found.push(line);
            }
        } else if self
            .patterns
            .is_failure(written, searched.reports.is_failure(&line))
        {
            if searched.is_excusing || searched.was_rewritten && searched.excused.contains(&line) {
                searched.excused.insert(line);
                searched.frame.clear();
                return;
            }
            searched.noticed = Some(Instant::now());
            if is_bare(&line) {
                searched.found.append(&mut searched.frame);
            }
            let lacks_site = is_bare(&line) && searched.found.is_empty();
            searched.is_over = !is_continued(&line) && !lacks_site;
            searched.found.push(line);
        } else if line.starts_with(PYTHON_FRAME) {
            searched.frame = vec![line];
        } else if !line.starts_with(' ') {
            searched.frame.clear();
        } else if searched.frame.len() == 1 {
            searched.frame.push(line);
        }
    }
}

#[cfg(test)]
mod tests;
