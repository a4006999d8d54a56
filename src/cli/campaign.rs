//! `faultbench campaign`: tests a target for a fixed time and writes one report.

mod files;

use std::time::Duration;

use clap::{Args, ValueEnum};

use super::options::{Offer, RunOptions};
use super::series::OutputOptions;
use super::shrink::Shrinking;
use super::{CommandResult, Failure, matrix};
use crate::backend;
use crate::backend::guest::forks::Forks;
use crate::host::machine::Headroom;
use crate::report::{campaign as report, progress};
use crate::series::campaign::{
    Campaign, Earlier, Exploration, Selection, Shrinker, Strategy, usual_jobs,
};
use crate::series::gate::journal::Folder;
use crate::series::gate::seeds::SeedList;
use crate::series::journal::Records;
use crate::series::spec::RunSpec;
use crate::series::{Ending, Series};
use crate::text::names;
use crate::verdict::Exit;
use files::{PAGE, earlier, save};

const TIME_LIMIT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

const WITH_HELP: &str = "Pin a target option to one value instead of trying each of its values";
const RATE_HELP: &str =
    "Operations per second across all clients [default: from light to saturating]";
const OP_TIMEOUT_HELP: &str =
    "How long a client waits for a response [default: as for `run`, but 3s for a client program]";
const VIRTUAL_HELP: &str =
    "Run in virtual time, so that each finding repeats exactly and `why` can explain it";

/// Search a target for bugs, and write one report
///
/// Tries every class of fault, alone, in sequences and at each kind of file operation, and says
/// which of them the store tolerates. Groups the findings, and shrinks one of each kind.
#[derive(Args)]
#[command(mut_arg("with", |arg| arg.help(WITH_HELP)))]
#[command(mut_arg("rate", |arg| arg.help(RATE_HELP)))]
#[command(mut_arg("op-timeout", |arg| arg.help(OP_TIMEOUT_HELP)))]
#[command(mut_arg("virtual", |arg| arg.help(VIRTUAL_HELP)))]
#[command(after_help = "\
Examples:
  faultbench campaign etcd
  faultbench campaign consul --binary consul=./consul/bin/consul
  faultbench campaign etcd --binary etcd=./old/etcd --upgrade-to etcd=./new/etcd
  faultbench campaign ./mystore.toml --only crash-points
  faultbench campaign patroni --with synchronous-mode=on --time-limit 1h --resume

The worst finding under a promised fault sets the exit code, as for `run`.")]
pub struct CampaignArgs {
    #[command(flatten)]
    run: RunOptions<CampaignArgs>,

    /// Time for the whole campaign, including shrinking
    #[arg(long, default_value = "13m", value_name = "TIME", value_parser = crate::text::duration::parse)]
    time_limit: Duration,

    /// Workloads, comma-separated [default: all that the target supports]
    #[arg(long, short, value_delimiter = ',')]
    workload: Vec<String>,

    /// Run only these faults, one in each run; comma-separated
    #[arg(long, value_delimiter = ',', value_name = "FAULT[:NODES]")]
    nemesis: Vec<String>,

    /// Count losses under these faults too, as if the target file promised to survive them;
    /// comma-separated, or `all`
    #[arg(long, value_delimiter = ',', value_name = "FAULT")]
    survives: Vec<String>,

    /// Use only these strategies, comma-separated. Crash points alone end when each was tried
    #[arg(
        long,
        value_delimiter = ',',
        value_enum,
        value_name = "STRATEGY",
        conflicts_with = "nemesis"
    )]
    only: Vec<Only>,

    /// Make one pass for each of these seeds, as time allows [default: go on until the time limit;
    /// 1-3 with --nemesis]
    #[arg(long, value_name = "SEEDS")]
    seeds: Option<SeedList>,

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

    /// More options for every run, such as --nodes 5. They override the campaign's choices
    #[arg(last = true, value_name = "RUN OPTIONS")]
    more: Vec<String>,
}

/// A value of `--only`.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Only {
    /// One long fault in each run
    Single,
    /// Sequences of faults of every class, with varied maintenance, settings and loads
    Swarm,
    /// A crash or an error at each kind of file operation, and damage to each kind of file
    CrashPoints,
    /// A recovery from each state that a power cut could leave, for a library or a lone node
    CrashStates,
}

impl Offer for CampaignArgs {
    const NEEDS_TARGET: bool = true;

