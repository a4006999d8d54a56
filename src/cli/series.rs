//! The options of every command that runs plans.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::builder::RangedU64ValueParser;
use clap::{Args, ValueEnum};
use parking_lot::Mutex;

use super::Failure;
use super::store_dir::StoreDir;
use crate::backend::{Options, ProgressOf, Twice};
use crate::host::fabric::{Backend, CaptureMode, FabricChoice};
use crate::plan::Plan;
use crate::report::html;
use crate::series::{JOBS_MAX, Series};
use crate::targets;
use crate::verdict::analysis::Limits;

/// The options that apply to every backend.
#[derive(Args)]
pub struct SeriesOptions {
    #[command(flatten)]
    pub store: StoreDir,

    /// Time limit for checking each history; if it is exceeded, the verdict is unknown
    #[arg(long, default_value = "60s", value_name = "TIME",
          value_parser = crate::text::duration::parse)]
    budget: Duration,

    /// Number of runs at once [default: 1; one per core for simulations; two per core while
    /// shrinking; in a campaign, as many as the machine has room for]
    #[arg(long, short, value_name = "N", value_parser = jobs())]
    pub jobs: Option<usize>,

    /// Print the results as JSON
    #[arg(long)]
    pub json: bool,

    /// Do not print progress
    #[arg(long, short)]
    pub quiet: bool,

    /// Print more findings, all statistics, and more log messages (-v, -vv)
    #[arg(long, short, action = clap::ArgAction::Count)]
    pub verbose: u8,
}

/// The options of commands that can start real clusters.
#[derive(Args)]
pub struct OutputOptions {
    #[command(flatten)]
    pub series: SeriesOptions,

    /// Keep the nodes' data even if the run passes
    #[arg(long)]
    keep_data: bool,

    /// Capture the packets of nodes and clients to packets.pcapng in the run directory, each as it
    /// is sent
    #[arg(long, value_enum, value_name = "HOW", num_args = 0..=1, require_equals = true,
          value_delimiter = ',')]
    pcap: Option<Vec<CaptureArg>>,

    /// How packets travel between nodes [default: user, or loopback if the host does not allow
    /// namespaces]
    #[arg(
        long = "network-mode",
        alias = "fabric",
        value_enum,
        value_name = "KIND"
    )]
    fabric: Option<FabricArg>,

    /// In virtual or simulated time: run twice, and report whether the histories are identical
    #[arg(long)]
    twice: bool,
}

/// A value of `--pcap`.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum CaptureArg {
    /// Begin with the load, not with the start of the nodes
    Load,
    /// Record each packet again as it arrives, which shows delay and loss
    Arrivals,
}

/// A value of `--network-mode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum FabricArg {
    /// A user-space switch between network namespaces; supports all faults
    User,
    /// Kernel networking between namespaces; lower latency and higher throughput
    Kernel,
    /// Proxies between loopback addresses, for hosts that do not allow namespaces
    Loopback,
}

impl FabricArg {
    pub fn choice(self) -> FabricChoice {
        FabricChoice::wanted(match self {
            FabricArg::User => Backend::Tun,
            FabricArg::Kernel => Backend::Kernel,
            FabricArg::Loopback => Backend::Loopback,
        })
    }
}

pub fn jobs() -> RangedU64ValueParser<usize> {
    (1..=JOBS_MAX as u64).into()
}

impl SeriesOptions {
    pub fn options(&self, twice: bool, progress: ProgressOf) -> Options {
        let quiet = Options::default();
        Options {
            store: self.store.to_path_buf(),
            limits: Limits::within(self.budget),
            twice: if twice { Twice::Always } else { Twice::IfFailing },
            verbose: self.verbose,
            progress: if self.quiet { quiet.progress } else { progress },
            ..quiet
        }
    }

    /// Starts a series in which each run that is kept gets its page; see [`Series::start`].
    pub fn start(&self, like: &[Plan], options: Options) -> Result<Series, Failure> {
        warn_of_compose_files(like);
        Ok(publishing(Series::start(like, options, self.jobs)?))
    }

    /// The runs take turns in this process, which can therefore start clusters itself.
    pub(super) fn start_here(like: &[Plan], options: Options) -> Result<Series, Failure> {
        warn_of_compose_files(like);
        Ok(publishing(Series::start(like, options, None)?))
    }

    /// Each run gets a worker even if they take turns, so that a deadline can end it.
    pub(super) fn start_workers(
        like: &Plan,
        options: Options,
        jobs: usize,
    ) -> Result<Series, Failure> {
        warn_of_compose_files(std::slice::from_ref(like));
        Ok(publishing(Series::of_workers(like, options, jobs)?))
    }
}

fn publishing(mut series: Series) -> Series {
    series.publish = |dir, results| {
        crate::report::issue::write(dir, results)?;
        html::write_run_page(dir, results).map_err(|error| error.to_string())
    };
    series
}

/// Says once what was not taken from each compose file.
fn warn_of_compose_files(plans: &[Plan]) {
    static SEEN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let names = plans.iter().map(|plan| &plan.setting.target);
    let new = names.filter(|name| SEEN.lock().insert((*name).clone()));
    for compose in new.filter_map(|name| targets::describe(name).ok()?.composed) {
        let file = compose.file.file_name().unwrap_or_default().display();
        for warning in &compose.warnings {
            errln!("warning: {file}: {warning}");
        }
    }
}

impl OutputOptions {
    pub fn options(&self, progress: ProgressOf) -> Options {
        let has = |how| self.pcap.iter().flatten().any(|it| *it == how);
        Options {
            keep_data: self.keep_data,
            capture: self.pcap.is_some(),
            capture_mode: CaptureMode {
                from_load: has(CaptureArg::Load),
                arrivals: has(CaptureArg::Arrivals),
            },
            fabric: self.fabric.map(FabricArg::choice),
            ..self.series.options(self.twice, progress)
        }
    }

    /// Formats these options as arguments for a shard. `--results-dir` is not included.
    pub fn args(&self) -> Vec<String> {
        let switches = [
            (self.keep_data, "--keep-data"),
            (self.twice, "--twice"),
            (self.series.quiet, "--quiet"),
        ];
        let switches = switches.into_iter().filter(|(is_on, _)| *is_on);
        let budget = format!(
            "--budget={}",
            humantime::format_duration(self.series.budget)
        );
        let fabric = self
            .fabric
            .map(|fabric| fabric.choice().backend.asked_for());
        // A worker's image may have an earlier version, which knows only this name.
        let fabric = fabric.map(|name| format!("--fabric={name}"));
        let jobs = self.series.jobs.map(|jobs| format!("--jobs={jobs}"));
        let args = switches.map(|(_, switch)| switch.to_owned());
        let pcap = self.pcap.as_ref().map(|how| {
            let how = Vec::from_iter(how.iter().filter_map(ValueEnum::to_possible_value));
            let how = Vec::from_iter(how.iter().map(|it| it.get_name())).join(",");
            format!("--pcap={how}").trim_end_matches('=').to_owned()
        });
        let args = args.chain(pcap).chain([budget]);
        args.chain(fabric).chain(jobs).collect()
    }
}
