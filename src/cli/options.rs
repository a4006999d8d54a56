//! Options that describe a run, shared by `run` and `plan`.

mod asked;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
#[cfg(can_run)]
use clap::FromArgMatches;

#[cfg(can_run)]
use super::Failure;
use super::typed;
use crate::faults::link::conditions::Conditions;
use crate::plan::images::Ids;
use crate::plan::virtual_time::VirtualTime;
use crate::series::spec::{Concurrency, RunSpec};
use crate::targets;
use asked::GivenArgs;

/// What to run.
#[derive(Args, Clone)]
pub struct PlanOptions {
    // This field must stay first, because parsing the other fields consumes their clap matches.
    #[command(flatten)]
    asked: GivenArgs,

    /// The operations that clients perform: a name from `faultbench list workloads` or from the
    /// target file [default: bank; register for `compare`]
    #[arg(long, short, value_parser = typed::workload())]
    workload: Option<String>,

    /// The system under test: a name from `faultbench list targets`, or the path of a target file
    /// or compose file
    #[arg(long, short, visible_alias = "compose", default_value = "raft", value_name = "NAME|FILE",
          value_parser = targets::typed)]
    target: String,

    #[command(flatten)]
    run: TargetOptions,

    /// Override the workload's data model: a name from `faultbench list checkers`, or the path of
    /// your own model program
    #[arg(long, value_parser = typed::model(), hide_possible_values = true)]
    model: Option<String>,

    /// Check against each of these consistency models instead of the workload's default
    #[arg(long, value_delimiter = ',', value_name = "MODEL", value_parser = typed::consistency_name)]
    consistency: Vec<String>,

    /// Faults to inject, comma-separated, such as partition,kill,pause. To choose the affected
    /// nodes, add them after a colon: kill:leader, pause:n1+n3, partition:n1>n2. `all` picks a
    /// random mix for each seed. See `faultbench list` for all faults
    #[arg(long, value_delimiter = ',', value_name = "FAULT[:NODES]")]
    nemesis: Vec<String>,

    /// Inject faults at fixed times or on events, such as "partition:halves 5s every 10s; kill on
    /// leader at 12s; power on n1 when sync:*.wal #30 hold 5ms"
    #[arg(long, value_name = "FAULTS", conflicts_with_all = ["nemesis", "overlap"])]
    schedule: Option<String>,

    /// Network conditions between nodes for the whole run: lan, wan, cross-region, flaky-wifi, or a
    /// list such as delay=20ms±5ms,loss=1%
    #[arg(
        long,
        default_value = "none",
        value_name = "CONDITIONS",
        hide_default_value = true
    )]
    network: Conditions,

    /// Let different kinds of fault overlap, instead of injecting them one at a time
    #[arg(long)]
    overlap: bool,

    /// Let a run pass if only some of its faults took effect, as with `--nemesis all`
    #[arg(long)]
    allow_skips: bool,

    /// Mean duration of a fault [default: 3s, or twice the target's failure detection time]
    #[arg(long, value_name = "TIME", value_parser = crate::text::duration::parse)]
    fault_duration: Option<Duration>,

    /// Mean time between faults [default: 1500ms, or the target's failure detection time]
    #[arg(long, value_name = "TIME", value_parser = crate::text::duration::parse)]
    fault_gap: Option<Duration>,

    /// How long clients send operations [default: 30s, or longer if a slow target needs more time
    /// for one fault of each kind]
    #[arg(long, value_name = "TIME", value_parser = crate::text::duration::parse)]
    time_limit: Option<Duration>,

    /// Number of concurrent clients, such as 10, or 2n for two per node [default: 2n; 4 for test
    /// commands]
    #[arg(long, short, value_parser = parse_concurrency, value_name = "N")]
    concurrency: Option<Concurrency>,

    /// Operations per second across all clients [default: set by the workload, usually 400; at most
    /// 100 with --virtual]
    #[arg(long, short, value_name = "HZ")]
    rate: Option<u32>,

    #[command(flatten)]
    virtual_time: VirtualOptions,
}

