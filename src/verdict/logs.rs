//! The logs of a saved run, on the clock of its history.
//!
//! [`Logs`] merges them by their [`stamps`]. A [`baseline`] knows which lines are rare, a
//! [`window`] says where a failure lies, and [`unusual`] picks the lines that may explain it.

pub(crate) mod assertion;
pub mod baseline;
pub mod cluster;
pub mod failure;
pub mod line;
pub mod reports;
pub mod stamps;
pub mod traces;
pub mod unusual;
pub mod window;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use self::cluster::{ClusterFile, Names};
use self::line::{LINE_BYTES_MAX, Line, Source};
use self::stamps::Stamp;
use super::run_dir::RunDir;

/// An interval in nanoseconds on the history's clock.
pub type Span = RangeInclusive<i64>;
pub const WHOLE_RUN: Span = i64::MIN..=i64::MAX;

/// The logs of all nodes and client programs.
pub struct Logs {
    /// In the order of their nodes' names.
    files: Vec<Log>,
    names: Names,
    /// The files that cannot be read in full, with the reasons.
    pub problems: Vec<String>,
}

struct Log {
    source: Source,
    path: PathBuf,
    bytes: u64,
    stamps: Vec<Stamp>,
}

impl Logs {
    /// Finds the logs that are not empty. The run may be in progress, or of an earlier version.
    pub fn open(run: &RunDir) -> Logs {
        let (mut files, mut problems) = (Vec::new(), Vec::new());
        for (source, path) in sources(&run.nodes()) {
            // Read the stamps first: if the run is in progress, the log then covers them all.
            let (stamps, problem) = stamps::read(&path);
            match File::open(&path).and_then(|file| file.metadata()) {
                Ok(found) if found.len() == 0 => {}
                Ok(found) => {
                    problems.extend(problem);
                    files.push(Log {
                        source,
                        path,
                        bytes: found.len(),
                        stamps,
                    });
                }
                Err(error) => problems.push(format!("cannot read {}: {error}", path.display())),
            }
        }
        let cluster = ClusterFile::read(run).unwrap_or_else(|problem| {
            problems.push(problem);
            None
        });
        Logs {
            files,
            names: cluster.as_ref().map(Names::of).unwrap_or_default(),
            problems,
        }
    }

    pub fn sources(&self) -> impl Iterator<Item = &Source> {
        self.files.iter().map(|log| &log.source)
    }

    /// Replaces the nodes' addresses with their names, as in each [`Line`].
    pub fn named(&self, text: &str) -> String {
        self.names.apply(text)
    }

    /// Streams the lines that arrived within `span`, in the order of their arrival.
    pub fn lines(&self, span: Span) -> impl Iterator<Item = Line<'_>> {
        let mut cursors = Vec::from_iter(self.files.iter().map(Cursor::new));
        let mut next = BinaryHeap::new();
        for (n, cursor) in cursors.iter_mut().enumerate() {
            cursor.skip_to(cursor.log.bytes_before(*span.start()));
            next.extend(cursor.advance_in(&span).map(|time| Reverse((time, n))));
        }
        std::iter::from_fn(move || {
            let Reverse((time_ns, n)) = next.pop()?;
            let cursor = &mut cursors[n];
            let line = Line {
                time_ns,
                source: &cursor.log.source,
                number: cursor.number,
                text: cursor.text(&self.names),
            };
            next.extend(cursor.advance_in(&span).map(|time| Reverse((time, n))));
            Some(line)
        })
    }

    /// The logs that end in lines without a time: the run is of an earlier version, or was killed.
    pub fn untimed_sources(&self) -> impl Iterator<Item = &Source> {
        self.with_untimed().map(|log| &log.source)
    }

    /// Streams the lines without a time, with their numbers, one log after another.
    pub fn untimed(&self) -> impl Iterator<Item = (&Source, u64, String)> {
        self.with_untimed().flat_map(move |log| {
            let mut cursor = Cursor::new(log);
            cursor.skip_to(log.stamped_bytes());
            std::iter::from_fn(move || {
                let has_line = cursor.advance();
                has_line.then(|| (&log.source, cursor.number, cursor.text(&self.names)))
            })
        })
    }

    fn with_untimed(&self) -> impl Iterator<Item = &Log> {
        let all = self.files.iter();
        all.filter(|log| log.bytes > log.stamped_bytes())
    }

    /// The longest end of `span` in which at most `bytes_max` bytes arrived.
    pub fn end_of(&self, span: Span, bytes_max: u64) -> Span {
        let before = |time| -> u64 { self.files.iter().map(|log| log.bytes_before(time)).sum() };
        let all = before(span.end().saturating_add(1));
        let fits = |begin| all.saturating_sub(before(begin)) <= bytes_max;
        let (mut early, mut late) = span.clone().into_inner();
        if fits(early) {
            return span;
        }
        while late.abs_diff(early) > 1 {
            let middle = early.midpoint(late);
            *(if fits(middle) { &mut late } else { &mut early }) = middle;
        }
        late..=*span.end()
    }
}

