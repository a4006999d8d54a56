//! The places at which a request can strike in a certain cluster.

use super::Request;
use crate::faults::choice::{CHOICES, NodeChoice, choice_named};
use crate::faults::in_place::Members;
use crate::faults::places::{Aim, Places, Unresolved};
use crate::faults::selector::NodeSelector;
use crate::faults::{GROW, REPLACE, SHRINK, Scope, Strength};
use crate::topology::node::NodeId;
use crate::topology::{Role, Topology};

impl Request {
    /// The meaning of the places that the request names. `None` if it names none.
    pub(super) fn aim(&self, topology: &Topology) -> Result<Option<Aim>, String> {
        let scope = self.family.strikes;
        let aim = self.on.as_ref().map(|places| places.aim(scope, topology));
        let name = match aim.transpose() {
            Ok(aim) => return Ok(aim),
            Err(Unresolved::Invalid(problem)) => return Err(format!("{self}: {problem}")),
            Err(Unresolved::Unknown(name)) => name,
        };
        let family = self.family.name;
        let modes = self.family.modes.iter().map(|mode| mode.name);
        let choices = CHOICES.iter().filter(|choice| choice.suits(scope));
        let known = modes.chain(choices.map(|choice| choice.name));
        let known = Vec::from_iter(known.filter(|name| !name.is_empty())).join(", ");
        let roles = topology.roles().iter().filter(|role| !role.once);
        let roles = Vec::from_iter(roles.map(|role| &*role.name)).join(", ");
        Err(
            match topology.nodes().next_back().filter(|_| !roles.is_empty()) {
                None => format!(
                    "{family} has no mode or selector named {name:?}; use one of {known}, or nodes \
                 such as n1+n3"
                ),
                Some(last) => format!(
                    "{family} has no mode, selector or role named {name:?}; use a role ({roles}), a \
                 node such as {}, or one of {known}",
                    topology.name(last)
                ),
            },
        )
    }

    /// Whether the request leaves its role open, or names the role of this node.
    pub fn may_hit(&self, topology: &Topology, node: NodeId) -> bool {
        let role = topology.role_of(node);
        match self.aim(topology) {
            Ok(Some(Aim::Choice(_, Some(name)))) => role.is_some_and(|role| role.name == name),
            Ok(Some(Aim::Named(on))) => on.named().iter().any(|it| topology.role_of(*it) == role),
            _ => true,
        }
    }

    /// The places that are possible in this cluster.
    pub(super) fn aims(&self, members: Members<'_>) -> Result<Vec<Aim>, String> {
        let topology = members.nodes;
        let (mut choices, role) = match self.aim(topology)? {
            None if self.is_of(&GROW) && topology.servers().count() > 1 => {
                let last = NodeSelector::Nodes(Vec::from_iter(topology.servers().last()));
                return Ok(vec![Aim::Named(last)]);
            }
            None | Some(Aim::Choice(..)) if self.is_of(&GROW) => {
                return Err(
                    "grow needs a spare node; in a cluster of two or more nodes, write `grow` to \
                     use the last node, or name the spares, as in `grow:n4+n5`"
                        .to_owned(),
                );
            }
            Some(Aim::Choice(choice, role)) => (vec![choice], role),
            Some(Aim::Named(selector)) => {
                for node in selector.named() {
                    let there = topology.check(node);
                    there.map_err(|problem| format!("{self} names {node}, but {problem}"))?;
                }
                return Ok(vec![Aim::Named(selector)]);
            }
            None => {
                let usual = self.family.usual.iter();
                (usual.filter_map(|name| choice_named(name)).collect(), None)
            }
        };
        // Only an explicit request for a role can leave the list empty, because the defaults always
        // include a choice that needs no leader.
        choices.retain(|choice| !(members.leaderless && choice.needs_leader()));
        if choices.is_empty() {
            return Err(format!(
                "{self} needs a target that reports its leader; give its file a `leader` command. \
                 If its followers refuse writes, `faultbench probe FILE --update` is enough"
            ));
        }
        if !topology.roles().is_empty() {
            return self.aims_at_roles(topology, &choices, role.as_deref());
        }
        let (scope, nodes) = (self.family.strikes, topology.size());
        let least = choices.iter().map(|choice| choice.nodes_min(scope)).min();
        choices.retain(|choice| choice.nodes_min(scope) <= nodes);
        match least {
            Some(least) if choices.is_empty() => Err(format!(
                "{self} needs at least {least} nodes, but this cluster has {nodes}"
            )),
            _ => Ok(Vec::from_iter(
                choices.into_iter().map(|it| Aim::Choice(it, None)),
            )),
        }
    }

    /// Makes each choice in each role that it fits. By default, link faults also separate roles.
    fn aims_at_roles(
        &self,
        topology: &Topology,
        choices: &[&'static NodeChoice],
        asked: Option<&str>,
    ) -> Result<Vec<Aim>, String> {
        let scope = self.family.strikes;
        let is_wanted = |role: &Role| match asked {
            Some(asked) => role.name == asked,
            None if self.needs_servers() => role.name == topology.roles()[0].name,
            None => !role.exempt,
        };
        let spans_roles =
            |choice: &NodeChoice| asked.is_none() && choice.spans_roles() && !self.needs_servers();
        let mut aims = Vec::new();
        for role in topology
            .roles()
            .iter()
            .filter(|it| !it.once && is_wanted(it))
        {
            let fits = |choice: &&&'static NodeChoice| {
                let is_possible = choice.nodes_min <= role.nodes.len()
                    && (role.has_leader || !choice.needs_leader())
                    && (scope == Scope::Nodes || topology.size() > 1);
                is_possible && !spans_roles(choice)
            };
            let within = |choice: &&'static _| Aim::Choice(choice, Some(role.name.clone()));
            aims.extend(choices.iter().filter(fits).map(within));
        }
        let spanning = choices.iter().filter(|choice| spans_roles(choice));
        aims.extend(spanning.map(|choice| Aim::Choice(choice, None)));
        if self.on.is_none() && scope == Scope::Links {
            for text in topology.borders() {
                aims.extend(Places::Named(text).aim(scope, topology).ok());
            }
        }
        let (least, leader) = (choices[0].nodes_min(scope), choices[0].needs_leader());
        let leader = if leader { " and a `leader` command" } else { "" };
        match aims.is_empty() {
            true => Err(format!(
                "{self} needs a role with at least {least} nodes{leader}"
            )),
            false => Ok(aims),
        }
    }

    /// Whether the fault uses the target's own commands, which are written for the serving role.
    fn needs_servers(&self) -> bool {
        matches!(self.mode().strength, Strength::Commands)
            || [&REPLACE, &SHRINK].iter().any(|family| self.is_of(family))
    }
}
