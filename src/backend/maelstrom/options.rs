//! The options that only Maelstrom runs have. A plan stores them as the options of its target.

use std::collections::BTreeMap;
use std::path::Path;

use clap::{Args, Parser, ValueEnum, value_parser};
use faultbench_workloads::maelstrom::{Exercise, Keys, Kind, WORKLOADS};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::topology::Topology;
use crate::plan::Setting;
use crate::text::names;
use crate::text::secret;

#[derive(Debug, Clone, PartialEq, Parser, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Options {
    /// The program to run as each node
    #[arg(long, value_name = "FILE")]
    pub bin: String,

    /// Mean latency between servers, in milliseconds
    #[arg(long, default_value_t = 0, value_name = "MS", value_parser = value_parser!(u32).range(..=LATENCY_MS_MAX))]
    pub latency: u32,

    /// Distribution of the latency
    #[arg(long, value_enum, default_value = "constant", value_name = "SHAPE")]
    pub latency_dist: Distribution,

    /// The neighbors that the broadcast workload suggests to each node
    #[arg(long, value_enum, default_value = "grid", value_name = "SHAPE")]
    pub topology: Topology,

    /// Number of keys in use at a time [default: 4]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..))]
    pub key_count: Option<u16>,

    /// Maximum number of steps in a transaction [default: 4]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..))]
    pub max_txn_length: Option<u16>,

    /// Switch to a new key after about N writes to a key [default: 16]
    #[arg(long, value_name = "N", value_parser = value_parser!(u16).range(1..))]
    pub max_writes_per_key: Option<u16>,

    /// Minimum fraction of operations that must succeed, from 0 to 1 (`total` means 1)
    #[arg(long, value_name = "SHARE", value_parser = share)]
    pub availability: Option<f64>,

    /// Fail if the servers exchange more than N messages per operation
    #[arg(long, value_name = "N", value_parser = amount)]
    pub max_msgs_per_op: Option<f64>,

    /// Fail if the median latency exceeds this many milliseconds
    #[arg(long, value_name = "MS")]
    pub max_median_latency_ms: Option<u64>,

    /// Fail if the maximum latency exceeds this many milliseconds
    #[arg(long, value_name = "MS")]
    pub max_latency_ms: Option<u64>,

    /// Run the nodes in real time instead of fast-forwarding through idle time
    #[arg(long)]
    pub real_time: bool,

    /// Arguments for the node, after `--` if they start with `-`. A first `test` before `--` is
    /// ignored, so that `maelstrom test` command lines work unchanged
    pub args: Vec<String>,
}

const LATENCY_MS_MAX: i64 = 3_600_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Distribution {
    Constant,
    Uniform,
    Exponential,
}

// No doc comment here, because clap would use it as the command's description.
#[derive(Debug, Clone, Copy, Default, Args, Serialize, Deserialize)]
pub struct Output {
    /// Print the nodes' standard error
    #[arg(long)]
    pub log_stderr: bool,

    /// Print each message when it is sent
    #[arg(long)]
    pub log_net_send: bool,

    /// Print each message when it is received
    #[arg(long)]
    pub log_net_recv: bool,
}

impl Options {
    /// Reads the options that [`Options::stored`] produced.
    pub fn of(setting: &Setting) -> Result<Options, String> {
        let (mut words, mut args) = (vec![String::new()], Vec::new());
        for (name, value) in &setting.options {
            match name.as_str() {
                "args" => {
                    args =
                        serde_json::from_str(&secret::exposed_in_json(value)).map_err(|error| {
                            format!("the plan's `args` must be a JSON list of strings: {error}")
                        })?;
                }
                "real-time" if value == "true" => words.push(format!("--{name}")),
                _ => words.push(format!("--{name}={value}")),
            }
        }
        let options = Options::try_parse_from(words).map_err(|error| {
            let error = error.to_string();
            let problem = error.split("\n\n").next().unwrap_or_default();
            format!(
                "the plan's options are invalid: {}",
                problem.trim_start_matches("error: ")
            )
        })?;
        Ok(Options { args, ..options })
    }

    /// The options that are set, by name.
    pub fn stored(&self) -> BTreeMap<String, String> {
        let fields = serde_json::json!(self);
        let entry = |(name, value): (&String, &Json)| match value {
            Json::Null | Json::Bool(false) => None,
            Json::Array(items) if items.is_empty() => None,
            Json::String(text) => Some((name.clone(), text.clone())),
            other => Some((name.clone(), other.to_string())),
        };
        fields
            .as_object()
            .into_iter()
            .flatten()
            .filter_map(entry)
            .collect()
    }

    pub fn exercise(&self, setting: &Setting) -> Result<Exercise, String> {
        let known = WORKLOADS.iter().map(|kind| kind.name);
        let kind = Kind::named(&setting.workload)
            .ok_or_else(|| names::missing("workload", &setting.workload, known))?;
        let keys = Keys {
            active: self.key_count.unwrap_or(Keys::DEFAULT.active),
            writes: self.max_writes_per_key.unwrap_or(Keys::DEFAULT.writes),
            steps_max: self.max_txn_length.unwrap_or(Keys::DEFAULT.steps_max),
        };
        Ok(Exercise { kind, keys })
    }

    pub fn name(&self) -> &str {
        self.bin.rsplit('/').next().unwrap_or_default()
    }

    /// The absolute path of the program. Fails if the program is not an executable file.
    pub fn program(&self) -> Result<String, String> {
        let bin = &self.bin;
        let path = std::path::absolute(bin)
            .ok()
            .filter(|path| Path::is_file(path));
        let path = path.ok_or_else(|| {
            format!("--bin {bin}: no such file; give the path of your compiled node or script")
        })?;
        nix::unistd::access(&path, nix::unistd::AccessFlags::X_OK)
            .map_err(|_| format!("--bin {bin} is not executable; run `chmod +x` on it"))?;
        Ok(path.display().to_string())
    }
}

fn share(text: &str) -> Result<f64, &'static str> {
    let share = if text == "total" { Some(1.0) } else { text.parse().ok() };
    share
        .filter(|share| (0.0..=1.0).contains(share))
        .ok_or("expected `total`, or a number from 0 to 1")
}

fn amount(text: &str) -> Result<f64, &'static str> {
    let amount = text
        .parse()
        .ok()
        .filter(|amount| (0.0..f64::INFINITY).contains(amount));
    amount.ok_or("expected a number that is 0 or more")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_survive_a_plan() {
        let typed =
            "x|--bin=/a b|--real-time|--availability=total|--topology=tree4|--key-count=2|--|-v|\"";
        let options = Options::parse_from(typed.split('|'));
        let mut setting = Setting {
            options: options.stored(),
            ..crate::plan::tests::setting()
        };
        assert_eq!(Options::of(&setting), Ok(options));
        setting.options.insert("key-count".into(), "0".into());
        assert!(Options::of(&setting).unwrap_err().contains("--key-count"));
    }
}
