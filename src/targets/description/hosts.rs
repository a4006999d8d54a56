//! The rules for target files whose `nodes` are existing hosts.

use serde::Deserialize;

use super::layout::NodeKind;
use super::{Argv, ClientPlacement, Description, ProcessKind};
use crate::faults::effects::Effects;
use crate::faults::{FAMILIES, Scope};
use crate::plan::schedule::PlannedFault;
use crate::plan::{Plan, Setting};
use crate::targets::template::Template;
use crate::text::names;
use crate::topology::node::NodeId;

/// The fault families that work on existing hosts.
const SUPPORTED: [&str; 6] = [
    "partition",
    "loss",
    "pause",
    "kill",
    "restart",
    "rolling-restart",
];

/// The default `shell`. It never prompts, and it notices a dead connection within seconds.
/// It shares no connection, because ending it must end the login.
const SSH: [&str; 8] = [
    "ssh",
    "-T",
    "-oBatchMode=yes",
    "-oConnectTimeout=10",
    "-oControlPath=none",
    "-oServerAliveInterval=2",
    "{host}",
    r#"exec sh -c '[ "$(id -u)" = 0 ] && exec sh; exec sudo -n env "SSH_CONNECTION=$SSH_CONNECTION" sh'"#,
];

/// The `shell` of a container, given the engine and its name. It enters only the network namespace,
/// so the image needs no tools. For a stopped container, an empty namespace stands in.
const ENTER: &str = r#"
[ "$(id -u)" = 0 ] || sudo='sudo -n'
pid=$($sudo "$0" inspect --type container -f '{{.State.Pid}}' "$1") || exit
if [ "$pid" = 0 ]; then enter='unshare -n'; else enter="nsenter -t $pid -n"; fi
exec $sudo $enter env "FB_CONTAINER=$1" sh"#;

#[derive(Debug, Clone, Copy, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Engine {
    Docker,
    Podman,
}

impl Engine {
    pub fn program(self) -> &'static str {
        match self {
            Engine::Docker => "docker",
            Engine::Podman => "podman",
        }
    }
}

impl Description {
    /// Whether the cluster is already running on other hosts.
    pub fn has_hosts(&self) -> bool {
        !self.nodes.hosts.is_empty()
    }

    /// The command that opens a root shell on `{host}`.
    pub fn shell_command(&self) -> Argv {
        if let Some(engine) = self.engine {
            let words = ["sh", "-c", ENTER, engine.program(), "{host}"];
            words.map(Template::of).into()
        } else if self.shell.is_empty() {
            SSH.map(Template::of).into()
        } else {
            self.shell.clone()
        }
    }

    pub fn uses_ssh(&self) -> bool {
        self.shell_command()[0] == Template::of("ssh")
    }

    fn allows(&self, family: &str) -> bool {
        !self.has_hosts() || self.allow.iter().any(|allowed| allowed == family)
    }

    pub fn allows_faults_on(&self, scope: Scope) -> bool {
        FAMILIES
            .iter()
            .filter(|family| !self.defines(family.name))
            .any(|family| family.strikes == scope && self.allows(family.name))
    }

    pub fn allows_stopping(&self) -> bool {
        SUPPORTED
            .iter()
            .any(|it| Effects::named(it).restarts() && self.allows(it))
    }

