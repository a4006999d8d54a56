//! `faultbench replay --at`: looks at the nodes of a run in virtual time, at one moment.

use std::path::Path;
use std::time::Duration;

use clap::{ArgGroup, Args};
use nix::sys::signal::Signal;

use super::{CommandResult, Failure};
use crate::backend::Options;
use crate::backend::guest::look::{Action, Look, Visit};
use crate::host::terminal;
use crate::plan::{Plan, TIME_MS_MAX};
use crate::series::signals;
use crate::text::{duration, names};
use crate::topology::Topology;
use crate::verdict::Exit;
use crate::verdict::run_dir::RunDir;

/// The longest command for `--exec`, which must fit into one message to the guest.
const COMMAND_BYTES_MAX: usize = 2_000;

#[derive(Args)]
#[command(group(ArgGroup::new("look").multiple(true).requires("at")))]
pub struct LookOptions {
    /// In a copy of a virtual run, stop the plan at this time of its history, and look at the nodes
    #[arg(long, value_name = "TIME", value_parser = duration::parse, requires = "look",
          conflicts_with_all = ["runs", "twice", "jobs", "json", "keep_running", "keep_data"])]
    at: Option<Duration>,

    /// Run a shell command in a node; can be repeated
    #[arg(long, value_name = "NODE: COMMAND", group = "look")]
    exec: Vec<String>,

    /// Start a shell in a node. The clock stands still at its prompt
    #[arg(long, value_name = "NODE", group = "look")]
    shell: Option<String>,

    /// Signal a node's processes and print what they log, as in n2:QUIT
    #[arg(long, value_name = "NODE:SIGNAL", group = "look")]
    signal: Option<String>,

    /// Save a core dump of each of a node's processes
    #[arg(long, value_name = "NODE", group = "look", conflicts_with = "signal")]
    core: Option<String>,

    /// Run programs of this machine with full rights, outside the node's container and user
    #[arg(long, requires = "at")]
    outside: bool,
}

impl LookOptions {
    /// `None` without `--at`. `original` is the run that the replay must agree with.
    pub fn carry_out(
        &self,
        plan: &Plan,
        original: Option<&RunDir>,
        options: &Options,
    ) -> Option<CommandResult> {
        Some(self.visit(self.at?, plan, original, options))
    }

    fn visit(
        &self,
        at: Duration,
        plan: &Plan,
        original: Option<&RunDir>,
        options: &Options,
    ) -> CommandResult {
        if plan.setting.virtual_time.is_none() {
            return Err(Failure::usage(
                "--at needs a run in virtual time, because no other repeats exactly; add --virtual \
                 to look at a new run of this plan, or use --keep-running",
            ));
        }
        let visit = Visit {
            plan: plan.clone(),
            at: at.min(Duration::from_millis(TIME_MS_MAX)),
            looks: self
                .looks(&plan.setting.topology())
                .map_err(Failure::usage)?,
            original,
            cores: original.map_or(Path::new("."), RunDir::path),
        };
        let options = Options {
            // A capture changes the history.
            capture: options.capture || original.is_some_and(|run| run.packets().exists()),
            ..options.clone()
        };
        let stop = signals::interrupts().map_err(Failure::harness)?;
        let seen = match visit.carry_out(&options, &stop) {
            Err(_) if stop.is_requested() => return Ok(Exit::Coverage),
            seen => seen?,
        };
        seen.lines.iter().for_each(|line| outln!("{line}"));
        if self.signal.is_some() && seen.lines.is_empty() {
            errln!("the node logged nothing in the second after the signal");
        }
        seen.cores
            .iter()
            .for_each(|core| outln!("{}", core.display()));
        match seen.code {
            0 => Ok(Exit::Valid),
            code => std::process::exit(code),
        }
    }

    /// In the order in which they are carried out: those that end a node come last.
    fn looks(&self, topology: &Topology) -> Result<Vec<Look>, String> {
        let look = |name: &str, action| {
            let names = Vec::from_iter(topology.nodes().map(|node| topology.name(node)));
            let missing = || names::missing("node", name, names.iter().map(String::as_str));
            Ok::<_, String>(Look {
                node: topology
                    .find(name.trim())
                    .filter(|it| topology.position(*it).is_some())
                    .ok_or_else(missing)?,
                action,
                outside: self.outside,
            })
        };
        let mut looks = Vec::new();
        for exec in &self.exec {
            let parts = exec.split_once(':').filter(|(_, it)| !it.trim().is_empty());
            let wrong =
                || format!("--exec {exec:?}: expected a node and a command, as in 'n2: ls'");
            let (node, command) = parts.ok_or_else(wrong)?;
            if command.len() > COMMAND_BYTES_MAX {
                return Err(format!(
                    "--exec takes at most {COMMAND_BYTES_MAX} bytes; use a script"
                ));
            }
            looks.push(look(node, Action::Exec(command.to_owned()))?);
        }
        if let Some(node) = &self.shell {
            let term = std::env::var("TERM").unwrap_or_else(|_| "vt100".to_owned());
            let terminal = terminal::size().map(|(rows, columns)| (term, rows, columns));
            looks.push(look(node, Action::Shell { terminal })?);
        }
        if let Some(text) = &self.signal {
            let parts = text.split_once(':');
            let parts = parts.and_then(|(node, name)| Some((node, signal(name.trim())?)));
            let wrong =
                || format!("--signal {text:?}: expected a node and a signal, as in n2:QUIT");
            let (node, signal) = parts.ok_or_else(wrong)?;
            looks.push(look(node, Action::Signal(signal as i32))?);
        }
        if let Some(node) = &self.core {
            looks.push(look(node, Action::Core)?);
        }
        Ok(looks)
    }
}

/// Accepts `QUIT`, `SIGQUIT`, `quit` and `3`.
fn signal(name: &str) -> Option<Signal> {
    let by_number = name.parse::<i32>().ok().and_then(|it| it.try_into().ok());
    let name = name.to_uppercase();
    by_number.or_else(|| {
        format!("SIG{}", name.trim_start_matches("SIG"))
            .parse()
            .ok()
    })
}
