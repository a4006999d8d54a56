//! Notices processes that end by themselves, and decides whether they were allowed to. Also finds
//! the failures that a process reported without ending.

use std::os::unix::process::ExitStatusExt;
use std::time::Instant;

use faultbench_checkers::history::sorting::sort_few;

use super::member::{Crash, Exit};
use super::nodes::Nodes;
use super::{Cluster, deliberate, log};
use crate::faults::testbed::StartMode;
use crate::runner::client::System;
use crate::targets::description::Probe;
use crate::targets::description::restart::Restart;
use crate::topology::node::NodeId;
use crate::verdict::logs::failure::FailureOutput;

/// Per node. One with `restart` may crash over and over.
const CRASHES_KEPT_MAX: usize = 10;

/// The injected I/O errors that a node has met since it started.
#[derive(Clone, Copy)]
struct MetErrors {
    any: bool,
    /// If that read was for a memory map, the kernel has reported its error with SIGBUS.
    of_a_read: bool,
}

impl Cluster {
    /// Records the processes that have ended by themselves, and warns of crashes.
    pub fn watch(&self) {
        for (_, crash, _) in self.ended().iter().filter(|(.., is_excused)| !is_excused) {
            tracing::warn!("{}", crash.message);
        }
    }

    /// Records each process that has ended by itself as a crash, unless a fault excuses it. Returns
    /// the node and a description of each end, and whether it is excused.
    pub(super) fn ended(&self) -> Vec<(NodeId, Crash, bool)> {
        let mut all = Vec::new();
        for node in self.all() {
            let kind = self.target.description.layout.get(node.0);
            let may_finish = self.may_finish(node);
            let mut state = self.members[node.0].lock();
            let (finished, exits): (Vec<_>, Vec<_>) = state
                .ended()
                .into_iter()
                .partition(|exit| may_finish && exit.status.as_ref().is_ok_and(|it| it.success()));
            state
                .finished
                .extend(finished.iter().map(|exit| exit.process));
            // Once the lock is free, another thread may start the node, which clears this.
            let met = self.met_errors(node);
            // A new member may give up if it cannot reach the others. It joins again at the end.
            if state.is_joining && !exits.is_empty() && !met.any {
                state.mode = StartMode::Removed;
            }
            drop(state);
            for exit in exits {
                let logs = self.logs(node, exit.process);
                let panic = log::panic_lines(&logs, exit.log_starts);
                let has_succeeded = exit.status.as_ref().is_ok_and(|it| it.success());
                let is_restarted = self.takes_restart(node, has_succeeded);
                let is_excused = self.is_excused(node, &exit, panic.is_some(), is_restarted, met);
                let advice = kind.filter(|_| has_succeeded).map(|kind| {
                    format!(
                        " (if it is meant to, set `once = true` in [role.{}])",
                        kind.role
                    )
                });
                let output = FailureOutput {
                    lines: panic
                        .unwrap_or_else(|| log::failure_lines_since(&logs, exit.log_starts)),
                    is_cut_short: exit.status.as_ref().is_ok_and(|it| it.signal().is_some()),
                };
                let message = format!(
                    "{} exited unexpectedly: {}{}; see {}{}",
                    self.name(node, exit.process),
                    exit.how(),
                    advice.unwrap_or_default(),
                    log::written(&logs).display(),
                    log::quoted(&output.lines)
                );
                let crash = Crash {
                    message,
                    output,
                    noticed: Instant::now(),
                    node,
                    process: exit.process,
                };
                if is_excused {
                    tracing::info!("{}", crash.message);
                    self.excuse_panic(node, exit.process, exit.log_starts);
                } else {
                    let crashes = &mut self.members[node.0].lock().crashes;
                    crashes.extend((crashes.len() < CRASHES_KEPT_MAX).then(|| crash.clone()));
                }
                let may_go_on = is_excused && self.note_exit_for_disk(node);
                if !may_go_on && !is_restarted {
                    self.members[node.0].lock().note_exit(&crash);
                } else if let Err(error) = self.start_process(node, exit.process) {
                    tracing::warn!("{error}");
                }
                all.push((node, crash, is_excused));
            }
        }
        all
    }

    /// Whether the node may exit with 0. In a suite, a service may do nothing but wait for the
    /// others and call `setup_complete`. A job beside other services is restarted until it
    /// succeeds. A health check or a port shows that a node is meant to keep running.
    fn may_finish(&self, node: NodeId) -> bool {
        let description = &self.target.description;
        let mut probes = description.processes(node).iter().flat_map(|it| &it.ready);
        let is_job = matches!(description.restart_of(node), Restart::OnFailure { .. })
            && description.role.len() > 1
            && !self.is_probed(node)
            && !self.members[node.0].lock().has_listened;
        is_job
            || description.layout.get(node.0).is_some_and(|it| it.once)
            || self.suite_in_containers().is_some() && probes.all(|it| matches!(it, Probe::None))
    }

    /// Whether the node's `restart` applies to this exit, which then counts against its limit.
    fn takes_restart(&self, node: NodeId, has_succeeded: bool) -> bool {
        let times = &mut self.members[node.0].lock().restarts;
        let follows = self
            .target
            .description
            .restart_of(node)
            .follows(has_succeeded, *times);
        *times = times.saturating_add(follows.into());
        follows
    }

