//! The values of a node's placeholders.

use std::net::Ipv4Addr;
use std::path::Path;

use super::Options;
use super::description::{Description, NodeList};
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
            return Some(self.list(list, self.node));
        }
        let option = || {
            let chosen = self.options.get(name)?;
            let meaning = self.description.options.get(name)?.means.get(chosen);
            let meaning = meaning.map(|text| text.render(|name| self.common(name)));
            Some(meaning.unwrap_or_else(|| chosen.clone()))
        };
        self.common(name)
            .or_else(option)
            .or_else(|| self.of_role(name))
    }

    /// Lists this node's role for the `reader`, which may have another role.
    fn list(&self, list: &NodeList, reader: NodeId) -> String {
        let is_left_out =
            |node: &NodeId| self.removed.contains(node) || list.others && *node == reader;
        let nodes = self.role().filter(|node| !is_left_out(node));
        let entries = nodes.map(|node| Place { node, ..*self }.render(&list.each));
        Vec::from_iter(entries).join(list.separator.as_deref().unwrap_or(","))
    }

    /// The nodes of this node's role.
    fn role(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        let nodes = self.description.role_of(self.node, self.addresses.len());
        nodes.map(NodeId)
    }

    /// The value of a placeholder such as `{db}`, `{db-2}` or `{db.peers}`.
    fn of_role(&self, name: &str) -> Option<String> {
        let layout = &self.description.layout;
        let first_of = |role: &str| layout.iter().position(|it| it.role == role);
        if let Some(node) = layout
            .iter()
            .position(|it| it.name == name)
            .or(first_of(name))
        {
            return self.addresses.get(node).map(ToString::to_string);
        }
        let (role, part) = name.split_once('.')?;
        let node = NodeId(first_of(role)?);
        let first = Place { node, ..*self };
        match self.description.lists.get(part) {
            Some(list) => Some(first.list(list, self.node)),
            None => first.value(part),
        }
    }

    /// The value of a placeholder that is common to all targets.
    fn common(&self, name: &str) -> Option<String> {
        let (first, nodes) = (self.role().next()?, self.role().count());
        Some(match name {
            "node" => self.description.name_of(self.node),
            "n" => (self.node.0 - first.0 + 1).to_string(),
            "ip" => self.addresses.get(self.node.0)?.to_string(),
            "port" => self.description.port_of(self.node).to_string(),
            "peers" => self.peer_list(self.role()),
            "others" => self.peer_list(self.role().filter(|node| *node != self.node)),
            "first" => self.addresses.get(first.0)?.to_string(),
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
            self.description.peers_of(node).render(value)
        };
        let members = nodes.filter(|node| !self.removed.contains(node));
        members.map(peer).collect::<Vec<_>>().join(",")
    }

    pub fn render(&self, text: &Template) -> String {
        text.render(|name| self.value(name))
    }
}
