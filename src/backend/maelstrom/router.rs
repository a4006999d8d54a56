//! Moves messages between clients, nodes and services, and reports the nodes' protocol errors.

mod lifecycle;

use std::collections::BTreeMap;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::Duration;

use faultbench_workloads::maelstrom::Kind;
use nix::poll::{PollFd, PollFlags, ppoll};
use serde_json::Value as Json;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::exact;
use super::journal::Journal;
use super::network::{Network, link_of};
use super::options::{Options, Output};
use super::program::{self, BUFFER_BYTES_MAX, Program};
use super::protocol::{Address, Message, Undeliverable, quoted};
use super::services::Services;
use crate::backend::log_watch::LogWatch;
use crate::host::clock::virtual_time::Timekeeper;
use crate::plan::Setting;
use crate::runner::client::CpuUse;
use crate::topology::PerNode;
use crate::topology::node::NodeId;
use crate::verdict::logs::failure::FailureOutput;
use crate::verdict::run_dir::RunDir;

/// Above this rate, we assume that the nodes are forwarding messages in a loop.
const MESSAGES_PER_S_MAX: u64 = 200_000;

/// Why a run cannot continue.
#[derive(Debug, Clone)]
pub enum Abort {
    /// A node crashed or broke the protocol.
    Node {
        problem: String,
        output: FailureOutput,
    },
    /// The run must start over in real time. Holds the reason.
    NeedsRealTime(String),
    Harness(String),
}

pub struct Router {
    /// `None` if the run uses real time. Declared first, so that it drops before the processes.
    pub time: Option<Timekeeper>,
    pub nodes: PerNode<Node>,
    pub network: Network,
    pub journal: Journal,
    /// Looked at in every round, because a thread could not keep up with the fast-forwarded clock.
    pub logs: Option<LogWatch>,
    /// The first reason to end the run.
    pub abort: Option<Abort>,
    /// The first warning of each kind.
    pub warnings: BTreeMap<&'static str, String>,
    services: Services,
    /// The `msg_id` of each client's pending request, and the channel for the reply.
    pending: BTreeMap<Address, (u64, oneshot::Sender<Message>)>,
    /// When the current second began, and how many messages had been sent by then.
    second: (Instant, u64),
    kind: Kind,
    options: Options,
    output: Output,
}

#[derive(Default)]
pub struct Node {
    dir: PathBuf,
    /// `None` while the node is down.
    program: Option<Program>,
    /// The setup request that the node has yet to answer, and the deadline for its reply.
    setup: Option<(lifecycle::Setup, Instant)>,
    /// The messages that arrived before the node's first start, with their numbers.
    early: Vec<(u64, Message)>,
    /// How many times the node has been started.
    pub starts: u64,
    pub is_paused: bool,
}

impl Node {
    pub fn cpu_use(&self) -> Option<CpuUse> {
        let [ran, waited] = self.program.as_ref()?.process.scheduling().ok()?;
        Some(CpuUse { ran, waited })
    }

    pub fn is_ready(&self) -> bool {
        self.program.is_some() && self.setup.is_none()
    }
}

impl Router {
    pub fn new(
        setting: &Setting,
        kind: Kind,
        options: &Options,
        dir: &RunDir,
        output: Output,
    ) -> Router {
        let node = |id: NodeId| Node {
            dir: dir.nodes().join(id.to_string()),
            ..Node::default()
        };
        let (time, abort) = match (!options.real_time).then(Timekeeper::new).transpose() {
            Ok(time) => (time, None),
            Err(refused) => (None, Some(Abort::NeedsRealTime(refused.to_string()))),
        };
        Router {
            time,
            nodes: PerNode::new(setting.topology(), node),
            network: Network::new(setting, options),
            journal: Journal::new(dir.path(), output),
            logs: None,
            abort,
            warnings: BTreeMap::new(),
            services: Services::new(setting.seed),
            pending: BTreeMap::new(),
            second: (Instant::now(), 0),
            kind,
            options: options.clone(),
            output,
        }
    }

