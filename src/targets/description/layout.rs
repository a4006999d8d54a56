//! Lays out the nodes of a target with roles: their order, their names, and what each one runs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use faultbench_checkers::history::sorting::sort_few;

use super::container::Container;
use super::restart::Restart;
use super::role::{RoleTable, Stage};
use super::{ClientKind, Description, Nodes, Probe, ProcessKind};
use crate::plan::NODES_MAX;
use crate::targets::template::Template;
use crate::text::names;
use crate::topology::node::NodeId;
use crate::topology::role::Role;

const NAME_CHARS_MAX: usize = 63;
const DEFAULT_NETWORK: &str = "default";

/// One node of a target with roles.
#[derive(Debug, Clone)]
pub struct NodeKind {
    pub name: String,
    pub role: String,
    /// The node's place in its role, from 0.
    pub index: usize,
    /// The node has a table of its own, so it starts independently of the rest of its role.
    pub is_distinct: bool,
    pub processes: Vec<ProcessKind>,
    pub env: BTreeMap<String, Template>,
    /// What must have happened before its first start.
    pub after: Vec<(NodeId, Stage)>,
    pub once: bool,
    /// `None` unless the target or its suites say so.
    pub exempt: Option<bool>,
    pub restart: Restart,
    pub networks: Vec<String>,
    pub address: Option<Ipv4Addr>,
    pub aliases: Vec<String>,
    pub unit: Option<Template>,
    pub container: Option<Container>,
}

/// A role with the name and the settings of each of its nodes.
struct Expanded<'a> {
    name: &'a str,
    table: &'a RoleTable,
    nodes: Vec<(String, RoleTable)>,
    once: bool,
}

impl<'a> Expanded<'a> {
    fn of(name: &'a str, table: &'a RoleTable) -> Result<Expanded<'a>, String> {
        check_name(name)?;
        let count = match &table.nodes {
            None => 1,
            Some(_) if !table.node.is_empty() => {
                return Err("it has both `nodes` and `node` tables; remove `nodes`".to_owned());
            }
            Some(it) if it.min == it.max && (1..=NODES_MAX as usize).contains(&it.min) => it.min,
            Some(_) => return Err(format!("`nodes` must be a number from 1 to {NODES_MAX}")),
        };
        let mut nodes = Vec::new();
        for (node, own) in &table.node {
            let settings = check_name(node).and_then(|()| table.with(own));
            let settings = settings.map_err(|problem| format!("node {node}: {problem}"))?;
            nodes.push((node.clone(), settings));
        }
        // `db10` comes after `db9`.
        sort_few(&mut nodes, |(node, _)| node.len());
        if nodes.is_empty() {
            let named = |n| if count == 1 { name.to_owned() } else { format!("{name}-{n}") };
            nodes.extend((1..=count).map(|n| (named(n), table.clone())));
        }
        let once = BTreeSet::from_iter(nodes.iter().map(|(_, it)| it.once == Some(true)));
        if once.len() > 1 {
            return Err(
                "only some of its nodes have `once`; give those a role of their own".into(),
            );
        }
        Ok(Expanded {
            name,
            table,
            nodes,
            once: once.contains(&true),
        })
    }

    fn kind(&self, index: usize, has_hosts: bool) -> Result<NodeKind, String> {
        let (name, table) = &self.nodes[index];
        let (mut processes, container) = (table.processes()?, table.container()?);
        let lacks_process = processes.is_empty() && !has_hosts;
        if container.is_none() && (lacks_process || processes.iter().any(|p| p.command.is_empty()))
        {
            return Err("it needs a `command` or an `image`".to_owned());
        }
        if let Some(last) = processes.last_mut()
            && table.port.is_some()
            && container.is_none()
            && !(has_hosts || self.once)
        {
            let listens = Probe::Tcp(Template::of("{ip}:{port}"));
            last.ready.get_or_insert(listens);
        }
        let networks = table.networks.clone();
        let numbered = |alias: &String| alias.replace("{n}", &(index + 1).to_string());
        Ok(NodeKind {
            name: name.clone(),
            role: self.name.to_owned(),
            index,
            is_distinct: !self.table.node.is_empty(),
            processes,
            env: table.env.clone(),
            after: Vec::new(),
            once: self.once,
            exempt: self.table.exempt,
            restart: table.restart.unwrap_or_default(),
            networks: networks.unwrap_or_else(|| vec![DEFAULT_NETWORK.to_owned()]),
            address: table.address,
            aliases: table.aliases.iter().flatten().map(numbered).collect(),
            unit: table.unit.clone(),
            container,
        })
    }

    fn hosts(&self) -> &[String] {
        self.table.nodes.as_ref().map_or(&[], |nodes| &nodes.hosts)
    }
}

