//! `faultbench run`: tests a real cluster under faults.

use std::collections::HashSet;
use std::path::Path;
use std::time::{Duration, Instant};

use clap::Args;

use super::fabric::{FabricArg, enter_sandbox};
use super::options::{PlanSource, fresh_seed};
use super::shrink::ShrinkOptions;
use super::store_dir::StoreDir;
use super::{CommandResult, Failure};
use crate::backend::execute::{Options, ProgressOf, execute, virtual_time};
use crate::common::log;
use crate::host::fabric::FabricChoice;
use crate::plan::Plan;
use crate::report::layout::fitted;
use crate::report::{progress, text};
use crate::series::gate::seeds::SeedList;
use crate::targets;
use crate::verdict::Exit;
use crate::verdict::analysis::Limits;
use crate::verdict::results::Results;

/// Start a cluster, run a workload while injecting faults, and check the history
///
/// Every node is a real process in its own network namespace. No process outlives the run.
#[derive(Args)]
#[command(after_help = format!("\
Examples:
  faultbench run --workload bank --nemesis partition
  faultbench run --workload set --nemesis partition:leader,kill:all --overlap
  faultbench run --workload register --nemesis pause --bug stale-reads --runs 20 --seed 1
  faultbench run --workload register --nemesis partition --consistency pram,causal
  faultbench run --target etcd --workload lock --nemesis pause --virtual --seed 1
  faultbench run --workload set --nemesis all --seeds 1..1000 --until-fails --shrink

{}", Exit::help()))]
pub struct RunArgs {
    #[command(flatten)]
    source: PlanSource,

    /// Seed for all random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,

    /// Run this many times with consecutive seeds; the worst run sets the exit code
    #[arg(long, default_value_t = 1, value_name = "N")]
    runs: u64,

    /// Run once with each of these seeds, such as 1..1000
    #[arg(long, value_name = "SEEDS", conflicts_with_all = ["seed", "runs"])]
    seeds: Option<SeedList>,

    #[command(flatten)]
    series: Series,

    #[command(flatten)]
    output: OutputOptions,
}

/// Conditions that end a series of runs early.
#[derive(Args, Default)]
pub struct Series {
    /// Stop at the first run with a safety violation or a liveness failure
    #[arg(long)]
    until_fails: bool,

    /// Stop at the first safety violation, then spend up to TIME (3m if omitted) minimizing that
    /// run's plan, as `faultbench shrink` does
    #[arg(long, value_name = "TIME", value_parser = crate::common::duration::parse,
          num_args = 0..=1, require_equals = true, default_missing_value = "3m")]
    shrink: Option<Duration>,
}

/// Options for executing and reporting a run.
#[derive(Args)]
pub struct OutputOptions {
    #[command(flatten)]
    pub store: StoreDir,

    /// Time limit for checking the history; if it is exceeded, the verdict is unknown
    #[arg(long, default_value = "60s", value_name = "TIME",
          value_parser = crate::common::duration::parse)]
    pub budget: Duration,

    /// Keep the nodes' data even if the run passes
    #[arg(long)]
    keep_data: bool,

    /// Capture all packets of nodes and clients to packets.pcapng in the run directory
    #[arg(long)]
    pcap: bool,

    /// How packets travel between nodes [default: user, or loopback if the host does not allow
    /// namespaces]
    #[arg(long, value_enum, value_name = "KIND")]
    pub fabric: Option<FabricArg>,

    /// With --virtual: run twice, and report whether the histories are identical
    #[arg(long)]
    twice: bool,

    /// Print the results as JSON
    #[arg(long)]
    pub json: bool,

    /// Do not print progress
    #[arg(long, short)]
    pub quiet: bool,

    /// Print more log messages and all statistics (-v, -vv)
    #[arg(long, short, action = clap::ArgAction::Count)]
    pub verbose: u8,
}

pub fn main(args: &RunArgs) -> CommandResult {
    let started = Instant::now();
    let seeds = match &args.seeds {
        Some(SeedList(seeds)) => seeds.clone(),
        None => {
            let first = args.seed.unwrap_or_else(fresh_seed);
            (0..args.runs).map(|n| first.wrapping_add(n)).collect()
        }
    };
    let excluded = args.source.options.excluded_faults(args.output.fabric);
    // Generate plans lazily: a thousand at once would exhaust memory.
    let mut plans = seeds.iter().map(|seed| args.source.plan(*seed, &excluded));
    args.series.carry_out(&mut plans, &args.output, started)
}

impl OutputOptions {
    /// Formats these options as arguments for a worker process. `--store` is not included.
    pub fn args(&self) -> Vec<String> {
        let fabric = self.fabric.map(FabricArg::flag);
        let switches = [
            (self.keep_data, "--keep-data"),
            (self.pcap, "--pcap"),
            (self.twice, "--twice"),
            (self.quiet, "--quiet"),
        ];
        let switches = switches.into_iter().filter(|(is_on, _)| *is_on);
        let budget = format!("--budget={}", humantime::format_duration(self.budget));
        let args = switches.map(|(_, switch)| switch.to_owned());
        args.chain([budget]).chain(fabric).collect()
    }

    pub fn for_shrinking(&self) -> ShrinkOptions {
        ShrinkOptions {
            fabric: self.fabric,
            json: self.json,
            quiet: self.quiet,
        }
    }

