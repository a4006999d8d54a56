//! Implements [`Testbed`] for a cluster of real processes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::task::block_in_place;

use super::command::NodeTask;
use super::nodes::Nodes;
use super::{Cluster, disks};
use crate::faults::disk_fault::DiskFault;
use crate::faults::link::Link;
use crate::faults::link::conditions::Conditions;
use crate::faults::link::counters::LinkCounters;
use crate::faults::link::impositions::Imposed;
use crate::faults::skew::Skew;
use crate::faults::testbed::{
    ClockSeen, Clocks, Contents, CustomFaults, DiskReport, Disks, Events, FaultStep, Files,
    Leaders, Links, Membership, Moment, Pause, PowerCut, Processes, Resources, Restarts, StartMode,
    Testbed,
};
use crate::host::files::unshare::unshare;
use crate::targets::Target;
use crate::targets::description::role::Stage;
use crate::targets::location::ClientLocation;
use crate::targets::template::Template;
use crate::text::shell::Output;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// Grace period between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

impl Testbed for Cluster {
    fn topology(&self) -> Topology {
        self.topology.clone()
    }

    fn hooks<'a>(
        &'a self,
        moment: Moment,
        family: &'a str,
        selected: &'a [NodeId],
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.run_hooks(moment, family, selected))
    }

    fn clients_keep_to_their_node(&self) -> bool {
        self.target.description.clients_keep_to_their_node()
    }

    fn recovery_deadline(&self) -> Duration {
        self.target.recovery_deadline
    }

    fn heal_all(&self) -> Result<(), String> {
        let mut failures: Vec<String> = self.fabric.heal_all().err().into_iter().collect();
        self.clocks.reset_all();
        self.disks.heal_all();
        self.watch();
        for node in self.topology.nodes() {
            let refused = self.refuse_memory(node, false).map(drop);
            let resumed = self.members[node.0].lock().resume();
            let healed = [refused, resumed, self.start(node)];
            failures.extend(healed.into_iter().filter_map(Result::err));
        }
        if failures.is_empty() { Ok(()) } else { Err(failures.join("; ")) }
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        Some(self)
    }

    fn restarts(&self) -> Result<&dyn Restarts, String> {
        Ok(self)
    }

    fn disks(&self) -> Result<&dyn Disks, String> {
        Ok(self)
    }

    fn files(&self) -> Result<&dyn Files, String> {
        Ok(self)
    }

    fn clocks(&self) -> Result<&dyn Clocks, String> {
        Ok(self)
    }

    fn resources(&self) -> Result<&dyn Resources, String> {
        Ok(self)
    }

    fn membership(&self) -> Result<&dyn Membership, String> {
        Ok(self)
    }

    fn events(&self) -> Result<&dyn Events, String> {
        Ok(self)
    }

    fn custom_faults(&self) -> Result<&dyn CustomFaults, String> {
        Ok(self)
    }
}

impl Processes for Cluster {
    fn kill(&self, node: NodeId) -> Result<Option<String>, String> {
        self.watch();
        self.kill_node(node)
    }

    fn start(&self, node: NodeId) -> Result<(), String> {
        self.release(node)
    }

    fn revive(&self, node: NodeId) -> Result<(), String> {
        if self.members[node.0].lock().is_held_down {
            return Ok(());
        }
        (0..self.target.description.processes(node).len())
            .try_for_each(|process| self.start_process(node, process))
    }

    fn pause(&self, node: NodeId) -> Result<Option<Pause>, String> {
        self.watch();
        self.members[node.0].lock().pause()
    }

    fn is_paused(&self, node: NodeId, pause: &Pause) -> bool {
        self.members[node.0].lock().is_still(pause)
    }

    fn resume(&self, node: NodeId, pause: &Pause) -> Result<bool, String> {
        self.members[node.0].lock().resume_from(pause)
    }
}

impl Links for Cluster {
    fn impose(&self, links: &[Link], conditions: &Conditions) -> Result<Imposed, String> {
        self.fabric.impose(links, conditions)
    }

    fn lift(&self, imposed: Imposed) {
        self.fabric.lift(imposed);
    }

    fn is_cut(&self, link: Link) -> bool {
        self.fabric.is_cut(link)
    }

    fn counters(&self, link: Link) -> LinkCounters {
        self.fabric.counters(link)
    }
}

impl Leaders for Cluster {
    fn leader(&self) -> BoxFuture<'_, Option<NodeId>> {
        Box::pin(async { self.find_leader(&self.topology().leading()).await })
    }

    fn leader_of<'a>(&'a self, group: &'a Topology) -> BoxFuture<'a, Option<NodeId>> {
        Box::pin(self.find_leader(group))
    }

    fn polled_every(&self) -> Option<Duration> {
        self.leader_poll()
    }

    fn leads(&self, node: NodeId) -> BoxFuture<'_, bool> {
        Box::pin(self.is_leader(node))
    }
}

