//! The part of a `--nemesis` entry that says where a fault strikes.
//!
//! ```text
//! leader   leader@db   n1+n3   cache+db-2   n1>n2+n3>n1   app>db   app/db   clients/lb
//! ```

use std::fmt;

use rand_chacha::ChaCha8Rng;

use super::Scope;
use super::choice::{NodeChoice, choice_named};
use super::in_place::InPlace;
use super::link::{Link, one_way};
use super::selector::NodeSelector;
use crate::topology::Topology;
use crate::topology::node::NodeId;

/// Places as the user wrote them. Their meaning depends on the cluster.
#[derive(Debug, Clone)]
pub enum Places {
    /// With the role to choose in, if one was given.
    Choice(&'static NodeChoice, Option<String>),
    Named(String),
}

/// Places in a certain cluster.
#[derive(Debug, Clone)]
pub enum Aim {
    /// With the role to choose in; `None` chooses among all nodes.
    Choice(&'static NodeChoice, Option<String>),
    Named(NodeSelector),
}

/// Why names have no meaning in a cluster.
pub enum Unresolved {
    Unknown(String),
    Invalid(String),
}

impl From<&'static NodeChoice> for Places {
    fn from(choice: &'static NodeChoice) -> Places {
        Places::Choice(choice, None)
    }
}

impl Places {
    pub fn parse(text: &str, scope: Scope) -> Places {
        let (word, role) = match text.split_once('@') {
            Some((word, role)) => (word.trim_end(), Some(role.trim_start().to_owned())),
            None => (text, None),
        };
        if let Some(choice) = choice_named(word).filter(|choice| choice.suits(scope)) {
            return Places::Choice(choice, role);
        }
        // Numbered nodes get their usual spelling.
        let spelled = |piece: &str| {
            let name = piece.trim_end_matches(['+', '>', '/']);
            let node = name.trim().parse::<NodeId>();
            node.map_or(name.trim().to_owned(), |node| node.to_string()) + &piece[name.len()..]
        };
        Places::Named(text.split_inclusive(['+', '>', '/']).map(spelled).collect())
    }

    /// Whether these are the links between two groups, as in `app/db`.
    pub fn has_two_sides(&self) -> bool {
        matches!(self, Places::Named(names) if names.contains('/'))
    }

    pub fn aim(&self, scope: Scope, topology: &Topology) -> Result<Aim, Unresolved> {
        match self {
            Places::Choice(choice, None) => Ok(Aim::Choice(choice, None)),
            Places::Choice(choice, Some(role)) => match topology.only(role) {
                Some(_) => Ok(Aim::Choice(choice, Some(role.clone()))),
                None => Err(unknown(role, topology)),
            },
            Places::Named(text) => named(text, scope, topology).map(Aim::Named),
        }
    }
}

fn unknown(name: &str, topology: &Topology) -> Unresolved {
    let once = topology.roles().iter().filter(|role| role.once);
    let mut once = once.flat_map(|role| role.nodes.iter().chain([&role.name]));
    let by_number = topology.find(name).and_then(|node| topology.role_of(node));
    match once.any(|it| it == name) || by_number.is_some() {
        true => Unresolved::Invalid(format!("{name} has finished before the first fault")),
        false => Unresolved::Unknown(name.to_owned()),
    }
}

/// The nodes of a list such as `cache+db-2`.
pub fn nodes(list: &str, topology: &Topology) -> Result<Vec<NodeId>, Unresolved> {
    let mut all = Vec::new();
    for name in list.split('+') {
        let found = topology.called(name).ok_or_else(|| unknown(name, topology));
        for node in found? {
            all.extend((!all.contains(&node)).then_some(node));
        }
    }
    Ok(all)
}

fn named(text: &str, scope: Scope, topology: &Topology) -> Result<NodeSelector, Unresolved> {
    let invalid = |problem: String| Err(Unresolved::Invalid(problem));
    if scope == Scope::Nodes || !text.contains(['>', '/']) {
        let nodes = nodes(text, topology)?;
        if nodes.contains(&NodeId::CLIENTS) {
            return invalid("only the links of `clients` take faults, as in clients/n1".to_owned());
        }
        return Ok(NodeSelector::Nodes(nodes));
    }
    if let Some((a, b)) = text.split_once('/') {
        let sides = [nodes(a, topology)?, nodes(b, topology)?];
        if sides[0].iter().any(|node| sides[1].contains(node)) {
            return invalid(format!("the two sides of {text} have a node in common"));
        }
        return Ok(NodeSelector::Between(sides));
    }
    let mut links: Vec<Link> = Vec::new();
    for link in text.split('+') {
        let before = links.len();
        if let Some((from, to)) = link.split_once('>') {
            links.extend(one_way(&nodes(from, topology)?, &nodes(to, topology)?));
        }
        if links.len() == before {
            return invalid(format!(
                "{link:?} is not a link; expected n1>n2, or a list such as n1>n2+n3>n1"
            ));
        }
    }
    Ok(NodeSelector::Links(links))
}

impl Aim {
    /// Returns `None` if the active faults leave no valid choice.
    pub fn draw(
        &self,
        scope: Scope,
        in_place: &InPlace,
        rng: &mut ChaCha8Rng,
    ) -> Option<NodeSelector> {
        let (choice, role) = match self {
            Aim::Named(selector) => return Some(selector.clone()),
            Aim::Choice(choice, None) => return choice.draw(scope, &in_place.exposed(), rng),
            Aim::Choice(choice, Some(role)) => (choice, role),
        };
        let in_place = in_place.within(role)?;
        Some(match choice.draw(scope, &in_place, rng)? {
            on if on.is_role() => NodeSelector::Within {
                role: role.clone(),
                on: Box::new(on),
            },
            NodeSelector::Nodes(nodes) if scope == Scope::Links => {
                let mut rest = in_place.all();
                rest.retain(|node| !nodes.contains(node));
                match rest.is_empty() {
                    true => NodeSelector::Nodes(nodes),
                    false => NodeSelector::Between([nodes, rest]),
                }
            }
            on => on,
        })
    }
}

impl fmt::Display for Places {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Places::Choice(choice, None) => f.write_str(choice.name),
            Places::Choice(choice, Some(role)) => write!(f, "{}@{role}", choice.name),
            Places::Named(text) => f.write_str(text),
        }
    }
}
