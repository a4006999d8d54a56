//! Guards the public interface: commands, options, file fields and exit codes.
//!
//! `tests/tidy/surface.txt` lists every name. `SURFACE=add cargo test --test tidy surface` adds new
//! names but never removes any. If you rename something, keep accepting the old name.

use std::collections::BTreeSet;
use std::fs;

use clap::Command;
use faultbench::faults::FAMILIES;
use faultbench::faults::choice::CHOICES;
use faultbench::glossary;
use faultbench::link::presets::PRESETS;
use faultbench::targets::{self, TARGETS};
use faultbench::verdict::Exit;
use faultbench_checkers::consistency;
use faultbench_checkers::formats::FORMATS;
use faultbench_checkers::registry::MODELS;
use faultbench_workloads::WORKLOADS;

use super::{fields, none, root};

#[test]
fn surface_is_backward_compatible() {
    let mut found = BTreeSet::new();
    options(&faultbench::cli::command(), "", &mut found);
    found.extend(Exit::TABLE.map(|(exit, _)| format!("exit {}", exit.code())));
    names(&mut found);
    fields::all(&mut found);

    let path = root().join("tests/tidy/surface.txt");
    let text = fs::read_to_string(&path).unwrap_or_default();
    let known: BTreeSet<String> = text.lines().map(str::to_owned).collect();
    let gone = known.difference(&found).cloned();
    none(
        "these public names were removed; keep accepting them alongside their replacements",
        gone.collect(),
    );
    if std::env::var_os("SURFACE").is_some_and(|what| what == "add") {
        let lines: Vec<&str> = found.iter().map(String::as_str).collect();
        fs::write(&path, lines.join("\n") + "\n").expect("tests/tidy/surface.txt can be written");
        return;
    }
    let new = found.difference(&known).cloned();
    none(
        "these public names are new; record them with `SURFACE=add cargo test --test tidy surface`",
        new.collect(),
    );
}

/// Collects commands, their options and the options' possible values.
fn options(command: &Command, above: &str, found: &mut BTreeSet<String>) {
    for command in command
        .get_subcommands()
        .filter(|command| !command.is_hide_set())
    {
        let name = format!("{above} {}", command.get_name());
        found.insert(format!("command{name}"));
        for arg in command.get_arguments() {
            let Some(long) = arg.get_long() else { continue };
            let longs = arg.get_all_aliases().into_iter().flatten().chain([long]);
            let longs = Vec::from_iter(longs);
            found.extend(longs.iter().map(|long| format!("option{name} --{long}")));
            found.extend(
                arg.get_short()
                    .map(|short| format!("option{name} -{short}")),
            );
            let values = arg.get_possible_values();
            let takes_value = arg.get_action().takes_values();
            for value in values.iter().filter(|_| takes_value) {
                found.extend(
                    longs
                        .iter()
                        .map(|long| format!("value --{long} {}", value.get_name())),
                );
            }
        }
        options(command, &name, found);
    }
}

/// Collects the names that options and files accept as values.
fn names(found: &mut BTreeSet<String>) {
    let mut add = |kind: &str, name: &str| found.insert(format!("{kind} {name}"));
    for row in WORKLOADS {
        add("workload", row.name);
    }
    for row in MODELS {
        add("checker", row.name);
        for alias in row.aliases {
            add("checker", alias);
        }
    }
    for row in FORMATS {
        add("format", row.name);
    }
    for row in consistency::MODELS {
        add("consistency", row.name);
        for alias in row.aliases {
            add("consistency", alias);
        }
    }
    for row in &PRESETS {
        add("network", row.name);
    }
    for row in CHOICES {
        add("victims", row.name);
    }
    for name in glossary::anomalies().map(|entry| entry.name) {
        add("anomaly", name);
    }
    for family in FAMILIES {
        add("nemesis", family.name);
        for mode in family.modes.iter().filter(|mode| !mode.name.is_empty()) {
            add("nemesis", &format!("{}:{}", family.name, mode.name));
        }
    }
    for target in TARGETS {
        add("target", target.name);
        for bug in target.bugs() {
            add("bug", &format!("{} {}", target.name, bug.name));
        }
        for (name, option) in targets::describe(target.name)
            .expect("it is built in")
            .options
        {
            add("with", &format!("{} {name}", target.name));
            for choice in option.choices {
                add("with", &format!("{} {name}={choice}", target.name));
            }
        }
    }
}