impl Nodes for Cluster {
    const STATUS_WITHIN: Duration = Duration::from_millis(300);

    fn target(&self) -> &Target {
        &self.target
    }

    fn monitor(&self, node: NodeId) -> ClientLocation {
        self.location(node, &self.watch)
    }

    fn is_member(&self, node: NodeId) -> bool {
        let state = self.members[node.0].lock();
        state.mode != StartMode::Removed && !state.disk.is_left_out
    }

    async fn output(
        &self,
        node: NodeId,
        argv: &[Template],
        within: Duration,
    ) -> Result<Output, String> {
        let mut task = self.task(node, argv)?;
        task.within = within;
        task.in_background(NodeTask::output).await?
    }

    async fn run_command(
        &self,
        node: NodeId,
        argv: &[Template],
        env: &[(&str, &str)],
    ) -> Result<(), String> {
        let mut task = self.task(node, argv)?;
        for (name, value) in env {
            task.set_env(name, value);
        }
        task.run_async().await.map_err(|failed| failed.why)
    }
}

impl Cluster {
    fn release(&self, node: NodeId) -> Result<(), String> {
        let mut state = self.members[node.0].lock();
        state.is_held_down = false;
        state.disk.has_refused_to_run &= state.disk.is_left_out;
        drop(state);
        self.revive(node)
    }

    pub(super) fn stop_node(&self, node: NodeId) -> Result<Option<String>, String> {
        if let Some(tripwires) = self.disks.tripwires(node).filter(|it| it.stop()) {
            tripwires.release(true);
        }
        let container = self.target.description.container(node);
        let within = container.and_then(|container| container.stop_timeout);
        self.members[node.0].stop(within.unwrap_or(STOP_TIMEOUT))
    }
}

impl Restarts for Cluster {
    fn stop(&self, node: NodeId) -> Result<Option<String>, String> {
        self.watch();
        let stopped = self.stop_node(node)?;
        self.members[node.0].lock().is_held_down |= stopped.is_some();
        Ok(stopped)
    }

    fn was_ended_by_signal(&self, node: NodeId) -> bool {
        self.members[node.0].lock().was_ended_by_signal
    }

    fn start_as(&self, node: NodeId, mode: StartMode) -> Result<(), String> {
        let mut state = self.members[node.0].lock();
        state.mode = mode;
        state.is_joining = mode == StartMode::Joining;
        drop(state);
        self.release(node)
    }

    fn starts_after(&self, node: NodeId) -> Vec<(NodeId, bool)> {
        let kind = self.target.description.layout.get(node.0);
        let mut earlier = Vec::new();
        for &(other, stage) in kind.iter().flat_map(|it| &it.after) {
            if self.topology.check(other).is_ok() {
                earlier.push((other, stage >= Stage::Ready));
            } else {
                // A role with `once` does not run again, but what it has waited for does.
                earlier.extend(self.starts_after(other));
            }
        }
        earlier
    }

    fn until_serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let served = self.until_node_serves(node, self.recovery_deadline()).await;
            self.members[node.0].lock().is_joining = false;
            served
        })
    }

    fn commands(&self, node: NodeId) -> Result<Vec<String>, String> {
        self.members[node.0].lock().commands()
    }
}

impl Disks for Cluster {
    fn empty_disk(&self, node: NodeId) -> Result<Contents, String> {
        self.members[node.0].lock().modes.note_wipe();
        self.members[node.0].lock().disk.is_damaged = false;
        self.members[node.0].lock().disk.is_wiped = false;
        if let Some(replaced) = self.replace_container(node) {
            return replaced;
        }
        self.forget_first_start(node);
        let data = self.members[node.0].data();
        let mut removed = Contents::default();
        let emptied = disks::empty(&data, &[], &mut removed);
        emptied.map_err(|error| format!("cannot empty {}: {error}", data.display()))?;
        Ok(removed)
    }

    fn cut_power(&self, node: NodeId, tear: Option<u64>) -> Result<Option<PowerCut>, String> {
        self.watch();
        self.power_off(node, tear, false)
    }

    fn cut_power_strictly(
        &self,
        node: NodeId,
        tear: Option<u64>,
    ) -> Result<Option<PowerCut>, String> {
        self.watch();
        self.power_off(node, tear, true)
    }
}

impl Files for Cluster {
    fn data(&self, node: NodeId) -> Result<PathBuf, String> {
        Ok(self.members[node.0].data())
    }

    fn is_supplied(&self, node: NodeId, file: &Path) -> bool {
        let is_written_for_it = self.members[node.0].lock().disk.supplied.contains(file);
        is_written_for_it || self.containers.is_supplied(node, file)
    }

