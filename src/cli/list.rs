//! `faultbench list`: prints the available targets, workloads, faults and other choices.

use clap::{Args, ValueEnum};
use faultbench_checkers::consistency::{self, Model};
use faultbench_checkers::formats::FORMATS;
use faultbench_checkers::registry::MODELS;
use faultbench_stores::store::BugKind;
use faultbench_workloads::{WITHOUT_CLIENT, WORKLOADS};
use serde::Serialize;

use super::CommandResult;
use crate::faults::choice::CHOICES;
use crate::faults::{FAMILIES, Family};
use crate::series::gate::selftest;
use crate::targets::description::Choices;
use crate::targets::{self, TARGETS, TargetKind};
use crate::text::shell::command;
use crate::verdict::Exit;
use crate::verdict::glossary;

/// List targets, workloads, nemeses, bugs, checkers, consistency models and more
#[derive(Args)]
#[command(after_help = "\
Examples:
  faultbench list
  faultbench list nemeses
  faultbench list --json | jq -r '.[] | select(.kind == \"bug\").name'")]
pub struct ListArgs {
    /// List only this kind
    kind: Option<Kind>,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Kind {
    Targets,
    Workloads,
    Nemeses,
    Victims,
    Bugs,
    Options,
    Promises,
    Checkers,
    Consistency,
    Anomalies,
    Formats,
}

#[derive(Serialize)]
struct Row {
    kind: &'static str,
    name: String,
    about: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    definition: Option<&'static str>,
    /// The command that reproduces a bug.
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tried: Vec<String>,
    /// Whether a target's programs are on this machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    installed: Option<bool>,
    /// The command that installs a target.
    #[serde(skip_serializing_if = "Option::is_none")]
    install: Option<String>,
}

impl Row {
    fn new(kind: &'static str, name: impl Into<String>, about: impl Into<String>) -> Row {
        Row {
            kind,
            name: name.into(),
            about: about.into(),
            definition: None,
            command: None,
            tried: Vec::new(),
            installed: None,
            install: None,
        }
    }
}

impl Kind {
    fn rows(self) -> Vec<Row> {
        match self {
            Kind::Targets => TARGETS.iter().map(target_row).collect(),
            Kind::Workloads => {
                let all = WORKLOADS.iter().chain(WITHOUT_CLIENT);
                rows("workload", all.map(|w| (w.name, w.about)))
            }
            Kind::Nemeses => FAMILIES.iter().flat_map(nemesis_rows).collect(),
            Kind::Victims => rows("victims", CHOICES.iter().map(|c| (c.name, c.about))),
            Kind::Bugs => TARGETS.iter().flat_map(bug_rows).collect(),
            Kind::Options => TARGETS.iter().flat_map(option_rows).collect(),
            Kind::Promises => TARGETS.iter().flat_map(promise_rows).collect(),
            Kind::Checkers => rows("checker", MODELS.iter().map(|m| (m.name, m.about))),
            Kind::Consistency => consistency::MODELS.iter().map(consistency_row).collect(),
            Kind::Anomalies => rows(
                "anomaly",
                glossary::anomalies().map(|a| (a.name, a.definition)),
            ),
            Kind::Formats => rows("format", FORMATS.iter().map(|f| (f.name, f.about))),
        }
    }
}

/// The kind, the name and the description of each entry that `explain` adds to the glossary.
pub(super) fn described() -> Vec<[String; 3]> {
    let kinds = [
        Kind::Workloads,
        Kind::Nemeses,
        Kind::Victims,
        Kind::Checkers,
        Kind::Formats,
    ];
    let rows = kinds.into_iter().flat_map(Kind::rows);
    rows.map(|it| [it.kind.to_owned(), it.name, it.about])
        .collect()
}

fn rows<'a>(kind: &'static str, named: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<Row> {
    named
        .map(|(name, about)| Row::new(kind, name, about))
        .collect()
}

/// Returns a row for the fault family, followed by a row for each of its modes.
fn nemesis_rows(family: &&Family) -> Vec<Row> {
    let named = family.modes.iter().filter(|mode| !mode.name.is_empty());
    let modes = named.map(|mode| {
        let name = format!("{}:{}", family.name, mode.name);
        Row::new("nemesis", name, mode.about)
    });
    let mut all = rows("nemesis", [(family.name, family.about)].into_iter());
    all.extend(modes);
    all
}

fn target_row(target: &TargetKind) -> Row {
    let row = Row::new("target", target.name, target.about);
    let Ok(description) = targets::describe(target.name) else {
        return row;
    };
    let packages = description.programs().filter_map(|(_, package)| package);
    Row {
        installed: Some(description.is_installed()),
        install: description.install_command(packages),
        tried: description.tried,
        ..row
    }
}

fn bug_rows(target: &TargetKind) -> Vec<Row> {
    let row = |bug: &BugKind| {
        let case = selftest::bug(target.name, bug.name);
        Row {
            command: case.map(|case| command(&case.args)),
            ..Row::new("bug", bug.name, bug.about)
        }
    };
    target.bugs().iter().map(row).collect()
}

/// A target's `--with` options.
fn option_rows(target: &TargetKind) -> Vec<Row> {
    let description = targets::describe(target.name);
    let options = description.map_or_else(|_| Default::default(), |target| target.options);
    let row = |(name, option): (String, Choices)| {
        let choices = match option.choices.as_slice() {
            [] => String::new(),
            choices => format!(" ({})", choices.join(", ")),
        };
        let about = format!("{}{choices}; default: {}", option.about, option.default);
        Row::new("option", format!("{}:{name}", target.name), about)
    };
    options.into_iter().map(row).collect()
}

/// Lists the target's promises: consistency models that override the workloads' defaults.
fn promise_rows(target: &TargetKind) -> Vec<Row> {
    let description = targets::describe(target.name);
    let promises = description.map_or_else(|_| Default::default(), |target| target.promises);
    let row = |(workload, models): (String, Vec<String>)| {
        let about = match models.as_slice() {
            [] => "none; choose a model to check with --consistency".to_owned(),
            models => models.join(", "),
        };
        Row::new("promise", format!("{}:{workload}", target.name), about)
    };
    promises.into_iter().map(row).collect()
}

fn consistency_row(kind: &consistency::models::ModelKind) -> Row {
    let weaker: Vec<&str> = kind.weaker.iter().copied().map(Model::name).collect();
    let mut about = match weaker.as_slice() {
        [] => "implies no other model".to_owned(),
        weaker => format!("implies {}", weaker.join(", ")),
    };
    if !kind.aliases.is_empty() {
        about += &format!("; also called {}", kind.aliases.join(", "));
    }
    Row {
        definition: Some(glossary::model(kind.model).definition),
        ..Row::new("consistency", kind.name, about)
    }
}

pub fn main(args: &ListArgs) -> CommandResult {
    let kinds: Vec<Kind> = match args.kind {
        Some(kind) => vec![kind],
        None => Kind::value_variants().to_vec(),
    };
    let groups: Vec<Vec<Row>> = kinds.into_iter().map(Kind::rows).collect();
    if args.json {
        let all: Vec<Row> = groups.into_iter().flatten().collect();
        let text = serde_json::to_string_pretty(&all).expect("rows are plain strings");
        super::print(format!("{text}\n").as_bytes());
        return Ok(Exit::Valid);
    }
    let width = groups
        .iter()
        .flatten()
        .map(|row| row.name.len())
        .max()
        .unwrap_or(0);
    let mut text = String::new();
    for group in groups {
        let heading = group.first().map_or("", |row| row.kind);
        text += &format!("{heading}\n");
        for row in group {
            let tried =
                (!row.tried.is_empty()).then(|| format!("tested with {}", row.tried.join(", ")));
            let install = row.install.filter(|_| args.kind == Some(Kind::Targets));
            let status = install.map(|command| match row.installed {
                Some(true) => "installed".to_owned(),
                _ => format!("not installed: {command}"),
            });
            let lines = [
                row.definition.map(str::to_owned),
                Some(row.about),
                row.command,
                tried,
                status,
            ];
            let mut name = row.name;
            for line in lines.into_iter().flatten() {
                text += &format!("  {:width$}  {line}\n", std::mem::take(&mut name));
            }
        }
    }
    super::print(text.as_bytes());
    Ok(Exit::Valid)
}
