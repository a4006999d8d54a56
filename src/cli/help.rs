//! Groups the commands and the options in the help by task, and keeps `-h` short.

use std::fmt::Write;

use clap::{Arg, Command};

const COMMANDS: [(&str, &str); 6] = [
    ("Get started", "doctor new probe"),
    (
        "Test a store",
        "run campaign gate compare sim maelstrom fault plan",
    ),
    (
        "Follow up on a run",
        "logs shrink replay why exec serve index",
    ),
    ("Check recorded histories", "check convert"),
    ("Get help", "explain list completions"),
    // `-h` leaves out this last group.
    ("Test faultbench itself", "selftest findings fixture"),
];

/// The options that `-h` shows. For any other command, it shows all.
const COMMON: [(&str, &str); 12] = [
    (
        "run",
        "workload rate concurrency target with nodes nemesis schedule time-limit seed runs json",
    ),
    (
        "probe",
        "workload with binary nodes op-timeout recovery-deadline json verbose",
    ),
    (
        "campaign",
        "workload with binary known nemesis time-limit until-fails resume jobs results-dir json junit",
    ),
    (
        "gate",
        "known time-limit until-fails list resume shard jobs results-dir json junit markdown",
    ),
    (
        "compare",
        "workload rate nodes consistency nemesis network time-limit seed json html",
    ),
    (
        "sim",
        "workload target bug nodes nemesis schedule time-limit seed seeds until-fails shrink json",
    ),
    (
        "maelstrom",
        "workload bin node-count rate concurrency nemesis latency time-limit seed runs shrink log-stderr",
    ),
    (
        "plan",
        "workload rate concurrency target with nodes nemesis schedule time-limit seed",
    ),
    (
        "replay",
        "runs target with binary virtual at exec keep-running results-dir json",
    ),
    (
        "check",
        "model consistency format map preview init budget json verbose html",
    ),
    ("selftest", "target bug seeds list resume jobs json"),
    ("findings", "only seeds versions list resume jobs json"),
];

/// The number of examples that `-h` shows for those commands.
const SHORT_EXAMPLES_MAX: usize = 3;

/// The headings for the options of the commands that run plans.
const OPTIONS: [(&str, &str); 9] = [
    (
        "Workload",
        "workload concurrency rate burst skip-ops op-timeout plan key-count max-txn-length \
         max-writes-per-key",
    ),
    (
        "System under test",
        "target compose with reads binary upgrade-to reference bug nodes node-count bin topology \
         recovery-deadline image ids",
    ),
    (
        "Verdict",
        "known model consistency consistency-models budget availability max-msgs-per-op max-median-latency-ms max-latency-ms",
    ),
    (
        "Faults",
        "nemesis nemesis-interval schedule network overlap allow-skips post-recovery-check final-restart without fault-duration fault-gap latency latency-dist",
    ),
    (
        "Runs",
        "time-limit seed runs seeds until-fails shrink no-shrink only survives twice jobs shard resume list unjudged brief",
    ),
    ("Where to run", "virtual kernel-seed real-time network-mode"),
    (
        "Slurm and Kubernetes",
        "on print workers cpus memory deadline worker-image worker-user sbatch privileged claim",
    ),
    (
        "Look inside a virtual run",
        "at exec shell signal core outside",
    ),
    (
        "Output",
        "results-dir keep keep-data keep-running pcap json junit markdown html quiet verbose log-stderr log-net-send log-net-recv",
    ),
];

/// The options that a command shares with others but has no use for. Its help leaves them out. They
/// are still parsed, so that a refusal can say what to do instead.
const UNUSABLE: [(&str, &str); 4] = [
    (
        "sim",
        "virtual kernel-seed binary upgrade-to reference skip-ops image ids",
    ),
    ("probe", "twice upgrade-to"),
    ("selftest", "twice"),
    ("findings", "twice"),
];

/// A command with fewer options lists them without headings.
const GROUPED_OPTIONS_MIN: usize = 16;

pub fn grouped(command: Command) -> Command {
    let header = *command.get_styles().get_header();
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{{before-help}}{header}Options:{header:#}\n\
         {{options}}{{after-help}}"
    );
    let [usual @ .., _] = &COMMANDS;
    let (short, long) = (list(&command, usual), list(&command, &COMMANDS));
    let command = command.before_help(short).before_long_help(long);
    command.help_template(template).mut_subcommands(|one| {
        let one = with_short_help(without_unusable(one));
        let runs_plans = one
            .get_arguments()
            .any(|arg| arg.get_long() == Some("jobs"));
        let is_long = one.get_arguments().count() >= GROUPED_OPTIONS_MIN;
        if runs_plans && is_long { one.mut_args(with_heading) } else { one }
    })
}

/// Lists the commands of these groups that this build has.
fn list(command: &Command, listed: &[(&str, &str)]) -> String {
    let header = *command.get_styles().get_header();
    let literal = *command.get_styles().get_literal();
    let mut groups = String::new();
    for (heading, names) in listed {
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
    groups.trim().to_owned()
}

/// Leaves the rarer options, most examples and the exit codes to `--help`.
fn with_short_help(command: Command) -> Command {
    let Some((name, common)) = COMMON.iter().find(|it| it.0 == command.get_name()) else {
        return command;
    };
    let long = command.get_after_help().unwrap_or_default().to_string();
    let examples = long.lines().take_while(|line| !line.is_empty());
    let examples = Vec::from_iter(examples.take(1 + SHORT_EXAMPLES_MAX)).join("\n");
    command
        .after_help(format!(
            "{examples}\n\n`faultbench {name} --help` shows all options."
        ))
        .after_long_help(long)
        .mut_args(|arg| {
            let is_rare = arg
                .get_long()
                .is_some_and(|it| !common.split(' ').any(|name| name == it));
            arg.hide_short_help(is_rare)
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
    #[cfg(can_run)]
    #[test]
    fn the_short_help_names_only_options_that_exist() {
        let command = crate::cli::command();
        for (name, common) in super::COMMON {
            for option in common.split(' ') {
                let mut args = command.find_subcommand(name).unwrap().get_arguments();
                assert!(
                    args.any(|it| it.get_long() == Some(option)),
                    "{name} --{option}"
                );
            }
        }
    }

    #[test]
    fn every_command_and_every_option_of_run_has_a_group() {
        let mut command = crate::cli::command();
        let help = command.render_long_help().to_string();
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
