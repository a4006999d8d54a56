//! Keeps the secrets of a run or a plan in the store, but outside the run's directory.
//!
//! `STORE/.secrets/` has a file for each, which only its owner can read. The file is named after
//! the path of the run or plan, so a copy in another place has no secrets.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use super::{Secret, all_in, filled, from_environment};
use crate::text::digest::sha256;

pub(crate) const FOLDER: &str = ".secrets";

type Values = BTreeMap<String, String>;

/// `owner` is canonical. Within the store, its path is relative, so the store can be renamed.
fn file(store: &Path, owner: &Path) -> PathBuf {
    let below = store
        .canonicalize()
        .ok()
        .and_then(|it| owner.strip_prefix(it).ok());
    let hash = sha256(below.unwrap_or(owner).as_os_str().as_encoded_bytes());
    store.join(FOLDER).join(format!("{hash:.32}.json"))
}

/// The value that was kept for a path, or for a directory above it.
fn kept(path: &Path, name: &str) -> Option<String> {
    let path = path.canonicalize().ok()?;
    // The plan of a regression test is outside its store.
    let usual = crate::text::file::default_results_dir();
    let stores = path
        .ancestors()
        .chain([&*usual])
        .filter(|it| it.join(FOLDER).is_dir());
    let mut files = stores.flat_map(|store| path.ancestors().map(move |it| file(store, it)));
    files.find_map(|it| {
        serde_json::from_slice::<Values>(&fs::read(it).ok()?)
            .ok()?
            .remove(name)
    })
}

fn value(path: &Path, name: &str) -> Option<String> {
    kept(path, name).or_else(|| from_environment(name))
}

/// Keeps the secrets of the placeholders in `text` for `owner`. Stores none that come from the
/// environment, or that a run around `owner` already has.
pub(crate) fn keep(store: &Path, owner: &Path, text: &str) -> Result<(), String> {
    let above = owner.parent().unwrap_or(owner);
    let new = all_in(text).filter(|it| value(above, &it.name).as_ref() != Some(&it.value));
    let values = Values::from_iter(new.map(|it| (it.name, it.value)));
    let folder = store.join(FOLDER);
    if values.is_empty() {
        forget(store, owner);
        return Ok(());
    }
    let write = || -> io::Result<()> {
        fs::create_dir_all(&folder)?;
        if let Ok(mut ignored) = fs::File::create_new(folder.join(".gitignore")) {
            ignored.write_all(b"*\n")?;
        }
        // A temporary file is private from its creation.
        let mut draft = tempfile::NamedTempFile::new_in(&folder)?;
        draft.write_all(&serde_json::to_vec(&values)?)?;
        draft.persist(file(store, &owner.canonicalize()?))?;
        Ok(())
    };
    write().map_err(|error| format!("cannot write to {}: {error}", folder.display()))
}

pub(crate) fn forget(store: &Path, owner: &Path) {
    // Most runs have no such file.
    let _ = owner
        .canonicalize()
        .and_then(|it| fs::remove_file(file(store, &it)));
}

/// Learns the secrets of a text that was read from `path`. Returns the text with the placeholders
/// that they have in this process, where a name may be taken.
pub(crate) fn recalled(path: &Path, text: &str) -> String {
    filled(text, |name| {
        Some(Secret::new(name, &value(path, name)?).to_string())
    })
}
