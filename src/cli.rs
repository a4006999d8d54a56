//! The command line: argument parsing and dispatch, with one module per subcommand.

#[cfg(can_run)]
mod campaign;
mod check;
#[cfg(can_run)]
mod compare;
mod completions;
mod convert;
#[cfg(feature = "run")]
mod doctor;
mod elle_cli;
#[cfg(can_run)]
mod exec;
mod explain;
#[cfg(can_run)]
mod fault;
#[cfg(can_run)]
mod findings;
mod fixture;
mod folder;
#[cfg(can_run)]
mod gate;
mod help;
mod index;
mod input;
#[cfg(can_run)]
mod keep;
#[cfg(feature = "run")]
mod list;
#[cfg(can_run)]
mod live_run;
mod logs;
#[cfg(can_run)]
mod look;
#[cfg(can_run)]
mod maelstrom;
mod man;
mod map_args;
#[cfg(can_run)]
mod matrix;
mod new;
#[cfg(can_run)]
mod node;
#[cfg(can_run)]
mod on;
#[cfg(feature = "run")]
mod options;
mod own_run;
#[cfg(feature = "run")]
mod plan;
mod preview;
#[cfg(can_run)]
mod probe;
#[cfg(can_run)]
mod replay;
#[cfg(can_run)]
mod run;
#[cfg(can_run)]
mod runs;
#[cfg(can_run)]
mod selftest;
#[cfg(can_run)]
pub(crate) mod series;
mod serve;
#[cfg(can_run)]
mod shrink;
#[cfg(can_run)]
mod sim;
mod store_dir;
#[cfg(can_run)]
mod time;
mod typed;
mod unoptimized;
#[cfg(can_run)]
mod why;

use std::ffi::OsString;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
#[cfg(can_run)]
use serde::Serialize;

use crate::text::secret;
use crate::verdict::Exit;
#[cfg(can_run)]
use crate::{
    backend::{RunError, guest},
    plan::Plan,
    series::{signals, spec::RunSpec, worker},
};

/// Property-based fault injection for distributed stores.
#[derive(Parser)]
#[command(name = "faultbench", version = crate::text::version::LONG, about)]
#[command(max_term_width = 100)]
#[command(after_help = format!("Examples:{}", examples()))]
#[command(after_long_help = format!("Examples:{}\n\n{}", examples(), Exit::help()))]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

/// The examples for the commands in this build.
fn examples() -> String {
    let is_built = |line: &&str| {
        line.split_whitespace()
            .nth(1)
            .is_some_and(Command::has_subcommand)
    };
    EXAMPLES
        .lines()
        .filter(is_built)
        .flat_map(|line| ["\n", line])
        .collect()
}

const EXAMPLES: &str = "
  faultbench doctor
  faultbench new target mystore.toml
  faultbench probe mystore.toml
  faultbench campaign mystore.toml
  faultbench run --workload bank --nemesis partition
  faultbench check history.edn
  faultbench explain write-skew";

#[derive(Subcommand)]
enum Command {
    #[cfg(can_run)]
    Run(run::RunArgs),
    #[cfg(can_run)]
    Probe(probe::ProbeArgs),
    #[cfg(can_run)]
    Compare(compare::CompareArgs),
    #[cfg(can_run)]
    Gate(gate::GateArgs),
    #[cfg(can_run)]
    Campaign(campaign::CampaignArgs),
    #[cfg(can_run)]
    Selftest(selftest::SelftestArgs),
    #[cfg(can_run)]
    Findings(findings::FindingsArgs),
    #[cfg(can_run)]
    Sim(sim::SimArgs),
    #[cfg(can_run)]
    Maelstrom(maelstrom::MaelstromArgs),
    Check(check::CheckArgs),
    Convert(convert::ConvertArgs),
    Fixture(fixture::FixtureArgs),
    #[cfg(feature = "run")]
    Plan(plan::PlanArgs),
    #[cfg(can_run)]
    Replay(replay::ReplayArgs),
    #[cfg(can_run)]
    Shrink(shrink::ShrinkArgs),
    Logs(logs::LogsArgs),
    #[cfg(can_run)]
    Exec(exec::ExecArgs),
    #[cfg(can_run)]
    Fault(fault::FaultArgs),
    #[cfg(can_run)]
    Why(why::WhyArgs),
    New(new::NewArgs),
    Serve(serve::ServeArgs),
    Index(index::IndexArgs),
    #[cfg(feature = "run")]
    List(list::ListArgs),
    Explain(explain::ExplainArgs),
    #[cfg(feature = "run")]
    Doctor(doctor::DoctorArgs),
    Completions(completions::CompletionsArgs),
    #[command(hide = true)]
    Man(man::ManArgs),
    #[cfg(can_run)]
    #[command(hide = true)]
    Node(node::NodeArgs),
    /// Print the wall clock's offset from the monotonic clock, in nanoseconds
    #[cfg(can_run)]
    #[command(hide = true)]
    Time,
    /// Execute a plan inside the user-mode Linux guest that provides virtual time
    #[cfg(can_run)]
    #[command(hide = true)]
    Guest,
    /// Execute the plan in a run directory for a series in another process
    #[cfg(can_run)]
    #[command(hide = true)]
    Worker {
        dir: std::path::PathBuf,
        options: String,
    },
}

pub fn command() -> clap::Command {
    help::grouped(Cli::command())
}

