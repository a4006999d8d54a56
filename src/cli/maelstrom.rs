//! `faultbench maelstrom`: tests nodes that speak Maelstrom's protocol.

use std::path::Path;
use std::time::Duration;

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Args, value_parser};
use faultbench_workloads::maelstrom::{Kind, WORKLOADS};

use super::fabric::{FabricArg, enter_sandbox};
use super::options::fresh_seed;
use super::run::{OutputOptions, Series, print_results};
use super::shrink::ShrinkOptions;
use super::store_dir::StoreDir;
use super::{CommandResult, Failure, typed};
use crate::backend::maelstrom;
use crate::backend::maelstrom::options::{Options, Output};
use crate::common::{duration, log};
use crate::faults::link::conditions::Conditions;
use crate::plan::schedule::FaultTiming;
use crate::plan::{PLAN_VERSION, Plan, Setting, Timing};
use crate::topology::node;
use crate::verdict::Exit;
use crate::verdict::analysis::Limits;

/// Test a node written for Maelstrom, such as a solution to Gossip Glomers
///
/// Takes the options of `maelstrom test`. The nodes exchange JSON messages over stdin and stdout,
/// through a simulated network. The clock fast-forwards whenever all nodes are idle. The exit code
/// is 3 if a node crashes, violates the protocol or exceeds a limit.
#[derive(Args)]
#[command(after_help = format!("\
Examples:
  faultbench maelstrom test -w echo --bin ./node --node-count 1 --time-limit 10
  faultbench maelstrom -w broadcast --bin ./node --time-limit 20 --nemesis partition --shrink
  faultbench maelstrom -w broadcast --bin ./node --latency 100 --max-msgs-per-op 30
  faultbench maelstrom -w g-counter --bin ./node --nemesis kill,duplicate --test-count 20

{}", Exit::help()))]
pub struct MaelstromArgs {
    /// The exercise to run
    #[arg(long, short, value_name = "NAME", value_parser = workloads())]
    workload: String,

    /// Number of nodes, which are named n0, n1, …
    #[arg(long, default_value_t = 5, value_name = "N")]
    node_count: usize,

    /// Number of clients; `2n` means two per node
    #[arg(long, default_value = "1n", value_name = "N")]
    concurrency: String,

    /// Requests per second, across all clients
    #[arg(long, default_value_t = 5, value_name = "N")]
    rate: u32,

    /// How long the clients send requests, in seconds
    #[arg(long, default_value = "60", value_name = "TIME", value_parser = duration::parse)]
    time_limit: Duration,

    /// Faults to inject: partition, kill, pause, delay, loss, duplicate, reorder
    #[arg(long, value_delimiter = ',', value_name = "FAULTS")]
    nemesis: Vec<String>,

    /// Mean duration of each fault, and mean time between faults, in seconds
    #[arg(long, default_value = "10", value_name = "TIME", value_parser = duration::parse)]
    nemesis_interval: Duration,

    /// Conditions between nodes for the whole run, such as loss=5%,duplicate=1%,reorder=10%
    #[arg(long, value_name = "CONDITIONS", value_parser = conditions)]
    network: Option<Conditions>,

    /// The models that transactions must satisfy [default: strict-serializable]
    #[arg(long, value_delimiter = ',', value_name = "MODELS", value_parser = typed::consistency_name)]
    consistency_models: Vec<String>,

    #[command(flatten)]
    options: Options,

    /// Seed for all random choices [default: random]
    #[arg(long)]
    seed: Option<u64>,

    /// Repeat the test N times with consecutive seeds; the worst run sets the exit code
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    test_count: u32,

    #[command(flatten)]
    series: Series,

    #[command(flatten)]
    store: StoreDir,

    /// Time limit for checking the history; if it is exceeded, the verdict is unknown
    #[arg(long, default_value = "60s", value_name = "TIME", value_parser = duration::parse)]
    budget: Duration,

    #[command(flatten)]
    output: Output,

    /// Print the results as JSON
    #[arg(long)]
    json: bool,

    /// Print more findings, their proofs, and all statistics
    #[arg(long, short)]
    verbose: bool,
}

/// A shorter interval would fill the plan with faults that are too brief to have any effect.
const INTERVAL_MIN: Duration = Duration::from_millis(10);

fn workloads() -> PossibleValuesParser {
    PossibleValuesParser::new(
        WORKLOADS
            .iter()
            .map(|kind| PossibleValue::new(kind.name).help(kind.about)),
    )
}

fn conditions(text: &str) -> Result<Conditions, String> {
    let asked: Conditions = text.parse()?;
    let others = Conditions {
        delay: None,
        loss: None,
        duplicate: None,
        reorder: None,
        ..asked
    };
    others.are_none().then_some(asked).ok_or_else(|| {
        format!("{others} does not apply to messages; use delay, loss, duplicate or reorder")
    })
}