/// Whether a file in a node's directory is a log.
pub fn is_log(name: &str) -> bool {
    name.ends_with(".log")
}

fn sources(nodes: &Path) -> Vec<(Source, PathBuf)> {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten();
    let mut found = Vec::new();
    for node in entries(nodes) {
        for file in entries(&node.path()) {
            let source = Source {
                node: node.file_name().to_string_lossy().into_owned(),
                file: file.file_name().to_string_lossy().into_owned(),
            };
            // A pipe would block its reader, and a link could lead out of the run.
            if is_log(&source.file) && file.file_type().is_ok_and(|kind| kind.is_file()) {
                found.push((source, file.path()));
            }
        }
    }
    found.sort_by_cached_key(|(Source { node, file }, _)| {
        let role = node.trim_end_matches(|c: char| c.is_ascii_digit());
        (role.to_owned(), node.len(), node.clone(), file.clone())
    });
    found
}

impl Log {
    fn stamped_bytes(&self) -> u64 {
        self.stamps.last().map_or(0, |stamp| stamp.bytes)
    }

    /// How many bytes had arrived before this time.
    fn bytes_before(&self, time_ns: i64) -> u64 {
        let earlier = self.stamps.partition_point(|stamp| stamp.time_ns < time_ns);
        self.stamps[..earlier].last().map_or(0, |stamp| stamp.bytes)
    }
}

/// Reads one log line by line.
struct Cursor<'a> {
    log: &'a Log,
    /// `None` after the end or an error.
    file: Option<BufReader<File>>,
    /// The beginning of the current line, and the number of further bytes in it.
    head: Vec<u8>,
    left_out: u64,
    number: u64,
    /// Where the current line ends in the file.
    end: u64,
    /// The current line has yet to be returned.
    is_pending: bool,
}

impl<'a> Cursor<'a> {
    fn new(log: &'a Log) -> Cursor<'a> {
        Cursor {
            log,
            file: File::open(&log.path).ok().map(BufReader::new),
            head: Vec::new(),
            left_out: 0,
            number: 0,
            end: 0,
            is_pending: false,
        }
    }

    /// Skips the lines that lie wholly within the first `bytes`.
    fn skip_to(&mut self, bytes: u64) {
        while self.advance() {
            if self.end > bytes {
                self.is_pending = true;
                return;
            }
        }
    }

    fn advance(&mut self) -> bool {
        if std::mem::take(&mut self.is_pending) {
            return true;
        }
        self.head.clear();
        let read = self.file.as_mut().and_then(|file| {
            let mut head = file.by_ref().take(LINE_BYTES_MAX as u64);
            let bytes = head.read_until(b'\n', &mut self.head).ok()?;
            let is_cut = bytes == LINE_BYTES_MAX && !self.head.ends_with(b"\n");
            let rest = if is_cut { file.skip_until(b'\n').ok()? } else { 0 };
            (bytes > 0).then_some((bytes as u64, rest as u64))
        });
        let Some((bytes, rest)) = read else {
            self.file = None;
            return false;
        };
        self.left_out = rest;
        self.end += bytes + rest;
        self.number += 1;
        true
    }

    /// Moves to the next line, and returns when its last byte arrived, if that is within `span`.
    fn advance_in(&mut self, span: &Span) -> Option<i64> {
        if !self.advance() {
            return None;
        }
        let stamps = &self.log.stamps;
        let stamp = stamps.get(stamps.partition_point(|stamp| stamp.bytes < self.end))?;
        Some(stamp.time_ns).filter(|time| span.contains(time))
    }

    fn text(&self, names: &Names) -> String {
        let text = names.apply(&line::readable(&self.head));
        match self.left_out {
            0 | 1 => text,
            bytes => format!("{text}… [{bytes} more bytes]"),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
