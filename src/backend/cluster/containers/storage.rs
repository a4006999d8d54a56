//! Where containers keep their files.
//!
//! What disk faults should reach is in the node's data directory: its volumes, and its root if it
//! has no volumes or a virtual disk. Everything else is in the directory `container` beside it.
//!
//! The cache and the sources of bind mounts are never written to. A root is an overlay or a copy,
//! and a writable bind mount is a copy.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::super::disks::{self, Disks};
use super::super::member::Member;
use super::names;
use super::recipe::Recipe;
use super::volumes::{self, ROOT, Stored, User};
use crate::faults::testbed::Contents;
use crate::host::container::{FileSystem, Mount, Overlay, Source, make_mount_points};
use crate::host::files::{self, Copier};
use crate::targets::Target;
use crate::targets::description::container::Origin;
use crate::topology::node::NodeId;

/// The most that is copied for one writable bind mount.
const BIND_BYTES_MAX: u64 = 4 << 30;

/// The number of directories in `store/TARGET/RUN/nodes/NODE/data`.
const STORE_DEPTH: usize = 6;

pub(super) struct Storage {
    nodes: Vec<Dirs>,
    volumes: Vec<Stored>,
    /// Files can have the owners that the image gives them.
    has_owners: bool,
    is_finished: AtomicBool,
}

/// One node's directories.
struct Dirs {
    name: String,
    data: PathBuf,
    /// Where the container sees `data`.
    plain_data: PathBuf,
    /// The files of `data` without the virtual disk, if there is one. What is written here
    /// survives power cuts, and mounts of it do not keep the disk busy.
    direct: PathBuf,
    container: PathBuf,
    root_is_data: bool,
    overlay: Mutex<Option<Overlay>>,
}

impl Dirs {
    /// The root's writable layer, or its copy.
    fn layer(&self) -> PathBuf {
        if self.root_is_data { &self.direct } else { &self.container }.join(ROOT)
    }

    fn root(&self) -> PathBuf {
        match *self.overlay.lock() {
            Some(_) => self.container.join("merged"),
            None if self.root_is_data => self.data.join(ROOT),
            None => self.layer(),
        }
    }

    fn cannot(&self, what: &str) -> impl Fn(io::Error) -> String {
        move |error| format!("cannot {what} of {}: {error}", self.name)
    }
}

impl Storage {
    pub fn new(
        target: &Target,
        recipes: &[Option<Recipe>],
        (members, disks): (&[Member], &Disks),
        has_owners: bool,
    ) -> Result<Storage, String> {
        let volumes = volumes::lay_out(&target.description, recipes);
        let dirs = |(node, member): (NodeId, &Member)| {
            let has_data = recipes[node.0].as_ref().is_none_or(|it| it.has_data);
            // A bind mount may hold only settings, so it does not count.
            let is_own =
                |it: &Stored| it.is_on_disk_of(node) && !matches!(it.origin, Origin::Bind(_));
            let is_writable = recipes[node.0].as_ref().is_some_and(|it| !it.read_only);
            let has_whole_disk = target.whole_disk && is_writable && disks.of(node).is_some();
            Dirs {
                name: member.name(),
                data: member.data(),
                plain_data: member.plain_data().to_owned(),
                direct: disks.backing(node).unwrap_or_else(|| member.data()),
                container: member.dir().join("container"),
                root_is_data: !has_data && (has_whole_disk || !volumes.iter().any(is_own)),
                overlay: Mutex::default(),
            }
        };
        let nodes = Vec::from_iter(NodeId::all(members.len()).zip(members).map(dirs));
        for shared in volumes.iter().filter(|it| it.writers > 1) {
            if disks.check_virtual().is_ok() {
                let name = shared.describe();
                tracing::warn!("several nodes write to {name}, so disk faults do not reach it");
            }
        }
        Ok(Storage {
            nodes,
            volumes,
            has_owners,
            is_finished: AtomicBool::new(false),
        })
    }

    /// Writes the node's [`names::FILES`].
    pub fn write_settings(&self, node: NodeId, texts: &[String]) -> Result<(), String> {
        let dirs = &self.nodes[node.0];
        let write = |(name, text)| {
            let file = dirs.container.join(name);
            fs::create_dir_all(&dirs.container)?;
            fs::write(&file, text)?;
            fs::set_permissions(file, fs::Permissions::from_mode(0o644))
        };
        let written = names::FILES.iter().zip(texts).try_for_each(write);
        written.map_err(dirs.cannot("write the host names"))
    }

    /// Creates all volumes and roots.
    pub fn fill(&self, recipes: &[Option<Recipe>]) -> Result<(), String> {
        (self.volumes.iter()).try_for_each(|volume| self.seed(recipes, volume))?;
        NodeId::all(recipes.len()).try_for_each(|node| self.make_root(recipes, node))
    }

