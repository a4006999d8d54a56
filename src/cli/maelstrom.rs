//! `faultbench maelstrom`: tests nodes that speak Maelstrom's protocol.

use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};
use faultbench_workloads::maelstrom::{Kind, WORKLOADS};

use super::runs::{SeedOptions, Shown};
use super::series::SeriesOptions;
use super::{CommandResult, typed};
use crate::backend::maelstrom::options::{Options, Output};
use crate::backend::{self, RunError, maelstrom};
use crate::faults::link::conditions::Conditions;
use crate::plan::schedule::FaultTiming;
use crate::plan::{PLAN_VERSION, Plan, Setting, Timing};
use crate::report::progress;
use crate::series::spec::Concurrency;
use crate::series::spec::options::parse_concurrency;
use crate::text::duration;
use crate::verdict::Exit;

/// Test a node written for Maelstrom, such as a solution to Gossip Glomers
///
/// Takes the options of `maelstrom test`; --test-count is the same as --runs. The nodes exchange
/// JSON messages over stdin and stdout, through a simulated network. The clock fast-forwards
/// whenever all nodes are idle. The exit code is 3 if a node crashes, violates the protocol or
/// exceeds a limit.
#[derive(Args)]
#[command(after_help = format!("\
Examples:
  faultbench maelstrom test -w echo --bin ./node --node-count 1 --time-limit 10
  faultbench maelstrom -w broadcast --bin ./node --time-limit 20 --nemesis partition --shrink
  faultbench maelstrom -w broadcast --bin ./node --latency 100 --max-msgs-per-op 30
  faultbench maelstrom -w g-counter --bin ./node --nemesis kill,duplicate --runs 20

{}", Exit::help()))]
pub struct MaelstromArgs {
    #[command(flatten)]
    test: TestOptions,

    #[command(flatten)]
    seeds: SeedOptions,

    #[command(flatten)]
    messages: Output,

    #[command(flatten)]
    output: SeriesOptions,
}

#[derive(Args, Clone)]
struct TestOptions {
    /// The exercise to run
    #[arg(long, short, default_value = "lin-kv", value_name = "NAME", value_parser = workloads())]
    workload: String,

    /// Number of nodes, which are named n0, n1, …
    #[arg(long, default_value_t = 5, value_name = "N")]
    node_count: usize,

    /// Number of clients; `2n` means two per node
    #[arg(long, default_value = "1n", value_name = "N", value_parser = parse_concurrency)]
    concurrency: Concurrency,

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
    let options = backend::Options {
        keep_data: true,
        messages: args.messages,
        ..args.output.options(false, progress::bar_on_terminal)
    };
    let mut test = args.test.clone();
    let mut own = std::env::args_os().take_while(|word| word != "--");
    let node_args = &mut test.options.args;
    if node_args.first().is_some_and(|word| word == "test") && own.any(|word| word == "test") {
        node_args.remove(0);
    }
    let draw = Arc::new(move |seed| test.plan(seed).map_err(RunError::Refused));
    args.seeds
        .run(&*draw.clone(), draw, options, &args.output, Shown::All)
}

impl TestOptions {
    fn plan(&self, seed: u64) -> Result<Plan, String> {
        let mut options = self.options.clone();
        options.bin = options.program()?;
        options.args = crate::text::secret::hide_arguments(&options.args);
        let kind = Kind::named(&self.workload);
        let mut consistency = self.consistency_models.clone();
        if consistency.is_empty() && kind.is_some_and(Kind::has_transactions) {
            consistency.push("strict-serializable".to_owned());
        }
        let setting = Setting {
            suite: None,
            program: None,
            roles: Vec::new(),
            version: PLAN_VERSION,
            seed,
            target: maelstrom::TARGET.to_owned(),
            bug: None,
            options: options.stored(),
            binaries: [].into(),
            images: [].into(),
            ids: None,
            upgrades: [].into(),
            references: [].into(),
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
            concurrency: self.concurrency.clients(self.node_count),
            rate_per_s: self.rate,
            time_limit_ms: self.time_limit.as_millis().try_into().unwrap_or(u64::MAX),
            // These are Maelstrom's timeouts.
            op_timeout_ms: match kind {
                Some(Kind::LinKv) => (10 * u64::from(options.latency)).max(1000),
                _ => 5000,
            },
            recovery_deadline_ms: maelstrom::RECOVERY.as_millis() as u64,
            simulated: false,
            whole_disk: false,
            disk_model: Default::default(),
            sequel: false,
            skips_restarts: false,
            final_restart: None,
            lists_changed_files: false,
            bursts: Vec::new(),
            virtual_time: None,
            asked: Vec::new(),
            origin: None,
        };
        maelstrom::plan(setting, &Timing::Drawn(self.timing()))
    }

    fn timing(&self) -> FaultTiming {
        // Cap the interval so that even a short run includes a fault.
        let interval = self
            .nemesis_interval
            .min(self.time_limit / 2)
            .max(INTERVAL_MIN);
        FaultTiming {
            fault: interval,
            calm: interval,
            overlap: true,
            mixed: false,
        }
    }
}