    /// The fault families that `allow` does not list.
    pub fn forbidden(&self) -> Vec<&'static str> {
        let families = self.families().map(names::intern);
        families.filter(|family| !self.allows(family)).collect()
    }

    /// Fails if the run requests anything that the hosts do not allow.
    pub(in crate::targets) fn check_setting(&self, setting: &Setting) -> Result<(), String> {
        if self.has_hosts() && (!setting.network.are_none() || setting.virtual_time.is_some()) {
            return Err("existing hosts do not support --network or --virtual".to_owned());
        }
        if self.has_hosts() && setting.mixed && setting.nemesis.is_empty() {
            return Err(
                "`--nemesis all` has no faults to pick; add some to `allow` in the target file"
                    .into(),
            );
        }
        let mut requested = FAMILIES
            .iter()
            .filter(|family| setting.nemesis.iter().any(|r| r.is_of(family)));
        requested.try_for_each(|family| self.check_allowed(family.name))
    }

    /// Fails if the plan has a forbidden fault. An edited plan may have faults that its setting
    /// does not request.
    pub fn check_plan(&self, plan: &Plan) -> Result<(), String> {
        if self.clients == ClientPlacement::Beside && plan.faults_clients() {
            return Err(format!(
                "the clients of {} run beside the nodes, so they have no links of their own",
                self.name
            ));
        }
        if self.has_several_processes_on_a_node()
            && plan.faults.iter().any(PlannedFault::is_at_start_up)
        {
            return Err(format!(
                "target {} has several processes on a node, so it takes no faults at start-up",
                self.name
            ));
        }
        plan.faults
            .iter()
            .try_for_each(|planned| self.check_allowed(planned.fault.family()))
    }

    fn check_allowed(&self, family: &str) -> Result<(), String> {
        if !self.families().any(|known| known == family) {
            return Err(names::missing("nemesis", family, self.families()));
        }
        if self.allows(family) {
            return Ok(());
        }
        if !self.defines(family) {
            check_supported_on_hosts(family)?;
        }
        Err(format!(
            "target {} does not allow the fault {family}; to permit it, add \"{family}\" to `allow` \
             in the target file",
            self.name
        ))
    }

    pub(super) fn check_hosts(&self) -> Result<(), String> {
        let require = |holds: bool, problem: &str| holds.then_some(()).ok_or(problem.to_owned());
        let nodes = || NodeId::all(self.layout.len().max(1));
        let has_own_ways = !self.shell.is_empty()
            || self.all_processes().next().is_some()
            || nodes().any(|node| self.unit_of(node).is_some());
        require(
            self.engine.is_none() || self.has_hosts() && !has_own_ways,
            "`engine` needs a list of containers in `nodes`, and replaces `shell`, `unit` and `command`",
        )?;
        if !self.has_hosts() {
            return require(
                self.allow.is_empty()
                    && self.shell.is_empty()
                    && nodes().all(|it| self.unit_of(it).is_none()),
                "`allow`, `shell` and `unit` need a list of hosts, such as nodes = [\"db1\", \"db2\"]",
            );
        }
        // A host name becomes an argument of `ssh`, and may become part of a script in `shell`.
        let plain = |c: char| c.is_ascii_alphanumeric() || "-_.@:/".contains(c);
        for (n, host) in self.nodes.hosts.iter().enumerate() {
            require(
                host.starts_with(|c: char| c.is_ascii_alphanumeric()) && host.chars().all(plain),
                &format!(
                    "the host {host:?} must start with a letter or digit, and may contain only \
                     letters, digits and any of `-_.@:/`"
                ),
            )?;
            require(
                !self.nodes.hosts[..n].contains(host),
                &format!("`nodes` lists {host} twice"),
            )?;
        }
        self.allow
            .iter()
            .filter(|family| !self.defines(family))
            .try_for_each(|family| check_supported_on_hosts(family))?;
        require(
            nodes().all(|node| self.port_of(node) != 0),
            "for existing hosts, set `port` to the port on which the store listens",
        )?;
        require(
            self.clients == ClientPlacement::Outside,
            "with existing hosts, clients always run on this machine; remove `clients`",
        )?;
        require(
            !self
                .shell
                .iter()
                .any(|word| word.names(&["ip", "first"]) || self.lists_nodes(word)),
            "`shell` runs before the nodes' addresses are known; use {host} or {n} in `shell`",
        )?;
        require(
            !self.templates().any(|text| text.names(&["data"])),
            "existing hosts have no {data} placeholder; use the actual path instead",
        )?;
        let only_starts =
            |process: &ProcessKind| process.templates().count() == process.command.len();
        require(
            !self.has_several_processes_on_a_node()
                && self.all_processes().all(|(_, it)| only_starts(it)),
            "existing hosts take at most one [[process]], with only `command` and `user`",
        )?;
        require(
            self.layout.iter().all(NodeKind::is_plain) && self.missing_links().is_empty(),
            "existing hosts are already running; their roles cannot have `image`, `after`, `once`, \
             `restart`, `networks`, `address` or `aliases`",
        )
    }
}

pub fn check_supported_on_hosts(family: &str) -> Result<(), String> {
    if SUPPORTED.contains(&family) {
        return Ok(());
    }
    Err(format!(
        "existing hosts do not support the fault {family:?}; choose from {}",
        SUPPORTED.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str =
        "nodes = ['db1', 'me@db2']\nport = 1\nworkloads = ['set']\nclient = 'resp'\n";

    fn parse(text: &str) -> Result<Description, String> {
        Description::parse(text, "staging", "/".into())
    }

    #[test]
    fn nothing_is_allowed_by_default() {
        let description = parse(FILE).unwrap();
        assert_eq!(description.nodes.default, 2);
        assert_eq!(description.forbidden().len(), FAMILIES.len());
    }

    #[test]
    fn mistakes_are_reported() {
        for (text, by, expected) in [
            ("db1", "-oProxyCommand", "must start with a letter"),
            ("db1", "db1; true", "must start with a letter"),
            ("me@db2", "db1", "lists db1 twice"),
            ("port = 1", "", "set `port`"),
            ("port = 1", "port = 1\nallow = ['clock']", "rolling-restart"),
            (
                "port = 1",
                "port = 1\nshell = ['ssh', '{ip}']",
                "use {host}",
            ),
            (
                "port = 1",
                "port = 1\nwipe = ['ls', '{data}/']",
                "no {data}",
            ),
            (
                "'resp'",
                "'resp'\n[[process]]\ncommand = ['a']\ninit = ['b']",
                "only `command`",
            ),
            (
                "['db1', 'me@db2']",
                "2\nallow = ['kill']",
                "need a list of hosts",
            ),
        ] {
            let problem = parse(&FILE.replace(text, by)).expect_err(by);
            assert!(problem.contains(expected), "{problem}");
        }
    }
}
