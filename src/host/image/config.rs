//! An image's configuration (OCI image specification, `config.md`), with Docker's health check.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::host::processor::IMAGE_ARCHITECTURE;
use crate::targets::description::container::HealthTimes;

/// How to run an image. Builders write `null`, or nothing, for what they do not set.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Config {
    pub user: Option<String>,
    pub env: Option<Vec<String>>,
    pub entrypoint: Option<Vec<String>>,
    pub cmd: Option<Vec<String>>,
    pub working_dir: Option<String>,
    pub stop_signal: Option<String>,
    volumes: Option<BTreeMap<String, IgnoredAny>>,
    exposed_ports: Option<BTreeMap<String, IgnoredAny>>,
    healthcheck: Option<Healthcheck>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Healthcheck {
    test: Option<Vec<String>>,
    /// In nanoseconds, like the others. Zero means the default.
    interval: Option<u64>,
    timeout: Option<u64>,
    start_period: Option<u64>,
    start_interval: Option<u64>,
}

#[derive(Deserialize)]
struct Document {
    architecture: Option<String>,
    os: Option<String>,
    config: Option<Config>,
    rootfs: RootFs,
}

#[derive(Deserialize)]
struct RootFs {
    diff_ids: Option<Vec<String>>,
}

impl Config {
    pub fn volumes(&self) -> impl Iterator<Item = &str> {
        self.volumes.iter().flatten().map(|(path, _)| path.as_str())
    }

    /// The TCP ports in the image's `EXPOSE`.
    pub fn ports(&self) -> Vec<u16> {
        let all = self.exposed_ports.iter().flat_map(BTreeMap::keys);
        all.filter_map(|it| it.trim_end_matches("/tcp").parse().ok())
            .collect()
    }

    pub fn health_times(&self) -> HealthTimes {
        let check = self.healthcheck.clone().unwrap_or_default();
        HealthTimes {
            interval: check.interval.map(Duration::from_nanos),
            timeout: check.timeout.map(Duration::from_nanos),
            start_period: check.start_period.map(Duration::from_nanos),
            start_interval: check.start_interval.map(Duration::from_nanos),
        }
    }

    /// The command of the image's `HEALTHCHECK`.
    pub fn health_check(&self) -> Option<Vec<String>> {
        let (kind, words) = self.healthcheck.as_ref()?.test.as_ref()?.split_first()?;
        match kind.as_str() {
            _ if words.is_empty() => None,
            "CMD" => Some(words.to_vec()),
            "CMD-SHELL" => Some(vec!["/bin/sh".into(), "-c".into(), words.join(" ")]),
            _ => None,
        }
    }
}

/// Returns the configuration and the digests of the uncompressed layers.
pub(super) fn parse(bytes: &[u8]) -> Result<(Config, Vec<String>), String> {
    let document: Document = serde_json::from_slice(bytes)
        .map_err(|error| format!("the image's configuration is not valid: {error}"))?;
    let given = |name: Option<String>| name.filter(|name| !name.is_empty());
    let os = given(document.os).unwrap_or_else(|| "linux".to_owned());
    let found = given(document.architecture).unwrap_or_else(|| IMAGE_ARCHITECTURE.to_owned());
    if os != "linux" || found != IMAGE_ARCHITECTURE {
        return Err(format!(
            "the image is for {os}/{found}, but this machine needs linux/{}; pull or build it for \
             that platform",
            IMAGE_ARCHITECTURE
        ));
    }
    let layers = document.rootfs.diff_ids.unwrap_or_default();
    Ok((document.config.unwrap_or_default(), layers))
}