/// Parses `args` and runs the subcommand. The first argument is the program name.
pub fn main(args: impl Iterator<Item = OsString>) -> Exit {
    let args: Vec<OsString> = args.collect();
    if let Some(args) = elle_cli::asked(&args) {
        return elle_cli::main(args);
    }
    let command = command();
    #[cfg(can_run)]
    let args = gate::with_file_named_add(&command, args);
    let args = typed::tidied(&command, args);
    let matches = command.try_get_matches_from(&args);
    let cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        Err(error) if error.use_stderr() => {
            // The message may quote an argument, whose secret is then known and masked.
            let words = Vec::from_iter(args.iter().map(|it| it.display().to_string()));
            secret::hide_arguments(&words);
            // The mistake may be a colon in the place of `=`.
            secret::hide_arguments(&Vec::from_iter(
                words.iter().map(|it| it.replacen(':', "=", 1)),
            ));
            errln!("{}", error.render().ansi().to_string().trim_end());
            return Exit::Usage;
        }
        Err(help) => {
            // If the stream is closed, there is nowhere to report the error.
            let _ = help.print();
            return Exit::Valid;
        }
    };
    dispatch(cli.command).unwrap_or_else(|failure| {
        errln!("faultbench: {}", failure.message);
        #[cfg(can_run)]
        if failure.exit == Exit::Harness
            && crate::backend::host_watch::names_lack_of_space(&failure.message)
        {
            errln!("this machine's disk is full; free some space, or pass another --results-dir");
        }
        failure.exit
    })
}

fn dispatch(command: Command) -> CommandResult {
    match command {
        #[cfg(can_run)]
        Command::Run(args) => run::main(&args),
        #[cfg(can_run)]
        Command::Probe(args) => probe::main(&args),
        #[cfg(can_run)]
        Command::Compare(args) => compare::main(&args),
        #[cfg(can_run)]
        Command::Gate(args) => gate::main(&args),
        #[cfg(can_run)]
        Command::Campaign(args) => campaign::main(&args),
        #[cfg(can_run)]
        Command::Selftest(args) => selftest::main(&args),
        #[cfg(can_run)]
        Command::Findings(args) => findings::main(&args),
        #[cfg(can_run)]
        Command::Sim(args) => sim::main(&args),
        #[cfg(can_run)]
        Command::Maelstrom(args) => maelstrom::main(&args),
        Command::Check(args) => check::main(&args),
        Command::Convert(args) => convert::main(&args),
        Command::Fixture(args) => fixture::main(&args),
        #[cfg(feature = "run")]
        Command::Plan(args) => plan::main(&args),
        #[cfg(can_run)]
        Command::Replay(args) => replay::main(args),
        #[cfg(can_run)]
        Command::Shrink(args) => shrink::main(&args),
        Command::Logs(args) => logs::main(&args),
        #[cfg(can_run)]
        Command::Exec(args) => exec::main(&args),
        #[cfg(can_run)]
        Command::Fault(args) => fault::main(args),
        #[cfg(can_run)]
        Command::Why(args) => why::main(&args),
        Command::New(args) => new::main(&args),
        Command::Serve(args) => serve::main(&args),
        Command::Index(args) => index::main(&args),
        #[cfg(feature = "run")]
        Command::List(args) => list::main(&args),
        Command::Explain(args) => explain::main(&args),
        #[cfg(feature = "run")]
        Command::Doctor(args) => doctor::main(&args),
        Command::Completions(args) => completions::main(&args),
        Command::Man(args) => man::main(&args),
        #[cfg(can_run)]
        Command::Node(args) => node::main(&args),
        #[cfg(can_run)]
        Command::Time => time::main(),
        #[cfg(can_run)]
        Command::Guest => guest::inside::main(signals::interrupts).map_err(Failure::harness),
        #[cfg(can_run)]
        Command::Worker { dir, options } => worker::main(&dir, &options).map_err(Failure::usage),
    }
}

/// The plan that `faultbench sim` generates for these arguments and this seed.
#[cfg(can_run)]
pub fn simulated_plan(args: &[&str], seed: u64) -> Result<Plan, String> {
    let spec = RunSpec::parse(args).map_err(|error| error.to_string())?;
    sim::spec(spec)
        .plan(seed)
        .map_err(|error| error.to_string())
}

/// Why a subcommand could not do its work.
#[derive(Debug)]
pub(crate) struct Failure {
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

impl From<crate::plan::PlanError> for Failure {
    fn from(error: crate::plan::PlanError) -> Failure {
        Failure::usage(error)
    }
}

impl From<crate::series::spec::OptionError> for Failure {
    fn from(error: crate::series::spec::OptionError) -> Failure {
        Failure::usage(error)
    }
}

#[cfg(can_run)]
impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        match error {
            RunError::Refused(problem) => Failure::usage(problem),
            RunError::Harness(problem) => Failure::harness(problem),
        }
    }
}

type CommandResult = Result<Exit, Failure>;

/// Prints `data` as one line of JSON.
#[cfg(can_run)]
fn print_json(data: &impl Serialize) {
    let text = serde_json::to_string(data).expect("plain data always serializes");
    print(format!("{}\n", secret::echoes::masked(&text)).as_bytes());
}

/// Prints a command's result as JSON or as text.
#[cfg(can_run)]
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

#[cfg(can_run)]
#[cfg(test)]
mod tests;
