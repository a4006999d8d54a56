//! The target file format. Built-in targets use the same format.
//!
//! `docs/reference/target-files.md` documents every field for users.

mod bucket;
mod caveat;
mod client;
pub(crate) mod command_line;
mod commands;
mod composed;
pub mod container;
pub(crate) mod custom;
mod expiry;
mod grammar;
pub(crate) mod grammar_secrets;
pub mod grpc;
mod hosts;
pub mod http;
pub mod layout;
mod lists;
mod log;
pub(crate) mod named_ports;
mod nodes;
mod of_node;
mod options;
pub mod placeholders;
mod process;
mod programs;
pub(crate) mod responses;
pub mod restart;
pub mod role;
mod security;
pub mod suites;
mod survives;
pub mod text;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use faultbench_checkers::check::Assume;
use faultbench_checkers::consistency::Model;
#[cfg(feature = "run")]
use faultbench_stores::store_named;
use faultbench_workloads::custom::CustomWorkload;
use faultbench_workloads::suite::Suite;
use faultbench_workloads::{WORKLOADS, workload_named};
use serde::Deserialize;

use super::compose::{self, Compose};
use super::template::Template;
pub use crate::compat::description::*;
use crate::faults::testbed::Moment;
use crate::text::names;
use crate::text::secret::echoes::masked_error;
use crate::text::typed;
pub use caveat::Caveat;
pub use client::{ClientKind, ClientPlacement, Database};
pub use custom::{CANNOT_TELL, CustomCheck, CustomFault, Maintenance};
pub use hosts::check_supported_on_hosts;
pub use lists::NodeList;
pub use log::LogPatterns;
pub use nodes::Nodes;
pub use options::Choices;
pub use process::{On, Probe, ProcessKind, Start};
pub use security::{LoginSettings, TlsSettings};
pub use survives::Survives;

pub const FILE_BYTES_MAX: u64 = 1 << 20;

/// Closes a library's engine. `reopen` is this, and then `start`.
pub(super) const STOP: &str = "stop";

