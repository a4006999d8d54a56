//! Options that describe a run, shared by `run` and `plan`.

mod asked;
mod comparison;
mod timing;
mod virtual_time;

use std::ffi::OsStr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, FromArgMatches};
use faultbench_workloads::workload_named;

use super::Failure;
use super::fabric::{self, FabricArg};
use super::typed;
use crate::common::names::{self, same};
use crate::common::seed::Seed;
use crate::faults::link::conditions::Conditions;
use crate::faults::request::Request;
use crate::plan::schedule::FaultTiming;
use crate::plan::script::Script;
use crate::plan::swarm;
use crate::plan::virtual_time::{DEFAULT_RATE_PER_S, UNSUPPORTED};
use crate::plan::{PLAN_VERSION, Plan, PlanError, Setting, TIME_MS_MAX, Timing};
use crate::targets::{self, description::Description};
use asked::GivenArgs;
use timing::TimingOptions;
pub use virtual_time::VirtualOptions;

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
    #[arg(long, short, default_value = "raft", value_name = "NAME|FILE",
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

    /// Inject faults at fixed times, such as "partition:halves 5s every 10s; kill on leader at 12s"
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

    #[command(flatten)]
    timing: TimingOptions,

    /// Overrides the target's failure detection time.
    #[arg(skip)]
    notices: Option<Duration>,

    /// Number of concurrent clients, such as 10, or 2n for two per node
    #[arg(long, short, default_value = "2n", value_parser = parse_concurrency, value_name = "N")]
    concurrency: Concurrency,

    /// Operations per second across all clients [default: set by the workload, usually 400; at most
    /// 100 with --virtual]
    #[arg(long, short, value_name = "HZ")]
    rate: Option<u32>,

    #[command(flatten)]
    virtual_time: VirtualOptions,
}

/// Either `Plan::draw` (a full plan) or `Plan::outline` (a plan without operations).
type Draw = fn(Setting, &Timing) -> Result<Plan, PlanError>;

/// Either options to generate a plan from, or an existing plan file.
#[derive(Args, Clone)]
pub struct PlanSource {
    #[command(flatten)]
    pub options: PlanOptions,

    /// Run this plan file, such as the output of `shrink`, instead of generating a plan. --seed
    /// still controls random network behavior
    #[arg(long = "plan", value_name = "FILE")]
    file: Option<PathBuf>,
}

impl PlanSource {
    /// Parses the arguments that follow `faultbench run`.
    pub fn parse<S: AsRef<OsStr>>(args: &[S]) -> Result<PlanSource, Failure> {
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

    /// The plan for one seed. `excluded` lists the fault families to exclude from random mixes.
    pub fn plan(&self, seed: u64, excluded: &[&str]) -> Result<Plan, Failure> {
        self.drawn(seed, excluded, Plan::draw)
    }

    /// Like `plan`, but skips generating the operations.
    pub fn outline(&self, seed: u64) -> Result<Plan, Failure> {
        self.drawn(seed, &[], Plan::outline)
    }

    fn drawn(&self, seed: u64, excluded: &[&str], draw: Draw) -> Result<Plan, Failure> {
        let Some(file) = &self.file else {
            return self.options.drawn(seed, excluded, draw);
        };
        let mut given = self.options.asked.0.iter();
        if let Some(other) = given.find(|argument| !VirtualOptions::includes(argument)) {
            let problem = format!("--plan already defines all settings; remove {other}");
            return Err(Failure::usage(problem));
        }
        let mut plan = Plan::load(file).map_err(Failure::usage)?;
        plan.setting.seed = seed;
        // The original options would not reproduce this plan.
        plan.setting.asked.clear();
        self.options.virtual_time.apply(plan)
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

    /// Plant a bug in an embedded store; see `faultbench list bugs`
    #[arg(long, value_parser = targets::typed_bug)]
    bug: Option<String>,

    /// Number of nodes [default: set by the target]
    #[arg(long, short, value_name = "N")]
    nodes: Option<usize>,

    /// How long a client waits for a response before it records the outcome as unknown
    #[arg(long, default_value = "1s", value_name = "TIME",
          value_parser = crate::common::duration::parse)]
    op_timeout: Duration,

