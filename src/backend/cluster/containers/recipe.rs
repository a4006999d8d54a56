//! Combines an image's configuration with a role's settings, by Docker's rules.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use crate::host::container::{
    Account, Identity, Inside, Limit, Method, Mount, Source, WayIn, signal_number,
};
use crate::host::files::resolve;
use crate::host::image::{Image, Owners};
use crate::plan::images::Ids;
use crate::targets::Target;
use crate::targets::description::container::{
    Container, Launch, Origin, Privileges, Volume, mount_target,
};
use crate::targets::description::{Argv, Description};
use crate::targets::template::Template;
use crate::topology::node::NodeId;

const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// The limit of `sethostname(2)`.
const HOSTNAME_BYTES_MAX: usize = 64;
/// The limit of DNS.
const NAME_BYTES_MAX: usize = 253;

/// Everything about one node's container but the places of its files.
pub(super) struct Recipe {
    pub image: Image,
    pub owners: Owners,
    /// The entrypoint and its arguments.
    pub command: Argv,
    pub env: BTreeMap<String, Template>,
    pub hostname: String,
    pub hosts: BTreeMap<String, IpAddr>,
    pub workdir: PathBuf,
    pub identity: Identity,
    /// The role's volumes, and those of the image that the role does not replace.
    pub volumes: Vec<Volume>,
    /// Mounts that need no storage.
    pub mounts: Vec<Mount>,
    /// The container sees the node's `{data}`.
    pub has_data: bool,
    pub read_only: bool,
    limits: BTreeMap<String, Limit>,
    stop_signal: i32,
    privileges: Privileges,
}

impl Recipe {
    pub fn new(
        target: &Target,
        node: NodeId,
        container: &Container,
        image: &Image,
        ids: Ids,
    ) -> Result<Recipe, String> {
        let (description, config) = (&target.description, &image.config);
        let kind = &description.layout[node.0];
        let hostname = container
            .hostname
            .clone()
            .unwrap_or_else(|| kind.name.clone());
        check_name("hostname", &hostname, HOSTNAME_BYTES_MAX)?;
        let mut aliases = kind.aliases.iter();
        aliases.try_for_each(|alias| check_name("aliases", alias, NAME_BYTES_MAX))?;
        let workdir = given([&container.workdir, &config.working_dir]).unwrap_or("/");
        let workdir = Path::new("/").join(workdir);
        let mounts = mounts(description, node, container)?;
        let volumes = volumes(container, image, &mounts, &description.dir)?;
        let (owners, process) = (image.owners()?, kind.processes.first());
        let user = process.and_then(|process| process.user.clone());
        let user = given([&user, &config.user])
            .filter(|it| ids != Ids::Single || !is_usual_root(it, container, image));
        let places = volumes.iter().map(|it| &*it.target).chain([&*workdir]);
        let identity = identity(image, &owners, user, places, ids)?;
        let mut env = environment(image, &hostname, &identity.account);
        if container.launch.has_terminal {
            env.entry("TERM".to_owned())
                .or_insert(Template::literal("xterm"));
        }
        let own = description.env_of(node).into_iter();
        env.extend(own.map(|(name, value)| (name.clone(), value.clone())));
        let stop_signal = given([&container.stop_signal, &config.stop_signal]);
        Ok(Recipe {
            image: image.clone(),
            command: command(container, image)?,
            hosts: hosts(container)?,
            has_data: description.mentions(node, &["data", "config"])
                || process.is_some_and(|process| !process.files.is_empty()),
            read_only: container.read_only,
            limits: limits(container)?,
            stop_signal: signal_number(stop_signal.unwrap_or("SIGTERM"))?,
            privileges: container.privileges,
            owners,
            env,
            hostname,
            workdir,
            identity,
            volumes,
            mounts,
        })
    }

    pub fn warn_of_lowered_limits(&self, node: &str) {
        for (name, limit) in &self.limits {
            if let Some(most) = limit.ceiling() {
                tracing::warn!("{node}: ulimit {name} is at most {most}, faultbench's own limit");
            }
        }
    }

    pub fn inside(&self, way_in: WayIn) -> Inside {
        let usual = (!self.limits.contains_key("nofile")).then(Limit::usual_open_files);
        Inside {
            way_in,
            hostname: self.hostname.clone(),
            workdir: self.workdir.clone(),
            identity: self.identity.clone(),
            limits: self.limits.values().copied().chain(usual).collect(),
            stop_signal: self.stop_signal,
            privileges: self.privileges,
            launch: Launch::default(),
        }
    }
}

/// The first setting that is not empty.
fn given(settings: [&Option<String>; 2]) -> Option<&str> {
    let mut settings = settings.into_iter().flatten().map(String::as_str);
    settings.find(|text| !text.is_empty())
}

/// Whether this user only says that the image's entrypoint starts as root, as it always does.
fn is_usual_root(user: &str, container: &Container, image: &Image) -> bool {
    let is_root = |user: &str| user.split(':').all(|it| ["", "0", "root"].contains(&it));
    let has_entrypoint = container.entrypoint.is_none() && image.config.entrypoint.is_some();
    has_entrypoint && is_root(user) && image.config.user.as_deref().is_none_or(is_root)
}

fn check_name(key: &str, name: &str, bytes_max: usize) -> Result<(), String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if (1..=bytes_max).contains(&name.len()) && name.chars().all(is_plain) {
        return Ok(());
    }
    Err(format!(
        "`{key}`: {name:?} is not a host name; expected up to {bytes_max} letters, digits and any \
         of `-_.`"
    ))
}

