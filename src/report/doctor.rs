//! The terminal output of `faultbench doctor`.

use std::fmt::Write;

use super::style::{BAD, DIM, DOUBT, GOOD};
use crate::host::abilities::{Abilities, State};

/// Formats one line per capability. Each missing capability also gets a reason and a workaround.
pub fn text(found: &Abilities) -> String {
    let mut out = String::new();
    let width = found
        .abilities
        .iter()
        .map(|a| a.name.len())
        .max()
        .unwrap_or(0);
    for ability in &found.abilities {
        let mut all = found.abilities.iter();
        let first = all.find(|it| it.state == ability.state).unwrap_or(ability);
        let as_before = format!("for the same reason as {}", first.name);
        let (style, mark, notes): (_, _, Vec<&str>) = match &ability.state {
            State::No { .. } if first.name != ability.name => (BAD, "no", vec![&as_before]),
            State::Yes { detail } => (GOOD, "yes", vec![detail]),
            State::Partial { why, way_round } => (DOUBT, "partly", vec![why, way_round]),
            State::No { why, way_round } => (BAD, "no", vec![why, way_round]),
        };
        let name = &ability.name;
        let _ = writeln!(
            out,
            "{style}{mark:6}{style:#} {name:width$}  {}",
            ability.about
        );
        for note in notes.into_iter().filter(|note| !note.is_empty()) {
            let _ = writeln!(out, "       {:width$}  {DIM}{note}{DIM:#}", "");
        }
    }
    let fabric = &found.fabric;
    let _ = writeln!(
        out,
        "\ndefault network between nodes: --network-mode {}, using {} ({})",
        fabric.backend.asked_for(),
        fabric.backend,
        fabric.why
    );
    let can = if found.can_run() {
        format!("{GOOD}This machine can run clusters.{GOOD:#}")
    } else {
        format!(
            "{BAD}This machine cannot run clusters{BAD:#}, but `faultbench check` and \
             `faultbench plan` still work."
        )
    };
    let _ = writeln!(out, "{can}");
    for (lack, remedy) in found.limits() {
        let _ = writeln!(out, "{DOUBT}{lack}{DOUBT:#}; {remedy}");
    }
    out
}
