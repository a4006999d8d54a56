//! `faultbench campaign`: tests a target for a fixed time and writes one report.

mod files;

use std::panic::resume_unwind;
use std::path::Path;
use std::thread;
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::options::PlanSource;
use super::series::OutputOptions;
use super::shrink::Shrinking;
use super::{CommandResult, Failure, matrix};
use crate::backend::guest::forks::Forks;
use crate::backend::{self, Backend, Options, Parallelism};
use crate::host::machine::Headroom;
use crate::report::{campaign as report, progress};
use crate::series::campaign::{Campaign, Combination, Exploration, Matrix, Space, Strategy};
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::seeds::SeedList;
use crate::series::journal::Records;
use crate::series::spec::RunSpec;
use crate::series::{Ending, JOBS_MAX, Series};
use crate::targets;
use crate::targets::description::{ClientKind, Description};
use crate::text::names;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;
use files::{PAGE, drawn_earlier, save};

const TIME_LIMIT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);
/// Longer than the default timeout, because a client program is restarted whenever it times out.
const PROGRAM_OP_TIMEOUT: &str = "3s";
const SEEDS: [u64; 3] = [1, 2, 3];
/// Most runs in real time wait most of the time.
const RUNS_PER_CORE_MAX: usize = 10;
/// Shrinking does not watch how busy the machine is, and so starts fewer.
const SHRINKING_RUNS_PER_CORE: usize = 4;
/// The number of findings that are shrunk at once.
const SHRUNK_PER_CORE: usize = 2;

/// Search a target for bugs, and write one report
///
/// Runs single faults, random mixes of faults, maintenance and settings, and a crash at each kind
/// of file operation. Goes on after a finding, groups the findings, and shrinks one of each kind.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench campaign etcd
  faultbench campaign consul --binary consul=./consul/bin/consul
  faultbench campaign ./mystore.toml --only crash-points
  faultbench campaign patroni --with synchronous-mode=on --time-limit 1h --resume

The worst finding sets the exit code, as for `run`.")]
pub struct CampaignArgs {
    #[command(flatten)]
    target: super::options::TargetArgument,

    /// Time for the whole campaign, including shrinking
    #[arg(long, default_value = "13m", value_name = "TIME", value_parser = crate::text::duration::parse)]
    time_limit: Duration,

    /// Workloads, comma-separated [default: all that the target supports]
    #[arg(long, short, value_delimiter = ',')]
    workload: Vec<String>,

    /// Run only these faults, one in each run; comma-separated
    #[arg(long, value_delimiter = ',', value_name = "FAULT[:NODES]")]
    nemesis: Vec<String>,

    /// Use only these strategies, comma-separated. Crash points alone end when each was tried
    #[arg(
        long,
        value_delimiter = ',',
        value_enum,
        value_name = "STRATEGY",
        conflicts_with = "nemesis"
    )]
    only: Vec<Only>,

    /// Pin a target option to one value instead of trying each of its values
    #[arg(long, value_name = "OPTION=VALUE")]
    with: Vec<String>,

    /// Use this program instead of the one on PATH
    #[arg(long, value_name = "PROGRAM=PATH")]
    binary: Vec<String>,

    /// Operations per second across all clients [default: from light to saturating]
    #[arg(long, short, value_name = "HZ")]
    rate: Option<u32>,

    /// Make one pass for each of these seeds, as time allows [default: go on until the time limit;
    /// 1-3 with --nemesis]
    #[arg(long, value_name = "SEEDS")]
    seeds: Option<SeedList>,

    /// Run in virtual time, so that each finding repeats exactly and `why` can explain it
    #[arg(long = "virtual")]
    is_virtual: bool,

    /// End the search at the first finding
    #[arg(long)]
    until_fails: bool,

    /// Do not shrink the findings
    #[arg(long)]
    no_shrink: bool,

    /// Continue the previous campaign, skipping runs that have already finished
    #[arg(long)]
    resume: bool,

    /// List the single faults in order without running them
    #[arg(long)]
    list: bool,

    #[command(flatten)]
    output: OutputOptions,

    /// More options for every run, such as --nodes 5
    #[arg(last = true, value_name = "RUN OPTIONS")]
    more: Vec<String>,
}