/// A system under test.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Description {
    /// The name under which runs are stored. Defaults to the file name without its extension.
    #[serde(default)]
    pub name: String,
    /// Not with roles, which have their own.
    #[serde(default)]
    pub nodes: Nodes,
    /// The groups of nodes that do the same job, if the nodes are not all alike.
    #[serde(default)]
    pub role: BTreeMap<String, role::RoleTable>,
    /// A compose file whose services become roles.
    #[serde(default, deserialize_with = "composed::path_or_table")]
    #[cfg_attr(feature = "schemas", schemars(with = "Option<composed::ComposeForm>"))]
    pub compose: Option<compose::Source>,
    /// What was read from the compose file.
    #[serde(skip)]
    pub composed: Option<Compose>,
    /// The role that clients call.
    pub serves: Option<String>,
    /// Each node of the roles. Empty without roles.
    #[serde(skip)]
    pub layout: Vec<layout::NodeKind>,
    /// The fault families that may be injected on existing hosts.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub allow: Vec<String>,
    /// A command that opens a root shell on `{host}`. Defaults to `ssh`.
    #[serde(default)]
    pub shell: Argv,
    /// The container engine on this machine, if the existing hosts are its containers.
    pub engine: Option<hosts::Engine>,
    /// The systemd service that runs the store on existing hosts. Detected by default.
    #[serde(default)]
    pub unit: Option<Template>,
    /// The port clients connect to.
    #[serde(default, deserialize_with = "typed::whole")]
    pub port: u16,
    /// The port of each node, if they differ. It overrides `port`.
    #[serde(default)]
    pub(crate) ports: Vec<u16>,
    /// The command of each node, or one for all of them.
    #[serde(default)]
    pub(crate) commands: Vec<command_line::CommandLine>,
    /// Words of `commands` that only a node's first start gets.
    #[serde(default, deserialize_with = "commands::strings")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub(crate) first_start: Vec<String>,
    /// Commands that run on n1 once all of `commands` are ready.
    #[serde(default, deserialize_with = "commands::strings")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub(crate) setup: Vec<String>,
    /// Whether nodes and clients reach each other at 127.0.0.1, each node at its own ports.
    pub(crate) localhost: Option<bool>,
    /// The host name of each node.
    #[serde(default)]
    pub(crate) host_names: Vec<String>,
    /// Directories outside `{data}` that lead to the node's own disk.
    #[serde(default, deserialize_with = "commands::strings")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub(crate) data_paths: Vec<Template>,
    /// The template for each node in `{peers}`.
    #[serde(default = "one_peer")]
    pub peers: Template,
    /// Custom placeholders that, like `{peers}`, expand to a list of all nodes.
    #[serde(default)]
    pub lists: BTreeMap<String, NodeList>,
    /// The command that installs the target. faultbench prints the command, but never runs it.
    pub install: Option<String>,
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub workloads: Vec<String>,
    /// The consistency models to check for each workload, overriding the workload's default. If the
    /// list is empty, the user must choose the models with `--consistency`.
    #[serde(default)]
    pub promises: BTreeMap<String, Vec<String>>,
    /// The workloads that check more than the makers promise. A campaign runs them as controls.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub weak_workloads: Vec<String>,
    /// Reads may lag, but no acknowledged write is lost, and the replicas converge.
    #[serde(default)]
    pub(crate) stale_reads: bool,
    /// The nodes keep their data only in memory.
    #[serde(default)]
    pub(crate) in_memory: bool,
    /// What the makers do not promise under certain faults.
    #[serde(default)]
    pub caveat: Vec<Caveat>,
    /// For each promise, weak setting or caveat, a link to the place in the store's manual.
    #[serde(default)]
    pub(crate) manual: BTreeMap<String, String>,
    /// Without a client, a run checks only crashes and the recovery of health checks.
    #[serde(default)]
    pub client: ClientKind,
    /// How the store words a success, a value, a missing key and a refusal.
    #[serde(default)]
    pub(crate) responses: responses::Responses,
    /// The functions that the store or its client does not have. They are never called.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub unsupported: Vec<String>,
    pub tls: Option<TlsSettings>,
    pub login: Option<LoginSettings>,
    /// True if the `built-in` client connects to the primary instead of its own node.
    #[serde(skip)]
    pub client_finds_primary: bool,
    #[serde(default)]
    pub clients: ClientPlacement,
    /// The default for `--op-timeout`. It does not apply to test commands and test programs.
    #[serde(default, deserialize_with = "crate::text::duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "crate::text::duration::Time"))]
    pub op_timeout: Option<Duration>,
    /// The default time limit for a node to resume serving requests.
    #[serde(default, deserialize_with = "crate::text::duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "crate::text::duration::Time"))]
    pub recovery_deadline: Option<Duration>,
    /// How long the cluster may take to detect a failed node and continue without it. By default,
    /// faults last longer than this. A longer outage fails the run.
    #[serde(default, deserialize_with = "crate::text::duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "crate::text::duration::Time"))]
    #[serde(rename = "failover-time", alias = "notices")]
    pub notices: Option<Duration>,
    /// The same, if the user's own file states it. That of a built-in target is no promise.
    #[serde(skip)]
    pub(crate) promised_failover: Option<Duration>,
    /// Assumptions about how the store orders writes, named as in `faultbench check --assume`.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub assume: Vec<String>,
    /// Options for `--with NAME=VALUE`. Each option is also a placeholder.
    #[serde(default)]
    pub options: BTreeMap<String, Choices>,
    /// Environment variables for every command.
    #[serde(default)]
    pub env: BTreeMap<String, Template>,
    /// The processes of a node, in start order.
    #[serde(default)]
    pub process: Vec<ProcessKind>,
    /// A command whose first line of output is the version.
    #[serde(default)]
    pub version: Argv,
    /// The versions that the target was tested with, oldest first.
    #[serde(default)]
    pub tried: Vec<String>,
    /// Runs on each node at the end of a run, before the remaining processes are killed.
    #[serde(default)]
    pub stop: Argv,
    /// Runs on each node before its first start, to delete state kept outside `{data}`.
    #[serde(default)]
    pub wipe: Argv,
    /// A command that runs on each node and exits with status 0 only on the leader.
    #[serde(default)]
    pub leader: Argv,
    /// True if the target's embedded client cannot identify a leader.
    #[serde(default)]
    pub leaderless: bool,
    /// A command that removes a node from the cluster and adds it back as a new member. The command
    /// runs on one of the other nodes.
    #[serde(default)]
    pub replace: Argv,
    /// Like `replace`, but only removes the node.
    #[serde(default)]
    pub remove: Argv,
    /// Commands to run when faults start and end.
    #[serde(default)]
    pub hook: Vec<Hook>,
    #[serde(default)]
    pub fault: BTreeMap<String, CustomFault>,
    /// Routine work that the store must tolerate at any time. It is scheduled like a fault.
    #[serde(default)]
    pub maintenance: BTreeMap<String, Maintenance>,
    /// The faults that the store promises to survive beyond the usual ones, such as `power`.
    #[serde(default, deserialize_with = "typed::list")]
    #[cfg_attr(feature = "schemas", schemars(with = "typed::OneOrMore"))]
    pub survives: Vec<String>,
    #[serde(default)]
    pub log: LogPatterns,
    #[serde(default)]
    pub expiry: expiry::Expiry,
    #[serde(default)]
    pub check: Vec<CustomCheck>,
    #[serde(default)]
    pub workload: BTreeMap<String, CustomWorkload>,
    /// A directory with test commands, or with several such directories.
    pub tests: Option<PathBuf>,
    #[serde(skip)]
    pub suites: Vec<Suite>,
    /// The user's test program takes the place of the workloads.
    #[serde(skip)]
    pub(crate) has_program: bool,
    #[serde(skip)]
    pub(crate) grammar_secrets: grammar_secrets::GrammarSecrets,
    /// The directory of the target file. Relative paths are resolved against it.
    #[serde(skip)]
    pub dir: PathBuf,
}

