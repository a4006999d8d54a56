//! `faultbench campaign`: tests a target for a fixed time and writes one report.

mod command;
mod files;
pub mod shards;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::matrix::{Files, KnownOption};
use super::on::OnOptions;
use super::options::{Offer, RunOptions};
use super::series::{OutputOptions, SeriesOptions};
use super::shrink::Shrinking;
use super::{CommandResult, Failure, matrix};
use crate::backend;
use crate::backend::build::{Identity, Purpose};
use crate::backend::guest::forks::Forks;
use crate::host::machine::Headroom;
use crate::report::campaign::status::StatusLine;
use crate::report::{campaign as report, progress};
use crate::series::campaign::{
    Campaign, Earlier, Exploration, Memory, Searching, Selection, Shrinker, Space, Strategy,
    Worker, usual_jobs,
};
use crate::series::gate::file::Case;
use crate::series::gate::seeds::SeedList;
use crate::series::gate::shard::Shard;
use crate::series::journal::Records;
use crate::series::{Ending, judge};
use crate::text::names;
use crate::text::secret::stored;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;
use files::{Home, Saving};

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
/// which of them the store tolerates. Groups the findings, and shrinks one of each kind. In the
/// same --results-dir, the next campaign replays them, and goes on to what this one has not tried.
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
  faultbench campaign ./mystore.toml --known known.toml --junit campaign.xml
  faultbench campaign etcd --on slurm --workers 20

The worst failure sets the exit code, as for `run`. Before it ignores an expected failure,
faultbench repeats the run without the fault. If the failure returns, it counts.")]
pub struct CampaignArgs {
    #[command(flatten)]
    run: RunOptions<CampaignArgs>,

    /// Time for the whole campaign, including shrinking. Runs in progress and reruns of failures
    /// can add up to a tenth and one minute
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
    /// three new seeds with --nemesis]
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

    /// Do only shard I of N, such as 2/4. `faultbench gate merge` makes one report of all
    #[arg(long, value_name = "I/N")]
    shard: Option<Shard>,

    /// Exit with 0 whatever was found, leaving the verdict to `faultbench gate merge`
    #[arg(long)]
    unjudged: bool,

    /// What a scheduler's worker is to do, in place of the options
    #[arg(long, hide = true)]
    brief: Option<PathBuf>,

    #[command(flatten)]
    known: KnownOption,

    #[command(flatten)]
    files: Files,

    #[command(flatten)]
    output: OutputOptions,

    #[command(flatten)]
    on: OnOptions,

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
    /// A recovery from each state that a power cut could leave
    CrashStates,
    /// An error, a lost response or a delay for each kind of request between nodes
    Requests,
}

impl Offer for CampaignArgs {
    const NEEDS_TARGET: bool = true;

    fn offers(option: &str) -> bool {
        [
            "target",
            "with",
            "binary",
            "upgrade-to",
            "reference",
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
    if args.time_limit > TIME_LIMIT_MAX {
        return Err(Failure::usage("--time-limit can be at most 365 days"));
    }
    let mut selection = args.selection()?;
    let home = Home::of(&args.output.series.store, &selection, args.shard)?;
    args.recall(&mut selection, &home, args.resume)?;
    if let Some(engine) = args.on.engine() {
        return shards::submit(args, engine.as_ref(), &selection, &home);
    }
    let (mut campaign, mut space) = selection.plan()?;
    if args.list {
        for case in cases(&campaign) {
            outln!("{}: seeds {}", case.name, case.seeds);
        }
        campaign.notes.iter().for_each(|note| outln!("{note}"));
        return Ok(Exit::Valid);
    }
    let build = Identity::of(&campaign.combinations[0].case.outline()?.setting)?;
    let resumes = args.resume && home.folder.path().exists();
    let mut earlier = resumes.then(|| home.earlier(&selection)).transpose()?;
    let journal = earlier.iter().flat_map(|it| &it.journal);
    if journal
        .filter_map(Worker::of)
        .any(|it| !build.matches(&it.build))
    {
        earlier = None;
        args.recall(&mut selection, &home, false)?;
        (campaign, space) = selection.plan()?;
        let note = "Not resumed: the target file or its programs have changed, so no pass counts.";
        campaign.notes.insert(note.to_owned());
    }
    campaign.command = command::of(&selection, Some(args));
    campaign.shard = args.shard.unwrap_or_default();
    campaign.inherit(&home.memory(&selection, false)?);
    let start = Start {
        selection: &selection,
        home: &home,
        build: build.text(Purpose::Journal),
        earlier,
    };
    args.search(start, &mut campaign, space)?;
    let exit = campaign.exit();
    Ok(if args.unjudged {
        judge::unjudged(exit, !campaign.is_interrupted)
    } else {
        exit
    })
}

/// What a search begins with.
struct Start<'a> {
    selection: &'a Selection,
    home: &'a Home,
    build: String,
    /// `None` for a new campaign.
    earlier: Option<Earlier>,
}

fn cases(campaign: &Campaign) -> Vec<Case> {
    campaign
        .combinations
        .iter()
        .map(|it| it.case.clone())
        .collect()
}

/// Saves and prints the final report, and points `latest` to the first finding.
fn present(
    campaign: &Campaign,
    selection: &Selection,
    home: &Home,
    files: &Files,
    as_json: bool,
) -> Result<(), Failure> {
    home.save(campaign, selection)?;
    let findings = campaign.findings.distinct();
    if let Some(dir) = findings.first().and_then(|it| it.runs[0].dir.as_ref()) {
        let linked = RunDir::open(Path::new(dir)).make_latest(&home.store);
        linked.map_err(|error| {
            Failure::harness(format!("cannot update the link `latest`: {error}"))
        })?;
    }
    super::print_either(campaign, as_json, |campaign| {
        report::text(campaign, &home.page())
    });
    files.write_with(&|| report::ci::junit(campaign), &|| {
        report::ci::markdown(campaign)
    })
}

impl CampaignArgs {
    fn recall(&self, selection: &mut Selection, home: &Home, resumes: bool) -> Result<(), Failure> {
        if self.brief.is_none() {
            selection.memory = home.memory(selection, resumes)?;
        }
        Ok(())
    }

