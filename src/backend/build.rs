//! Tells one build of a store from another, so that a result counts only for the build that it had.

use std::collections::BTreeSet;
use std::path::PathBuf;

use sha2::{Digest, Sha256};

use super::{RunError, images};
use crate::plan::Setting;
pub(crate) use crate::plan::manifest::digest;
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
