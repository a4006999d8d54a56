//! The syntax of `[role.NAME]` tables. `layout` turns them into nodes.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use serde::{Deserialize, Deserializer};

use super::container::{Container, HealthTimes, Launch, Privileges};
use super::process::SetupStep;
use super::restart::Restart;
use super::{Argv, Nodes, Probe, ProcessKind, Start};
use crate::targets::template::Template;
use crate::text::{duration, typed};

/// A `[role.NAME]` table, or a `[role.NAME.node.NAME]` table that overrides it for one node.
#[derive(Debug, Clone, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RoleTable {
    /// The number of nodes, or their existing hosts. The default is one node.
    #[serde(alias = "count")]
    pub nodes: Option<Nodes>,
    /// The nodes by name, instead of `nodes`.
    #[serde(default)]
    pub node: BTreeMap<String, RoleTable>,
    #[serde(default, deserialize_with = "port")]
    pub port: Option<u16>,
    /// The template for each node in `{peers}`.
    pub peers: Option<Template>,
    /// A command that runs on each node and exits with status 0 only on the role's leader.
    pub leader: Option<Argv>,
    /// The systemd service on existing hosts.
    pub unit: Option<Template>,
    /// The roles or nodes to wait for before the first start.
    pub after: Option<After>,
    /// The command must exit with status 0 while the cluster starts.
    pub once: Option<bool>,
    /// Faults choose its nodes only if they name them.
    pub exempt: Option<bool>,
    /// Starts a process again after it has crashed. The crash is still reported.
    pub restart: Option<Restart>,
    #[serde(default)]
    pub env: BTreeMap<String, Template>,
    /// Nodes that share no network cannot reach each other.
    pub networks: Option<Vec<String>>,
    pub address: Option<Ipv4Addr>,
    /// More names under which containers find the node. `{n}` is its number in the role.
    pub aliases: Option<Vec<String>>,
    pub hostname: Option<String>,
    /// Makes the role an S3 server with this bucket.
    pub bucket: Option<String>,

    /// The processes of a node. The keys of a single process can stand in the role itself.
    pub process: Option<Vec<ProcessKind>>,
    pub command: Option<Argv>,
    pub user: Option<String>,
    pub init: Option<Argv>,
    pub start: Option<Start>,
    pub drift: Option<Argv>,
    pub join: Option<Argv>,
    pub package: Option<String>,
    pub files: Option<BTreeMap<String, Template>>,
    pub ready: Option<Probe>,
    pub setup: Option<Vec<SetupStep>>,

    /// The container image. Without one, the node runs this machine's programs.
    pub image: Option<Template>,
    pub entrypoint: Option<Argv>,
    pub workdir: Option<String>,
    pub hosts: Option<BTreeMap<String, String>>,
    pub volumes: Option<Vec<String>>,
    pub tmpfs: Option<Vec<String>>,
    pub read_only: Option<bool>,
    pub stop_signal: Option<String>,
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub stop_timeout: Option<Duration>,
    /// The soft and the hard value of each limit.
    pub ulimits: Option<BTreeMap<String, [i64; 2]>>,
    /// Runs the command below an init process, as `docker run --init` does.
    pub init_process: Option<bool>,
    pub tty: Option<bool>,
    pub stdin_open: Option<bool>,
    /// Root's capabilities, instead of Docker's usual ones.
    pub capabilities: Option<Vec<String>>,
    pub no_new_privileges: Option<bool>,
    /// The TCP ports on which the container serves, instead of the image's.
    pub expose: Option<Vec<u16>>,
    pub health: Option<HealthTimes>,
}

fn port<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u16>, D::Error> {
    typed::whole(from).map(Some)
}

/// How far a node has come in its first start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    Started,
    /// The probe and the setup have succeeded. For `once`, this is the same as `finished`.
    Ready,
    Finished,
}

#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected a role, a list of roles, or { ROLE = \"started\", \"ready\" or \"finished\" }"
)]
pub enum After {
    One(String),
    Several(Vec<String>),
    Stages(BTreeMap<String, Stage>),
}

impl After {
    pub fn stages(&self) -> Vec<(&str, Stage)> {
        match self {
            After::One(name) => vec![(name, Stage::Ready)],
            After::Several(names) => names.iter().map(|it| (&**it, Stage::Ready)).collect(),
            After::Stages(all) => all.iter().map(|(name, it)| (&**name, *it)).collect(),
        }
    }
}

