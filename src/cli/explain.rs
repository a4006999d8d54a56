//! `faultbench explain`: prints an entry of the glossary.

use clap::Args;
use faultbench_checkers::consistency::{Anomaly, MODELS, Model, ruled_out};

use super::{CommandResult, Failure};
use crate::report::layout::{field, fields, fitted};
use crate::text::names;
use crate::verdict::Exit;
use crate::verdict::glossary::{self, Entry};

/// Define an anomaly or a consistency model, with an example
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench explain G2-item
  faultbench explain stale read
  faultbench explain snapshot-isolation")]
pub struct ExplainArgs {
    /// An anomaly or a consistency model; `faultbench list` shows all names
    #[arg(required = true)]
    name: Vec<String>,
}

pub fn main(args: &ExplainArgs) -> CommandResult {
    let typed = args.name.join(" ");
    let is_typed = |name: &str| names::same(&typed, name);
    let model = MODELS
        .iter()
        .find(|kind| is_typed(kind.name) || kind.aliases.iter().any(|alias| is_typed(alias)));
    let anomaly = glossary::anomalies()
        .find(|entry| is_typed(entry.name))
        .or_else(|| glossary::anomalies().find(|entry| is_typed(entry.title)));
    let mut out = match (model, anomaly) {
        (Some(kind), _) => explain_model(kind.model),
        (None, Some(entry)) => explain_anomaly(entry),
        (None, None) => return Err(unknown(&typed)),
    };
    field(&mut out, "notation", glossary::NOTATION);
    out!("{}", fitted(&out.into()));
    Ok(Exit::Valid)
}

fn explain_model(model: Model) -> String {
    let (entry, kind) = (glossary::model(model), model.kind());
    let mut out = format!("{}: {}\n\n", entry.name, entry.definition);
    fields(&mut out, "forbids", entry.example());
    fields(
        &mut out,
        "implies",
        kind.weaker.iter().map(|weaker| weaker.name()),
    );
    fields(&mut out, "also called", kind.aliases);
    out
}

fn explain_anomaly(entry: Entry) -> String {
    let mut out = format!("{} ({}): {}\n\n", entry.title, entry.name, entry.definition);
    fields(&mut out, "example", entry.example());
    let violated = ruled_out(Anomaly::from_name(entry.name).into_iter().collect()).weakest();
    let line = |model: &Model| format!("{}, and any stronger model", model.name());
    fields(&mut out, "violates", violated.iter().map(line));
    out
}

fn unknown(typed: &str) -> Failure {
    let anomalies = glossary::anomalies().map(|entry| entry.name);
    let known = MODELS.iter().map(|kind| kind.name).chain(anomalies);
    Failure::usage(names::missing("anomaly or consistency model", typed, known))
}
