//! Targets (systems under test): how to start their nodes and how clients talk to them.
//!
//! A [`Description`] defines how nodes run, for built-in targets and target files alike. A
//! [`Driver`] implements the client side of a built-in target.

pub mod access;
mod admin;
mod built_in_client;
mod clients;
pub mod compose;
pub mod description;
pub(crate) mod draft;
mod drained;
mod driver;
#[cfg(feature = "run")]
pub mod embedded;
mod encoding;
mod etcd;
pub mod grammars;
mod grpc;
pub mod http;
mod http_kv;
pub(crate) mod json_calls;
mod lease;
pub mod library;
pub mod location;
#[cfg(test)]
mod mock_server;
mod nats;
mod optimistic;
mod outcomes;
pub mod place;
pub(crate) mod programs;
mod rabbitmq;
pub(crate) mod reading;
pub mod ready;
mod redis;
mod responses;
mod routing;
pub(crate) mod secrets;
mod session;
pub mod sql;
pub(crate) mod start_modes;
mod status;
mod stdio;
pub(crate) mod survey;
mod table;
mod tarantool;
pub mod template;
pub(crate) mod text;
pub mod version;
mod zookeeper;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

pub use faultbench_checkers::history::json;
use parking_lot::Mutex;

pub use crate::compat::targets::*;
use crate::plan::Setting;
use crate::text::names;
use crate::text::secret;
use crate::topology::node::NodeId;
use description::{ClientKind, ClientPlacement, Description};
pub use driver::Driver;
use place::Place;
pub use programs::assume_found;
pub use status::{NodeStatus, newest_leader, one_leads, one_leads_in};
pub use table::{TARGETS, TargetKind};
use template::Template;

/// The size limit for a client program's answer, and for the body of an HTTP response.
pub const ANSWER_BYTES_MAX: usize = 64 << 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeCommand {
    pub program: PathBuf,
    pub args: Vec<OsString>,
    pub env: Vec<(OsString, OsString)>,
}

/// The values of a target's options, by name.
pub type Options = BTreeMap<String, String>;

/// A target, configured for one run.
pub struct Target {
    pub description: Description,
    /// The value of `{run}`. It does not come from the seed, because a replay must not reuse the
    /// original run's keys.
    pub run: String,
    /// Set only for built-in targets, and for target files that use a built-in target's client.
    driver: Option<Box<dyn Driver>>,
    /// One for each node that is the driver of a library. These nodes come first.
    pub(crate) libraries: Vec<library::Library>,
    /// The time limit for a newly started node to begin serving requests.
    pub recovery_deadline: Duration,
    pub workload: String,
    #[cfg(can_run)]
    pub(crate) seed: u64,
    #[cfg(can_run)]
    pub(crate) is_built_in: bool,
    /// See [`Setting::whole_disk`].
    #[cfg(can_run)]
    pub(crate) whole_disk: bool,
    pub(crate) disk_model: crate::plan::DiskModel,
    #[cfg(can_run)]
    pub(crate) suite: Option<faultbench_workloads::suite::Suite>,
    pub(crate) program: Option<crate::plan::program::TestProgram>,
    options: Options,
    binaries: BTreeMap<String, PathBuf>,
    /// Programs to upgrade to, keyed by the name of the program they replace.
    upgrades: BTreeMap<String, PathBuf>,
    /// The current executable, which also runs the nodes of the embedded stores.
    faultbench: PathBuf,
    /// The client configuration error that `prepare` found, if any.
    client_error: OnceLock<String>,
    grpc_schema: grpc::SharedSchema,
    shared: clients::Shared,
}

/// Loads the description of a built-in target by name, or of a target file by path.
pub fn describe(name: &str) -> Result<Description, String> {
    if let Some(kind) = built_in(name) {
        return kind.describe();
    }
    let path = Path::new(name);
    let is_toml = path.extension().is_some_and(|e| e == "toml");
    if name.contains('/') || is_toml || compose::is_compose_file(path) {
        let mut description = Description::from_file(path)?;
        description.promised_failover = description.notices;
        built_in_client::complete(&mut description)
            .map_err(|problem| format!("{name}: {problem}"))?;
        return match description.client {
            ClientKind::Embedded => Err(format!(
                "{name}: the client `embedded` is for built-in targets; use `resp`, \
                 {{ http = \"…\" }}, {{ postgres = \"…\" }} or {{ command = […] }}"
            )),
            _ => Ok(description),
        };
    }
    let known = TARGETS.iter().map(|kind| kind.name);
    let missing = names::missing("target", name, known);
    Err(format!(
        "{missing} (to use a target file, give its path, such as ./{name}.toml)"
    ))
}