/// A value of `--only`.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Only {
    /// One long fault in each run
    Single,
    /// Random mixes of faults, maintenance, settings and loads
    Swarm,
    /// A crash at each kind of file operation
    CrashPoints,
}

pub fn main(args: &CampaignArgs) -> CommandResult {
    let (options, output) = (
        args.output.options(progress::bar_on_terminal),
        &args.output.series,
    );
    if args.time_limit > TIME_LIMIT_MAX {
        return Err(Failure::usage("--time-limit can be at most 365 days"));
    }
    let (mut campaign, mut space) = args.campaign()?;
    let cases = Vec::from_iter(campaign.combinations.iter().map(|one| one.case.clone()));
    if args.list {
        for case in &cases {
            outln!("{}: seeds {}", case.name, case.seeds);
        }
        campaign.notes.iter().for_each(|note| outln!("{note}"));
        return Ok(Exit::Valid);
    }
    let like = matrix::check(&cases[0])?;
    let backend = backend::of(&like.setting);
    let strategies = args.strategies(backend, &options, &mut space, &mut campaign)?;
    let is_paced = output.jobs.is_none() && backend.parallelism() != Parallelism::Never;
    let per_core = if backend.forks() { 1 } else { RUNS_PER_CORE_MAX };
    let jobs = (output.jobs).or(is_paced.then_some(JOBS_MAX.min(per_core * cores())));
    let mut series = output.start_with(&[like], options, jobs)?;
    let folder = Folder::of(&output.store, &format!("campaign-{}", campaign.target));
    let broken = |error| matrix::broken(&folder, error);
    let _held = folder.hold(false).map_err(broken)?;
    folder.prepare(&cases, None, args.resume).map_err(broken)?;
    let earlier = Reader::all(&folder).map_err(broken)?;
    let drawn = if args.resume { drawn_earlier(&folder)? } else { Vec::new() };
    series.journal(folder.journal(None).map_err(broken)?, Records::default());
    series.options.forks = Some(Forks::in_dir(folder.path()));
    let exploration = Exploration {
        campaign: &mut campaign,
        space: &space,
        strategies: &strategies,
        seeds: args.seeds(),
        passes: args.passes(),
        until_fails: args.until_fails,
        spec: &|args| spec(args).map_err(|failure| failure.message),
        watch: &mut |campaign, run| {
            if !output.quiet {
                errln!("{}", report::ended(campaign, run));
            }
            save(campaign, &folder)
        },
        headroom: (is_paced && !backend.forks()).then(Headroom::default),
        started: series.options.started,
        time_limit: args.time_limit,
        shrinks: !args.no_shrink,
    };
    let ending = exploration.carry_out(&mut series, &earlier, drawn)?;
    series.options.forks = None;
    args.conclude(&mut campaign, ending, &series, backend.forks());
    save(&campaign, &folder).map_err(Failure::harness)?;
    super::print_either(&campaign, output.json, |campaign| {
        report::text(campaign, &folder.path().join(PAGE))
    });
    Ok(campaign.exit())
}

fn spec(args: &[String]) -> Result<RunSpec, Failure> {
    PlanSource::parse(args)?.spec()
}

impl CampaignArgs {
    fn seeds(&self) -> &[u64] {
        self.seeds.as_ref().map_or(&SEEDS, |seeds| &seeds.0)
    }

    fn passes(&self) -> Option<usize> {
        let by_seeds = self.seeds.as_ref().map(|seeds| seeds.0.len());
        by_seeds.or((self.only == [Only::CrashPoints]).then_some(1))
    }

