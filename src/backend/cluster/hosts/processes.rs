//! Pauses, stops and starts the store on a host. The store consists of the processes that listen
//! on the target's port, and their descendants.

use std::collections::BTreeSet;
use std::time::Duration;

use super::host::{ANSWER_WITHIN, Host};
use super::{Hosts, lock};
use crate::faults::testbed::Pause;
use crate::text::shell::quote;
use crate::topology::node::NodeId;

/// Timeout for `fb_down`, which waits for the store to exit after SIGTERM and again after SIGKILL.
const DOWN_WITHIN: Duration = Duration::from_secs(40);

/// The changes that this run has made to a store. A flag is set before the command is sent, because
/// a command may take effect even if the host does not answer.
#[derive(Default)]
pub struct Store {
    paused: bool,
    pub down: bool,
    /// The number of times that this run has stopped the store.
    incarnation: u64,
    /// The processes that should be running, as `PID:START_TIME` words. Empty if not known yet.
    pub processes: String,
    /// The units that systemd has stopped together with the store's, and does not start with it.
    dependents: BTreeSet<String>,
    pub crashes: Vec<String>,
}

impl Store {
    pub fn is_still(&self, pause: &Pause) -> bool {
        self.paused && self.incarnation == pause.incarnation
    }

    /// Records a crash if all known processes are gone, even if a supervisor has replaced them.
    fn check(&mut self, host: &Host) -> Result<(), String> {
        let known = &self.processes;
        let answer = host.ask(&format!("echo $(fb_alive {known}) / $(fb_store)"))?;
        let (alive, current) = answer.split_once('/').unwrap_or_default();
        if !known.is_empty() && alive.is_empty() {
            self.crashes.push(format!(
                "the store on {host} exited unexpectedly; see its log on the host"
            ));
        }
        self.processes = current.trim().to_owned();
        Ok(())
    }
}

impl Hosts {
    pub(super) fn pause_store(&self, node: NodeId) -> Result<Option<Pause>, String> {
        let (host, mut store) = (&self.hosts[node.0], lock(&self.stores[node.0]));
        store.check(host)?;
        let was_paused = std::mem::replace(&mut store.paused, true);
        let answer = host.ask(&format!("fb_pause {}", self.lifetime.as_secs()))?;
        let mut counts = answer.split_whitespace().flat_map(str::parse);
        let counts = counts.next().zip(counts.next());
        store.paused = was_paused || counts.is_some();
        let incarnation = store.incarnation;
        Ok(counts.map(|(processes, threads)| Pause {
            incarnation,
            processes,
            threads,
        }))
    }

    /// Resumes the store if this run has paused it.
    pub(super) fn resume_store(&self, node: NodeId) -> Result<(), String> {
        let mut store = lock(&self.stores[node.0]);
        if store.paused {
            self.end_outage(node, "fb_resume")?;
            store.paused = false;
        }
        Ok(())
    }

    /// Ends the store with `KILL` or `TERM`. Returns the evidence, or `None` if the store was down.
    pub(super) fn stop_store(&self, node: NodeId, signal: &str) -> Result<Option<String>, String> {
        let (host, mut store) = (&self.hosts[node.0], lock(&self.stores[node.0]));
        let unit = self.unit(node);
        if let Some(unit) = &unit {
            let active = host.ask(&format!("fb_dependents {}", quote(unit)))?;
            let active = active.split_whitespace().map(str::to_owned);
            store.dependents.extend(active);
        }
        let start = quote(&self.start_script(node, &store)?);
        store.check(host)?;
        if std::mem::take(&mut store.processes).is_empty() {
            return Ok(None);
        }
        store.down = true;
        let (seconds, service) = (
            self.lifetime.as_secs(),
            quote(unit.as_deref().unwrap_or_default()),
        );
        let script = self.stop_container(host, signal);
        let is_container = script.is_some();
        let script = script.unwrap_or(format!("fb_down {signal} {seconds} {start} {service}"));
        let answer = host.stdout_of(host.run(&script, DOWN_WITHIN)?)?;
        if is_container {
            host.disconnect();
        }
        store.paused = false;
        store.incarnation += 1;
        let unit = unit
            .map(|unit| format!(", {unit} stopped"))
            .unwrap_or_default();
        Ok(answer.split_once(' ').map(|(signal, processes)| {
            let node = &host.node_name;
            format!("{node} exited after SIG{signal} (processes: {processes}, port closed{unit})")
        }))
    }

