//! Keeps the logs of nodes and clients from filling the disk.
//!
//! Programs append to their logs themselves, so that no line waits for faultbench. A log that has
//! grown too large is therefore shortened in place: it keeps its beginning and its end.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

pub const LOG_BYTES_MAX: u64 = 64 << 20;
const POLL_EVERY: Duration = Duration::from_millis(100);

/// Watches the logs in the subdirectories of a directory until it is dropped.
pub struct LogLimit(Option<(Sender<()>, JoinHandle<()>)>);

impl LogLimit {
    pub fn start(nodes: PathBuf) -> io::Result<LogLimit> {
        let (sender, dropped) = mpsc::channel();
        let watch = move || {
            loop {
                let is_over = dropped.recv_timeout(POLL_EVERY) != Err(RecvTimeoutError::Timeout);
                limit_all(&nodes);
                if is_over {
                    return;
                }
            }
        };
        let thread = thread::Builder::new().name("logs".into()).spawn(watch)?;
        Ok(LogLimit(Some((sender, thread))))
    }
}

impl Drop for LogLimit {
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.0.take() {
            drop(sender);
            // A panic has already been printed.
            let _ = thread.join();
        }
    }
}

fn limit_all(nodes: &Path) {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten();
    let files = entries(nodes).flat_map(|node| entries(&node.path()).collect::<Vec<_>>());
    for log in files.map(|file| file.path()) {
        if log.extension().is_some_and(|it| it == "log")
            && let Err(error) = limit(&log, LOG_BYTES_MAX)
        {
            tracing::debug!("cannot shorten {}: {error}", log.display());
        }
    }
}

/// If the log exceeds `most` bytes, keeps an eighth of that from each end.
fn limit(log: &Path, most: u64) -> io::Result<()> {
    if fs::metadata(log)?.len() <= most {
        return Ok(());
    }
    let (mut file, kept) = (File::options().read(true).append(true).open(log)?, most / 8);
    let mut end =
        format!("\n[faultbench: the log exceeded {most} bytes; its middle is left out]\n")
            .into_bytes();
    let note = end.len();
    end.resize(note + kept as usize, 0);
    file.read_exact_at(&mut end[note..], file.metadata()?.len() - kept)?;
    file.set_len(kept)?;
    file.write_all(&end)
}

#[cfg(test)]
mod tests {
    use super::*;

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
        limit(&log, 40).unwrap();
        assert_eq!(fs::metadata(&log).unwrap().len(), 40);
        write!(node, "!").unwrap();
        limit(&log, 40).unwrap();
        write!(node, "more").unwrap();
        assert_eq!(
            fs::read_to_string(&log).unwrap(),
            "first\n[faultbench: the log exceeded 40 bytes; its middle is left out]\nast.!more"
        );
    }
}
