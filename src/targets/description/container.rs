//! The settings of a node that runs in a container.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;

use super::{Argv, Description};
use crate::targets::template::Template;
use crate::text::{duration, names};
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
    pub launch: Launch,
    pub privileges: Privileges,
    /// The TCP ports on which it serves. `None` keeps what the image has.
    pub expose: Option<Vec<u16>>,
    /// `None` unless its probe is a health check in Docker's sense.
    pub health: Option<HealthTimes>,
}

/// What the main process gets, unlike the commands that join it.
#[derive(Debug, Clone, Copy, Default)]
pub struct Launch {
    pub has_init: bool,
    pub has_terminal: bool,
    pub keeps_input: bool,
}

/// The times of a health check. The image's own fill the gaps.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct HealthTimes {
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub interval: Option<Duration>,
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub timeout: Option<Duration>,
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub start_period: Option<Duration>,
    #[serde(default, deserialize_with = "duration::deserialize")]
    #[cfg_attr(feature = "schemas", schemars(with = "duration::Time"))]
    pub start_interval: Option<Duration>,
}

impl HealthTimes {
    /// Docker's defaults.
    pub const INTERVAL: Duration = Duration::from_secs(30);
    const START_INTERVAL: Duration = Duration::from_secs(5);

    /// As in Docker, zero counts as a gap.
    pub fn or(self, other: HealthTimes) -> HealthTimes {
        let first =
            |both: [Option<Duration>; 2]| both.into_iter().flatten().find(|it| !it.is_zero());
        HealthTimes {
            interval: first([self.interval, other.interval]),
            timeout: first([self.timeout, other.timeout]),
            start_period: first([self.start_period, other.start_period]),
            start_interval: first([self.start_interval, other.start_interval]),
        }
    }

    /// The pause before the next check of a container of this age, if one was asked for.
    pub fn pause(self, age: Duration) -> Option<Duration> {
        match self.start_period.and_then(|it| it.checked_sub(age)) {
            Some(left) => Some(
                self.start_interval
                    .unwrap_or(Self::START_INTERVAL)
                    .min(left),
            ),
            None => self.interval,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Privileges {
    /// A bit for each of root's capabilities.
    pub capabilities: u64,
    /// Set-user-id programs gain nothing.
    pub forbids_new: bool,
}

/// The capabilities that reach nothing outside a container, with their numbers. Docker grants all
/// but the last, and also MKNOD, but nothing here restricts devices.
const CAPABILITIES: [(&str, u32); 14] = [
    ("CHOWN", 0),
    ("DAC_OVERRIDE", 1),
    ("FOWNER", 3),
    ("FSETID", 4),
    ("KILL", 5),
    ("SETGID", 6),
    ("SETUID", 7),
    ("SETPCAP", 8),
    ("NET_BIND_SERVICE", 10),
    ("NET_RAW", 13),
    ("SYS_CHROOT", 18),
    ("AUDIT_WRITE", 29),
    ("SETFCAP", 31),
    ("SYS_PTRACE", 19),
];

impl Privileges {
    pub fn possible() -> impl Iterator<Item = &'static str> + Clone {
        CAPABILITIES.iter().map(|(name, _)| *name)
    }

    pub fn usual() -> Vec<String> {
        Self::possible()
            .take(CAPABILITIES.len() - 1)
            .map(str::to_owned)
            .collect()
    }

    pub(super) fn bits(capabilities: &[String]) -> Result<u64, String> {
        capabilities.iter().try_fold(0, |bits, name| {
            let found = CAPABILITIES.iter().find(|(known, _)| known == name);
            let (_, number) =
                found.ok_or_else(|| names::missing("capability", name, Self::possible()))?;
            Ok(bits | 1 << number)
        })
    }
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
    fn a_health_check_has_dockers_pauses() {
        let times = |text| toml::from_str::<HealthTimes>(text).unwrap();
        let both =
            times("interval = 0\nstart-period = 12").or(times("interval = 9\nstart-period = 1"));
        let pauses = [0, 10, 13].map(|age| both.pause(Duration::from_secs(age)).unwrap().as_secs());
        assert_eq!(pauses, [5, 2, 9]);
    }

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