/// A name becomes a directory, a host name and a word of `--nemesis`.
fn check_name(name: &str) -> Result<(), String> {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if name == NodeId::CLIENTS.to_string() {
        Err(format!(
            "in faults, `{name}` means faultbench's own clients; choose another name"
        ))
    } else if name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(plain)
        && name.len() <= NAME_CHARS_MAX
    {
        Ok(())
    } else {
        Err(format!(
            "a name starts with a letter or digit, and has up to {NAME_CHARS_MAX} letters, digits \
             and any of `-_.`"
        ))
    }
}

impl Description {
    /// Fills in `layout` and `nodes`, and what the target takes from the role that serves clients.
    pub(super) fn lay_out(&mut self) -> Result<(), String> {
        if self.role.is_empty() {
            return match (&self.serves, self.nodes.max + self.nodes.default) {
                (Some(_), _) => Err("`serves` needs [role.NAME] tables".to_owned()),
                (_, 0) => {
                    Err("a target needs `nodes`, such as nodes = 3, or [role.NAME] tables".into())
                }
                _ => Ok(()),
            };
        }
        if self.nodes.max > 0 || !self.process.is_empty() || self.unit.is_some() {
            return Err(
                "with roles, `nodes`, `unit` and [[process]] belong into a role".to_owned(),
            );
        }
        self.expand_bucket()?;
        self.choose_serving_role()?;
        let roles = self.expanded()?;
        let hosts = Vec::from_iter(roles.iter().flat_map(Expanded::hosts).cloned());
        let mut layout = Vec::new();
        for role in &roles {
            let wrong = |problem: &str| format!("[role.{}]: {problem}", role.name);
            if role.hosts().is_empty() != hosts.is_empty() {
                return Err(wrong(
                    "other roles are on existing hosts; list its hosts in `nodes`",
                ));
            }
            for index in 0..role.nodes.len() {
                let kind = role.kind(index, !hosts.is_empty());
                layout.push(kind.map_err(|problem| wrong(&problem))?);
            }
        }
        check_nodes(&layout)?;
        let tables = roles.iter().flat_map(|role| &role.nodes);
        for (node, (_, table)) in tables.enumerate() {
            let wrong = |problem| format!("[role.{}]: `after`: {problem}", layout[node].role);
            layout[node].after = awaited(table, &layout).map_err(wrong)?;
        }
        check_order(&layout)?;
        let [default, min, max] = [layout.len(); 3];
        self.nodes = Nodes {
            default,
            min,
            max,
            hosts,
        };
        self.layout = layout;
        Ok(())
    }

    /// The roles in the order of their nodes.
    fn expanded(&self) -> Result<Vec<Expanded<'_>>, String> {
        let mut roles = Vec::new();
        for (name, table) in &self.role {
            let role = Expanded::of(name, table);
            roles.push(role.map_err(|problem| format!("[role.{name}]: {problem}"))?);
        }
        sort_few(&mut roles, |role| {
            let is_numbered = role.nodes[0].0.parse::<NodeId>().is_ok();
            (
                role.once,
                self.serves.as_deref() != Some(role.name),
                !is_numbered,
            )
        });
        let serves = self.serves.as_deref();
        if roles[0].once || serves.is_some_and(|name| name != roles[0].name) {
            return Err(
                "a role with `once` cannot serve clients; set `serves` to a role that \
                        keeps running"
                    .to_owned(),
            );
        }
        Ok(roles)
    }

    /// The serving role and the target share their `port` and `leader`.
    fn choose_serving_role(&mut self) -> Result<(), String> {
        let known = Vec::from_iter(self.role.keys().map(String::as_str));
        let has_client = self.client != ClientKind::Health;
        let name = match (&self.serves, &known[..]) {
            (Some(name), _) if known.contains(&&**name) => name.clone(),
            (Some(name), _) => {
                return Err(format!("`serves`: {}", names::missing("role", name, known)));
            }
            (None, [only]) => (*only).to_owned(),
            (None, _) if !has_client && self.port == 0 && self.leader.is_empty() => return Ok(()),
            (None, _) => {
                let known = known.join(", ");
                return Err(format!(
                    "set `serves` to the role that clients call: one of {known}"
                ));
            }
        };
        let role = self.role.entry(name.clone()).or_default();
        if role.port.is_some_and(|own| ![0, own].contains(&self.port))
            || role.leader.is_some() && !self.leader.is_empty()
        {
            return Err(format!(
                "[role.{name}] and the target both have a `port` or a `leader`; remove one"
            ));
        }
        role.port = role.port.or(Some(self.port).filter(|port| *port != 0));
        self.port = role.port.unwrap_or_default();
        self.leader = role.leader.clone().unwrap_or(self.leader.clone());
        self.serves = Some(name);
        Ok(())
    }

    /// The roles as a plan records them. Empty if all nodes are alike.
    pub fn roles(&self) -> Vec<Role> {
        let role = |nodes: &[NodeKind]| {
            let NodeKind { role, once, .. } = &nodes[0];
            let serves = self.serves.as_ref() == Some(role);
            let is_called = |other: &&NodeKind| {
                other.role != *role && !other.once && nodes.iter().any(|it| self.calls(it, other))
            };
            let called = self.layout.iter().filter(is_called);
            Role {
                name: role.clone(),
                nodes: nodes.iter().map(|node| node.name.clone()).collect(),
                serves_clients: !once && (serves || self.client == ClientKind::Health),
                has_leader: self.role[role].leader.is_some()
                    || serves && self.servers_have_leader(),
                once: *once,
                exempt: nodes[0].exempt == Some(true),
                calls: Vec::from_iter(BTreeSet::from_iter(called.map(|it| it.role.clone()))),
            }
        };
        let roles = self.layout.chunk_by(|a, b| a.role == b.role);
        roles.map(role).collect()
    }

    /// Whether a node waits for the other or has its address.
    fn calls(&self, node: &NodeKind, other: &NodeKind) -> bool {
        let mut after = node.after.iter();
        let is_named = |text: &Template| {
            let mut words = text
                .placeholders()
                .filter_map(|name| name.split('.').next());
            words.any(|word| word == other.role || word == other.name)
        };
        after.any(|(awaited, _)| self.layout[awaited.0].name == other.name)
            || node.templates().any(is_named)
    }
}