    fn unshare(&self, node: NodeId, file: &Path) -> io::Result<()> {
        unshare(&self.members[node.0].data(), file)
    }

    fn note_damage(&self, node: NodeId) {
        self.end_log_search(node);
        self.members[node.0].lock().disk.is_damaged = true;
    }

    fn note_wipe(&self, node: NodeId) {
        self.members[node.0].lock().disk.is_wiped = true;
    }

    fn disk_report(&self, node: NodeId) -> DiskReport {
        self.report_disk(node)
    }

    fn restart(&self, node: NodeId) -> bool {
        self.watch();
        let has_failed = self.report_disk(node).has_failed;
        if !has_failed || self.members[node.0].lock().check_running().is_err() {
            return false;
        }
        let restarted = block_in_place(|| self.stop_node(node)).and_then(|_| {
            self.excuse_threads(node);
            self.revive(node)
        });
        restarted
            .inspect_err(|error| tracing::warn!("{error}"))
            .is_ok()
    }

    fn leave_out(&self, node: NodeId) {
        self.members[node.0].lock().disk.is_left_out = true;
    }

    fn has_disk_fault(&self, node: NodeId) -> bool {
        self.disks
            .of(node)
            .is_some_and(|it| it.health().fault().is_some())
    }

    fn trouble_disk(&self, node: NodeId, trouble: Option<DiskFault>) -> Result<u64, String> {
        // Record exits first, since a disk fault affects whether they count as crashes.
        self.watch();
        self.disks.trouble(node, trouble)
    }
}

impl Clocks for Cluster {
    fn set_clock(&self, node: NodeId, skew: Skew) -> Result<(), String> {
        self.clocks.set(node, skew)
    }

    fn ahead(&self) -> Vec<i64> {
        self.clocks.ahead()
    }

    fn read_clock(&self, node: NodeId) -> Result<ClockSeen, String> {
        self.clock_seen(node)
    }

    fn hold_all(&self, ns: i64) -> Result<(), String> {
        self.clocks.hold_all(ns)
    }
}

impl Resources for Cluster {
    fn cpu_time(&self, node: NodeId) -> Result<Duration, String> {
        self.members[node.0].lock().cpu_time()
    }

    fn hold_back(&self, node: NodeId, back: bool) -> Result<(), String> {
        self.members[node.0].lock().hold_back(back)
    }

    fn refuse_memory(&self, node: NodeId, refuse: bool) -> Result<u64, String> {
        // Record exits first, because whether an exit is a crash depends on the memory fault.
        self.watch();
        if refuse {
            self.end_log_search(node);
        }
        self.members[node.0].lock().refuse_memory(refuse)
    }
}

impl Membership for Cluster {
    fn replace_member(&self, node: NodeId) -> BoxFuture<'_, Result<String, String>> {
        self.members[node.0].lock().is_newcomer = true;
        Box::pin(async move {
            let replaced = self.remove_by_others(node, true).await;
            if replaced.is_err() {
                self.members[node.0].lock().mode = StartMode::Removed;
            }
            replaced
        })
    }

    fn outsiders(&self) -> Vec<NodeId> {
        let is_out = |it: &NodeId| self.members[it.0].lock().mode == StartMode::Removed;
        self.all().filter(is_out).collect()
    }

    fn remove_member(&self, node: NodeId) -> BoxFuture<'_, Result<String, String>> {
        self.watch();
        let before = std::mem::replace(&mut self.members[node.0].lock().mode, StartMode::Removed);
        Box::pin(async move {
            // etcd panics if it is asked for its status after its removal. No new poll begins now,
            // but one in progress may still send requests, and the node needs time for the last.
            if before != StartMode::Removed && self.target.says_leader() {
                tokio::time::sleep(3 * Self::STATUS_WITHIN).await;
            }
            let removed = self.remove_by_others(node, false).await?;
            self.members[node.0].lock().is_newcomer = false;
            Ok(removed)
        })
    }

    fn until_joined(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(self.until_newcomer_answers(node))
    }

    fn membership_lock(&self) -> Option<Arc<tokio::sync::Mutex<()>>> {
        Some(Arc::clone(&self.membership))
    }
}

impl CustomFaults for Cluster {
    fn run_fault_step<'a>(
        &'a self,
        fault: &'a str,
        step: FaultStep,
        node: NodeId,
    ) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(self.fault_step(fault, step, node))
    }

    fn is_maintenance(&self, fault: &str) -> bool {
        self.target.description.maintenance.contains_key(fault)
    }

    fn shows_its_end(&self, fault: &str) -> bool {
        self.target.description.shows_end_of(fault)
    }
}
