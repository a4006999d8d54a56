//! Notes when the logs of nodes and clients grow, and keeps them within their size limit.
//!
//! Programs append to their logs themselves, so that no line waits for faultbench. inotify reports
//! each write, and the log's new size is then [stamped](stamps) with the time of the history.

use std::collections::{BTreeMap, HashMap};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, WatchDescriptor};
use tokio::time::Instant;

use super::log_limit::{self, LOG_BYTES_MAX};
use super::log_search::LogSearch;
use crate::verdict::logs::is_log;
use crate::verdict::logs::stamps::{self, Stamp};

/// The pause after each look. It bounds what a flood of lines costs, and how late a stamp is.
const PAUSE: Duration = Duration::from_millis(1);
/// The same pause on a host that has run out of inotify instances or watches, and for nodes that
/// live so briefly that closing an inotify instance would cost more.
const POLL_EVERY: Duration = Duration::from_millis(10);

/// Watches the logs in the subdirectories of a directory.
pub struct LogWatch {
    nodes: Nodes,
    zero: Instant,
    /// With the watch on `nodes`. `None` if every look has to visit every log.
    events: Option<(Arc<Inotify>, WatchDescriptor)>,
    dirs: HashMap<WatchDescriptor, PathBuf>,
    /// `None` for a log whose stamps cannot be written.
    logs: BTreeMap<PathBuf, Option<Stamped>>,
    /// Hears of each log that has grown.
    pub(super) search: Arc<LogSearch>,
}

enum Nodes {
    AllIn(PathBuf),
    Brief(Vec<PathBuf>),
}

/// A [`LogWatch`] on a thread of its own. Dropping this takes a last look.
pub struct Watching {
    thread: Option<JoinHandle<()>>,
    events: Option<(Arc<Inotify>, WatchDescriptor)>,
    is_over: Arc<AtomicBool>,
}

struct Stamped {
    log: File,
    stamps: File,
    bytes: u64,
}

impl LogWatch {
    /// `zero` is the zero of the history's clock.
    pub fn new(nodes: PathBuf, zero: Instant) -> io::Result<LogWatch> {
        fs::create_dir_all(&nodes)?;
        let flags = InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK;
        let events = Inotify::init(flags).and_then(|events| {
            let root = events.add_watch(&nodes, AddWatchFlags::IN_CREATE)?;
            Ok((Arc::new(events), root))
        });
        let mut watch = LogWatch {
            nodes: Nodes::AllIn(nodes),
            events: events.inspect_err(warn_of_polling).ok(),
            ..LogWatch::of_brief_nodes(Vec::new(), zero)
        };
        watch.look_at_all();
        Ok(watch)
    }

    /// Polls the directories of just these nodes.
    pub(super) fn of_brief_nodes(dirs: Vec<PathBuf>, zero: Instant) -> LogWatch {
        LogWatch {
            nodes: Nodes::Brief(dirs),
            zero,
            events: None,
            dirs: HashMap::new(),
            logs: BTreeMap::new(),
            search: Arc::default(),
        }
    }

    pub fn in_background(mut self) -> io::Result<Watching> {
        let (events, is_over) = (self.events.clone(), Arc::new(AtomicBool::new(false)));
        if let Some((events, _)) = &events {
            fcntl(&**events, FcntlArg::F_SETFL(OFlag::empty()))?;
        }
        let has_ended = Arc::clone(&is_over);
        let watch = move || {
            while !has_ended.load(Ordering::SeqCst) {
                self.look();
                thread::sleep(if self.events.is_some() { PAUSE } else { POLL_EVERY });
            }
            self.look_at_all();
        };
        Ok(Watching {
            thread: Some(thread::Builder::new().name("logs".into()).spawn(watch)?),
            events,
            is_over,
        })
    }

    /// Stamps the logs that have grown. Only in the background does it wait until one has.
    pub fn look(&mut self) {
        let Some((events, root)) = self.events.clone() else {
            return self.look_at_all();
        };
        let (mut grown, mut is_unsure) = (Vec::new(), false);
        // An error means that there are no events yet.
        for event in events.read_events().unwrap_or_default() {
            let name = event.name.as_ref().and_then(|name| name.to_str());
            match (self.dirs.get(&event.wd), name) {
                (Some(dir), Some(name)) if is_log(name) => grown.push(dir.join(name)),
                (Some(_), _) => {}
                // A node's directory is new, or the queue has overflowed.
                (None, _) => is_unsure = true,
            }
            if event.wd == root && event.mask.contains(AddWatchFlags::IN_IGNORED) {
                // Without this watch, nothing could wake the thread to end it.
                self.events = None;
            }
        }
        for (n, log) in grown.iter().enumerate() {
            if !grown[..n].contains(log) {
                self.stamp(log);
            }
        }
        if is_unsure {
            self.look_at_all();
        }
    }

    pub fn look_at_all(&mut self) {
        let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten();
        let dirs = match &self.nodes {
            Nodes::AllIn(nodes) => entries(nodes).map(|node| node.path()).collect(),
            Nodes::Brief(dirs) => dirs.clone(),
        };
        for dir in dirs {
            if let Some((events, _)) = self.events.as_ref().filter(|_| dir.is_dir()) {
                match events.add_watch(&dir, AddWatchFlags::IN_MODIFY) {
                    Ok(watch) => drop(self.dirs.insert(watch, dir.clone())),
                    Err(error) => {
                        warn_of_polling(&error);
                        self.events = None;
                    }
                }
            }
            for file in entries(&dir).filter(|it| it.file_name().to_str().is_some_and(is_log)) {
                self.stamp(&file.path());
            }
        }
    }