    /// Time limit for the cluster to start serving requests. Applies at startup and again after the
    /// faults are healed [default: set by the target, or 20s]
    #[arg(long, value_name = "TIME", value_parser = crate::common::duration::parse)]
    recovery_deadline: Option<Duration>,
}

/// The `--nemesis` entry that requests a random mix of faults.
const ALL: &str = "all";

const RECOVERY_DEADLINE: Duration = Duration::from_secs(20);

#[derive(Clone, Copy)]
enum Concurrency {
    Clients(usize),
    PerNode(usize),
}

fn parse_concurrency(text: &str) -> Result<Concurrency, String> {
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
    /// The base setting for this target: one client, no faults, a time limit of `TIME_MS_MAX`.
    pub fn setting(&self, target: &str, workload: &str, seed: u64) -> Result<Setting, Failure> {
        let description = targets::describe(target).map_err(Failure::usage)?;
        let recovery_deadline = self.recovery_deadline.or(description.recovery_deadline);
        let known = || description.workloads.iter().map(String::as_str);
        let workload = names::find(workload, known()).ok_or_else(|| {
            let missing = names::missing("workload", workload, known());
            Failure::usage(format!("target {}: {missing}", description.name))
        })?;
        let custom = description.workload.get(workload);
        let reads = self.reads.iter().map(|kind| ("reads".into(), kind.clone()));
        Ok(Setting {
            version: PLAN_VERSION,
            seed,
            target: absolute(target)?,
            bug: self.bug.clone(),
            options: self.options.iter().cloned().chain(reads).collect(),
            binaries: self.binaries.iter().cloned().collect(),
            upgrades: self.upgrades.iter().cloned().collect(),
            nodes: self.nodes.unwrap_or(description.nodes.default),
            leaderless: description.is_leaderless(),
            workload: workload.to_owned(),
            consistency: description
                .promised(workload)
                .map_or_else(|| claimed(workload), <[String]>::to_vec),
            promised: None,
            custom_workload: custom.cloned(),
            model: custom.and_then(|custom| custom.model.clone()),
            network: Conditions::default(),
            nemesis: Vec::new(),
            mixed: false,
            simulated: false,
            virtual_time: None,
            concurrency: 1,
            rate_per_s: 1,
            time_limit_ms: TIME_MS_MAX,
            op_timeout_ms: millis(self.op_timeout),
            recovery_deadline_ms: millis(recovery_deadline.unwrap_or(RECOVERY_DEADLINE)),
            asked: Vec::new(),
            origin: None,
        })
    }
}

/// A workload's default consistency models.
fn claimed(workload: &str) -> Vec<String> {
    let claim = workload_named(workload).map(|kind| (kind.build)().claim());
    let models = claim.map(|claim| claim.consistency).unwrap_or_default();
    models.iter().map(ToString::to_string).collect()
}

/// Makes a target file's path absolute, so that the plan can be run from any directory.
fn absolute(target: &str) -> Result<String, Failure> {
    if targets::is_built_in(target) {
        return Ok(target.to_owned());
    }
    let path = std::path::absolute(target).map_err(Failure::usage)?;
    Ok(path.display().to_string())
}

impl PlanOptions {
    fn workload(&self) -> &str {
        self.workload.as_deref().unwrap_or("bank")
    }

    /// Whether `--nemesis` includes `all`. With `all`, faults overlap so that more fit in a run.
    fn is_swarm(&self) -> bool {
        self.nemesis.iter().any(|entry| same(entry, ALL))
    }

    /// Whether `all` is the only nemesis given.
    fn is_mixed(&self) -> bool {
        self.is_swarm() && self.nemesis.len() == 1
    }

