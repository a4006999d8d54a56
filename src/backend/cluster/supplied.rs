//! Tells the files that the target gave a node from those that the store wrote.

use std::fs;
use std::path::{Path, PathBuf};

/// An `init` command writes both data and settings. Only their names tell them apart.
const SETTINGS_EXTENSIONS: [&str; 10] = [
    "cfg",
    "cnf",
    "conf",
    "ini",
    "json",
    "properties",
    "toml",
    "xml",
    "yaml",
    "yml",
];

/// The settings files below a directory. What cannot be read is left out.
pub fn settings_in(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            found.extend(settings_in(&path));
        } else if path
            .extension()
            .is_some_and(|it| SETTINGS_EXTENSIONS.iter().any(|known| it == *known))
        {
            found.push(path);
        }
    }
    found
}
