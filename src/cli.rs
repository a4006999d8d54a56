//! The command line: argument parsing and dispatch, with one module per subcommand.

mod check;
#[cfg(target_os = "linux")]
mod compare;
mod completions;
mod convert;
mod doctor;
mod elle_cli;
mod explain;
mod fabric;
#[cfg(target_os = "linux")]
mod findings;
mod fixture;
mod folder;
#[cfg(target_os = "linux")]
mod gate;
mod index;
mod input;
mod list;
#[cfg(target_os = "linux")]
mod matrix;
#[cfg(target_os = "linux")]
mod node;
mod options;
mod plan;
#[cfg(target_os = "linux")]
mod probe;
#[cfg(target_os = "linux")]
mod replay;
#[cfg(target_os = "linux")]
mod run;
#[cfg(target_os = "linux")]
mod selftest;
mod serve;
#[cfg(target_os = "linux")]
mod shrink;
#[cfg(target_os = "linux")]
mod sim;
mod store_dir;
#[cfg(target_os = "linux")]
mod time;
mod typed;

use std::ffi::OsString;

use clap::{CommandFactory, Parser, Subcommand};
#[cfg(target_os = "linux")]
use serde::Serialize;

#[cfg(target_os = "linux")]
use crate::plan::Plan;
use crate::verdict::Exit;

/// Property-based fault injection for distributed stores.
#[derive(Parser)]
#[command(name = "faultbench", version, about, max_term_width = 100)]
#[command(after_help = format!("{EXAMPLES}\n\n{}", Exit::help()))]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "\
Examples:
  faultbench run --workload bank --nemesis partition
  faultbench run --workload register --nemesis partition,kill,pause --time-limit 60s --seed 7
  faultbench run --workload bank --bug split-transfer
  faultbench probe ./mystore.toml
  faultbench check history.edn --model cas-register
  faultbench gate gate.toml --junit gate.xml
  faultbench selftest
  faultbench serve
  faultbench explain write-skew
  faultbench list";

#[derive(Subcommand)]
enum Command {
    #[cfg(target_os = "linux")]
    Run(run::RunArgs),
    #[cfg(target_os = "linux")]
    Probe(probe::ProbeArgs),
    #[cfg(target_os = "linux")]
    Compare(compare::CompareArgs),
    #[cfg(target_os = "linux")]
    Gate(gate::GateArgs),
    #[cfg(target_os = "linux")]
    Selftest(selftest::SelftestArgs),
    #[cfg(target_os = "linux")]
    Findings(findings::FindingsArgs),
    #[cfg(target_os = "linux")]
    Sim(sim::SimArgs),
    Check(check::CheckArgs),
    Convert(convert::ConvertArgs),
    Fixture(fixture::FixtureArgs),
    Plan(plan::PlanArgs),
    #[cfg(target_os = "linux")]
    Replay(replay::ReplayArgs),
    #[cfg(target_os = "linux")]
    Shrink(shrink::ShrinkArgs),
    Serve(serve::ServeArgs),
    Index(index::IndexArgs),
    List(list::ListArgs),
    Explain(explain::ExplainArgs),
    Doctor(doctor::DoctorArgs),
    Completions(completions::CompletionsArgs),
    #[cfg(target_os = "linux")]
    #[command(hide = true)]
    Node(node::NodeArgs),
    /// Print the wall clock's offset from the monotonic clock, in nanoseconds
    #[cfg(target_os = "linux")]
    #[command(hide = true)]
    Time,
}

/// The clap definition of all commands and options.
pub fn command() -> clap::Command {
    Cli::command()
}

/// Parses `args`, which start with the program name, and runs the subcommand.
pub fn main(args: impl Iterator<Item = OsString>) -> Exit {
    let args: Vec<OsString> = args.collect();
    if let Some(args) = elle_cli::asked(&args) {
        return elle_cli::main(args);
    }
    let cli = match Cli::try_parse_from(typed::tidied(&Cli::command(), args)) {
        Ok(cli) => cli,
        Err(error) => {
            let wrong = error.use_stderr();
            // If the stream is closed, there is nowhere to report the error.
            let _ = error.print();
            return if wrong { Exit::Usage } else { Exit::Valid };
        }
    };
    let result = match cli.command {
        #[cfg(target_os = "linux")]
        Command::Run(args) => run::main(&args),
        #[cfg(target_os = "linux")]
        Command::Probe(args) => probe::main(&args),
        #[cfg(target_os = "linux")]
        Command::Compare(args) => compare::main(&args),
        #[cfg(target_os = "linux")]
        Command::Gate(args) => gate::main(&args),
        #[cfg(target_os = "linux")]
        Command::Selftest(args) => selftest::main(&args),
        #[cfg(target_os = "linux")]
        Command::Findings(args) => findings::main(&args),
        #[cfg(target_os = "linux")]
        Command::Sim(args) => sim::main(&args),
        Command::Check(args) => check::main(&args),
        Command::Convert(args) => convert::main(&args),
        Command::Fixture(args) => fixture::main(&args),
        Command::Plan(args) => plan::main(&args),
        #[cfg(target_os = "linux")]
        Command::Replay(args) => replay::main(args),
        #[cfg(target_os = "linux")]
        Command::Shrink(args) => shrink::main(&args),
        Command::Serve(args) => serve::main(&args),
        Command::Index(args) => index::main(&args),
        Command::List(args) => list::main(&args),
        Command::Explain(args) => explain::main(&args),
        Command::Doctor(args) => doctor::main(&args),
        Command::Completions(args) => completions::main(&args),
        #[cfg(target_os = "linux")]
        Command::Node(args) => node::main(&args),
        #[cfg(target_os = "linux")]
        Command::Time => time::main(),
    };
    result.unwrap_or_else(|failure| {
        errln!("faultbench: {}", failure.message);
        failure.exit
    })
}

/// The plan that `faultbench sim` generates for these arguments and this seed.
#[cfg(target_os = "linux")]
pub fn simulated_plan(args: &[&str], seed: u64) -> Result<Plan, String> {
    let source = options::PlanSource::parse(args);
    let plan = source.and_then(|source| source.plan(seed, crate::simulation::CANNOT));
    plan.map_err(|failure| failure.message)
}

/// Why a subcommand could not do its work.
#[derive(Debug)]
struct Failure {
    exit: Exit,
    message: String,
}

impl Failure {
    fn usage(message: impl ToString) -> Failure {
        Failure {
            exit: Exit::Usage,
            message: message.to_string(),
        }
    }

    fn harness(message: impl ToString) -> Failure {
        Failure {
            exit: Exit::Harness,
            message: message.to_string(),
        }
    }
}

type CommandResult = Result<Exit, Failure>;

/// Prints `data` as one line of JSON.
#[cfg(target_os = "linux")]
fn print_json(data: &impl Serialize) {
    let text = serde_json::to_string(data).expect("it is plain data");
    print(format!("{text}\n").as_bytes());
}

/// Prints a command's result as JSON or as text.
#[cfg(target_os = "linux")]
fn print_either<T: Serialize>(data: &T, json: bool, in_words: impl FnOnce(&T) -> String) {
    if json {
        print_json(data);
    } else {
        out!("{}", in_words(data));
    }
}

/// Writes to standard output, ignoring errors such as a closed pipe (`| head`).
fn print(bytes: &[u8]) {
    use std::io::Write;
    let mut out = std::io::stdout().lock();
    let _ = out.write_all(bytes).and_then(|()| out.flush());
}
