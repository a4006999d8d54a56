//! The lines that a target file lacks, as far as the nodes' sockets and files show.

mod addresses;
mod files;

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::Cluster;
use crate::text::file::replace;
use crate::topology::node::NodeId;

/// In the run's directory. It exists only if there is advice.
const FILE: &str = "advice.json";

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Advice {
    pub reason: String,
    /// A top-level key of the target file. The value replaces any that the file has.
    pub key: String,
    pub value: toml::Value,
}

impl std::fmt::Display for Advice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Advice { reason, key, value } = self;
        write!(
            f,
            "{reason}; put `{key} = {value}` at the top of the target file"
        )
    }
}

/// The advice of a run that has ended, or whose cluster did not start.
pub(crate) fn read(run_dir: &Path) -> Vec<Advice> {
    let text = fs::read(run_dir.join(FILE)).unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

impl Cluster {
    /// Built-in targets and containers bring their own addresses and paths.
    fn takes_advice(&self) -> bool {
        !self.target.is_built_in && !self.target.description.has_containers()
    }

    /// Looks at the nodes, which must not have been stopped yet, and keeps what it finds.
    pub(super) fn gather_advice(&self) -> Vec<Advice> {
        if !self.takes_advice() {
            return Vec::new();
        }
        let mut all = self.advice_on_addresses();
        all.extend(self.advice_on_files());
        self.advice.lock().clone_from(&all);
        all
    }

    /// A start that has failed has its advice in the error. A node that has just been restarted may
    /// not listen yet, so only files are worth a warning.
    pub(super) fn advise_at_the_end(&self) {
        if self.started_in().is_zero() {
            return;
        }
        for advice in self
            .gather_advice()
            .iter()
            .filter(|advice| advice.key == files::KEY)
        {
            tracing::warn!("{advice}");
        }
    }

    pub(in crate::backend) fn save_advice(&self, run_dir: &Path) {
        let all = self.advice.lock();
        if all.is_empty() {
            return;
        }
        let text = serde_json::to_vec_pretty(&*all).map_err(std::io::Error::from);
        if let Err(error) = text.and_then(|text| replace(&run_dir.join(FILE), text)) {
            tracing::warn!("cannot write {FILE}: {error}");
        }
    }

    /// The words of the commands that start the node.
    fn words_of(&self, node: NodeId) -> Vec<String> {
        let place = self.place(node);
        let processes = self.target.description.processes(node).iter();
        let words = processes.flat_map(|kind| kind.first_command.as_ref().unwrap_or(&kind.command));
        let words = Vec::from_iter(words.map(|word| self.target.render(word, &place)));
        // A word may be a shell's script.
        let split = words.iter().flat_map(|word| word.split_whitespace());
        split
            .map(|word| word.trim_matches(['"', '\'']).to_owned())
            .collect()
    }
}
