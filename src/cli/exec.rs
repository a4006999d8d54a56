//! `faultbench exec`: runs a command inside a node of a cluster that is kept running.

use std::io::{self, IsTerminal};
use std::os::fd::AsFd;

use clap::Args;

use super::live_run::LiveRun;
use super::{CommandResult, Failure};
use crate::backend::cluster::exec::Exec;
use crate::backend::kept::{Asked, Reply};
use crate::host::terminal::Relay;

/// What shells exit with if they cannot start a command.
const NOT_STARTED: i32 = 127;

/// Run a command inside a node of a cluster that --keep-running has left up
///
/// The command has the node's network, clock, data directory, user and container. Its words may
/// have the placeholders of target files, such as {ip} and {port}. {pid} is the node's process.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench run --target etcd --workload set --nemesis kill --keep-running
  faultbench exec n2 -- etcdctl --endpoints {ip}:{port} endpoint status
  faultbench exec n2
  faultbench exec n2 --outside -- gdb -p {pid}

Exit codes: that of the command; 127 if it cannot be started; 254 if there is no such cluster or
node; 255 if the cluster stops first.")]
pub struct ExecArgs {
    /// A node's name, such as n2 or db-1
    node: String,

    /// The program and its arguments
    #[arg(last = true, default_value = "sh", value_name = "COMMAND")]
    argv: Vec<String>,

    /// Run a program of this machine with full rights, outside the node's container and user
    #[arg(long)]
    outside: bool,

    #[command(flatten)]
    run: LiveRun,
}

pub fn main(args: &ExecArgs) -> CommandResult {
    let no_terminal = |error| Failure::harness(format!("cannot use the terminal: {error}"));
    let (relay, terminal) = Relay::open().map_err(no_terminal)?.unzip();
    let term = std::env::var("TERM").ok().filter(|_| relay.is_some());
    let exec = Exec {
        argv: args.argv.clone(),
        env: Vec::from_iter(term.map(|term| ("TERM".to_owned(), term))),
        outside: args.outside,
    };
    let own = (io::stdin(), io::stdout(), io::stderr());
    let streams = [own.0.as_fd(), own.1.as_fd(), own.2.as_fd()].map(|own| match &terminal {
        Some(terminal) if own.is_terminal() => terminal.as_fd(),
        _ => own,
    });
    let run = args.run.dir();
    let asked = Asked::new(&run, &args.node, exec, streams).map_err(Failure::usage)?;
    drop(terminal);
    relay.map_or(Ok(()), Relay::run).map_err(no_terminal)?;
    match asked.reply() {
        Reply::Exited(code) => std::process::exit(code),
        Reply::NotStarted(problem) => {
            errln!("faultbench: {problem}");
            std::process::exit(NOT_STARTED)
        }
        Reply::Refused(problem) => Err(Failure::usage(problem)),
        Reply::Stopped => Err(Failure::harness(
            "the cluster has stopped, and so has the command",
        )),
    }
}