/// A program and its arguments. An empty list means no command.
pub type Argv = Vec<Template>;

/// A command that runs when a fault starts or ends, for example to promote a standby.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Hook {
    pub when: Moment,
    /// Restricts the hook to one fault family.
    #[serde(default)]
    pub fault: Option<String>,
    pub command: Argv,
    /// The nodes that run the command. They run it one at a time.
    #[serde(default)]
    pub on: On,
    /// The role of those nodes. The default is the one that serves clients.
    pub role: Option<String>,
}

fn one_peer() -> Template {
    Template::of("{ip}:{port}")
}

impl Description {
    /// Reads and validates a target file.
    pub fn from_file(path: &Path) -> Result<Description, String> {
        let named = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
        if compose::is_compose_file(path) {
            return Description::of_compose_file(path).map_err(|error| named(&error));
        }
        let length = fs::metadata(path)
            .map_err(|e| named(&format!("cannot open it: {e}")))?
            .len();
        if length > FILE_BYTES_MAX {
            return Err(named(&format!(
                "the file is longer than {FILE_BYTES_MAX} bytes"
            )));
        }
        let text = fs::read_to_string(path).map_err(|error| named(&error))?;
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let dir = path.parent().unwrap_or(Path::new("."));
        let dir = if dir.as_os_str().is_empty() { Path::new(".") } else { dir };
        let dir = dir.canonicalize().map_err(|error| named(&error))?;
        Description::parse(&text, &stem, dir).map_err(|error| named(&masked_error(&error, &text)))
    }

    /// Parses and validates a target file. `name` is used if the file sets no name.
    pub fn parse(text: &str, name: &str, dir: PathBuf) -> Result<Description, String> {
        let mut description: Description =
            toml::from_str(text).map_err(|error| error.to_string())?;
        description.expand_compose(text, &dir)?;
        description.complete_grammars(text)?;
        description.completed(name, dir)
    }

    fn completed(mut self, name: &str, dir: PathBuf) -> Result<Description, String> {
        if self.name.is_empty() {
            self.name = name.to_owned();
        }
        self.dir = dir;
        let workloads = || WORKLOADS.iter().map(|workload| workload.name);
        for typed in &mut self.workloads {
            *typed = names::find(typed, workloads()).unwrap_or(typed).to_owned();
        }
        for typed in &mut self.assume {
            let known = Assume::NAMES;
            *typed = names::find(typed, known).unwrap_or(typed).to_owned();
        }
        self.expand_commands()?;
        if self.is_library() && self.nodes.max == 0 && self.role.is_empty() {
            self.nodes = Nodes {
                default: 1,
                min: 1,
                max: 1,
                hosts: Vec::new(),
            };
        }
        self.lay_out()?;
        self.resolve_workloads()?;
        self.read_tests()?;
        self.check()?;
        Ok(self)
    }

