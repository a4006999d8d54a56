//! Tells one build of a store from another, so that a result counts only for the build that it had.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::{RunError, images};
use crate::plan::Setting;
use crate::targets;

/// A digest of the target file, its programs, their scripts and its images, wherever they are.
pub fn build_of(setting: &Setting) -> Result<String, RunError> {
    let mut setting = setting.clone();
    images::pin(&mut setting).map_err(RunError::Refused)?;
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

/// A program that only its owner can read is known by its size.
pub(crate) fn digest(path: &Path) -> String {
    let mut hasher = Sha256::new();
    match File::open(path).and_then(|mut file| io::copy(&mut file, &mut hasher)) {
        Ok(_) => format!("{:x}", hasher.finalize()),
        Err(_) => path.metadata().map_or(0, |it| it.len()).to_string(),
    }
}
