//! When the bytes of a log arrived.
//!
//! The stamps of `nodes/n1/stderr.log` are in `nodes/n1/times/stderr.tsv`. Each line there has a
//! time on the history's clock in nanoseconds, a tab, and the log's size in bytes at that time.

use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

/// Two 64-bit numbers fit into this.
const STAMP_BYTES_MAX: u64 = 64;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stamp {
    pub time_ns: i64,
    pub bytes: u64,
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}\t{}", self.time_ns, self.bytes)
    }
}

/// The file with the stamps of a log. It is in another directory, so that writing it does not wake
/// whoever watches the log.
pub fn path(log: &Path) -> PathBuf {
    let name = log.file_name().unwrap_or_default();
    log.with_file_name("times").join(name).with_extension("tsv")
}

/// Reads a log's stamps up to the first damaged one, and describes the damage.
pub fn read(log: &Path) -> (Vec<Stamp>, Option<String>) {
    let (path, mut stamps) = (path(log), Vec::new());
    let read = File::open(&path).and_then(|file| parse(BufReader::new(file), &mut stamps));
    let error = read.err().filter(|it| it.kind() != io::ErrorKind::NotFound);
    let problem = error.map(|error| format!("{}: {error}", path.display()));
    (stamps, problem)
}

fn parse(mut file: impl BufRead, stamps: &mut Vec<Stamp>) -> io::Result<()> {
    let mut line = Vec::new();
    loop {
        line.clear();
        let mut limited = file.by_ref().take(STAMP_BYTES_MAX);
        // A run that was killed may have written only a part of its last stamp.
        if (limited.read_until(b'\n', &mut line)? as u64) < STAMP_BYTES_MAX
            && !line.ends_with(b"\n")
        {
            return Ok(());
        }
        let last = stamps.last().copied().unwrap_or_default();
        let follows = |it: &Stamp| it.time_ns >= last.time_ns && it.bytes >= last.bytes;
        let stamp = stamp(&line).filter(follows).ok_or_else(|| {
            io::Error::other(format!(
                "line {} is damaged; expected nanoseconds, a tab and bytes, both in ascending order",
                stamps.len() + 1
            ))
        })?;
        stamps.push(stamp);
    }
}

fn stamp(line: &[u8]) -> Option<Stamp> {
    let (time, bytes) = str::from_utf8(line).ok()?.trim_end().split_once('\t')?;
    Some(Stamp {
        time_ns: time.parse().ok()?,
        bytes: bytes.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_stops_at_a_torn_or_damaged_stamp() {
        for (text, count, is_damaged) in [
            ("1\t10\r\n2\t20\n", 2, false),
            ("1\t10\n2\t2", 1, false),
            ("1\t10\n2\t5\n3\t30\n", 1, true),
            ("5\t10\n4\t20\n", 1, true),
            ("1,10\n", 0, true),
            (&"9".repeat(100), 0, true),
        ] {
            let mut stamps = Vec::new();
            let read = parse(text.as_bytes(), &mut stamps);
            assert_eq!((stamps.len(), read.is_err()), (count, is_damaged), "{text}");
        }
    }
}
