//! Tells one build of a store from another, so that a pass counts only for the build that it had.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::backend::{self, RunError};
use crate::plan::{Plan, Setting};
use crate::targets;

/// A digest of the target file, its programs, their scripts and its images, wherever they are.
pub fn build_of(setting: &Setting) -> Result<String, RunError> {
    let mut setting = setting.clone();
    backend::images::pin(&mut setting).map_err(RunError::Refused)?;
    let target = targets::build(&setting).map_err(RunError::Refused)?;
    let mut files = target.files();
    files.extend(
        setting
            .binaries
            .into_values()
            .chain(setting.upgrades.into_values()),
    );
    files.extend(target.description.composed.iter().map(|it| it.file.clone()));
    files.extend((!target.is_built_in).then(|| PathBuf::from(setting.target)));
    // A program that only its owner can read is known by its size.
    let digest = |path: &PathBuf| {
        let mut hasher = Sha256::new();
        match File::open(path).and_then(|mut file| io::copy(&mut file, &mut hasher)) {
            Ok(_) => format!("{:x}", hasher.finalize()),
            Err(_) => path.metadata().map_or(0, |it| it.len()).to_string(),
        }
    };
    let mut parts = BTreeSet::from_iter(files.iter().map(digest));
    parts.extend(setting.images.into_values().filter_map(|it| it.digest));
    Ok(format!("{:x}", Sha256::digest(String::from_iter(parts))))
}

/// The builds that a gate tests, by target and by the files that its options name.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Builds(BTreeMap<String, Option<String>>);

impl Builds {
    /// A target that cannot be built has no digest. Its runs will say why.
    pub fn of(plans: &[Plan]) -> Builds {
        let mut builds = Builds::default();
        for Plan { setting, .. } in plans {
            let files = serde_json::json!([
                setting.target,
                setting.binaries,
                setting.upgrades,
                setting.images
            ]);
            builds
                .0
                .entry(files.to_string())
                .or_insert_with(|| build_of(setting).ok());
        }
        builds
    }

    pub fn differ_from(&self, earlier: &Builds) -> bool {
        self.0
            .iter()
            .any(|(files, now)| earlier.0.get(files).is_some_and(|then| then != now))
    }
}
