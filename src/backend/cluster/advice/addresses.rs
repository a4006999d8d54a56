//! Notices nodes that listen where their clients or peers do not look for them.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use toml::Value;

use super::super::Cluster;
use super::Advice;
use crate::targets::description::Probe;
use crate::targets::description::named_ports::{addresses_in, client_ports};
use crate::topology::node::NodeId;

/// What a node listens at, and what the target file says about it.
struct Listening {
    name: String,
    sockets: Vec<SocketAddrV4>,
    words: Vec<String>,
    expected: u16,
    /// The client port that its command seems to name.
    named: Option<u16>,
}

impl Listening {
    fn has(&self, port: u16) -> bool {
        self.sockets.iter().any(|socket| socket.port() == port)
    }

    fn is_only_local(&self, port: u16) -> bool {
        let mut at_port = self.sockets.iter().filter(|socket| socket.port() == port);
        self.has(port) && at_port.all(|socket| socket.ip().is_loopback())
    }

    fn ports(&self) -> BTreeSet<u16> {
        self.sockets.iter().map(SocketAddrV4::port).collect()
    }

    fn has_other_port(&self) -> bool {
        !self.sockets.is_empty() && !self.has(self.expected)
    }

    /// A node that has not started has only its command to go by.
    fn likely_port(&self) -> Option<u16> {
        if self.has(self.expected) {
            Some(self.expected)
        } else if self.sockets.is_empty() {
            self.named
        } else {
            let named = self.named.filter(|port| self.has(*port));
            named.or(self.ports().first().copied())
        }
    }
}

impl Cluster {
    fn listening(&self) -> Vec<Listening> {
        let servers = Vec::from_iter(self.topology.servers());
        let commands = Vec::from_iter(servers.iter().map(|node| self.words_of(*node)));
        let named = client_ports(&commands);
        let of = |(node, words): (NodeId, Vec<String>)| Listening {
            name: self.topology.name(node),
            sockets: self.fabric.listeners(node).unwrap_or_default(),
            words,
            expected: self.target.description.port_of(node),
            named: named.get(node.0).copied().flatten(),
        };
        servers.into_iter().zip(commands).map(of).collect()
    }

    /// Whether the node has opened its client port, but where the target file does not say.
    pub(in super::super) fn listens_elsewhere(&self, node: NodeId, process: usize) -> bool {
        let description = &self.target.description;
        // Any other probe may be waiting for something else. The script of a [[process]] may
        // prepare its data with a server that listens elsewhere.
        let probe = &description.processes(node)[process].ready;
        let waits_for_port = matches!(probe, Some(Probe::Tcp(_) | Probe::Http(_)));
        if !self.takes_advice() || !waits_for_port || description.commands.is_empty() {
            return false;
        }
        self.listening().get(node.0).is_some_and(|own| {
            let is_named = own.expected == 0 || own.named.is_some_and(|port| own.has(port));
            own.is_only_local(own.expected) && !description.shares_localhost()
                || own.has_other_port() && is_named
        })
    }

    pub(super) fn advice_on_addresses(&self) -> Vec<Advice> {
        let nodes = self.listening();
        let ports = self.advice_on_ports(&nodes);
        self.advice_on_localhost(&nodes)
            .into_iter()
            .chain(ports)
            .collect()
    }

    fn advice_on_localhost(&self, nodes: &[Listening]) -> Option<Advice> {
        if self.target.description.shares_localhost() {
            return None;
        }
        let is_hidden = |node: &Listening| {
            let port = node
                .likely_port()
                .filter(|port| node.is_only_local(*port))?;
            if node.expected == 0 && self.target.description.commands.is_empty() {
                return None;
            }
            Some(format!(
                "{} listens on port {port} only at localhost",
                node.name
            ))
        };
        let calls_localhost = |node: &Listening| {
            let mut called = node.words.iter().flat_map(|word| addresses_in(word));
            let (host, port) = called.find(|(host, port)| {
                ["localhost", "127.0.0.1"].contains(host)
                    && !node.sockets.is_empty()
                    && !node.has(*port)
                    && nodes.iter().any(|other| other.has(*port))
            })?;
            Some(format!(
                "{} looks for another node at {host}:{port}",
                node.name
            ))
        };
        let reason = nodes.iter().find_map(is_hidden);
        Some(Advice {
            reason: reason.or_else(|| nodes.iter().find_map(calls_localhost))?,
            key: "localhost".to_owned(),
            value: true.into(),
        })
    }

    fn advice_on_ports(&self, nodes: &[Listening]) -> Option<Advice> {
        let description = &self.target.description;
        let wrong = nodes.iter().find(|node| node.has_other_port())?;
        if !description.role.is_empty() || !description.client_needs_port() {
            return None;
        }
        let usual = wrong.likely_port()?;
        let port_of = |node: &Listening| node.likely_port().unwrap_or(usual);
        let ports = Vec::from_iter(nodes.iter().map(port_of));
        let open = Vec::from_iter(wrong.ports().iter().map(u16::to_string)).join(" and ");
        let reason = match wrong.expected {
            0 => format!(
                "the target has no port, and {} listens on {open}",
                wrong.name
            ),
            expected => format!("{} listens on port {open}, not on {expected}", wrong.name),
        };
        let (key, value) = if description.ports.is_empty() && ports.iter().all(|p| *p == usual) {
            ("port", Value::from(i64::from(usual)))
        } else if ports.len() == description.nodes.max {
            (
                "ports",
                Vec::from_iter(ports.into_iter().map(i64::from)).into(),
            )
        } else {
            return None;
        };
        let key = key.to_owned();
        Some(Advice { reason, key, value })
    }
}