impl TargetKind {
    /// Parses the description. The result is cached, because a gate loads it for every case.
    fn describe(&self) -> Result<Description, String> {
        static READ: Mutex<BTreeMap<&str, Description>> = Mutex::new(BTreeMap::new());
        let mut read = READ.lock();
        if let Some(description) = read.get(self.name) {
            return Ok(description.clone());
        }
        let description = Description::parse(self.description, self.name, PathBuf::from("."))?;
        read.insert(self.name, description.clone());
        Ok(description)
    }
}

/// Loads the target's description. Makes clients move between nodes if the workload requires it.
fn described(setting: &Setting) -> Result<Description, String> {
    let mut description = describe(&setting.target)?;
    description.follow_suite(setting);
    let workload = setting.workload().map_err(|error| error.to_string())?;
    if workload.needs_library() && setting.concurrency > 1 {
        let name = &setting.workload;
        return Err(format!(
            "workload {name} makes one operation at a time; remove --concurrency"
        ));
    }
    if workload.moves_sessions() {
        description.clients = ClientPlacement::Moving;
    }
    description.client.choose(&setting.workload);
    #[cfg(can_run)]
    if is_built_in(&setting.target) && matches!(description.client, ClientKind::Command(_)) {
        description.dir = ready::cache::unpack()?;
    }
    Ok(description)
}

/// Whether the run tests a cluster on existing hosts.
pub fn has_hosts(setting: &Setting) -> bool {
    describe(&setting.target).is_ok_and(|description| description.has_hosts())
}

pub fn is_built_in(name: &str) -> bool {
    built_in(name).is_some()
}

/// Normalizes the spelling of a built-in target's name. Paths are returned unchanged.
pub fn typed(name: &str) -> Result<String, Infallible> {
    let known = TARGETS.iter().map(|kind| kind.name);
    Ok(names::find(name, known).unwrap_or(name).to_owned())
}

/// Normalizes the spelling of a bug's name. Unknown names are returned unchanged.
#[cfg(feature = "run")]
pub fn typed_bug(name: &str) -> Result<String, Infallible> {
    let bugs = TARGETS.iter().flat_map(TargetKind::bugs);
    let known = bugs.map(|bug| bug.name);
    Ok(names::find(name, known).unwrap_or(name).to_owned())
}

fn built_in(name: &str) -> Option<&'static TargetKind> {
    TARGETS.iter().find(|kind| kind.name == name)
}

/// Builds the target for a run. Fails if the target is unknown or does not support the settings.
pub fn build(setting: &Setting) -> Result<Target, String> {
    let description = described(setting)?;
    description.check_has_client()?;
    let kind = match &description.client {
        ClientKind::BuiltIn(name) => built_in(name),
        _ => built_in(&setting.target),
    };
    let name = &description.name;
    let workloads = description.workloads.iter().map(String::as_str);
    if !description.workloads.contains(&setting.workload) {
        let missing = names::missing("workload", &setting.workload, workloads);
        return Err(format!("target {name}: {missing}"));
    }
    #[cfg(feature = "run")]
    if let Some(bug) = setting.bug.as_deref() {
        let bugs = kind.map_or(&[][..], TargetKind::bugs);
        if !bugs.iter().any(|kind| kind.name == bug) {
            let missing = names::missing("bug", bug, bugs.iter().map(|kind| kind.name));
            return Err(format!("target {name}: {missing}"));
        }
    }
    check_nodes(&description, setting)?;
    description.check_setting(setting)?;
    start_modes::check(&description, setting)?;
    let options = choose(&description, &setting.options)?;
    let faultbench = std::env::current_exe()
        .map_err(|error| format!("cannot find the faultbench executable: {error}"))?;
    let driver = driver_of(kind, setting, &options)?;
    description.check_offered(driver.as_ref().map_or(&[], |driver| driver.offers()))?;
    // Use a fixed run id in virtual time, where runs must repeat exactly. The id cannot collide
    // with an earlier run's keys, because the guest's disks start empty.
    let run: u64 = if setting.virtual_time.is_some() { 0 } else { rand::random() };
    let target = Target {
        libraries: library::all(&description, &setting.topology()),
        shared: clients::Shared::new(&description, run),
        description,
        run: format!("r{:012x}", run >> 16),
        driver,
        recovery_deadline: setting.recovery_deadline(),
        workload: setting.workload.clone(),
        #[cfg(can_run)]
        seed: setting.seed,
        #[cfg(can_run)]
        is_built_in: is_built_in(&setting.target),
        #[cfg(can_run)]
        whole_disk: setting.whole_disk,
        disk_model: setting.disk_model,
        #[cfg(can_run)]
        suite: setting.suite.clone(),
        program: setting.program.clone(),
        options,
        binaries: setting.binaries.clone(),
        upgrades: setting.upgrades.clone(),
        faultbench,
        client_error: OnceLock::new(),
        grpc_schema: Arc::default(),
    };
    target.check_upgrades()?;
    target.check_references(setting)?;
    Ok(target)
}

