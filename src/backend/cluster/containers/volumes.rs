//! Decides which volumes exist, and on whose disk each one is.

use std::fs;
use std::path::PathBuf;

use super::recipe::Recipe;
use crate::host::files::resolve;
use crate::targets::description::Description;
use crate::targets::description::container::{Origin, Volume};
use crate::topology::node::NodeId;

/// The name of a container's root, which no volume may take.
pub(super) const ROOT: &str = "rootfs";
/// Longer names are cut, to fit a directory entry.
const NAME_CHARS_MAX: usize = 60;

/// A volume that the run stores. Read-only bind mounts need no storage.
pub(super) struct Stored {
    pub origin: Origin,
    /// The node in whose directory it is.
    pub home: NodeId,
    /// The name of its file or directory.
    pub name: String,
    /// The number of long-running nodes that write to it.
    pub writers: usize,
    users: Vec<(NodeId, Volume)>,
}

impl Stored {
    /// With several writers, it is on no node's disk: a fault of one must not hit the others.
    pub fn is_on_disk_of(&self, node: NodeId) -> bool {
        self.home == node && self.writers == 1
    }

    pub fn is(&self, node: NodeId, volume: &Volume) -> bool {
        self.users.iter().any(|it| it.0 == node && it.1 == *volume)
    }

    pub fn describe(&self) -> String {
        match &self.origin {
            Origin::Anonymous => format!("the volume at {}", self.users[0].1.target.display()),
            Origin::Named(name) => format!("the volume {name}"),
            Origin::Bind(path) => format!("the bind mount {}", path.display()),
        }
    }

    /// The image and the directory that a new volume is filled from. As in Docker, an image that
    /// has files there wins over one that has only the directory.
    pub fn in_image<'a>(&self, recipes: &'a [Option<Recipe>]) -> Option<(&'a Recipe, PathBuf)> {
        let users = self
            .users
            .iter()
            .filter(|_| !matches!(self.origin, Origin::Bind(_)));
        let found = users.filter_map(|(node, volume)| {
            let recipe = recipes[node.0].as_ref()?;
            let below = resolve(&recipe.image.root(), &volume.target).ok()?;
            let is_empty = fs::read_dir(recipe.image.root().join(&below))
                .ok()?
                .next()
                .is_none();
            Some(((is_empty, *node != self.home), (recipe, below)))
        });
        found.min_by_key(|(rank, _)| *rank).map(|(_, seed)| seed)
    }
}

pub(super) fn lay_out(description: &Description, recipes: &[Option<Recipe>]) -> Vec<Stored> {
    let mut groups: Vec<Vec<(NodeId, Volume)>> = Vec::new();
    for (node, recipe) in NodeId::all(recipes.len()).zip(recipes) {
        for volume in recipe.iter().flat_map(|it| &it.volumes) {
            let is_shared = volume.origin != Origin::Anonymous;
            let mut known = groups.iter_mut();
            match known.find(|users| is_shared && users[0].1.origin == volume.origin) {
                Some(users) => users.push((node, volume.clone())),
                None => groups.push(vec![(node, volume.clone())]),
            }
        }
    }
    let mut all: Vec<Stored> = Vec::new();
    for users in groups {
        let origin = users[0].1.origin.clone();
        let is_read_only = users.iter().all(|(_, volume)| volume.read_only);
        if is_read_only && matches!(&origin, Origin::Bind(path) if path.exists()) {
            continue;
        }
        let writes = |it: &&(NodeId, Volume)| !it.1.read_only && !description.layout[it.0.0].once;
        let mut writers = Vec::from_iter(users.iter().filter(writes));
        writers.dedup_by_key(|(node, _)| *node);
        let (home, volume) = writers.first().copied().unwrap_or(&users[0]);
        let path = volume.target.to_string_lossy();
        let mut name = String::from_iter(path[1..].replace('/', "-").chars().take(NAME_CHARS_MAX));
        while name == ROOT || all.iter().any(|it| it.home == *home && it.name == name) {
            name.push('_');
        }
        all.push(Stored {
            origin,
            home: *home,
            name,
            writers: writers.len(),
            users,
        });
    }
    all
}