pub fn main(args: &MaelstromArgs) -> CommandResult {
    node::number_from_zero();
    let first = args.seed.unwrap_or_else(fresh_seed);
    let mut plans = (0..args.test_count).map(|n| args.plan(first.wrapping_add(n.into())));
    let runs = Runs {
        store: &args.store,
        budget: args.budget,
        output: Output {
            shows_progress: true,
            ..args.output
        },
        json: args.json,
        verbose: args.verbose,
    };
    runs.carry_out(&mut plans, &args.series)
}

pub fn replay(plan: &Plan, times: usize, output: &OutputOptions) -> CommandResult {
    Options::of(&plan.setting)
        .and_then(|options| options.program())
        .map_err(Failure::usage)?;
    let runs = Runs {
        store: &output.store,
        budget: output.budget,
        output: Output {
            shows_progress: !output.quiet,
            ..Output::default()
        },
        json: output.json,
        verbose: output.verbose > 0,
    };
    runs.carry_out(
        &mut (0..times).map(|_| Ok(plan.clone())),
        &Series::default(),
    )
}

impl MaelstromArgs {
    fn plan(&self, seed: u64) -> Result<Plan, String> {
        let mut options = self.options.clone();
        options.bin = options.program()?;
        let kind = Kind::named(&self.workload);
        let mut consistency = self.consistency_models.clone();
        if consistency.is_empty() && kind.is_some_and(Kind::has_transactions) {
            consistency.push("strict-serializable".to_owned());
        }
        let setting = Setting {
            version: PLAN_VERSION,
            seed,
            target: maelstrom::TARGET.to_owned(),
            bug: None,
            options: options.stored(),
            binaries: [].into(),
            upgrades: [].into(),
            nodes: self.node_count,
            leaderless: true,
            workload: self.workload.clone(),
            consistency,
            promised: None,
            custom_workload: None,
            model: None,
            network: self.network.unwrap_or_default(),
            nemesis: self
                .nemesis
                .iter()
                .map(|name| maelstrom::nemesis(name))
                .collect::<Result<_, _>>()?,
            mixed: false,
            concurrency: self.clients()?,
            rate_per_s: self.rate,
            time_limit_ms: self.time_limit.as_millis().try_into().unwrap_or(u64::MAX),
            // These are Maelstrom's timeouts.
            op_timeout_ms: match kind {
                Some(Kind::LinKv) => (10 * u64::from(options.latency)).max(1000),
                _ => 5000,
            },
            recovery_deadline_ms: maelstrom::RECOVERY.as_millis() as u64,
            simulated: false,
            virtual_time: None,
            asked: Vec::new(),
            origin: None,
        };
        // Cap the interval so that even a short run includes a fault.
        let interval = self
            .nemesis_interval
            .min(self.time_limit / 2)
            .max(INTERVAL_MIN);
        let timing = FaultTiming {
            fault: interval,
            calm: interval,
            overlap: true,
            mixed: false,
        };
        maelstrom::plan(setting, &Timing::Drawn(timing))
    }

    fn clients(&self) -> Result<usize, String> {
        let text = &self.concurrency;
        let (count, factor) = text
            .strip_suffix('n')
            .map_or((text.as_str(), 1), |count| (count, self.node_count));
        let count = count.parse().map(|count| factor.saturating_mul(count));
        count.map_err(|_| format!("--concurrency is {text:?}; expected a number such as 10, or 2n for two clients per node"))
    }
}

/// How runs are saved and reported.
struct Runs<'a> {
    store: &'a Path,
    budget: Duration,
    output: Output,
    json: bool,
    verbose: bool,
}

impl Runs<'_> {
    fn carry_out(
        &self,
        plans: &mut dyn ExactSizeIterator<Item = Result<Plan, String>>,
        series: &Series,
    ) -> CommandResult {
        // The nodes use no real network, so the sandbox needs no namespaces.
        enter_sandbox(Some(FabricArg::Loopback))?;
        let (log, is_series) = (log::init(0), plans.len() > 1);
        let limits = Limits::within(self.budget);
        let (mut tally, mut broken) = (Vec::new(), None);
        for plan in plans {
            let plan = plan.map_err(Failure::usage)?;
            let results = maelstrom::run(&plan, self.store, limits, &log, self.output)
                .map_err(Failure::harness)?;
            print_results(&results, self.json, is_series, self.verbose);
            let exit = results.verdict.exit();
            tally.push(exit);
            broken = (exit == Exit::Safety && !results.interrupted).then_some(results.dir);
            if results.interrupted || exit == Exit::Harness || series.ends_with(exit) {
                break;
            }
        }
        if is_series && !self.json {
            outln!("{}", Exit::tally(&tally));
        }
        let how = ShrinkOptions {
            fabric: None,
            json: self.json,
            quiet: false,
        };
        series.shrink(broken.as_deref(), how);
        Ok(tally.into_iter().fold(Exit::Valid, Exit::worse))
    }
}