fn command(container: &Container, image: &Image) -> Result<Argv, String> {
    let of_image = |words: &Option<Vec<String>>| -> Argv {
        words
            .iter()
            .flatten()
            .map(|it| Template::literal(it))
            .collect()
    };
    // The image's command consists of arguments for the image's entrypoint.
    let (mut words, arguments) = match &container.entrypoint {
        Some(entrypoint) => (entrypoint.clone(), Vec::new()),
        None => (
            of_image(&image.config.entrypoint),
            of_image(&image.config.cmd),
        ),
    };
    if matches!(&words[..], [only] if only.render(|_| None).is_empty()) {
        words.clear();
    }
    let own = container.command.clone().filter(|own| !own.is_empty());
    words.extend(own.unwrap_or(arguments));
    if words.is_empty() {
        return Err("its image has no command to run; set `command`".to_owned());
    }
    Ok(words)
}

fn environment(image: &Image, hostname: &str, user: &Account) -> BTreeMap<String, Template> {
    let defaults = [
        ("PATH", DEFAULT_PATH),
        ("HOSTNAME", hostname),
        ("HOME", &user.home),
    ];
    let of_image = image.config.env.iter().flatten();
    let all = defaults
        .into_iter()
        .chain(of_image.filter_map(|it| it.split_once('=')));
    all.map(|(name, value)| (name.to_owned(), Template::literal(value)))
        .collect()
}

/// With a single id, an entrypoint cannot start as root and then switch to its server's user. It
/// therefore starts as that user, who is known by owning one of the `places`.
fn identity<'a>(
    image: &Image,
    owners: &Owners,
    user: Option<&str>,
    mut places: impl Iterator<Item = &'a Path>,
    ids: Ids,
) -> Result<Identity, String> {
    let root = image.root();
    let mut account = Account::find(&root, user.unwrap_or_default())?;
    let is_meant_as_root = account.uid == 0;
    let owner_of = |place| {
        owners
            .of(&resolve(&root, place).ok()?)
            .filter(|it| it.uid != 0)
    };
    if ids == Ids::Single
        && user.is_none()
        && let Some(owner) = places.find_map(owner_of)
    {
        account = Account::find(&root, &owner.uid.to_string())?;
        account.gid = if account.gid == 0 { owner.gid } else { account.gid };
    }
    let method = match ids {
        Ids::Real | Ids::Range => Method::Real,
        Ids::Single if account.uid == 0 => Method::Fake,
        Ids::Single if is_meant_as_root => Method::PretendAndFake,
        Ids::Single => Method::Pretend,
    };
    Ok(Identity { account, method })
}

/// `tmpfs`, and the paths of this machine that placeholders name.
fn mounts(
    description: &Description,
    node: NodeId,
    container: &Container,
) -> Result<Vec<Mount>, String> {
    let in_memory = container.memory_mounts()?.into_iter();
    let in_memory = in_memory.map(|(target, options)| Mount {
        source: Source::Memory(options.to_owned()),
        target,
        read_only: false,
    });
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    let named = [("dir", description.dir.clone()), ("faultbench", program)].into_iter();
    let named = named.filter(|(name, _)| description.mentions(node, &[name]));
    let named = named.map(|(_, path)| Mount {
        source: Source::Path(path.clone()),
        target: path,
        read_only: true,
    });
    Ok(in_memory.chain(named).collect())
}

fn volumes(
    container: &Container,
    image: &Image,
    mounts: &[Mount],
    dir: &Path,
) -> Result<Vec<Volume>, String> {
    let mut volumes: Vec<Volume> = Vec::new();
    let is_taken = |volumes: &[Volume], target: &Path| {
        let mut taken = volumes.iter().map(|it| &it.target);
        taken.any(|it| it == target) || mounts.iter().any(|it| it.target == target)
    };
    for text in &container.volumes {
        let mut volume = Volume::parse(text, dir)?;
        if is_taken(&volumes, &volume.target) {
            let target = volume.target.display();
            return Err(format!("it has two mounts at {target}; remove one"));
        }
        if let Origin::Bind(path) = &mut volume.origin {
            *path = bound(path).map_err(|problem| format!("`volumes`: {text:?}: {problem}"))?;
        }
        volumes.push(volume);
    }
    for path in image.config.volumes() {
        let target = mount_target(&format!("/{path}"));
        let target = target.map_err(|why| format!("its image's volume {path:?}: {why}"))?;
        if !is_taken(&volumes, &target) {
            volumes.push(Volume {
                origin: Origin::Anonymous,
                target,
                read_only: false,
            });
        }
    }
    Ok(volumes)
}

/// The source of a bind mount, without links. A missing source stands for an empty directory.
fn bound(path: &Path) -> Result<PathBuf, String> {
    match path.canonicalize() {
        Ok(found) if found.is_dir() || found.is_file() => Ok(found),
        Ok(_) => {
            Err("only files and directories can be mounted, not sockets or devices".to_owned())
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(path.to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

fn hosts(container: &Container) -> Result<BTreeMap<String, IpAddr>, String> {
    let entries = container.hosts.iter().map(|(name, address)| {
        check_name("hosts", name, NAME_BYTES_MAX)?;
        let wrong = |_| format!("`hosts`: {name}: {address:?} is not an IP address");
        Ok((name.clone(), address.parse().map_err(wrong)?))
    });
    entries.collect()
}

fn limits(container: &Container) -> Result<BTreeMap<String, Limit>, String> {
    let limit = |(name, [soft, hard]): (&String, &[i64; 2])| {
        Ok((name.clone(), Limit::named(name, *soft, *hard)?))
    };
    container.ulimits.iter().map(limit).collect()
}
