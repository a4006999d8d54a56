//! Gives nodes the surroundings that their commands expect: a shared `localhost`, host names, and
//! fixed paths that lead to their own disks.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::Cluster;
use crate::backend::build::named::tidied;
use crate::host::claim::Claim;
use crate::host::fabric::Fabric;
use crate::host::view::{HostsFile, View};
use crate::targets::description::Description;
use crate::topology::node::NodeId;

/// Sets up `localhost` and the host names. The names last until the result is dropped. `dir` is
/// the run's directory.
pub(in crate::backend) fn name_nodes(
    description: &Description,
    fabric: &Fabric,
    dir: &Path,
) -> Result<Option<HostsFile>, String> {
    if !description.shares_localhost() && description.host_names.is_empty() {
        return Ok(None);
    }
    let mut lines = "127.0.0.1\tlocalhost\n".to_owned();
    for (node, name) in NodeId::all(fabric.nodes()).zip(&description.host_names) {
        lines += &format!("{}\t{name}\n", fabric.address(node));
    }
    let mounted = HostsFile::mount(&lines, &dir.join("hosts"));
    mounted
        .map(Some)
        .map_err(|error| format!("cannot give the nodes an /etc/hosts: {error}"))
}

/// Does nothing unless the target asks for it.
pub(in crate::backend) fn share_localhost(
    description: &Description,
    fabric: &Fabric,
) -> Result<(), String> {
    if !description.shares_localhost() {
        return Ok(());
    }
    let ports = description.ports.iter().take(fabric.nodes());
    let shared = fabric.share_localhost(&Vec::from_iter(ports.copied()));
    shared.map_err(|error| {
        format!(
            "the nodes cannot share localhost: {error}; write {{ip}} and {{peers}} into their \
             commands instead"
        )
    })
}

/// A directory for [`View::scratch`], if the target needs one.
pub(super) fn scratch(description: &Description) -> Result<Option<Claim>, String> {
    if description.data_paths.is_empty() {
        return Ok(None);
    }
    let made = Claim::new_dir(&std::env::temp_dir(), "faultbench-paths-");
    made.map(Some)
        .map_err(|error| format!("cannot create a temporary directory: {error}"))
}

impl Cluster {
    /// The node's `data-paths`, without those that are in its data directory or in another one.
    pub(super) fn fixed_paths(&self, node: NodeId) -> Vec<PathBuf> {
        let place = self.place(node);
        let absolute = |text| {
            let path = PathBuf::from(self.target.render(text, &place));
            match path.strip_prefix("~") {
                Ok(rest) => tidied(&std::env::home_dir().unwrap_or_default().join(rest)),
                Err(_) => tidied(&place.data.join(path)),
            }
        };
        let all = BTreeSet::from_iter(self.target.description.data_paths.iter().map(absolute));
        let is_needed = |path: &&PathBuf| {
            let mut above = path.ancestors().skip(1);
            !path.starts_with(place.data) && !above.any(|dir| all.contains(dir))
        };
        all.iter().filter(is_needed).cloned().collect()
    }

    /// What a command of the node sees that runs `program`.
    pub(super) fn view(&self, node: NodeId, program: &Path) -> View {
        let description = &self.target.description;
        let host_name = description.host_names.get(node.0).cloned();
        let Some(scratch) = &self.scratch else {
            return View {
                host_name,
                ..View::default()
            };
        };
        let with_own = |path: PathBuf| {
            let own = self.behind(node, &path);
            (path, own)
        };
        let kept = [&description.dir, self.dir.real(), self.dir.plain()];
        let others = self.all().filter(|other| *other != node);
        View {
            host_name,
            paths: self.fixed_paths(node).into_iter().map(with_own).collect(),
            kept: kept
                .into_iter()
                .chain(program.parent())
                .map(Path::to_owned)
                .collect(),
            foreign_mounts: others.map(|other| self.members[other.0].data()).collect(),
            scratch: scratch.path().join(node.to_string()),
        }
    }

    /// The directory in `{data}` that a fixed path leads to.
    fn behind(&self, node: NodeId, path: &Path) -> PathBuf {
        let below = if path.starts_with(self.dir.plain()) {
            path.strip_prefix(self.dir.plain())
        } else {
            path.strip_prefix("/")
        };
        self.members[node.0].data().join(below.unwrap_or(path))
    }

    /// Creates the directories behind the node's fixed paths.
    pub(super) fn make_fixed_paths(&self, node: NodeId) -> Result<(), String> {
        for path in self.fixed_paths(node) {
            let is_project = path == self.target.description.dir;
            if is_project || path.parent().is_none() || path.is_file() {
                return Err(format!(
                    "`data-paths` has {}; it needs a directory for data, other than / and that of \
                     the target file",
                    path.display()
                ));
            }
            let own = self.behind(node, &path);
            let made = fs::create_dir_all(&own);
            made.map_err(|error| format!("cannot create {}: {error}", own.display()))?;
        }
        Ok(())
    }
}
