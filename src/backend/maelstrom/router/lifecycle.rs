//! Starts, initializes, pauses and kills nodes.

use std::collections::BTreeMap;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use faultbench_workloads::maelstrom::Kind;
use serde_json::json;
use tokio::time::Instant;

use super::{Abort, Router};
use crate::backend::maelstrom::program::Program;
use crate::backend::maelstrom::protocol::{Address, Message, quoted};
use crate::faults::testbed::Pause;
use crate::topology::node::NodeId;

/// How long a node may take to answer a setup request, as in Maelstrom.
const SETUP_WITHIN: Duration = Duration::from_secs(10);

/// The requests that a node gets after each start, numbered by their `msg_id`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Setup {
    Init = 1,
    Topology = 2,
}

impl Setup {
    fn name(self) -> &'static str {
        match self {
            Setup::Init => "init",
            Setup::Topology => "topology",
        }
    }
}

impl Router {
    /// Starts a node if it is down. A failure ends the run.
    pub fn start(&mut self, id: NodeId) {
        let node = &mut self.nodes[id];
        if node.program.is_some() || self.abort.is_some() {
            return;
        }
        let program = match Program::start(&self.options, &node.dir) {
            Ok(program) => node.program.insert(program),
            Err(error) => {
                self.abort = Some(Abort::Harness(format!("cannot start {id}: {error}")));
                return;
            }
        };
        node.starts += 1;
        if let Some(time) = &mut self.time
            && let Err(refused) = time.adopt(program.process.pid())
        {
            self.abort = Some(Abort::NeedsRealTime(refused.to_string()));
        }
        self.request_setup(id, Setup::Init);
        for (number, message) in std::mem::take(&mut self.nodes[id].early) {
            self.deliver_to_node(id, number, &message);
        }
    }

    /// Sends a setup request. It bypasses the network, so that `init` is a process's first message.
    fn request_setup(&mut self, id: NodeId, setup: Setup) {
        let nodes = &self.nodes.topology;
        let mut body = match setup {
            Setup::Init => json!({"node_id": id, "node_ids": Vec::from_iter(nodes.nodes())}),
            Setup::Topology => {
                let entry = |node| (node, self.options.topology.neighbors(node, nodes.size()));
                json!({"topology": BTreeMap::from_iter(nodes.nodes().map(entry))})
            }
        };
        body["type"] = setup.name().into();
        body["msg_id"] = (setup as u64).into();
        self.nodes[id].setup = Some((setup, Instant::now() + SETUP_WITHIN));
        let request = Message::new(Address::SETUP, Address::Node(id), body);
        let number = self.journal.sent(&request);
        self.journal.arrived(number, &request, None);
        self.deliver_to_node(id, number, &request);
    }

    pub(super) fn continue_setup(&mut self, id: NodeId, in_reply_to: u64, reply: &Message) {
        let Some((setup, _)) = self.nodes[id].setup else {
            return;
        };
        let (name, msg_id) = (setup.name(), setup as u64);
        let is_ok = in_reply_to == msg_id && reply.kind().strip_suffix("_ok") == Some(name);
        match setup {
            Setup::Init if is_ok && self.kind == Kind::Broadcast => {
                self.request_setup(id, Setup::Topology)
            }
            _ if is_ok => self.nodes[id].setup = None,
            // Ignore a second `init_ok`: both the node's library and its own code may reply.
            Setup::Topology if reply.kind() == "init_ok" => {}
            _ => {
                let problem = format!(
                    "answered `{name}` with {}. Expected the type `{name}_ok` and `in_reply_to` {msg_id}",
                    quoted(&reply.line)
                );
                self.blame(reply.from, &problem);
            }
        }
    }

    /// Ends the run if a setup request has timed out. Otherwise, returns the next deadline.
    pub fn check_setup(&mut self) -> Option<Instant> {
        let running = self.nodes.iter().filter(|(_, node)| !node.is_paused);
        let waiting =
            running.filter_map(|(id, node)| Some((id, node.setup?, node.program.as_ref()?)));
        let (id, (setup, deadline), program) =
            waiting.min_by_key(|(_, (_, deadline), _)| *deadline)?;
        if deadline <= Instant::now() {
            let advice = match String::from_utf8_lossy(&program.partial_line).as_ref() {
                "" => {
                    "Reply to the request's `src`, and flush stdout after each message".to_owned()
                }
                text => format!("Its output {} lacks a final newline", quoted(text)),
            };
            let name = setup.name();
            let problem = format!(
                "did not answer `{name}` with `{name}_ok` within {SETUP_WITHIN:?}. {advice}"
            );
            self.blame(Address::Node(id), &problem);
        }
        Some(deadline)
    }

    /// Returns `None` if the node was down.
    pub fn kill(&mut self, id: NodeId) -> Result<Option<ExitStatus>, String> {
        let node = &mut self.nodes[id];
        let Some(mut program) = node.program.take() else {
            return Ok(None);
        };
        (node.setup, node.is_paused) = (None, false);
        if let Some(time) = &mut self.time {
            time.kill(program.process.pid());
        }
        let killed = program
            .process
            .kill()
            .map_err(|error| format!("cannot kill {id}: {error}"))?;
        Ok(Some(killed.status))
    }

    pub(super) fn report_exit(&mut self, id: NodeId) {
        let problem = match self.kill(id) {
            Ok(Some(status)) if status.success() => {
                "exited before the test ended. A node must keep reading stdin".to_owned()
            }
            Ok(Some(status)) if status.signal() != Some(libc::SIGKILL) => {
                format!("crashed ({status})")
            }
            _ => "closed its stdout or was killed before the test ended".to_owned(),
        };
        self.blame(Address::Node(id), &problem);
    }

    /// Returns `None` if the node is down or already paused.
    pub fn pause(&mut self, id: NodeId) -> Result<Option<Pause>, String> {
        let node = &mut self.nodes[id];
        let Some(Program { process, .. }) = node.program.as_mut().filter(|_| !node.is_paused)
        else {
            return Ok(None);
        };
        let (processes, threads) = match &mut self.time {
            Some(time) => time.pause(process.pid()),
            None => {
                let stopped = process
                    .pause()
                    .map_err(|error| format!("cannot pause {id}: {error}"))?;
                (stopped.processes, stopped.threads)
            }
        };
        node.is_paused = true;
        Ok(Some(Pause {
            incarnation: node.starts,
            processes,
            threads,
        }))
    }

    pub fn resume(&mut self, id: NodeId) -> Result<(), String> {
        let node = &mut self.nodes[id];
        let Some(Program { process, .. }) = node.program.as_mut().filter(|_| node.is_paused) else {
            return Ok(());
        };
        if let Some(time) = &mut self.time {
            time.resume(process.pid());
        } else {
            process
                .resume()
                .map_err(|error| format!("cannot resume {id}: {error}"))?;
        }
        node.is_paused = false;
        node.setup = node
            .setup
            .map(|(setup, _)| (setup, Instant::now() + SETUP_WITHIN));
        Ok(())
    }
}
