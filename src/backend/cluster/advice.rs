//! The lines that a target file lacks, as far as the nodes' sockets and files show.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};

/// In the run's directory. It exists only if there is advice.
const FILE: &str = "advice.json";

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Advice {
    pub reason: String,
    /// A top-level key of the target file. The value replaces any that the file has.
    pub key: String,
    pub value: toml::Value,
}

/// The advice of a run that has ended, or whose cluster did not start.
pub(crate) fn read(run_dir: &Path) -> Vec<Advice> {
    let text = fs::read(run_dir.join(FILE)).unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}