    fn offers(option: &str) -> bool {
        [
            "target",
            "with",
            "binary",
            "upgrade-to",
            "image",
            "ids",
            "op-timeout",
            "rate",
            "virtual",
        ]
        .contains(&option)
    }
}

pub fn main(args: &CampaignArgs) -> CommandResult {
    let (options, output) = (
        args.output.options(progress::bar_on_terminal),
        &args.output.series,
    );
    if args.time_limit > TIME_LIMIT_MAX {
        return Err(Failure::usage("--time-limit can be at most 365 days"));
    }
    let selection = args.selection()?;
    let (mut campaign, mut space) = selection.plan()?;
    let cases = Vec::from_iter(campaign.combinations.iter().map(|one| one.case.clone()));
    if args.list {
        for case in &cases {
            outln!("{}: seeds {}", case.name, case.seeds);
        }
        campaign.notes.iter().for_each(|note| outln!("{note}"));
        return Ok(Exit::Valid);
    }
    let like = cases[0].outline()?;
    let backend = backend::of(&like.setting);
    let strategies = selection.fit(backend, &options, &mut space, &mut campaign)?;
    let jobs = output.jobs.or(usual_jobs(backend));
    // Runs in real time mostly wait.
    let is_paced = output.jobs.is_none() && jobs.is_some() && !backend.forks();
    let mut series = output.start_with(&[like], options, jobs)?;
    super::unoptimized::warn();
    let folder = Folder::of(&output.store, &format!("campaign-{}", campaign.target));
    let broken = |error| matrix::broken(&folder, error);
    let _held = folder.hold(false).map_err(broken)?;
    folder.prepare(&cases, None, args.resume).map_err(broken)?;
    let earlier = if args.resume { earlier(&folder)? } else { Earlier::default() };
    series.journal(folder.journal(None).map_err(broken)?, Records::default());
    series.options.forks = Some(Forks::in_dir(folder.path()));
    let exploration = Exploration {
        campaign: &mut campaign,
        space: &space,
        strategies: &strategies,
        seeds: selection.seeds(),
        passes: selection.passes(),
        until_fails: args.until_fails,
        watch: &mut |campaign, run| {
            if !output.quiet {
                errln!("{}", report::ended(campaign, run));
            }
            save(campaign, &folder)
        },
        headroom: is_paced.then(Headroom::default),
        started: series.options.started,
        time_limit: args.time_limit,
        shrinks: !args.no_shrink,
    };
    let ending = exploration.carry_out(&mut series, earlier)?;
    series.options.forks = None;
    if ending != Ending::Interrupted && !args.no_shrink {
        args.shrink(&mut campaign, &series, is_paced);
    }
    campaign.conclude(ending);
    save(&campaign, &folder)?;
    super::print_either(&campaign, output.json, |campaign| {
        report::text(campaign, &folder.path().join(PAGE))
    });
    Ok(campaign.exit())
}

impl CampaignArgs {
    pub(super) fn selection(&self) -> Result<Selection, Failure> {
        let more = RunSpec::parse(&self.more)
            .map_err(|error| Failure::usage(format!("after `--`: {error}")))?;
        let strategy = |only: &Only| match only {
            Only::Single => Strategy::Single,
            Only::Swarm => Strategy::Swarm,
            Only::CrashPoints => Strategy::CrashPoints,
            Only::CrashStates => Strategy::CrashStates,
        };
        Ok(Selection {
            given: more.over(self.run.spec()?),
            workloads: self.workload.clone(),
            faults: self.nemesis.clone(),
            survives: self.survives.clone(),
            strategies: self.only.iter().map(strategy).collect(),
            seeds: self.seeds.as_ref().map_or(Vec::new(), |it| it.0.clone()),
        })
    }

    fn shrink(&self, campaign: &mut Campaign, series: &Series, side_by_side: bool) {
        let output = &self.output.series;
        let options = &series.options;
        let shrinker = Shrinker {
            until: options.started + self.time_limit,
            side_by_side,
            announce: &|findings| {
                if !output.quiet {
                    errln!("shrinking {}", names::counted(findings, "finding"));
                }
            },
            shrink: &|run, turn| {
                let shrinking = Shrinking {
                    options: options.clone(),
                    jobs: turn.shared_jobs.or(output.jobs),
                    json: output.json,
                    // The progress of several would be mixed up.
                    quiet: output.quiet || turn.shared_jobs.is_some(),
                };
                shrinking.find(run, turn.within).map(drop)
            },
        };
        shrinker.carry_out(campaign);
    }
}
