//! The nodes that run as containers.
//!
//! `recipe` combines an image with a role's settings, `volumes` and `storage` place its files, and
//! `names` decides what each container can resolve. `readiness` waits for its first start.

mod names;
mod readiness;
mod recipe;
mod storage;
mod volumes;

use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::Path;

use super::Cluster;
use super::disks::Disks;
use super::member::Member;
use super::sdk::Sdk;
use crate::backend::images::Images;
use crate::faults::testbed::{Contents, StartMode};
use crate::host::container::{Inside, WayIn};
use crate::host::dns;
use crate::host::fabric::Fabric;
use crate::plan::images::Ids;
use crate::targets::place::Place;
use crate::targets::template::Template;
use crate::targets::{NodeCommand, Target, version};
use crate::topology::node::NodeId;
pub(super) use readiness::add_health_checks;
use recipe::Recipe;
use storage::Storage;

pub struct Containers {
    /// By node; `None` for a node that runs this machine's programs.
    recipes: Vec<Option<Recipe>>,
    storage: Storage,
    _dns: Option<dns::Server>,
}

/// Fails if a role's settings do not fit its image.
pub fn check(target: &Target, images: &Images) -> Result<(), String> {
    recipes(target, images, target.description.layout.len()).map(drop)
}

fn recipes(target: &Target, images: &Images, nodes: usize) -> Result<Vec<Option<Recipe>>, String> {
    let recipe = |node: NodeId| {
        let Some(container) = target.description.container(node) else {
            return Ok(None);
        };
        let image = images.of_node(target, node);
        let recipe = (image.ok_or_else(|| "its image was not fetched".to_owned()))
            .and_then(|image| Recipe::new(target, node, container, image, images.ids));
        let name = target.description.name_of(node);
        recipe
            .map(Some)
            .map_err(|problem| format!("{name}: {problem}"))
    };
    NodeId::all(nodes).map(recipe).collect()
}

impl Containers {
    /// Creates every container's root and volumes.
    pub(super) fn new(
        target: &Target,
        images: &Images,
        fabric: &Fabric,
        (members, disks): (&[Member], &Disks),
        sdk: &Sdk,
    ) -> Result<Containers, String> {
        let mut recipes = recipes(target, images, members.len())?;
        for (node, recipe) in NodeId::all(members.len()).zip(&mut recipes) {
            if let Some(recipe) = recipe {
                let taken = recipe.volumes.iter().map(|it| it.target.clone());
                recipe.mounts.extend(sdk.mounts(node, taken));
            }
        }
        let has_owners = images.ids != Ids::Single;
        let storage = Storage::new(target, &recipes, (members, disks), has_owners)?;
        let addresses: Vec<Ipv4Addr> = NodeId::all(members.len())
            .map(|it| fabric.address(it))
            .collect();
        let mut sockets = Vec::new();
        for (node, recipe) in NodeId::all(members.len()).zip(&recipes) {
            let Some(recipe) = recipe else {
                continue;
            };
            let name = members[node.0].name();
            recipe.warn_of_lowered_limits(&name);
            let known = names::known_to(&target.description, node, &addresses);
            storage.write_settings(node, &names::files(recipe, &known))?;
            let socket = fabric.udp_socket(node, dns::ADDRESS.into());
            let socket = socket.map_err(|error| format!("cannot serve DNS on {name}: {error}"))?;
            sockets.push((
                socket,
                names::with_networks(&target.description, known, &addresses),
            ));
        }
        storage.fill(&recipes)?;
        let dns = (!sockets.is_empty()).then(|| dns::Server::start(sockets));
        let dns = dns
            .transpose()
            .map_err(|error| format!("cannot serve DNS: {error}"))?;
        Ok(Containers {
            recipes,
            storage,
            _dns: dns,
        })
    }

    fn recipe(&self, node: NodeId) -> Option<&Recipe> {
        self.recipes[node.0].as_ref()
    }

    /// Whether a file on the node's disk is still as the image or a bind mount supplied it.
    pub(super) fn is_supplied(&self, node: NodeId, file: &Path) -> bool {
        self.storage.is_supplied(&self.recipes, node, file)
    }

    /// Unmounts the roots, and makes the files the user's. All nodes must be down.
    pub(super) fn finish(&self) {
        self.storage.finish(&self.recipes);
    }
}

impl Drop for Containers {
    fn drop(&mut self) {
        self.finish();
    }
}

impl Cluster {
    /// The first process of the node's container; `None` if the node has no image.
    pub(super) fn container_start(
        &self,
        place: &Place<'_>,
        mode: StartMode,
    ) -> Option<(NodeCommand, Inside)> {
        let recipe = self.containers.recipe(place.node)?;
        let process = self.target.description.processes(place.node).first()?;
        let more = match mode {
            StartMode::Drifted => &process.drift[..],
            StartMode::Joining => process.join.as_deref().unwrap_or_default(),
            StartMode::Usual | StartMode::Removed | StartMode::Upgraded => &[],
        };
        let (command, mut inside) =
            self.in_container(place, &[&recipe.command, more].concat(), None)?;
        inside.launch = self.target.description.container(place.node)?.launch;
        Some((command, inside))
    }

    /// A command that joins the node's container. If the node is down, the command gets a container
    /// of its own, with the node's files. `None` if the node has no image.
    pub(super) fn container_command(
        &self,
        place: &Place<'_>,
        argv: &[Template],
    ) -> Option<(NodeCommand, Inside)> {
        self.containers.recipe(place.node)?;
        let running = self.members[place.node.0].lock().first_pid();
        self.in_container(place, argv, running)
    }

    /// What the target's `version` command prints in the first node's image.
    pub(in crate::backend) fn version_of_image(&self) -> Option<String> {
        let argv = Some(&self.target.description.version).filter(|argv| !argv.is_empty())?;
        self.containers.recipe(NodeId(0))?;
        version::first_line(&self.task(NodeId(0), argv).ok()?.output().ok()?.stdout)
    }

    /// `running` is the container's first process, if it has one.
    fn in_container(
        &self,
        place: &Place<'_>,
        argv: &[Template],
        running: Option<i32>,
    ) -> Option<(NodeCommand, Inside)> {
        let recipe = self.containers.recipe(place.node)?;
        let render = |text: &Template| OsString::from(self.target.render(text, place));
        let mut words = argv.iter().map(render);
        let env = recipe.env.iter();
        let command = NodeCommand {
            program: words.next().unwrap_or_default().into(),
            args: words.collect(),
            env: env
                .map(|(name, value)| (name.into(), render(value)))
                .collect(),
        };
        let files = || WayIn::Create(self.containers.storage.file_system(place.node, recipe));
        Some((
            command,
            recipe.inside(running.map_or_else(files, WayIn::Join)),
        ))
    }

    /// Empties a container's disk, and gives it the image's files again. `None` if the node has no
    /// image.
    pub(super) fn replace_container(&self, node: NodeId) -> Option<Result<Contents, String>> {
        let Containers {
            recipes, storage, ..
        } = &self.containers;
        recipes[node.0].as_ref()?;
        let _no_commands = self.members[node.0].commands.end_all();
        self.members[node.0].lock().initialised.clear();
        Some(storage.empty(node).and_then(|lost| {
            // A power cut must not bring the old files back over the new ones.
            self.disks.sync(node)?;
            storage.refill(recipes, node).map(|()| lost)
        }))
    }
}