    /// Ends the run with the error "{sender} {problem}".
    pub fn blame(&mut self, sender: Address, problem: &str) {
        self.abort.get_or_insert_with(|| {
            let mut problem = format!("{sender} {problem}");
            // Nodes log every message, so their last lines are seldom about the failure.
            let mut output = FailureOutput {
                lines: Vec::new(),
                is_cut_short: true,
            };
            if let Address::Node(node) = sender {
                output.lines = program::stderr_lines(&self.nodes[node].dir);
                problem += &program::stderr_excerpt(&self.nodes[node].dir, &output.lines);
            }
            Abort::Node { problem, output }
        });
    }

    /// Sends a client's request. Returns `None` if the node is down or still starting.
    pub fn request(
        &mut self,
        client: Address,
        node: NodeId,
        msg_id: u64,
        mut body: Json,
    ) -> Option<oneshot::Receiver<Message>> {
        self.nodes[node].is_ready().then(|| {
            let (sender, receiver) = oneshot::channel();
            self.pending.insert(client, (msg_id, sender));
            body["msg_id"] = msg_id.into();
            self.send(Message::new(client, Address::Node(node), body));
            receiver
        })
    }

    fn send(&mut self, message: Message) {
        let id = self.journal.sent(&message);
        if self.second.0.elapsed() >= Duration::from_secs(1) {
            self.second = (Instant::now(), id);
        } else if id - self.second.1 > MESSAGES_PER_S_MAX {
            self.abort.get_or_insert_with(|| {
                let problem = format!(
                    "the nodes sent more than {MESSAGES_PER_S_MAX} messages within a second, such as \
                     {}. Check that they do not forward messages in a loop",
                    quoted(&message.line)
                );
                let output = FailureOutput::default();
                Abort::Node { problem, output }
            });
        }
        self.network.send(id, message);
    }

    pub fn deliver(&mut self) {
        while let Some((id, message)) = self.network.take_due() {
            let dropped = self.reason_to_drop(&message);
            self.journal.arrived(id, &message, dropped);
            match message.to {
                _ if dropped.is_some() => {}
                Address::Client(_) => self.deliver_reply(message),
                Address::Node(node) if self.nodes[node].starts == 0 => {
                    self.nodes[node].early.push((id, message));
                }
                Address::Node(node) => self.deliver_to_node(node, id, &message),
                Address::Service(service) => {
                    let request = exact::body(&message);
                    let reply = self.services.serve(service, message.reply_to, &request);
                    let mut reply = Message::new(message.to, message.reply_to, reply);
                    exact::restore(&mut reply);
                    self.send(reply);
                }
            }
        }
        self.flush();
    }

    /// Writes pending input to the nodes. Returns whether anything was written.
    pub fn flush(&mut self) -> bool {
        let mut has_written = false;
        for program in self
            .nodes
            .iter_mut()
            .filter_map(|(_, node)| node.program.as_mut())
        {
            if program.flush() {
                has_written = true;
                if let Some(time) = &mut self.time {
                    time.note_input(program.process.pid());
                }
            }
        }
        has_written
    }

