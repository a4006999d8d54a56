//! The container images of a run, recorded so that a replay uses the same ones.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// What an image's name stands for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PlannedImage {
    /// The digest of the image's configuration. It is filled in when the run starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// The archive given with `--image`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<PathBuf>,
}

impl PlannedImage {
    pub fn of_archives(archives: &BTreeMap<String, PathBuf>) -> BTreeMap<String, PlannedImage> {
        let planned = |(name, path): (&String, &PathBuf)| {
            let (digest, archive) = (None, Some(path.clone()));
            (name.clone(), PlannedImage { digest, archive })
        };
        archives.iter().map(planned).collect()
    }
}

/// The user ids that containers have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Ids {
    /// The machine's own ids. Needs root or --virtual
    Real,
    /// The user's ranges in /etc/subuid and /etc/subgid
    Range,
    /// Only the user's own id, which appears as the container's user
    Single,
}
