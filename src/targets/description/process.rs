//! The processes of a node and their readiness probes.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::Argv;
use crate::targets::template::Template;

#[derive(Debug, Clone, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ProcessKind {
    /// The prefix of the log files, used if a node has several processes.
    #[serde(default)]
    pub name: String,
    /// Required, unless the target has `commands`.
    #[serde(default)]
    pub command: Argv,
    /// The command with the words of `first-start`, if it has any.
    #[serde(skip)]
    pub(crate) first_command: Option<Argv>,
    /// The other nodes join n1, which must lead by then.
    #[serde(skip)]
    pub(crate) joins_first: bool,
    /// Makes the process appear to run as this user. Needed if the program refuses to run as root.
    #[serde(default)]
    pub user: Option<String>,
    /// Runs on each node before the first start, and again after the node loses its disk.
    #[serde(default)]
    pub init: Argv,
    /// Whether a node's first start waits until the preceding nodes are ready.
    #[serde(default)]
    pub start: Start,
    /// Extra arguments that misconfigure a node during a `config-drift` fault.
    #[serde(default)]
    pub drift: Argv,
    /// Extra arguments for a node that joins a running cluster during a `replace` fault. An empty
    /// list says that it needs none.
    #[serde(default)]
    pub join: Option<Argv>,
    /// The package that provides the program.
    #[serde(default)]
    pub package: Option<String>,
    /// Files written into `{data}` before the first start.
    #[serde(default)]
    pub files: BTreeMap<String, Template>,
    /// The readiness probe. Without a probe, the process is considered ready immediately.
    #[serde(default)]
    pub ready: Option<Probe>,
    /// Commands to run once this process is ready on every node, before the next process starts.
    #[serde(default)]
    pub setup: Vec<SetupStep>,
}

/// How the nodes of a new cluster are started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Start {
    #[default]
    Together,
    /// One after another, n1 first.
    InOrder,
}

#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Probe {
    /// Ready when a TCP connection to this `ip:port` succeeds.
    Tcp(Template),
    /// Ready when a GET request to this URL returns a success status.
    Http(Template),
    /// Ready when this command exits with status 0.
    Command(Argv),
    /// Ready when this text appears in the process's log.
    Log(Template),
    /// Ready at once.
    None,
}

/// A setup command. It is retried until it exits with status 0.
#[derive(Debug, Clone, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SetupStep {
    pub command: Argv,
    /// The nodes that run the command. They run it one at a time.
    #[serde(default)]
    pub on: On,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum On {
    #[default]
    Every,
    First,
    Others,
}

impl On {
    pub fn includes(self, node: usize) -> bool {
        match self {
            On::Every => true,
            On::First => node == 0,
            On::Others => node > 0,
        }
    }
}

impl ProcessKind {
    pub(super) fn templates(&self) -> impl Iterator<Item = &Template> {
        let probe: &[Template] = match &self.ready {
            None | Some(Probe::None) => &[],
            Some(Probe::Command(argv)) => argv,
            Some(Probe::Tcp(text) | Probe::Http(text) | Probe::Log(text)) => {
                std::slice::from_ref(text)
            }
        };
        let setup = self.setup.iter().flat_map(|step| &step.command);
        self.command
            .iter()
            .chain(self.first_command.iter().flatten())
            .chain(&self.init)
            .chain(&self.drift)
            .chain(self.join.iter().flatten())
            .chain(self.files.values())
            .chain(probe)
            .chain(setup)
    }
}