/// The target of a command that takes it as its argument.
#[cfg(can_run)]
#[derive(Args, Clone)]
#[group(required = true, multiple = false)]
pub struct TargetArgument {
    /// The system under test: a name from `faultbench list targets`, or the path of a target file
    /// or compose file
    #[arg(value_name = "NAME|FILE", value_parser = targets::typed)]
    target: Option<String>,

    /// The same as giving the compose file as the argument
    #[arg(long, value_name = "FILE")]
    compose: Option<String>,
}

#[cfg(can_run)]
impl TargetArgument {
    pub fn name(&self) -> &str {
        let given = self.target.as_ref().or(self.compose.as_ref());
        given.map_or("", String::as_str)
    }
}

#[derive(Args, Clone, Copy)]
pub struct VirtualOptions {
    /// Run in virtual time, inside a user-mode Linux. The same seed then gives the same history,
    /// byte for byte
    #[arg(long = "virtual")]
    is_virtual: bool,

    /// Seed for scheduling and random numbers in virtual time; implies --virtual [default: the
    /// run's seed]
    #[arg(long, value_name = "N")]
    kernel_seed: Option<u64>,
}

impl VirtualOptions {
    pub fn asked(self) -> Option<VirtualTime> {
        (self.is_virtual || self.kernel_seed.is_some()).then_some(VirtualTime {
            kernel_seed: self.kernel_seed,
            ..VirtualTime::default()
        })
    }
}

/// Either options to generate a plan from, or an existing plan file.
#[cfg(can_run)]
#[derive(Args, Clone)]
pub struct PlanSource {
    #[command(flatten)]
    options: PlanOptions,

    /// Run this plan file, such as the output of `shrink`, instead of generating a plan. --seed
    /// still controls random network behavior
    #[arg(long = "plan", value_name = "FILE")]
    file: Option<PathBuf>,
}

#[cfg(can_run)]
impl PlanSource {
    /// Parses the arguments that follow `faultbench run`.
    pub fn parse(args: &[impl AsRef<std::ffi::OsStr>]) -> Result<PlanSource, Failure> {
        let command = PlanSource::augment_args(clap::Command::new("run").no_binary_name(true));
        let args = args.iter().map(|arg| arg.as_ref().to_owned()).collect();
        let args = typed::tidied(&command, args);
        let matches = command.try_get_matches_from(args);
        let options = matches.and_then(|matches| PlanSource::from_arg_matches(&matches));
        options.map_err(|error| {
            let text = error.to_string();
            let paragraph = text.split("\n\n").next().unwrap_or_default();
            Failure::usage(paragraph.trim_start_matches("error: "))
        })
    }

    pub fn spec(&self) -> Result<RunSpec, Failure> {
        let spec = self.options.spec();
        let is_of_backend = |arg: &str| arg == "--virtual" || arg.starts_with("--kernel-seed=");
        let other = spec.asked.iter().find(|arg| !is_of_backend(arg));
        if let Some(other) = other.filter(|_| self.file.is_some()) {
            let problem = format!("--plan already defines all settings; remove {other}");
            return Err(Failure::usage(problem));
        }
        let file = self.file.clone();
        Ok(RunSpec { file, ..spec })
    }
}

/// Target options that are independent of the workload.
#[derive(Args, Clone)]
pub struct TargetOptions {
    /// Set a target option; see `faultbench list options`
    #[arg(long = "with", value_parser = parse_pair::<String>, value_name = "OPTION=VALUE")]
    options: Vec<(String, String)>,

    /// The target's read mode; short for `--with reads=KIND`
    #[arg(long, value_name = "KIND")]
    reads: Option<String>,

    /// Use this program instead of the one on PATH
    #[arg(long = "binary", value_parser = parse_program, value_name = "PROGRAM=PATH")]
    binaries: Vec<(String, PathBuf)>,