    /// The fault families that a random mix must exclude, given the host and the fabric.
    pub fn excluded_faults(&self, on: Option<FabricArg>) -> Vec<&'static str> {
        if self.virtual_time.are_given() {
            return UNSUPPORTED.to_vec();
        }
        if self.is_swarm() { fabric::excluded_faults(on) } else { Vec::new() }
    }

    /// Parses `--nemesis` or `--schedule`, which may name the target's own faults.
    fn faults(
        &self,
        target: &Description,
        seed: Seed,
        excluded: &[&str],
    ) -> Result<(Vec<Request>, Option<Script>), String> {
        let mut custom = target.custom_faults()?;
        if let Some(schedule) = &self.schedule {
            let script = Script::parse(schedule, &custom)
                .map_err(|problem| format!("--schedule: {problem}"))?;
            return Ok((script.requests(), Some(script)));
        }
        if self.timing.fault_duration.is_some() {
            custom
                .iter_mut()
                .for_each(|request| request.duration = None);
        }
        let excluded = if target.has_hosts() { &target.forbidden() } else { excluded };
        let mut in_all = custom.clone();
        in_all.retain(|request| target.fault[request.family()].in_all);
        let mut requests = Vec::new();
        for entry in &self.nemesis {
            if same(entry, ALL) {
                requests.extend(swarm::draw(&in_all, excluded, seed));
            } else {
                let request = Request::parse(entry, &custom);
                requests.push(request.map_err(|problem| format!("--nemesis: {problem}"))?);
            }
        }
        Ok((requests, None))
    }

    /// Rejects a run that has no consistency model to check, because such a run would always pass.
    fn check_promised(&self, setting: &Setting, description: &Description) -> Result<(), Failure> {
        let nothing = description.promised(&setting.workload) == Some(&[]) && self.model.is_none();
        if nothing && setting.consistency.is_empty() {
            Err(Failure::usage(format!(
                "target {} promises no consistency model for workload {}; choose a model to \
                 check, such as \
                 `--consistency read-your-writes`",
                description.name,
                self.workload()
            )))
        } else {
            Ok(())
        }
    }

    /// Generates the plan for one seed. `excluded` lists the fault families to exclude from random
    /// mixes.
    pub fn plan(&self, seed: u64, excluded: &[&str]) -> Result<Plan, Failure> {
        self.drawn(seed, excluded, Plan::draw)
    }

    fn drawn(&self, seed: u64, excluded: &[&str], draw: Draw) -> Result<Plan, Failure> {
        let alone = self.run.setting(&self.target, self.workload(), seed)?;
        let description = targets::describe(&self.target).map_err(Failure::usage)?;
        let mut suitable = alone.workload().map_err(Failure::usage)?.rate_per_s();
        if self.virtual_time.are_given() {
            suitable = suitable.min(DEFAULT_RATE_PER_S);
        }
        let consistency = if self.consistency.is_empty() && self.model.is_none() {
            alone.consistency.clone()
        } else {
            self.consistency.clone()
        };
        let (nemesis, script) = self
            .faults(&description, Seed(seed), excluded)
            .map_err(Failure::usage)?;
        let overlap = self.overlap || self.is_swarm();
        let in_turn = if overlap { 1 } else { nemesis.len() };
        let times = self
            .timing
            .times(self.notices.or(description.notices), in_turn);
        let setting = Setting {
            consistency,
            model: self.model.clone().or(alone.model.clone()),
            network: self.network,
            nemesis,
            mixed: self.is_mixed(),
            concurrency: match self.concurrency {
                Concurrency::Clients(n) => n,
                Concurrency::PerNode(n) => n.saturating_mul(alone.nodes),
            },
            rate_per_s: self.rate.unwrap_or(suitable),
            time_limit_ms: millis(times.load),
            asked: self.asked.0.clone(),
            ..alone
        };
        self.check_promised(&setting, &description)?;
        let timing = match script {
            Some(script) => Timing::Written(script),
            None => Timing::Drawn(FaultTiming {
                fault: times.fault,
                calm: times.calm,
                overlap,
                mixed: self.is_mixed(),
            }),
        };
        let plan = draw(setting, &timing).map_err(Failure::usage)?;
        let plan = self.virtual_time.apply(plan)?;
        targets::build(&plan.setting).map_err(Failure::usage)?;
        Ok(plan)
    }
}

/// Returns `u64::MAX` on overflow. Plan validation rejects that value later.
fn millis(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}

pub fn fresh_seed() -> u64 {
    rand::random::<u32>().into()
}