    fn reason_to_drop(&mut self, message: &Message) -> Option<&'static str> {
        let Address::Node(node) = message.to else {
            return None;
        };
        let (node, link) = (&self.nodes[node], link_of(message));
        if let Some(link) = link.filter(|link| self.network.drops(*link)) {
            return Some(if self.network.is_cut(link) { "partition" } else { "loss" });
        }
        // Nodes do not expect requests from their peers until setup has finished.
        let is_request = link.is_some() && message.body["in_reply_to"].is_null();
        let is_restarting = node.starts > 1 && node.setup.is_some();
        (node.program.is_none() && node.starts > 0 || is_restarting && is_request)
            .then_some("node down")
    }

    fn deliver_to_node(&mut self, node: NodeId, id: u64, message: &Message) {
        let Node {
            program: Some(program),
            is_paused,
            ..
        } = &mut self.nodes[node]
        else {
            return;
        };
        let start = if message.has_id { "{".to_owned() } else { format!("{{\"id\":{id},") };
        for part in [&start, &message.line[1..], "\n"] {
            program.input.extend(part.as_bytes());
        }
        if program.input.len() > BUFFER_BYTES_MAX && !*is_paused {
            let problem = format!(
                "left more than {BUFFER_BYTES_MAX} bytes unread on stdin. A node must keep \
                 reading stdin while it waits for a reply"
            );
            self.blame(message.to, &problem);
        }
    }

    fn deliver_reply(&mut self, reply: Message) {
        let (from, line) = (reply.from, || quoted(&reply.line));
        let Some(in_reply_to) = reply.body["in_reply_to"].as_u64() else {
            if reply.kind().ends_with("_ok") || reply.kind() == "error" {
                let problem = format!(
                    "sent a reply without a numeric `in_reply_to`: {}. Copy the request's `msg_id` to \
                     `in_reply_to` in the body",
                    line()
                );
                return self.blame(from, &problem);
            }
            let warning = || {
                format!(
                    "{from} sent a client a message without `in_reply_to`, so it was ignored: {}",
                    line()
                )
            };
            self.warnings.entry("unasked").or_insert_with(warning);
            return;
        };
        if let (Address::Node(node), Address::SETUP) = (from, reply.to) {
            return self.continue_setup(node, in_reply_to, &reply);
        }
        match self.pending.remove(&reply.to) {
            // The send fails harmlessly if the client has timed out.
            Some((msg_id, channel)) if msg_id == in_reply_to => drop(channel.send(reply)),
            Some((msg_id, channel)) => {
                let warning = || {
                    format!(
                        "{from} sent a reply whose `in_reply_to` is not the pending `msg_id` {msg_id}, so it was ignored: {}",
                        line()
                    )
                };
                self.warnings.entry("unmatched").or_insert_with(warning);
                self.pending.insert(reply.to, (msg_id, channel));
            }
            None => {}
        }
    }

    /// Waits up to `timeout` of real time for the nodes to write messages, and routes them. Returns
    /// whether there was any output.
    pub fn collect(&mut self, timeout: Duration) -> bool {
        let running = self.nodes.iter().filter_map(|(id, node)| {
            let stdout = node.program.as_ref()?.stdout.as_fd();
            Some((id, PollFd::new(stdout, PollFlags::POLLIN)))
        });
        let (ids, mut pipes): (Vec<_>, Vec<_>) = running.unzip();
        let polled = ppoll(&mut pipes, Some(timeout.into()), None);
        let ready = ids
            .into_iter()
            .zip(pipes)
            .filter(|(_, pipe)| pipe.any() == Some(true));
        let ready: Vec<NodeId> = ready.map(|(id, _)| id).collect();
        self.logs.iter_mut().for_each(LogWatch::look);
        self.print_logs();
        ready.into_iter().for_each(|node| self.collect_from(node));
        polled != Ok(0)
    }

    fn print_logs(&mut self) {
        for (id, node) in self.nodes.iter_mut().take_while(|_| self.output.log_stderr) {
            for line in node.program.iter_mut().flat_map(Program::new_log_lines) {
                errln!("{}: {line}", id);
            }
        }
    }

    fn collect_from(&mut self, node: NodeId) {
        let Some(program) = &mut self.nodes[node].program else {
            return;
        };
        let lines = program.read_lines();
        let (is_closed, partial_bytes) = (program.has_closed_stdout, program.partial_line.len());
        // This read may have unblocked a node whose stdout pipe was full.
        if let Some(time) = self
            .time
            .as_mut()
            .filter(|_| lines.len() + partial_bytes >= libc::PIPE_BUF / 2)
        {
            time.note_input(program.process.pid());
        }
        for line in lines.lines() {
            match Message::parse(line, node, &self.nodes.topology) {
                Ok(message) => self.send(message),
                Err(Undeliverable::Malformed(problem)) => {
                    return self.blame(Address::Node(node), &problem);
                }
                Err(Undeliverable::UnknownDestination(problem)) => {
                    self.warnings
                        .entry("destination")
                        .or_insert(format!("{node} {problem}"));
                }
            }
        }
        if is_closed {
            self.report_exit(node);
        } else if partial_bytes > BUFFER_BYTES_MAX {
            let problem = format!(
                "wrote a line of more than {BUFFER_BYTES_MAX} bytes. End each message with a newline"
            );
            self.blame(Address::Node(node), &problem);
        }
    }
}