impl NodeKind {
    /// Whether it has none of the settings that only a local cluster can follow.
    pub(super) fn is_plain(&self) -> bool {
        let is_placed = self.address.is_some() || !self.aliases.is_empty();
        !(is_placed || self.once || self.restart != Restart::Never)
            && self.after.is_empty()
            && self.container.is_none()
    }

    pub(super) fn templates(&self) -> impl Iterator<Item = &Template> {
        let container = self.container.iter();
        let container = container.flat_map(|it| it.entrypoint.iter().flatten().chain([&it.image]));
        let processes = self.processes.iter().flat_map(ProcessKind::templates);
        processes
            .chain(self.env.values())
            .chain(&self.unit)
            .chain(container)
    }
}

fn check_nodes(layout: &[NodeKind]) -> Result<(), String> {
    if layout.len() > NODES_MAX as usize {
        let nodes = layout.len();
        return Err(format!(
            "the roles have {nodes} nodes, but the limit is {NODES_MAX}"
        ));
    }
    for (node, kind) in NodeId::all(layout.len()).zip(layout) {
        let (name, role) = (&kind.name, &kind.role);
        let is_twin = |other: &NodeKind| {
            other.name == *name && (other.index, &other.role) != (kind.index, role)
                || other.role == *name && other.role != *role
        };
        if let Some(other) = layout.iter().find(|other| is_twin(other)) {
            return Err(format!(
                "the name {name} is used in [role.{role}] and by [role.{}]; rename one",
                other.role
            ));
        }
        // Plans know nodes by their numbers, so `n2` must have one meaning.
        if name.parse().is_ok_and(|named: NodeId| named != node) {
            return Err(format!(
                "[role.{role}]: {name} would be node number {}; rename it, or let its role serve \
                 clients",
                node.number()
            ));
        }
    }
    Ok(())
}

fn awaited(table: &RoleTable, layout: &[NodeKind]) -> Result<Vec<(NodeId, Stage)>, String> {
    let mut all = Vec::new();
    for (name, stage) in table.after.iter().flat_map(|after| after.stages()) {
        // A node may have the name of its role.
        let is_node = layout.iter().any(|it| it.name == name);
        let is_meant = |it: &NodeKind| *if is_node { &it.name } else { &it.role } == name;
        let nodes = NodeId::all(layout.len()).filter(|node| is_meant(&layout[node.0]));
        let nodes = Vec::from_iter(nodes);
        let Some(first) = nodes.first() else {
            let known = BTreeSet::from_iter(layout.iter().flat_map(|it| [&*it.role, &*it.name]));
            return Err(names::missing("role", name, known));
        };
        if stage == Stage::Finished && !layout[first.0].once {
            return Err(format!("{name} never finishes; give it `once = true`"));
        }
        all.extend(nodes.into_iter().map(|node| (node, stage)));
    }
    Ok(all)
}

/// Fails if nodes would wait for each other.
fn check_order(layout: &[NodeKind]) -> Result<(), String> {
    let mut waiting = Vec::from_iter(NodeId::all(layout.len()));
    loop {
        let before = waiting.clone();
        waiting.retain(|node| {
            layout[node.0]
                .after
                .iter()
                .any(|(it, _)| before.contains(it))
        });
        if waiting.is_empty() {
            return Ok(());
        }
        if waiting == before {
            let names = Vec::from_iter(waiting.iter().map(|node| &*layout[node.0].name));
            let names = names.join(", ");
            return Err(format!(
                "`after` has a cycle, so these never start: {names}"
            ));
        }
    }
}

#[cfg(test)]
mod tests;
