//! Runs a user's command inside a node, such as a client, a shell or a debugger.

use std::os::fd::OwnedFd;

use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::host::process::Process;
use crate::targets::template::Template;
use crate::topology::node::NodeId;

/// The placeholders that a command also finds in its environment, as in `FAULTBENCH_IP`.
const EXPORTED: [&str; 6] = ["node", "ip", "port", "peers", "data", "pid"];

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Exec {
    /// The program and its arguments. They may have the target's placeholders, and `{pid}`.
    pub argv: Vec<String>,
    /// Variables in addition to the node's own, such as `TERM`.
    pub env: Vec<(String, String)>,
    /// Run a program of this machine as root of the sandbox, outside the node's container and user.
    pub outside: bool,
}

impl Cluster {
    /// Starts a command in the node's network, clock, data directory, user and container. The node
    /// may be down. If the first of the `streams` is a terminal that no session has, it becomes the
    /// controlling terminal. Works on any thread.
    pub fn exec(
        &self,
        node: NodeId,
        exec: &Exec,
        streams: [OwnedFd; 3],
    ) -> Result<Process, String> {
        let name = self.topology.name(node);
        let member = self.members.get(node.0);
        let member = member.ok_or_else(|| format!("there is no node {name}"))?;
        let container = self
            .target
            .description
            .container(node)
            .filter(|_| !exec.outside);
        let inside = container.map(|it| 1 + i32::from(it.launch.has_init));
        let pid = member.lock().main_pid().map(|pid| inside.unwrap_or(pid));
        let place = self.place(node);
        let value = |placeholder: &str| match placeholder {
            "pid" => pid.map(|pid| pid.to_string()),
            other => Some(
                self.target
                    .render(&Template::of(&format!("{{{other}}}")), &place),
            ),
        };
        let words = Vec::from_iter(exec.argv.iter().map(|word| Template::of(word)));
        if pid.is_none() && words.iter().any(|word| word.names(&["pid"])) {
            return Err(format!("{name} is down, so {{pid}} has no value"));
        }
        let expanded = |word: &Template| Template::literal(&word.render(value));
        let argv = Vec::from_iter(words.iter().map(expanded));
        let mut task = match exec.outside {
            true => self.task_on_host(node, &argv)?,
            false => self.task(node, &argv)?,
        };
        if !exec.outside && !self.target.description.processes(node).is_empty() {
            task.user = self.user(node, 0)?;
        }
        for placeholder in EXPORTED {
            let variable = format!("FAULTBENCH_{}", placeholder.to_uppercase());
            task.set_env(&variable, &value(placeholder).unwrap_or_default());
        }
        for (variable, value) in &exec.env {
            task.set_env(variable, value);
        }
        let started = task.start_with_streams(streams);
        started.map_err(|error| format!("{name}: {error}"))
    }

    /// The ids that the controller sees for the node's processes. Each process of the target file
    /// is followed by its descendants. Empty if the node is down.
    pub fn pids(&self, node: NodeId) -> Result<Vec<i32>, String> {
        let member = self.members.get(node.0);
        member.map_or(Ok(Vec::new()), |member| member.lock().pids())
    }
}
