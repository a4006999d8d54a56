//! `faultbench campaign`: tests a target for a fixed time and writes one report.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use clap::Args;

use super::series::OutputOptions;
use super::shrink::Shrinking;
use super::{CommandResult, Failure, matrix};
use crate::report::{campaign as report, progress};
use crate::series::campaign::{Campaign, Exploration, Matrix};
use crate::series::gate::journal::{Folder, Reader};
use crate::series::gate::seeds::SeedList;
use crate::series::journal::Records;
use crate::series::{Ending, Series};
use crate::targets::{self, description::ClientKind};
use crate::text::names;
use crate::verdict::Exit;
use crate::verdict::run_dir::{RunDir, cannot_write};

const TIME_LIMIT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);
/// Longer than the default timeout, because a client program is restarted whenever it times out.
const PROGRAM_OP_TIMEOUT: &str = "3s";
const PAGE: &str = "report.html";

/// Test a target under many workloads, faults and settings, and write one report
///
/// Runs the most promising combinations first, and shrinks the first finding of each kind. Once a
/// non-default setting causes a violation, the remaining combinations with that setting are
/// skipped.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench campaign etcd
  faultbench campaign consul --binary consul=./consul/bin/consul
  faultbench campaign ./mystore.toml --list
  faultbench campaign patroni --with synchronous-mode=on --time-limit 1h --resume

The worst run sets the exit code, as for `run`.")]
pub struct CampaignArgs {
    /// The system under test: a name from `faultbench list targets`, or the path of a target file
    #[arg(value_name = "NAME|FILE", value_parser = targets::typed)]
    target: String,

    /// Time for the whole campaign, including shrinking
    #[arg(long, default_value = "13m", value_name = "TIME", value_parser = crate::text::duration::parse)]
    time_limit: Duration,

    /// Workloads, comma-separated [default: all that the target supports]
    #[arg(long, short, value_delimiter = ',')]
    workload: Vec<String>,

    /// Faults, comma-separated [default: partitioning, pausing and killing the leader; killing all
    /// nodes; and the target's custom faults]
    #[arg(long, value_delimiter = ',', value_name = "FAULT[:NODES]")]
    nemesis: Vec<String>,

    /// Pin a target option to one value instead of trying each of its values
    #[arg(long, value_name = "OPTION=VALUE")]
    with: Vec<String>,

    /// Use this program instead of the one on PATH
    #[arg(long, value_name = "PROGRAM=PATH")]
    binary: Vec<String>,

    /// Operations per second across all clients [default: at most 40]
    #[arg(long, short, value_name = "HZ")]
    rate: Option<u32>,

    /// Run all combinations once with each of these seeds, as time allows
    #[arg(long, default_value = "1-3", value_name = "SEEDS")]
    seeds: SeedList,

    /// Do not shrink the findings
    #[arg(long)]
    no_shrink: bool,

    /// Continue the previous campaign, skipping runs that have already finished
    #[arg(long)]
    resume: bool,

    /// List the combinations in order without running them
    #[arg(long)]
    list: bool,

    #[command(flatten)]
    output: OutputOptions,

    /// More options for every run, such as --nodes 5
    #[arg(last = true, value_name = "RUN OPTIONS")]
    more: Vec<String>,
}

