//! Normalizes the spelling of names in arguments, and removes stray spaces and commas from lists.

use std::ffi::OsString;

use clap::builder::TypedValueParser;
use clap::{Arg, Command};

pub use crate::series::spec::options::consistency;
use crate::series::spec::options::{self, OpenList};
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

pub fn model() -> impl TypedValueParser<Value = String> {
    OpenList {
        names: options::models(),
        parse: model_program::resolve,
    }
}

/// Like [`consistency`], but returns the model's canonical name.
#[cfg(can_run)]
pub fn consistency_name(typed: &str) -> Result<String, String> {
    consistency(typed).map(|model| model.name().to_owned())
}

fn long<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    let mut args = command.get_arguments();
    args.find(|arg| {
        arg.get_long() == Some(name) || arg.get_all_aliases().is_some_and(|it| it.contains(&name))
    })
}

fn value(arg: &Arg, typed: &str) -> String {
    let is_list = arg.get_value_delimiter() == Some(',');
    options::tidied(typed, &arg.get_possible_values(), is_list)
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
                "fb|run|--workload|List_Append|--overlap",
                "fb|run|--workload|list-append|--overlap",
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