    /// Deletes a node's files. Its volumes' directories stay, because others may mount them.
    pub fn empty(&self, node: NodeId) -> Result<Contents, String> {
        let (dirs, mut lost) = (&self.nodes[node.0], Contents::default());
        dirs.overlay.lock().take();
        let mut empty = || {
            let own = self.volumes.iter().filter(|it| it.is_on_disk_of(node));
            let kept = Vec::from_iter(own.map(|volume| dirs.data.join(&volume.name)));
            disks::empty(&dirs.data, &kept, &mut lost)?;
            let beside = [ROOT, "work"].map(|name| dirs.container.join(name));
            beside
                .iter()
                .filter(|it| it.exists())
                .try_for_each(fs::remove_dir_all)
        };
        empty().map_err(dirs.cannot("empty the disk"))?;
        Ok(lost)
    }

    /// Follows [`Storage::empty`].
    pub fn refill(&self, recipes: &[Option<Recipe>], node: NodeId) -> Result<(), String> {
        for volume in self.volumes.iter().filter(|it| it.is_on_disk_of(node)) {
            // A one-shot service may have given the volume to its user, and will not run again.
            let before = fs::metadata(self.direct(volume));
            self.seed(recipes, volume)?;
            if let Ok(before) = before {
                chown(self.direct(volume), Some(before.uid()), Some(before.gid()))
                    .and_then(|()| fs::set_permissions(self.direct(volume), before.permissions()))
                    .map_err(self.nodes[node.0].cannot("restore a volume"))?;
            }
        }
        self.make_root(recipes, node)
    }

    fn direct(&self, volume: &Stored) -> PathBuf {
        let dirs = &self.nodes[volume.home.0];
        match volume.is_on_disk_of(volume.home) {
            true => dirs.direct.join(&volume.name),
            false => dirs.container.join("volumes").join(&volume.name),
        }
    }

    /// Gives a volume its first contents.
    fn seed(&self, recipes: &[Option<Recipe>], volume: &Stored) -> Result<(), String> {
        let (to, dirs) = (self.direct(volume), &self.nodes[volume.home.0]);
        let seed = || {
            fs::create_dir_all(to.parent().unwrap_or(&to))?;
            match (&volume.origin, volume.in_image(recipes)) {
                (Origin::Bind(from), _) if from.exists() => {
                    let mut copier = Copier {
                        keeps_owners: self.has_owners,
                        // The runs may be stored below the source.
                        except: &Vec::from_iter(dirs.data.ancestors().take(STORE_DEPTH)),
                        bytes_left: BIND_BYTES_MAX,
                    };
                    copier.copy(from, &to)
                }
                (_, Some((recipe, below))) => self.copy_image(recipe, &below, &to),
                _ => fs::create_dir_all(&to)
                    .and_then(|()| fs::set_permissions(&to, fs::Permissions::from_mode(0o755))),
            }
        };
        let add = |below: &PathBuf| fs::create_dir_all(to.join(files::resolve(&to, below)?));
        let seeded = seed().and_then(|()| volume.mount_points.iter().try_for_each(add));
        seeded.map_err(|error| match error.kind() {
            io::ErrorKind::FileTooLarge => format!(
                "{} is writable, so it is copied, but it is larger than {} GiB; add :ro",
                volume.describe(),
                BIND_BYTES_MAX >> 30
            ),
            _ => format!(
                "cannot copy {} for {}: {error}",
                volume.describe(),
                dirs.name
            ),
        })
    }

    fn copy_image(&self, recipe: &Recipe, below: &Path, to: &Path) -> io::Result<()> {
        let mut copier = Copier {
            keeps_owners: false,
            except: &[],
            bytes_left: u64::MAX,
        };
        copier.copy(&recipe.image.root().join(below), to)?;
        if self.has_owners { recipe.owners.apply(below, to) } else { Ok(()) }
    }

