//! Tests that all commands name the same things in the same way.

use clap::{Arg, ArgMatches};

use super::*;

/// Every command for users, with the words that start it.
fn commands() -> Vec<(String, clap::Command)> {
    let mut all = Vec::new();
    for one in command().get_subcommands().filter(|it| !it.is_hide_set()) {
        all.push((one.get_name().to_owned(), one.clone()));
        all.extend(
            one.get_subcommands()
                .map(|it| (format!("{one} {it}"), it.clone())),
        );
    }
    all
}

fn matches(line: &str) -> Result<ArgMatches, clap::Error> {
    command()
        .no_binary_name(true)
        .try_get_matches_from(line.split(' '))
}

fn parsed(line: &str) -> Command {
    Cli::from_arg_matches(&matches(line).expect(line))
        .unwrap()
        .command
}

fn offers(command: &clap::Command, flag: &str) -> bool {
    let mut shown = command.get_arguments().filter(|it| !it.is_hide_set());
    shown.any(|it| it.get_long() == Some(flag))
}

fn takes(arg: &Arg, placeholder: &str) -> bool {
    arg.get_value_names().is_some_and(|it| it[0] == placeholder)
}

#[test]
fn a_target_is_named_with_or_without_its_flag() {
    let mut seen = Vec::new();
    for (name, command) in commands() {
        // The argument of `replay` is a run.
        if name == "replay"
            || !offers(&command, "target")
                && !command.get_positionals().any(|it| takes(it, "NAME|FILE"))
        {
            continue;
        }
        // The refusal of this bug names the target, and comes before anything runs.
        let bug = if name == "campaign" { "-- --bug=none" } else { "--bug=none" };
        for target in ["causal", "--target causal", "-t causal"] {
            let line = format!("{name} {target} {bug}");
            let failure = dispatch(parsed(&line)).expect_err(&line);
            assert!(failure.message.contains("causal"), "{line}: {failure:?}");
        }
        assert_eq!(
            matches(&format!("{name} raft -t causal")).is_ok(),
            name == "compare"
        );
        seen.push(name);
    }
    assert_eq!(
        seen.join(" "),
        "run probe compare campaign selftest sim plan"
    );
}

#[test]
fn a_run_defaults_to_the_latest() {
    let mut seen = Vec::new();
    for (name, command) in commands() {
        if let Some(run) = command.get_arguments().find(|it| takes(it, "RUN")) {
            assert_eq!(run.get_default_values(), ["latest"], "{name}");
            seen.push(name);
        }
    }
    assert_eq!(
        seen.join(", "),
        "gate add, fixture add, replay, shrink, logs, exec, fault start, fault end, fault fired, \
         fault wait, fault leader, why"
    );
}

#[test]
fn a_search_has_a_time_limit() {
    for search in [
        "campaign raft --time-limit",
        "gate g.toml --time-limit",
        "shrink --time-limit",
        "why --time-limit",
        "shrink --within",
        "why --within",
    ] {
        let matches = matches(&format!("{search} 7s")).expect(search);
        let limit = matches.subcommand().unwrap().1.get_one("time_limit");
        assert_eq!(limit, Some(&std::time::Duration::from_secs(7)), "{search}");
    }
}

#[test]
fn help_offers_no_flag_that_the_backend_refuses() {
    for (name, command) in commands() {
        // A gate file can ask for virtual time.
        let can_repeat = offers(&command, "virtual") || ["sim", "gate"].contains(&&*name);
        assert!(can_repeat || !offers(&command, "twice"), "{name}");
        for flag in [
            "virtual",
            "kernel-seed",
            "binary",
            "image",
            "pcap",
            "keep-running",
        ] {
            let has_cluster = !["sim", "maelstrom"].contains(&&*name);
            assert!(has_cluster || !offers(&command, flag), "{name} --{flag}");
        }
    }
}

#[test]
fn a_campaign_passes_on_its_options_and_those_after_the_dashes_win() {
    let line = "campaign etcd --ids single --image a=a.tar --op-timeout 4 --with a=1 --with b=1 \
                --rate 5 --time-limit 1h -- --rate 10 --with b=2 --time-limit 5s";
    let Command::Campaign(args) = parsed(line) else {
        panic!("not a campaign");
    };
    assert_eq!(
        args.selection().unwrap().given.args().join(" "),
        "--target=etcd --with=a=1 --with=b=2 --image=a=a.tar --ids=single --op-timeout=4s \
         --time-limit=5s --rate=10"
    );
}

#[test]
fn older_flags_mean_the_same() {
    for (old, new) in [
        (
            "run --store x --fabric Kernel --sequel",
            "run --results-dir x --network-mode kernel --post-recovery-check",
        ),
        ("shrink --fabric user", "shrink --network-mode user"),
        ("doctor --store x", "doctor --results-dir x"),
        ("logs --calls all", "logs --operations all"),
    ] {
        let old = typed::tidied(&command(), old.split(' ').map(OsString::from).collect());
        let old = command().no_binary_name(true).try_get_matches_from(old);
        assert_eq!(old.unwrap(), matches(new).unwrap(), "{new}");
    }
    let stored = RunSpec::parse(&["--post-recovery-check"]).unwrap().args();
    assert_eq!(stored, ["--sequel"]);
    assert_eq!(
        crate::text::shell::command(&stored),
        "faultbench run --post-recovery-check"
    );
}
