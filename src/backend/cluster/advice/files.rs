//! Notices nodes that keep files outside their data directory, where no disk fault reaches them and
//! the next run finds them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use toml::Value;

use super::super::Cluster;
use super::Advice;
use crate::host::process::files_open_for_writing;
use crate::topology::node::NodeId;

pub(super) const KEY: &str = "data-paths";
const NOT_DATA: [&str; 4] = ["/dev", "/proc", "/sys", "/run"];
/// How many entries are searched below a directory that a command names.
const ENTRIES_MAX: usize = 256;

/// A file at or below `path` that has changed since then.
fn changed_file(path: &Path, since: SystemTime) -> Option<PathBuf> {
    let mut paths = vec![path.to_owned()];
    for at in 0..ENTRIES_MAX {
        let path = paths.get(at)?.clone();
        match path.symlink_metadata() {
            Ok(entry) if entry.is_dir() => {
                let entries = fs::read_dir(path).into_iter().flatten().flatten();
                paths.extend(entries.take(ENTRIES_MAX).map(|entry| entry.path()));
            }
            Ok(entry) if entry.is_file() && entry.modified().is_ok_and(|time| time > since) => {
                return Some(path);
            }
            _ => {}
        }
    }
    None
}

impl Cluster {
    /// The files outside the node's disk that it has open for writing, or that its command names
    /// and that have changed. Each comes with the directory to put on the disk.
    fn stray_files(&self, node: NodeId) -> BTreeMap<PathBuf, PathBuf> {
        let project = &self.target.description.dir;
        let mut allowed = self.fixed_paths(node);
        allowed.extend(NOT_DATA.map(PathBuf::from));
        allowed.extend([self.dir.real(), self.dir.plain()].map(Path::to_owned));
        allowed.extend(self.dir.real().canonicalize());
        let words = self.words_of(node);
        let values = words.iter().filter_map(|word| word.rsplit('=').next());
        // Who writes `{dir}` or `{run}` into a path has chosen that place.
        let is_chosen = |path: &&Path| path.starts_with(project) && path != project;
        let mut commands = self.target.description.processes(node).iter();
        if commands.any(|kind| kind.command.iter().any(|word| word.names(&["dir"]))) {
            allowed.extend(
                values
                    .clone()
                    .map(Path::new)
                    .filter(is_chosen)
                    .map(Path::to_owned),
            );
        }
        let is_stray = |path: &Path| {
            !allowed.iter().any(|dir| path.starts_with(dir))
                && !path.to_string_lossy().contains(&self.target.run)
        };
        // A directory that holds the project or the run has other reasons to change.
        let is_own = |path: &&Path| {
            path.is_absolute() && !project.starts_with(path) && !self.dir.real().starts_with(path)
        };
        let named = Vec::from_iter(values.map(Path::new).filter(is_own).filter(|p| is_stray(p)));
        let pids = self.members[node.0].lock().pids().unwrap_or_default();
        let open = pids.into_iter().flat_map(files_open_for_writing);
        let changed = named
            .iter()
            .filter_map(|path| changed_file(path, self.began));
        let with_dir = |file: PathBuf| {
            let above = named
                .iter()
                .copied()
                .find(|dir| file.starts_with(dir) && file != *dir);
            let dir = above.or(file.parent())?.to_owned();
            let is_of_java = dir
                .file_name()?
                .to_string_lossy()
                .starts_with("hsperfdata_");
            if is_of_java || dir == *project || !is_stray(&file) {
                return None;
            }
            Some((dir, file))
        };
        open.chain(changed).filter_map(with_dir).collect()
    }

    pub(super) fn advice_on_files(&self) -> Option<Advice> {
        let description = &self.target.description;
        // Such a target knows of its files.
        if !description.wipe.is_empty() {
            return None;
        }
        let given = description.data_paths.iter();
        let mut paths = BTreeSet::from_iter(given.map(|path| path.render(|_| None)));
        let mut reason = None;
        for node in self.all() {
            for (dir, file) in self.stray_files(node) {
                let (name, file) = (self.topology.name(node), file.display());
                reason.get_or_insert(format!(
                    "{name} writes {file}, which is not on its own disk"
                ));
                paths.insert(match dir.strip_prefix(&description.dir) {
                    Ok(below) => format!("{{dir}}/{}", below.display()),
                    Err(_) => dir.display().to_string(),
                });
            }
        }
        let is_outermost = |path: &&String| {
            let mut above = Path::new(path).ancestors().skip(1);
            !above.any(|dir| paths.contains(&*dir.to_string_lossy()))
        };
        Some(Advice {
            reason: reason?,
            key: KEY.to_owned(),
            value: Value::from(Vec::from_iter(paths.iter().filter(is_outermost).cloned())),
        })
    }
}