/// The first of these keys that a table has.
macro_rules! first_key {
    ($table:expr, $($key:ident),+) => {
        None$(.or($table.$key.as_ref().map(|_| stringify!($key).replace('_', "-"))))+
    };
}

impl RoleTable {
    /// The settings of one of this role's nodes.
    pub(super) fn with(&self, node: &RoleTable) -> Result<RoleTable, String> {
        let nested = (!node.node.is_empty()).then(|| "node".to_owned());
        if let Some(key) = first_key!(node, nodes, port, peers, leader, exempt, bucket).or(nested) {
            return Err(format!("`{key}` belongs to the role; move it there"));
        }
        let mut all = self.clone();
        all.env.extend(node.env.clone());
        macro_rules! overridden {
            ($($key:ident),+) => { $(all.$key = node.$key.clone().or(all.$key);)+ };
        }
        overridden!(unit, after, once, restart, networks, address, aliases);
        overridden!(hostname, process, command, user, init, start, drift, join);
        overridden!(package, files, ready, setup, image, entrypoint, workdir);
        overridden!(hosts, volumes, tmpfs, read_only, stop_signal);
        overridden!(stop_timeout, ulimits, init_process, tty, stdin_open);
        overridden!(capabilities, no_new_privileges, expose, health);
        Ok(all)
    }

    /// Empty if the table has none of a process's keys and no image.
    pub(super) fn processes(&self) -> Result<Vec<ProcessKind>, String> {
        let key = first_key!(self, command, user, init, start, drift, join, package);
        match (&self.process, key.or(first_key!(self, files, ready, setup))) {
            (Some(_), Some(key)) => Err(format!("move `{key}` into one of its `process` tables")),
            (Some(_), None) if self.image.is_some() => {
                Err("an image runs one command; use `command` instead of `process`".to_owned())
            }
            (Some(processes), None) => Ok(processes.clone()),
            (None, None) if self.image.is_none() => Ok(Vec::new()),
            (None, _) => Ok(vec![ProcessKind {
                command: self.command.clone().unwrap_or_default(),
                user: self.user.clone(),
                init: self.init.clone().unwrap_or_default(),
                start: self.start.unwrap_or_default(),
                drift: self.drift.clone().unwrap_or_default(),
                join: self.join.clone(),
                package: self.package.clone(),
                files: self.files.clone().unwrap_or_default(),
                ready: self.ready.clone(),
                setup: self.setup.clone().unwrap_or_default(),
                ..ProcessKind::default()
            }]),
        }
    }

    pub(super) fn container(&self) -> Result<Option<Container>, String> {
        let Some(image) = self.image.clone() else {
            let key = first_key!(self, entrypoint, workdir, hosts, volumes, tmpfs, read_only);
            let key = key.or(first_key!(
                self,
                stop_signal,
                stop_timeout,
                ulimits,
                hostname
            ));
            let key = key.or(first_key!(self, init_process, tty, stdin_open, expose));
            let key = key.or(first_key!(self, capabilities, no_new_privileges, health));
            return key.map_or(Ok(None), |key| Err(format!("`{key}` needs an `image`")));
        };
        let capabilities = self.capabilities.clone().unwrap_or_else(Privileges::usual);
        Ok(Some(Container {
            image,
            entrypoint: self.entrypoint.clone(),
            command: self.command.clone(),
            workdir: self.workdir.clone(),
            hostname: self.hostname.clone(),
            hosts: self.hosts.clone().unwrap_or_default(),
            volumes: self.volumes.clone().unwrap_or_default(),
            tmpfs: self.tmpfs.clone().unwrap_or_default(),
            read_only: self.read_only.unwrap_or_default(),
            stop_signal: self.stop_signal.clone(),
            stop_timeout: self.stop_timeout,
            ulimits: self.ulimits.clone().unwrap_or_default(),
            launch: Launch {
                has_init: self.init_process.unwrap_or_default(),
                has_terminal: self.tty.unwrap_or_default(),
                keeps_input: self.stdin_open.unwrap_or_default(),
            },
            privileges: Privileges {
                capabilities: Privileges::bits(&capabilities)?,
                forbids_new: self.no_new_privileges.unwrap_or_default(),
            },
            expose: self.expose.clone(),
            health: self.health,
        }))
    }
}
