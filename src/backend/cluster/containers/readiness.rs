//! Decides when a container has come up.
//!
//! The entrypoint of a database first sets up its data with a private server, which passes health
//! checks. Two things tell the real server from it: others can reach its port, and it is there
//! when Docker would look.

use std::time::{Duration, Instant};

use super::super::Cluster;
use super::super::bring_up::Deadline;
use super::super::command::NotReady;
use crate::backend::images::Images;
use crate::host::container::open_ports;
use crate::host::image::Config;
use crate::targets::Target;
use crate::targets::description::Probe;
use crate::targets::description::container::{Container, HealthTimes};
use crate::targets::description::role::Stage;
use crate::targets::template::Template;
use crate::topology::node::NodeId;

/// The longest pause between the health checks of a first start. Some images ask for minutes.
const PAUSE_MAX: Duration = HealthTimes::INTERVAL;
/// After this time, a port that is not exposed will do. An option may have moved the server there.
const OTHER_PORT_AFTER: Duration = Duration::from_secs(5);

/// Completes each container's probe, its times and its ports with those of its image.
pub(in crate::backend::cluster) fn add_health_checks(target: &mut Target, images: &Images) {
    // Such a suite says itself when it is set up, and its services may exit.
    let has_suite = target
        .suite
        .as_ref()
        .is_some_and(|it| it.is_in_containers());
    for node in NodeId::all(target.description.layout.len()) {
        let image = images.of_node(target, node);
        let kind = &mut target.description.layout[node.0];
        let (Some(image), Some(container), Some(process)) =
            (image, &mut kind.container, kind.processes.first_mut())
        else {
            continue;
        };
        if let Some(words) = image
            .config
            .health_check()
            .filter(|_| process.ready.is_none())
        {
            let words = words.iter().map(|word| Template::literal(word));
            process.ready = Some(Probe::Command(words.collect()));
            container.health.get_or_insert_default();
        }
        let health = container
            .health
            .filter(|_| matches!(process.ready, Some(Probe::Command(_))));
        container.health = health.map(|it| it.or(image.config.health_times()));
        if kind.once || health.is_none() && (has_suite || process.ready.is_some()) {
            container.expose = None;
        } else if runs_its_server(container, &image.config) {
            container.expose.get_or_insert_with(|| image.config.ports());
        }
    }
}

/// An image's ports say nothing about another program in it, such as a client or a worker.
fn runs_its_server(container: &Container, image: &Config) -> bool {
    let first = container
        .command
        .iter()
        .flatten()
        .next()
        .map(|it| it.render(|_| None));
    let is_same = |word: &String| {
        let usual = image.cmd.as_deref().and_then(<[_]>::split_first);
        usual.is_some_and(|(program, rest)| program == word && rest.is_empty())
    };
    container.entrypoint.is_none() && first.is_none_or(|it| it.starts_with('-') || is_same(&it))
}

impl Cluster {
    pub(in crate::backend::cluster) fn exposed(&self, node: NodeId) -> &[u16] {
        let container = self.target.description.container(node);
        container
            .and_then(|it| it.expose.as_deref())
            .unwrap_or_default()
    }

    pub(in crate::backend::cluster) fn health_times(&self, node: NodeId) -> Option<HealthTimes> {
        self.target.description.container(node)?.health
    }

    fn open_ports(&self, node: NodeId) -> Vec<u16> {
        let pid = self.members[node.0].lock().first_pid();
        let ports = Vec::from_iter(pid.into_iter().flat_map(open_ports));
        self.members[node.0].lock().has_listened |= !ports.is_empty();
        ports
    }

    /// The probe of a container that has no other.
    pub(in crate::backend::cluster) fn listens(&self, node: NodeId) -> Result<(), NotReady> {
        let is_closed = self.containers.recipe(node).is_some() && self.open_ports(node).is_empty();
        match self.exposed(node).first().filter(|_| is_closed) {
            None => Ok(()),
            Some(port) => Err(NotReady::yet(format!(
                "it exposes port {port}, but accepts no connections from other nodes; if it is not \
                 meant to, set `healthcheck: {{ disable: true }}` or `ready = \"none\"`"
            ))),
        }
    }

    /// Like [`Cluster::until_serves`], for the node's first start.
    pub(in crate::backend::cluster) async fn until_up(
        &self,
        node: NodeId,
        process: usize,
        deadline: Deadline,
    ) -> Result<(), String> {
        self.await_process(node, process);
        self.until_port_opens(node, deadline).await?;
        let Some(times) = self.health_times(node) else {
            return self.until_serves(node, process, deadline).await;
        };
        let mut after = self
            .target
            .description
            .layout
            .iter()
            .flat_map(|it| &it.after);
        let is_awaited = after.any(|it| *it == (node, Stage::Ready));
        let mut checked = Duration::ZERO;
        while !deadline.has_passed() {
            let asked = times.pause(checked);
            let Some(pause) = asked.or(is_awaited.then_some(HealthTimes::INTERVAL)) else {
                break;
            };
            // An open port saves the wait, unless the file has timed the start of other services.
            let is_strict = is_awaited && asked.is_some();
            let due = checked + pause.min(PAUSE_MAX);
            while deadline.elapsed() < due && !deadline.has_passed() {
                self.check_no_exits()?;
                if !is_strict && !self.open_ports(node).is_empty() {
                    return self.until_serves(node, process, deadline).await;
                }
                deadline.pause().await;
            }
            if self
                .serves(node, process, &mut deadline.left())
                .await
                .is_ok()
            {
                return Ok(());
            }
            checked = deadline.elapsed();
        }
        self.until_serves(node, process, deadline).await
    }

    /// Leaves it to the probe to fail if no port opens.
    async fn until_port_opens(&self, node: NodeId, deadline: Deadline) -> Result<(), String> {
        let exposed = self.exposed(node);
        let mut opened = None;
        while let Some(port) = exposed.first() {
            let open = self.open_ports(node);
            opened = opened.or(Some(Instant::now())).filter(|_| !open.is_empty());
            let has_moved = opened.is_some_and(|it| it.elapsed() >= OTHER_PORT_AFTER);
            if has_moved || open.iter().any(|it| exposed.contains(it)) {
                break;
            }
            self.check_no_exits()?;
            if deadline.has_passed() {
                let name = self.topology.name(node);
                tracing::warn!(
                    "{name} has not opened port {port}; to save the wait, set `expose = []` in its role"
                );
                break;
            }
            deadline.pause().await;
        }
        Ok(())
    }
}