pub fn main(args: &CampaignArgs) -> CommandResult {
    let (options, output) = (
        args.output.options(progress::bar_on_terminal),
        &args.output.series,
    );
    if args.time_limit > TIME_LIMIT_MAX {
        return Err(Failure::usage("--time-limit can be at most 365 days"));
    }
    let mut campaign = args.campaign()?;
    let cases: Vec<_> = campaign
        .combinations
        .iter()
        .map(|one| one.case.clone())
        .collect();
    if args.list {
        for case in &cases {
            outln!("{}: seeds {}", case.name, case.seeds);
        }
        campaign.notes.iter().for_each(|note| outln!("{note}"));
        return Ok(Exit::Valid);
    }
    let job = matrix::jobs(&cases, &options)?;
    let mut series = output.start(&[matrix::check(&cases[0])?], options)?;
    let folder = Folder::of(&output.store, &format!("campaign-{}", campaign.target));
    let broken = |error| matrix::broken(&folder, error);
    let _held = folder.hold(false).map_err(broken)?;
    folder.prepare(&cases, None, args.resume).map_err(broken)?;
    let earlier = Reader::all(&folder).map_err(broken)?;
    series.journal(folder.journal(None).map_err(broken)?, Records::default());
    let page = folder.path().join(PAGE);
    let exploration = Exploration {
        campaign: &mut campaign,
        job: &job,
        watch: &mut |campaign, run| {
            if !output.quiet {
                errln!("{}", report::ended(run));
            }
            fs::write(&page, report::page(campaign)).map_err(|error| cannot_write(&page, &error))
        },
        started: series.options.started,
        time_limit: args.time_limit,
        shrinks: !args.no_shrink,
    };
    let ending = exploration.carry_out(&mut series, &args.seeds.0, &earlier)?;
    if ending == Ending::Interrupted {
        campaign.is_interrupted = true;
        let note = "Stopped: interrupted. Continue with --resume.";
        campaign.notes.insert(note.to_owned());
    } else if !args.no_shrink {
        args.shrink(&mut campaign, &series);
    }
    if ending == Ending::TimeIsUp
        && let Some(untested) = names::joined(&campaign.untested())
    {
        let note =
            format!("Not tested: {untested}. Raise --time-limit, or continue with --resume.");
        campaign.notes.insert(note);
    }
    fs::write(&page, report::page(&campaign)).map_err(broken)?;
    super::print_either(&campaign, output.json, |campaign| {
        report::text(campaign, &page)
    });
    Ok(campaign.exit())
}

impl CampaignArgs {
    /// Plans the combinations that the target supports. Fails if there are none.
    fn campaign(&self) -> Result<Campaign, Failure> {
        let target = targets::describe(&self.target).map_err(Failure::usage)?;
        let fixed: Vec<&str> = self
            .with
            .iter()
            .filter_map(|pair| pair.split('=').next())
            .map(str::trim)
            .collect();
        let mut all = Matrix::of(&target, &fixed);
        all.rate_per_s = self.rate;
        if !self.workload.is_empty() {
            all.workloads.clone_from(&self.workload);
        }
        if !self.nemesis.is_empty() {
            all.faults.clone_from(&self.nemesis);
        }
        let mut common = vec![format!("--target={}", self.target)];
        common.extend(self.with.iter().map(|pair| format!("--with={pair}")));
        common.extend(self.binary.iter().map(|pair| format!("--binary={pair}")));
        common.extend(self.more.iter().cloned());
        let has_timeout = self.more.iter().any(|arg| arg.starts_with("--op-timeout"));
        if matches!(target.client, ClientKind::Command(_)) && !has_timeout {
            common.push(format!("--op-timeout={PROGRAM_OP_TIMEOUT}"));
        }
        let (mut combinations, mut rejected) = (Vec::new(), Vec::new());
        for combination in all.combinations(&common, &self.seeds.0) {
            let plan = matrix::check(&combination.case);
            match plan.and_then(|plan| target.check_plan(&plan).map_err(Failure::usage)) {
                Ok(()) => combinations.push(combination),
                Err(failure) => rejected.push((combination, failure)),
            }
        }
        let mut notes = BTreeSet::new();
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
            notes.insert(format!("Left out: {}", failure.message));
        }
        if combinations.is_empty() {
            return Err(Failure::usage("the target file needs `workloads`"));
        }
        Ok(Campaign {
            target: target.name,
            combinations,
            notes,
            is_interrupted: false,
            asked: [&self.workload[..], &self.nemesis].concat(),
        })
    }

    /// Divides the remaining time among the findings.
    fn shrink(&self, campaign: &mut Campaign, series: &Series) {
        let shrinking = Shrinking::after(series, &self.output.series);
        let mut dirs: Vec<String> = campaign
            .findings()
            .iter()
            .filter_map(|run| run.dir.clone())
            .collect();
        dirs.retain(|dir| !RunDir::open(Path::new(dir)).smallest().exists());
        for (done, dir) in dirs.iter().enumerate() {
            let left = self
                .time_limit
                .saturating_sub(series.options.started.elapsed());
            if left.is_zero() {
                return;
            }
            let within = left / (dirs.len() - done) as u32;
            if let Err(failure) = shrinking.find(Path::new(dir), within) {
                let note = format!("faultbench shrink {dir}: {}", failure.message);
                campaign.notes.insert(note);
            }
        }
    }
}