    /// The strategies that are asked for and possible. Needs a process with a single thread.
    fn strategies(
        &self,
        backend: &dyn Backend,
        options: &Options,
        space: &mut Space,
        campaign: &mut Campaign,
    ) -> Result<Vec<Strategy>, Failure> {
        if !self.nemesis.is_empty() {
            return Ok(vec![Strategy::Single]);
        }
        space.excluded = backend.left_out_of_mixes(options.fabric.as_ref());
        space.excluded.extend(space.target.forbidden());
        let has_disks = backend.has_events() && !space.excluded.contains(&"power");
        if !has_disks {
            space.excluded.push("strict-power");
            let why = "crash points need virtual disks, and so a local cluster with namespaces and \
                       /dev/fuse; see `faultbench doctor`";
            if self.only.contains(&Only::CrashPoints) {
                return Err(Failure::usage(why));
            }
            campaign.notes.insert(format!("Left out: {why}"));
        }
        let all = [
            (Only::Single, Some(Strategy::Single)),
            (Only::Swarm, Some(Strategy::Swarm)),
            (
                Only::CrashPoints,
                has_disks.then_some(Strategy::CrashPoints),
            ),
        ];
        let asked = all
            .into_iter()
            .filter(|(it, _)| self.only.is_empty() || self.only.contains(it));
        let strategies = Vec::from_iter(asked.filter_map(|(_, strategy)| strategy));
        if !self.only.is_empty() {
            campaign.only.clone_from(&strategies);
        }
        campaign.skips_single_faults = !strategies.contains(&Strategy::Single);
        Ok(strategies)
    }

    /// The arguments that all runs share.
    fn common(&self, target: &Description) -> Vec<String> {
        let mut common = vec![format!("--target={}", self.target.name())];
        common.extend(self.with.iter().map(|pair| format!("--with={pair}")));
        common.extend(self.binary.iter().map(|pair| format!("--binary={pair}")));
        common.extend(self.is_virtual.then(|| "--virtual".to_owned()));
        common.extend(self.more.iter().cloned());
        let has_timeout = self.more.iter().any(|arg| arg.starts_with("--op-timeout"));
        // Test commands have a longer one already.
        let is_program = matches!(target.client, ClientKind::Command(_));
        if is_program && target.suites.is_empty() && !has_timeout {
            common.push(format!("--op-timeout={PROGRAM_OP_TIMEOUT}"));
        }
        common
    }

    /// Plans the single faults that the target supports. Fails if there are none.
    fn campaign(&self) -> Result<(Campaign, Space), Failure> {
        let target = targets::describe(self.target.name()).map_err(Failure::usage)?;
        let common = self.common(&target);
        let given = spec(&common)?;
        let target = given.description()?;
        let fixed = Vec::from_iter(given.options.keys().map(String::as_str));
        let mut all = Matrix::of(&target, &fixed);
        all.rate_per_s = self.rate;
        if !self.workload.is_empty() {
            all.workloads.clone_from(&self.workload);
            all.weak_workloads.clear();
        }
        if !self.nemesis.is_empty() {
            all.faults.clone_from(&self.nemesis);
        }
        let mut campaign = Campaign {
            target: target.name.clone(),
            asked: [&self.workload[..], &self.nemesis].concat(),
            ..Campaign::default()
        };
        let (mut combinations, mut rejected) = (Vec::new(), Vec::new());
        let check = |combination: &Combination| {
            let plan = matrix::check(&combination.case)?;
            target.check_plan(&plan).map_err(Failure::usage)
        };
        // A control needs a fault that this cluster can have.
        let possible = all
            .combinations(&common, self.seeds())
            .into_iter()
            .find(|it| check(it).is_ok());
        all.control_fault = possible.map(|combination| combination.fault);
        for combination in all.combinations(&common, self.seeds()) {
            match check(&combination) {
                Ok(()) => combinations.push(combination),
                Err(failure) => rejected.push((combination, failure)),
            }
        }
        for (one, failure) in rejected {
            // Fail if a workload or fault that the user requested has no valid combination.
            let has_workload = self.workload.is_empty()
                || combinations
                    .iter()
                    .any(|other| other.workload == one.workload);
            let has_fault = self.nemesis.is_empty()
                || combinations.iter().any(|other| other.fault == one.fault);
            if combinations.is_empty() || !has_workload || !has_fault {
                return Err(failure);
            }
            if self.only != [Only::CrashPoints] {
                let note = format!("Left out: {}", failure.message);
                campaign.notes.insert(note);
            }
        }
        if combinations.is_empty() {
            return Err(Failure::usage("the target file needs `workloads`"));
        }
        all.workloads
            .retain(|name| combinations.iter().any(|it| it.workload == *name));
        campaign.combinations = combinations;
        let space = Space {
            target,
            matrix: all,
            common,
            given,
            excluded: Vec::new(),
        };
        Ok((campaign, space))
    }