    fn make_root(&self, recipes: &[Option<Recipe>], node: NodeId) -> Result<(), String> {
        let (Some(recipe), dirs) = (&recipes[node.0], &self.nodes[node.0]) else {
            return Ok(());
        };
        let make = || {
            let (layer, merged) = (dirs.layer(), dirs.container.join("merged"));
            let parts = [
                recipe.image.root(),
                layer.clone(),
                dirs.container.join("work"),
            ];
            // A virtual disk cannot hold an overlay's layer.
            let is_virtual = dirs.root_is_data && dirs.direct != dirs.data;
            let overlay =
                (!is_virtual).then(|| Overlay::mount(parts.each_ref().map(|it| &**it), &merged));
            let root = match overlay {
                Some(Ok(overlay)) => {
                    *dirs.overlay.lock() = Some(overlay);
                    if self.has_owners {
                        recipe.owners.apply(Path::new(""), &merged)?;
                    }
                    merged
                }
                other => {
                    if let Some(Err(error)) = other {
                        tracing::info!("copying the image of {}: no overlay: {error}", dirs.name);
                    }
                    self.copy_image(recipe, Path::new(""), &layer)?;
                    layer
                }
            };
            if recipe.has_data && self.has_owners {
                let user = &recipe.identity.account;
                chown(&dirs.data, Some(user.uid), Some(user.gid))?;
            }
            make_mount_points(
                &root,
                &self.file_system(node, recipe).mounts,
                &recipe.workdir,
            )
        };
        make().map_err(dirs.cannot("create the container"))
    }

    /// Another node goes around the virtual disk, unless it writes and ends before any fault.
    fn source(&self, stored: &Stored, user: &User) -> PathBuf {
        let may_hold_disk = user.node == stored.home || user.is_once && !user.volume.read_only;
        let mut path = match may_hold_disk && stored.is_on_disk_of(stored.home) {
            true => self.nodes[stored.home.0].data.join(&stored.name),
            false => self.direct(stored),
        };
        // A link that a container has made must not lead to this machine's files.
        let resolved =
            |below: &PathBuf| files::resolve(&self.direct(stored), below).unwrap_or_default();
        path.extend(user.below.as_ref().map(resolved));
        path
    }

    pub fn file_system(&self, node: NodeId, recipe: &Recipe) -> FileSystem {
        let dirs = &self.nodes[node.0];
        let bind = |source, target, read_only| Mount {
            source: Source::Path(source),
            target,
            read_only,
        };
        let mut mounts = recipe.mounts.clone();
        for stored in &self.volumes {
            for user in stored.users.iter().filter(|it| it.node == node) {
                let target = user.volume.target.clone();
                mounts.push(bind(
                    self.source(stored, user),
                    target,
                    user.volume.read_only,
                ));
            }
        }
        for volume in &recipe.volumes {
            if let Origin::Bind(path) = &volume.origin
                && self.volumes.iter().all(|it| !it.is(node, volume))
            {
                mounts.push(bind(path.clone(), volume.target.clone(), volume.read_only));
            }
        }
        if recipe.has_data {
            mounts.push(bind(dirs.data.clone(), dirs.plain_data.clone(), false));
        }
        for name in names::FILES {
            let target = Path::new("/etc").join(name);
            if mounts.iter().all(|it| it.target != target) {
                mounts.push(bind(dirs.container.join(name), target, recipe.read_only));
            }
        }
        FileSystem {
            root: dirs.root(),
            mounts,
            read_only: recipe.read_only,
        }
    }

    pub fn is_supplied(&self, recipes: &[Option<Recipe>], node: NodeId, file: &Path) -> bool {
        let (Some(recipe), dirs) = (&recipes[node.0], &self.nodes[node.0]) else {
            return false;
        };
        let own = self.volumes.iter().filter(|it| it.is_on_disk_of(node));
        let copies = own.filter_map(|volume| match &volume.origin {
            Origin::Bind(path) => Some((&*volume.name, path.clone())),
            _ => (volume.in_image(recipes))
                .map(|(it, below)| (&*volume.name, it.image.root().join(below))),
        });
        copies
            .chain([(ROOT, recipe.image.root())])
            .any(|(name, original)| {
                let rest = file.strip_prefix(dirs.data.join(name));
                rest.is_ok_and(|rest| {
                    files::is_unchanged(file, &PathBuf::from_iter(original.join(rest).components()))
                })
            })
    }

    /// Leaves only what the containers have written, in files that the user can delete.
    pub fn finish(&self, recipes: &[Option<Recipe>]) {
        if self.is_finished.swap(true, Ordering::Relaxed) {
            return;
        }
        for (dirs, recipe) in self.nodes.iter().zip(recipes) {
            let Some(recipe) = recipe else {
                continue;
            };
            dirs.overlay.lock().take();
            // What cannot be removed here only takes up space.
            let _ = files::remove_unchanged(&dirs.layer(), &recipe.image.root());
            let _ = fs::remove_dir_all(dirs.container.join("work"));
            let _ = fs::remove_dir(dirs.container.join("merged"));
            let disk = dirs.direct.parent().filter(|_| dirs.direct != dirs.data);
            for dir in [disk.unwrap_or(&dirs.data), &dirs.container] {
                if let Err(error) = files::hand_back(dir) {
                    tracing::warn!("{} may be hard to delete: {error}", dir.display());
                }
            }
        }
    }
}
