//! The values of a node's placeholders.

use std::net::Ipv4Addr;
use std::path::Path;

use super::Options;
use super::description::Description;
use super::template::Template;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// The context in which a node's placeholders are expanded.
#[derive(Clone, Copy)]
pub struct Place<'a> {
    pub node: NodeId,
    /// The addresses of all nodes, indexed by node.
    pub addresses: &'a [Ipv4Addr],
    /// The nodes that a fault has removed from the cluster. Lists of peers omit them.
    pub removed: &'a [NodeId],
    /// The node's own directory.
    pub data: &'a Path,
    pub description: &'a Description,
    /// The values of the target's options, including defaults.
    pub options: &'a Options,
    pub run: &'a str,
}

impl Place<'_> {
    /// The value of a placeholder. `None` if the name is unknown.
    pub fn value(&self, name: &str) -> Option<String> {
        if let Some(list) = self.description.lists.get(name) {
            let nodes =
                NodeId::all(self.addresses.len()).filter(|node| !self.removed.contains(node));
            let entries = nodes.map(|node| Place { node, ..*self }.render(&list.each));
            let separator = list.separator.as_deref().unwrap_or(",");
            return Some(entries.collect::<Vec<_>>().join(separator));
        }
        self.common(name).or_else(|| {
            let chosen = self.options.get(name)?;
            let meaning = self.description.options.get(name)?.means.get(chosen);
            let meaning = meaning.map(|text| text.render(|name| self.common(name)));
            Some(meaning.unwrap_or_else(|| chosen.clone()))
        })
    }

    /// The value of a placeholder that is common to all targets.
    fn common(&self, name: &str) -> Option<String> {
        let nodes = self.addresses.len();
        Some(match name {
            "node" => self.node.to_string(),
            "n" => self.node.number().to_string(),
            "ip" => self.addresses[self.node.0].to_string(),
            "port" => self.description.port.to_string(),
            "peers" => self.peer_list(NodeId::all(nodes)),
            "others" => self.peer_list(NodeId::all(nodes).filter(|node| *node != self.node)),
            "first" => self.addresses[0].to_string(),
            "nodes" => nodes.to_string(),
            "quorum" => Topology::of(nodes).majority().to_string(),
            "data" => self.data.display().to_string(),
            "dir" => self.description.dir.display().to_string(),
            // An option named `run` or `host` takes precedence over the built-in placeholder.
            _ if self.options.contains_key(name) => return None,
            "run" => self.run.to_owned(),
            "host" => match self.description.nodes.hosts.get(self.node.0) {
                Some(host) => host.clone(),
                None => return self.common("ip"),
            },
            _ => return None,
        })
    }

    /// Expands the `peers` template for each node and joins the results with commas.
    fn peer_list(&self, nodes: impl Iterator<Item = NodeId>) -> String {
        let peer = |node: NodeId| {
            let place = Place { node, ..*self };
            // Expanding these placeholders inside the `peers` template would recurse forever.
            let alone = |name: &str| !["peers", "others"].contains(&name);
            let value = |name: &str| alone(name).then(|| place.value(name)).flatten();
            self.description.peers.render(value)
        };
        let members = nodes.filter(|node| !self.removed.contains(node));
        members.map(peer).collect::<Vec<_>>().join(",")
    }

    pub fn render(&self, text: &Template) -> String {
        text.render(|name| self.value(name))
    }
}
