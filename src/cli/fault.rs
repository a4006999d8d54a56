//! `faultbench fault`: starts and ends faults in a cluster that is running.

use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::json;

use super::live_run::LiveRun;
use super::{CommandResult, Failure, print_json};
use crate::backend::control;
use crate::backend::control::faults::{Answer, Question};
use crate::runner::demands::{Asker, Course, Unmet};
use crate::text::duration;
use crate::verdict::Exit;

/// Start or end a fault from a test, or in a cluster that --keep-running has left up
///
/// A test is a program that `faultbench run -- PROGRAM` has started, or a test command.
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench fault start partition:leader
  faultbench fault leader --not n1
  faultbench fault start 'power on n2 when sync:*.wal #3' --json
  faultbench fault end
  faultbench fault wait

Exit codes: 0 done; 3 no recovery or no leader in time; 4 the fault could not be injected;
254 a wrong request, or no such cluster.")]
pub struct FaultArgs {
    #[command(subcommand)]
    command: FaultCommand,
}

#[derive(Subcommand)]
enum FaultCommand {
    /// Start a fault, and print its number once it is in effect or its trigger is armed
    #[command(after_help = "\
Examples:
  faultbench fault start partition:leader
  faultbench fault start 'power on n2 when sync:*.wal #3'")]
    Start {
        /// One entry of a schedule, without `at` and `every`. Without `for`, it lasts until `end`
        fault: String,
        #[command(flatten)]
        common: Common,
    },
    /// End a fault, and print the evidence of its effect
    #[command(after_help = "\
Examples:
  faultbench fault end
  faultbench fault end 2")]
    End {
        /// The fault's number [default: all that are left]
        number: Option<u32>,
        #[command(flatten)]
        common: Common,
    },
    /// Wait until a fault's trigger has fired
    #[command(after_help = "\
Examples:
  faultbench fault fired 1 --within 10s")]
    Fired {
        /// The fault's number
        number: u32,
        /// How long to wait [default: the run's --recovery-deadline]
        #[arg(long, value_name = "TIME", value_parser = duration::parse)]
        within: Option<Duration>,
        #[command(flatten)]
        common: Common,
    },
    /// Wait until every node is ready again, and all agree on the leader
    #[command(after_help = "\
Examples:
  faultbench fault wait")]
    Wait {
        #[command(flatten)]
        common: Common,
    },
    /// Wait until there is a leader, and print its name
    #[command(after_help = "\
Examples:
  faultbench fault leader
  faultbench fault leader --not n1")]
    Leader {
        /// The role whose leader it is [default: that of --not, or the first that has one]
        #[arg(long)]
        role: Option<String>,
        /// Wait for another leader than this node
        #[arg(long, value_name = "NODE")]
        not: Option<String>,
        /// How long to wait [default: the run's --recovery-deadline]
        #[arg(long, value_name = "TIME", value_parser = duration::parse)]
        within: Option<Duration>,
        #[command(flatten)]
        common: Common,
    },
}

#[derive(Args)]
struct Common {
    /// Print the result, or the error, as one JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    run: LiveRun,
}

pub fn main(args: FaultArgs) -> CommandResult {
    let variable = |name| std::env::var(name).ok();
    let asker = Asker {
        seed: variable("FAULTBENCH_SEED").and_then(|seed| seed.parse().ok()),
        worker: variable("PYTEST_XDIST_WORKER"),
    };
    let (question, common) = match args.command {
        FaultCommand::Start { fault, common } => (Question::Start(fault, asker), common),
        FaultCommand::End { number, common } => (Question::End(number, asker), common),
        FaultCommand::Fired {
            number,
            within,
            common,
        } => (
            Question::Fired {
                fault: number,
                within,
            },
            common,
        ),
        FaultCommand::Wait { common } => (Question::Recovered, common),
        FaultCommand::Leader {
            role,
            not,
            within,
            common,
        } => (Question::Leader { role, not, within }, common),
    };
    let answer = control::ask(&common.run.dir(), question).map_err(failure);
    if let (Err(failure), true) = (&answer, common.json) {
        print_json(&json!({ "error": failure.message }));
    }
    let answer = answer?;
    if common.json {
        as_json(&answer)
    } else {
        in_words(&answer)
    }
    // A fault without effect is for the run's verdict. An error here would fail a correct test.
    Ok(Exit::Valid)
}

fn failure(unmet: Unmet) -> Failure {
    let (exit, message) = match unmet {
        Unmet::Refused(why) => (Exit::Usage, why),
        Unmet::NotInjected(why) => (Exit::Coverage, why),
        Unmet::Late(why) => (Exit::Liveness, why),
    };
    Failure { exit, message }
}

fn as_json(answer: &Answer) {
    match answer {
        Answer::Fault(state) => print_json(state),
        Answer::Ended(all) => print_json(&json!({ "faults": all })),
        Answer::Recovered { after_ms } => print_json(&json!({ "after_ms": after_ms })),
        Answer::Leader(leader) => print_json(leader),
    }
}

/// A script finds on stdout only what it may need for its next command.
fn in_words(answer: &Answer) {
    match answer {
        Answer::Fault(it) => {
            let state = if it.state == Course::Armed { "is armed" } else { "has begun" };
            errln!("fault {} {state}: {}", it.fault, it.what);
            outln!("{}", it.fault);
        }
        Answer::Ended(all) => {
            for it in all {
                let state =
                    if it.observed == Some(true) { "has ended" } else { "was not observed" };
                let evidence = it.evidence.as_deref().unwrap_or_default();
                outln!("fault {} {state}: {}; {evidence}", it.fault, it.what);
            }
        }
        Answer::Recovered { after_ms } => outln!("recovered after {after_ms} ms"),
        Answer::Leader(leader) => outln!("{}", leader.node),
    }
}
