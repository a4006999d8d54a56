//! Decides which volumes exist, and on whose disk each one is.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use faultbench_checkers::history::sorting::sort_few;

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
    pub users: Vec<User>,
    /// The missing directories in it on which other bind mounts appear.
    pub mount_points: Vec<PathBuf>,
}

/// A place where a container sees a volume.
#[derive(Clone)]
pub(super) struct User {
    pub node: NodeId,
    pub volume: Volume,
    /// The part of the volume that it sees, if not the whole.
    pub below: Option<PathBuf>,
    /// It mounts a directory above this bind mount. That makes it no writer, or a mount of the
    /// whole project would take every database in it off its disk.
    pub is_implied: bool,
    /// Its node ends before the load.
    pub is_once: bool,
}

impl User {
    fn writes(&self) -> bool {
        !(self.volume.read_only || self.is_implied || self.is_once)
    }
}

/// The users of one origin. The first is the one that has named it.
#[derive(Clone)]
struct Group {
    users: Vec<User>,
    mount_points: Vec<PathBuf>,
}

impl Group {
    fn source(&self) -> Option<&Path> {
        match &self.users[0].volume.origin {
            Origin::Bind(path) => Some(path),
            _ => None,
        }
    }

    fn place_in(&self, outer: &Group) -> Option<PathBuf> {
        Some(
            self.source()?
                .strip_prefix(outer.source()?)
                .ok()?
                .to_owned(),
        )
    }

    fn writers(&self) -> BTreeSet<NodeId> {
        self.users
            .iter()
            .filter(|it| it.writes())
            .map(|it| it.node)
            .collect()
    }

    fn is_writable(&self) -> bool {
        self.users.iter().any(|it| !it.volume.read_only)
    }
}

impl Stored {
    /// With several writers, it is on no node's disk: a fault of one must not hit the others.
    pub fn is_on_disk_of(&self, node: NodeId) -> bool {
        self.home == node && self.writers == 1
    }

    pub fn is(&self, node: NodeId, volume: &Volume) -> bool {
        self.users
            .iter()
            .any(|it| it.node == node && it.volume == *volume)
    }

    pub fn describe(&self) -> String {
        match &self.origin {
            Origin::Anonymous => format!("the volume at {}", self.users[0].volume.target.display()),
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
        let found = users.filter_map(|User { node, volume, .. }| {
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

fn groups(description: &Description, recipes: &[Option<Recipe>]) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for (node, recipe) in NodeId::all(recipes.len()).zip(recipes) {
        for volume in recipe.iter().flat_map(|it| &it.volumes) {
            let user = User {
                node,
                volume: volume.clone(),
                below: None,
                is_implied: false,
                is_once: description.layout[node.0].once,
            };
            let is_shared = volume.origin != Origin::Anonymous;
            match groups
                .iter_mut()
                .find(|it| is_shared && it.users[0].volume.origin == volume.origin)
            {
                Some(group) => group.users.push(user),
                None => groups.push(Group {
                    users: vec![user],
                    mount_points: Vec::new(),
                }),
            }
        }
    }
    groups
}

/// Lets bind mounts that lie inside each other share their files. The inner one becomes a part of
/// the outer one, unless that would take a volume off its node's disk. It then stays a volume of
/// its own, which the users of the outer one mount too.
fn nested(mut groups: Vec<Group>, recipes: &[Option<Recipe>], project: &Path) -> Vec<Group> {
    sort_few(&mut groups, |it| {
        it.source().map(|path| path.components().count())
    });
    let mut all: Vec<Group> = Vec::new();
    for mut inner in groups.iter().cloned() {
        let nearest = all
            .iter_mut()
            .rev()
            .find_map(|it| Some((inner.place_in(it)?, it)));
        // A read-only view of the machine is not there to share files.
        let is_view = |it: &Group| {
            let above = it.source().zip(project.parent());
            !it.is_writable() && above.is_some_and(|(source, parent)| parent.starts_with(source))
        };
        let Some((below, outer)) = nearest.filter(|(_, it)| !is_view(it)) else {
            all.push(inner);
            continue;
        };
        let family = groups.iter().filter(|it| it.place_in(outer).is_some());
        let keeps_disks = BTreeSet::from_iter(family.flat_map(Group::writers)).len() <= 1
            || inner.writers().is_empty()
            || inner.writers() == outer.writers();
        if outer.is_writable() && keeps_disks {
            let part = |user| User {
                below: Some(below.clone()),
                ..user
            };
            outer.users.extend(inner.users.into_iter().map(part));
            continue;
        }
        let implied = Vec::from_iter(
            outer
                .users
                .iter()
                .filter_map(|it| implied(it, &below, recipes)),
        );
        if !implied.is_empty() && inner.source().is_some_and(|it| !it.exists()) {
            outer.mount_points.push(below);
        }
        inner.users.extend(implied);
        all.push(inner);
    }
    all
}

/// Where the user of a bind mount sees the path `below` it. `None` if another mount covers that.
fn implied(outer: &User, below: &Path, recipes: &[Option<Recipe>]) -> Option<User> {
    let rest = below
        .strip_prefix(outer.below.clone().unwrap_or_default())
        .ok()?;
    let target = outer.volume.target.join(rest);
    let recipe = recipes[outer.node.0].as_ref()?;
    let others = recipe.volumes.iter().map(|it| &it.target);
    let mut others = others.chain(recipe.mounts.iter().map(|it| &it.target));
    let is_covered =
        others.any(|it| target.starts_with(it) && !outer.volume.target.starts_with(it));
    (!is_covered).then(|| User {
        volume: Volume {
            target,
            ..outer.volume.clone()
        },
        below: None,
        is_implied: true,
        ..outer.clone()
    })
}

pub(super) fn lay_out(description: &Description, recipes: &[Option<Recipe>]) -> Vec<Stored> {
    let mut all: Vec<Stored> = Vec::new();
    for group in nested(groups(description, recipes), recipes, &description.dir) {
        let is_as_on_host =
            group.source().is_some_and(Path::exists) && group.mount_points.is_empty();
        if is_as_on_host && !group.is_writable() {
            continue;
        }
        let first = &group.users[0];
        let User {
            node: home, volume, ..
        } = group.users.iter().find(|it| it.writes()).unwrap_or(first);
        let path = volume.target.to_string_lossy();
        let mut name = String::from_iter(path[1..].replace('/', "-").chars().take(NAME_CHARS_MAX));
        while name == ROOT || all.iter().any(|it| it.home == *home && it.name == name) {
            name.push('_');
        }
        all.push(Stored {
            origin: first.volume.origin.clone(),
            home: *home,
            name,
            writers: group.writers().len(),
            users: group.users,
            mount_points: group.mount_points,
        });
    }
    all
}