    fn search(
        &self,
        start: Start<'_>,
        campaign: &mut Campaign,
        mut space: Space,
    ) -> Result<(), Failure> {
        let Start {
            selection, home, ..
        } = start;
        let mut options = self.output.options(|| Box::new(progress::Silent));
        // The logs of runs side by side would drown the campaign's own lines.
        options.verbose = options.verbose.saturating_sub(1);
        let output = &self.output.series;
        let cases = cases(campaign);
        let like = cases[0].outline()?;
        let backend = backend::of(&like.setting);
        let excluded = || backend.left_out_of_mixes(options.fabric.as_ref());
        let strategies = selection.fit(backend, excluded, &mut space, campaign)?;
        let jobs = output.jobs.or(usual_jobs(backend));
        // Runs in real time mostly wait.
        let is_paced = output.jobs.is_none() && jobs.is_some() && !backend.forks();
        let mut series = SeriesOptions::start_workers(&like, options, jobs.unwrap_or(1))?;
        super::unoptimized::warn();
        let folder = &home.folder;
        let broken = |error| matrix::broken(folder, error);
        let _held = folder.hold(self.shard.is_some()).map_err(broken)?;
        folder
            .prepare(&cases, self.shard, start.earlier.is_some())
            .map_err(broken)?;
        home.claim(selection)?;
        let journal = folder.journal(self.shard).map_err(broken)?;
        series.journal(journal, Records::default());
        let started = series.options.started;
        let mut status = StatusLine::begin(Some(started + self.time_limit), output.quiet);
        let shrinking = Shrinking::after(&series, output);
        let mut saving = Saving::default();
        let search = |campaign: &mut Campaign, note: &dyn Fn(&Campaign)| {
            let exploration = Exploration {
                worker: Worker::new(campaign, &space, start.build),
                campaign,
                space: &space,
                strategies: &strategies,
                seeds: &selection.seeds(),
                passes: selection.passes(),
                until_fails: self.until_fails,
                watch: &mut |campaign, run| {
                    status.update(campaign, (output.verbose > 0).then_some(run));
                    note(campaign);
                    saving.after_run(campaign, || home.save(campaign, selection))
                },
                headroom: is_paced.then(Headroom::default),
                started,
                time_limit: self.time_limit,
                shrinks: !self.no_shrink,
            };
            series.options.forks = Some(Forks::in_dir(folder.path()));
            let ending = exploration.carry_out(&mut series, start.earlier.unwrap_or_default());
            status.give_way("shrinking".to_owned());
            series.options.forks = None;
            ending
        };
        let ending = self.search_and_shrink(campaign, &shrinking, is_paced, Box::new(search))?;
        drop(status);
        campaign.conclude(ending);
        present(campaign, selection, home, &self.files, output.json)?;
        if output.verbose > 0 && !output.json {
            out!("{}", report::details(campaign));
        }
        Ok(())
    }

    pub(super) fn selection(&self) -> Result<Selection, Failure> {
        if let Some(file) = &self.brief {
            let missing = || {
                Failure::usage(format!(
                    "{}: there is no such file; submit with --on",
                    file.display()
                ))
            };
            let selection: Selection = files::read(file)?.ok_or_else(missing)?;
            stored::recalled(file, &selection.given.args().join(" "));
            return Ok(selection);
        }
        let given = self.run.spec()?;
        let more = given
            .parse_more(&self.more)
            .map_err(|error| Failure::usage(format!("after `--`: {error}")))?;
        let strategy = |only: &Only| match only {
            Only::Single => Strategy::Single,
            Only::Swarm => Strategy::Swarm,
            Only::CrashPoints => Strategy::CrashPoints,
            Only::CrashStates => Strategy::CrashStates,
            Only::Requests => Strategy::Requests,
        };
        Ok(Selection {
            given: more.over(given),
            workloads: self.workload.clone(),
            faults: self.nemesis.clone(),
            survives: self.survives.clone(),
            known: self.known.load()?,
            memory: Memory::default(),
            strategies: self.only.iter().map(strategy).collect(),
            seeds: self.seeds.as_ref().map_or(Vec::new(), |it| it.0.clone()),
        })
    }

    fn search_and_shrink(
        &self,
        campaign: &mut Campaign,
        how: &Shrinking,
        side_by_side: bool,
        search: Searching<'_>,
    ) -> Result<Ending, backend::RunError> {
        if self.no_shrink {
            return search(campaign, &|_| ());
        }
        let (output, options) = (&self.output.series, &how.options);
        // The last runs of a search may take some of the time that it has left for shrinking.
        let overtime = if side_by_side { Duration::ZERO } else { self.time_limit / 10 };
        let shrinker = Shrinker {
            until: options.started + self.time_limit + overtime,
            side_by_side,
            announce: &|findings| {
                if !output.quiet {
                    errln!("shrinking {}", names::counted(findings, "finding"));
                }
            },
            shrink: &|run, turn| {
                let shrinking = Shrinking {
                    symptom: turn.symptom,
                    options: options.clone(),
                    jobs: turn.shared_jobs.or(output.jobs),
                    json: output.json,
                    // The progress of several would be mixed up.
                    quiet: output.quiet || turn.shared_jobs.is_some(),
                };
                shrinking.find(run, turn.within).map(drop)
            },
        };
        shrinker.around(campaign, search)
    }
}