    /// Returns true if the node has exited after an I/O error, and its disk works again.
    fn note_exit_for_disk(&self, node: NodeId) -> bool {
        let report = self.report_disk(node);
        let disk = &mut self.members[node.0].lock().disk;
        disk.has_exited_after_error |= report.has_failed;
        disk.has_refused_to_run |= report.may_refuse_to_run() && !report.has_failed;
        report.has_failed && !report.is_failing
    }

    /// A node may exit with an error if its disk fails or it is no longer a member, but it may
    /// panic or abort only if it gives the I/O error as the reason. With damaged files or an empty
    /// disk it needs no reason, because that is how many refuse them. Without memory it may end in
    /// any way, because many runtimes can only abort. With `restart`, it may exit while the cluster
    /// starts, which is how many wait for another service.
    fn is_excused(
        &self,
        node: NodeId,
        exit: &Exit,
        has_panicked: bool,
        is_restarted: bool,
        met: MetErrors,
    ) -> bool {
        let signal = exit.status.as_ref().ok().and_then(ExitStatusExt::signal);
        let disk = self.report_disk(node);
        let may_panic =
            disk.may_refuse_to_run() || self.gives_up(node, exit.process, exit.log_starts, met);
        if may_panic && signal.is_none_or(|it| it == libc::SIGABRT) {
            return true;
        }
        if signal == Some(libc::SIGBUS) && met.of_a_read {
            return true;
        }
        let is_retrying = is_restarted && self.started_in.lock().is_zero();
        let may_exit = disk.is_failing || met.any || !self.is_member(node) || is_retrying;
        self.members[node.0].lock().starved || may_exit && !has_panicked && signal.is_none()
    }

    /// Whether the process has met an injected I/O error, and says that it ends because of it.
    fn gives_up(&self, node: NodeId, process: usize, log_starts: [u64; 2], met: MetErrors) -> bool {
        if !met.any {
            return false;
        }
        let logs = self.logs(node, process);
        let mut outputs = Vec::from_iter(log::outputs(&logs, log_starts));
        // The last line of one log is no reason for a panic in the other.
        let has_panic = |output: &String| output.lines().any(log::is_panic);
        if outputs.iter().any(has_panic) {
            outputs.retain(has_panic);
        }
        let has_bus_error = |output| met.of_a_read && deliberate::is_bus_error(output);
        outputs
            .iter()
            .any(|it| deliberate::blames_io_error(it) || has_bus_error(it))
    }

    fn met_errors(&self, node: NodeId) -> MetErrors {
        let health = self.disks.of(node).map(|it| it.health());
        MetErrors {
            any: health.is_some_and(|it| it.has_failed()),
            of_a_read: health.is_some_and(|it| it.has_failed_a_read()),
        }
    }

    /// For a process that has ended. Keeps its panic from the search of its logs.
    fn excuse_panic(&self, node: NodeId, process: usize, log_starts: [u64; 2]) {
        let logs = self.logs(node, process);
        if let Some(panic) = log::panic_lines(&logs, log_starts) {
            for file in &logs {
                self.log_search
                    .excuse(file, |report| log::shortened(report) == panic[0]);
            }
        }
    }

    /// For a node that was stopped because it took no more updates. A thread may have given up.
    pub(super) fn excuse_threads(&self, node: NodeId) {
        let log_starts = self.members[node.0].lock().log_starts.clone();
        for (process, starts) in log_starts.into_iter().enumerate() {
            if self.gives_up(node, process, starts, self.met_errors(node)) {
                self.excuse_panic(node, process, starts);
            }
        }
    }

    /// Whatever the node logs from now on is no failure.
    pub(super) fn end_log_search(&self, node: NodeId) {
        self.all_logs(node)
            .for_each(|log| self.log_search.end(&log));
    }

    /// The first panic, failed assertion or sanitizer report of each process, unless one of the
    /// known `crashes` quotes it.
    pub(super) fn logged_failures(&self, crashes: &[Crash]) -> Vec<Crash> {
        let mut failures = Vec::new();
        for node in self.all() {
            self.end_log_search(node);
            let processes = 0..self.target.description.processes(node).len();
            failures.extend(processes.filter_map(|it| self.logged_failure(node, it)));
        }
        let is_quoted = |line: &String| crashes.iter().any(|it| it.output.lines.contains(line));
        failures.retain(|it| !is_quoted(&it.output.lines[0]));
        failures
    }

    fn logged_failure(&self, node: NodeId, process: usize) -> Option<Crash> {
        let name = self.name(node, process);
        let lose = |why: &String| {
            let what = format!("has a log that was not searched to its end: {why}");
            self.sdk.inbox.lose(&name, "log", &what);
        };
        self.logs(node, process).iter().find_map(|file| {
            let found = self.log_search.found(file).inspect_err(lose);
            let lines = found.ok().filter(|lines| !lines.is_empty())?;
            Some(Crash {
                noticed: self.log_search.noticed(file)?,
                node,
                process,
                message: format!(
                    "{name} reported a failure in its log; see {}{}",
                    file.display(),
                    log::quoted(&lines)
                ),
                output: FailureOutput::of(lines.iter().map(|it| log::shortened(it)).collect()),
            })
        })
    }

    pub fn crashes(&self) -> Vec<String> {
        self.crashes_in_order()
            .into_iter()
            .map(|it| it.message)
            .collect()
    }

    pub(super) fn crashes_in_order(&self) -> Vec<Crash> {
        let members = self.members.iter();
        let mut all = Vec::from_iter(members.flat_map(|m| m.lock().crashes.clone()));
        // The first crash is usually the cause of the others.
        sort_few(&mut all, |it| it.noticed);
        all
    }
}
