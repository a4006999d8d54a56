//! The host names that a container can resolve.

use std::net::Ipv4Addr;

use super::recipe::Recipe;
use crate::host::dns::{self, Names};
use crate::targets::description::Description;
use crate::topology::node::NodeId;

/// The files that Docker writes for each container, in `/etc`.
pub(super) const FILES: [&str; 3] = ["hosts", "hostname", "resolv.conf"];

const LOOPBACK: &str = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n";

/// The names of the nodes that share a network with `node`. Its own come first.
pub(super) fn known_to(description: &Description, node: NodeId, addresses: &[Ipv4Addr]) -> Names {
    let layout = &description.layout;
    let is_near = |other: &usize| {
        let mut networks = layout[*other].networks.iter();
        *other != node.0 && networks.any(|it| layout[node.0].networks.contains(it))
    };
    let entry = |other: usize| {
        let kind = &layout[other];
        let hostname = kind.container.iter().flat_map(|it| &it.hostname);
        // The name of a node means that node, even if its role has the same name.
        let role = Some(&kind.role).filter(|role| layout.iter().all(|it| it.name != **role));
        let mut names: Vec<String> = Vec::new();
        for name in hostname
            .chain([&kind.name])
            .chain(&kind.aliases)
            .chain(role)
        {
            if !names.contains(name) {
                names.push(name.clone());
            }
        }
        (addresses[other], names)
    };
    let others = (0..layout.len()).filter(is_near);
    Names([node.0].into_iter().chain(others).map(entry).collect())
}

/// Adds the names of the form `db.NETWORK`. Compose puts its project before a network's name,
/// unless the file gives the whole name.
pub(super) fn with_networks(
    description: &Description,
    mut known: Names,
    addresses: &[Ipv4Addr],
) -> Names {
    let project = description.composed.as_ref().map(|it| &it.name);
    for (address, names) in &mut known.0 {
        let own = description
            .layout
            .iter()
            .zip(addresses)
            .filter(|(_, it)| *it == address);
        let networks = own.flat_map(|(kind, _)| &kind.networks);
        let short = names.clone();
        for network in networks {
            let prefixed = project.map(|project| format!("{project}_{network}"));
            for domain in prefixed.iter().chain([network]) {
                names.extend(short.iter().map(|name| format!("{name}.{domain}")));
            }
        }
    }
    known
}

/// The contents of [`FILES`].
pub(super) fn files(recipe: &Recipe, known: &Names) -> [String; 3] {
    let mut hosts = LOOPBACK.to_owned();
    for (name, address) in &recipe.hosts {
        hosts += &format!("{address}\t{name}\n");
    }
    // An entry of `hosts` overrides a node of that name.
    let mut known = known.clone();
    for (_, names) in &mut known.0 {
        names.retain(|name| !recipe.hosts.contains_key(name));
    }
    known.0.retain(|(_, names)| !names.is_empty());
    [
        hosts + &known.to_hosts(),
        format!("{}\n", recipe.hostname),
        format!("nameserver {}\noptions ndots:0\n", dns::ADDRESS.ip()),
    ]
}