    /// Shrinks the findings, and notes what is missing.
    fn conclude(&self, campaign: &mut Campaign, ending: Ending, series: &Series, forks: bool) {
        if ending == Ending::Interrupted {
            campaign.is_interrupted = true;
            let note = "Stopped: interrupted. Continue with --resume.";
            campaign.notes.insert(note.to_owned());
        } else if !self.no_shrink {
            self.shrink(campaign, series, forks);
        }
        if let Some(untested) = names::joined(&campaign.untested()) {
            let advice = match ending {
                Ending::TimeIsUp => " Raise --time-limit, or continue with --resume.",
                _ => "",
            };
            campaign
                .notes
                .insert(format!("Not tested: {untested}.{advice}"));
        }
    }

    /// Divides the remaining time among the findings, the smallest runs first. Shrinking mostly
    /// waits for short runs, so several findings are shrunk at once.
    fn shrink(&self, campaign: &mut Campaign, series: &Series, forks: bool) {
        let mut best = Vec::from_iter(
            campaign
                .findings
                .distinct()
                .into_iter()
                .map(|it| &it.runs[0]),
        );
        best.retain(|run| run.is_main && run.calls > 0);
        best.sort_by_key(|run| run.calls);
        let mut dirs = Vec::from_iter(best.into_iter().filter_map(|run| run.dir.clone()));
        dirs.retain(|dir| !RunDir::open(Path::new(dir)).smallest().exists());
        let mut shrinking = Shrinking::after(series, &self.output.series);
        let waits = shrinking.jobs.is_none() && !forks;
        let at_once = if waits { SHRUNK_PER_CORE * cores() } else { 1 };
        if at_once > 1 && dirs.len() > 1 {
            // Their progress would be mixed up.
            shrinking.quiet = true;
            shrinking.jobs = Some(SHRINKING_RUNS_PER_CORE * cores() / dirs.len().min(at_once) + 1);
            if !self.output.series.quiet {
                errln!("shrinking {}", names::counted(dirs.len(), "finding"));
            }
        }
        for (done, some) in dirs.chunks(at_once).enumerate() {
            let left = self
                .time_limit
                .saturating_sub(series.options.started.elapsed());
            // The larger runs, which come later, are less likely to shrink in time.
            let is_last = (done + 1) * at_once >= dirs.len();
            let (within, shrinking) = (if is_last { left } else { left * 3 / 4 }, &shrinking);
            let note = move |dir: &String| {
                let failure = shrinking.find(Path::new(dir), within).err()?;
                Some(format!("faultbench shrink {dir}: {}", failure.message))
            };
            thread::scope(|scope| {
                let some = some.iter().filter(|_| !left.is_zero());
                for thread in Vec::from_iter(some.map(|dir| scope.spawn(move || note(dir)))) {
                    let note = thread.join().unwrap_or_else(|panic| resume_unwind(panic));
                    campaign.notes.extend(note);
                }
            });
        }
    }
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}
