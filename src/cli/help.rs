//! Groups the commands and the options in `--help` by task.

use std::fmt::Write;

use clap::{Arg, Command};

const COMMANDS: [(&str, &str); 6] = [
    (
        "Test a system",
        "run fault probe campaign compare sim maelstrom",
    ),
    (
        "Follow up on a run",
        "logs exec replay shrink why fixture serve index explain",
    ),
    ("Gate a change in CI", "gate"),
    ("Check recorded histories", "check convert"),
    ("Set up", "list new plan doctor completions"),
    ("Test faultbench itself", "selftest findings"),
];

/// The headings for the options of the commands that run plans.
const OPTIONS: [(&str, &str); 8] = [
    (
        "Workload",
        "workload concurrency rate burst op-timeout plan key-count max-txn-length max-writes-per-key",
    ),
    (
        "System under test",
        "target compose with reads binary upgrade-to bug nodes node-count bin topology recovery-deadline",
    ),
    (
        "Verdict",
        "known model consistency consistency-models budget availability max-msgs-per-op max-median-latency-ms max-latency-ms",
    ),
    (
        "Faults",
        "nemesis nemesis-interval schedule network overlap allow-skips sequel without fault-duration fault-gap latency latency-dist",
    ),
    (
        "Runs",
        "time-limit seed runs seeds until-fails shrink no-shrink only survives twice jobs shard resume list unjudged brief",
    ),
    (
        "Where to run",
        "virtual kernel-seed real-time fabric on print workers cpus memory worker-image sbatch privileged claim image ids",
    ),
    (
        "Look inside a virtual run",
        "at exec shell signal core outside",
    ),
    (
        "Output",
        "store keep keep-data keep-running pcap json junit markdown html quiet verbose log-stderr log-net-send log-net-recv",
    ),
];

/// The options that a command shares with others but has no use for. Its help leaves them out. They
/// are still parsed, so that a refusal can say what to do instead.
const UNUSABLE: [(&str, &str); 4] = [
    ("sim", "virtual kernel-seed binary upgrade-to image ids"),
    ("probe", "twice upgrade-to"),
    ("selftest", "twice"),
    ("findings", "twice"),
];

/// A command with fewer options lists them without headings.
const GROUPED_OPTIONS_MIN: usize = 16;

pub fn grouped(command: Command) -> Command {
    let header = *command.get_styles().get_header();
    let literal = *command.get_styles().get_literal();
    let mut groups = String::new();
    for (heading, names) in COMMANDS {
        let mut built = names
            .split(' ')
            .filter_map(|name| command.find_subcommand(name))
            .peekable();
        if built.peek().is_some() {
            let _ = writeln!(groups, "\n{header}{heading}:{header:#}");
        }
        for one in built {
            let (name, about) = (one.get_name(), one.get_about().unwrap_or_default());
            let _ = writeln!(groups, "  {literal}{name:12}{literal:#} {about}");
        }
    }
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n{groups}\n{header}Options:{header:#}\n\
         {{options}}{{after-help}}"
    );
    command.help_template(template).mut_subcommands(|one| {
        let one = without_unusable(one);
        let runs_plans = one
            .get_arguments()
            .any(|arg| arg.get_long() == Some("jobs"));
        let is_long = one.get_arguments().count() >= GROUPED_OPTIONS_MIN;
        if runs_plans && is_long { one.mut_args(with_heading) } else { one }
    })
}

fn without_unusable(command: Command) -> Command {
    let row = UNUSABLE
        .iter()
        .find(|(name, _)| *name == command.get_name());
    let unusable = row.into_iter().flat_map(|(_, options)| options.split(' '));
    unusable.fold(command, |command, id| {
        command.mut_arg(id, |arg| arg.hide(true))
    })
}

fn with_heading(arg: Arg) -> Arg {
    let lists = |(_, names): &&(_, &str)| names.split(' ').any(|name| Some(name) == arg.get_long());
    let heading = OPTIONS.iter().find(lists).map(|(heading, _)| *heading);
    arg.help_heading(heading)
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_command_and_every_option_of_run_has_a_group() {
        let mut command = crate::cli::command();
        let help = command.render_help().to_string();
        for one in command.get_subcommands().filter(|one| !one.is_hide_set()) {
            let name = one.get_name();
            assert!(
                help.contains(&format!("\n  {name} ")) || name == "help",
                "{name}"
            );
            let is_grouped = ["run", "sim", "maelstrom", "gate", "campaign"].contains(&name);
            for arg in one.get_opts().filter(|_| is_grouped) {
                assert!(arg.get_help_heading().is_some(), "{name} {}", arg.get_id());
            }
        }
    }
}
