//! The settings of a node that runs in a container.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Argv;
use crate::targets::template::Template;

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
