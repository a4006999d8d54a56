//! Normalizes the spelling of names in arguments, and removes stray spaces and commas from lists.

use std::ffi::{OsStr, OsString};

use clap::builder::{PossibleValue, TypedValueParser};
use clap::{Arg, Command};
use faultbench_checkers::consistency::{MODELS, Model, ModelKind};

use crate::text::names;
use crate::verdict::analysis::model_program;

/// Rewrites option values to their canonical spelling. Unrecognized values are left unchanged.
pub fn tidied(command: &Command, args: Vec<OsString>) -> Vec<OsString> {
    let mut command = command;
    // The option whose value comes next.
    let mut open: Option<&Arg> = None;
    let mut is_over = false;
    let tidy = |word: OsString| {
        let Some(text) = word.to_str().filter(|_| !is_over) else {
            return word;
        };
        let option = text.strip_prefix("--").map(|long| long.split_once('='));
        match (open.take(), option) {
            (Some(arg), _) if !text.starts_with('-') => return value(arg, text).into(),
            _ if text == "--" => is_over = true,
            (_, Some(Some((name, typed)))) => {
                if let Some(arg) = long(command, name) {
                    return format!("--{name}={}", value(arg, typed)).into();
                }
            }
            (_, Some(None)) => open = long(command, &text[2..]),
            _ if text.starts_with('-') => {
                let mut args = command.get_arguments();
                open = args.find(|arg| {
                    arg.get_short().map(|short| format!("-{short}")).as_deref() == Some(text)
                });
            }
            _ => command = command.find_subcommand(text).unwrap_or(command),
        }
        word
    };
    args.into_iter().map(tidy).collect()
}

/// Offers built-in names in help and completions, but lets `parse` accept other values too.
#[derive(Clone)]
pub struct OpenList {
    names: Vec<&'static str>,
    parse: fn(&str) -> Result<String, String>,
}

impl TypedValueParser for OpenList {
    type Value = String;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<String, clap::Error> {
        self.parse.parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(self.names.iter().map(PossibleValue::new)))
    }
}

pub fn model() -> OpenList {
    let names = faultbench_checkers::registry::MODELS
        .iter()
        .map(|model| model.name)
        .collect();
    OpenList {
        names,
        parse: model_program::resolve,
    }
}

/// Accepts any workload name, because a target file can define its own workloads.
#[cfg(feature = "run")]
pub fn workload() -> OpenList {
    let names = faultbench_workloads::WORKLOADS
        .iter()
        .map(|workload| workload.name)
        .collect();
    OpenList {
        names,
        parse: |name| Ok(name.to_owned()),
    }
}

/// Looks up a consistency model by name or alias.
pub fn consistency(typed: &str) -> Result<Model, String> {
    let names = |row: &'static ModelKind| row.aliases.iter().copied().chain([row.name]);
    let mut models = MODELS.iter();
    let found = models.find(|row| names::find(typed, names(row)).is_some());
    found.map(|row| row.model).ok_or_else(|| {
        let known = MODELS.iter().map(|row| row.name);
        names::missing("consistency model", typed, known)
    })
}

/// Like [`consistency`], but returns the model's canonical name.
#[cfg(feature = "run")]
pub fn consistency_name(typed: &str) -> Result<String, String> {
    consistency(typed).map(|model| model.name().to_owned())
}

fn long<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let mut args = command.get_arguments();
    args.find(|arg| arg.get_long() == Some(name))
}

fn value(arg: &Arg, typed: &str) -> String {
    let known = arg.get_possible_values();
    let meant =
        |typed| names::find(typed, known.iter().map(|value| value.get_name())).unwrap_or(typed);
    if arg.get_value_delimiter() != Some(',') {
        return meant(typed).to_owned();
    }
    let list: Vec<&str> = names::list(typed).map(meant).collect();
    if list.is_empty() { typed.to_owned() } else { list.join(",") }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn only_names_and_lists_are_normalized() {
        let command = Cli::command();
        let tidy = |args: &str| {
            let words = args.split('|').map(OsString::from).collect();
            let tidied = tidied(&command, words).into_iter();
            let tidied: Vec<String> = tidied.map(|word| word.into_string().unwrap()).collect();
            tidied.join("|")
        };
        for (typed, tidied) in [
            (
                "fb|run|--workload|List_Append|--nemesis|partition, kill,|--overlap",
                "fb|run|--workload|list-append|--nemesis|partition,kill|--overlap",
            ),
            (
                "fb|check|-m|Bank|--assume=One_Order, linearizable-writes|Bank",
                "fb|check|-m|bank|--assume=one-order,linearizable-writes|Bank",
            ),
            (
                "fb|check|--model|--json|Bank",
                "fb|check|--model|--json|Bank",
            ),
            ("fb|check|--|--model=Bank", "fb|check|--|--model=Bank"),
            (
                "fb|run|--target|Dir/A, b.toml",
                "fb|run|--target|Dir/A, b.toml",
            ),
        ] {
            assert_eq!(tidy(typed), tidied);
        }
    }
}
