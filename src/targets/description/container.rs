//! The settings of a node that runs in a container.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{Argv, Description};
use crate::targets::template::Template;
use crate::topology::node::NodeId;

#[derive(Debug, Clone)]
pub struct Container {
    pub image: Template,
    /// `None` keeps what the image has.
    pub entrypoint: Option<Argv>,
    pub command: Option<Argv>,
    pub workdir: Option<String>,
    pub hostname: Option<String>,
    /// More entries for `/etc/hosts`.
    pub hosts: BTreeMap<String, String>,
    pub volumes: Vec<String>,
    pub tmpfs: Vec<String>,
    pub read_only: bool,
    pub stop_signal: Option<String>,
    pub stop_timeout: Option<Duration>,
    /// The soft and the hard value of each limit.
    pub ulimits: BTreeMap<String, [i64; 2]>,
}

/// An entry of `volumes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    pub origin: Origin,
    /// An absolute path in the container.
    pub target: PathBuf,
    pub read_only: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// Each node has its own.
    Anonymous,
    /// All nodes that use the name share it.
    Named(String),
    /// A file or directory of this machine.
    Bind(PathBuf),
}

impl Volume {
    /// Reads `[SOURCE:]TARGET[:ro]`. A source that begins with `.` is relative to `dir`.
    pub fn parse(text: &str, dir: &Path) -> Result<Volume, String> {
        let wrong = |problem: &str| format!("`volumes`: {text:?}: {problem}");
        let (rest, read_only) = match text.rsplit_once(':') {
            Some((rest, mode @ ("ro" | "rw"))) => (rest, mode == "ro"),
            _ => (text, false),
        };
        let (source, target) = rest.rsplit_once(':').unwrap_or(("", rest));
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let origin = match source {
            "" => Origin::Anonymous,
            _ if source.starts_with(['.', '/']) => {
                Origin::Bind(dir.join(source).components().collect())
            }
            _ if source.chars().all(is_plain) => Origin::Named(source.to_owned()),
            _ => {
                return Err(wrong(
                    "expected a volume's name, or a path that begins with ./ or /",
                ));
            }
        };
        Ok(Volume {
            origin,
            target: mount_target(target).map_err(wrong)?,
            read_only,
        })
    }
}

/// Checks the path of a mount in a container, and removes its `.` and extra slashes.
pub fn mount_target(path: &str) -> Result<PathBuf, &'static str> {
    let target: PathBuf = Path::new(path).components().collect();
    if !path.starts_with('/') {
        Err("expected an absolute path in the container, optionally followed by :ro")
    } else if target.parent().is_none() || target.iter().any(|part| part == "..") {
        Err("the path in the container cannot be / or contain ..")
    } else {
        Ok(target)
    }
}

impl Container {
    /// The path and the options of each entry of `tmpfs`.
    pub fn memory_mounts(&self) -> Result<Vec<(PathBuf, &str)>, String> {
        let entries = self.tmpfs.iter().map(|text| {
            let (path, options) = text.split_once(':').unwrap_or((text, ""));
            let path = mount_target(path).map_err(|why| format!("`tmpfs`: {text:?}: {why}"))?;
            Ok((path, options))
        });
        entries.collect()
    }
}

impl Description {
    /// Whether a command that may run on this node uses one of these placeholders.
    pub fn mentions(&self, node: NodeId, placeholders: &[&str]) -> bool {
        let own = self
            .layout
            .get(node.0)
            .into_iter()
            .flat_map(|it| it.templates());
        let meanings = self
            .options
            .values()
            .flat_map(|option| option.means.values());
        let shared = self.helpers().flatten().chain(self.env.values());
        own.chain(shared)
            .chain(meanings)
            .any(|text| text.names(placeholders))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes_are_read_in_dockers_short_syntax() {
        let read = |text| {
            let it = Volume::parse(text, Path::new("/dir"))?;
            Ok::<_, String>((it.origin, it.target.display().to_string(), it.read_only))
        };
        let bind = |path: &str| Origin::Bind(path.into());
        for (text, origin, read_only) in [
            ("/data/", Origin::Anonymous, false),
            ("/data:ro", Origin::Anonymous, true),
            ("db_1:/data:rw", Origin::Named("db_1".into()), false),
            ("./a/:/data:ro", bind("/dir/a"), true),
            ("/a:b://data", bind("/a:b"), false),
        ] {
            assert_eq!(read(text), Ok((origin, "/data".to_owned(), read_only)));
        }
        for text in [
            "",
            "data",
            "a:/",
            "a:/x/../y",
            "a/b:/data",
            "a:/data:z",
            "~/a:/data",
        ] {
            assert!(read(text).unwrap_err().contains("`volumes`"), "{text}");
        }
    }
}
