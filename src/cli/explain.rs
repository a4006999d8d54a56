//! `faultbench explain`: prints an entry of the glossary.

use clap::Args;
use faultbench_checkers::consistency::{Anomaly, MODELS, Model, ruled_out};

#[cfg(feature = "run")]
use super::list::described;
use super::{CommandResult, Failure};
use crate::report::layout::{field, fields, fitted};
use crate::text::names;
use crate::verdict::Exit;
use crate::verdict::glossary::{self, Entry};

const SUGGESTIONS_MAX: usize = 4;

/// Define a term of the manual, an anomaly, a consistency model, a fault or a workload
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench explain campaign
  faultbench explain G2-item
  faultbench explain stale read
  faultbench explain snapshot-isolation")]
pub struct ExplainArgs {
    /// The term or the name, in one or more words
    #[arg(required = true)]
    name: Vec<String>,
}

pub fn main(args: &ExplainArgs) -> CommandResult {
    let typed = args.name.join(" ");
    let forms = [
        Some(&*typed),
        typed.strip_suffix('s'),
        typed.strip_suffix("es"),
    ];
    let mut found = forms.into_iter().flatten().map(meanings);
    let meanings = found
        .find(|it| !it.is_empty())
        .ok_or_else(|| unknown(&typed))?;
    out!("{}", fitted(&meanings.join("\n").into()));
    Ok(Exit::Valid)
}

/// A build that starts no clusters has no faults or workloads to describe.
#[cfg(not(feature = "run"))]
fn described() -> Vec<[String; 3]> {
    Vec::new()
}

/// A paragraph for each thing that has this name.
fn meanings(typed: &str) -> Vec<String> {
    let is_typed = |name: &str| names::same(typed, name);
    let model = MODELS
        .iter()
        .find(|kind| is_typed(kind.name) || kind.aliases.iter().any(|alias| is_typed(alias)));
    // Several anomalies may share a title, which the glossary then defines as a term.
    let is_term = glossary::terms().any(|[term, _]| is_typed(term))
        && glossary::anomalies()
            .filter(|it| is_typed(it.title))
            .count()
            > 1;
    let anomaly = glossary::anomalies()
        .find(|entry| is_typed(entry.name))
        .or_else(|| glossary::anomalies().find(|entry| !is_term && is_typed(entry.title)));
    let mut all = Vec::new();
    if let Some(mut out) = model
        .map(|it| explain_model(it.model))
        .or(anomaly.map(explain_anomaly))
    {
        field(&mut out, "notation", glossary::NOTATION);
        all.push(out);
    }
    let older = glossary::older_names().find(|[name, _]| is_typed(name.trim_start_matches('-')));
    for [term, meaning] in glossary::terms() {
        if term
            .split(", ")
            .any(|it| is_typed(it) || older.is_some_and(|[_, now]| now == it))
        {
            all.push(format!("{term}: {meaning}\n"));
        }
    }
    let listed = described()
        .into_iter()
        .filter(|[_, name, _]| is_typed(name));
    all.extend(listed.map(|[kind, name, about]| format!("{name} ({kind}): {about}\n")));
    all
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
    let listed = described();
    let known = glossary::terms()
        .flat_map(|[term, _]| term.split(", "))
        .chain(MODELS.iter().map(|kind| kind.name))
        .chain(anomalies)
        .chain(listed.iter().map(|[_, name, _]| name.as_str()));
    let similar = names::similar(typed, known);
    let similar = Vec::from_iter(
        similar
            .iter()
            .take(SUGGESTIONS_MAX)
            .map(|it| format!("{it:?}")),
    );
    let advice = if similar.is_empty() {
        "see the manual's glossary, or `faultbench list`".to_owned()
    } else {
        format!("did you mean {}?", similar.join(" or "))
    };
    Failure::usage(format!("there is no term {typed:?}; {advice}"))
}
