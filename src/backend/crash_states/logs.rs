//! Makes a run's logs tell the same story as the history of its failed state.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use crate::verdict::logs::is_log;
use crate::verdict::logs::stamps::{self, Stamp};
use crate::verdict::run_dir::cannot_write;

/// Of a state's own log, only an end of about this size is kept.
const LOG_BYTES_MAX: usize = 1 << 20;

/// The whole lines that arrived at one time.
type Lines = (i64, Vec<u8>);

/// What was written to each log.
#[derive(Clone, Default)]
pub struct Printed(BTreeMap<PathBuf, Vec<Lines>>);

impl Printed {
    /// Goes on with the logs that these nodes have written since a crash, which undoes all later
    /// lines.
    pub fn followed_by(&self, crash_ns: i64, nodes: &[PathBuf]) -> Printed {
        let mut all = self.0.clone();
        all.values_mut()
            .for_each(|it| it.retain(|it| it.0 <= crash_ns));
        for log in logs_of(nodes) {
            let mut own = read(&log, LOG_BYTES_MAX);
            own.iter_mut().for_each(|it| it.0 = it.0.max(crash_ns));
            all.entry(log).or_default().extend(own);
        }
        Printed(all)
    }

    /// Renames each of the nodes' logs to `NAME.log.recording`. A new log gets its lines up to
    /// `shared_ns`, and then these.
    pub fn replace(&self, nodes: &[PathBuf], shared_ns: Option<i64>) -> Result<(), String> {
        let mut all = self.0.clone();
        for log in logs_of(nodes) {
            let recorded = read(&log, usize::MAX).into_iter();
            let aside = log.with_extension("log.recording");
            if recorded.len() > 0 {
                fs::rename(&log, &aside).map_err(|it| cannot_write(&aside, &it))?;
            }
            let shared = recorded.filter(|it| Some(it.0) <= shared_ns);
            all.entry(log).or_default().splice(..0, shared);
        }
        all.iter()
            .try_for_each(|(log, lines)| write(log, lines).map_err(|it| cannot_write(log, &it)))
    }
}

fn logs_of(nodes: &[PathBuf]) -> Vec<PathBuf> {
    let entries = nodes.iter().flat_map(fs::read_dir).flatten().flatten();
    let files = entries.filter(|it| it.file_type().is_ok_and(|it| it.is_file()));
    let logs = files.filter(|it| it.file_name().to_str().is_some_and(is_log));
    logs.map(|it| it.path()).collect()
}

/// The lines that end in the last `bytes_max` bytes. Those without a stamp get the last time.
fn read(log: &Path, bytes_max: usize) -> Vec<Lines> {
    let (text, stamps) = (fs::read(log).unwrap_or_default(), stamps::read(log).0);
    let (mut all, mut end) = (Vec::<Lines>::new(), 0);
    for line in text.split_inclusive(|it| *it == b'\n') {
        end += line.len();
        let own = stamps.get(stamps.partition_point(|it| it.bytes < end as u64));
        let time_ns = own.or(stamps.last()).map_or(0, |it| it.time_ns);
        let whole = [line.strip_suffix(b"\n").unwrap_or(line), b"\n"].concat();
        match all.last_mut() {
            _ if text.len() - end >= bytes_max => {}
            Some(last) if last.0 == time_ns => last.1.extend(whole),
            _ => all.push((time_ns, whole)),
        }
    }
    all
}

fn write(log: &Path, all: &[Lines]) -> io::Result<()> {
    let path = stamps::path(log);
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let (mut file, mut times, mut bytes) = (BufWriter::new(File::create(log)?), String::new(), 0);
    for &(time_ns, ref lines) in all {
        file.write_all(lines)?;
        bytes += lines.len() as u64;
        times += &Stamp { time_ns, bytes }.to_string();
    }
    file.flush()?;
    fs::write(path, times)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::logs::tests::logged;
    use crate::verdict::logs::{Logs, WHOLE_RUN};

    #[test]
    fn each_crash_undoes_the_later_lines() {
        let dir = tempfile::tempdir().unwrap();
        let nodes = ["nodes/n1", "nodes/n2"].map(|it| dir.path().join(it));
        let mut printed = Printed::default();
        for (crash_ns, lines) in [
            (2, [(3, "n1", "recovers\n"), (6, "n1", "undone\n")]),
            (4, [(5, "n2", "again\n"), (7, "n1", "fails")]),
        ] {
            let run = logged(dir.path(), &lines);
            printed = printed.followed_by(crash_ns, &nodes);
            fs::remove_dir_all(run.nodes()).unwrap();
        }
        let run = logged(dir.path(), &[(1, "n1", "starts\nle"), (4, "n1", "ads\n")]);
        printed.replace(&nodes, Some(2)).unwrap();
        let logs = Logs::open(&run);
        let lines = logs
            .lines(WHOLE_RUN)
            .map(|it| format!("{} {}", it.time_ns, it.text));
        assert_eq!(
            Vec::from_iter(lines),
            ["1 starts", "3 recovers", "5 again", "7 fails"]
        );
        assert_eq!(logs.untimed().count(), 0);
        let recorded = fs::read_to_string(nodes[0].join("stderr.log.recording"));
        assert_eq!(recorded.unwrap(), "starts\nleads\n");
    }
}
