//! Keeps the help short and complete, and `explain` in step with the manual.

use std::collections::BTreeSet;
use std::process::Command;

use faultbench::verdict::glossary;

use super::pages::pages;
use super::reference::commands;
use super::{none, root};

/// A dozen, and `--help` itself.
const SHORT_OPTIONS_MAX: usize = 13;

/// What the manual sets in italics without defining it.
const TITLES: [&str; 1] = ["Weak Consistency"];

#[test]
fn every_command_has_a_short_help_and_an_example() {
    for (name, mut command) in commands() {
        let (short, long) = (
            command.render_help().to_string(),
            command.render_long_help().to_string(),
        );
        let options = short
            .lines()
            .filter(|it| it.starts_with("  -") || it.starts_with("      --"));
        assert!(options.count() <= SHORT_OPTIONS_MAX, "{short}");
        let (_, examples) = long.split_once("Examples:").expect(&name);
        assert!(examples.contains(&format!("faultbench {name}")), "{name}");
        let shown = command.get_arguments().filter(|it| !it.is_hide_set());
        for flag in shown.filter_map(|it| it.get_long()) {
            assert!(long.contains(&format!(" --{flag}")), "{name} --{flag}");
        }
    }
}

/// The manual sets a term in italics where it defines it.
#[test]
fn explain_knows_every_term_of_the_manual() {
    let listed = glossary::terms().chain(glossary::older_names());
    let listed = listed.flat_map(|[names, _]| names.trim_start_matches('-').split(", "));
    let mut terms = BTreeSet::from_iter(listed.map(str::to_owned));
    assert!(terms.contains("campaign") && terms.contains("sequel"));
    for page in pages("docs") {
        let text = std::fs::read_to_string(root().join(page))
            .unwrap()
            .replace('\n', " ");
        let starts = text.split(" *").skip(1);
        let italics = starts.filter_map(|it| Some(it.split_once('*')?.0));
        let is_words = |it: &&str| {
            it.split([' ', '-'])
                .all(|word| !word.is_empty() && word.chars().all(char::is_alphabetic))
        };
        terms.extend(italics.filter(is_words).map(str::to_owned));
    }
    assert!(TITLES.iter().all(|it| terms.remove(*it)));
    terms.retain(|term| {
        let mut program = Command::new(env!("CARGO_BIN_EXE_faultbench"));
        !program
            .args(["explain", term])
            .output()
            .unwrap()
            .status
            .success()
    });
    none(
        "add these to docs/reference/glossary.md",
        Vec::from_iter(terms),
    );
}