fn driver_of(
    kind: Option<&TargetKind>,
    setting: &Setting,
    options: &Options,
) -> Result<Option<Box<dyn Driver>>, String> {
    let Some(make) = kind.and_then(|kind| kind.driver) else {
        return Ok(None);
    };
    let servers = Setting {
        nodes: setting.topology().servers().count(),
        ..setting.clone()
    };
    make(&servers, options).map(Some)
}

fn check_nodes(description: &Description, setting: &Setting) -> Result<(), String> {
    let name = &description.name;
    if description.roles() != setting.roles {
        return Err(format!(
            "target {name} has other roles or nodes than when the plan was made; restore its file"
        ));
    }
    let (min, max) = (description.nodes.min, description.nodes.max);
    if !(min..=max).contains(&setting.nodes) {
        let nodes = setting.nodes;
        return Err(if min == max {
            let needed = names::counted(min, "node");
            format!("target {name} needs {needed}, not {nodes}")
        } else {
            format!("target {name} needs {min} to {max} nodes, not {nodes}")
        });
    }
    Ok(())
}

/// Validates the requested options and fills in the defaults.
fn choose(description: &Description, asked: &Options) -> Result<Options, String> {
    let known = &description.options;
    if let Some(name) = asked.keys().find(|name| !known.contains_key(*name)) {
        let missing = names::missing("option", name, known.keys().map(String::as_str));
        return Err(format!("target {}: {missing}", description.name));
    }
    let mut options = Options::new();
    for (name, option) in known {
        let value = asked.get(name).unwrap_or(&option.default);
        if !option.choices.is_empty() && !option.choices.contains(value) {
            let choices = option.choices.iter().map(String::as_str);
            let missing = names::missing("value", value, choices);
            return Err(format!("option {name}: {missing}"));
        }
        options.insert(name.clone(), secret::exposed(value));
    }
    Ok(options)
}

impl Target {
    /// The context in which a node's placeholders are expanded.
    pub fn place<'a>(
        &'a self,
        node: NodeId,
        addresses: &'a [Ipv4Addr],
        data: &'a Path,
    ) -> Place<'a> {
        Place {
            node,
            addresses,
            data,
            description: &self.description,
            options: &self.options,
            run: &self.run,
            removed: &[],
        }
    }

    /// Expands a template for a node.
    pub fn render(&self, text: &Template, place: &Place<'_>) -> String {
        text.render(|name| match name {
            "faultbench" => Some(self.faultbench.display().to_string()),
            "workload" => Some(self.workload.clone()),
            "config" => self.driver.as_ref()?.config(place),
            name => place.value(name),
        })
    }

    /// Expands a command for a node. Fails if its program is not installed.
    pub fn command(&self, argv: &[Template], place: &Place<'_>) -> Result<NodeCommand, String> {
        let mut words = argv.iter().map(|word| self.render(word, place));
        let program = words.next().unwrap_or_default();
        let own = self.description.env.iter();
        let own = own.map(|(name, value)| (name.into(), self.render(value, place).into()));
        Ok(NodeCommand {
            program: self.program(&program, None)?,
            args: words.map(OsString::from).collect(),
            // Shell scripts must find the same programs as faultbench does.
            env: [("PATH".into(), programs::path(&self.binaries))]
                .into_iter()
                .chain(own)
                .collect(),
        })
    }

    /// Like [`Target::command`], with the environment of the node's role.
    pub fn command_on_node(
        &self,
        argv: &[Template],
        place: &Place<'_>,
    ) -> Result<NodeCommand, String> {
        let mut command = self.command(argv, place)?;
        let own = self
            .description
            .layout
            .get(place.node.0)
            .into_iter()
            .flat_map(|it| &it.env);
        let own = own.map(|(name, value)| (name.into(), self.render(value, place).into()));
        command.env.extend(own);
        Ok(command)
    }

    /// The command that opens a root shell on a node's host.
    pub fn shell(&self, node: NodeId) -> Result<NodeCommand, String> {
        let unknown = vec![Ipv4Addr::UNSPECIFIED; self.description.nodes.max];
        let place = self.place(node, &unknown, Path::new("/"));
        self.command(&self.description.shell_command(), &place)
    }

    fn program(&self, program: &str, package: Option<&str>) -> Result<PathBuf, String> {
        let install = self.description.install_command(package);
        let dir = &self.description.dir;
        programs::find(program, install.as_deref(), dir, &self.binaries)
    }

    /// Checks that the target's programs are installed and that this build includes its client.
    pub fn check_installed(&self) -> Result<(), String> {
        sql::check_built(&self.description.client)?;
        self.access(&[Ipv4Addr::LOCALHOST])?;
        self.read_grpc_schema()?;
        self.test_program().transpose()?;
        self.programs()
            .into_iter()
            .try_for_each(|(_, path)| path.map(drop))
    }
}