    /// Starts the store if this run has stopped it. Does not wait for the store's port to open,
    /// because that may require other nodes to be started first.
    pub(super) fn start_store(&self, node: NodeId) -> Result<(), String> {
        let mut store = lock(&self.stores[node.0]);
        if store.down {
            let start = quote(&self.start_script(node, &store)?);
            self.end_outage(node, &format!("fb_up {start}"))?;
            store.down = false;
            drop(store);
            let entered = self.enter_again(&self.hosts[node.0]);
            entered.inspect_err(|problem| self.doubt(problem.clone()))?;
        }
        Ok(())
    }

    fn end_outage(&self, node: NodeId, script: &str) -> Result<(), String> {
        let host = &self.hosts[node.0];
        let answer = host
            .ask(script)
            .inspect_err(|problem| self.doubt(problem.clone()))?;
        if answer == "early" {
            self.doubt(format!(
                "{host}: the store was running again before the fault ended"
            ));
        }
        Ok(())
    }

    pub(super) fn heal_store(&self, host: &Host) -> Result<(), String> {
        lock(&self.stores[host.node.0]).check(host)?;
        self.resume_store(host.node)?;
        self.start_store(host.node)
    }

    /// If this run has restarted the store, waits until the store opens its port.
    pub(super) fn until_listens(&self, host: &Host) -> Result<(), String> {
        if lock(&self.stores[host.node.0]).incarnation == 0 {
            return Ok(());
        }
        let within = self.target.recovery_deadline;
        let script = format!("fb_wait {} fb_listens", within.as_secs());
        host.run(&script, 2 * within + ANSWER_WITHIN).map(drop)
    }

    /// The systemd service that runs the store.
    pub(super) fn unit(&self, node: NodeId) -> Option<String> {
        let named = self.target.description.unit_of(node);
        let named = named.map(|unit| self.render(node, unit));
        let found = self.surveys[node.0].unit.clone();
        named.or(found.filter(|_| self.target.description.engine.is_none()))
    }

    /// The command that starts the store, as an administrator would type it.
    pub(super) fn start_command(&self, node: NodeId) -> Result<String, String> {
        if let Some(engine) = self.target.description.engine {
            let name = quote(&self.hosts[node.0].name);
            return Ok(format!("{} start {name}", engine.program()));
        }
        if let Some(unit) = self.unit(node) {
            return Ok(format!("systemctl start {}", quote(&unit)));
        }
        let Some(process) = self.target.description.processes(node).first() else {
            return Err(format!(
                "{}: faultbench would be unable to restart the store, because it is not the main \
                 process of a systemd service; set `unit`, add a [[process]] whose `command` \
                 starts the store, or remove kills and restarts from `allow`",
                self.hosts[node.0]
            ));
        };
        let user = process
            .user
            .as_deref()
            .map(|user| format!("runuser -u {} -- ", quote(user)));
        Ok(user.unwrap_or_default() + &self.command_line(node, &process.command, &[]))
    }

    fn start_script(&self, node: NodeId, store: &Store) -> Result<String, String> {
        let dependents = store
            .dependents
            .iter()
            .map(|unit| format!(" {}", quote(unit)));
        let dependents: String = dependents.collect();
        let start = self.start_command(node)?;
        Ok(match self.unit(node) {
            // Frequent kills would otherwise exceed the service's start limit.
            Some(unit) => format!(
                "systemctl reset-failed {}{dependents} 2>/dev/null; {start}{dependents} --no-block",
                quote(&unit)
            ),
            None if self.target.description.engine.is_some() => format!("{start} >/dev/null"),
            None => format!("fb_detach {start}"),
        })
    }
}