    fn stamp(&mut self, log: &Path) {
        let warn = |error: &io::Error| {
            tracing::warn!("further lines of {} get no time: {error}", log.display());
        };
        let open = || Stamped::open(log).inspect_err(warn).ok();
        let slot = self.logs.entry(log.to_owned()).or_insert_with(open);
        let stamped = slot
            .as_mut()
            .map(|it| it.stamp(log, self.zero, LOG_BYTES_MAX, &self.search));
        if let Some(Err(error)) = &stamped {
            warn(error);
            *slot = None;
        }
        // A log may well be the reason why the disk is full.
        if slot.is_none()
            && let Err(error) = log_limit::limit(log, LOG_BYTES_MAX, &self.search)
        {
            tracing::debug!("cannot shorten {}: {error}", log.display());
        }
    }
}

fn warn_of_polling(error: &nix::Error) {
    tracing::info!("inotify failed ({error}), so log lines may be stamped {POLL_EVERY:?} late");
}

impl Drop for Watching {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::SeqCst);
        if let Some((events, root)) = &self.events {
            // This wakes the thread. It fails if the watch is gone, which has woken it already.
            let _ = events.rm_watch(*root);
        }
        // A panic has already been printed.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Stamped {
    fn open(log: &Path) -> io::Result<Stamped> {
        let path = stamps::path(log);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        Ok(Stamped {
            log: File::open(log)?,
            stamps: File::options().create(true).append(true).open(path)?,
            bytes: 0,
        })
    }

    fn stamp(
        &mut self,
        log: &Path,
        zero: Instant,
        bytes_max: u64,
        search: &LogSearch,
    ) -> io::Result<()> {
        let bytes = self.log.metadata()?.len();
        if bytes == self.bytes {
            return Ok(());
        }
        if bytes < self.bytes {
            // The node has emptied its log, as `> /dev/stderr` does in a shell.
            self.stamps.set_len(0)?;
        }
        // The clock is read after the size, so no line is stamped before it was written.
        let time_ns = zero.elapsed().as_nanos() as i64;
        self.write(&[Stamp { time_ns, bytes }])?;
        search.catch_up(log);
        if bytes > bytes_max
            && let Some(cut) = log_limit::limit(log, bytes_max, search)?
        {
            let mut all = stamps::read(log).0;
            all.push(Stamp {
                time_ns: zero.elapsed().as_nanos() as i64,
                bytes: cut.old_end.end,
            });
            self.stamps.set_len(0)?;
            self.write(&cut.moved(&all))?;
        }
        Ok(())
    }

    fn write(&mut self, stamps: &[Stamp]) -> io::Result<()> {
        self.bytes = stamps.last().map_or(0, |last| last.bytes);
        let text = String::from_iter(stamps.iter().map(Stamp::to_string));
        self.stamps.write_all(text.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::logs::{Logs, WHOLE_RUN};
    use crate::verdict::run_dir::RunDir;

    fn append(log: &Path, text: &str) {
        fs::create_dir_all(log.parent().unwrap()).unwrap();
        let file = File::options().create(true).append(true).open(log);
        file.unwrap().write_all(text.as_bytes()).unwrap();
    }

    /// Each line with its time in seconds.
    fn timed(run: &RunDir) -> Vec<String> {
        let logs = Logs::open(run);
        assert_eq!((logs.untimed().count(), &logs.problems), (0, &Vec::new()));
        let lines = logs.lines(WHOLE_RUN);
        let show = |time: i64, text: String| format!("{} {text:.11}", time / 1_000_000_000);
        lines.map(|line| show(line.time_ns, line.text)).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn lines_are_stamped_with_and_without_inotify() {
        for has_inotify in [true, false] {
            let dir = tempfile::tempdir().unwrap();
            let run = RunDir::open(dir.path());
            let mut watch = LogWatch::new(run.nodes(), Instant::now()).unwrap();
            watch.events.take_if(|_| !has_inotify);
            for (node, text) in [("n1", "one\n"), ("n2", "two\n"), ("n1", "three\n")] {
                tokio::time::advance(Duration::from_secs(1)).await;
                append(&run.nodes().join(node).join("stderr.log"), text);
                watch.look();
            }
            assert_eq!(timed(&run), ["1 one", "2 two", "3 three"]);
            fs::write(run.nodes().join("n1/stderr.log"), "anew\n").unwrap();
            watch.look();
            assert_eq!(timed(&run), ["2 two", "3 anew"]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_lines_of_a_shortened_log_keep_their_times() {
        let dir = tempfile::tempdir().unwrap();
        let (run, zero) = (RunDir::open(dir.path()), Instant::now());
        let log = run.nodes().join("n1/stderr.log");
        append(&log, "");
        let mut stamped = Stamped::open(&log).unwrap();
        for second in 10..=43 {
            tokio::time::sleep_until(zero + Duration::from_secs(second)).await;
            append(&log, &format!("at {second}\n"));
            stamped
                .stamp(&log, zero, 192, &LogSearch::default())
                .unwrap();
        }
        let mut lines = timed(&run);
        assert_eq!(lines.drain(4..6).next_back().unwrap(), "14 [faultbench");
        let kept = [10, 11, 12, 13, 39, 40, 41, 42, 43];
        assert_eq!(lines, kept.map(|second| format!("{second} at {second}")));
    }

    #[test]
    fn the_thread_ends_with_a_last_look_even_if_its_directory_is_gone() {
        for is_removed in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            let run = RunDir::open(dir.path());
            let watch = LogWatch::new(run.nodes(), Instant::now()).unwrap();
            let watching = watch.in_background().unwrap();
            if is_removed {
                fs::remove_dir(run.nodes()).unwrap();
            }
            append(&run.nodes().join("n1/stdout.log"), "last\n");
            drop(watching);
            assert_eq!(timed(&run).len(), 1);
        }
    }
}
