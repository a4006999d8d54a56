//! Watches the file operations, requests and logs of a cluster's nodes for triggers.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, select_all};

use super::Cluster;
use crate::faults::effects::Effects;
use crate::faults::link::Link;
use crate::faults::request_fault::HeldRequest;
use crate::faults::testbed::Events;
use crate::faults::trigger::{
    Armed, FileChange, FileCount, FileEvent, Fired, Held, RequestCount, RequestEvent,
};
use crate::text::names::Name;
use crate::text::pattern::occurs_in;
use crate::topology::node::NodeId;

const LOG_POLL: Duration = Duration::from_millis(5);
/// The most that is read from a log at once. A longer line counts as several.
const READ_BYTES_MAX: u64 = 1 << 20;
/// A recovery is taken to last as long as the cluster's start did, and at least this long.
const RECOVERY_MIN: Duration = Duration::from_secs(1);
/// After a partition, a node must also wait until TCP and its peers try again.
const RECONNECTION: Duration = Duration::from_secs(5);

impl Events for Cluster {
    fn on_file(&self, nodes: &[NodeId], event: &FileEvent, nth: u32) -> Result<Armed<'_>, String> {
        self.disks.check_virtual()?;
        let arm = |&node: &NodeId| {
            let (guard, tripped) = self.disks.tripwires(node)?.arm(event.clone(), nth);
            let (side, operation) = (event.side, event.operation);
            let fire = move |path: Result<String, _>| Fired {
                node,
                event: format!("{side} {operation} of {}", path.unwrap_or_default()),
                held: Some(Held::FileOperation(Box::new(guard))),
            };
            Some(tripped.map(fire).boxed())
        };
        Ok(first(nodes.iter().filter_map(arm)))
    }

    fn on_log(&self, nodes: &[NodeId], pattern: &str, nth: u32) -> Armed<'_> {
        first(nodes.iter().map(|&node| {
            let processes = 0..self.target.description.processes(node).len();
            let logs = processes.flat_map(|process| self.logs(node, process));
            nth_line(
                node,
                logs.map(Tail::from_end).collect(),
                pattern.to_owned(),
                nth,
            )
            .boxed()
        }))
    }

    fn on_request(
        &self,
        links: Vec<Link>,
        event: &RequestEvent,
        nth: u32,
    ) -> Result<BoxFuture<'_, HeldRequest>, String> {
        let requests = self
            .fabric
            .requests()
            .ok_or("faults on requests need `--network-mode user`, or --virtual")?;
        Ok(requests.arm(links, event.clone(), nth).boxed())
    }

    fn request_counts(&self) -> Vec<RequestCount> {
        self.fabric.requests().map_or(Vec::new(), |it| it.counts())
    }

    fn exceeded_connection_limit(&self) -> Option<usize> {
        self.fabric.exceeded_connection_limit()
    }

    fn begin_activity(&self, nodes: &[NodeId], activity: Name) {
        let all = nodes.iter().filter_map(|node| self.disks.tripwires(*node));
        all.for_each(|tripwires| tripwires.begin_activity(activity));
        self.fabric
            .requests()
            .inspect(|it| it.begin_activity(nodes, activity));
    }

    fn end_activity(&self, nodes: &[NodeId], activity: Name, must_recover: bool) {
        let was_cut_off = Effects::named(activity).cuts_off();
        let least = if was_cut_off { RECONNECTION } else { RECOVERY_MIN };
        let recovery = least.max(*self.started_in.lock()) * u32::from(must_recover);
        let all = nodes.iter().filter_map(|node| self.disks.tripwires(*node));
        all.for_each(|tripwires| tripwires.end_activity(activity, Instant::now() + recovery));
        self.fabric
            .requests()
            .inspect(|it| it.end_activity(nodes, activity, Instant::now() + recovery));
    }

    fn note_serving(&self, node: NodeId) {
        self.disks.tripwires(node).inspect(|it| it.note_serving());
    }

    fn changed_files(&self) -> Option<BTreeMap<String, FileChange<Instant>>> {
        let mut all = BTreeMap::new();
        for node in self.topology.nodes() {
            for (files, own) in self.disks.tripwires(node)?.changed_files() {
                let known = all.entry(files).or_insert(own);
                known.first = own.first.min(known.first);
                known.interrupted |= own.interrupted;
            }
        }
        Some(all)
    }

    fn file_counts(&self) -> Vec<FileCount> {
        let mut counts = Vec::new();
        for node in self.topology.nodes() {
            let role = self.topology.role_of(node).map(|role| &role.name);
            let own = self
                .disks
                .tripwires(node)
                .into_iter()
                .flat_map(|it| it.counts());
            counts.extend(own.map(|it| FileCount {
                role: role.cloned(),
                ..it
            }));
        }
        let key = |it: &FileCount| {
            (
                it.role.clone(),
                it.during.clone(),
                it.files.clone(),
                it.operation,
            )
        };
        counts.sort_by_cached_key(|it| (key(it), u32::MAX - it.count));
        counts.dedup_by_key(|it| key(it));
        counts
    }
}

/// Resolves at the first of the events, and disarms the others.
fn first<'a>(all: impl Iterator<Item = Armed<'a>>) -> Armed<'a> {
    select_all(all).map(|(fired, ..)| fired).boxed()
}

async fn nth_line(node: NodeId, mut logs: Vec<Tail>, pattern: String, nth: u32) -> Fired {
    let mut seen = 0;
    while seen < nth as usize {
        tokio::time::sleep(LOG_POLL).await;
        for log in &mut logs {
            // A log does not exist until its process has started.
            let lines = log.new_lines().unwrap_or_default();
            seen += lines
                .lines()
                .filter(|line| occurs_in(&pattern, line))
                .count();
        }
    }
    let (event, held) = (format!("after the log line {pattern:?}"), None);
    Fired { node, event, held }
}

/// A log, and how much of it has been read.
struct Tail {
    path: PathBuf,
    read: u64,
}

impl Tail {
    fn from_end(path: PathBuf) -> Tail {
        let read = path.metadata().map_or(0, |log| log.len());
        Tail { path, read }
    }

    /// The lines that have been completed since the last call.
    fn new_lines(&mut self) -> io::Result<String> {
        let length = self.path.metadata()?.len();
        if length <= self.read {
            // A log that grows too large is shortened.
            self.read = length;
            return Ok(String::new());
        }
        let (mut file, mut new) = (File::open(&self.path)?, Vec::new());
        file.seek(SeekFrom::Start(self.read))?;
        if (file.take(READ_BYTES_MAX).read_to_end(&mut new)? as u64) < READ_BYTES_MAX
            || new.contains(&b'\n')
        {
            new.truncate(
                new.iter()
                    .rposition(|c| *c == b'\n')
                    .map_or(0, |end| end + 1),
            );
        }
        self.read += new.len() as u64;
        Ok(String::from_utf8_lossy(&new).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_new_line_is_read_once_and_whole() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("stderr.log");
        std::fs::write(&log, "old\n").unwrap();
        let mut tail = Tail::from_end(log.clone());
        let mut after = |text| {
            std::fs::write(&log, text).unwrap();
            tail.new_lines().unwrap()
        };
        assert_eq!(after("old\none\nbecame lea"), "one\n");
        assert_eq!(after("old\none\nbecame leader\n"), "became leader\n");
        assert_eq!(after("cut\n"), "");
        assert_eq!(after("cut\nnew\n"), "new\n");
    }
}