    /// The binary that replaces PROGRAM when the `upgrade` nemesis restarts a node
    #[arg(long = "upgrade-to", value_parser = parse_program, value_name = "PROGRAM=PATH")]
    upgrades: Vec<(String, PathBuf)>,

    /// Take a container image from this Docker or OCI archive instead of from Docker or Podman
    #[arg(long = "image", value_parser = parse_program, value_name = "NAME=ARCHIVE")]
    images: Vec<(String, PathBuf)>,

    /// The user ids of containers [default: real as root and with --virtual, otherwise single]
    #[arg(long, value_name = "KIND")]
    ids: Option<Ids>,

    /// Plant a bug in an embedded store; see `faultbench list bugs`
    #[arg(long, value_parser = targets::typed_bug)]
    bug: Option<String>,

    /// Number of nodes [default: set by the target]
    #[arg(long, short, value_name = "N")]
    nodes: Option<usize>,

    /// How long a client waits for a response before it records the outcome as unknown [default:
    /// 1s, 10s for a health check, 60s for a test command]
    #[arg(long, value_name = "TIME", value_parser = crate::text::duration::parse)]
    op_timeout: Option<Duration>,

    /// Time limit for the cluster to start serving requests. Applies at startup and again after the
    /// faults are healed [default: set by the target, or 20s]
    #[arg(long, value_name = "TIME", value_parser = crate::text::duration::parse)]
    recovery_deadline: Option<Duration>,
}

pub fn parse_concurrency(text: &str) -> Result<Concurrency, String> {
    let text = text.trim();
    let (digits, make): (_, fn(usize) -> Concurrency) = match text.strip_suffix(['n', 'N']) {
        Some(digits) => (digits.trim_end(), Concurrency::PerNode),
        None => (text, Concurrency::Clients),
    };
    digits
        .parse()
        .map(make)
        .map_err(|_| "expected a number such as 10, or a number per node such as 2n".into())
}

fn parse_pair<T: From<String>>(text: &str) -> Result<(String, T), String> {
    match text.split_once('=') {
        Some((name, value)) => Ok((name.trim().to_owned(), value.trim().to_owned().into())),
        None => Err("expected NAME=VALUE".into()),
    }
}

/// Parses `program=path`. The path is made absolute because each node has its own directory.
fn parse_program(text: &str) -> Result<(String, PathBuf), String> {
    let (program, path) = parse_pair::<PathBuf>(text)?;
    let path = std::path::absolute(path).map_err(|error| error.to_string())?;
    Ok((program, path))
}

impl TargetOptions {
    pub fn spec(&self, target: &str, workload: Option<String>) -> RunSpec {
        let reads = self.reads.iter().map(|kind| ("reads".into(), kind.clone()));
        RunSpec {
            target: Some(target.to_owned()),
            workload,
            options: self.options.iter().cloned().chain(reads).collect(),
            binaries: self.binaries.iter().cloned().collect(),
            upgrades: self.upgrades.iter().cloned().collect(),
            images: self.images.iter().cloned().collect(),
            ids: self.ids,
            bug: self.bug.clone(),
            nodes: self.nodes,
            op_timeout: self.op_timeout,
            recovery_deadline: self.recovery_deadline,
            ..RunSpec::default()
        }
    }
}

impl PlanOptions {
    pub fn spec(&self) -> RunSpec {
        RunSpec {
            model: self.model.clone(),
            consistency: self.consistency.clone(),
            nemesis: self.nemesis.clone(),
            schedule: self.schedule.clone(),
            network: self.network,
            overlap: self.overlap,
            allow_skips: self.allow_skips,
            fault_duration: self.fault_duration,
            fault_gap: self.fault_gap,
            time_limit: self.time_limit,
            concurrency: self.concurrency,
            rate: self.rate,
            virtual_time: self.virtual_time.asked(),
            asked: self.asked.0.clone(),
            ..self.run.spec(&self.target, self.workload.clone())
        }
    }
}

pub fn fresh_seed() -> u64 {
    rand::random::<u32>().into()
}