    /// Prepares this process to execute the plans. For local clusters, calls [`enter_sandbox`].
    /// Runs on existing hosts skip the sandbox, because it would break `ssh`, `sudo` and `nsenter`.
    pub fn enter(
        &self,
        plans: &[Plan],
        started: Instant,
        progress: ProgressOf,
    ) -> Result<Options, Failure> {
        let has_hosts = |plan: &Plan| targets::has_hosts(&plan.setting);
        let fabric = if !plans.iter().any(has_hosts) {
            enter_sandbox(self.fabric)?
        } else if !plans.iter().all(has_hosts) {
            return Err(Failure::usage(
                "one command cannot test both existing hosts and local clusters; run them separately",
            ));
        } else if self.pcap || self.fabric.is_some() {
            return Err(Failure::usage(
                "existing hosts do not support --pcap or --fabric",
            ));
        } else {
            None
        };
        Ok(self.options(fabric, started, progress))
    }

    /// Enters the sandbox, except in virtual time, where the guest kernel isolates the processes.
    fn enter_for(&self, plan: Option<&Plan>, started: Instant) -> Result<Options, Failure> {
        let is_virtual = plan.is_some_and(|plan| plan.setting.virtual_time.is_some());
        if self.twice && !is_virtual {
            return Err(Failure::usage(
                "--twice needs --virtual: runs in real time always differ",
            ));
        }
        if !is_virtual {
            let plans = plan.map_or(&[][..], std::slice::from_ref);
            return self.enter(plans, started, progress::for_stderr);
        }
        if self.fabric.is_some_and(|fabric| fabric != FabricArg::User) {
            return Err(Failure::usage("--virtual supports only --fabric user"));
        }
        Ok(self.options(None, started, progress::for_stderr))
    }

    fn options(
        &self,
        fabric: Option<FabricChoice>,
        started: Instant,
        progress: ProgressOf,
    ) -> Options {
        Options {
            store: self.store.to_path_buf(),
            limits: Limits::within(self.budget),
            keep_data: self.keep_data,
            capture: self.pcap,
            fabric,
            log: log::init(self.verbose),
            progress: if self.quiet { || Box::new(progress::Silent) } else { progress },
            twice: self.twice,
            started,
        }
    }
}

/// Prints a run's results: one line in a series, and otherwise a summary.
pub fn print_results(results: &Results, json: bool, is_series: bool, verbose: bool) {
    let summary = if verbose { text::summary_in_full } else { text::summary };
    super::print_either(results, json, |results| {
        if is_series { text::line(results) } else { fitted(&summary(results)) }
    });
}

/// Checks that the programs needed by the plans are installed, and that their faults are allowed.
pub fn check_installed(plans: &[Plan]) -> Result<(), Failure> {
    for plan in plans {
        let target = targets::build(&plan.setting).map_err(Failure::usage)?;
        let checked = target.description.check_plan(plan);
        let checked = checked.and_then(|()| target.check_installed());
        checked.map_err(Failure::usage)?;
        if plan.setting.virtual_time.is_some() {
            virtual_time::kernel().map_err(Failure::usage)?;
        }
    }
    Ok(())
}

impl Series {
    /// Whether this result ends the series of runs.
    pub fn ends_with(&self, exit: Exit) -> bool {
        match exit {
            Exit::Safety => self.until_fails || self.shrink.is_some(),
            Exit::Liveness => self.until_fails,
            _ => false,
        }
    }

    /// If `--shrink` was given, minimizes the failing run's plan. `broken` is that run's directory.
    pub fn shrink(&self, broken: Option<&str>, how: ShrinkOptions) {
        let Some((within, run)) = self.shrink.zip(broken) else {
            return;
        };
        // A failure to shrink does not change the verdict.
        if let Err(failure) = how.shrink(Path::new(run), within) {
            errln!("faultbench: {}", failure.message);
        }
    }

    /// Enters the sandbox and runs the plans in order.
    pub fn carry_out(
        &self,
        plans: &mut dyn ExactSizeIterator<Item = Result<Plan, Failure>>,
        output: &OutputOptions,
        started: Instant,
    ) -> CommandResult {
        let runs = plans.len();
        let first = plans.next().transpose()?;
        check_installed(first.as_slice())?;
        let options = output.enter_for(first.as_ref(), started)?;
        let (mut tally, mut broken) = (Vec::new(), None);
        let (mut seeds, mut histories) = (HashSet::new(), HashSet::new());
        for plan in first.into_iter().map(Ok).chain(plans) {
            let plan = plan?;
            if !output.quiet {
                errln!("seed {}", plan.setting.seed);
            }
            let results = execute(plan, &options).map_err(Failure::harness)?;
            print_results(&results, output.json, runs > 1, output.verbose > 0);
            let exit = results.verdict.exit();
            tally.push(exit);
            seeds.insert(results.setting.seed);
            histories.extend(results.virtual_time.map(|run| run.history));
            if results.interrupted {
                break;
            }
            if self.ends_with(exit) {
                broken = Some(results.dir);
                break;
            }
        }
        if runs > 1 && !output.json {
            outln!("{}", Exit::tally(&tally));
            match (seeds.len(), histories.len()) {
                (1, 1) if tally.len() > 1 => outln!("repeatable: all histories are identical"),
                (1, different @ 2..) => outln!("not repeatable: {different} different histories"),
                _ => {}
            }
        }
        self.shrink(broken.as_deref(), output.for_shrinking());
        Ok(tally.into_iter().fold(Exit::Valid, Exit::worse))
    }
}
