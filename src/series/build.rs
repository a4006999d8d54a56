//! Tells one build of a store from another, so that a pass counts only for the build that it had.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::gate::file::Case;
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
    let mut parts = BTreeSet::from_iter(files.iter().map(|it| digest(it)));
    parts.extend(setting.images.into_values().filter_map(|it| it.digest));
    Ok(format!("{:x}", Sha256::digest(String::from_iter(parts))))
}

/// Gives each case what it tests. A target that cannot be built has no digest; its runs say why.
pub(crate) fn identify(cases: &mut [Case], outlines: &[Plan]) {
    let mut of_targets = BTreeMap::new();
    for (case, Plan { setting, .. }) in cases.iter_mut().zip(outlines) {
        let target = serde_json::json!([
            setting.target,
            setting.binaries,
            setting.upgrades,
            setting.images
        ]);
        let build = of_targets
            .entry(target.to_string())
            .or_insert_with(|| build_of(setting).ok());
        let digests = &mut case.builds.0;
        digests.extend(build.clone().map(|it| (target.to_string(), it)));
        if let Some(plan) = &case.spec.file {
            digests.insert(plan.display().to_string(), digest(plan));
        }
    }
}

/// A program that only its owner can read is known by its size.
fn digest(path: &Path) -> String {
    let mut hasher = Sha256::new();
    match File::open(path).and_then(|mut file| io::copy(&mut file, &mut hasher)) {
        Ok(_) => format!("{:x}", hasher.finalize()),
        Err(_) => path.metadata().map_or(0, |it| it.len()).to_string(),
    }
}