    fn check(&self) -> Result<(), String> {
        let plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        if !self.name.chars().all(plain) || self.name.starts_with('.') {
            let problem = format!("the name {:?}", self.name);
            return Err(format!(
                "{problem} may contain only letters, digits, `-`, `_` and `.`, \
                 and cannot start with `.`"
            ));
        }
        let Nodes {
            default, min, max, ..
        } = self.nodes;
        if min == 0 || !(min..=max).contains(&default) {
            return Err(format!(
                "`nodes` needs 1 <= min <= default <= max, but has {min}, {default} and {max}"
            ));
        }
        self.check_commands()?;
        self.check_hosts()?;
        let lacks_process = self.process.is_empty() && !self.has_hosts() && self.role.is_empty();
        if lacks_process || self.process.iter().any(|p| p.command.is_empty()) {
            return Err(
                "a target needs `commands` or a [[process]], and each process needs a `command`"
                    .to_owned(),
            );
        }
        let families = || self.families();
        let mut of = self.hook.iter().filter_map(|hook| hook.fault.as_deref());
        if let Some(unknown) = of.find(|name| !families().any(|family| family == *name)) {
            let missing = names::missing("fault", unknown, families());
            return Err(format!("[[hook]]: {missing}"));
        }
        let is_known = |name: &String| Assume::default().add(name);
        if let Some(unknown) = self.assume.iter().find(|name| !is_known(name)) {
            let known = Assume::NAMES.join(", ");
            return Err(format!(
                "unknown assumption {unknown:?} in `assume`; choose from {known}"
            ));
        }
        let is_own = |name: &str| {
            self.workload.contains_key(name)
                || self.client == ClientKind::Health
                || self.suite_named(name).is_some()
        };
        let mut workloads = self.workloads.iter();
        let unknown = workloads.find(|name| workload_named(name).is_none() && !is_own(name));
        if let Some(unknown) = unknown {
            let known = WORKLOADS.iter().map(|workload| workload.name);
            return Err(names::missing("workload", unknown, known));
        }
        self.check_custom()?;
        self.check_clients()?;
        self.check_library()?;
        self.check_security()?;
        self.check_promises()?;
        self.check_caveats()?;
        self.check_manual()?;
        self.log.check()?;
        self.check_unsupported()?;
        self.check_responses()?;
        self.check_options()?;
        self.check_placeholders()
    }

    fn check_clients(&self) -> Result<(), String> {
        self.client.check_workloads(&self.workloads)?;
        let moves = |name: &&String| {
            workload_named(name).is_some_and(|kind| (kind.build)().moves_sessions())
        };
        if let Some(moving) = self.workloads.iter().find(moves)
            && self.client != ClientKind::Embedded
        {
            return Err(format!(
                "workload {moving} needs an embedded client; remove it from `workloads`"
            ));
        }
        if self.clients == ClientPlacement::Moving && self.client != ClientKind::Embedded {
            return Err("only embedded clients can be `moving`; set `clients` to `outside`".into());
        }
        if self.clients == ClientPlacement::Beside && matches!(self.client, ClientKind::Mysql(_)) {
            return Err("MySQL clients cannot run `beside` a node; remove `clients`".into());
        }
        Ok(())
    }

    fn check_promises(&self) -> Result<(), String> {
        for (workload, names) in &self.promises {
            if !self.workloads.contains(workload) {
                return Err(format!(
                    "{workload:?} is in `promises` but not in `workloads`"
                ));
            }
            let named = |name: &String| {
                Model::from_name(name).ok_or_else(|| {
                    format!(
                        "{workload} promises {name:?}, which is not a consistency model; \
                         `faultbench list consistency` shows the models"
                    )
                })
            };
            let models = names.iter().map(named).collect::<Result<Vec<_>, _>>()?;
            let judge = self.built_in_checker(workload);
            judge.map_or(Ok(()), |judge| judge.fits(&models))?;
        }
        Ok(())
    }

    /// The consistency models promised for a workload. `None` means the workload's default.
    pub fn promised(&self, workload: &str) -> Option<&[String]> {
        self.promises.get(workload).map(Vec::as_slice)
    }

    /// Whether the target has no leader, or has a leader that faultbench cannot identify.
    #[cfg(feature = "run")]
    pub fn is_leaderless(&self) -> bool {
        match store_named(&self.name).filter(|_| self.client == ClientKind::Embedded) {
            Some(store) => !store.has_leader,
            None if self.role.values().any(|role| role.leader.is_some()) => false,
            None => !self.servers_have_leader(),
        }
    }

    /// The parsed form of the `assume` field.
    pub fn assumed(&self) -> Assume {
        let mut assume = Assume::default();
        for name in &self.assume {
            assume.add(name);
        }
        assume
    }
}

#[cfg(test)]
mod tests;
